"""Infers from an operator's repository how to install it, how to run it and what to ask of it."""
