"""Holds pods at each stage of their start and stop, so that every field of those statuses is compared too."""

from argosy._kube.objects import conditions, meta
from tests.peers.scenarios.objects import container, pod
from tests.peers.scenarios.session import Condition, Session, correct, has_event, is_gone

GATES = {"volumeMounts": [{"name": "gates", "mountPath": "/gates"}]}
VOLUMES = [{"name": "gates", "emptyDir": {}}]


def wait_for(gate: str) -> str:
    return f"until [ -e /gates/{gate} ]; do sleep 0.2; done"


def probe(gate: str) -> dict:
    return {"exec": {"command": ["test", "-e", f"/gates/{gate}"]}, "periodSeconds": 1, "failureThreshold": 600}


def stops_at(gate: str) -> list[str]:
    return ["sh", "-c", f"trap '{wait_for(gate)}; exit 0' TERM; sleep 3000 & wait"]


def has_status(check) -> Condition:
    return lambda found: any(obj["kind"] == "Pod" and check(obj) for obj in found)


def is_in(state: str, name: str) -> Condition:
    def check(obj: dict) -> bool:
        statuses = [item for key, listed in meta.status(obj).items() if key.endswith("tatuses") for item in listed]
        return any(item["name"] == name and (state in item["state"] or item.get(state)) for item in statuses)

    return has_status(check)


async def open_gate(s: Session, gate: str, inside: str = "proxy") -> None:
    await s.client.pods.exec("web", ["touch", f"/gates/{gate}"], namespace=s.namespace, container=inside)


@correct()
async def pod_starts_and_stops_in_stages(s: Session) -> None:
    inits = [
        container("migrate", command=["sh", "-c", f"{wait_for('migrated')}; sleep 1"], **GATES),
        container("proxy", restartPolicy="Always", command=stops_at("end"), startupProbe=probe("proxy"), **GATES),
    ]
    main = {"command": stops_at("stopped"), "startupProbe": probe("started"), "readinessProbe": probe("ready")}
    main |= {"lifecycle": {"preStop": {"exec": {"command": ["sh", "-c", wait_for("drained")]}}}, **GATES}
    web = await s.create(pod("web", main, initContainers=inits, volumes=VOLUMES, terminationGracePeriodSeconds=900))
    await s.step_while_held("initializing", is_in("running", "migrate"))
    await open_gate(s, "migrated", "migrate")
    await s.step_while_held("sidecar-starting", is_in("running", "proxy"))
    await open_gate(s, "proxy")
    await s.step_while_held("starting", is_in("running", "main"))
    await open_gate(s, "started")
    await s.step_while_held("started", is_in("started", "main"))
    await open_gate(s, "ready")
    await s.step_while_held("ready", has_status(lambda obj: conditions.is_true(obj, "Ready")))
    await s.delete(web)
    await s.step_while_held("in-hook", has_event("Killing"))
    await open_gate(s, "drained")
    await s.step_while_held("stopping", has_event("Killing"))
    await open_gate(s, "stopped")
    await s.step_while_held("sidecar-stopping", has_event("Killing"))
    await s.client.pods.exec(
        "web", ["sh", "-c", "(sleep 2; touch /gates/end) >/dev/null 2>&1 &"], namespace=s.namespace, container="proxy"
    )
    await s.step("gone", until=is_gone("Pod", "web"))


@correct()
async def pod_is_deleted_while_it_initializes(s: Session) -> None:
    first = container("migrate", command=["sh", "-c", "trap 'sleep 40; exit 3' TERM; sleep 3000 & wait"])
    held = {"finalizers": ["example.com/cleanup"]}
    web = await s.create(pod("web", metadata=held, initContainers=[first], terminationGracePeriodSeconds=900))
    await s.step_while_held("initializing", is_in("running", "migrate"))
    await s.delete(web)
    await s.step_while_held("stopping", has_event("Killing"))
    await s.step_while_held("stopped", has_status(lambda obj: obj["metadata"].get("deletionGracePeriodSeconds") == 0))
    await s.patch(web, metadata={"finalizers": None})
    await s.step("gone", until=is_gone("Pod", "web"))
