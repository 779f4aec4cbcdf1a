"""Test what `argosy status` reports about processes that keep exiting."""

import asyncio
import logging
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from argosy._base import logs
from argosy._base.host import real_host
from argosy._wire import pki
from argosy._wire.server_tls import ServerContext
from argosy.cli.diagnosis import status
from argosy.deploy.spec.processes import TlsProbe
from argosy.deploy.supervisor.status import check_process, collect_startup_status, collect_status, read_last_error
from argosy.deploy.supervisor.unit import UnitState


def test_the_last_error_of_a_log_is_found(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    root = logging.getLogger()
    monkeypatch.setattr(root, "handlers", [])
    monkeypatch.setattr(root, "level", root.level)
    path = tmp_path / "etcd-2.log"
    assert read_last_error(str(path)) == ""
    logs.setup("info", str(path))
    log = logs.get("etcd")
    log.info("starts")
    assert read_last_error(str(path)) == ""
    log.error("failed", error="no E way")
    log.error("refusing to start", error="it is new")
    log.info("stopped E late")
    assert read_last_error(str(path)) == 'etcd: refusing to start error="it is new"'


def test_status_says_why_a_process_does_not_stay_up(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    for name in ("etcd-1", "etcd-2"):
        (tmp_path / f"{name}.log").write_text("2026-01-02 03:04:05,678 E etcd: refusing to start error=x\n")
    supervisor: Any = SimpleNamespace(
        config=SimpleNamespace(name="demo", nodes=()),
        process_specs={},
        units={
            "etcd-1": SimpleNamespace(pid=0, state=UnitState.STOPPED, restarts=0, last_exit="code 0"),
            "etcd-2": SimpleNamespace(pid=0, state=UnitState.WAITING, restarts=4, last_exit="code 5"),
        },
        layout=SimpleNamespace(log_file=lambda name: f"{tmp_path}/{name}.log"),
    )
    status._print(asyncio.run(collect_status(supervisor)))
    printed = capsys.readouterr().out
    assert "etcd-2 exited with code 5: etcd: refusing to start error=x" in printed
    assert "etcd-1 ended" not in printed


@pytest.mark.parametrize(("life_s", "problem"), [(60.0, ""), (-10.0, "certificate ended")])
def test_status_reports_an_expired_certificate(tmp_path: Path, life_s: float, problem: str) -> None:
    authority = pki.CertificateAuthority.create("ca", real_host())
    authority.key_pair.write(f"{tmp_path}/ca")
    authority.issue("admin").write(f"{tmp_path}/admin")
    authority.issue("api", server=True, lifetime_s=life_s).write(f"{tmp_path}/api")

    async def asked() -> str:
        context = ServerContext(f"{tmp_path}/api.crt", f"{tmp_path}/api.key")
        server = await asyncio.start_server(lambda _reader, writer: writer.close(), "127.0.0.1", 0, ssl=context)
        async with server:
            host, port = server.sockets[0].getsockname()
            return await check_process("", TlsProbe(host, port, f"{tmp_path}/admin", f"{tmp_path}/ca.crt"), 1)

    assert asyncio.run(asked()) == problem


def test_startup_health_check_stops_at_the_first_unhealthy_process(monkeypatch: pytest.MonkeyPatch) -> None:
    asked: list[str] = []
    well = {"apiserver-1"}

    async def problem(namespace: str, probe: str, pid: int, _timeout_s: float) -> str:
        asked.append(probe)
        return "" if probe in well else "not well"

    monkeypatch.setattr("argosy.deploy.supervisor.status.check_process", problem)
    names = ("apiserver-1", "scheduler-1", "dns-1")
    supervisor: Any = SimpleNamespace(
        config=SimpleNamespace(name="demo", nodes=()),
        process_specs={name: SimpleNamespace(namespace="", probe=name) for name in names},
        units={name: SimpleNamespace(pid=1, state=UnitState.RUNNING, restarts=0, last_exit="") for name in names[:2]},
    )

    def healthy() -> dict[str, bool]:
        return {
            item["name"]: item["healthy"] for item in asyncio.run(collect_startup_status(supervisor))["processes"]
        }

    assert healthy() == {"dns-1": False}
    supervisor.units["dns-1"] = SimpleNamespace(pid=1, state=UnitState.RUNNING, restarts=0, last_exit="")
    assert healthy() == {"dns-1": False}
    assert asked == ["dns-1"]
    well.update(names)
    assert healthy() == dict.fromkeys(names, True)
