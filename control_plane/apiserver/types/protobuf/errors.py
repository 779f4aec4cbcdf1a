"""The error that protobuf encoding and decoding raise."""

from __future__ import annotations


class ProtobufError(ValueError):
    """Data is not a valid message of a known Kubernetes type. The error's text is meant for the client."""
