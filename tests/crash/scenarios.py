"""For every command that changes something: how to run it, undo it, and see what it has done."""

import base64
import json
import os
import re
import shutil
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import yaml

from argosy._base.host import real_host
from argosy._base.well_known import UPGRADE_CORDON_ANNOTATION
from argosy._diagnosis.recording import file as recording_file
from argosy._wire import pki
from argosy.deploy.images import oci
from argosy.deploy.images.pull_cache import blobs
from argosy.deploy.images.store import entries
from argosy.deploy.lifecycle import launch
from argosy.deploy.lifecycle.credentials import user_kubeconfigs
from argosy.deploy.lifecycle.store import store_members
from argosy.deploy.lifecycle.store.cluster_service import EtcdClusterClient
from argosy.deploy.linux import netns
from argosy.deploy.linux.polling import wait_until
from argosy.deploy.network.network import build_topology
from argosy.deploy.spec.cluster import require_config
from argosy.deploy.spec.layout import KUBELET_PORT
from argosy.testing import run
from tests.crash import steps
from tests.crash.sites import Site
from tests.crash.sweep import Scenario
from tests.e2e import clients
from tests.e2e.cluster import test_upgrade

SMALL = "up --nodes 1 --stores 1 --no-uplink --store-disk 256Mi --port {port}"
API_ONLY = "up --api-only --port {port} --hollow-nodes 1 --manifests {in}/objects.yaml"
JOIN = "join {server} --token {token} --node-name joined"
SAVE_TEMPLATE = "template save {template}"
IMPORT_TEMPLATE = "template import {template} {in}/export"
REMOVE_TEMPLATE = "template remove {template}"
EXPORT_TEMPLATE = (SAVE_TEMPLATE, "template export {template} {in}/export")
VIRTUAL_IP = "10.9.0.100"
UNUSED_IMAGE = ("image load {in}/image.tar", "image remove crash.test/loaded:1")

READ_ONLY = {
    "addons list", "chaos status", "clusters", "doctor", "export logs", "image list", "logs", "node list",
    "recording show", "service url", "status", "store get", "store keys", "store members", "store watch",
    "token list", "dashboard", "why",
    "help", "version", "judge", "container health", "container kubeconfig", "container recording",
    "container secret-values", "image cache list", "image store list", "template list",
}  # fmt: skip
"""The commands that change no cluster."""
NOT_SWEPT = {
    "addons enable": "It is another name for `addons add`.",
    "addons disable": "It is another name for `addons remove`.",
    "chaos api": "It makes one API request, which creates an object or does not.",
    "store keep": "Its start state takes minutes to make. test_diverged_members.py kills it at each stage instead.",
    "container run": "It runs `up`, `start` and `stop`. The image's tests stop and kill its container instead.",
    "chaos corrupt": "It damages the user's files on purpose, and keeps no state.",
    "check": "It takes minutes. test_killed_runs.py kills it once in each kind of scenario instead.",
    "chaos test": "It takes minutes. test_killed_runs.py kills it once in each kind of fault instead.",
    "chaos power-cut": "It would stop the only etcd member. test_power_cut.py heals interrupted cuts instead.",
    "chaos probe": "It only sends requests to the user's pods.",
    **{
        f"chaos pod {effect}": "It creates one object, which `chaos status` lists and `chaos heal` deletes."
        for effect in (
            *("kill", "kill-container", "fail", "pause", "cpu-stress", "memory-stress"),
            *("partition", "delay", "loss", "bandwidth", "dns-error", "endpoint-delay"),
            *("io-delay", "io-error", "disk-full", "skew-clock"),
            *("http-delay", "http-abort", "http-status"),
        )
    },
    "kind-shim": "It writes a program into a directory, and no cluster is involved.",
    "envtest-assets": "It writes programs into a directory, and no cluster is involved.",
    "examples": "It copies files into a directory, and no cluster is involved.",
    "operator init": "It writes files into a directory, and no cluster is involved.",
    "operator manifests": "It only prints.",
    "operator types": "It only prints.",
    "operator image": "It builds an archive; `--load` then does what `image load` does.",
    "explore": "Its clusters are in memory, and it changes no other.",
    "simulate": "Its clusters are in memory, and it changes no other.",
    "setup": "It installs packages, and no cluster is involved.",
    "image from-packages": "It builds an archive; `--load` then does what `image load` does.",
    "node exec": "It becomes the user's command.",
    "node cp": "It runs tar and, like cp, may leave a partial copy of the user's files.",
}


