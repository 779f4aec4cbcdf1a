"""Tests under faults: `Chaos`, `argosy chaos test`, `argosy explore` and `argosy simulate`."""
