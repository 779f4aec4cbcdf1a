"""Reads kuttl and Chainsaw tests as scenarios, and evaluates their assertions."""
