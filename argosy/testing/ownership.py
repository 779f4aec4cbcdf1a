"""Keeps the plugin's fixtures from overriding those of other plugins, because pytest loads it in every project."""

from __future__ import annotations

import sys
from itertools import takewhile
from typing import Final

import pytest

FIXTURES: Final = ("cluster", "cluster_flags", "cluster_kubectl", "simulated_cluster", "heal_faults")


def yield_to_earlier_plugins(config: pytest.Config) -> None:
    """Hide the fixtures that a plugin which was loaded earlier has too. Later plugins override them anyway."""
    own = sys.modules["argosy.testing"]
    plugins = (plugin for _, plugin in config.pluginmanager.list_name_plugin())
    earlier = takewhile(lambda plugin: plugin is not own, plugins)
    # pytest has no public test for a fixture, but each one wraps its function.
    taken = {name for plugin in earlier for name in FIXTURES if hasattr(getattr(plugin, name, None), "__wrapped__")}
    visible = [name for name in dir(own) if name not in taken]
    patch = pytest.MonkeyPatch()
    patch.setattr(own, "__dir__", lambda: visible)
    config.add_cleanup(patch.undo)
