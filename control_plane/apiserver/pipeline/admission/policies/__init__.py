"""Validating and mutating admission policies: match them to requests, find their parameters and evaluate them."""