def kubectl(site: Site, *words: str) -> str:
    line = [
        clients.newest_kubectl(),
        f"--kubeconfig={site.kubeconfig}",
        f"--cache-dir={site.directory}/cache",
        *words,
    ]
    return run(line).stdout


def exec_works(site: Site) -> None:
    """Assert that the pod of the small cluster runs, without waiting for it."""
    assert kubectl(site, "exec", "sleeper", "--", "echo", "up") == "up\n"


def load_used_image(site: Site) -> None:
    image = oci.Image(["crash.test/used:1"], [oci.Layer(files={"used": (b"", 0o644)}).to_tar()], {})
    Path(site.values["in"], "used.tar").write_bytes(oci.build_archive([image]))
    site.run("image load {in}/used.tar")


def unused_files(_: Site) -> int:
    """Count the copies of the loaded image's file in the image store, including those of half-deleted entries."""
    return len(list(Path(entries.USER_STORE_DIR).glob("*/fs/file")))


def images_are_whole(site: Site) -> None:
    exec_works(site)
    used = [entry for entry in entries.user_store().inspect() if f"cluster {site.name}" in entry.used_by]
    assert {entry.state for entry in used} == {"in use"}


def kubelet_listens(site: Site) -> None:
    assert netns.is_port_open(site.namespace, site.values["address"], KUBELET_PORT)


def await_healthy(site: Site) -> None:
    """Wait until a process that a fault has ended runs again, which takes longer each time."""

    def is_healthy() -> bool:
        return all(item["healthy"] for item in launch.get_status(site.layout, memory=False)["processes"])

    assert wait_until(is_healthy, 120.0, poll_s=0.2)


def await_replaced(site: Site) -> None:
    """Wait until the processes that the last command signalled have exited, and their successors are healthy."""
    # A step is recorded before it happens, so the last one may not have.
    for step in steps.read(site.trace)[:-1]:
        if step.kind == "os.kill":
            pid = int(re.findall(r"\d+", step.target)[0])
            assert wait_until(lambda pid=pid: not os.path.exists(f"/proc/{pid}"), 120.0)
    await_healthy(site)


def remove_output(site: Site) -> None:
    """Remove the saved file, and its temporary name, which stays if `backup` is killed right after linking it."""
    saved = Path(site.values["out"], "saved")
    for path in [path for path in saved.parent.iterdir() if path.samefile(saved)]:
        path.unlink()


def is_readable_recording(site: Site) -> bool:
    path = Path(site.values["out"], "saved")
    return path.exists() and list(recording_file.read_recording(path))[-1]["type"] == "end"


def faults(site: Site) -> object:
    """Return the faults that Argosy lists, and their effects as the machine shows them."""
    listed = [item["what"] for item in json.loads(site.ask("chaos", "status", "-o", "json")[1])["faults"]]
    lan = ["ip", "netns", "exec", site.layout.netns_name("lan")]
    shown = "".join(
        subprocess.run([*lan, *line], capture_output=True, text=True, check=False).stdout
        for line in (("nft", "--stateless", "list", "ruleset"), ("tc", "qdisc"), ("bridge", "link"))
    )
    rules = sorted(re.findall(r"drop|netem|tbf|d-[\w-]+(?=:)", shown))
    controls = {
        path.name: path.read_bytes()
        for path in Path(site.layout.fault_controls_path("")).glob("*.*")
        if path.suffix == ".hold" or any(path.read_bytes())
    }
    pids = {item["name"]: item["pid"] for item in launch.get_status(site.layout, memory=False)["processes"]}
    paused = bool(pids["scheduler-1"]) and "(stopped)" in _read(f"/proc/{pids['scheduler-1']}/status")
    fillers = len(list(Path(site.layout.etcd_data_dir("etcd-1")).glob(".argosy-chaos-fill*")))
    return listed, rules, controls, paused, fillers


