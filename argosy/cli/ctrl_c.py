"""Ctrl-C ends a command in one way, wherever it meets it.

Commands spend much of their time loading modules. There Python 3.11 wraps a KeyboardInterrupt in another error, drops
it, or remembers it as unhandled.
"""

from __future__ import annotations

import signal
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

AGAIN_S: Final = 0.05
"""After which the finalizer that dropped it has returned."""


@contextmanager
def as_keyboard_interrupt() -> Iterator[None]:
    """Raises KeyboardInterrupt for every Ctrl-C within."""
    usual = sys.unraisablehook

    def dropped(what: sys.UnraisableHookArgs) -> None:
        if what.exc_type is not KeyboardInterrupt:
            usual(what)
            return
        again = threading.Timer(AGAIN_S, signal.pthread_kill, (threading.main_thread().ident, signal.SIGINT))
        again.daemon = True
        again.start()

    sys.unraisablehook = dropped
    try:
        yield
    except KeyboardInterrupt:
        # One that passed through `exec`, as in dataclasses, has `python -m` end by the signal, until the next `exec`.
        exec("")  # noqa: S102
        raise
    except Exception as error:
        if isinstance(error.__cause__, KeyboardInterrupt):
            raise KeyboardInterrupt from None
        raise
    finally:
        sys.unraisablehook = usual
