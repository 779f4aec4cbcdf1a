"""Passes the KubeSchedulerConfiguration of `argosy up` or `argosy server` to the schedulers as `--config`.

It is copied into the cluster's state with the certificates that it names, so that restarts, backups and additional
control planes do not need the originals.
"""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Final

from argosy.base.places import anew
from argosy.control_plane.scheduler.configuration import file
from argosy.control_plane.scheduler.configuration.settings import Settings
from argosy.control_plane.scheduler.framework.pod_info import DEFAULT_SCHEDULER
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import Layout
from argosy.wire.http import parse_url
from argosy.wire.pki import write_file

FLAG: Final = "--scheduler-config"


def read(path: str, config: ClusterConfig, layout: Layout) -> Settings:
    """Load a scheduler configuration. Raises ValueError if it is invalid, missing or conflicts with the cluster."""
    settings = file.load(path)
    for process, flags in config.flags.items():
        for flag in flags if process.startswith("scheduler") else ():
            if flag.startswith(("--config=", "--scheduler-name=")) and flag != _flag(layout):
                raise ValueError(f"{FLAG} cannot be combined with --flag {process}:{flag}")
    notes = list(settings.notes)
    if DEFAULT_SCHEDULER not in (profile.name for profile in settings.profiles):
        notes.append(
            f"{path}: no profile is named {DEFAULT_SCHEDULER}, so pods without a schedulerName are not scheduled"
        )
    for extender in settings.extenders if config.is_on_lan else ():
        host = parse_url(extender.url).host
        if host == "localhost" or host.startswith("127."):
            notes.append(
                f"{path}: {extender.url} does not reach this machine, because the scheduler has its own network "
                "namespace"
            )
    return replace(settings, notes=tuple(notes))


def is_kept(settings: Settings, layout: Layout) -> bool:
    kept = _kept(layout)
    return kept.exists() and kept.read_text(encoding="utf-8") == settings.whole


def with_flag(config: ClusterConfig, layout: Layout) -> ClusterConfig:
    there = config.flags.get("scheduler", [])
    if _flag(layout) in there:
        return config
    return replace(config, flags={**config.flags, "scheduler": [_flag(layout), *there]})


def keep(settings: Settings, layout: Layout) -> None:
    """Save the configuration in the cluster's state. Raises OSError."""
    write_file(str(_kept(layout)), settings.whole.encode(), 0o600)


def check_same(path: str, config: ClusterConfig, layout: Layout) -> None:
    """Raise ValueError if the existing cluster has a different scheduler configuration or none."""
    if not is_kept(read(path, config, layout), layout):
        raise ValueError(
            f"cluster {layout.name!r} already exists with a different {FLAG} or none; {anew(layout.name)}"
        )


def _flag(layout: Layout) -> str:
    return f"--config={_kept(layout)}"


def _kept(layout: Layout) -> Path:
    return Path(layout.state) / "scheduler-config.json"
