"""The checks before a write is sent, and the record of it afterwards."""
