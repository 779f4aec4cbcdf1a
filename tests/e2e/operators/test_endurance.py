"""Two replicas order external resources through faults, restarts and upgrades. None is ordered twice or leaked.

Every fault starts while orders are in flight. ENDURANCE_S sets the duration of the long run, and ENDURANCE_SEED the
order of its faults.
"""

import contextlib
import os
import random
import sys
import time
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from argosy import JsonObject, meta
from argosy.testing.commands import Spawned
from tests.e2e.balanced import BalancedCluster
from tests.e2e.balancer import Balancer
from tests.e2e.operators.ordering_operator import Provider
from tests.e2e.operators.widgets import Widget, create
from tests.root import ROOT

DURATION_S = float(os.environ.get("ENDURANCE_S", "60"))
SETTLE_S = 180
STATUS_WRITES = "PATCH .*/status"
LEASE_WRITES = "PUT .*/leases/"
GENTLE = ("upgrade", "restart", "reject_writes", "throttle", "lose_responses", "cut", "forget")
HARSH = ("kill", "partition", "restart_server")
"""These can end a leader before it saves a status, so their orders carry a tag."""


@dataclass
class Replica:
    program: Spawned
    balancer: Balancer


class Shop:
    """The replicas and their provider. Each fault is a method that takes the leader."""

    def __init__(self, api: BalancedCluster, space: str, directory: Path) -> None:
        self.api, self.space, self.directory = api, space, directory
        self.provider = Provider(directory)
        self.replicas: list[Replica] = []
        self.version = 1
        self.planted = ""
        self.faults: Counter[str] = Counter()

    def until(self, check, what: str):
        return self.api.eventually(check, what=what, timeout_s=SETTLE_S, poll_s=0.2)

    def scale_up(self, count: int) -> None:
        for each in [each for each in self.replicas if each.program.process.poll() is not None]:
            self.remove(each)
        while len(self.replicas) < count:
            balancer = self.api.new_balancer()
            balancer.idle_timeout_s = 20
            flags = ("--own-namespace", self.space, "--watch-namespace", self.space, "--http-address=127.0.0.1:0")
            environment = {
                "PYTHONPATH": ROOT,
                "KUBECONFIG": balancer.kubeconfig,
                "PROVIDER": self.directory,
                "VERSION": self.version,
                "PLANTED": self.planted,
            }
            command = (sys.executable, "-m", Provider.__module__, *flags)
            program = self.api.spawn(*command, environment={name: str(value) for name, value in environment.items()})
            self.replicas.append(Replica(program, balancer))
        self.until(lambda: all("waiting for the lease" in each.program.output() for each in self.replicas), "a start")

    def remove(self, replica: Replica) -> None:
        replica.program.process.kill()
        replica.program.process.wait()
        replica.balancer.close()
        self.replicas.remove(replica)

    def widgets(self) -> list[JsonObject]:
        return self.api.ask(lambda client: Widget.resource(client).list(namespace=self.space)).items

    def label(self, name: str, **labels: str) -> None:
        patch = {"metadata": {"labels": labels}}
        self.api.ask(lambda client: Widget.resource(client).patch(name, patch, namespace=self.space))

    def delete(self, name: str) -> None:
        self.api.ask(lambda client: Widget.resource(client).delete(name, namespace=self.space))

    def play(self, fault: str) -> None:
        """Start three orders, change their objects, inject the fault, and check the result."""
        self.scale_up(2)
        self.faults[fault] += 1
        older = [meta.name(each) for each in self.widgets()]
        names = kept, deleted, unlabelled = [
            f"{role}-{self.faults.total()}" for role in ("kept", "deleted", "unlabelled")
        ]
        self.provider.hold.touch()
        for name in names:
            create(self.api, self.space, name, {"ordered": "yes"}, text="tagged" * (fault in HARSH))
        self.until(lambda: {each.owner for each in self.provider.entries("order")} >= set(names), "the orders")
        self.label(kept, team="other")
        self.label(unlabelled, ordered="no")
        for name in (deleted, *older):
            self.delete(name)
        pid = int(self.provider.entries("order")[-1].pid)
        getattr(self, fault)(next(each for each in self.replicas if each.program.process.pid == pid))
        self.release()
        self.delete(unlabelled)
        wanted = [(kept, [f"operators.test/v{self.version}"], True)]
        self.until(
            lambda: (
                [(meta.name(each), meta.finalizers(each), "text" in meta.status(each)) for each in self.widgets()]
                == wanted
            ),
            f"recovery from {fault}",
        )
        self.audit()

    def audit(self) -> None:
        orders = self.provider.entries("order")
        twice = [owner for owner, count in Counter(each.owner for each in orders).items() if count > 1]
        assert not twice, "ordered twice"
        existing = {each.resource for each in orders} - {each.resource for each in self.provider.entries("delete")}
        assert existing == {each["status"]["text"] for each in self.widgets()}, "leaked or lost"
        in_flight: dict[str, set[str]] = {}
        for entry in self.provider.entries():
            if entry.action == "order":
                in_flight[entry.resource] = set()
            for pids in in_flight.values():
                pids.add(entry.pid)
            if entry.action == "return":
                assert in_flight.pop(entry.resource) == {entry.pid}, "two replicas worked at once"

    def release(self) -> None:
        self.provider.hold.unlink(missing_ok=True)

    def restart(self, replica: Replica) -> None:
        replica.program.process.terminate()
        self.until(lambda: "stopping" in replica.program.output(), "the shutdown")
        if self.provider.hold.exists():
            renewals = replica.balancer.count(LEASE_WRITES)
            self.until(lambda: replica.balancer.count(LEASE_WRITES) > renewals, "a renewal during the shutdown")
        self.release()
        assert replica.program.process.wait(SETTLE_S) == 0

    def upgrade(self, leader: Replica) -> None:
        self.version = 3 - self.version
        for each in sorted(self.replicas, key=lambda each: each is not leader):
            self.scale_up(3)
            self.restart(each)

    def reject_writes(self, leader: Replica) -> None:
        self._release_into(leader.balancer.throttled(STATUS_WRITES, code=503, retry_after_s=None))

    def throttle(self, leader: Replica) -> None:
        self._release_into(leader.balancer.throttled("/widgets"))

    def lose_responses(self, leader: Replica) -> None:
        self._release_into(leader.balancer.losing_responses("PATCH .*/widgets", count=None))

    def _release_into(self, fault: contextlib.AbstractContextManager) -> None:
        with fault as rule:
            self.release()
            self.until(lambda: rule.hits >= 9, "the fault's effect")

    def cut(self, leader: Replica) -> None:
        self.release()
        leader.balancer.cut()

    def forget(self, leader: Replica) -> None:
        leader.balancer.forget()

    def kill(self, leader: Replica) -> None:
        self.remove(leader)

    def partition(self, leader: Replica) -> None:
        pid = str(leader.program.process.pid)
        with leader.balancer.silent():
            self.until(lambda: self.provider.entries()[-1].pid != pid, "the other replica's work")
            assert leader.program.process.poll() == 1, "two replicas worked at once"

    def restart_server(self, leader: Replica) -> None:
        with leader.balancer.throttled(STATUS_WRITES, code=503, retry_after_s=None):
            self.release()
            self.api.restart_backend()


