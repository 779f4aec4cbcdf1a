"""File operations that several processes share: atomic writes, and access that follows no symlinks."""
