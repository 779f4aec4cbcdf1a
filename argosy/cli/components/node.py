"""`argosy node`: adds, removes, crashes and starts nodes, and runs commands or copies files in them."""

import contextlib
import re
from collections.abc import Callable, Coroutine, Iterator
from dataclasses import replace
from typing import TYPE_CHECKING, Annotated, Any

import typer

from argosy._base.well_known import cluster_name_flag
from argosy.cli.cluster_flags import KubeletConfigOption, NodeLabelsOption, NodeMountsOption, NodeTaintsOption
from argosy.cli.options import DEFAULT_NAME, NameOption, WaitOption, enter_cluster
from argosy.cli.progress import Progress
from argosy.deploy.startup.settings import kubelet_file

if TYPE_CHECKING:
    from argosy._sdk.client import Client
    from argosy.deploy.lifecycle.node_drain.drain import Drain
    from argosy.deploy.spec.layout import Layout

NodeArgument = Annotated[str, typer.Argument(help="Name of the node.", metavar="NODE")]
READY_TIMEOUT_S = 60.0
_NODE_PATH = re.compile(r"([^/.:][^/:]*):(.+)", re.DOTALL)


def register(app: typer.Typer) -> None:
    """Add the `argosy node` command and its subcommands to the CLI."""
    group = typer.Typer(help="Add, remove, crash and run commands in nodes.", no_args_is_help=True)
    for command in (list_, add, remove, crash, start, exec_, cp):
        group.command(command.__name__.rstrip("_"))(command)
    app.add_typer(group, name="node")


def list_(name: NameOption = DEFAULT_NAME) -> None:
    """List the names of the nodes on this machine.

    The cluster does not need to be running.
    """
    from argosy.deploy.spec import cluster
    from argosy.deploy.spec.layout import Layout

    for node in cluster.require_config(Layout(name)).nodes:
        print(node.name)


def add(
    node: Annotated[str, typer.Argument(help="Name of the new node. Generated if omitted.", metavar="NODE")] = "",
    name: NameOption = DEFAULT_NAME,
    node_cpus: Annotated[float, typer.Option(help="Number of CPUs. 0 means all of the host's CPUs.")] = 0.0,
    node_memory: Annotated[
        str,
        typer.Option(help="Memory, such as 4Gi. Defaults to an equal share of the host's memory, with at least 1Gi."),
    ] = "",
    node_disk: Annotated[
        str,
        typer.Option(
            help="Give the node its own filesystem of this size, such as 8Gi, instead of sharing the host's."
        ),
    ] = "",
    labels: NodeLabelsOption = None,
    taints: NodeTaintsOption = None,
    mounts: NodeMountsOption = None,
    kubelet_config: KubeletConfigOption = "",
    wait: WaitOption = "",
) -> None:
    """Add a node and wait until it is Ready.

    The node has only the labels, taints and mounts that are given here, and none of the other nodes'.
    """
    from argosy.deploy.lifecycle import bring_up, cluster_nodes, launch
    from argosy.deploy.lifecycle.crash_safety import transitions, unfinished
    from argosy.deploy.machine import preflight
    from argosy.deploy.rootless import limits
    from argosy.deploy.spec.cluster import NodeConfig, require_config
    from argosy.deploy.startup import network_choice
    from argosy.deploy.startup.settings.flag_values import parse_disk_size, parse_node_size

    settings = _parse_settings(labels or [], taints or [], mounts or [])
    layout = enter_cluster(name)
    with transitions.begin_change(layout, ["node add"]) as change:
        config = require_config(layout)
        cpus, memory_bytes = parse_node_size(node_cpus, node_memory, len(config.nodes) + 1)
        disk_bytes = parse_disk_size(node_disk, "--node-disk")
        flags = kubelet_file.read_kubelet_flags(kubelet_config, Progress().note)
        kubelet_file.check_kubelet_settings(
            config, NodeConfig(node or "the new node", 0, cpus, memory_bytes, flags=flags)
        )
        # Without a name, running the command again must finish the node that it began, and not add another.
        begun = {record.subject for record in unfinished.list_interrupted(layout, ["node add"])}
        node = node or min(begun, default="")
        if node not in begun or all(item.name != node for item in config.nodes):
            new = cluster_nodes.build_node_config(
                config, node, cpus=cpus, memory_bytes=memory_bytes, disk_bytes=disk_bytes
            )
            new = replace(new, flags=flags, **settings)
            preflight.check_mounts(replace(config, nodes=(new,)))
            node, config = new.name, config.with_node(new)
        elif any(value and value != getattr(config.get_node(node), key) for key, value in settings.items()):
            raise ValueError(
                f"an interrupted command began node {node} with other labels, taints or mounts; run "
                f"`argosy node add {node}{cluster_name_flag(name)}` to finish it first"
            )
        limits.check_config(config)
        transitions.check_running(layout)
        network_choice.follow_docker_network(config)
        change.begin("node add", node)
        launch.apply_config(config, layout)
        _wait_ready(layout, node)
        if config.get_node(node).labels:  # A kubelet may not set some labels, such as its roles.
            _with_api(layout, lambda api: bring_up.ensure_node_labels(api, config))


