"""`argosy chaos`: injects faults into a running cluster and heals them."""

import json
import sys
from collections.abc import Callable
from typing import TYPE_CHECKING, Annotated, Any

import typer

from argosy._base.well_known import cluster_name_flag
from argosy.cli.faults import api, chaos_test, pod, target
from argosy.cli.faults.report import (
    describe_kept_data,
    fault_to_json,
    list_warnings,
    object_to_json,
    print_faults,
    print_lapses,
)
from argosy.cli.help_layout import grouped_by
from argosy.cli.options import (
    DEFAULT_NAME,
    NameOption,
    OutputOption,
    command_from_dataclass,
    is_json_output,
    parse_duration_flag,
)

if TYPE_CHECKING:
    from argosy.deploy.faults.schedule import Step

TargetsArgument = Annotated[
    list[str],
    typer.Argument(
        help="Components or nodes as shown by `argosy status`, zone/NAME, node labels such as pool=spot, or a "
        "workload such as deployment/web for the nodes of its pods.",
        metavar="COMPONENT…",
    ),
]
ForOption = Annotated[
    str, typer.Option("--for", help="Heal the fault automatically after this duration, such as 10s or 1m30s.")
]
DryRunOption = Annotated[bool, typer.Option("--dry-run", help="Print what would be done without doing it.")]
DirectionOption = Annotated[
    str, typer.Option(help="Traffic to affect: egress (what the components send), ingress or both. [default: both]")
]


def register(app: typer.Typer) -> None:
    """Add the `argosy chaos` command and its subcommands to the CLI."""
    group = typer.Typer(help="Inject faults into a running cluster and heal them.", no_args_is_help=True)
    commands: dict[str, Callable[..., None]] = {
        "kill": kill,
        "power-cut": cut_power,
        "pause": pause,
        "restart": restart,
        "partition": partition,
        "loss": drop_packets,
        "delay": add_latency,
        "bandwidth": limit_bandwidth,
        "fill-disk": fill_disk,
        "slow-disk": slow_disk,
        "corrupt": corrupt,
        "skew-clock": skew_clock,
        "random": inject_random_faults,
        "status": status,
        "heal": heal,
    }
    inject_api_fault = command_from_dataclass(api.Options, api.inject_api_fault)
    group.command("api", cls=grouped_by(api.FLAG_HEADINGS))(inject_api_fault)
    for name, command in commands.items():
        group.command(name)(command)
    pod.register(group)
    chaos_test.register(group)
    app.add_typer(group, name="chaos")


def kill(
    targets: TargetsArgument,
    hold: Annotated[
        bool, typer.Option("--hold", help="Do not restart the component until the fault is healed.")
    ] = False,
    for_: ForOption = "",
    dry_run: DryRunOption = False,
    name: NameOption = DEFAULT_NAME,
) -> None:
    """Kill processes or whole nodes with SIGKILL.

    With --hold or --for, they stay down until the fault is healed. A node goes silent instead of closing its
    connections. Unsynced data is kept; `power-cut` loses it.
    """
    _inject(name, "kill", targets, {"hold": hold}, for_, dry_run)


def cut_power(
    targets: Annotated[list[str], typer.Argument(help="Nodes or etcd members.", metavar="TARGET…")],
    for_: ForOption = "",
    dry_run: DryRunOption = False,
    name: NameOption = DEFAULT_NAME,
) -> None:
    """Cut the power of nodes or etcd members, which lose their unsynced data.

    All targets are cut at the same instant, and healing the fault boots them. They need their own disks: see
    `argosy up --node-disk` and `--store-disk`.
    """
    _inject(name, "power-cut", targets, {}, for_, dry_run)


def pause(
    targets: TargetsArgument, for_: ForOption = "", dry_run: DryRunOption = False, name: NameOption = DEFAULT_NAME
) -> None:
    """Freeze processes or whole nodes with SIGSTOP.

    Healing the fault resumes them.
    """
    _inject(name, "pause", targets, {}, for_, dry_run)


def restart(targets: TargetsArgument, dry_run: DryRunOption = False, name: NameOption = DEFAULT_NAME) -> None:
    """Restart processes or nodes gracefully with SIGTERM."""
    _inject(name, "restart", targets, {}, "", dry_run)


