"""The two steps of the GitHub Action (action.yml): `main` installs Argosy and starts a cluster, `post` removes it.

This runs before anything is installed, on the job's own Python (3.8 or newer), so it uses only the standard library.
Inputs arrive as environment variables and are passed on as arguments, never through a shell.
"""

from __future__ import annotations

import os
import re
import secrets
import shlex
import subprocess
import sys
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
PYTHONS = ("/usr/bin/python3", "python3", "python3.14", "python3.13", "python3.12", "python3.11")
REFUSED = {
    "kubectl_version": "the runner's kubectl is kept if it is 1.32 or newer; azure/setup-kubectl installs another",
    "verbosity": "`flags` of Argosy's configuration file set the log level of each process",
    "cloud_provider": "every cluster has load balancers",
    "registry_image": "the registry is the package docker-registry, not a container",
    "registry_name": "the registry is localhost, for the job and for nodes",
    "registry_enable_delete": "images can always be deleted from the registry",
}
"""The inputs of helm/kind-action that do not apply here. The runner itself warns about unknown inputs."""
SHOWN_LINES = 60
SHOWN_FILES = 200
SHOWN_BYTES = 1 << 16
WRAPPER = """#!/bin/sh
exec {sudo}env PATH="$PATH" ARGOSY_KUBECONFIG="${{ARGOSY_KUBECONFIG:-${{KUBECONFIG%%:*}}}}" \\
  ${{ARGOSY_CLUSTER:+ARGOSY_CLUSTER="$ARGOSY_CLUSTER"}} {argosy} "$@"
"""
"""The `argosy` script for later steps. Like `kind`, it needs no sudo, and it honours the step's environment."""


class Failure(Exception):
    """The step cannot go on; the message says why."""


def given(name: str) -> str:
    return os.environ.get(f"INPUT_{name.upper()}", "").strip()


def is_on(name: str) -> bool:
    """Return a boolean input. Raises Failure unless it is true, false or empty."""
    value = given(name).lower()
    if value not in ("true", "false", ""):
        raise Failure(f"{name}: expected true or false, got {given(name)!r}")
    return value == "true"


def tell(variable: str, line: str) -> None:
    """Append a line to one of the runner's files. Raises Failure on a newline, which would add a second setting."""
    if "\n" in line or "\r" in line:
        raise Failure(f"{line!r}: must be a single line")
    with open(os.environ[variable], "a", encoding="utf-8") as file:
        file.write(f"{line}\n")


def run(*line: str | Path, problem: str) -> None:
    """Run a command. Raises Failure with `problem` if it fails."""
    sys.stdout.flush()
    if subprocess.run(line, check=False).returncode:
        raise Failure(problem)


def up_flags() -> list[str]:
    """Convert the inputs to flags of `argosy up`. Raises Failure naming any unsupported inputs."""
    refused = [f"{name}: {why}" for name, why in REFUSED.items() if given(name)]
    if refused:
        raise Failure("\n".join(["Remove these helm/kind-action inputs, which Argosy does not support:", *refused]))
    valued = {"config": "--config", "node_image": "--image", "wait": "--wait"}
    flags = [f"{flag}={given(name)}" for name, flag in valued.items() if given(name)]
    if not given("config"):
        flags.append("--like-kind")
    if is_on("skip_unsupported"):
        flags.append("--skip-unsupported")
    if is_on("registry"):
        flags.append(f"--local-registry-port={given('registry_port')}")
    return flags


def cluster_flags() -> list[str]:
    file = given("kubeconfig")
    return [f"--name={given('cluster_name')}", *([f"--kubeconfig={file}"] if file else [])]


def home() -> Path:
    """Return the install directory of the requested version. The runner empties it after each job."""
    version = given("version")
    if not re.fullmatch(r"(\w[\w./+-]*)?", version, re.ASCII):
        raise Failure(f"version: expected a tag, branch or commit of Argosy, got {version!r}")
    return Path(os.environ["RUNNER_TEMP"], f"argosy@{version.replace('/', '%')}" if version else "argosy")


def requirement() -> str:
    """Return the requirement for pip to install. Raises Failure if a local action is given a version."""
    version, repository = given("version"), os.environ.get("GITHUB_ACTION_REPOSITORY", "")
    if not version:
        return f"argosy[cluster] @ {SOURCE.as_uri()}"
    if not repository:
        raise Failure(
            "version: cannot be set when the action is used by its path, because it installs the Argosy at that path"
        )
    return f"argosy[cluster] @ git+{os.environ['GITHUB_SERVER_URL']}/{repository}@{version}"


