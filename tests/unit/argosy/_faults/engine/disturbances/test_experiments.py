"""Test the rules of the risks that come from observations."""

import base64
import datetime
from collections.abc import Callable

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from argosy._faults.engine.disturbances import certificate_renewal, cron_jobs, idle_connections
from argosy._faults.engine.judges.growth import Gauge, Reading, Resource, find_growth
from tests.unit.argosy._faults.engine.builders import assess_evidence, evidence, stream

MIB = 1 << 20


@pytest.mark.parametrize(
    ("used_mib", "limit_mib", "text"),
    [
        (lambda at_s: min(60, max(0, at_s)), 600, "204.8 KiB with each request that failed while db refused"),
        (lambda at_s: min(60, max(0, at_s)), 600, "an outage of 10 min reaches its limit of 600Mi"),
        (lambda at_s: min(60, max(0, at_s)), 1 << 20, None),
        (lambda at_s: min(10, max(0, at_s)), 600, None),  # A pool fills once.
        (lambda at_s: at_s + 20, 600, None),  # It grows without the fault too.
    ],
)
def test_only_steady_growth_that_a_fault_causes_is_a_risk(
    used_mib: Callable, limit_mib: int, text: str | None
) -> None:
    run = evidence("dependency-refuses", stream(100, 160, "HTTP 503"), healed_s=160.0, ended_s=170.0)
    readings = [Reading(100.0 + at_s, used_mib(at_s) * MIB) for at_s in range(-10, 70, 2)]
    risk = find_growth(Gauge("deployment/api", "a", Resource.MEMORY, "api", limit_mib * MIB), readings, run)
    assert text in risk.text if text else risk is None


def test_a_connection_that_a_scenario_has_closed_is_no_measurement() -> None:
    assert idle_connections.agree([3.0]) is None
    assert idle_connections.agree([3.0, 21.0]) is None
    assert idle_connections.agree([5.1, 2.0, 5.0]) == 5.0


def test_a_server_that_could_not_be_measured_does_not_pass() -> None:
    facts = idle_connections.IdleFacts({"deployment/api": [5.0, 5.1], "deployment/web": []}, ["deployment/web"])
    attempt = assess_evidence(evidence("idle-connections", [], own=facts))
    assert (attempt.outcome, [each.workload for each in attempt.risks]) == ("not covered", ["deployment/api"])


def test_a_certificate_is_renewed_for_its_own_key_and_the_ca_is_left() -> None:
    def create() -> tuple[str, str]:
        key, name = ec.generate_private_key(ec.SECP256R1()), x509.Name.from_rfc4514_string("CN=web")
        days = datetime.datetime(2020, 1, 1), datetime.datetime(2020, 2, 1)
        made = x509.CertificateBuilder(name, name, key.public_key(), 4, *days).sign(key, hashes.SHA256())
        pem = serialization.Encoding.PEM
        private = key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
        return base64.b64encode(made.public_bytes(pem)).decode(), base64.b64encode(private).decode()

    (ca, _), (own, key) = create(), create()
    assert certificate_renewal.renew({"data": {"ca.crt": ca, "tls.key": key}}) is None
    renewal = certificate_renewal.renew({"data": {"ca.crt": ca, "tls.crt": own, "tls.key": key}})
    old, new = map(x509.load_der_x509_certificate, renewal[:2])
    assert list(renewal.data) == ["tls.crt"]
    assert new.public_key() == old.public_key() and new.not_valid_after_utc > old.not_valid_after_utc


@pytest.mark.parametrize(
    ("spec", "job", "overlaps"),
    [({}, {}, True), ({"concurrencyPolicy": "Forbid"}, {}, False), ({}, {"activeDeadlineSeconds": 60}, False)],
)
def test_a_cron_job_with_a_limit_is_not_run(spec: dict, job: dict, overlaps: bool) -> None:
    assert cron_jobs.may_overlap({"spec": {**spec, "jobTemplate": {"spec": {**job, "template": {}}}}}) is overlaps
