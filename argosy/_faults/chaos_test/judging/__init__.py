"""The reads with which `argosy chaos test` checks an application, and the coverage of its verdict."""
