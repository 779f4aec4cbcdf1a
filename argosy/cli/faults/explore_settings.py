"""Combines the flags of `argosy explore`, the project's configuration file and what is inferred into settings."""

import os
import sys
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from argosy._base.config_file.schema import suggest_name
from argosy._base.host import RealClock
from argosy._base.terminal import sanitize_text
from argosy._faults.explore import scenario
from argosy._faults.explore.core.coverage import parse_coverage, parse_shard
from argosy._faults.explore.core.ordering import FIRST_PHASE
from argosy._faults.explore.core.points import SELECTABLE
from argosy._faults.explore.project import configuration, inference, own_crds
from argosy._faults.explore.project.commands import anchor_command
from argosy._faults.explore.project.configuration import FILE_NAME, MAX_NODES, NETWORKS, Configuration
from argosy._faults.explore.project.host import require_namespaces
from argosy._faults.explore.project.summary import format_own_crds, format_summary
from argosy._faults.explore.settings import NODES, SETTLE_S, Settings
from argosy._faults.manifests import rendering
from argosy._faults.report.ids import parse_ids
from argosy._kube import versions
from argosy.cli.faults.explore_options import Options
from argosy.cli.options import parse_duration_flag

MAX_JOBS: Final = 256
BUILD_TIMEOUT_S: Final = 3600.0
_PROJECT_FILES: Final = (FILE_NAME, "go.mod", "pyproject.toml", "setup.py", "requirements.txt", "Dockerfile", ".git")
"""Without one of these, the current directory may be a home directory with many projects, whose code must not run."""
_VITAL_CONTROLLERS: Final = ("serviceaccount", "node-lifecycle", "node-ipam")


def read_settings(options: Options) -> Settings:
    """Validate the flags, read the files and build the operator. Raises UserError, ValueError or OSError."""
    flags = _read_flags(options)
    is_in_project = not (flags.operator and flags.scenario) and any(map(os.path.exists, _PROJECT_FILES))
    if options.directory or is_in_project:
        return _read_project(options, flags)
    if not flags.operator or not flags.scenario or options.save or options.dry_run:
        also = "" if options.save or options.dry_run else ", or both --operator and --scenario"
        raise ValueError(f"pass the operator's directory, as in `argosy explore .`{also}")
    if flags.network == "none":
        require_namespaces()
    _select_version(flags)
    setup = [action for path in flags.setup or () for action in scenario.read_actions(path, "--setup")]
    installed, actions = scenario.read_scenario(flags.scenario)
    settings = Settings(
        actions=actions,
        setup=[*setup, *installed],
        operator=flags.operator,
        service_account=options.service_account,
        is_offline=flags.network == "none",
        nodes=NODES if flags.nodes is None else flags.nodes,
    )
    return _add_limits(settings, flags, options)


def read_limits(settings: Settings, saved: Configuration, options: Options) -> Settings:
    """Return the settings with the limits that a project's file and the flags set. Raises ValueError."""
    config = saved.override(_read_flags(options))
    _select_version(config)
    return _add_limits(settings, config, options)


def _read_project(options: Options, flags: Configuration) -> Settings:
    began_s = RealClock.monotonic()
    root = Path(options.directory or ".")
    if not root.is_dir():
        raise ValueError(f"{root} is not a directory; pass the root of the operator's repository")

    def from_root(path: str) -> str:
        return os.path.relpath(Path(path).resolve(), root.resolve()) if os.path.exists(path) else path

    flags.scenario = flags.scenario and from_root(flags.scenario)
    flags.setup = [from_root(path) for path in flags.setup or ()]
    flags.operator = flags.operator and anchor_command(flags.operator, root)
    flags.upgrade_from = flags.upgrade_from and anchor_command(flags.upgrade_from, root)
    saved = configuration.read_configuration(root / FILE_NAME)
    if flags.operator and saved.operator not in (None, flags.operator):
        saved.build = None
    config = saved.override(flags)
    _select_version(config)
    project = inference.infer(root, config)
    settings = _add_limits(project.settings, config, options)
    stream = sys.stderr if options.as_json or options.list_points else sys.stdout
    print(sanitize_text(format_summary(project)), file=stream, flush=True)
    if options.save:
        configuration.save_configuration(root / FILE_NAME, config)
        print(f"Saved {root / FILE_NAME}, which `argosy explore` now uses for this directory.", file=stream)
    elif config.build and not options.dry_run:
        print("Building the operator.", file=stream, flush=True)
        limit_s = _deduct_time(settings, began_s).timeout_s or BUILD_TIMEOUT_S
        rendering.run_tool(["sh", "-c", config.build], "build the operator", root, limit_s)
    if project.awaits_crds and not options.save and not options.dry_run:
        print("Starting the operator to see which CRDs it creates.", file=stream, flush=True)
        crds = own_crds.discover(_deduct_time(settings, began_s))
        first_note = len(project.notes)
        inference.add_own_crds(project, crds)
        print(sanitize_text(format_own_crds(project, crds, first_note)), file=stream, flush=True)
        settings = _add_limits(project.settings, config, options)
    return _deduct_time(settings, began_s)


