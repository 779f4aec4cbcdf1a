"""A model of NetworkPolicy semantics without I/O, shared by the enforcement on nodes and by `argosy why`."""
