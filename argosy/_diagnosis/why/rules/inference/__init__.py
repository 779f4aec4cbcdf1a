"""Infers the possible causes of a failing container from its command, its probes and its log."""
