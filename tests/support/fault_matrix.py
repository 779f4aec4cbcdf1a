"""Crosses every lasting pod fault with every disturbance, and compares what the pods saw with the faults' status.

Each fault has a pod of its own. From its first instruction, the pod keeps trying something that the fault prevents,
and logs each attempt to a file that outlasts it. The matrix needs only a shell on the node's host, so that it also
runs on joined machines and in the test VM.

CI runs a sample of the faults, `make soak` all of them, and `make test-host` a sample on cgroup v2.
"""

import json
from collections.abc import Callable, Collection
from dataclasses import dataclass, field
from typing import NamedTuple

from argosy._kube.objects.times import parse_rfc3339
from argosy.deploy.linux.polling import wait_until

NAMESPACE = "fault-matrix"
KUBECTL = f"kubectl -n {NAMESPACE}"
PING = "ping -c1 -W1 $SERVER"
FETCH = "timeout 2 wget -qO- http://$SERVER"
WRITE = "timeout 2 sh -c 'head -c 8192 /dev/zero >>/data/file'"
KERNEL_TIME = "echo >/data/now; stat -c%Y /data/now"
DATA = {"volumePath": "/data"}
OUTGOING = {"port": 80, "direction": "Egress"}


class Case(NamedTuple):
    effect: dict
    escapes: str
    """A command that succeeds only without the fault. A slow machine can only make it fail."""
    is_silent: bool = False
    """Whether the fault keeps the pod from running, and so from logging."""
    needs_process: bool = False
    """Whether the fault builds up only after the container has started."""
    is_peer: bool = False
    """Whether the pod is the fault's peer, with the server as the target."""
    now: str = "date +%s"
    """A command that prints the real time, even under the fault."""


CASES = {
    "partition": Case({"partition": {}}, PING),
    "peer": Case({"partition": {}}, PING, is_peer=True),
    "loss": Case({"loss": {"percent": 100}}, PING),
    "delay": Case({"delay": {"latency": "30s"}}, PING),
    "duplicate": Case({"duplicate": {"percent": 100}}, "ping -c3 -i0.2 $SERVER | grep ' 3 packets received, 0%'"),
    "corrupt": Case({"corrupt": {"percent": 100}}, f"{FETCH}/big"),
    "bandwidth": Case({"bandwidth": {"rate": "16kbit"}}, f"{FETCH}/big"),
    "dns": Case({"dnsError": {}}, "timeout 2 nslookup -type=a kubernetes.default.svc.cluster.local."),
    "pause": Case({"pause": {}}, PING, is_silent=True),
    "failure": Case({"failure": {}}, "true", is_silent=True),
    "cpu": Case(
        {"cpuStress": {"workers": 5, "load": 1}},
        "test $(cat /sys/fs/cgroup/pids.current /sys/fs/cgroup/pids/pids.current) -le 5",
        needs_process=True,
    ),
    "cpu-limit": Case(
        {"cpuLimit": {"cpu": "900m"}},
        "! cat /sys/fs/cgroup/cpu.max /sys/fs/cgroup/cpu/cpu.cfs_quota_us | grep ^90000",
        needs_process=True,
    ),
    "memory": Case(
        {"memoryStress": {"size": "32Mi"}},
        "test $(cat /sys/fs/cgroup/memory.current /sys/fs/cgroup/memory/memory.usage_in_bytes) -lt 30000000",
        needs_process=True,
    ),
    "io-delay": Case({"ioDelay": {**DATA, "latency": "20s"}}, WRITE),
    "io-error": Case({"ioError": DATA}, WRITE),
    "disk-full": Case({"diskFull": DATA}, WRITE),
    "io-mistake": Case({"ioMistake": DATA}, "printf x >/data/file; grep x /data/file"),
    "io-attributes": Case({"ioAttributes": {**DATA, "attributes": {"ino": 0}}}, "test $(stat -c%i /data) != 0"),
    "clock": Case(
        {"clockSkew": {"offset": "1h"}},
        f"real=$({KERNEL_TIME}); test $(date +%s) -lt $((real + 1800))",
        now=KERNEL_TIME,
    ),
    "http-delay": Case({"httpDelay": {**OUTGOING, "latency": "20s"}}, FETCH),
    "http-abort": Case({"httpAbort": OUTGOING}, FETCH),
    "http-status": Case({"httpReplace": {**OUTGOING, "stage": "Response", "status": 503}}, FETCH),
}
DISTURBANCES = ("replace_pods", "kill_injector", "kill_kubelet_and_injector", "kill_api_server_and_kubelet")
"""The methods of `Matrix` through which every fault must hold."""


class Attempt(NamedTuple):
    started_s: int
    ended_s: int
    outcome: str
    """`held`, `escaped`, or `start` for the line that a new container logs first."""


