"""The `argosy` command line. Each command has its own module, and `app.COMMANDS` says which directory it is in.

Commands do their work through `deploy`, which they import only when they run. That way `argosy --help` and an
SDK-only install do not need it.
"""

NEW_OBJECTS = 50_000
"""The number of new objects between two runs of the cyclic garbage collector."""


def main() -> None:
    """Run the `argosy` console script."""
    import gc

    # A command spends most of its time importing modules, which creates no garbage worth collecting, even at exit.
    def skip_first_collection(*_: object) -> None:
        gc.callbacks.remove(skip_first_collection)
        gc.freeze()

    gc.set_threshold(NEW_OBJECTS)
    gc.callbacks.append(skip_first_collection)
    try:
        from argosy._base.dataclass_cache import cached_methods

        with cached_methods():
            from argosy.cli.app import run

            run()
    finally:
        gc.freeze()
