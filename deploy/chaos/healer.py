"""A process that waits until a fault expires and then heals it.

It is detached from the command that injected the fault, and independent of the supervisor, which may be the target.
"""

from __future__ import annotations

import sys
import threading
from dataclasses import dataclass

from argosy import logs
from argosy.daemon.flags import option, parse
from argosy.deploy.chaos import inject, journal
from argosy.deploy.chaos.fault import FaultError
from argosy.deploy.linux import netns
from argosy.deploy.spec import cluster
from argosy.deploy.spec.layout import Layout
from argosy.host import real_host

log = logs.get("deploy.chaos.healer")


@dataclass(frozen=True)
class Config:
    """The command-line flags of the process that heals one fault when it expires."""

    name: str = option(help="the cluster's name")
    fault: str = option(help="the fault's id")
    log_level: str = option("info", "debug, info, warning or error")
    log_file: str = option("", "write the log here instead of to stderr")


def main() -> int:
    """Sleep until the fault named by `--fault` expires, then heal it unless it is already healed. Return the exit
    code.
    """
    config = parse(Config, "argosy.deploy.chaos.healer", "Heal a fault when its duration has elapsed.")
    logs.setup(config.log_level, config.log_file)
    layout, clock = Layout(config.name), real_host().clock

    def end_s() -> float:
        return next((item.until_s for item in journal.list_faults(layout) if item.id == config.fault), 0.0)

    until_s = end_s()
    threading.Event().wait(max(0.0, until_s - clock.monotonic()))
    if not until_s or end_s() != until_s:
        return 0  # The fault was healed by an interrupted command, and its ID may be another's by now.
    try:
        for fault in inject.heal_faults(inject.load_cluster(layout), [config.fault]):
            log.info("healed", fault=fault.id, kind=fault.kind)
    except (FaultError, netns.CommandError, cluster.ConfigError, OSError) as error:
        log.error("cannot heal fault", fault=config.fault, error=error)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
