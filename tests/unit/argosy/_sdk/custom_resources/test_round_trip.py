"""What user code did not change survives a round trip through a class."""

import copy
import dataclasses
import pickle
import random
from datetime import UTC, datetime
from typing import Annotated, Any, TypedDict

import msgspec
import pydantic
import pytest

from argosy import Condition, CustomResource, Field, Model
from argosy._sdk.custom_resources import lenient
from argosy._sdk.operators import status
from tests.unit.control_plane.apiserver.conftest import with_api as with_api


class Worker(Model):
    image: str
    cpus: int = 1
    since: datetime | None = None


class Pool(Model):
    workers: list[Worker] = []
    spare: list[Worker] = []
    by_zone: dict[str, Worker] = {}
    tags: set[str] = set()


class Farm(CustomResource, group="trip.test", version="v1", owns_crd=False):
    spec: Pool
    status: Pool | None = None


class PydanticWorker(pydantic.BaseModel):
    image: str
    cpus: int = 1
    since: datetime | None = None


class PydanticPool(pydantic.BaseModel):
    workers: list[PydanticWorker] = []
    spare: list[PydanticWorker] = []
    by_zone: dict[str, PydanticWorker] = pydantic.Field({}, alias="byZone")
    tags: set[str] = set()


class PydanticFarm(Farm):
    spec: PydanticPool
    status: PydanticPool | None = None


def random_farm(rng: random.Random) -> dict:
    def some(**choices: list) -> dict:
        return {key: rng.choice(values) for key, values in choices.items() if rng.random() < 0.6}

    def worker() -> dict:
        since = [None, "2026-01-01T00:00:00.123456789Z", "2026-01-01T00:00:00+00:00"]
        return {"image": rng.choice("ab"), **some(cpus=[1, 2], since=since, gpus=[None, [{"id": rng.random()}]])}

    def pool() -> dict:
        lists = {key: [worker() for _ in range(rng.randint(1, 4))] for key in ("workers", "spare")}
        return {**lists, "byZone": {"a": worker()}, **some(tags=[[], ["z", "a"]], newer=[None, {}, {"a": None}])}

    metadata = {"name": f"farm-{rng.getrandbits(32)}", "namespace": "default", "annotations": {"a/b": "c"}}
    return {"apiVersion": "trip.test/v1", "kind": "Farm", "metadata": metadata, "spec": pool(), "status": pool()}


def edit(rng: random.Random, pool: Any, expected: dict) -> None:
    """Make the same random changes to an instance and to its JSON."""
    items, raws = pool.workers, expected["workers"]
    for step in range(rng.randrange(8)):
        at = rng.randrange(len(items))
        match rng.randrange(8):
            case 0:
                items[at].image = raws[at]["image"] = rng.choice("abc")
            case 1:
                items[at].cpus = raws[at]["cpus"] = rng.choice([1, 2])
            case 2:
                items.append(items.pop(at))
                raws.append(raws.pop(at))
            case 3:
                items.insert(at, type(items[0])(image=f"new{step}", cpus=9, since=datetime(2020, 1, 1, tzinfo=UTC)))
                raws.insert(at, {"image": f"new{step}", "cpus": 9, "since": "2020-01-01T00:00:00Z"})
            case 4 if len(items) > 1:
                del items[at], raws[at]
            case 5:
                pool.spare.append(rng.choice([copy.copy, copy.deepcopy])(items[at]))
                expected["spare"].append(dict(raws[at]))
            case 6 if len(items) > 1:
                pool.by_zone = {"b": items.pop(at)}
                expected["byZone"] = {"b": raws.pop(at)}
            case 7 if items[at].since and items[at].since.tzinfo:
                items[at].since = None
                del raws[at]["since"]


@pytest.mark.parametrize("cls", [Farm, PydanticFarm])
def test_random_edits_change_nothing_else(cls) -> None:
    for seed in range(200):
        rng = random.Random(seed)
        expected = random_farm(rng)
        farm = cls.from_dict(expected)
        farm = rng.choice([copy.copy, copy.deepcopy, lambda obj: pickle.loads(pickle.dumps(obj))])(farm)
        edit(rng, farm.spec, expected["spec"])
        assert farm.to_dict(defaults=False) == expected, seed


