"""Test the GitHub Action and the GitLab component as their runners run them, with commands typical of kind jobs.
Argosy is not reinstalled, because tests download nothing.
"""

import hashlib
import ipaddress
import json
import os
import re
import shutil
import socket
import subprocess
import sys
import sysconfig
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from argosy.deploy.lifecycle import cleanup
from argosy.deploy.nodes.node import NODE_PKI_DIR
from argosy.deploy.spec.cluster import require_config
from argosy.deploy.spec.layout import MAX_CLUSTER_NAME_LENGTH, Layout
from tests.root import ROOT
from tests.support.action_runner import Job

NAME = f"test-{os.getpid()}-python-3.14-".ljust(MAX_CLUSTER_NAME_LENGTH, "x")
"""A name of the maximum length, like that of a matrix job."""
NODE = f"{NAME}-control-plane"
WRITER = """
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {storageClassName: standard, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: writer}
spec:
  restartPolicy: Never
  volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
  containers:
    - name: writer
      image: busybox:1.35
      command: [sh, -c, echo kept >/data/note && echo last words]
      volumeMounts: [{name: data, mountPath: /data}]
"""


def run_script(job: Job, script: str) -> str:
    done = job.run(script)
    assert done.returncode == 0, done.stdout
    return done.stdout


@pytest.fixture(scope="module")
def job(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Job]:
    folder = tmp_path_factory.mktemp("job")
    made = Job(
        folder, Path(sys.prefix), cluster_name=NAME, node_image="kindest/node:v1.34.0", version="v0.31.0", wait="5m"
    )
    made.variables["ARGOSY_CLUSTER"] = NAME
    try:
        done = made.action("main")
        assert done.returncode == 0 and "UserWarning" not in done.stdout, done.stdout
        yield made
    finally:
        made.run("argosy down")


def test_the_cluster_is_as_kind_makes_it(job: Job) -> None:
    assert job.lines("GITHUB_OUTPUT") == [f"context={run_script(job, 'kubectl config current-context').strip()}"]
    assert run_script(job, "argosy node list; kubectl get nodes -o name") == f"{NODE}\nnode/{NODE}\n"
    assert NAME in run_script(job, "kind get clusters").split()
    for prefix in ("kind", "argosy"):
        assert "Server Version: v1.34." in run_script(job, f"kubectl --context {prefix}-{NAME} version")
    waited_for = "kubectl get pods -A -o name -l 'k8s-app in (kindnet,kube-dns,kube-proxy)'"  # By e2e-framework.
    assert len(run_script(job, waited_for).split()) == 3
    assert re.findall(r"(\S+) \(default\)", run_script(job, "kubectl get storageclass")) == ["standard"]
    (job.workspace / "writer.yaml").write_text(WRITER)
    run_script(job, "kubectl apply -f writer.yaml")
    run_script(job, "kubectl wait pod/writer --for=jsonpath={.status.phase}=Succeeded --timeout=90s")
    assert run_script(job, f"argosy node exec {NODE} -- sh -c 'cat /var/lib/local-path/*/note'") == "kept\n"


def test_a_command_runs_in_the_node(job: Job) -> None:
    script = "hostname; cat; cmp /proc/1/cgroup /proc/self/cgroup; yes | head -1; echo $KUBECONFIG; exit 7"
    done = job.run(f"echo given | argosy node exec {NODE} -- sh -c '{script}'")
    assert (done.returncode, done.stdout) == (7, f"{NODE}\ngiven\ny\n/etc/kubernetes/admin.conf\n")
    assert f"its nodes: {NODE}" in job.run("argosy node exec kind-control-plane -- true").stdout


