"""Makes it safe to kill a command at any step, by keeping the next one from trusting half-finished work."""
