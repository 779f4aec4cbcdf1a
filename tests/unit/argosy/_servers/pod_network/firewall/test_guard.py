"""The guard adds its accept rules where they are needed, restores what is flushed, and reports what it cannot fix."""

import asyncio
import contextlib
import subprocess
from collections.abc import AsyncIterator, Iterator

import pytest
import uvloop

from argosy._servers.pod_network.firewall import accept_rules, guard, watch
from argosy._servers.pod_network.firewall.accept_rules import NODE_CHAIN_OWNER, AcceptRules
from argosy._servers.pod_network.firewall.guard import FirewallGuard
from argosy._servers.pod_network.firewall.watch import UNKNOWN_CHANGE, RulesetChange, RulesetWatch
from argosy._servers.pod_network.fixed_tables import StaticNftTable, bridge_table, masquerade_tables, metadata_table
from tests.support import firewalls
from tests.support.waiting import wait_until
from tests.unit import private_network
from tests.unit.private_network import ADDRESS, ADDRESS_IPV6, shell

PODS = ("10.244.0.0/16", "fd00:10:244::/56")
TABLES = [
    bridge_table(PODS, "02:00:00:00:00:01"),
    *masquerade_tables(PODS, ("10.96.0.0/16", "fd00:10:96::/112")),
    metadata_table(),
]
JUMP = "-j ARGOSY-NODE-FORWARD"


@pytest.fixture(autouse=True)
def network(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    for module, name in ((guard, "MIN_INTERVAL_S"), (guard, "DEBOUNCE_S"), (watch, "LEGACY_POLL_S")):
        monkeypatch.setattr(module, name, 0.01)
    with private_network.enter_namespace():
        yield


def node_guard(*tables: StaticNftTable) -> FirewallGuard:
    return FirewallGuard(AcceptRules(NODE_CHAIN_OWNER, PODS, [("tcp", 10250)]), tables, (ADDRESS, ADDRESS_IPV6))


def forward_rules(iptables: str = "iptables") -> list[str]:
    return [line.removeprefix("-A FORWARD ") for line in shell(f"{iptables} -S FORWARD").splitlines()[1:]]


@contextlib.asynccontextmanager
async def running(*parts: RulesetWatch | FirewallGuard) -> AsyncIterator[None]:
    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(part.run()) for part in parts]
        await asyncio.sleep(0)
        yield
        for task in tasks:
            task.cancel()


def test_a_machine_without_a_firewall_gets_no_rules() -> None:
    assert node_guard().restore_and_check() == []
    assert shell("nft list ruleset; cat /proc/self/net/ip_tables_names") == ""


@pytest.mark.parametrize("iptables", ["iptables-nft", "iptables-legacy", "ip6tables-nft", "ip6tables-legacy"])
def test_pods_are_accepted_after_dockers_rules_and_removal_leaves_nothing(iptables: str) -> None:
    shell(firewalls.docker(iptables))
    before, rules = shell(f"{iptables} -S"), forward_rules(iptables)
    assert node_guard().restore_and_check() == []
    assert forward_rules(iptables) == [*rules, JUMP]
    generation = shell("nft --handle list ruleset")
    assert node_guard().restore_and_check() == [] and shell("nft --handle list ruleset") == generation, (
        "nothing is written twice"
    )
    accept_rules.remove_chains(NODE_CHAIN_OWNER)
    assert shell(f"{iptables} -S") == before


def test_the_jump_comes_before_a_final_reject() -> None:
    shell("iptables -A FORWARD -j REJECT")
    assert node_guard().restore_and_check() == []
    assert forward_rules()[0] == JUMP


def test_the_jump_moves_behind_the_rules_of_a_ufw_that_is_enabled_later() -> None:
    shell(firewalls.docker())
    node_guard().restore_and_check()
    shell(firewalls.ufw())
    assert node_guard().restore_and_check() == []
    assert forward_rules()[-3:] == ["-j ufw-before-forward", JUMP, "-j ufw-after-logging-forward"]


def test_an_administrators_own_drop_is_reported_and_not_overridden() -> None:
    shell(firewalls.docker() + f"iptables -A DOCKER-USER -s {PODS[0]} -j DROP")
    (problem,) = node_guard().restore_and_check()
    assert problem.startswith("iptables-nft blocks traffic between pods")
    shell(problem.partition("run on the node: ")[2])
    assert node_guard().restore_and_check() == []


def test_a_table_that_cannot_be_written_is_reported() -> None:
    (problem,) = node_guard(StaticNftTable("ip argosy", "table ip argosy { nonsense }")).restore_and_check()
    assert problem.startswith("the nftables table ip argosy cannot be written (nft: ")


def test_whatever_is_flushed_is_restored_without_polling() -> None:
    def state() -> str:
        return "".join(shell(f"nft list table {table.name} || true") for table in TABLES)

    async def scenario() -> None:
        events, keeper = RulesetWatch(), node_guard(*TABLES)
        events.subscribe(keeper.handle_rule_change)
        keeper.restore_and_check()
        whole = state()
        async with running(events, keeper):
            for damage in ("flush ruleset", "delete table ip6 argosy", "flush chain bridge argosy-pods between"):
                shell(f"nft {damage}")
                await wait_until(lambda: state() == whole)
            for iptables in ("iptables-nft", "iptables-legacy"):
                for damage in (firewalls.docker(iptables), f"{iptables} -F"):
                    shell(damage)
                    await wait_until(lambda iptables=iptables: JUMP in forward_rules(iptables))

    uvloop.run(scenario())


def test_the_watch_ignores_own_changes_and_survives_an_overflow(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(watch, "BUFFER_BYTES", 4096)

    async def scenario() -> None:
        own: list[int] = []
        seen: list[RulesetChange] = []
        events = RulesetWatch(own)
        events.subscribe(seen.append)
        async with running(events):
            with subprocess.Popen(["nft", "add table ip own; add chain ip own c"]) as process:
                own.append(process.pid)
            shell("nft delete chain ip own c")
            await wait_until(lambda: seen)
            assert seen == [RulesetChange("ip", "own", "c", is_removal=True)]
            shell(firewalls.nft("table ip large {\nchain c {\n" + "counter\n" * 2000 + "}\n}"))
            await wait_until(lambda: UNKNOWN_CHANGE in seen)
            shell("nft delete table ip own")
            await wait_until(lambda: RulesetChange("ip", "own", is_removal=True) in seen)

    uvloop.run(scenario())