def _parse_settings(labels: list[str], taints: list[str], mounts: list[str]) -> dict[str, Any]:
    """Return the fields of a `NodeConfig` for these flags. Raises ValueError for an invalid or repeated one."""
    from argosy.deploy.config import checks

    parsed = tuple(map(checks.parse_mount, mounts))
    identities = {
        "label": [checks.validate_label(each).partition("=")[0] for each in labels],
        "taint": [re.sub("=[^:]*", "", checks.validate_taint(each)) for each in taints],
        "mount": [each.target for each in parsed],
    }
    for what, keys in identities.items():
        if repeated := [key for key in keys if keys.count(key) > 1]:
            raise ValueError(f"--node-{what}: {repeated[0]} is given more than once")
    return {"labels": tuple(labels), "taints": tuple(taints), "mounts": parsed}


def remove(
    node: NodeArgument,
    name: NameOption = DEFAULT_NAME,
    timeout: Annotated[str, typer.Option(help="Timeout for draining the node, such as 30s or 10m.")] = "5m",
    force: Annotated[
        bool, typer.Option("--force", help="Skip the drain and kill whatever runs on the node.")
    ] = False,
    accept_loss: Annotated[
        bool,
        typer.Option(
            "--accept-loss", help="Delete the node's volumes and files, and the pods that nothing replaces."
        ),
    ] = False,
) -> None:
    """Drain a node and delete it.

    The node is stopped, and its Node object and disk are deleted. For a machine that joined, only the Node object is
    deleted. If the drain times out, the node is kept. If volumes, snapshots, files, emptyDir data or pods without a
    controller would be lost, the command lists them and changes nothing.
    """
    from argosy.cli.options import parse_duration_flag
    from argosy.deploy.lifecycle import bring_up, cluster_nodes, launch
    from argosy.deploy.lifecycle.crash_safety import transitions, unfinished
    from argosy.deploy.lifecycle.node_drain import node_losses
    from argosy.deploy.lifecycle.node_drain.drain import Drain
    from argosy.deploy.nodes import disks
    from argosy.deploy.spec.cluster import require_config

    layout, progress = enter_cluster(name), Progress()
    drain = Drain(parse_duration_flag(timeout, "--timeout"), accept_loss)
    config = require_config(layout)
    if not config.has_control_plane:
        raise ValueError(
            f"run `argosy down{cluster_name_flag(name)}` to leave the cluster, which deletes this node's volumes"
        )
    unfinished.check_not_interrupted(layout, (*unfinished.NODE_STATE_COMMANDS, "node remove"))
    is_begun = any(record.subject == node for record in unfinished.list_unfinished(layout))
    own = next((item for item in config.nodes if item.name == node), None)
    if config.is_on_lan and not is_begun:
        config.get_node(node)
    transitions.check_running(layout)
    if config.is_on_lan:
        disks.check_deletable(layout.node_dir(node), disks.node_data_dir(layout, node))
    flags = [*(["--force"] if force else ["--timeout", timeout]), *(["--accept-loss"] if accept_loss else [])]
    # The lock is not held throughout: a drain can take minutes, and the supervisor needs it to forget the node.
    with unfinished.ChangeTracker(layout) as change:
        if unfinished.find_unfinished(layout, "node remove", node):
            change.begin("node remove", node, flags=flags)  # A refusal then ends the interrupted run's hold.
        if not (own.leaving if own else config.is_on_lan):
            losses = _with_api(layout, lambda api: _find_losses(api, layout, node))
            node_losses.check_accepted(f"removing node {node}", losses, is_accepted=accept_loss)
        change.begin("node remove", node, flags=flags)
        if not force and (own.should_run if own else not config.is_on_lan):
            with progress.step(f"node {node} is drained", to=f"drain node {node}"):
                _with_api(layout, lambda api: _drain(api, layout, node, drain))
        with progress.step(f"node {node} is removed", to=f"remove node {node}"):
            if config.is_on_lan:
                with launch.lock_cluster(layout):
                    cluster_nodes.remove_node(layout, node)
                cluster_nodes.await_removed(layout, node)
            else:
                _with_api(layout, lambda api: bring_up.delete_node(api, node))


