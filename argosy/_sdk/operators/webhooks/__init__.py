"""Admission and conversion webhooks: the functions, their server, its certificate and their registration."""
