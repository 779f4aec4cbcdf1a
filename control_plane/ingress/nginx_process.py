"""The nginx that serves: started as a child that ends with this process, and reloaded when its configuration changes.

A configuration takes effect only when `nginx -t` accepts it; until then the one before is served. A reload drops no
request: old workers finish what they have.
"""

from __future__ import annotations

import asyncio
import contextlib
import hashlib
import ipaddress
import os
import re
import resource
import shutil
import signal
import ssl
import subprocess
from collections.abc import Mapping
from typing import Final

from argosy import logs
from argosy.control_plane.ingress import nginx_modules, nginx_versions
from argosy.control_plane.ingress.secret_files import AUTHORITY, READ_BY_WORKERS, SecretFile

log = logs.get("ingress.nginx_process")

STDERR: Final = "/dev/stderr"
TEST_S: Final = 30.0
STOP_S: Final = 5.0
SHOWN_CHARS: Final = 500
USER: Final = "www-data"
"""Whom its workers run as."""
FILES: Final = 65536
"""Connections and files that each of its workers may have open, where the machine allows as many."""
_REASON: Final = re.compile(r"\[emerg\] (?:\d+#\d+: )?(.+?)(?: in \S+:\d+)?$", re.MULTILINE)
"""Without the place: people who read it have no such file, and its lines move."""


class NginxError(Exception):
    """nginx refuses a configuration or does not run; the message says why."""


class RefusedError(NginxError):
    """`nginx -t` does not accept a configuration; the message is nginx's own."""