def test_docker_finds_the_node_and_reaches_it(job: Job) -> None:
    script = f"""
        mkdir empty && ln -s /bin/true empty/docker && PATH=$PWD/empty:$PATH  # In place of this machine's Docker.
        eval "$({sys.executable} -m argosy.cli kind-shim tools --docker)"
        node=$(docker ps -q --filter label=io.x-k8s.kind.cluster={NAME})
        echo given > sent && docker cp sent $node:/run/sent
        echo piped | docker exec -i -w /run -e A=b {NODE} sh -c 'cat sent -; echo $A; exit 7'
    """
    done = job.run(script)
    assert (done.returncode, done.stdout) == (7, "given\npiped\nb\n")


def test_docker_describes_the_network_and_connects_a_container(job: Job) -> None:
    if not require_config(Layout(NAME)).uplink:
        pytest.skip("the cluster has no outbound access")
    script = f"""
        mkdir -p engine && echo '#!/bin/sh\ncat $1.json' >engine/docker && chmod +x engine/docker
        PATH=$PWD/engine:$PATH && eval "$({sys.executable} -m argosy.cli kind-shim tools --docker)"
        docker network connect kind registry
    """
    (job.workspace / "network.json").write_text(json.dumps([{"Containers": {"1": {"Name": "Registry.local"}}}]))
    for address in ("192.0.2.6", "192.0.2.7"):  # Only the name is looked up, so nothing needs to listen there.
        container = {"Name": "/Registry.local", "NetworkSettings": {"Networks": {"kind": {"IPAddress": address}}}}
        (job.workspace / "container.json").write_text(json.dumps([container]))
        run_script(job, script)
    assert run_script(job, f"tools/docker exec {NODE} getent -s files hosts registry.local").split()[0] == address
    # `kubectl run --attach` misses what the container prints before it attaches (kubernetes/kubernetes#27264).
    run_script(job, "kubectl run lookup --image busybox:1.35 --restart Never -- nslookup registry.local.")
    run_script(job, "kubectl wait pod/lookup --for=jsonpath={.status.phase}=Succeeded --timeout=90s")
    found = run_script(job, "kubectl logs lookup && kubectl delete pod lookup")
    assert f"Address: {address}" in found and "NXDOMAIN" not in found
    node, network = json.loads(run_script(job, f"tools/docker inspect {NODE} kind 2>/dev/null"))
    node_ip = run_script(job, "kubectl get nodes -o jsonpath={.items[0].status.addresses[0].address}")
    assert (node["State"]["Running"], node["NetworkSettings"]["Networks"]["kind"]["IPAddress"]) == (True, node_ip)
    assert run_script(job, f"nsenter --target {node['State']['Pid']} --uts hostname") == f"{NODE}\n"
    assert ipaddress.ip_address(node_ip) in ipaddress.ip_network(network["IPAM"]["Config"][0]["Subnet"])


def test_the_node_reaches_the_host_at_its_gateway(job: Job) -> None:
    run_script(job, f"{sys.executable} -m argosy.cli kind-shim tools --docker")
    gateway = run_script(
        job, f"tools/docker inspect -f '{{{{.NetworkSettings.Networks.kind.Gateway}}}}' {NODE}"
    ).strip()
    with socket.create_server((gateway, 0)) as server:
        run_script(job, f"argosy node exec {NODE} -- bash -c ': >/dev/tcp/{gateway}/{server.getsockname()[1]}'")


def test_the_api_is_served_at_the_control_plane_node(job: Job) -> None:
    address = run_script(job, "kubectl get nodes -o jsonpath={.items[0].status.addresses[0].address}")
    assert run_script(job, f"kubectl --server https://{address}:6443 get --raw /readyz") == "ok"
    for host in (NODE, "127.0.0.1"):
        request = f"curl -fsS --cacert {NODE_PKI_DIR}/ca.crt https://{host}:6443/version"
        assert json.loads(run_script(job, f"argosy node exec {NODE} -- {request}"))["minor"] == "34"