def partition(
    targets: Annotated[list[str] | None, typer.Argument(help="Components to isolate.", metavar="COMPONENT…")] = None,
    from_: Annotated[
        list[str] | None,
        typer.Option("--from", help="Components to cut them off from. Can be repeated. [default: all others]"),
    ] = None,
    groups: Annotated[
        str, typer.Option(help="Groups to isolate from each other, separated by colons, such as a,b:c:d.")
    ] = "",
    direction: DirectionOption = "",
    for_: ForOption = "",
    dry_run: DryRunOption = False,
    name: NameOption = DEFAULT_NAME,
) -> None:
    """Partition the network between components.

    Components that share a network link, such as those on cp-1, are isolated together.
    """
    if bool(groups) == bool(targets):
        raise ValueError("pass either components (optionally with --from) or --groups a,b:c")
    if groups and from_:
        raise ValueError("--from cannot be combined with --groups")
    others = [part for item in from_ or () for part in item.split(",") if part]
    parts = [[part for part in group.split(",") if part] for group in groups.split(":")] if groups else [targets]
    if groups and len(parts) < 2:
        raise ValueError(f"--groups {groups}: expected at least two groups, such as etcd-1:etcd-2,etcd-3")
    if groups and not all(parts):
        raise ValueError(f"--groups {groups}: a group is empty")
    if from_ and not others:
        raise ValueError(f"--from {','.join(from_)}: names no component; omit --from to isolate from all others")
    settings = {"groups": [*parts, *([others] if others else [])], "direction": direction}
    _inject(name, "partition", [], settings, for_, dry_run)


def drop_packets(
    targets: TargetsArgument,
    percent: Annotated[float, typer.Option(help="Percentage of packets to drop.")],
    peers: Annotated[
        list[str] | None,
        typer.Option("--peer", help="Affect only the traffic with these components. Can be repeated."),
    ] = None,
    direction: DirectionOption = "",
    for_: ForOption = "",
    dry_run: DryRunOption = False,
    name: NameOption = DEFAULT_NAME,
) -> None:
    """Drop a random share of components' packets."""
    settings = {"percent": percent, "peers": peers, "direction": direction}
    _inject(name, "loss", targets, settings, for_, dry_run)


def add_latency(
    targets: TargetsArgument,
    by: Annotated[str, typer.Option(help="Delay to add in each direction, such as 50ms.")],
    jitter: Annotated[str, typer.Option(help="Random variation of the delay, such as 5ms.")] = "",
    direction: DirectionOption = "",
    for_: ForOption = "",
    dry_run: DryRunOption = False,
    name: NameOption = DEFAULT_NAME,
) -> None:
    """Add network latency to components."""
    settings = {
        "delay_ms": parse_duration_flag(by, "--by") * 1000,
        "jitter_ms": parse_duration_flag(jitter, "--jitter") * 1000 if jitter else 0.0,
        "direction": direction,
    }
    _inject(name, "delay", targets, settings, for_, dry_run)


def limit_bandwidth(
    targets: TargetsArgument,
    to: Annotated[str, typer.Option(help="Bandwidth limit, such as 512kbit or 10mbit.")],
    direction: DirectionOption = "",
    for_: ForOption = "",
    dry_run: DryRunOption = False,
    name: NameOption = DEFAULT_NAME,
) -> None:
    """Limit components' network bandwidth."""
    from argosy._kube.objects.chaos import pod_faults

    try:
        bits_per_s = pod_faults.bits_per_s(to)
    except ValueError as error:
        raise ValueError(f"--to {to}: {error}") from None
    _inject(name, "bandwidth", targets, {"bits_per_s": bits_per_s, "direction": direction}, for_, dry_run)


def fill_disk(
    targets: TargetsArgument,
    percent: Annotated[float, typer.Option(help="Disk usage to reach, in percent.")] = 100.0,
    for_: ForOption = "",
    dry_run: DryRunOption = False,
    name: NameOption = DEFAULT_NAME,
) -> None:
    """Fill the disk of etcd members or nodes.

    A node needs its own disk for this: see `argosy up --node-disk`.
    """
    _inject(name, "fill-disk", targets, {"percent": percent}, for_, dry_run)


def slow_disk(
    targets: TargetsArgument,
    by: Annotated[str, typer.Option(help="Delay to add to each disk sync, such as 200ms.")],
    for_: ForOption = "",
    dry_run: DryRunOption = False,
    name: NameOption = DEFAULT_NAME,
) -> None:
    """Slow down the disk syncs of etcd members."""
    _inject(name, "slow-disk", targets, {"sync_ms": parse_duration_flag(by, "--by") * 1000}, for_, dry_run)