@dataclass
class Matrix:
    run: Callable[[str], str]
    """Runs a shell script in which `kubectl` and `argosy` work, and returns its output."""
    cluster: str
    node: str
    server_node: str
    node_cluster: str = ""
    """The `--name` of the node's machine, if it has joined the cluster."""
    names: Collection[str] = tuple(CASES)
    interval_s: float = 0.4
    timeout_s: float = 120.0
    replaced_at_once: int = len(CASES)
    """Replacing many pods at once can starve the injector of an emulated node, which counts as a lapse."""
    _first: dict[str, int] = field(default_factory=dict)
    """The index of each pod's first attempt under its fault."""

    def start(self) -> None:
        """Start the pods, check that each succeeds without its fault, and inject the faults."""
        self.run(f"kubectl create namespace {NAMESPACE}")
        serve = "mkdir /www; cd /www; echo ok >index.html; head -c 200000 /dev/zero >big; httpd -f"
        keep = "rm -f /log/*; touch /log/.keep; exec sleep 987654"
        self._create(_workload("server", self.server_node, serve), _workload("logs", self.node, keep, self.cluster))
        self.run(f"{KUBECTL} rollout status statefulset --timeout={self.timeout_s}s")
        server = self.run(f"{KUBECTL} get pod server-0 -o jsonpath={{.status.podIP}}").strip()
        self._wait(lambda: self._pids("^sleep 987654"), "the pod that keeps the logs to start")
        (self._log_pid,) = self._pids("^sleep 987654")
        self._create(*(_workload(name, self.node, self._script(name, server), self.cluster) for name in self.names))
        self._wait_for_attempts(self.names, "escaped")
        self.run(f"{KUBECTL} rollout status statefulset --timeout={self.timeout_s}s")
        self._create(*map(_fault, self.names))
        self._wait_until_active()
        # One attempt may have been under way.
        self._first = {name: len(attempts) + 1 for name, attempts in self._attempts().items()}
        self._wait_until_held()

    def stop(self) -> None:
        self.argosy(f"chaos heal --no-must-hit --name {self.node_cluster or self.cluster}")
        self.run(f"kubectl delete podfaults --all; kubectl delete namespace {NAMESPACE} --wait=false")

    def replace_pods(self) -> None:
        names = [f"{name}-0" for name in self.names]
        for first in range(0, len(names), self.replaced_at_once):
            self._replace(names[first : first + self.replaced_at_once])

    def kill_injector(self) -> None:
        self._kill("-m argosy.node_agent.faults.(injector|keeper) ")

    def kill_kubelet_and_injector(self) -> None:
        self._kubelet("kill --hold")
        self._kill("-m argosy.node_agent.faults.injector ")
        self._wait(lambda: self._pids("faults.stand_in"), "the kubelet's stand-in to start")
        self._wait_until_held()
        self._kubelet("heal")

    def kill_api_server_and_kubelet(self) -> None:
        self.argosy(f"chaos kill --hold apiserver-1 --name {self.cluster}")
        try:
            self._kubelet("kill")
            self._wait(lambda: self._pids("faults.stand_in"), "the kubelet's stand-in to start")
            self._wait_until_held()
        finally:
            self.argosy(f"chaos heal apiserver-1 --name {self.cluster}")
        self._wait(lambda: self.run("kubectl get --raw /readyz 2>&1 || true").strip() == "ok", "the API server")

    def kill_workers(self) -> None:
        """Kill every process that holds a fault, which makes some of the faults lapse."""
        self._kill("argosy.node_agent.faults.")
        self._wait(lambda: any(each.get("lapses") for each in self._statuses().values()), "a lapse to be reported")

    def check(self) -> dict[str, list[dict]]:
        """Assert that the faults hold and that each escape lies in a reported lapse. Return the lapses by fault."""
        self._wait(lambda: not self._pids("faults.stand_in"), "the kubelet to take over")
        self._wait_until_active()
        self._wait_until_held()
        statuses = self._statuses()
        unreported = {
            name: escapes
            for name, attempts in self._attempts().items()
            if (escapes := _unreported(CASES[name], attempts[self._first[name] :], statuses[name].get("lapses", [])))
        }
        assert not unreported, unreported
        return {name: status["lapses"] for name, status in statuses.items() if status.get("lapses")}

    def heal_without_the_kubelet(self) -> None:
        """Delete the faults while the kubelet is down, and wait until every pod succeeds again."""
        names = [name for name in self.names if name != "failure"]
        self._kubelet("kill --hold")
        self.run("kubectl delete podfaults --all --wait=false")
        self._wait_for_attempts(names, "escaped")
        self._kubelet("heal")
        self._wait_for_attempts(self.names, "escaped")
        self._wait(lambda: not self._pids("argosy.node_agent.faults."), "the injector and its workers to exit")

    def argosy(self, line: str) -> str:
        """Run an `argosy` command and return its output."""
        return self.run(f"argosy {line}")

    def list_faults(self) -> list[dict]:
        return json.loads(self.run("kubectl get podfaults -o json"))["items"]

    def _script(self, name: str, server: str) -> str:
        return f"""SERVER={server}; exec >>/log/{name}; trap exit TERM; echo 0 0 start
            while :; do
              started=$({CASES[name].now}); outcome=held
              if ({CASES[name].escapes}) >/dev/null 2>&1; then outcome=escaped; fi
              echo $started $({CASES[name].now}) $outcome; sleep {self.interval_s}
            done"""

    def _create(self, *objects: dict) -> None:
        text = json.dumps({"apiVersion": "v1", "kind": "List", "items": objects})
        self.run(f"{KUBECTL} create -f - <<'END'\n{text}\nEND")

    def _replace(self, names: list[str]) -> None:
        def list_uids() -> set[str]:
            return {
                pod["uid"] for status in self._statuses().values() for pod in _pods(status) if pod["name"] in names
            }

        before = list_uids()
        self.run(f"{KUBECTL} delete pod --force {' '.join(names)} 2>&1")
        self._wait(lambda: before.isdisjoint(list_uids()), "the old pods to stop")
        self._wait_until_active()

    def _kubelet(self, command: str) -> None:
        self.argosy(f"chaos {command} {self.node}/agent --name {self.node_cluster or self.cluster}")

    def _pids(self, pattern: str) -> list[str]:
        """Return the PIDs of the node's processes whose command lines match."""
        is_on_node = f"grep -qsE '/{self.node_cluster or self.cluster}/{self.node}(/|$)' /proc/$pid/cgroup"
        return self.run(f"for pid in $(pgrep -f -- '{pattern}'); do ! {is_on_node} || echo $pid; done").split()

    def _kill(self, pattern: str) -> None:
        pids = self._pids(pattern)
        assert pids, pattern
        self.run(f"kill -KILL {' '.join(pids)} || true")

    def _statuses(self) -> dict[str, dict]:
        return {fault["metadata"]["name"]: fault["status"] for fault in self.list_faults()}

    def _attempts(self) -> dict[str, list[Attempt]]:
        found: dict[str, list[Attempt]] = {name: [] for name in self.names}
        for line in self.run(f"cd /proc/{self._log_pid}/root/log; grep -rH . || true").splitlines():
            name, started, ended, outcome = line.replace(":", " ").split()
            found[name].append(Attempt(int(started), int(ended), outcome))
        return found

    def _wait(self, condition: Callable[[], object], what: object) -> None:
        assert wait_until(lambda: bool(condition()), self.timeout_s, 2 * self.interval_s), f"timed out: {what}"

    def _wait_until_active(self) -> None:
        others: dict[str, object] = {}

        def are_active() -> bool:
            others.clear()
            others.update({name: each for name, each in self._statuses().items() if each["phase"] != "Active"})
            return not others

        self._wait(are_active, others)

    def _wait_until_held(self) -> None:
        self._wait_for_attempts([name for name in self.names if not CASES[name].is_silent], "held")

    def _wait_for_attempts(self, names: Collection[str], outcome: str) -> None:
        """Wait until each of these pods has made a new attempt with this outcome."""
        missing = {name: len(attempts) + 1 for name, attempts in self._attempts().items() if name in names}

        def have_all() -> bool:
            for name, attempts in self._attempts().items():
                if name in missing and any(each.outcome == outcome for each in attempts[missing[name] :]):
                    del missing[name]
            return not missing

        self._wait(have_all, (outcome, missing))


