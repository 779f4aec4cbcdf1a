"""`argosy export`: collects a cluster's logs for a bug report or a CI job, or prints its kubeconfig."""

import asyncio
import contextlib
import json
import os
from typing import TYPE_CHECKING, Annotated

import typer

from argosy._base.ip_families import join_host_port
from argosy.cli.options import DEFAULT_NAME, KubeconfigOption, NameOption, no_logs_message, version_line

if TYPE_CHECKING:
    from collections.abc import Callable

    from argosy._kube.objects.types import JsonObject
    from argosy.deploy.spec.layout import Layout

API_TIMEOUT_S = 15.0


def register(app: typer.Typer) -> None:
    """Add the `argosy export` command and its subcommands to the CLI."""
    group = typer.Typer(help="Export a cluster's logs or kubeconfig.", no_args_is_help=True)
    group.command("logs")(export_logs)
    group.command("kubeconfig")(export_kubeconfig)
    app.add_typer(group, name="export")


def export_logs(
    folder: Annotated[str, typer.Argument(help="Output directory. It must be empty or not exist yet.")],
    name: NameOption = DEFAULT_NAME,
) -> None:
    """Collect logs and diagnostics into a directory.

    The directory gets process and pod logs, tables of objects and details of this machine, without private keys or
    Secrets. This also works for a broken, stopped or deleted cluster.
    """
    from argosy._diagnosis.recording import secret_values
    from argosy._diagnosis.recording.redaction import redact_json
    from argosy._diagnosis.recording.text_redaction import redact_text
    from argosy.deploy.lifecycle import export
    from argosy.deploy.lifecycle.known_secrets import load_names, load_secret_values
    from argosy.deploy.spec.layout import Layout

    layout = Layout(name)
    if not os.path.isdir(layout.log_dir) and not os.path.isdir(layout.state_dir):
        raise FileNotFoundError(no_logs_message(name))
    load_secret_values(layout)
    load_names(name)
    export.create_export_dir(folder)
    parts: dict[str, Callable[[], str]] = {
        "machine.txt": lambda: export.describe_host(version_line()),
        "cluster.json": lambda: export.redacted_config(layout),
        "status.txt": lambda: _status(name),
        "objects/": lambda: _objects(layout, folder),
        "processes/ and pods/": lambda: _logs(layout, folder),
    }
    problems = {}
    try:
        for part, make in parts.items():
            try:
                text = make()
            except Exception as error:  # One broken part must not prevent exporting the others.
                problems[part] = getattr(error, "strerror", None) or str(error) or type(error).__name__
                continue
            if not part.endswith("/"):
                export.write_file(f"{folder}/{part}", redact_text(text))
        if problems:
            export.write_file(f"{folder}/missing.json", json.dumps(redact_json(problems), indent=1))
        if secret_values.known.is_incomplete:
            export.write_file(f"{folder}/WARNING.txt", f"Warning: {secret_values.INCOMPLETE_WARNING}.\n")
    finally:
        export.chown_to_sudo_user(folder, os.environ)
    without = f", except for {', '.join(problems)} (see missing.json)" if problems else ""
    print(f"Exported cluster {name!r} to {folder}{without}.")


def _status(name: str) -> str:
    """Return the output of `argosy status`."""
    import io

    from argosy.cli.diagnosis.status import status

    with contextlib.redirect_stdout(io.StringIO()) as printed:
        status(name)
    return printed.getvalue()


def _logs(layout: Layout, folder: str) -> str:
    from argosy.deploy.lifecycle import export

    export.copy_logs(layout, folder)
    return ""


def _objects(layout: Layout, folder: str) -> str:
    from argosy._base.host import RealClock
    from argosy.deploy.lifecycle import bring_up, export
    from argosy.deploy.lifecycle.known_secrets import load_secret_values
    from argosy.deploy.spec.cluster import require_config

    config, found = require_config(layout), dict[str, "list[JsonObject]"]()

    async def ask() -> None:
        api = bring_up.create_client(layout, config)
        try:
            async with asyncio.timeout(API_TIMEOUT_S):
                await export.list_objects(api, found)
        except TimeoutError:
            raise TimeoutError(f"the API server did not respond within {API_TIMEOUT_S:g} s") from None
        finally:
            await api.close()

    try:
        asyncio.run(ask())
    finally:
        if found:
            load_secret_values(layout)
            export.write_objects(found, folder, RealClock().now())
    return ""


def export_kubeconfig(
    context: typer.Context,
    name: NameOption = DEFAULT_NAME,
    internal: Annotated[
        bool,
        typer.Option("--internal", help="Use the API server address that nodes and pods use, instead of loopback."),
    ] = False,
    merge: Annotated[
        bool, typer.Option("--merge", help="Merge the context into your kubeconfig instead of printing it.")
    ] = False,
    file: KubeconfigOption = "",
) -> None:
    """Print a cluster's admin kubeconfig.

    The output includes the administrator's private key. `argosy up` has already merged this context into your
    kubeconfig.
    """
    from argosy._base import yaml_io
    from argosy._base.well_known import context_name
    from argosy.deploy.lifecycle.credentials import user_kubeconfigs
    from argosy.deploy.network.network import build_topology
    from argosy.deploy.spec.admin_kubeconfig import api_url, build_admin_kubeconfig
    from argosy.deploy.spec.cluster import require_config
    from argosy.deploy.spec.layout import Layout

    layout = Layout(name)
    config = require_config(layout)
    if not config.has_control_plane:
        raise ValueError(
            f"this machine is only a node of {name!r}; export the kubeconfig on the control plane's machine"
        )
    server = api_url(config)
    if internal:
        if config.api_only:
            raise ValueError(f"--internal: cluster {name!r} is API-only, and its only address is {server}")
        first = build_topology(layout, config).control_planes[0]
        server = f"https://{join_host_port(first.ip, first.port)}"
    source = context.get_parameter_source("file")
    if merge or (file and source is not None and source.name == "COMMANDLINE"):
        for note in user_kubeconfigs.add_cluster_context(os.environ, layout, server):
            print(note)
        print(f"kubectl's context is {context_name(name)!r}{f' in {file}' if file else ''}.")
    else:
        print(yaml_io.dump(build_admin_kubeconfig(name, server, layout), sort_keys=False).decode(), end="")
