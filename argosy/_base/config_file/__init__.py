"""Parsing and schema validation of hand-written configuration files, with line numbers in error messages."""