def test_files_are_copied_in_and_out(job: Job) -> None:
    """A symlink inside the node resolves to the node's files, even if the same path exists on the host."""
    here = job.workspace
    (here / "a b").mkdir()
    (here / "a b" / "-note").write_text("mine\n")
    (here / "a b" / "second name").hardlink_to(here / "a b" / "-note")
    (here / "a b" / "-note").chmod(0o666)
    os.setxattr(here / "a b" / "-note", "trusted.note", b"\xff")
    os.utime(here / "a b" / "-note", (1000, 1000))
    (here / "same").mkdir()
    run_script(job, f"argosy node exec {NODE} -- sh -c 'mkdir -p {here}/same && ln -s {here}/same /run/link'")
    run_script(job, f"argosy node cp 'a b' {NODE}:/run/link/ && argosy node cp '{NODE}:/run/link/a b' back")
    assert (here / "back" / "-note").read_text() == "mine\n"
    copied = (here / "back" / "-note").stat()
    assert (copied.st_mode & 0o777, copied.st_mtime, copied.st_nlink) == (0o666, 1000, 2)
    assert os.getxattr(here / "back" / "-note", "trusted.note") == b"\xff"
    assert not list((here / "same").iterdir())
    assert "'back/nope': No such file" in job.run(f"argosy node cp back/nope {NODE}:/run").stdout


def test_internal_kubeconfig_is_exported_and_works(job: Job) -> None:
    said = run_script(job, "argosy export kubeconfig --internal --kubeconfig inside")
    assert "key" not in said and "127.0.0.1" not in (job.workspace / "inside").read_text()
    assert run_script(job, "kubectl --kubeconfig inside get --raw /readyz") == "ok"


def test_docker_reports_a_crashed_node_as_exited(job: Job) -> None:
    docker = "PATH=$PWD/empty:$PATH tools/docker"
    run_script(job, f"argosy node crash {NODE}")
    try:
        assert run_script(job, f"{docker} ps -qf name={NODE}") == ""
        assert run_script(job, f"{docker} ps -qf name={NODE} -f status=exited") == f"{NODE}\n"
        assert NODE not in run_script(job, f"{docker} network inspect kind")
    finally:
        run_script(job, f"argosy node start {NODE}")
    assert run_script(job, f"{docker} ps -qf name={NODE} -f status=running") == f"{NODE}\n"


def test_a_failed_job_has_the_logs_and_leaves_nothing(job: Job) -> None:
    """This test must run last, because it ends the shared job."""
    done = job.action("post", "failure")
    assert done.returncode == 0, done.stdout
    for title in ("status.txt", "objects/events", f"processes/{NODE}/agent.log"):
        assert f"::group::{title}" in done.stdout
    assert "last words" in done.stdout
    assert not cleanup.has_any_remains(Layout(NAME)) and not Path(job.variables["KUBECONFIG"]).exists()


def render_gitlab_job(job: str = ".argosy", **inputs: str) -> dict:
    """Return the GitLab component's job, with inputs interpolated into the parsed strings as GitLab does."""
    header, body = yaml.safe_load_all((ROOT / "templates" / "cluster.yml").read_text(encoding="utf-8"))
    values = {name: item["default"] for name, item in header["spec"]["inputs"].items()} | inputs
    assert "$[[" not in str([item[key] for item in body.values() for key in item if key.endswith("script")])

    def text(found: re.Match[str]) -> str:
        return json.dumps(values[found[1]]).strip('"')

    return json.loads(re.sub(r"\$\[\[ inputs\.(\w+) ]]", text, json.dumps(body)))[job]


