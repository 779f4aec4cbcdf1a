"""Reads image archives, builds images from Debian packages, and provides Argosy's built-in images."""
