"""Encryption at rest, as configured by a Kubernetes EncryptionConfiguration."""