def test_a_failed_gitlab_job_has_the_logs_and_leaves_nothing(tmp_path: Path) -> None:
    name, file = f"test-{os.getpid()}-gitlab", "$(touch x) it's.yaml"
    (tmp_path / file).write_text("{apiVersion: argosy.dev/v1, kind: Cluster, apiOnly: true}")
    made = render_gitlab_job(cluster_name=name, config=file)
    variables = {**os.environ, **made["variables"], "CI_JOB_STATUS": "failed", "TMPDIR": str(tmp_path)}
    variables["CI_PROJECT_DIR"] = str(tmp_path)
    variables |= {"KUBECONFIG": str(tmp_path / "k"), "PATH": f"{sysconfig.get_path('scripts')}:{os.environ['PATH']}"}

    def run(job_id: str, *scripts: str) -> subprocess.CompletedProcess[str]:
        line, own = ["sh", "-e", "-c", "\n".join(scripts)], {**variables, "CI_JOB_ID": job_id}
        return subprocess.run(line, cwd=tmp_path, env=own, capture_output=True, text=True, check=False)

    logs = tmp_path / made["artifacts"]["paths"][0]
    try:
        done = run("1", *made["before_script"], "kubectl get namespace default", "cd /", "exit 7")
        assert done.returncode == 7, done.stderr
        # The Docker executor stops the container before after_script, so the logs must exist by now.
        assert any(logs.glob("objects/*"))
        assert "already" in run("2", *made["before_script"]).stderr
        assert run("2", *made["after_script"]).returncode == 0 and cleanup.has_any_remains(Layout(name))
    finally:
        done = run("1", *made["after_script"])
    assert done.returncode == 0, done.stderr
    assert (logs / "status.txt").is_file()
    assert not cleanup.has_any_remains(Layout(name)) and not (tmp_path / "x").exists()


def test_the_gitlab_check_installs_helm_only_with_its_checksum(tmp_path: Path) -> None:
    """A script stands in for `argosy`, because a real check takes minutes."""
    machine = subprocess.check_output(["dpkg", "--print-architecture"], text=True).strip()
    for name, script in ((f"linux-{machine}/helm", "echo Helm"), ("bin/argosy", 'helm; printf "%s\\n" "$@"; exit 3')):
        (tmp_path / name).parent.mkdir()
        (tmp_path / name).write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / name).chmod(0o755)
    (tmp_path / "bin/python3.14").symlink_to(os.path.realpath(sys.executable))
    for name in ("dpkg", "mktemp", "mkdir", "stat", "sed", "cut", "sha256sum", "tar", "gzip"):  # But not a Helm.
        (tmp_path / "bin" / name).symlink_to(shutil.which(name))
    archive = Path(shutil.make_archive(f"{tmp_path}/helm-{machine}", "gztar", tmp_path, f"linux-{machine}"))
    made = render_gitlab_job(
        ".argosy-check", check_file="it's.yaml", helm_url=f"{tmp_path.as_uri()}/helm-ARCH.tar.gz"
    )
    install, _mount, *rest = made["before_script"]

    def run(checksum: str) -> subprocess.CompletedProcess[str]:
        Path(f"{archive}.sha256sum").write_text(f"{checksum}  {archive.name}\n")
        variables = {**made["variables"], "PATH": f"{tmp_path}/bin", "TMPDIR": str(tmp_path)}
        line = ["/bin/sh", "-e", "-c", "\n".join([install, *rest, *made["script"]])]
        return subprocess.run(line, env=variables, capture_output=True, text=True, check=False)

    assert run("0" * 64).returncode == 1
    done = run(hashlib.sha256(archive.read_bytes()).hexdigest())
    assert (done.returncode, done.stdout.split()[:3]) == (3, ["Helm", "check", "--config=it's.yaml"]), done.stderr
    assert f"--junit={made['artifacts']['reports']['junit']}" in done.stdout.split() and "--shard" not in done.stdout
    made["variables"]["ARGOSY_SHARD"] = "2/3"
    words = run(hashlib.sha256(archive.read_bytes()).hexdigest()).stdout.split()
    assert {"--shard=2/3", "--report=argosy-results/report-2.html"} <= set(words)
    made["script"] = render_gitlab_job(".argosy-judge")["script"]
    words = run(hashlib.sha256(archive.read_bytes()).hexdigest()).stdout.split()
    assert words[1:3] == ["judge", made["artifacts"]["paths"][0].rstrip("/")]
