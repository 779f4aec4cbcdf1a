"""Commands for operator authors."""
