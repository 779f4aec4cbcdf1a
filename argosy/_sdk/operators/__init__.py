"""The runtime for operators, modeled on controller-runtime. Import its public names from `argosy`."""
