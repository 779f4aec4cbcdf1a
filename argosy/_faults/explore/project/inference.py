"""Completes a configuration from what the repository has, and turns it into the settings of an exploration."""

import os
import re
import sys
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from argosy._faults.errors import SetupError
from argosy._faults.explore import scenario
from argosy._faults.explore.project import commands, installation, layouts, own_crds, samples
from argosy._faults.explore.project.configuration import FILE_NAME, Configuration
from argosy._faults.explore.project.host import can_create_namespaces, require_namespaces
from argosy._faults.explore.project.repository import Repository
from argosy._faults.explore.settings import NODES, Action, Settings
from argosy._faults.manifests import charts
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject

_WATCHED_VARIABLE: Final = re.compile(r"(\w+_)?(WATCH(ED)?|TARGET)_NAMESPACES?")
_WATCHED_FLAG: Final = re.compile(r"(?:^| )(?:-n|--?(?:watch-)?namespaces?)[ =](\S+)")


@dataclass
class Project:
    """An operator's repository with everything that was configured or inferred."""

    root: Path
    config: Configuration
    settings: Settings
    notes: list[str] = field(default_factory=list)
    """What was left out or changed, which the user should know."""
    tests: list[Path] = field(default_factory=list)
    """The kuttl and Chainsaw tests that could serve as the scenario."""
    awaits_crds: bool = False
    """Whether the scenario is still missing, because only the running operator can tell its CRDs."""

    def list_installed(self, *kinds: str) -> list[JsonObject]:
        """Return the objects of these kinds that are applied before the operator starts."""
        return [obj for action in self.settings.setup for _, obj in action.objects if obj["kind"] in kinds]


def infer(root: Path, config: Configuration) -> Project:
    """Fill in what `config` leaves open, and read the files that it then names. Raises UserError or OSError."""
    repository = Repository(root)
    nodes = NODES if config.nodes is None else config.nodes
    project = Project(root, config, Settings(actions=[], directory=str(root.absolute()), nodes=nodes))
    _infer_installation(project, repository)
    _infer_process(project, repository)
    _infer_scenario(project, repository, project.list_installed(scenario.CRD))
    _add_missing_account(project)
    _infer_isolation(project)
    _order_setup(project.settings)
    return project


def add_own_crds(project: Project, crds: list[JsonObject]) -> None:
    """Infer the scenario from the CRDs that the operator creates. Every run still leaves it to create them."""
    project.awaits_crds = False
    _infer_scenario(project, Repository(project.root), crds)
    _drop_bare_namespaces(project.settings)


def _infer_installation(project: Project, repository: Repository) -> None:
    config = project.config
    settings = project.settings
    if config.manifests is None:
        sources = layouts.find_sources(repository, config.helm_flags or (), project.notes)
    else:
        sources = layouts.read_sources(repository, config.manifests, config.helm_flags or ())
    if not (
        sources.paths or config.scenario or config.samples or config.setup or own_crds.may_create(repository, ())
    ):
        raise SetupError(
            f"{project.root} is no kubebuilder, Helm, kopf or Argosy project: it has no config/default, chart, "
            "operator Deployment or CRD; pass --operator, --setup and --scenario"
        )
    config.manifests = sources.paths
    for path in sources.paths:
        if names := ", ".join(name for name, local in charts.list_missing(project.root / path).items() if not local):
            project.notes.append(f"The chart {path} is used without {names}, which `helm dependency build` fetches.")
    workloads = [item.obj for item in sources.objects if item.obj["kind"] in installation.WORKLOADS]
    if config.deployment is None:
        config.deployment = meta.name(installation.find_workload(workloads) or {}) or None
    settings.workload = next((obj for obj in workloads if meta.name(obj) == config.deployment), None)
    if config.deployment and settings.workload is None:
        names = ", ".join(map(meta.name, workloads)) or "none"
        raise SetupError(f"{FILE_NAME} names the deployment {config.deployment}, but the manifests have {names}")
    selected = installation.select_objects(sources.objects, settings.workload, project.notes)
    settings.setup = [Action("apply", "the manifests", [(item.where, item.obj) for item in selected])]
    for path in config.setup or ():
        settings.setup += scenario.read_actions(str(project.root / path), "--setup")