def fault(line: str, **named: object) -> Scenario:
    return Scenario(f"chaos {line}", **{"undo": ["chaos heal --no-must-hit"], "observe": faults, **named})


def registry_hosts(site: Site) -> str:
    return site.run("node exec node-1 -- cat /etc/containerd/certs.d/example.test/hosts.toml")


def etcd_members(site: Site) -> list[tuple[str, bool]]:
    """Return each member's peer URL, and whether it is a learner, as etcd lists them."""
    found: list[tuple[str, bool]] = []

    async def ask(store: EtcdClusterClient) -> None:
        found.extend((member.peerURLs[0], member.isLearner) for member in await store.list_members())

    store_members._call_etcd(site.layout, build_topology(site.layout, require_config(site.layout)), ask)
    return sorted(found)


def resizing(line: str, undo: Sequence[str] = (), **named: Any) -> Scenario:
    return Scenario(line, undo, observe=etcd_members, **named)


def tokens(site: Site) -> list[str]:
    return [item["token"] for item in json.loads(site.ask("token", "list", "-o", "json")[1])]


def new_token(site: Site) -> None:
    site.values["doomed"] = site.run("token create").split()[-1]


def unit(site: Site) -> object:
    """Return the unit files, and what the stand-in for systemctl has loaded, enabled and started."""
    return {
        str(path.relative_to(site.directory)): path.read_text() for path in site.directory.glob("systemd/*/*.service")
    }


def age_certificates(site: Site) -> None:
    """Make two certificates due for renewal, by replacing them with ones whose life is nearly over."""
    authority = pki.CertificateAuthority(pki.KeyPair.read(f"{site.layout.pki_dir}/ca"), real_host())
    for name, user in (("admin", "kubernetes-admin"), ("dns", "system:kube-dns")):
        path = f"{site.layout.pki_dir}/{name}"
        key = pki.KeyPair.read(path).key
        authority.issue(user, organizations=["system:masters"], key=key, lifetime_s=100.0).write(path)
    user_kubeconfigs.update_admin_certificate(site.layout)


def certificates_are_renewed(site: Site) -> None:
    (user,) = yaml.safe_load(site.kubeconfig.read_text())["users"]
    copy = base64.b64decode(user["user"]["client-certificate-data"])
    for certificate in (
        copy,
        *(pki.KeyPair.read(f"{site.layout.pki_dir}/{name}").certificate for name in ("admin", "dns")),
    ):
        begin_s, end_s = pki.validity(certificate)
        assert end_s - begin_s > 86_400


def template_state(site: Site) -> str:
    """Return the state of the site's template in `argosy template list`, or `absent`."""
    listed = json.loads(site.ask("template", "list", "-o", "json")[1])["templates"]
    return next((item["state"] for item in listed if item["name"] == site.name), "absent")


def follow_template_advice(site: Site) -> None:
    """Start a cluster that a killed save has left stopped or starting, and remove an incomplete template."""
    if site.listed_as() != "running" or site.ask("status")[0] != 0:
        site.run("start")
    if template_state(site) == "incomplete":
        site.run(REMOVE_TEMPLATE)


def templating(line: str, undo: Sequence[str] = (), **named: Any) -> Scenario:
    return Scenario(line, undo, observe=template_state, settle=follow_template_advice, **named)


def remove_export(site: Site) -> None:
    Path(site.values["in"], "export").unlink(missing_ok=True)


def fill_pull_cache(site: Site) -> None:
    """Give the site's own cache a blob and an abandoned download."""
    for directory in ("blobs/sha256/ab/abcd", "repositories/app/_uploads/1"):
        path = site.directory / "cache/pulled/one.test/docker/registry/v2" / directory / "data"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("content")


def is_pull_cache_empty(site: Site) -> bool:
    return not blobs.list_blobs(str(site.directory / "cache/pulled"))


def start_former_version(site: Site) -> None:
    """Create a cluster to upgrade, with a pod for its drain to evict."""
    workload = Path(site.values["in"], "workload.json")
    workload.write_text(json.dumps(test_upgrade.workload("Deployment")))
    site.run(f"{SMALL} --kubernetes-version 1.35 --manifests {workload}")
    kubectl(site, "rollout", "status", "deployment/deployment")


