"""Handwritten recordings, for tests that need specific content or a size that no test cluster reaches."""

from argosy._diagnosis.pod_facts import PodFacts, PodReport, list_ready_containers
from argosy._kube.kinds import KINDS
from argosy._kube.objects.merge_patch import apply_merge_patch
from argosy.deploy.supervisor.facts_poller import to_line
from argosy.testing.kubectl.references import list_references

START_TIME_S = 1_800_000_000.0
CONTROLLERS = "system:kube-controller-manager"
MARKUP = "</script><img src=x onerror=alert(1)><!-- \u2028 Grüße 日本"
READY = [{"type": "Ready", "status": "True"}]
RUNNING = {
    "phase": "Running",
    "conditions": READY,
    "containerStatuses": [{"name": "app", "ready": True, "restartCount": 0, "state": {"running": {}}}],
}
CRASHING = {
    "phase": "Running",
    "conditions": [{"type": "Ready", "status": "False"}],
    "containerStatuses": [
        {
            "name": "app",
            "ready": False,
            "restartCount": 3,
            "state": {"waiting": {"reason": "CrashLoopBackOff"}},
            "lastState": {"terminated": {"exitCode": 3, "reason": "Error"}},
        }
    ],
}
NO_IMAGE = {
    "phase": "Pending",
    "conditions": [{"type": "Ready", "status": "False"}],
    "containerStatuses": [{"name": "app", "ready": False, "state": {"waiting": {"reason": "ImagePullBackOff"}}}],
}


class RecordingBuilder:
    """Builds a recording by hand. Times are seconds since its start and must be given in order."""

    def __init__(self, title: str = "a run") -> None:
        self.lines: list[dict] = []
        self.objects: dict[str, dict] = {}
        self.add(0, "recording", version=1, cluster="argosy", title=title)

    def add(self, t: float, type_: str, **fields: object) -> None:
        self.lines.append({"type": type_, "t": START_TIME_S + t, **fields})

    def create(self, t: float, kind: str, name: str, by: str = "me", *, owner: str = "", **fields: object) -> str:
        """Record an object's creation and return its key. At time 0 it already existed. Unknown kinds go in
        example.com.
        """
        known = next((each for each in KINDS.all if each.kind == kind), None)
        group, plural = (known.group, known.plural) if known else ("example.com", f"{kind.lower()}s")
        namespace = fields.get("metadata", {}).get("namespace", "default")
        space = {} if known and not known.namespaced else {"namespace": namespace}
        key = "/".join([f"{plural}.{group}".rstrip("."), *space.values(), name])
        metadata = {"name": name, **space, "uid": f"uid-{len(self.lines)}", **fields.pop("metadata", {})}
        if owner:
            above = self.objects[owner]
            named = {each: above["metadata"][each] for each in ("name", "uid")}
            reference = {"apiVersion": above["apiVersion"], "kind": above["kind"], **named, "controller": True}
            metadata["ownerReferences"] = [reference]
        obj = {"apiVersion": f"{group}/v1".lstrip("/"), "kind": kind, "metadata": metadata, **fields}
        self.objects[key] = obj
        if t:
            self._change(t, key, "create", by, object=obj)
        else:
            self.add(t, "object", key=key, rev=len(self.lines), object=obj)
        return key

    def patch(self, t: float, key: str, by: str = "me", **patch: object) -> None:
        self.objects[key] = apply_merge_patch(self.objects[key], patch)
        self._change(t, key, "update", by, patch=patch)

    def delete(self, t: float, key: str, by: str = "me") -> None:
        self._change(t, key, "delete", by)

    def node(self, name: str) -> str:
        return self.create(0, "Node", name, status={"conditions": READY, "capacity": {"cpu": "2", "memory": "4Gi"}})

    def pod(self, t: float, name: str, node: str = "node-1", status: dict = RUNNING, **fields: object) -> str:
        spec = {"nodeName": node, "containers": [{"name": "app", "image": "shop:1"}]}
        return self.create(t, "Pod", name, CONTROLLERS, spec=spec, status=status, **fields)

    def log(self, t: float, key: str, text: str, restart: int = 0) -> None:
        pod, uid = key.removeprefix("pods/"), self.objects[key]["metadata"]["uid"]
        self.add(t, "log", pod=pod, uid=uid, container="app", restart=restart, stream="stdout", text=text)

    def facts(self, t: float, key: str, facts: PodFacts) -> None:
        pod = self.objects[key]
        report = PodReport(key.removeprefix("pods/"), pod["metadata"]["uid"], list_ready_containers(pod), facts)
        self.lines.append(to_line(report, START_TIME_S + t))

    def begin(self, t: float = 0.0) -> None:
        self.add(t, "step", id=1, state="begun", name="test_it")

    def step(self, t: float, name: str, *, fails_at: float = 0.0) -> None:
        """Record a step of the test, such as `wait pod/web condition=Ready`, as the pytest plugin does."""
        verb, *words = name.split()
        references = [vars(each) for each in list_references(verb, words, {})]
        step = {"id": f"1.{len(self.lines)}", "parent": 1, "name": name}
        self.add(t, "step", state="begun", references=references, **step)
        self.add(fails_at or t, "step", state="failed" if fails_at else "passed", **step)

    def fail(self, t: float, message: str = "AssertionError") -> None:
        self.add(t, "step", id=1, state="failed", name="test_it", message=message, place="test_it.py:7")

    def _change(self, t: float, key: str, op: str, by: str, **fields: object) -> None:
        manager = by.rpartition(":")[2]
        self.add(t, "change", key=key, rev=len(self.lines), op=op, user=by, manager=manager, **fields)


def build_large_recording(nodes: int, pods: int) -> RecordingBuilder:
    """Build a recording in which 50 ReplicaSets start their pods in a minute, and then a few pods and nodes fail."""
    run = RecordingBuilder(f"{nodes:,} nodes, {pods:,} pods")
    hosts = [run.node(f"node-{number}") for number in range(nodes)]
    size = {"replicas": pods // 50}
    spec = {**size, "selector": {"matchLabels": {"app": "shop"}}}
    status = {**size, "readyReplicas": size["replicas"]}
    sets = [run.create(0, "ReplicaSet", f"shop-{number}", spec=spec, status=status) for number in range(50)]
    keys = []
    for number in range(pods):
        t, name = 1 + 59 * number / pods, f"shop-{number % 50}-{number:05x}"
        keys.append(run.pod(t, name, f"node-{number * 7 % nodes}", {"phase": "Pending"}, owner=sets[number % 50]))
        if number >= pods // 20:
            run.patch(t, keys[number - pods // 20], "system:node:kubelet", status=RUNNING)
    for key in keys[-(pods // 20) :]:
        run.patch(61, key, "system:node:kubelet", status=RUNNING)
    for key in keys[::331]:
        run.patch(62, key, "system:node:kubelet", status=CRASHING)
    for key in hosts[5::199]:
        run.patch(63, key, CONTROLLERS, status={"conditions": [{"type": "Ready", "status": "Unknown"}]})
    run.add(65, "end")
    return run
