"""`argosy token create|list|delete`: manages join tokens. It runs on a control plane's machine."""

import json
import shlex
from typing import TYPE_CHECKING, Annotated

import typer

from argosy.cli import cluster_flags
from argosy.cli.machines import node_options
from argosy.cli.options import DEFAULT_NAME, NameOption, OutputOption, is_json_output, parse_duration_flag

if TYPE_CHECKING:
    from argosy.deploy.join.server_tokens import ServerToken
    from argosy.deploy.join.tokens import JoinToken, TokenInfo
    from argosy.deploy.spec.cluster import ClusterConfig
    from argosy.deploy.spec.layout import Layout

DEFAULT_TTL_S = 86_400.0


def register(app: typer.Typer) -> None:
    """Add the `argosy token` command and its subcommands to the CLI."""
    group = typer.Typer(help="Manage the tokens that machines join with.", no_args_is_help=True)
    group.command("create")(create_token)
    group.command("list")(list_tokens)
    group.command("delete")(delete_token)
    app.add_typer(group, name="token")


def create_token(
    name: NameOption = DEFAULT_NAME,
    ttl: Annotated[
        str,
        typer.Option(
            help="Lifetime of the token, such as 2h30m. 0 means that it never expires. [default: 24h; 2h with "
            "--server; 0 with --start-script]"
        ),
    ] = "",
    description: Annotated[str, typer.Option(help="Description to store with the token.")] = "",
    server: Annotated[
        bool,
        typer.Option(
            "--server",
            help="Create a token for an additional control plane. It grants access to the cluster's private keys.",
        ),
    ] = False,
    start_script: Annotated[
        str, typer.Option(help="Print a startup script that joins this cloud's machines at boot: aws, gce or azure.")
    ] = "",
    install_from: Annotated[
        str,
        typer.Option(
            help="git+URL or wheel URL that the startup script installs Argosy from if the machine image lacks it."
        ),
    ] = "",
    metadata_url: node_options.MetadataUrlOption = "",
    node_label: cluster_flags.NodeLabelsOption = None,
    node_taint: cluster_flags.NodeTaintsOption = None,
) -> None:
    """Create a token and print the join command."""
    from argosy._servers.lookup import instance_metadata
    from argosy.deploy.join import start_script as script

    labels, taints = node_options.validate_labels_and_taints(node_label, node_taint)
    if start_script:
        instance_metadata.validate_cloud_and_url(start_script, metadata_url or instance_metadata.DEFAULT_METADATA_URL)
        if server:
            raise ValueError("--start-script (for nodes) cannot be combined with --server (for a control plane)")
    elif install_from or metadata_url or labels or taints:
        raise ValueError("--install-from, --metadata-url, --node-label and --node-taint need --start-script")
    layout, config = _load_control_plane(name)
    if start_script:
        about = description or f"start script for {start_script}"
        script_token = create_node_token(layout, config, ttl_s=_seconds(ttl or "0"), description=about)
        lines = [
            (config.api_address, "--token", str(script_token)),
            ("--cloud", start_script, *(("--metadata-url", metadata_url) if metadata_url else ())),
            *(("--node-label", label) for label in labels),
            *(("--node-taint", taint) for taint in taints),
        ]
        print(script.render_script(lines, install_from), end="")
    elif server:
        token = _create_server_token(layout, config, _seconds(ttl or "2h"), description)
        print(f"argosy server --join {shlex.quote(config.api_address)} --token {token}")
    else:
        print(
            join_command(
                config, create_node_token(layout, config, ttl_s=_seconds(ttl or "24h"), description=description)
            )
        )


def list_tokens(name: NameOption = DEFAULT_NAME, output: OutputOption = "text") -> None:
    """List the tokens, without their secrets."""
    import asyncio

    from argosy.deploy.join import tokens
    from argosy.deploy.lifecycle import bring_up

    as_json = is_json_output(output)

    layout, config = _load_control_plane(name)

    async def ask() -> list[TokenInfo]:
        api = bring_up.create_client(layout, config)
        try:
            return await tokens.list_tokens(api)
        finally:
            await api.close()

    from argosy._base.host import RealClock
    from argosy.cli.table import print_table

    found, now_s = asyncio.run(ask()), RealClock().now()
    if as_json:
        print(json.dumps([_as_json(item) for item in found], indent=1))
        return
    lines = [("TOKEN", "LEFT", "FOR", "DESCRIPTION")]
    lines += [
        (one.token_id, _time_left(one.expires_s, now_s), _token_purpose(one), one.description or "-") for one in found
    ]
    print_table(lines)


