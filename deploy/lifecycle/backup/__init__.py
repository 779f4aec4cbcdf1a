"""Implements `argosy backup` (`create`) and `argosy restore` (`restore`). `archive` defines the file format."""
