"""Chooses the requests, sends them without faults, and learns from them what the application consists of."""