def _unreported(case: Case, attempts: list[Attempt], lapses: list[dict]) -> list[Attempt]:
    """Return the attempts that escaped a fault outside its reported lapses."""
    periods = [(int(parse_rfc3339(each["startedAt"])), parse_rfc3339(each["endedAt"])) for each in lapses]
    is_building_up = case.needs_process
    escapes = []
    for attempt in attempts:
        in_lapse = any(start_s <= attempt.ended_s and attempt.started_s <= end_s for start_s, end_s in periods)
        if attempt.outcome != "escaped" or in_lapse:
            is_building_up = case.needs_process and attempt.outcome != "held"
        elif not is_building_up:
            escapes.append(attempt)
    return escapes


def _pods(status: dict) -> list[dict]:
    return [pod for name in ("pods", "deletedPods", "peerPods") for pod in status.get(name, ())]


def _workload(name: str, node: str, script: str, logs_of: str = "") -> dict:
    labels = {"case": name}
    log = {"hostPath": {"path": f"/run/{NAMESPACE}-{logs_of}", "type": "DirectoryOrCreate"}}
    volumes = [{"name": "data", "emptyDir": {}}, *([{"name": "log", **log}] if logs_of else [])]
    mounts = [{"name": each["name"], "mountPath": f"/{each['name']}"} for each in volumes]
    container = {"name": "main", "image": "busybox:1.35", "command": ["sh", "-c", script], "volumeMounts": mounts}
    pod = {
        "nodeName": node,
        "containers": [container],
        "volumes": volumes,
        "terminationGracePeriodSeconds": 1,
        "tolerations": [{"operator": "Exists"}],
    }
    spec = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}}
    return {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": name}, "spec": spec}


def _fault(name: str) -> dict:
    def select(case: str) -> dict:
        return {"namespaces": [NAMESPACE], "labelSelector": {"matchLabels": {"case": case}}}

    spec = {"target": select(name), "effect": CASES[name].effect}
    if CASES[name].is_peer:
        spec |= {"target": select("server"), "network": {"peers": [select(name)]}}
    return {"apiVersion": "chaos.argosy.dev/v1alpha1", "kind": "PodFault", "metadata": {"name": name}, "spec": spec}
