"""The examples of the guides to classes, other projects' CRDs and webhooks work as those pages say."""

import re
from types import SimpleNamespace

import pytest

from argosy import ApiError
from tests.root import ROOT


def examples(page: str) -> SimpleNamespace:
    text = (ROOT / "docs/sdk" / page).read_text(encoding="utf-8")
    exec("\n".join(re.findall(r"(?s)```python\n(.*?)```", text)), names := {"__name__": __name__})
    return SimpleNamespace(**names)


def test_a_pydantic_model_has_its_constraints_in_the_crd() -> None:
    schema = examples("types.md").Backup.crd()["spec"]["versions"][0]["schema"]["openAPIV3Schema"]
    assert schema["properties"]["spec"]["properties"]["keepDays"]["minimum"] == 1


def test_a_partial_class_keeps_the_other_fields(simulated_cluster) -> None:
    page = examples("other-crds.md")

    class Theirs(page.RayCluster, owns_crd=True):
        spec: dict

    group = {"groupName": "gpu", "replicas": 2, "template": {"spec": {}}}
    simulated_cluster.apply(Theirs.crd(), Theirs(metadata={"name": "a"}, spec={"workerGroupSpecs": [group]}))
    simulated_cluster.ask(lambda client: page.stop_workers(client, "a"))
    assert simulated_cluster.get("rayclusters", "a")["spec"] == {"workerGroupSpecs": [{**group, "replicas": 0}]}


def test_disks_are_mutated_validated_and_converted(simulated_cluster) -> None:
    page = examples("webhooks.md")
    simulated_cluster.run_operator(page.operator)

    async def check(client) -> None:
        disks = page.DiskV2.objects(client)
        spec = page.DiskSpecV2(zone="EU", gibibytes=5, encrypted=True)
        disk = await disks.create(page.DiskV2(metadata={"name": "a", "annotations": {"a": "b"}}, spec=spec))
        assert (disk.spec.zone, disk.spec.encrypted, disk.metadata["annotations"]) == ("eu", True, {"a": "b"})
        for size, message in ((4, "cannot shrink"), (101, "paid tier")):
            disk.spec.gibibytes = size
            with pytest.raises(ApiError, match=message):
                await disks.update(disk)

    simulated_cluster.ask(check)