async def _find_losses(api: Client, layout: Layout, node: str) -> list[str]:
    """Return what removing a node would destroy. What cannot be checked counts as a loss."""
    from argosy._kube.objects.errors import ApiError
    from argosy.cli.options import format_error
    from argosy.deploy.lifecycle.node_drain import drain, node_losses
    from argosy.deploy.linux import netns
    from argosy.deploy.nodes.evictions import describe_loss
    from argosy.deploy.spec.cluster import require_config

    config, found = require_config(layout), list[str]()
    try:
        found += filter(None, map(describe_loss, await drain.list_pods(api, node)))
        if config.is_on_lan:  # Otherwise its disk is kept.
            on_disk = await node_losses.find_disk_losses(layout, config, config.get_node(node))
            found += [*on_disk.volumes, *on_disk.other_files]
    except (ApiError, OSError, netns.CommandError) as error:
        found.append(f"whatever is on the node, which cannot be checked: {format_error(error)}")
    return found


async def _drain(api: Client, layout: Layout, node: str, drain: Drain) -> None:
    from argosy.deploy.lifecycle.node_drain import node_losses
    from argosy.deploy.lifecycle.node_drain.drain import DrainError, drained

    try:
        async with drained(api, node, drain):
            # A volume may have been provisioned just before the cordon, and pods write while they terminate.
            if not drain.accept_loss and (losses := await _find_losses(api, layout, node)):
                raise node_losses.LossError(f"removing node {node}", losses)
    except DrainError as error:
        raise DrainError(f"{error}; the node was kept, so use --force to remove it anyway") from None
    finally:
        node_losses.print_deleted(drain.lost)


def crash(node: NodeArgument, name: NameOption = DEFAULT_NAME) -> None:
    """Crash a node, and keep it down until `argosy node start`.

    The node goes silent, and all of its processes die at once. Unsynced data is kept; `argosy chaos power-cut` loses
    it.
    """
    from argosy.cli.faults.report import describe_kept_data
    from argosy.deploy.lifecycle import cluster_nodes

    layout = enter_cluster(name)
    with (
        _changing_power_state(layout, "node crash", node),
        Progress().step(f"node {node} crashed", to=f"crash node {node}"),
    ):
        cluster_nodes.crash_node(layout, node)
    print(describe_kept_data(node, name))