def test_random_edits_through_a_client_change_nothing_else(with_api) -> None:
    class Theirs(Farm, owns_crd=True):
        spec: dict
        status: dict | None = None

    async def check(api) -> None:
        await api.client().customresourcedefinitions.create(Theirs.crd())
        for seed in range(12):
            rng = random.Random(seed)
            farms, expected = (Farm, PydanticFarm)[seed % 2].objects(api.client()), random_farm(rng)
            created = await farms.resource.apply(expected)
            await farms.resource.update_status({**created, "status": expected["status"]})
            farm = await farms.get(expected["metadata"]["name"], namespace="default")
            edit(rng, farm.spec, expected["spec"])
            farm = await rng.choice([farms.update, farms.apply])(farm)
            edit(rng, farm.status, expected["status"])
            await farms.update_status(farm)
            stored = await farms.resource.get(farm.name, namespace="default")
            assert (stored["spec"], stored["status"]) == (expected["spec"], expected["status"]), seed

    with_api(check)


class Port(Model, frozen=True):
    name: str | None = None
    port: int = 80


class Entry(TypedDict):
    size: int


@dataclasses.dataclass
class Plain:
    size: int = 0


class Parts(Model):
    named: list[Port] = []
    keyed: Annotated[list[Port], Field(list_map_keys=["port"])] | None = None
    conditions: list[Condition] = []
    entries: list[Entry] = []
    plain: Plain | None = None
    main: Worker = Worker(image="a")
    free: Any = None


@pytest.mark.parametrize(
    ("field", "old", "new", "kept"),
    [
        ("named", [{"name": "a"}, {"name": "b"}], [Port(name="b", port=1), Port(name="c")], [1, None]),
        ("named", [{"port": 1}, {"port": 2}, {"port": 2}], [Port(port=3), Port(port=2), Port(port=2)], [None, 1, 2]),
        ("named", [{"name": "a"}], [Port(name="a", port=1), Port(name="a")], [None, 0]),
        ("keyed", [{"name": "a", "port": 1}, {"name": "b", "port": 2}], [Port(name="a", port=2)], [1]),
        (
            "conditions",
            [{"type": each, "status": "True"} for each in "AB"],
            [Condition(type="B", status="False")],
            [1],
        ),
    ],
)
def test_a_rebuilt_item_succeeds_only_one_that_is_equal_or_has_its_key(field, old, new, kept) -> None:
    parts = Parts.from_dict({field: [{**each, "id": index} for index, each in enumerate(old)]})
    setattr(parts, field, new)
    assert [each.get("id") for each in parts.to_dict()[field]] == kept


def test_typed_dictionaries_and_dataclasses_keep_their_unknown_fields() -> None:
    parts = Parts.from_dict({"entries": [{"size": 1, "id": 0}, {"size": 1}], "plain": {"id": 2}})
    parts.entries.reverse()
    parts.entries[1]["size"] = 5
    assert parts.to_dict(defaults=False) == {"entries": [{"size": 1}, {"size": 5, "id": 0}], "plain": {"id": 2}}


def test_defaults_are_written_on_request_or_once_they_are_touched() -> None:
    assert Worker.from_dict({"image": "a", "id": 1}).to_dict() == {"image": "a", "cpus": 1, "id": 1}
    parts = Parts.from_dict({})
    assert parts.to_dict(defaults=False) == {}
    parts.main.cpus = 1
    parts.named.append(Port())
    assert parts.to_dict(defaults=False) == {"main": {"image": "a", "cpus": 1}, "named": [{"port": 80}]}
    assert Port.from_dict({"id": 1}).__replace__(port=80).to_dict(defaults=False) == {"id": 1, "port": 80}