class Nginx:
    """`folder` is its own: configuration, certificates, pid. nginx runs in it, as its workers may not look for it."""

    def __init__(self, folder: str) -> None:
        self.folder = folder
        self._process: subprocess.Popen[bytes] | None = None
        self._applied = ""
        self._version: nginx_versions.Version = ()
        self._tls = f"{folder}/tls"
        self._passwords = f"{folder}/passwords"

    @property
    def config_file(self) -> str:
        return f"{self.folder}/nginx.conf"

    @property
    def _fresh_file(self) -> str:
        return self.config_file + ".new"

    @property
    def alive(self) -> bool:
        return self._process is not None and self._process.poll() is None

    @property
    def workers(self) -> int:
        """Those of now, and those of before that still have connections to finish."""
        if self._process is None:
            return 0
        pid = self._process.pid
        return len((_read(f"/proc/{pid}/task/{pid}/children") or b"").split())

    def stream_module(self) -> str | None:
        """The file to load for TLS, TCP and UDP; empty: it is built in. None: this nginx has none."""
        return nginx_modules.stream()

    async def apply(self, text: str) -> bool:
        """Serve by this configuration; whether anything changed. Raises RefusedError, NginxError."""
        if text == self._applied and self.alive:
            return False
        if why := await self.refusal(text):
            raise RefusedError(why)
        os.replace(self._fresh_file, self.config_file)
        if self.alive:
            assert self._process is not None
            self._process.send_signal(signal.SIGHUP)
        else:
            self._start()
        # nginx may still be reading the one before.
        await asyncio.to_thread(self._sweep, self._applied, text)
        self._applied = text
        return True

    async def refusal(self, text: str) -> str:
        """Why nginx does not accept this configuration; empty: it does. Raises NginxError when it cannot be asked."""
        return await asyncio.to_thread(self._refusal, text)

    def _refusal(self, text: str) -> str:
        self._version = self._version or nginx_modules.version()
        if why := nginx_versions.too_old(self._version):
            raise NginxError(why)
        os.makedirs(self.folder, mode=0o755, exist_ok=True)
        with open(self._fresh_file, "w", encoding="utf-8") as file:
            file.write(nginx_versions.adapt(text, self._version))
        try:
            done = subprocess.run(
                ["nginx", "-t", "-q", "-p", ".", "-c", os.path.basename(self._fresh_file)],
                cwd=self.folder,
                capture_output=True,
                text=True,
                timeout=TEST_S,
                check=False,
            )
        except (OSError, subprocess.TimeoutExpired) as error:
            raise NginxError(f"nginx -t: {error}") from None
        if done.returncode == 0:
            return ""
        reason = _REASON.search(done.stderr)
        if done.returncode < 0 or reason is None:
            # Killed, or no word about the configuration: that says nothing about anybody's Ingress.
            raise NginxError(f"nginx -t ended with {done.returncode}: {done.stderr.strip()[:SHOWN_CHARS]}")
        return reason[1][:SHOWN_CHARS]

    def _start(self) -> None:
        """From the main thread: the kernel sends the signal when the thread that started it ends."""
        _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (min(FILES, most), most))
        command = ["setpriv", "--pdeathsig", "TERM", "nginx", "-p", ".", "-c", os.path.basename(self.config_file)]
        try:
            self._process = subprocess.Popen(
                [*command, "-g", "daemon off;"], stdin=subprocess.DEVNULL, cwd=self.folder
            )
        except OSError as error:
            raise NginxError(f"nginx cannot be started: {error}") from None

    async def stop(self) -> None:
        """Let it finish what it has for a moment."""
        process = self._process
        if process is None or process.poll() is not None:
            return
        process.send_signal(signal.SIGQUIT)
        try:
            await asyncio.to_thread(process.wait, STOP_S)
        except subprocess.TimeoutExpired:
            process.terminate()

    # ---- files of Secrets

    async def keep_files(self, wanted: Mapping[SecretFile, bytes]) -> dict[SecretFile, str]:
        """Gives those that are what they should be, with their paths."""
        return await asyncio.to_thread(self._keep, wanted)

    def _keep(self, wanted: Mapping[SecretFile, bytes]) -> dict[SecretFile, str]:
        os.makedirs(self._tls, mode=0o700, exist_ok=True)
        result = {}
        for want, content in wanted.items():
            if not content:
                continue
            by_workers = want.kind in READ_BY_WORKERS
            # What changes is a new file, so that the configuration changes with it.
            name = f"{hashlib.sha256(content).hexdigest()}.{want.kind}"
            path = f"{self._worker_folder() if by_workers else self._tls}/{name}"
            if _read(path) != content:
                fresh = path + ".new"
                with open(os.open(fresh, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as file:
                    file.write(content)
                if by_workers:
                    shutil.chown(fresh, USER)
                elif not _usable(want.kind, fresh):
                    os.unlink(fresh)
                    continue
                os.replace(fresh, path)
            result[want] = os.path.relpath(path, self.folder) if by_workers else path
        return result

    def _worker_folder(self) -> str:
        if not os.path.isdir(self._passwords):
            os.makedirs(self._passwords, mode=0o700)
            shutil.chown(self._passwords, USER)
        return self._passwords

    def _sweep(self, *served: str) -> None:
        """Remove the files that none of these configurations names."""
        for folder in (self._tls, self._passwords):
            with contextlib.suppress(FileNotFoundError):
                for name in os.listdir(folder):
                    if not any(name in text for text in served):
                        os.unlink(f"{folder}/{name}")

    def clear(self) -> None:
        shutil.rmtree(self.folder, ignore_errors=True)


def own_log() -> str:
    """Where nginx can write what this process would: into the same log. `off` where that is none it could open."""
    try:
        os.close(os.open(STDERR, os.O_WRONLY | os.O_APPEND))
    except OSError:
        return "off"
    return STDERR


def resolvers(file: str = "/etc/resolv.conf") -> list[str]:
    """The machine's DNS servers, as nginx writes addresses; those of one link only are nothing for it."""
    found = []
    for words in map(str.split, (_read(file) or b"").decode(errors="replace").splitlines()):
        if len(words) > 1 and words[0] == "nameserver" and "%" not in words[1]:
            with contextlib.suppress(ValueError):
                address = ipaddress.ip_address(words[1])
                found.append(f"[{address}]" if address.version == 6 else str(address))
    return found


def _read(path: str) -> bytes | None:
    with contextlib.suppress(OSError), open(path, "rb") as file:
        return file.read()
    return None


def _usable(kind: str, path: str) -> bool:
    """Whether a TLS server can be made with it: a certificate and its own key, or authorities."""
    try:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        if kind == AUTHORITY:
            context.load_verify_locations(path)
        else:
            context.load_cert_chain(path, password=lambda: "")
    except (OSError, ValueError):
        return False
    return True
