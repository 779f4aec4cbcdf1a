"""Decides which reconciler finalizes an object that has left its selector."""