def test_a_replaced_part_keeps_unknown_fields_and_results_share_no_memory() -> None:
    parts = Parts.from_dict({"main": {"image": "a", "id": [1]}, "free": 1})
    parts.main = msgspec.structs.replace(parts.main, image="b")
    parts.free = True
    parts.to_dict()["main"]["id"].clear()
    assert parts.to_dict(defaults=False)["main"] == {"image": "b", "cpus": 1, "id": [1]}
    assert parts.to_dict()["free"] is True


def test_a_key_that_was_removed_from_a_dictionary_stays_removed() -> None:
    parts = Parts.from_dict({"free": {"a": 1, "b": None}})
    del parts.free["a"]
    assert parts.to_dict(defaults=False) == {"free": {"b": None}}


@pytest.mark.parametrize(("images", "ids"), [("cba", [2, 1, 0]), ("b-a", [2, 0]), ("bA", [1, 0]), ("-A", [None])])
def test_a_class_that_rearranges_its_items_does_not_mix_up_their_fields(images: str, ids: list) -> None:
    class Sorted(Pool):
        def __post_init__(self) -> None:
            self.workers = sorted((each for each in self.workers if each.image != "-"), key=lambda each: each.image)
            self.workers[0].image = self.workers[0].image.lower()

    pool = Sorted.from_dict({"workers": [{"image": image, "id": index} for index, image in enumerate(images)]})
    assert [each.get("id") for each in pool.to_dict()["workers"]] == ids


def test_misspelled_and_frozen_fields_cannot_be_assigned() -> None:
    for obj, name in ((Worker(image="a"), "imgae"), (Port(), "port")):
        with pytest.raises(AttributeError):
            setattr(obj, name, 1)


@pytest.mark.parametrize("cls", [Farm, PydanticFarm])
def test_an_object_that_does_not_fit_is_decoded_as_far_as_possible(cls) -> None:
    spec = {"workers": [{"cpus": 2}, {"image": "b", "cpus": "many"}], "byZone": {"a": {"image": 1}}}
    farm = lenient.decode(cls, {"spec": spec, "status": {"spare": [{}]}})
    assert [(each.image, each.cpus) for each in farm.spec.workers] == [(None, 2), ("b", "many")]
    assert (farm.spec.by_zone["a"].image, farm.spec.spare, farm.status.spare[0].cpus) == (1, [], 1)
    new = cls.from_dict({"spec": {"workers": [{"image": "x"}, {"image": "y"}], "byZone": {"a": {"image": "z"}}}})
    farm = lenient.decode(cls, {"spec": spec}, new)
    assert [(each.image, each.cpus) for each in farm.spec.workers] == [("x", 2), ("b", 1)]
    assert farm.spec.by_zone["a"].image == "z"


class PydanticStatus(pydantic.BaseModel):
    conditions: list[Condition] = []


@pytest.mark.parametrize("status_class", [Parts, PydanticStatus])
def test_setting_a_condition_leaves_the_rest_of_a_status_alone(status_class) -> None:
    class Reported(CustomResource, group="trip.test", version="v1"):
        status: status_class

    theirs = {"type": "Theirs", "status": "True", "severity": "Info", "lastTransitionTime": None}
    obj = Reported.from_dict({"status": {"id": 1, "conditions": [{**theirs, "type": "Ready"}, theirs]}})
    for type_ in ("Ready", "New"):
        status.set_condition(obj, type_, False, "Why", "", 0)
    ready, same, new = status.salvage(obj).fields["conditions"]
    assert (ready["status"], ready["severity"], same, new["type"]) == ("False", "Info", theirs, "New")
    assert obj.status.conditions[2].reason == "Why"
    assert status.salvage(obj).fields.keys() == {"id", "conditions"}


def test_unset_fields_tags_and_mixed_sets_are_written() -> None:
    class Tagged(Model, tag="a"):
        size: int | msgspec.UnsetType = msgspec.UNSET
        ports: set[int | str]

    obj = Tagged.from_dict({"ports": ["http", 10]})
    obj.ports.add(9)
    assert obj.to_dict() == {"type": "a", "ports": [9, 10, "http"]}