def _deduct_time(settings: Settings, began_s: float) -> Settings:
    """Return the settings with what is left of the timeout. That is never 0, which means no limit."""
    left_s = round(settings.timeout_s - (RealClock.monotonic() - began_s), 1)
    return replace(settings, timeout_s=max(0.1, left_s)) if settings.timeout_s else settings


def _select_version(config: Configuration) -> None:
    """Set the Kubernetes version for which charts are rendered and clusters are started. Raises ValueError."""
    versions.activate(versions.FeatureSet(config.kubernetes_version or "", config.feature_gates or ()))


def _read_flags(options: Options) -> Configuration:
    if options.operator is not None and not options.operator.strip():
        raise ValueError("--operator is empty; pass the command that runs the operator")
    for flag, number, most in (("--jobs", options.jobs, MAX_JOBS), ("--nodes", options.nodes or 0, MAX_NODES)):
        if not 0 <= number <= most:
            raise ValueError(f"{flag} {number}: must be between 0 and {most}")
    if options.network.lower() not in ("", *NETWORKS):
        raise ValueError(f"--network {options.network}: must be {' or '.join(NETWORKS)}")
    return Configuration(
        operator=options.operator,
        scenario=options.scenario or None,
        setup=options.setup,
        service_account=options.service_account or None,
        network=options.network.lower() or None,
        nodes=options.nodes,
        kubernetes_version=options.kubernetes_version or None,
        feature_gates=options.feature_gates or None,
        disabled_controllers=options.disable_controller or None,
        upgrade_from=options.upgrade_from or None,
        faults=[*(FIRST_PHASE if options.quick else ()), *(options.fault or ())] or None,
        ignore=options.ignore,
        budget=options.budget or None,
        timeout=options.timeout or None,
        patience=options.patience or None,
        settle=options.settle or None,
        min_coverage=parse_coverage(options.min_coverage, "--min-coverage") if options.min_coverage else None,
        accepted=dict.fromkeys(parse_ids(options.accept or (), "--accept"), ""),
    )


def _add_limits(settings: Settings, config: Configuration, options: Options) -> Settings:
    """Return the settings with what to test and for how long. Raises ValueError."""
    faults = _split_names(config.faults)
    if unknown := [name for name in faults if name not in SELECTABLE]:
        raise ValueError(f"--fault {unknown[0]}: must be one of {', '.join(SELECTABLE)}")
    accepted = config.accepted or {}
    return replace(
        settings,
        disabled_controllers=_select_controllers(_split_names(config.disabled_controllers)),
        kubernetes_version=versions.current().version,
        feature_gates=versions.current().switches,
        upgrade_from=config.upgrade_from or "",
        ignored=config.ignore or [],
        faults=faults,
        settle_s=_parse_positive_duration(config.settle, "--settle") or SETTLE_S,
        patience_s=_parse_positive_duration(config.patience, "--patience"),
        budget_s=_parse_positive_duration(config.budget, "--budget"),
        timeout_s=_parse_positive_duration(config.timeout, "--timeout"),
        jobs=options.jobs,
        min_coverage=parse_coverage("" if config.min_coverage is None else f"{config.min_coverage:g}", "minCoverage"),
        accepted={
            each: why for text, why in accepted.items() for each in parse_ids([text], f"{FILE_NAME}: accepted")
        },
        shard=parse_shard(options.shard, "--shard"),
        resumes=options.resume,
        results_dir=os.path.abspath(options.results or "argosy-results/explore"),
    )


def _select_controllers(names: list[str]) -> list[str]:
    """Return the full names of the controllers to disable. Raises ValueError."""
    if not names:
        return []
    from argosy.control_plane.controllers.all import ALL_CONTROLLERS

    known = {each.name.removesuffix("-controller"): each.name for each in ALL_CONTROLLERS}
    wanted = [name.removesuffix("-controller") for name in names]
    for name in wanted:
        if name in _VITAL_CONTROLLERS:
            raise ValueError(f"--disable-controller {name}: the cluster does not become ready without it")
        if name not in (*known, "all"):
            hint = suggest_name(name, list(known)) or f"; choose from all, {', '.join(sorted(known))}"
            raise ValueError(f"--disable-controller {name}: there is no such controller{hint}")
    return [known[name] for name in known if {name, "all"} & set(wanted) and name not in _VITAL_CONTROLLERS]


def _split_names(items: list[str] | None) -> list[str]:
    return [name.strip().lower() for item in items or () for name in item.split(",")]


def _parse_positive_duration(text: str | None, flag: str) -> float:
    seconds = parse_duration_flag(text, flag) if text else 0.0
    if text and seconds <= 0:
        raise ValueError(f"{flag} {text}: must be more than zero")
    return seconds