def served_versions(site: Site) -> object:
    """Return the versions of the API server and the kubelet, and whether the Node has the upgrade's annotation."""
    node = json.loads(kubectl(site, "get", "node/node-1", "-ojson"))
    is_marked = UPGRADE_CORDON_ANNOTATION in node["metadata"].get("annotations", {})
    return kubectl(site, "get", "--raw=/version"), node["status"]["nodeInfo"]["kubeletVersion"], is_marked


def unpack_stored(site: Site) -> None:
    shutil.copytree(site.directory / "in" / "cluster", site.layout.state_dir, symlinks=True)


def _read(path: str) -> str:
    try:
        return Path(path).read_text()
    except OSError:
        return ""


ALL = [
    # A small cluster that is running, with one pod.
    Scenario("stop", ["start", exec_works], sample=1),
    Scenario("start", ["stop"], prepare=["stop"], restore=["start"], verify=exec_works),
    Scenario(
        "up --registry example.test=http://10.77.0.9:2 --snapshots",
        ["up --registry example.test=http://10.77.0.9:1", "addons remove snapshots"],
        prepare=["up --registry example.test=http://10.77.0.9:1"],
        observe=lambda site: site.listed_as() == "running" and registry_hosts(site),
        label="up with changed flags",
    ),
    Scenario("node add", ["node remove node-2 --force"], sample=1),
    Scenario("node remove node-2", ["node add"], prepare=["node add"], restore=["node remove node-2 --force"]),
    Scenario("node crash node-1", ["node start node-1"]),
    Scenario(
        "node start node-1",
        ["node crash node-1"],
        prepare=["node crash node-1"],
        restore=["node start node-1"],
        verify=exec_works,
    ),
    Scenario("addons add snapshots", ["addons remove snapshots"]),
    Scenario(
        "addons remove snapshots",
        ["addons add snapshots"],
        prepare=["addons add snapshots"],
        restore=["addons remove snapshots"],
    ),
    Scenario("record start", ["record stop"]),
    Scenario("record stop", ["record start"], prepare=["record start"], restore=["record stop"]),
    Scenario(
        "record save {out}/saved",
        [remove_output],
        prepare=["record start"],
        restore=["record stop"],
        observe=is_readable_recording,
    ),
    Scenario("export kubeconfig --merge"),
    Scenario(
        "-m argosy.deploy.lifecycle.credentials.renewal",
        [age_certificates],
        prepare=[age_certificates],
        restore=["up"],
        verify=certificates_are_renewed,
        label="certificate renewal",
    ),
    Scenario("image load {in}/image.tar", ["image remove crash.test/loaded:1"], reports=False),
    Scenario(
        "image remove crash.test/loaded:1",
        ["image load {in}/image.tar"],
        prepare=["image load {in}/image.tar"],
        restore=["image remove crash.test/loaded:1"],
        reports=False,
    ),
    Scenario(
        "image store prune",
        UNUSED_IMAGE,
        prepare=[load_used_image, *UNUSED_IMAGE],
        restore=["image remove crash.test/used:1"],
        observe=unused_files,
        verify=images_are_whole,
        reports=False,
    ),
    Scenario("backup {out}/saved", [remove_output]),
    templating(SAVE_TEMPLATE, [REMOVE_TEMPLATE], verify=exec_works),
    templating(
        IMPORT_TEMPLATE, [REMOVE_TEMPLATE], prepare=[*EXPORT_TEMPLATE, REMOVE_TEMPLATE], restore=[remove_export]
    ),
    templating(f"{IMPORT_TEMPLATE} --replace", prepare=EXPORT_TEMPLATE, restore=[REMOVE_TEMPLATE, remove_export]),
    templating(REMOVE_TEMPLATE, [IMPORT_TEMPLATE], prepare=EXPORT_TEMPLATE, restore=[REMOVE_TEMPLATE, remove_export]),
    Scenario(
        "template export {template} {out}/saved", [remove_output], prepare=[SAVE_TEMPLATE], restore=[REMOVE_TEMPLATE]
    ),
    fault("pause scheduler-1 --for 1h"),
    fault("partition node-1"),
    fault("loss node-1 --percent 1"),
    fault("delay node-1 --by 1ms"),
    fault("bandwidth node-1 --to 100mbit"),
    fault("fill-disk etcd-1 --percent 60"),
    fault("slow-disk etcd-1 --by 1ms"),
    fault("skew-clock scheduler-1 --by 1s"),
    fault("kill scheduler-1 --hold", undo=["chaos heal", await_healthy]),
    Scenario("chaos restart scheduler-1", settle=await_replaced),
    Scenario(
        "chaos random --seed 1 --duration 3s --faults 1 --kinds loss --allow-quorum-loss",
        ["chaos heal"],
        reports=False,
    ),
    Scenario(
        "chaos heal",
        ["chaos pause scheduler-1 --for 1h"],
        prepare=["chaos pause scheduler-1 --for 1h"],
        restore=["chaos heal"],
        observe=faults,
    ),
    # cluster.json lists the members only after their first change, so make one before the state is recorded.
    resizing("store add", ["store remove etcd-2"], prepare=["store add", "store remove etcd-2"]),
    resizing("store remove etcd-2", ["store add"], prepare=["store add"], restore=["store remove etcd-2"]),
    resizing("store replace etcd-2", prepare=["store add"], restore=["store remove etcd-2"]),
    resizing("up --stores 3", ["up --stores 1"], prepare=["store add", "store remove etcd-2"]),
    # No cluster.
    Scenario(API_ONLY, ["down"], site="empty", sample=2, label="up --api-only"),
    Scenario("down", [API_ONLY], prepare=[API_ONLY], site="empty", label="down of --api-only"),
    Scenario("stop", ["start"], prepare=[API_ONLY], site="empty", label="stop of --api-only"),
    Scenario("up --like-kind --stores 1 --no-uplink --port {port}", ["down"], site="empty", label="up"),
    Scenario("down", [SMALL], prepare=[SMALL], site="empty"),
    Scenario(
        "upgrade --kubernetes-version 1.36",
        ["down", start_former_version],
        prepare=[start_former_version],
        site="empty",
        observe=served_versions,
        verify=lambda site: kubectl(site, "rollout", "status", "deployment/deployment"),
        is_finished_by_start=False,
    ),
    Scenario(
        "restore {in}/backup",
        ["down"],
        prepare=[SMALL, "image load {in}/image.tar", "backup {in}/backup", "down"],
        site="empty",
    ),
    templating(
        f"{SAVE_TEMPLATE} --replace", prepare=[API_ONLY, SAVE_TEMPLATE], restore=[REMOVE_TEMPLATE], site="empty"
    ),
    Scenario(
        "up --template {template} --port {port}",
        ["down"],
        prepare=[SMALL, f"{SAVE_TEMPLATE} --no-start", "down"],
        restore=[REMOVE_TEMPLATE],
        site="empty",
    ),
    Scenario(
        "image cache prune",
        [fill_pull_cache],
        prepare=[fill_pull_cache],
        site="own_cache",
        observe=is_pull_cache_empty,
        reports=False,
    ),
    Scenario(
        "start", ["down", unpack_stored], prepare=[unpack_stored], site="stored", label="start of a stored format"
    ),
    Scenario("service install", ["service remove"], site="systemd", observe=unit, reports=False),
    Scenario(
        "service remove",
        ["service install"],
        prepare=["service install"],
        site="systemd",
        observe=unit,
        reports=False,
    ),
    # Several machines.
    Scenario("server", ["down"], site="machine"),
    Scenario("token create", site="server"),
    Scenario(
        "token delete {doomed}",
        [new_token],
        prepare=[new_token],
        site="server",
        observe=lambda site: site.values["doomed"].partition(".")[0] in tokens(site),
    ),
    Scenario(JOIN, ["down"], site="second", verify=kubelet_listens, label="join"),
    Scenario("server --join {server} --token {server_token}", ["down"], site="second", label="server --join"),
    Scenario(
        "down",
        ["server --join {server} --token {server_token}"],
        prepare=["server --join {server} --token {server_token}"],
        site="second",
        label="down of a control plane",
    ),
]
