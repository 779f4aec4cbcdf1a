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
        self._is_ours = False
        """Whether this process has requested the alarm. If not, a client raised it, and only a client clears it."""
        self._may_be_inherited = True
        """Whether an alarm from this member's previous process may be active, or in the log and not yet committed.

        A read would miss an uncommitted alarm, so every process writes one deactivation, which is ordered after it.
        """
        self._is_logged = False
        """Whether the condition has been logged. Without a leader, raising the alarm is attempted repeatedly."""

    def check_space(self) -> None:
        """Activate etcd's NOSPACE alarm if the storage quota is exceeded or the disk is nearly full.

        Deactivate the alarm once there is room again, unless a client activated it.
        """
        machine = self._store.state_machine
        is_raised = (machine.member_id, int(pb.NOSPACE)) in machine.alarms
        used_bytes = machine.history.size_bytes
        free_bytes = self._disk.free_bytes(self._config.data_dir)
        need_bytes = 2 * self._config.segment_bytes
        is_over_quota = used_bytes > self._config.quota_bytes
        has_room = not is_over_quota and free_bytes > 2 * need_bytes
        if not is_raised and (is_over_quota or free_bytes < need_bytes):
            self._is_ours = True
            if not self._is_logged:
                log.error("out of space; rejecting writes", free_bytes=free_bytes, used_bytes=used_bytes)
            self._is_logged = True
            self._propose(pb.AlarmRequest.ACTIVATE, machine.member_id)
        elif has_room and (self._may_be_inherited or (is_raised and self._is_ours)):
            self._propose(pb.AlarmRequest.DEACTIVATE, machine.member_id)
        elif not is_raised:
            self._is_logged = False
        self._clear_for_removed_members()

    def _clear_for_removed_members(self) -> None:
        """On the leader, clear an alarm that was committed after its member's removal, as that member never will."""
        machine = self._store.state_machine
        if machine.alarms and machine.members is not None and self._store.leader_id() == machine.member_id:
            for member_id, _ in machine.members.removed:
                if (member_id, int(pb.NOSPACE)) in machine.alarms:
                    self._propose(pb.AlarmRequest.DEACTIVATE, member_id)

    def _propose(self, action: pb.AlarmRequest.AlarmAction, member_id: int) -> None:
        if self._store.leader_id():
            self._when_idle(lambda: self._send(pb.AlarmRequest(action=action, memberID=member_id, alarm=pb.NOSPACE)))

    async def _send(self, request: pb.AlarmRequest) -> None:
        try:
            response = await self._store.propose(CommandKind.ALARM, request.SerializeToString())
        except EtcdError as error:
            log.warning("cannot change the space alarm", error=error.message)
            return
        if request.action == pb.AlarmRequest.ACTIVATE:
            return
        if request.memberID != self._store.state_machine.member_id:
            log.info("cleared the space alarm of a removed member", member=f"{request.memberID:x}")
            return
        self._may_be_inherited = self._is_logged = False
        if pb.AlarmResponse.FromString(response).alarms:
            log.info("space is available again; accepting writes")