def corrupt(
    target: Annotated[str, typer.Argument(help="A pod's name, or pvc/NAME.")],
    path: Annotated[
        str, typer.Option(help="Directory or glob in the pod or PVC, such as '/data/*.log'. [default: all files]")
    ] = "",
    mode: Annotated[str, typer.Option(help="flip (bits) or truncate (the end of the file).")] = "flip",
    amount: Annotated[
        int | None, typer.Option(help="Bits to flip, or bytes to remove. [default: 1 bit, or up to 4096 bytes]")
    ] = None,
    files: Annotated[int, typer.Option(help="Number of matching files to damage, chosen at random.")] = 1,
    seed: Annotated[int | None, typer.Option(help="Seed that chooses the damage. [default: random]")] = None,
    namespace: Annotated[str, typer.Option("-n", "--namespace", help="Namespace of the pod or PVC.")] = "default",
    dry_run: DryRunOption = False,
    name: NameOption = DEFAULT_NAME,
) -> None:
    """Flip bits in a volume's files, or truncate them.

    The damage cannot be healed. The volume must be a local-path PVC or an emptyDir, and its pod or node may be down.
    """
    from argosy.deploy.faults import inject
    from argosy.deploy.faults.pods.volume_files import build_corrupt_fault
    from argosy.deploy.rootless import namespaces
    from argosy.deploy.spec.layout import Layout

    namespaces.enter_if_rootless(layout := Layout(name))
    settings = {"path": path, "mode": mode, "amount": amount, "files": files, "seed": seed}
    fault = build_corrupt_fault(inject.load_cluster(layout), target, namespace, **settings)
    _inject(name, fault.kind, list(fault.targets), dict(fault.settings), "", dry_run)


def skew_clock(
    targets: TargetsArgument,
    by: Annotated[str, typer.Option(help="Clock offset, such as 5m, or -90s to set the clock back.")],
    pods: Annotated[bool, typer.Option("--pods", help="Also shift the clocks of all pods on these nodes.")] = False,
    for_: ForOption = "",
    dry_run: DryRunOption = False,
    name: NameOption = DEFAULT_NAME,
) -> None:
    """Shift the wall clock of Argosy's processes, or of nodes.

    A node's containers are affected only with --pods.
    """
    _inject(name, "skew-clock", targets, {"skew_s": parse_duration_flag(by, "--by"), "pods": pods}, for_, dry_run)


def inject_random_faults(
    seed: Annotated[int, typer.Option(help="Random seed. The same seed produces the same schedule.")],
    duration: Annotated[str, typer.Option(help="How long to keep injecting faults.")] = "60s",
    faults: Annotated[int, typer.Option(help="Number of faults. 0 means one for every 6 seconds.")] = 0,
    kinds: Annotated[
        str, typer.Option(help="Comma-separated kinds of fault to inject. [default: all except fill-disk]")
    ] = "",
    exclude: Annotated[
        list[str] | None,
        typer.Option(help="Leave this component, node or component type (such as etcd) alone. Can be repeated."),
    ] = None,
    allow_quorum_loss: Annotated[
        bool,
        typer.Option(
            "--allow-quorum-loss",
            help="Allow faults to hit any number of etcd members, API servers and nodes at once.",
        ),
    ] = False,
    dry_run: DryRunOption = False,
    output: OutputOption = "text",
    name: NameOption = DEFAULT_NAME,
) -> None:
    """Inject and heal random faults on a seeded schedule.

    The schedule is printed first.
    """
    from argosy.deploy.faults import inject, runner, schedule
    from argosy.deploy.spec.layout import Layout

    as_json = is_json_output(output)
    cluster = inject.load_cluster(Layout(name))
    cluster.check_supports_faults()
    options = schedule.ScheduleOptions(
        parse_duration_flag(duration, "--duration"),
        faults,
        tuple(part for part in kinds.split(",") if part) or schedule.DEFAULT_KINDS,
        tuple(part for item in exclude or () for part in item.split(",") if part),
        not allow_quorum_loss,
    )
    steps = schedule.plan_schedule(seed, list(cluster.components.values()), options)
    if as_json:
        print(json.dumps({"seed": seed, "steps": [_step(step) for step in steps]}, indent=1), flush=True)
    else:
        print(f"Seed {seed}, {len(steps)} faults in {options.duration_s:g} s:")
        for step in steps:
            print(runner.format_step(step), flush=True)
    if dry_run:
        return
    try:
        runner.run_schedule(cluster, steps, lambda text: print(text, flush=True) if not as_json else None)
    except KeyboardInterrupt:
        print("Interrupted; the injected faults are healed.")
    else:
        print("Done; the injected faults are healed.") if not as_json else None


def _step(step: Step) -> dict[str, Any]:
    return {
        "at_s": step.at_s,
        "for_s": step.for_s,
        "kind": step.fault.kind,
        "targets": list(step.fault.targets),
        "settings": dict(step.fault.settings),
    }


