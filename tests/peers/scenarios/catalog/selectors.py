"""Selectors of Services, PDBs, HPAs and workloads that match too much, too little, or just enough."""

from tests.peers.scenarios.objects import build, deployment, hpa, pdb, pod, service, serving, template, workload
from tests.peers.scenarios.session import Session, correct, mistake


@correct()
async def service_follows_pods(s: Session) -> None:
    web = await s.create(deployment("web", template("web", serving())))
    await s.step("deployed")
    front = await s.create(service("web", "web", "http"))
    await s.step("exposed")
    await s.patch(web, spec={"replicas": 2})
    await s.step("scaled")
    await s.delete(front)
    await s.step("deleted")


@mistake()
async def service_selects_nothing(s: Session) -> None:
    await s.create(pod("web", serving()))
    await s.create(service("web", "wbe"))
    await s.step("created", cause="selector app=wbe matches no pod")


@mistake()
async def service_names_missing_port(s: Session) -> None:
    await s.create(pod("web", serving()))
    await s.step("deployed")
    await s.create(service("web", "web", "https"))
    await s.step("exposed", cause="targetPort https does not match")


@mistake()
async def service_selects_two_apps(s: Session) -> None:
    await s.create(pod("web", serving()))
    await s.create(pod("worker", metadata={"labels": {"app": "web"}}))
    await s.step("deployed")
    await s.create(service("web", "web", "http"))
    await s.step("exposed", cause="service/web: .*selects")


@mistake()
async def deployments_share_a_selector(s: Session) -> None:
    await s.create(deployment("web"))
    await s.step("first")
    await s.create(deployment("worker", template("web", {"env": [{"name": "ROLE", "value": "worker"}]})))
    await s.step("second", cause="deployment/.*selector")


@correct()
async def replica_set_adopts_and_releases(s: Session) -> None:
    bare = await s.create(pod("web"))
    await s.step("bare")
    await s.create(workload("ReplicaSet", "web"))
    await s.step("adopted")
    await s.patch(bare, metadata={"labels": {"app": "debug"}})
    await s.step("released")


@correct()
async def pdb_allows_one_eviction(s: Session) -> None:
    await s.create(deployment("web", replicas=2))
    await s.step("deployed")
    await s.create(pdb("web", "web", maxUnavailable=1))
    await s.step("protected")
    await s.evict_first_pod()
    await s.step("evicted")


@mistake()
async def two_pdbs_select_one_pod(s: Session) -> None:
    await s.create(deployment("web"))
    await s.step("deployed")
    await s.create(pdb("first", "web", maxUnavailable=1))
    await s.create(pdb("second", "web", maxUnavailable=1))
    await s.step("protected", cause="more than one PDB selects it")
    await s.evict_first_pod()
    await s.step("refused", cause="more than one PDB selects it")


@mistake()
async def pdb_allows_nothing(s: Session) -> None:
    await s.create(deployment("web"))
    await s.step("deployed")
    await s.create(pdb("web", "web", minAvailable=1))
    await s.step("protected", cause="no eviction, even when all its pods are ready")
    await s.evict_first_pod()
    await s.step("refused", cause="no eviction, even when all its pods are ready")


@mistake()
async def pdb_selects_nothing(s: Session) -> None:
    await s.create(pdb("web", "wbe", maxUnavailable=1))
    await s.step("created", cause="selector app=wbe matches no pod")


@mistake()
async def pdb_selects_bare_pod(s: Session) -> None:
    await s.create(pod("web"))
    await s.step("deployed")
    await s.create(pdb("web", "web", maxUnavailable=1))
    await s.step("protected", cause="its pods have no controller")


@mistake()
async def pdb_selects_a_job(s: Session) -> None:
    await s.create(build("batch/v1", "Job", "work", spec={"template": template("work", restartPolicy="OnFailure")}))
    await s.step("deployed")
    await s.create(pdb("work", "work", maxUnavailable=1))
    await s.step("protected", cause="its pods cannot be counted")
    await s.evict_first_pod()
    await s.step("refused", cause="its pods cannot be counted")


@mistake()
async def two_hpas_scale_one_deployment(s: Session) -> None:
    await s.create(deployment("web", template("web", {"resources": {"requests": {"cpu": "10m"}}})))
    await s.step("deployed")
    await s.create(hpa("first", "web"))
    await s.create(hpa("second", "web"))
    await s.step("ambiguous", cause="same pods", until=_are_all_ambiguous)


def _are_all_ambiguous(found: list[dict]) -> bool:
    return all(
        "AmbiguousSelector" in str(obj.get("status")) for obj in found if "scaleTargetRef" in obj.get("spec", ())
    )
