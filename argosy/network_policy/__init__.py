"""What network policies say, for the node agent that enforces them and for `argosy why`; pure."""
