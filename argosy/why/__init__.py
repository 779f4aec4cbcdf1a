"""`argosy why` as a Python API. Import its functions from `argosy.why.live`."""
