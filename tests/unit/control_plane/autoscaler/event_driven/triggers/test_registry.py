"""Tests for the demand that triggers report, and for rejecting invalid triggers."""

from datetime import UTC, datetime
from typing import Any

import pytest

from argosy.control_plane.autoscaler.event_driven.triggers.cron import CronTrigger
from argosy.control_plane.autoscaler.event_driven.triggers.parameters import ResolvedParameters
from argosy.control_plane.autoscaler.event_driven.triggers.prometheus import PrometheusTrigger
from argosy.control_plane.autoscaler.event_driven.triggers.redis import RedisTrigger
from argosy.control_plane.autoscaler.event_driven.triggers.registry import parse_triggers
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import (
    IDLE_DEMAND,
    InvalidTriggerError,
    ReplicaDemand,
)
from tests.unit.control_plane.autoscaler.event_driven.scaled_objects.test_controller import REDIS
from tests.unit.control_plane.autoscaler.event_driven.scaled_objects.test_keda import PROMETHEUS

CRON = {
    "type": "cron",
    "metadata": {"timezone": "Europe/Berlin", "start": "0 8 * * 1-5", "end": "0 18 * * 1-5", "desiredReplicas": "6"},
}


def test_queue_trigger_demands_one_replica_per_target_length() -> None:
    (trigger,) = parse_triggers([REDIS])
    assert isinstance(trigger, RedisTrigger)
    assert (trigger.host, trigger.port, trigger.goal.amount) == ("redis.default.svc", 6379, 10)
    assert [trigger.goal.make_reading(length).compute_demand() for length in (0, 1, 10, 11)] == [
        IDLE_DEMAND, ReplicaDemand(1, True), ReplicaDemand(1, True), ReplicaDemand(2, True),
    ]  # fmt: skip


@pytest.mark.parametrize(
    ("when", "active"),
    [
        (datetime(2026, 11, 24, 6, 59, 59, tzinfo=UTC), False),  # Tuesday, 7:59:59 in Berlin
        (datetime(2026, 11, 24, 7, 0, 1, tzinfo=UTC), True),
        (datetime(2026, 11, 24, 16, 59, 59, tzinfo=UTC), True),
        (datetime(2026, 11, 24, 17, 0, 1, tzinfo=UTC), False),
        (datetime(2026, 11, 28, 12, tzinfo=UTC), False),  # Saturday
        (datetime(2026, 7, 1, 6, 0, 1, tzinfo=UTC), True),  # summer time
    ],
)
def test_cron_trigger_uses_its_own_time_zone(when: datetime, active: bool) -> None:
    (trigger,) = parse_triggers([CRON])
    assert isinstance(trigger, CronTrigger)
    assert trigger.demand_at(when.timestamp()) == (ReplicaDemand(6, True) if active else IDLE_DEMAND)


@pytest.mark.parametrize(
    ("trigger", "failure"),
    [
        ({"type": "kafka", "metadata": {}}, "type: 'kafka' is not supported"),
        ({**REDIS, "metadata": {"listName": "x"}}, "metadata.address is required"),
        ({**REDIS, "metadata": {"address": "redis", "listName": "x"}}, "metadata.address must be HOST:PORT"),
        ({**REDIS, "metadata": {**REDIS["metadata"], "sentinelMaster": "x"}}, "metadata.sentinelMaster is not"),
        ({**REDIS, "metadata": {**REDIS["metadata"], "listLength": "0"}}, "metadata.listLength must be"),
        ({**CRON, "metadata": {**CRON["metadata"], "timezone": "Mars"}}, "metadata.timezone: "),
        ({**CRON, "metadata": {**CRON["metadata"], "start": "never"}}, "metadata.start: "),
    ],
)
def test_invalid_trigger_is_rejected_naming_the_field(trigger: dict[str, Any], failure: str) -> None:
    with pytest.raises(InvalidTriggerError) as found:
        parse_triggers([trigger])
    assert str(found.value).startswith(f"spec.triggers[0].{failure}")


def test_redis_host_and_port_can_replace_the_address() -> None:
    metadata = {"host": "redis.default", "port": "6380", "listName": "l", "enableTLS": "true", "password": "x"}
    (trigger,) = parse_triggers([{"type": "redis", "metadata": metadata}], is_keda=True)
    assert isinstance(trigger, RedisTrigger)
    assert (trigger.host, trigger.port, trigger.goal.amount, trigger.tls is not None) == (
        "redis.default",
        6380,
        5,
        True,
    )


@pytest.mark.parametrize(
    ("change", "auth", "problem"),
    [
        ({"authModes": "oauth"}, {}, "authModes 'oauth' is not supported"),
        ({"authModes": "bearer"}, {}, "authenticationRef: the parameter bearerToken is required"),
        ({}, {"ca": "x"}, "has TLS settings that would not be used"),
        ({"awsRegion": "x"}, {}, "awsRegion is not supported"),
        ({"threshold": "0"}, {}, "threshold must be more than 0"),
        ({"serverAddress": "file:///etc/passwd"}, {}, "serverAddress must begin with http"),
        ({"timeout": "-3s"}, {}, "timeout must be more than 0"),
    ],
)
def test_prometheus_settings_are_refused_by_name(change: dict[str, str], auth: dict[str, str], problem: str) -> None:
    trigger = {**PROMETHEUS, "metadata": {**PROMETHEUS["metadata"], **change}}  # type: ignore[dict-item]
    with pytest.raises(InvalidTriggerError, match=problem):
        parse_triggers([trigger], [ResolvedParameters(auth=auth)], is_keda=True)


def test_unknown_metadata_keys_produce_a_warning() -> None:
    trigger = {**PROMETHEUS, "metadata": {**PROMETHEUS["metadata"], "metricName": "old", "treshold": "1"}}  # type: ignore[dict-item]
    notes: list[str] = []
    (found,) = parse_triggers([trigger], is_keda=True, warnings=notes)
    assert isinstance(found, PrometheusTrigger) and found.goal.amount == 100.5
    assert notes == ["spec.triggers[0].metadata.treshold is unknown and has no effect"]


def test_credentials_without_auth_modes_produce_a_warning() -> None:
    notes: list[str] = []
    parse_triggers([PROMETHEUS], [ResolvedParameters(auth={"bearerToken": "hush"})], is_keda=True, warnings=notes)
    assert notes == ["spec.triggers[0].authenticationRef has credentials that are not sent without authModes"]
