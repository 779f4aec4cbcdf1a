"""Keeps modules importable by the names that they had in earlier releases.

`deploy` and `control_plane` were once top-level packages, and programs may import them before anything else from
Argosy. So `argosy.pth` makes every Python in the environment load this module, which must therefore stay small. The
finder comes last, so any other module of the same name wins. Supervisors and nodes that an old release started keep
starting their processes by the old names.
"""

from __future__ import annotations

import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from importlib.machinery import ModuleSpec
    from types import CodeType, ModuleType
    from typing import Any

MODULES = (
    "control_plane.aggregated.access",
    "control_plane.aggregated.calls",
    "control_plane.aggregated.identity",
    "control_plane.aggregated.server",
    "deploy.chaos.api",
)
"""Documented modules that are now under `argosy`. Importing one by its old name gives a DeprecationWarning."""
MOVED = {
    "argosy.control_plane.apiserver.edges.rest.yaml_text": "argosy.yaml_io.writer",
    "argosy.errors": "argosy.base.errors",
    "argosy.extra": "argosy.base.extra",
    "argosy.instance_metadata": "argosy.lookup.instance_metadata",
    "argosy.ip_families": "argosy.base.ip_families",
    "argosy.json_paths": "argosy.sdk.json_paths",
    "argosy.log_rotation": "argosy.files.log_rotation",
    "argosy.places": "argosy.base.places",
    "argosy.pod_lookup": "argosy.lookup.pod_lookup",
    "argosy.quota": "argosy.scheduling.quota",
    "argosy.resource_names": "argosy.lookup.resource_names",
    "argosy.sdk.blocking": "argosy.testing.blocking",
    "argosy.sdk.kubectl_apply": "argosy.testing.kubectl_apply",
    "argosy.sdk.kubectl_delete": "argosy.testing.kubectl_delete",
    "argosy.sdk.kubectl_exec": "argosy.testing.kubectl_exec",
    "argosy.sdk.kubectl_get": "argosy.testing.kubectl_get",
    "argosy.sdk.kubectl_wait": "argosy.testing.kubectl_wait",
    "argosy.service_lookup": "argosy.lookup.service_lookup",
    "argosy.syscalls": "argosy.base.syscalls",
}
"""The current names of modules that moved within `argosy` after 0.3.0. Both names give the same module object."""
PROGRAMS = ("control_plane", "deploy", "etcd", "node_agent")
"""Former packages that work only with `python -m`. They cannot be imported, because python-etcd also uses `etcd`."""


def program() -> str:
    """Return the module given to `python -m` if it is a former name of one of ours, or an empty string."""
    line = sys.orig_argv
    at = line.index("-m") + 1 if "-m" in line else len(line)
    name = line[at] if at < len(line) else ""
    return name if name.partition(".")[0] in PROGRAMS else ""


def _current_name(name: str) -> str:
    return MOVED.get(name, f"argosy.{name}")


class Finder:
    """Finds modules by their former names, and creates their former parent packages as empty ones."""

    def __init__(self, program: str) -> None:
        self._program = program
        names = (*MODULES, program)
        self._packages = {name[:at] for name in names for at, sign in enumerate(name) if sign == "."}

    def find_spec(
        self, name: str, path: Sequence[str] | None = None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        if name not in self._packages and name not in MODULES and name not in MOVED and name != self._program:
            return None
        from importlib.machinery import ModuleSpec

        # Loader does not inherit from importlib.abc, which every Python would otherwise have to import.
        loader: Any = Loader()
        return ModuleSpec(name, loader, origin=_current_name(name), is_package=name in self._packages)


class Loader:
    """Loads a former name by putting the current module into `sys.modules` under that name."""

    def create_module(self, spec: ModuleSpec) -> ModuleType | None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        name = module.__name__
        if name in MODULES:
            import warnings

            warnings.warn(f"{name} is now argosy.{name}", DeprecationWarning, stacklevel=2)
        if name in MODULES or name in MOVED:
            import importlib

            sys.modules[name] = importlib.import_module(_current_name(name))

    def get_code(self, name: str) -> CodeType:
        """Return code that runs the current module, for `python -m` with a former name."""
        run = f"import runpy; runpy.run_module('{_current_name(name)}', run_name='__main__', alter_sys=True)"
        print(f"python -m {name} is now python -m {_current_name(name)}", file=sys.stderr)
        return compile(run, name, "exec")


sys.meta_path.append(Finder(program()))
