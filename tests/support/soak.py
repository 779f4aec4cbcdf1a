"""Whether the tests run under `make soak`, which covers exhaustively what CI only samples, and its seeds."""

import os

SOAKING = bool(os.environ.get("SOAK"))
SEEDS = range(1000)
"""The seeds of this soak. pytest's `--soak-seeds` replaces them before any test is imported."""


def parse_seeds(text: str) -> range:
    """Parse FIRST-LAST, or a single seed."""
    first, _, last = text.partition("-")
    if not (seeds := range(int(first), int(last or first) + 1)):
        raise ValueError(text)
    return seeds


def format_seeds(seeds: range) -> str:
    return f"{seeds[0]}-{seeds[-1]}"


def choose_seeds(soak: int, otherwise: int) -> range:
    """Return up to `soak` of the soak's seeds, which change between runs, or else always the same few."""
    return SEEDS[:soak] if SOAKING else range(otherwise)
