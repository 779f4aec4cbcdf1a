"""Tests for which Ingresses are excluded when nginx rejects a configuration, using a fake nginx."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence

import pytest

from argosy.control_plane.ingress import routes
from argosy.control_plane.ingress.nginx_process import Nginx, NginxError, RefusedError
from argosy.control_plane.ingress.refusals import Refusals, culprits
from argosy.objects import meta
from argosy.objects.types import JsonObject
from tests.unit.control_plane.ingress.objects import ingress, path


def together(*hosts: str) -> Callable[[set[str]], bool]:
    return lambda text: set(hosts) <= text


class Picky(Nginx):
    """A fake nginx whose configuration is a list of hosts, rejected if any predicate in `refuses` matches."""

    def __init__(self, *refuses: Callable[[set[str]], bool]) -> None:
        super().__init__("/nowhere")
        self.refuses = list(refuses)
        self.asked: list[int] = []
        self.served: set[str] = set()

    async def refusal(self, text: str) -> str:
        hosts = set(text.split())
        self.asked.append(len(hosts))
        return next((f"rule {number}" for number, rule in enumerate(self.refuses) if rule(hosts)), "")

    async def apply(self, text: str) -> bool:
        if why := await self.refusal(text):
            raise RefusedError(why)
        changed, self.served = self.served != set(text.split()), set(text.split())
        return changed


class World:
    def __init__(self, *refuses: Callable[[set[str]], bool]) -> None:
        self.nginx = Picky(*refuses)
        self.refusals = Refusals(self.nginx, lambda found: " ".join(found.servers))

    def serve(self, *ingresses: JsonObject) -> set[str]:
        """Apply the Ingresses and return the hosts that are served."""
        asyncio.run(self.refusals.apply(ingresses, build))
        return self.nginx.served

    @property
    def refused(self) -> set[str]:
        return set(self.refusals.complaints())


def build(ingresses: Sequence[JsonObject]) -> routes.Routes:
    return routes.build(ingresses, lambda *_: ("10.0.0.1:80",), lambda _: "")


def of(name: str, host: str = "", age: int = 1) -> JsonObject:
    return ingress(name, (host or name, [path("/")]), age=f"2026-01-{age:02}T00:00:00Z")


@pytest.mark.parametrize("bad", [(), (0,), (999,), (3, 4, 700), tuple(range(0, 1000, 50))])
def test_individually_rejected_ingresses_are_found_in_few_config_checks(bad: Sequence[int]) -> None:
    items = [of(f"i{number}") for number in range(1000)]
    nginx = Picky(*(together(f"i{number}") for number in bad))

    async def check(some: Sequence[JsonObject]) -> str:
        return await nginx.refusal(" ".join(meta.name(item) for item in some))

    found = asyncio.run(culprits(items, check))
    assert [meta.name(item) for item, _ in found] == [f"i{number}" for number in bad]
    assert [why for _, why in found] == [f"rule {number}" for number in range(len(bad))]
    assert sum(nginx.asked) <= 1000 * (1 + 2 * len(bad)), "in Ingresses that nginx had to read"


def test_ingress_conflict_prefers_the_served_one_then_the_older() -> None:
    world = World(together("a", "b"))
    others = [of(f"i{number}", age=3) for number in range(5)]
    assert world.serve(*others, of("a", age=2), of("b", age=1)) >= {"b", "i0", "i4"}
    assert world.refused == {"d/a"}
    world = World(together("a", "b"))
    younger = of("a", age=2)
    world.serve(*others, younger)
    assert world.serve(*others, younger, of("b", age=1)) >= {"a", "i0", "i4"}
    assert world.refused == {"d/b"}


def test_rejected_ingress_keeps_its_last_good_version_until_it_changes() -> None:
    world = World(together("bad"), together("worse"))
    world.serve(of("x"), of("y"))
    assert world.serve(of("x", "bad"), of("y")) == {"x", "y"}
    assert world.serve(of("new", "worse"), of("x", "bad"), of("y", "z")) == {"x", "z"}
    said = "nginx rejected this Ingress, its previous rules are still served: rule 0"
    new = "nginx rejected this Ingress, it is not served: rule 1"
    assert world.refusals.complaints() == {"d/x": (said,), "d/new": (new,)}

    world.nginx.asked.clear()
    assert world.serve(of("new", "worse"), of("x", "bad"), of("y")) == {"x", "y"}
    assert world.nginx.asked == [2], "nobody asks again about what stayed as it was"
    assert world.serve(of("new"), of("x", "good"), of("y")) == {"new", "good", "y"}
    assert world.serve(of("y")) == {"y"}
    assert world.refused == set()


def test_served_ingress_that_nginx_no_longer_accepts_is_dropped() -> None:
    """This happens, for example, when nginx rejects one of its backend addresses."""
    world = World()
    x, y = of("x"), of("y")
    world.serve(x, y)
    world.nginx.refuses = [together("x")]
    assert world.serve(x, y, of("z")) == {"y", "z"}
    assert world.serve(of("x", "bad"), y) == {"bad", "y"}
    world.nginx.refuses = [together("bad"), together("worse")]
    assert world.serve(of("x", "worse"), y) == {"y"}, "neither as it is nor as it was"


def test_nginx_rejecting_every_config_is_not_blamed_on_an_ingress() -> None:
    world = World(lambda _: True)
    with pytest.raises(NginxError, match="rejects even the base configuration: rule 0"):
        world.serve(of("x"), of("y"))
    assert world.refused == set()
    world.nginx.refuses = []
    assert world.serve(of("x"), of("y")) == {"x", "y"}
