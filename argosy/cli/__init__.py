"""The command line, one command a file: `app.py` has the table that says which folder each is in.

The commands' work is in `deploy`, imported when a command runs, so that `argosy --help` and `argosy[SDK only]` need
none of it.
"""

from __future__ import annotations

NEW_OBJECTS = 50_000
"""So many are made between two searches for garbage in cycles."""


def main() -> None:
    """The console script."""
    import gc

    from argosy.daemon import deferred_methods

    # Most of a command's time goes into loading modules, which leaves no garbage to search for, then or at its end.
    deferred_methods.begin()
    gc.set_threshold(NEW_OBJECTS)
    try:
        from argosy.cli.app import run

        run()
    finally:
        gc.freeze()
