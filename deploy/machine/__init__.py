"""Checks and installs what Argosy needs on the host, such as system packages and kubectl."""