def _infer_process(project: Project, repository: Repository) -> None:
    config = project.config
    settings = project.settings
    workload = settings.workload
    invocation = commands.read_invocation(repository, installation.find_container(workload) if workload else {})
    own = [str(path) for name in (".venv", "venv") if (path := project.root.absolute() / name / "bin").is_dir()]
    inherited = os.environ.get("PATH", os.defpath)
    beside_argosy = os.path.dirname(sys.executable)
    if layouts.PYPROJECT in (config.manifests or ()):
        own.append(beside_argosy)
    search_path = os.pathsep.join([*own, inherited, beside_argosy])
    if not config.operator:
        config.operator, build = commands.find_command(repository, invocation, search_path)
        config.build = build if config.build is None else config.build
    settings.operator = config.operator
    settings.environment = {"PATH": search_path} | (config.environment or {})
    if config.operator.startswith(("python", "kopf")):
        # An image has the project's package installed.
        roots = [settings.directory, f"{settings.directory}/src", os.environ.get("PYTHONPATH", "")]
        # A subproject's directory would hide the package of the same name in it.
        nested = [path.parent for path in sorted(project.root.absolute().glob("*/*/__init__.py"))]
        roots[:0] = [str(path.parent) for path in nested if _is_subproject(path.parent, path.name)]
        packages = [root for root in roots if root and not _hides_standard_module(Path(root))]
        settings.environment.setdefault("PYTHONPATH", os.pathsep.join(packages))
    if project.list_installed(*installation.PEERINGS):
        # With a new identity after each crash, kopf would pause for a minute in favor of its dead peer.
        settings.environment.setdefault("POD_ID", "operator")
    is_other_program = invocation.program[:1] == ["kopf"] and "kopf" not in config.operator
    if config.operator.startswith("kopf") and invocation.program[:1] != ["kopf"]:
        is_other_program = any(not word.startswith("-") for word in invocation.arguments[:1])
    inferred = [] if is_other_program else invocation.arguments
    settings.arguments = inferred if config.arguments is None else config.arguments
    settings.service_account = config.service_account or ""
    if workload is None:
        if len(accounts := project.list_installed("ServiceAccount")) == 1:
            settings.service_account = settings.service_account or meta.key(accounts[0])
        if not settings.service_account:
            project.notes.append("No Deployment was found, so RBAC is not tested.")
        return
    installation.simplify_workload(workload, config.environment or (), settings.nodes)
    account = f"{meta.namespace(workload)}/{installation.account_name(workload)}"
    settings.service_account = settings.service_account or account


def _infer_scenario(project: Project, repository: Repository, crds: list[JsonObject]) -> None:
    config = project.config
    settings = project.settings
    if not config.scenario and not installation.drop_peerings(crds):
        project.awaits_crds = _may_create_crds(project, repository)
        if project.awaits_crds:
            return
    config.namespace = config.namespace or _find_watched_namespace(project, crds)
    is_inferred = not config.scenario and not config.samples
    if is_inferred:
        project.tests = scenario.find_tests(project.root / path for path in repository.files)
        found = samples.find_samples(repository, crds)
        # A sample that is part of a test is better used with that test's assertions.
        tests = [test for test in project.tests if not found or test == (project.root / found[0]).parent]
        if tests:
            config.scenario = os.path.relpath(tests[0], project.root)
        else:
            config.samples = found
    if config.scenario:
        setup, settings.actions = scenario.read_scenario(str(project.root / config.scenario), config.namespace)
    elif config.samples or crds:
        paths = [project.root / path for path in config.samples or ()]
        installed = [obj for action in settings.setup for _, obj in action.objects]
        installed += [crd for crd in crds if crd not in installed]
        built = samples.build_scenario(paths, installed, config.namespace, project.notes, config.ignore or ())
        setup, settings.actions, settings.creating_steps, settings.tentative, settings.placeholders = built
        if is_inferred:
            creation = settings.actions[: settings.creating_steps]
            settings.alternatives = samples.find_alternatives(repository, creation, crds)
    else:
        raise SetupError(f"{project.root} has no CRD; {own_crds.REMEDY}")
    settings.setup += setup