def python() -> str:
    """Return a Python interpreter that can run Argosy. Raises Failure if there is none."""
    for name in PYTHONS:
        line = [name, "-c", "import ensurepip, sys; sys.exit(not (3, 11) <= sys.version_info < (3, 15))"]
        try:
            if not subprocess.run(line, capture_output=True, check=False).returncode:
                return name
        except FileNotFoundError:
            continue
    raise Failure("Python 3.11 to 3.14 with venv is needed: use ubuntu-24.04, or run actions/setup-python first")


def install() -> Path:
    """Install Argosy unless the job already has, and return the wrapper script. Raises Failure on error."""
    environment, wrapper = home() / "environment", home() / "bin" / "argosy"
    if not (environment / "bin" / "argosy").exists():
        wanted = requirement()
        run(python(), "-m", "venv", environment, problem=f"cannot create a virtual environment in {environment}")
        hint = "; `version` must be a version of Argosy, not of kind" if given("version") else ""
        pip = (environment / "bin" / "pip", "install", "--quiet", "--disable-pip-version-check")
        run(*pip, wanted, problem=f"{wanted} cannot be installed{hint}")
    wrapper.parent.mkdir(exist_ok=True)
    sudo = "sudo -n " if os.geteuid() else ""
    wrapper.write_text(WRAPPER.format(sudo=sudo, argosy=shlex.quote(f"{environment}/bin/argosy")), encoding="utf-8")
    wrapper.chmod(0o755)
    run(wrapper, "setup", "--yes", problem="system packages cannot be installed; root, or sudo for it, is needed")
    tell("GITHUB_PATH", str(wrapper.parent))
    return wrapper


def main() -> None:
    """Install Argosy and start the cluster. Raises Failure on error."""
    flags, name = up_flags(), given("cluster_name")
    is_on("ignore_failed_clean")
    is_install_only, argosy = is_on("install_only"), install()
    if is_install_only:
        return
    there = subprocess.run([argosy, "clusters", "-o", "name"], capture_output=True, text=True, check=False)
    if name in there.stdout.splitlines():
        raise Failure(f"cluster {name!r} already exists, and this job would remove it: choose another cluster_name")
    tell("GITHUB_STATE", "started=true")
    run(argosy, "up", *cluster_flags(), *flags, problem="the cluster did not start")
    tell("GITHUB_OUTPUT", f"context={name if name == 'argosy' else f'argosy-{name}'}")
    if is_on("registry"):
        tell("GITHUB_OUTPUT", f"LOCAL_REGISTRY=localhost:{given('registry_port')}")


def post() -> None:
    """Print the logs if the job failed, then remove the cluster. Raises Failure if removal fails."""
    if not os.environ.get("STATE_started"):  # noqa: SIM112  # as the runner spells it
        return
    argosy = home() / "bin" / "argosy"
    try:
        if given("job_status") != "success":
            folder = home() / f"logs-{secrets.token_hex(4)}"
            subprocess.run([argosy, "export", "logs", folder, cluster_flags()[0]], check=False)
            show(folder)
    finally:
        try:
            run(argosy, "down", *cluster_flags(), problem="the cluster cannot be removed")
        except Failure:
            if not is_on("ignore_failed_clean"):
                raise


def show(folder: Path) -> None:
    """Print the tail of each file to the job's log, because it is too late to upload artifacts."""
    files = [file for file in folder.rglob("*") if file.is_file() and file.stat().st_size]
    files = [file for file in files if file.suffix not in (".yaml", ".json")]  # the tail of an object dump is useless
    files.sort(key=lambda file: (file.relative_to(folder).parts[0] == "processes", file))
    for file in files[:SHOWN_FILES]:
        with open(file, "rb") as opened:
            opened.seek(max(0, file.stat().st_size - SHOWN_BYTES))
            lines = opened.read().decode(errors="replace").splitlines()[-SHOWN_LINES:]
        resume = secrets.token_hex(16)  # the runner must not treat pod output as workflow commands
        title = escaped(str(file.relative_to(folder)))
        print(f"::group::{title}", f"::stop-commands::{resume}", *lines, f"::{resume}::", "::endgroup::", sep="\n")
    if len(files) > SHOWN_FILES:
        print(f"{len(files) - SHOWN_FILES} more files are in {folder}.")


def escaped(text: str) -> str:
    """Escape text for use as the data of a workflow command."""
    return text.replace("%", "%25").replace("\r", "%0D").replace("\n", "%0A")


if __name__ == "__main__":
    try:
        {"main": main, "post": post}[sys.argv[1]]()
    except Failure as failure:
        print(f"::error::{escaped(str(failure))}")
        sys.exit(1)
