"""Keeps the temporary cluster's pods from reaching the outside, and puts what was refused into the logbook."""

import asyncio
import contextlib
import os
from collections.abc import AsyncIterator, Sequence
from pathlib import Path

from argosy._base.files import atomic_file
from argosy._base.host import real_host
from argosy._base.tasks import background
from argosy._faults.check.judging.refusals import MAX_SHOWN
from argosy._faults.check.logbook import Logbook
from argosy._faults.report.progress import Progress
from argosy._kube.objects.types import JsonObject
from argosy.deploy.faults.fault import FaultError
from argosy.deploy.faults.rootless_calls import HelperCall
from argosy.deploy.network.outbound.allowed_hosts import parse_allowed_host
from argosy.deploy.network.outbound.pull_proxy import render_drop_in
from argosy.deploy.nodes.units.files import drop_in_dir


class OutboundAccess:
    """What the pods of one temporary cluster may reach."""

    def __init__(self, allowed_hosts: Sequence[str]) -> None:
        """Check the values of `--allow-host`. Raises UserError."""
        for each in allowed_hosts:
            parse_allowed_host(each)
        self._allowed_hosts, self._key = list(allowed_hosts), real_host().rng.token(16).hex()

    def prepare_mount(self, directory: Path) -> JsonObject:
        """Write below `directory` what a node needs to pull images, and return the mount for the cluster's file."""
        (drop_ins := directory / "containerd").mkdir(mode=0o700, exist_ok=True)
        if (file := directory / "pull-proxy.key").exists():  # The nodes of a kept cluster go on sending that one.
            self._key = file.read_text(encoding="ascii")
        else:
            atomic_file.write(os.fspath(file), self._key.encode(), 0o600)
        atomic_file.write_unsynced(drop_ins / "pull-proxy.conf", render_drop_in(self._key).encode())
        return {"from": str(drop_ins), "to": drop_in_dir("containerd"), "readOnly": True}

    @contextlib.asynccontextmanager
    async def restrict(self, cluster: str, logbook: Logbook, progress: Progress) -> AsyncIterator[None]:
        """Refuse other connections from now on. `logbook.refused` is complete after the block. Raises FaultError."""
        helper = HelperCall(cluster, "guard", allowed_hosts=self._allowed_hosts, key=self._key)
        reports = helper.read_results()

        async def read_report() -> list[str] | None:
            return await asyncio.to_thread(next, reports, None)

        async def follow() -> None:
            try:
                while (refused := await read_report()) is not None:
                    for each in [each for each in refused if each not in logbook.refused]:
                        logbook.refused.append(each)
                        if len(logbook.refused) <= MAX_SHOWN:
                            progress.say(f"Refused a connection to {each}, which no --allow-host names")
            except FaultError as error:
                logbook.doubts.append(f"image pulls and lookups of outside names stopped working: {error}")

        with contextlib.ExitStack() as stack:
            stack.callback(helper.stop)
            try:
                # The first report says that the rules hold, and nothing may be installed before that.
                if await read_report() is None:
                    raise FaultError("its process has ended")
            except FaultError as error:
                raise FaultError(
                    f"cannot keep the pods from reaching the outside: {error}; --no-uplink cuts off the whole cluster"
                ) from None
            following = background.spawn(follow(), "refused connections")
            try:
                yield
            finally:
                helper.stop()
                await following
