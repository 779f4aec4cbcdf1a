"""Runs a credential provider once, with the request on its stdin and the response on its stdout.

The output may contain a password, so no error raised here quotes it.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import os
import signal
import subprocess
from collections.abc import Mapping
from dataclasses import dataclass
from typing import IO, Final

from argosy import logs
from argosy.base import syscalls
from argosy.base.errors import message_of
from argosy.node_agent.pod.images.provider_config import Provider
from argosy.node_agent.runtime.interface import Auth
from argosy.objects import durations

log = logs.get("node_agent.pod.images.provider_call")

TIMEOUT_S: Final = 60.0
MAX_OUTPUT_BYTES: Final = 1 << 20
LOGGED_BYTES: Final = 2000
SCOPES: Final = ("Image", "Registry", "Global")


class ProviderError(Exception):
    """The provider returned no credentials. The message says why and is safe to show to anyone."""


@dataclass(frozen=True)
class Answer:
    logins: Mapping[str, Auth]
    """The credentials by image pattern, in the syntax of `matchImages`."""
    scope: str
    """What the response is cached by: `Image`, `Registry` or `Global`."""
    cache_s: float


async def ask(
    provider: Provider, image: str, token: str = "", annotations: Mapping[str, str] | None = None
) -> Answer:
    """Run the provider and return its response for an image. Raises ProviderError on any failure."""
    request = {
        "apiVersion": provider.protocol,
        "kind": "CredentialProviderRequest",
        "image": image,
        "serviceAccountToken": token,
        "serviceAccountAnnotations": annotations,
    }
    line = json.dumps({key: value for key, value in request.items() if value}) + "\n"
    try:
        async with asyncio.timeout(TIMEOUT_S):
            return _answer(provider, await _run(provider, line.encode()))
    except TimeoutError:
        raise ProviderError(f"it timed out after {TIMEOUT_S:g} s") from None
    except (OSError, ValueError) as error:
        raise ProviderError(f"it cannot be run: {message_of(error)}") from None


async def _run(provider: Provider, request: bytes) -> bytes:
    """Run the provider and return its stdout. Its whole process group is always killed afterwards."""
    process = _start(provider, request)
    assert process.stdout is not None
    assert process.stderr is not None
    readers = [asyncio.create_task(_read(pipe)) for pipe in (process.stdout, process.stderr)]
    try:
        printed, complaints = await asyncio.gather(*readers)
        await _ended(process.pid)
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        for reader in readers:
            reader.cancel()
        await asyncio.gather(*readers, return_exceptions=True)
        code = await asyncio.to_thread(process.wait)
    if code != 0:
        said = complaints[-LOGGED_BYTES:].decode(errors="replace").strip()
        log.warning("a credential provider failed", provider=provider.name, code=code, said=said)
        raise ProviderError(f"it exited with status {code}; see the kubelet's log for its stderr")
    return printed


def _start(provider: Provider, request: bytes) -> subprocess.Popen[bytes]:
    """Start the provider with `subprocess`, which uses vfork, unlike the event loop. Raises OSError or ValueError."""
    with open(syscalls.memfd_create("request"), "w+b") as given:
        given.write(request)
        given.seek(0)
        return subprocess.Popen(
            provider.command,
            stdin=given,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            env={**os.environ, **provider.environment},
            start_new_session=True,
        )


async def _read(pipe: IO[bytes]) -> bytes:
    """Read a pipe to its end. Raises ProviderError if the output is too large."""
    data = bytearray()
    with pipe:
        while len(data) <= MAX_OUTPUT_BYTES:
            await _readable(pipe.fileno())
            part = os.read(pipe.fileno(), 1 << 16)
            if not part:
                return bytes(data)
            data += part
    raise ProviderError(f"it printed more than {MAX_OUTPUT_BYTES >> 20} MiB")


async def _ended(pid: int) -> None:
    descriptor = syscalls.pidfd_open(pid)
    try:
        await _readable(descriptor)
    finally:
        os.close(descriptor)


async def _readable(descriptor: int) -> None:
    loop, ready = asyncio.get_running_loop(), asyncio.Event()
    loop.add_reader(descriptor, ready.set)
    try:
        await ready.wait()
    finally:
        loop.remove_reader(descriptor)


def _answer(provider: Provider, printed: bytes) -> Answer:
    """Parse the provider's output. Raises ProviderError if it is not a valid response."""
    try:
        said = json.loads(printed)
        if (said.get("apiVersion"), said.get("kind")) != (provider.protocol, "CredentialProviderResponse"):
            raise ProviderError(f"its output is not a CredentialProviderResponse of {provider.protocol}")
        if said.get("cacheKeyType") not in SCOPES:
            raise ProviderError(f"it did not return a valid cacheKeyType: {', '.join(SCOPES)}")
        logins = {
            images: Auth(str(login.get("username") or ""), str(login.get("password") or ""))
            for images, login in (said.get("auth") or {}).items()
        }
        duration = said.get("cacheDuration")
        return Answer(
            logins, said["cacheKeyType"], provider.cache_s if duration is None else durations.parse_go(duration)
        )
    except (ValueError, AttributeError, TypeError, RecursionError):
        raise ProviderError("error decoding credential provider plugin response from stdout") from None