def status(
    name: target.NameOption = "",
    output: OutputOption = "text",
    kubeconfig: target.KubeconfigOption = "",
    context: target.ContextOption = "",
) -> None:
    """List the active faults, and how often each has hit something."""
    from argosy.deploy.faults import inject, journal
    from argosy.deploy.spec.layout import Layout

    as_json = is_json_output(output)
    chosen = target.choose_target(name, kubeconfig, context)
    found = inject.list_active_faults(inject.load_cluster(Layout(chosen.cluster)).layout) if chosen.cluster else []
    objects = chosen.list_objects()
    if as_json:
        items = [fault_to_json(fault, chosen.cluster) for fault in found]
        print(json.dumps({"faults": [*items, *map(object_to_json, objects)]}, indent=1))
    elif found or objects:
        print_faults(found, chosen.cluster, objects, chosen.its_flag)
    else:
        print("No active faults.")
    if chosen.cluster:
        journal.check_no_incomplete_faults(Layout(chosen.cluster))


def heal(
    ids: Annotated[
        list[str] | None,
        typer.Argument(
            help="Faults from `argosy chaos status`, or components. Defaults to all faults.", metavar="FAULT…"
        ),
    ] = None,
    must_hit: Annotated[
        bool | None,
        typer.Option(
            help="Whether to exit with code 1 if a fault hit nothing, as by default. --must-hit also fails if the "
            "hits could not be counted."
        ),
    ] = None,
    name: target.NameOption = "",
    kubeconfig: target.KubeconfigOption = "",
    context: target.ContextOption = "",
) -> None:
    """Heal some or all of the active faults, and undo what a killed check or chaos test has left."""
    from argosy.deploy.faults import inject
    from argosy.deploy.faults.fault import FaultError
    from argosy.deploy.faults.healing import heal_all_kinds
    from argosy.deploy.faults.hits.misses import find_link_misses, find_misses
    from argosy.deploy.faults.kinds import get_fault_kind
    from argosy.deploy.spec.layout import Layout

    chosen = target.choose_target(name, kubeconfig, context)
    cluster = inject.load_cluster(Layout(chosen.cluster)) if chosen.cluster else None
    healed = heal_all_kinds(cluster, chosen.objects, ids or ())
    for fault in healed.faults:
        print(f"Healed: {get_fault_kind(fault.kind).describe(fault)}.")
    for obj in healed.objects:
        print(f"Healed: {object_to_json(obj)['what']}.")
    for text in healed.undone:
        print(f"Undid: {text}.")
    for text in healed.kept:
        print(f"Left alone: {text}.")
    for text in list_warnings(healed.faults, chosen.cluster):
        print(f"Warning: {text}.")
    print_lapses(healed.objects)
    if healed.problem:
        raise FaultError(healed.problem)
    if healed.warning:
        print(f"Warning: {healed.warning}.", file=sys.stderr)
    elif not healed.faults and not healed.objects and not healed.undone:
        print("No active faults.")
    misses = [*(find_link_misses(cluster.layout, healed.faults) if cluster else ()), *find_misses(healed.objects)]
    if failures := [miss.text for miss in misses if (miss.is_failure if must_hit is None else must_hit)]:
        raise FaultError(f"{'; '.join(failures)}. Healing has succeeded; --no-must-hit accepts a fault without hits")
    for miss in misses:
        if miss.is_failure:
            print(f"Warning: {miss.text}.")


def _inject(name: str, kind: str, targets: list[str], settings: dict[str, Any], for_: str, dry_run: bool) -> None:
    from argosy.deploy.faults import inject
    from argosy.deploy.faults.fault import Fault
    from argosy.deploy.faults.kinds import get_fault_kind
    from argosy.deploy.rootless import namespaces
    from argosy.deploy.spec.layout import Layout

    for_s = parse_duration_flag(for_, "--for") if for_ else 0.0
    namespaces.enter_if_rootless(layout := Layout(name))
    cluster = inject.load_cluster(layout)
    fault = Fault(kind, tuple(targets), settings)
    if dry_run:
        checked = inject.validate_fault(cluster, fault, for_s)
        print(f"Dry run: {get_fault_kind(kind).describe(checked)}{f', for {for_s:g} s' if for_s else ''}.")
        for step in get_fault_kind(kind).dry_run_steps(cluster, checked):
            print(f"  {step}")
        return
    fault = inject.inject_fault(cluster, fault, for_s)
    print(f"{f'Fault {fault.id}: ' if fault.id else ''}{get_fault_kind(kind).describe(fault)}.")
    if kind == "skew-clock" and not settings["pods"] and fault.settings.get("nodes"):
        print("Add --pods to skew them too.")
    if kind == "kill":
        for found in map(cluster.get_component, fault.targets):
            if found.kind in ("node", "etcd"):
                print(describe_kept_data(found.name, name))
    if fault.id:
        print(
            f"It heals after {for_s:g} s."
            if for_s
            else f"Run `argosy chaos heal {fault.id}{cluster_name_flag(name)}` to heal it."
        )
