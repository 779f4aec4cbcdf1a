"""Speeds up the imports at the start of a process."""

import gc
import os
from collections.abc import Iterator
from contextlib import contextmanager

from argosy._base.dataclass_cache import cached_methods


@contextmanager
def hide_system_ca_certs() -> Iterator[None]:
    """Hide the system's CA certificates from OpenSSL for the duration of the block.

    Importing aiohttp loads them for its HTTP client, which takes 0.2 s, and Argosy does not use that client.
    """
    names = ("SSL_CERT_FILE", "SSL_CERT_DIR")
    before = {name: os.environ[name] for name in names if name in os.environ}
    os.environ.update(dict.fromkeys(names, os.devnull))
    try:
        yield
    finally:
        for name in names:
            del os.environ[name]
        os.environ.update(before)


@contextmanager
def fast_imports() -> Iterator[None]:
    """Speed up the imports in the block. The garbage collector is off, because imports leave no cyclic garbage."""
    gc.disable()
    try:
        with hide_system_ca_certs(), cached_methods():
            yield
    finally:
        gc.freeze()
        gc.enable()
