"""Loading modules faster than Python does by itself."""

from __future__ import annotations

import gc
import os
from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def without_authorities() -> Iterator[None]:
    """aiohttp reads the machine's authorities as it is loaded, which takes 0.2 s, for its client, which nobody here
    uses: OpenSSL finds none meanwhile."""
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
def quickly() -> Iterator[None]:
    """Modules have no cycles that are garbage: nobody searches them for any."""
    gc.disable()
    try:
        with without_authorities():
            yield
    finally:
        gc.freeze()
        gc.enable()
