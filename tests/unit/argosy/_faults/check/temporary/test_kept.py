"""Test which cluster `--reuse` may take, and by what shards tell that they have the same chart."""

import os
import shutil
import tarfile
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

from argosy._faults.check.options import Installation, Source
from argosy._faults.check.temporary import kept
from argosy._faults.check.temporary.clearing import writes_to_nodes
from argosy._faults.check.temporary.fingerprints import digest_sources
from argosy._faults.check.temporary.helm import Chart
from argosy._faults.check.temporary.outbound import OutboundAccess
from argosy._faults.check.temporary.sources import Part
from argosy._kube.objects.storage import SHARED_VOLUMES_DIR
from argosy.deploy.faults.fault import FaultError


def test_only_a_free_cluster_that_a_check_has_kept_is_taken_and_only_once(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(kept, "Layout", lambda name: SimpleNamespace(kept_check_file=str(tmp_path / name)))
    monkeypatch.setattr(kept, "list_clusters", lambda: ["own", "restored", "old", "new", "other", "busy"])
    monkeypatch.setattr(kept.leftovers, "is_temporary", lambda name: name == "busy")
    for at, name in enumerate(("old", "new", "other", "busy")):
        kept.Kept(name, "/b" if name == "other" else "/a", {}, "", {}).save()
        os.utime(tmp_path / name, (at, at))
    shutil.copy(tmp_path / "new", tmp_path / "restored")
    for name in ("own", "restored", "busy", "missing"):
        with pytest.raises(FaultError, match="no check has kept it"):
            kept.claim("/a", name)
    assert [(found := kept.claim("/a")) and found.name for _ in range(3)] == ["new", "old", None]
    assert kept.claim("/a", "other").name == "other"


@pytest.mark.parametrize(
    ("spec", "is_lasting"),
    [
        ({"volumes": [{"hostPath": {"path": "/data"}}]}, True),
        ({"local": {"path": "/disk"}}, True),
        ({"initContainers": [{"securityContext": {"privileged": True}}]}, True),
        ({"containers": [{"securityContext": {"privileged": False}}], "volumes": [{"emptyDir": {}}]}, False),
        ({"hostPath": {"path": f"{SHARED_VOLUMES_DIR}/a"}}, False),
    ],
)
def test_what_can_outlast_an_installation_on_a_node(spec: dict, is_lasting: bool) -> None:
    assert writes_to_nodes([{"spec": {"template": {"spec": spec}}}]) == is_lasting


def test_a_later_check_uses_the_proxy_key_that_the_nodes_have(tmp_path: Path) -> None:
    def read_drop_in() -> str:
        return Path(OutboundAccess(()).prepare_mount(tmp_path)["from"], "pull-proxy.conf").read_text()

    assert read_drop_in() == read_drop_in()


def test_a_charts_digest_follows_what_it_renders_from(tmp_path: Path) -> None:
    def digest(name: str, changes: dict[str, str], values: str = "") -> dict[str, str]:
        chart = tmp_path / name
        for path, text in {"Chart.yaml": "", "templates/a.yaml": "a", "db/values.yaml": "", **changes}.items():
            (chart / path).parent.mkdir(parents=True, exist_ok=True)
            (chart / path).write_text(text)
        (chart / "charts").mkdir()
        with tarfile.open(chart / "charts/db.tgz", "w:gz") as archive:
            archive.add(chart / "db", "db", filter=lambda each: each.replace(mtime=len(name), deep=False))
        (file := tmp_path / f"{name}.yaml").write_text(values)
        part = Part(Chart(replace(Source(name), values=[str(file)]), str(chart), "shop"), [])
        return digest_sources(SimpleNamespace(parts=[part]), Installation())

    first, reading = digest("a", {}), {"templates/a.yaml": '{{ .Files.Get "app.conf" }}'}
    assert digest("elsewhere", {"check.log": "a", "Chart.lock": "today"}) == first
    assert first not in [digest("b", {"templates/a.yaml": "b"}), digest("c", {"db/values.yaml": "c"})]
    assert digest("d", {}, "replicas: 2") != first
    assert digest("e", {**reading, "app.conf": "e"}) != digest("f", {**reading, "app.conf": "f"})
