"""Raises a member's NOSPACE alarm when its disk or its quota is full, and clears it when there is room again."""

from __future__ import annotations

from collections.abc import Callable, Coroutine

from argosy import logs
from argosy.etcd.config import Config
from argosy.etcd.errors import EtcdError
from argosy.etcd.service.store import EtcdBackend
from argosy.etcd.state.machine import CommandKind
from argosy.host import Disk
from argosy.pb import etcd_pb2 as pb

log = logs.get("etcd.nospace_alarm")


class NospaceAlarm:
    """Raises and clears an etcd member's NOSPACE alarm as its disk or quota fills and empties. Call `check_space`
    periodically.
    """

    def __init__(
        self,
        store: EtcdBackend,
        disk: Disk,
        config: Config,
        when_idle: Callable[[Callable[[], Coroutine[object, object, None]]], None],
    ) -> None:
        """Set up the monitoring of the member's disk space and quota.

        `when_idle` runs a job in the background, or skips it if other background work is running.
        """
        self._store = store
        self._disk = disk
        self._config = config
        self._when_idle = when_idle
        self._is_ours: bool | None = None
        """Whether this member may clear the alarm, because it raised the alarm or found it at startup."""
        self._is_logged = False
        """Whether the condition has been logged. Without a leader, raising the alarm is attempted repeatedly."""

    def _is_raised(self) -> bool:
        machine = self._store.state_machine
        return (machine.member_id, int(pb.NOSPACE)) in machine.alarms

    def check_space(self) -> None:
        """Activate etcd's NOSPACE alarm if the storage quota is exceeded or the disk is nearly full.

        Deactivate the alarm once there is room again, unless a client activated it.
        """
        raised = self._is_raised()
        if self._is_ours is None and self._store.leader_id():
            self._when_idle(self._find)
        used_bytes = self._store.state_machine.history.size_bytes
        free_bytes = self._disk.free_bytes(self._config.data_dir)
        need_bytes = 2 * self._config.segment_bytes
        full = used_bytes > self._config.quota_bytes
        if not raised and (full or free_bytes < need_bytes):
            self._is_ours = True
            if not self._is_logged:
                log.error("out of space; rejecting writes", free_bytes=free_bytes, used_bytes=used_bytes)
            self._is_logged = True
            self._propose(pb.AlarmRequest.ACTIVATE)
        elif raised and self._is_ours and not full and free_bytes > 2 * need_bytes:
            if self._is_logged:
                log.info("space is available again; accepting writes", free_bytes=free_bytes)
            self._is_logged = False
            self._propose(pb.AlarmRequest.DEACTIVATE)
        elif not raised:
            self._is_logged = False

    async def _find(self) -> None:
        """Find out whether the NOSPACE alarm was already active when this member started.

        If it was, this member treats the alarm as its own and may clear it later. The member first catches up with
        the leader, because it may not see the alarm until then.
        """
        try:
            await self._store.read_barrier()
        except EtcdError:
            return
        if self._is_ours is None:
            self._is_ours = self._is_logged = self._is_raised()

    def _propose(self, action: pb.AlarmRequest.AlarmAction) -> None:
        if self._store.leader_id():
            self._when_idle(lambda: self._send(action))

    async def _send(self, action: pb.AlarmRequest.AlarmAction) -> None:
        request = pb.AlarmRequest(action=action, memberID=self._store.state_machine.member_id, alarm=pb.NOSPACE)
        try:
            await self._store.propose(CommandKind.ALARM, request.SerializeToString())
        except EtcdError as error:
            log.warning("cannot change the space alarm", error=error.message)
