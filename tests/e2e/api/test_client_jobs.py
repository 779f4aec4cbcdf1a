"""Test the files, sidecars and objects of `jobs.run` with real containers, over gRPC and REST."""

import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from argosy import Disruption, JobFailed, JobWait, LogLine, SyncClient
from argosy.testing import Cluster
from tests.e2e import namespaces
from tests.root import ROOT

NAMESPACE = "client-jobs"


@pytest.fixture(scope="module", autouse=True)
def namespace(cluster: Cluster) -> Iterator[None]:
    namespaces.create(cluster, NAMESPACE)
    yield
    namespaces.delete(cluster, NAMESPACE)


@pytest.fixture(scope="module", params=["grpc", "rest"])
def client(request: pytest.FixtureRequest, cluster: Cluster) -> Iterator[SyncClient]:
    with SyncClient.connect(cluster.kubeconfig, namespace=NAMESPACE, transport=request.param) as connected:
        yield connected
        assert connected.jobs.list(namespace=NAMESPACE).items == []


def container(script: str, name: str = "main", **fields: Any) -> dict:
    return {"name": name, "image": "busybox:1.35", "command": ["sh", "-c", script], **fields}


def job(*containers: dict, pod: dict | None = None, **spec: Any) -> dict:
    template = {"spec": {"containers": containers, "terminationGracePeriodSeconds": 6, **(pod or {})}}
    return {"spec": {"backoffLimit": 0, "template": template, **spec}}


def read_tree(directory: Path) -> dict[str, bytes]:
    return {str(path.relative_to(directory)): path.read_bytes() for path in directory.rglob("*") if path.is_file()}


def test_files_go_in_and_come_back_after_a_failure(client: SyncClient, tmp_path: Path) -> None:
    data = os.urandom(3 << 20)
    (tmp_path / "site/deep").mkdir(parents=True)
    (tmp_path / "site/deep/a b").write_bytes(data)
    (tmp_path / "secret").touch(0o600)
    script = """cat /etc/app/key && cp "/site/deep/a b" /bin/copy.bin && umask 77 && echo log >/logs/run &&
    ln -s /etc /logs/link && echo own >/scratch/own && : >/empty.txt && echo why >/dev/termination-log && exit 3"""
    security = {"runAsUser": 1000, "readOnlyRootFilesystem": True, "capabilities": {"drop": ["ALL"]}}
    main = container(script, securityContext=security, volumeMounts=[{"name": "own", "mountPath": "/scratch"}])
    with pytest.raises(JobFailed) as caught, pytest.warns(UserWarning, match="link"):
        client.jobs.run(
            job(main, pod={"volumes": [{"name": "own", "emptyDir": {}}]}),
            inputs={"/site": tmp_path / "site", "/etc/app/key": tmp_path / "secret"},
            outputs=["/bin/copy.bin", "/logs", "/scratch/own", "/empty.txt", "/unwritten.txt"],
            output_dir=tmp_path / "out",
        )
    error = caught.value
    assert (error.container, error.exit_code, error.disruption) == ("main", 3, None)
    assert error.result.termination_message == "why\n"
    assert read_tree(tmp_path / "out") == {"copy.bin": data, "logs/run": b"log\n", "own": b"own\n", "empty.txt": b""}
    assert sorted(error.result.files) == sorted((tmp_path / "out").iterdir())


def test_each_index_returns_its_files_although_a_sidecar_runs_on(client: SyncClient, tmp_path: Path) -> None:
    settings = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "settings"}, "data": {"WORD": "hi"}}
    main = container("echo $WORD $JOB_COMPLETION_INDEX >/out/f", envFrom=[{"configMapRef": {"name": "settings"}}])
    sidecar = container("trap exit TERM; sleep 9999 & wait", "sidecar")
    result = client.jobs.run(
        job(sidecar, main, completionMode="Indexed", completions=2, parallelism=2),
        main_container="main",
        objects=[settings],
        outputs=["/out"],
        output_dir=tmp_path,
    )
    assert (read_tree(tmp_path), result.gaps) == ({"0/out/f": b"hi 0\n", "1/out/f": b"hi 1\n"}, [])
    assert not client.configmaps.exists("settings")


def test_an_evicted_pod_says_so_and_returns_what_it_has_written(client: SyncClient, tmp_path: Path) -> None:
    def evict(line: LogLine) -> None:
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": line.pod}}
        client.pods.create(eviction, name=line.pod, subresource="eviction")

    main = container("trap 'exit 1' TERM; echo half >/out/f; echo working; sleep 9999 & wait")
    with pytest.raises(JobFailed, match="was evicted") as caught:
        client.jobs.run(job(main), on_line=evict, outputs=["/out"], output_dir=tmp_path)
    assert (caught.value.disruption, read_tree(tmp_path)) == (Disruption.EVICTED, {"out/f": b"half\n"})


def test_a_cron_job_runs_now_and_again_once_the_quota_has_room(client: SyncClient) -> None:
    template = job(container("echo ran"), pod={"restartPolicy": "Never"})
    spec = {"schedule": "0 0 1 1 *", "suspend": True, "jobTemplate": template}
    client.cronjobs.create({"metadata": {"name": "report"}, "spec": spec})
    name = client.cronjobs.trigger("report")["metadata"]["name"]
    first = client.jobs.attach(name)
    client.resourcequotas.create({"metadata": {"name": "one"}, "spec": {"hard": {"count/jobs.batch": "1"}}})
    client.resourcequotas.wait("one", until=lambda quota: quota["status"].get("used") == quota["spec"]["hard"])
    waits: list[str] = []

    def make_room(wait: JobWait) -> None:
        waits.append(wait.reason)
        if wait.reason == "QuotaExceeded":
            client.resourcequotas.delete("one")

    second = client.jobs.run(first.job | {"metadata": first.job["metadata"] | {"name": "again"}}, on_wait=make_room)
    assert ([each.log_tail[0].text for each in (first, second)], waits[0]) == (["ran", "ran"], "QuotaExceeded")
    client.jobs.delete(name, propagation="Background")
    client.cronjobs.delete("report")


def test_the_manuals_launcher(cluster: Cluster, tmp_path: Path) -> None:
    for name in "ab":
        (tmp_path / f"{name}.txt").write_text(name)
    command = [sys.executable, ROOT / "deploy/examples/sdk/batch.py", "a.txt", "b.txt"]
    subprocess.run(command, env=os.environ | {"KUBECONFIG": str(cluster.kubeconfig)}, cwd=tmp_path, check=True)
    found = {path: hash(data) for path, data in read_tree(tmp_path / "results").items()}
    assert found == {f"{name}/result.bin": hash(f"{name}\n".encode() * 5_000_000) for name in "ab"}
