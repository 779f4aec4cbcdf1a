"""Lowers the CPU quota of containers. The kernel enforces it whatever happens to the injector."""

import contextlib
from pathlib import Path
from typing import Final

import msgspec

from argosy._base.errors import describe_error
from argosy._base.files import atomic_file
from argosy._base.host import Host
from argosy._kube.objects import quantity
from argosy.node_agent.faults.effect import Outcome
from argosy.node_agent.faults.injection import Injection

_FILES: Final = ("cpu.max", "cpu.cfs_quota_us")
"""Those of cgroup v2 and v1. Each begins with the quota in microseconds."""
_UNLIMITED: Final = ("max", "-1")
_MIN_QUOTA_US: Final = 1000


class _Change(msgspec.Struct):
    usual: str
    lowered: str


class CpuLimits:
    """Limits containers, each after recording its quota in a journal, so that a later injector can restore that."""

    def __init__(self, host: Host, directory: Path) -> None:
        self._journal = directory / "quotas.json"
        self._changes: dict[str, _Change] = {}
        with contextlib.suppress(FileNotFoundError, msgspec.DecodeError):
            self._changes = msgspec.json.decode(self._journal.read_bytes(), type=dict[str, _Change])

    def apply(self, injections: list[Injection]) -> dict[str, Outcome]:
        """Limit the containers of these injections, and restore all others. The lowest of several limits holds."""
        outcomes, wanted = {}, dict[Path, Injection]()
        for each in sorted(injections, key=_read_milli):
            paths = (Path(directory, name) for directory in each.cgroups for name in _FILES)
            if path := next(filter(Path.exists, paths), None):
                wanted.setdefault(path, each)
            else:
                outcomes[each.id] = Outcome(error="the container's cgroup has no CPU controller")
        for name in self._changes.keys() - set(map(str, wanted)):
            with contextlib.suppress(FileNotFoundError):  # The container has ended.
                # A resize in the meantime has set the quota that should stay.
                if _read_quota(Path(name)) == self._changes[name].lowered:
                    Path(name).write_text(self._changes[name].usual, encoding="ascii")
            self._save({key: each for key, each in self._changes.items() if key != name})
        for path, each in wanted.items():
            try:
                self._lower(path, _read_milli(each))
            except OSError as error:
                outcomes[each.id] = Outcome(error=f"cannot limit the container: {describe_error(error)}")
        return outcomes

    def _lower(self, path: Path, milli: int) -> None:
        present, change = _read_quota(path), self._changes.get(str(path))
        usual = change.usual if change and change.lowered == present else present
        period = path if path.name == _FILES[0] else path.with_name("cpu.cfs_period_us")
        quota_us = max(_MIN_QUOTA_US, milli * int(period.read_text(encoding="ascii").split()[-1]) // 1000)
        lowered = str(quota_us if usual in _UNLIMITED else min(quota_us, int(usual)))
        if lowered != present:
            self._save(self._changes | {str(path): _Change(usual, lowered)})
            path.write_text(lowered, encoding="ascii")

    def _save(self, changes: dict[str, _Change]) -> None:
        atomic_file.write_unsynced(self._journal, msgspec.json.encode(changes))
        self._changes = changes


def _read_milli(injection: Injection) -> int:
    return quantity.parse_milli(injection.effects["cpuLimit"]["cpu"])


def _read_quota(path: Path) -> str:
    return path.read_text(encoding="ascii").split()[0]
