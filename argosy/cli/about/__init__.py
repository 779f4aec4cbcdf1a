"""Commands that describe Argosy itself: its version and its help."""
