"""What lets a command be killed at any step, and keeps the next one from trusting what it has left."""
