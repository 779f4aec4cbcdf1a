"""The request pipeline: verb handlers, admission, and virtual resources that are not stored."""
