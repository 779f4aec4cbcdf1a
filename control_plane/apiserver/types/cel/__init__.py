"""CEL on what has a schema: its types, its costs, and patches. The language is in `argosy.cel`."""
