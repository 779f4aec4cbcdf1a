"""Lookups that several servers share: pods, Service endpoints, resource names and cloud instance metadata."""
