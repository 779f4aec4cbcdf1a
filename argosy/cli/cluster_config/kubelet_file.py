"""`--kubelet-config FILE`: a node's settings as a KubeletConfiguration, for `up`, `node add` and `join`."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated

import typer

KubeletConfigOption = Annotated[str, typer.Option(help="File with a KubeletConfiguration: settings of nodes.")]


def read(path: str) -> tuple[str, ...]:
    """The agent's flags for it; what has no effect is said. Raises ValueError naming line and field."""
    if not path:
        return ()
    from argosy.deploy.config import file, kubelet

    try:
        flags, notes = kubelet.of_file(file.single(path))
    except OSError as error:
        raise ValueError(f"--kubelet-config {path}: {error.strerror or error}") from None
    for note in notes:
        print(f"Note: {note}.")
    return flags


def check(flags: Sequence[str], node: str) -> None:
    """Raises ValueError where the agent of `node` would end with these."""
    if not flags:
        return
    from argosy.daemon.flags import read_some
    from argosy.node_agent.config import Config

    try:
        read_some(Config, flags)
    except ValueError as error:
        raise ValueError(f"settings of {node}: {error}") from None
