"""Tests for the mysql trigger, against Debian's MariaDB."""

from collections.abc import Iterator

import pytest

from argosy.control_plane.autoscaler.event_driven.triggers.trigger import InvalidTriggerError, TriggerReadError
from tests.support.ports import free_ports
from tests.support.programs import require_program
from tests.support.scene import real_time, scene
from tests.unit.control_plane.autoscaler.event_driven.triggers.asking import (
    CA,
    CLIENT,
    SERVER_HOST,
    make_trigger,
    read_trigger,
    run_server,
    run_setup_command,
    server_directory,
)

QUERY = {"query": "SELECT CEIL(13 / 2)", "queryValue": "2"}
TLS_USED = {
    **QUERY,
    "query": "SELECT variable_value != '' FROM information_schema.session_status WHERE variable_name = 'Ssl_cipher'",
}
USERS = "CREATE USER app IDENTIFIED BY 'p@ss:/ü';\nCREATE USER keda REQUIRE X509;\n"


@pytest.fixture(scope="module")
def port() -> Iterator[int]:
    server = require_program("mariadbd")
    (port,) = free_ports(1)
    with server_directory() as folder:
        (folder / "users.sql").write_text(f"SET NAMES utf8mb4;\n{USERS}")
        shared = ("--no-defaults", f"--datadir={folder}/data", "--innodb-log-file-size=4M")
        run_setup_command(folder, "mariadb-install-db", *shared, "--skip-test-db")
        files = {"socket": "socket", "init-file": "users.sql", "ssl-ca": "ca.crt"}
        files |= {"ssl-cert": "server.crt", "ssl-key": "server.key"}
        line = [server, *shared, "--bind-address=127.0.0.1", f"--port={port}", "--skip-name-resolve"]
        with run_server(
            folder, [*line, *(f"--{key}={folder}/{name}" for key, name in files.items())], "ready for conn"
        ):
            yield port


def dsn(port: int, options: str = "", login: str = "app:p@ss:/ü", host: str = SERVER_HOST) -> dict[str, str]:
    return {"connectionString": f"{login}@tcp({host}:{port})/information_schema?parseTime=true{options}"}


@scene(real_time)
async def test_connection_string_and_separate_fields_both_connect(*, port: int) -> None:
    parts = {"host": SERVER_HOST, "port": str(port), "username": "app", "dbName": "information_schema"}
    for metadata, auth in (({}, dsn(port)), (parts, {"password": "p@ss:/ü"})):
        found = await read_trigger("mysql", {**QUERY, **metadata}, auth)
        assert (found.value, found.compute_demand().replicas) == (7, 4)
    with pytest.raises(TriggerReadError, match="Unknown column 'missing'"):
        await read_trigger("mysql", {**QUERY, "query": "SELECT missing"}, dsn(port))


@scene(real_time)
async def test_tls_is_as_the_connection_string_says(*, port: int) -> None:
    for auth, used in (
        (dsn(port), 0),
        (dsn(port, "&tls=preferred"), 1),
        (dsn(port, "&tls=skip-verify"), 1),
        ({**dsn(port, login="keda"), **CLIENT}, 1),
    ):
        assert (await read_trigger("mysql", TLS_USED, auth)).value == used
    for auth, problem in (
        (dsn(port, "&tls=true"), "certificate verify failed"),
        ({**dsn(port, "&tls=true", host="other.default.svc"), "ca": CA}, "mismatch"),
        (dsn(port, login="app:wrong"), "Access denied"),
    ):
        with pytest.raises(TriggerReadError, match=problem):
            await read_trigger("mysql", TLS_USED, auth)


@pytest.mark.parametrize(
    ("auth", "problem"),
    [
        ({"connectionString": "root@unix(/run/mysqld/mysqld.sock)/a"}, "must be USER:PASSWORD@tcp"),
        (dsn(1, "&tls=custom"), "has tls=custom"),
        (dsn(1, "&allowAllFiles=true"), "has allowAllFiles, which is not supported"),
        ({**dsn(1, "&tls=false"), "ca": CA}, "has TLS settings that would not be used"),
    ],
)
def test_invalid_mysql_settings_are_rejected(auth: dict[str, str], problem: str) -> None:
    with pytest.raises(InvalidTriggerError, match=problem):
        make_trigger("mysql", QUERY, auth)