def start(node: NodeArgument, name: NameOption = DEFAULT_NAME, wait: WaitOption = "") -> None:
    """Start a crashed node and wait until it is Ready."""
    from argosy.deploy.lifecycle import cluster_nodes

    layout = enter_cluster(name)
    with _changing_power_state(layout, "node start", node):
        cluster_nodes.start_node(layout, node)
        _wait_ready(layout, node)


@contextlib.contextmanager
def _changing_power_state(layout: Layout, command: str, node: str) -> Iterator[None]:
    """Hold the cluster's lock during the block, and record on disk that `command` is powering a node on or off.

    Raises ConfigError for an unknown cluster or node, and NotRunningError if the cluster is stopped.
    """
    from argosy.deploy.lifecycle.crash_safety import transitions, unfinished
    from argosy.deploy.spec.cluster import require_config

    with transitions.begin_change(layout, unfinished.NODE_STATE_COMMANDS) as change:
        require_config(layout).get_node(node)
        transitions.check_running(layout)
        change.begin(command, node)
        yield


def exec_(
    node: NodeArgument,
    command: Annotated[
        list[str], typer.Argument(help="Command and arguments to run. Put -- before them.", metavar="COMMAND…")
    ],
    name: NameOption = DEFAULT_NAME,
) -> None:
    """Run a command as root inside a node.

    The command uses this terminal, and its exit code is passed on.
    """
    from argosy.deploy.lifecycle import node_commands

    node_commands.exec_in_node(enter_cluster(name), node, command)


def cp(
    source: Annotated[str, typer.Argument(help="Source: a local PATH or NODE:PATH.", metavar="SOURCE")],
    target: Annotated[
        str,
        typer.Argument(
            help="Destination: NODE:PATH if the source is local, otherwise a local PATH.", metavar="TARGET"
        ),
    ],
    name: NameOption = DEFAULT_NAME,
) -> None:
    """Copy a file or directory to or from a node."""
    from argosy.deploy.lifecycle import node_commands

    from_node, to_node = _NODE_PATH.fullmatch(source), _NODE_PATH.fullmatch(target)
    inside = from_node or to_node
    here = target if from_node else source
    if inside is None or (from_node and to_node) or not here:
        raise ValueError("one argument must be NODE:PATH and the other a local path (write ./a:b if it has a colon)")
    if here == "-":
        raise ValueError(
            f"- is not supported; to stream an archive, use `argosy node exec{cluster_name_flag(name)} {inside[1]} "
            "-- tar …`"
        )
    node_commands.copy_files(
        enter_cluster(name), inside[1], host_path=here, node_path=inside[2], to_node=from_node is None
    )


def _target_state(layout: Layout) -> str:
    from argosy.deploy.spec.cluster import require_config
    from argosy.deploy.startup import processes

    return processes.target_node_state(require_config(layout))


def _wait_ready(layout: Layout, node: str) -> None:
    """Wait until a node has its container images, has reported Ready since it last booted, and runs its pods
    again.
    """
    from argosy.deploy.lifecycle import image_loading
    from argosy.deploy.lifecycle.crash_safety import node_boots
    from argosy.deploy.spec.cluster import require_config
    from argosy.deploy.startup import processes

    async def wait(api: Client) -> None:
        config = require_config(layout)
        await processes.copy_former_host_files(api, layout, config, [node], Progress(), READY_TIMEOUT_S)
        await node_boots.wait_for_nodes_ready(api, layout, config, [node], READY_TIMEOUT_S)
        await processes.wait_pods(api, layout, [node], Progress())

    with Progress().step(f"node {node} is {_target_state(layout)}", to=f"start node {node}"):
        image_loading.sync_node_images(layout, [node])
        _with_api(layout, wait)


def _with_api[T](layout: Layout, request: Callable[[Client], Coroutine[Any, Any, T]]) -> T:
    import asyncio

    from argosy.deploy.lifecycle import bring_up
    from argosy.deploy.spec.cluster import require_config

    async def run() -> T:
        api = bring_up.create_client(layout, require_config(layout))
        try:
            return await request(api)
        finally:
            await api.close()

    return asyncio.run(run())