@pytest.fixture
def api(proxied: BalancedCluster) -> BalancedCluster:
    return proxied


@pytest.fixture
def shop(api: BalancedCluster, space: str, tmp_path: Path) -> Iterator[Shop]:
    opened = Shop(api, space, tmp_path)
    yield opened
    for each in list(opened.replicas):
        opened.remove(each)


def test_two_replicas_survive_failed_writes_and_a_rolling_upgrade(shop: Shop) -> None:
    shop.play("reject_writes")
    shop.play("upgrade")


@pytest.mark.soak
@pytest.mark.timeout(DURATION_S + 900)
def test_endurance(shop: Shop) -> None:
    rng = random.Random(os.environ.get("ENDURANCE_SEED", "1"))
    faults = GENTLE + HARSH
    end_s = time.monotonic() + DURATION_S
    waiting: list[str] = []
    while time.monotonic() < end_s or len(shop.faults) < len(faults):
        waiting = waiting or rng.sample(faults, len(faults))
        shop.play(waiting.pop())
    print(f"{len(shop.provider.entries('order'))} orders, none twice and none leaked, in {dict(shop.faults)}")


@pytest.mark.soak
@pytest.mark.parametrize(
    ("bug", "fault", "finding"),
    [
        ("no-drain", "restart", "ordered twice"),
        ("forget-status", "reject_writes", "ordered twice"),
        ("no-cleanup", "cut", "leaked"),
    ],
)
def test_a_planted_bug_is_found(shop: Shop, bug: str, fault: str, finding: str) -> None:
    shop.planted = bug
    with pytest.raises(AssertionError, match=finding):
        shop.play(fault)