def _token_purpose(token: TokenInfo) -> str:
    return "servers" if token.is_control_plane_token else "nodes"


def _as_json(token: TokenInfo) -> dict[str, str | None]:
    """Convert a token to its JSON output. `expires` is null for a token that never expires."""
    from argosy._kube.objects import times

    expires = None if token.expires_s is None else times.rfc3339(token.expires_s)
    return {
        "token": token.token_id,
        "expires": expires,
        "for": _token_purpose(token),
        "description": token.description,
    }


def delete_token(
    token: Annotated[str, typer.Argument(help="Token ID, or the whole token.")], name: NameOption = DEFAULT_NAME
) -> None:
    """Revoke a token.

    Machines that have already joined with it stay in the cluster.
    """
    import asyncio

    from argosy.deploy.join import tokens
    from argosy.deploy.lifecycle import bring_up

    layout, config = _load_control_plane(name)

    async def act() -> None:
        api = bring_up.create_client(layout, config)
        try:
            await tokens.delete_token(api, token, name)
        finally:
            await api.close()

    asyncio.run(act())
    print(f"Token {token.partition('.')[0]} is deleted.")


def create_node_token(
    layout: Layout, config: ClusterConfig, *, ttl_s: float = DEFAULT_TTL_S, description: str = ""
) -> JoinToken:
    """Create a join token for nodes. Raises ApiError."""
    import asyncio

    from argosy._base.host import real_host
    from argosy.deploy.join import tokens
    from argosy.deploy.lifecycle import bring_up

    with open(f"{layout.pki_dir}/ca.crt", "rb") as file:
        ca_pem = file.read()

    async def act() -> JoinToken:
        api = bring_up.create_client(layout, config)
        try:
            return await tokens.create_token(api, real_host(), ca_pem, ttl_s=ttl_s, description=description)
        finally:
            await api.close()

    return asyncio.run(act())


def _create_server_token(layout: Layout, config: ClusterConfig, ttl_s: float, description: str) -> ServerToken:
    """Create a join token for control planes. Raises ValueError, EtcdMembershipError, TokenError or ApiError."""
    import asyncio

    from argosy._base.host import real_host
    from argosy._base.well_known import cluster_name_flag
    from argosy.deploy.join import server_tokens
    from argosy.deploy.lifecycle import bring_up
    from argosy.deploy.lifecycle.credentials import handover

    if config.endpoint is None:
        raise ValueError(
            "--server: several control planes need a shared endpoint; first run `argosy "
            f"server{cluster_name_flag(config.name)} "
            "--virtual-ip ADDRESS`, or use `--endpoint HOST` for a load balancer"
        )
    bundle = handover.build_join_bundle(layout, config)

    async def act() -> ServerToken:
        async with bring_up.create_client(layout, config) as api:
            return await server_tokens.create_server_token(
                api, real_host(), bundle, ttl_s=ttl_s, description=description
            )

    return asyncio.run(act())


def join_command(config: ClusterConfig, token: JoinToken) -> str:
    """Return the `argosy join` command to run on a new node."""
    return f"argosy join {shlex.quote(config.api_address)} --token {token}"


def _load_control_plane(name: str) -> tuple[Layout, ClusterConfig]:
    """Return the cluster's layout and config. Raises ValueError unless it is a control plane that can be joined."""
    from argosy.deploy.lifecycle.crash_safety import unfinished
    from argosy.deploy.spec.cluster import require_config
    from argosy.deploy.spec.layout import Layout

    layout = Layout(name)
    config = require_config(layout)
    if config.is_on_lan or config.api_only:
        raise ValueError(
            f"cluster {name!r} is local to this machine; machines can only join a cluster that `argosy server` "
            "started"
        )
    if not config.has_control_plane:
        raise ValueError(f"this machine is only a node of {name!r}; manage tokens on the control plane's machine")
    unfinished.check_not_interrupted(
        layout, ("node remove", *unfinished.ETCD_MEMBER_COMMANDS, *unfinished.ADDON_COMMANDS)
    )
    return layout, config


def _seconds(ttl: str) -> float:
    """Parse `--ttl` into seconds. Raises ValueError if it is malformed or negative."""
    seconds = parse_duration_flag(ttl, "--ttl")
    if seconds < 0:
        raise ValueError(f"--ttl {ttl}: must not be negative")
    return seconds


def _time_left(expires_s: float | None, now_s: float) -> str:
    from argosy._kube.objects import durations

    if expires_s is None:
        return "forever"
    return "expired" if expires_s <= now_s else durations.human_duration(expires_s - now_s)