def _may_create_crds(project: Project, repository: Repository) -> bool:
    """Return whether the scenario needs CRDs that the operator may create itself."""
    if paths := [project.root / path for path in project.config.samples or ()]:
        objects = [item.obj for path in paths for item in samples.read_samples(path)]
        if all(installation.find_scope(obj, ()) for obj in objects):
            return False
    elif scenario.find_tests(project.root / path for path in repository.files):
        return False
    return own_crds.may_create(repository, project.list_installed("ClusterRole"))


def _find_watched_namespace(project: Project, crds: list[JsonObject]) -> str:
    """Return a namespace that the operator watches, which is `default` if it watches all."""
    settings = project.settings
    own = settings.service_account.rpartition("/")[0] or "default"
    container = installation.find_container(settings.workload) if settings.workload else {}
    variables = {each["name"]: own if "valueFrom" in each else each.get("value") for each in container.get("env", ())}
    watched = _WATCHED_FLAG.findall(" ".join([settings.operator, *settings.arguments]))
    watched += [
        value for name, value in (variables | settings.environment).items() if _WATCHED_VARIABLE.fullmatch(name)
    ]
    for value in filter(None, watched):
        first = str(value).split(",")[0].strip("\"' ")
        return first if re.fullmatch(r"[a-z0-9-]+", first) else own
    groups = {"*", *(crd["spec"]["group"] for crd in crds)}
    rules = [rule for role in project.list_installed("Role") for rule in role.get("rules") or ()]
    has_local_rights = any((groups - {"kopf.dev"}) & set(rule.get("apiGroups") or ()) for rule in rules)
    return own if has_local_rights or not project.list_installed("ClusterRoleBinding") else "default"


def _add_missing_account(project: Project) -> None:
    """Make the operator an administrator if its project leaves both its service account and RBAC to the user."""
    settings = project.settings
    workload = settings.workload
    if workload is None or (name := installation.account_name(workload)) == "default":
        return
    has_script = any(action.command for action in settings.setup)
    if has_script or project.list_installed("ServiceAccount", "RoleBinding", "ClusterRoleBinding"):
        return
    objects = installation.build_administrator(meta.namespace(workload), name)
    settings.setup[0].objects += [("the manifests", obj) for obj in objects]
    project.notes.append(
        f"The manifests lack the service account {name} and its roles, so it is an administrator and RBAC is not "
        "tested. Add them with --setup or `helmFlags`."
    )


def _infer_isolation(project: Project) -> None:
    config = project.config
    settings = project.settings
    settings.is_offline = config.network != "host"
    settings.is_in_cluster = settings.workload is not None and config.in_cluster is not False
    if not (settings.is_offline or settings.is_in_cluster) or can_create_namespaces():
        return
    if config.network == "none" or config.in_cluster:
        require_namespaces()
    settings.is_offline = False
    settings.is_in_cluster = False
    project.notes.append(
        "This machine forbids user namespaces, so the operator can reach the network, and must use KUBECONFIG."
    )


def _order_setup(settings: Settings) -> None:
    """Add the operator's workload, and move the webhooks to the end, since nothing serves them during the setup."""
    last = [("the manifests", settings.workload)] if settings.workload else []
    installed = settings.setup[0]
    settings.webhooks = [each for each in installed.objects if each[1]["kind"] in scenario.WEBHOOK_KINDS]
    installed.objects = [each for each in installed.objects if each not in settings.webhooks]
    if last:
        settings.setup.append(Action("apply", "the operator's workload", last))
    _drop_bare_namespaces(settings)


def _drop_bare_namespaces(settings: Settings) -> None:
    """Keep the setup from applying an installed Namespace again, which would remove its labels."""
    namespaces = {meta.name(obj) for _, obj in settings.setup[0].objects if obj["kind"] == "Namespace"}
    bare = [scenario.build_namespace(name) for name in namespaces]
    for action in settings.setup[1:]:
        action.objects = [each for each in action.objects if each[1] not in bare]


def _is_subproject(directory: Path, package: str) -> bool:
    has_packaging = any((directory / name).is_file() for name in ("setup.py", "pyproject.toml"))
    return directory.name == package and has_packaging


def _hides_standard_module(directory: Path) -> bool:
    """Return whether a directory on PYTHONPATH would break Python, which searches it before the standard library."""
    modules = {path.stem for path in directory.glob("*.py")}
    packages = {path.parent.name for path in directory.glob("*/__init__.py")}
    return not sys.stdlib_module_names.isdisjoint(modules | packages)
