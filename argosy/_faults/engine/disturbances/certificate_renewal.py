"""Renews the certificates that pods serve from a mounted Secret, and sees whether they serve the new ones.

No client trusts the new certificate, because the CA's key is not at hand. So this runs only on the temporary cluster,
after the other scenarios.
"""

import asyncio
import base64
import contextlib
import datetime
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, Final, NamedTuple

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ed448, ed25519

from argosy._diagnosis.traffic.scene import shorten
from argosy._diagnosis.why.rules.phrases import format_list
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.disturbance import Disturbance, Scenario, Subject
from argosy._faults.engine.evidence import Category, Cause, Evidence, Failure
from argosy._faults.engine.judges.judgement import Judgement
from argosy._kube.objects import conditions, meta
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.types import JsonObject
from argosy._wire import http

HANDSHAKE_S: Final = 5.0
POLL_S: Final = 2.0
MAX_PORTS: Final = 5


class Renewal(NamedTuple):
    """A Secret's certificate, and the one that replaces it. Both are in DER."""

    old: bytes
    new: bytes
    data: dict[str, str]
    """The Secret's entry with the new one."""


def renew(secret: JsonObject) -> Renewal | None:
    """Return a later certificate for a Secret's private key, or None if it has no such pair. This is pure."""
    entries = {name: base64.b64decode(value) for name, value in (secret.get("data") or {}).items()}
    keys: list[Any] = []
    for value in entries.values():
        with contextlib.suppress(ValueError, TypeError):
            keys.append(serialization.load_pem_private_key(value, None))
    for name, value in sorted(entries.items(), key=lambda item: item[0].startswith("ca")):
        with contextlib.suppress(ValueError):
            old = x509.load_pem_x509_certificate(value)
            for key in (each for each in keys if each.public_key() == old.public_key()):
                new = _sign_again(old, key)
                pem = new.public_bytes(serialization.Encoding.PEM) + (value if b"PRIVATE KEY" in value else b"")
                der = (each.public_bytes(serialization.Encoding.DER) for each in (old, new))
                return Renewal(next(der), next(der), {name: base64.b64encode(pem).decode()})
    return None


def _sign_again(old: x509.Certificate, key: Any) -> x509.Certificate:
    until = old.not_valid_after_utc + datetime.timedelta(days=1)
    builder = x509.CertificateBuilder(
        old.subject,
        old.subject,
        key.public_key(),
        old.serial_number // 2 + 2,
        old.not_valid_before_utc.replace(tzinfo=None),
        until.replace(tzinfo=None),
        list(old.extensions),
    )
    has_own_hash = isinstance(key, ed25519.Ed25519PrivateKey | ed448.Ed448PrivateKey)
    return builder.sign(key, None if has_own_hash else hashes.SHA256())


class _Server(NamedTuple):
    workload: str
    port: int
    secret: str


@dataclass(frozen=True)
class RenewalFacts:
    """What the pods served after their Secrets were renewed."""

    stale: list[_Server]
    """The servers that still had the old certificate at the end."""
    untested: list[str]
    """The Secrets that could not be renewed, or whose certificate no pod served."""


def _find_obstacle(bench: Bench, _evidence: Evidence) -> str | None:
    if bench.settings.is_expendable:
        return None
    names = format_list(f"secret/{name}" for name in bench.topology.certificates)
    return f"it would replace the certificate in {names}; check it with -f, and without --keep"


async def _run_scenario(bench: Bench, evidence: Evidence) -> None:
    secrets, namespace = bench.application.owners.client.secrets, evidence.namespace
    renewals, servers = dict[str, Renewal](), list[_Server]()
    for name, users in bench.topology.certificates.items():
        if renewal := renew(await secrets.get(name, namespace=namespace)):
            renewals[name] = renewal
            for group in bench.list_groups(users):
                for port in await _list_ports(bench, group.pods[0]):
                    if await _read_served(bench, group.pods[0], port) == renewal.old:
                        servers.append(_Server(group.workload, port, name))
    evidence.fault_s = bench.now()
    for name in (tried := {each.secret for each in servers}):
        await secrets.patch(name, {"data": renewals[name].data}, namespace=namespace)
    # A kubelet of Kubernetes needs up to a minute for the files, and that is over sooner here.
    while servers and bench.now() < evidence.fault_s + bench.settings.recovery_timeout_s:
        await bench.sleep(POLL_S, "for the new certificate to be served")
        servers = [each for each in servers if await _list_served(bench, each) != {renewals[each.secret].new}]
    stale = [each for each in servers if renewals[each.secret].old in await _list_served(bench, each)]
    tried -= {each.secret for each in servers if each not in stale}
    evidence.healed_s = bench.now()
    evidence.text = f"renewed {format_list(f'secret/{name}' for name in sorted(tried)) if tried else 'nothing'}"
    evidence.own = RenewalFacts(stale, sorted(set(bench.topology.certificates) - tried))


async def _list_ports(bench: Bench, pod: JsonObject) -> Sequence[int]:
    facts = (await bench.observer.read_facts([pod])).values()
    return sorted({each.port for one in facts for each in one.listeners if each.protocol == "TCP"})[:MAX_PORTS]


async def _list_served(bench: Bench, server: _Server) -> set[bytes | None]:
    pods = [pod for pod in bench.list_pods(server.workload) if conditions.is_true(pod, "Ready")]
    return {await _read_served(bench, pod, server.port) for pod in pods}


async def _read_served(bench: Bench, pod: JsonObject, port: int) -> bytes | None:
    """Return the certificate that a port presents, if it speaks TLS."""
    pods = bench.application.owners.client.pods
    with contextlib.suppress(ApiError, OSError):
        async with (
            asyncio.timeout(HANDSHAKE_S),
            pods.port_forward(meta.name(pod), port, namespace=meta.namespace(pod)) as forward,
        ):
            _, writer = await asyncio.open_connection(forward.host, forward.port, ssl=http.insecure_tls_context())
            served: bytes | None = writer.get_extra_info("ssl_object").getpeercert(binary_form=True)
            writer.transport.abort()
            return served
    return None


def _judge(evidence: Evidence) -> Judgement[Failure]:
    """Find the servers that kept their old certificate."""
    facts = evidence.read_own(RenewalFacts)
    risks = {each.workload: _describe(each, evidence.healed_s - evidence.fault_s) for each in facts.stale}
    gaps = [f"no pod was seen to serve a certificate and key from secret/{name}" for name in facts.untested]
    return Judgement(gaps=gaps, risks=list(risks.values()))


def _describe(server: _Server, waited_s: float) -> Cause:
    text = (
        f"{shorten(server.workload)} still served its old certificate on port {server.port} "
        f"{waited_s:.0f} s after secret/{server.secret} was renewed"
    )
    advice = "Reload the files when they change, and mount them without `subPath`; or roll out with each renewal."
    return Cause("certificate-not-reloaded", server.workload, text, advice)


CERTIFICATE_RENEWAL: Final = Disturbance(
    Category.EXPERIMENT,
    Scenario(
        "certificate-renewal",
        "a server should serve its new certificate without a restart",
        Subject.APPLICATION,
        order=200,
        action=_run_scenario,
        judges=(_judge,),
        precondition=_find_obstacle,
        applies=lambda topology: topology.certificates,
        facts=RenewalFacts,
        is_lasting=lambda _topology, _subject: True,
    ),
)
