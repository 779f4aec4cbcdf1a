"""Follows changes of the CA file, so that a client outlives a CA rotation. Upstream: `transport/ca_rotation.go`."""

from __future__ import annotations

import contextlib
from dataclasses import replace

from argosy._kube.objects import errors
from argosy._sdk.config.credentials import Credential
from argosy._sdk.config.server import ServerConfig
from argosy._sdk.transport.tls import build_context
from argosy._wire.renewed_tls import file_versions


class CaFile:
    """The CA bundle of one server. A file that is missing, empty or invalid leaves the previous bundle in use."""

    def __init__(self, config: ServerConfig) -> None:
        self._config = config
        self._bundle = config.ca
        self._version: object = None

    def current(self) -> bytes:
        """Return the bundle as PEM. Any thread may call this."""
        if path := self._config.ca_file:
            with contextlib.suppress(OSError):
                if (version := file_versions(path)) != self._version:
                    with open(path, "rb") as file:
                        self._accept(file.read())
                    self._version = version
        return self._bundle

    def _accept(self, bundle: bytes) -> None:
        if bundle and bundle != self._bundle:
            with contextlib.suppress(errors.ApiError):
                build_context(replace(self._config, ca=bundle), Credential())
                self._bundle = bundle
