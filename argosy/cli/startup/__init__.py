"""The steps that `argosy up`, `argosy server` and `argosy join` use to start a cluster from its configuration."""
