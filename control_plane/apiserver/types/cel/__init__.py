"""CEL support for objects with a schema: types, cost estimates and patches.

The language itself is in `argosy._kube.cel`.
"""
