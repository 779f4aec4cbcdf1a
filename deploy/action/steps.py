"""The two steps of the GitHub Action (action.yml): `main` installs Argosy and starts a cluster, `post` removes it.

With the input `check`, `main` runs `argosy check` instead, which has a cluster of its own.

This runs before anything is installed, on the job's own Python (3.8 or newer), so it uses only the standard library.
Inputs arrive as environment variables and are passed on as arguments, never through a shell.
"""

from __future__ import annotations

import hashlib
import os
import platform
import re
import secrets
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

SOURCE_DIR = Path(__file__).resolve().parents[2]
PYTHON_VERSION = "3.14"
INPUTS_WITHOUT_EFFECT = {
    "verbosity": "`flags` of Argosy's configuration file set the log level of each process",
    "cloud_provider": "every cluster has load balancers",
    "registry_image": "the registry is the package docker-registry, not a container",
    "registry_enable_delete": "images can always be deleted from the registry",
}
"""The inputs of helm/kind-action that are accepted with a note."""
INPUT_ALIASES = {"cluster_name": "name", "node_image": "image", "install_only": "skipClusterCreation"}
"""The names that engineerd/setup-kind has for these inputs. They have no defaults, so they take precedence."""
KIND_RELEASE = re.compile(r"v?0\.[1-9]\d\.\d+", re.ASCII)
"""Matches the values of `version` that name kind. Any other is an alias of `argosy_version`."""
NOT_OBEYED = re.compile(r"Note: (.*(?:whatever image|ignored).*)")
"""Matches the notes of `argosy up` which mean that the job may not test what its workflow says."""
NETWORK_VARIABLE = "KIND_EXPERIMENTAL_DOCKER_NETWORK"
DEFAULT_CLUSTER_NAME = "chart-testing"
DEFAULT_REGISTRY_NAME = "kind-registry"
HOSTS_FILE = Path(os.environ.get("ARGOSY_HOSTS_FILE", "/etc/hosts"))
"""Tests name a file of their own."""
KUBECTL_RELEASES_URL = "https://dl.k8s.io/release"
MAX_KUBECTL_BYTES = 256 << 20
DOWNLOAD_TIMEOUT_S = 60
MAX_LOG_LINES = 60
MAX_LOG_FILES = 200
MAX_LOG_BYTES = 1 << 16
RESULTS_DIR = "argosy-results"
HELM_VARIABLES = ("HELM_REPOSITORY_CONFIG", "HELM_REPOSITORY_CACHE", "HELM_REGISTRY_CONFIG")
WRAPPER_SCRIPT = """#!/bin/sh
export ARGOSY_KUBECONFIG="${{ARGOSY_KUBECONFIG:-${{KUBECONFIG%%:*}}}}"
[ -n "{sudo}" ] || exec {argosy} "$@"
# sudo resets the environment, not every sudo can keep it, and its arguments are logged. So a private file carries it.
file=$(mktemp -p "${{RUNNER_TEMP:-/tmp}}") || exit
(
  [ -z "${{DOCKER_CONFIG:-}}" ] && [ -d "${{HOME:-}}/.docker" ] && export DOCKER_CONFIG="$HOME/.docker"
  [ -n "${{ARGOSY_KEEP_HOME:-}}" ] || unset HOME
  unset USER LOGNAME MAIL SHELL PWD OLDPWD KUBECONFIG SUDO_UID SUDO_GID SUDO_USER SUDO_COMMAND
  unset LD_LIBRARY_PATH LD_PRELOAD PYTHONHOME PYTHONPATH
  unset XDG_CACHE_HOME XDG_CONFIG_HOME XDG_DATA_HOME XDG_RUNTIME_DIR XDG_STATE_HOME
  export -p
) >"$file"
exec {sudo}/bin/sh -c '. "$0"; rm -f "$0"; exec "$@"' "$file" {argosy} "$@"
"""
"""The `argosy` script for later steps, which need no sudo.

It passes on the step's variables, except those that would make root write to the user's files or load its libraries.
Docker's settings stay the job's, because Helm falls back on the logins there.
"""


class StepError(Exception):
    """The step cannot go on; the message says why."""


def get_input(name: str) -> str:
    """Return the value of a GitHub Action input from its `INPUT_*` environment variable, or an empty string if
    unset.
    """
    values = (os.environ.get(f"INPUT_{each.upper()}", "").strip() for each in (INPUT_ALIASES.get(name, name), name))
    return next(filter(None, values), "")


def get_cluster_name() -> str:
    """Return the cluster's name. A workflow with setup-kind's `image` input gets that Action's default."""
    name = get_input("cluster_name")
    return "kind" if name == DEFAULT_CLUSTER_NAME and get_input("image") and not get_input("name") else name


def get_boolean_input(name: str) -> bool:
    """Return a boolean input. Raises StepError unless it is true, false or empty."""
    value = get_input(name).lower()
    if value not in ("true", "false", ""):
        raise StepError(f"{name}: expected true or false, got {get_input(name)!r}")
    return value == "true"


def append_to_runner_file(variable: str, line: str) -> None:
    """Append a line to the GitHub Actions file that the environment variable `variable` names, such as GITHUB_PATH.

    Raises StepError if `line` contains a newline, because the runner would read the rest as a second setting.
    """
    if "\n" in line or "\r" in line:
        raise StepError(f"{line!r}: must be a single line")
    with open(os.environ[variable], "a", encoding="utf-8") as file:
        file.write(f"{line}\n")


def run(*line: str | Path, problem: str) -> None:
    """Run the command whose arguments are `line`. If it fails, raise StepError with the message `problem`."""
    sys.stdout.flush()
    if subprocess.run(line, check=False).returncode:
        raise StepError(problem)


def start_cluster(*line: str | Path) -> None:
    """Run `argosy up`, and show the settings that it did not obey in the job's summary. Raises StepError."""
    sys.stdout.flush()
    with subprocess.Popen(line, stdout=subprocess.PIPE, encoding="utf-8", errors="replace") as process:
        for text in process.stdout or ():
            note = NOT_OBEYED.match(text)
            print(f"::warning::{escape_command_data(note[1])}" if note else text.rstrip("\n"), flush=True)
    if process.returncode:
        raise StepError("the cluster did not start")


def up_flags() -> list[str]:
    """Convert the inputs to flags of `argosy up`. Raises StepError if one is malformed."""
    valued = {
        "config": "--config",
        "node_image": "--image",
        "wait": "--wait",
        "kubernetes_version": "--kubernetes-version",
    }
    flags = [f"{flag}={get_input(name)}" for name, flag in valued.items() if get_input(name)]
    if not get_input("config"):
        flags.append("--like-kind")
    if get_boolean_input("skip_unsupported"):
        flags.append("--skip-unsupported")
    if get_boolean_input("strict_version"):
        flags.append("--strict-version")
    if get_boolean_input("registry"):
        port = get_input("registry_port")
        flags += [f"--local-registry-port={port}", f"--registry={registry_name()}:{port}=http://localhost:{port}"]
    return flags


def registry_name() -> str:
    """Return the name that the registry has besides localhost. Raises StepError if it is no host name."""
    name = get_input("registry_name") or DEFAULT_REGISTRY_NAME
    if not re.fullmatch(r"\w[\w.-]*", name, re.ASCII):
        raise StepError(f"registry_name: expected a host name, got {name!r}")
    return name


def set_registry_host(*, is_present: bool) -> None:
    """Add or remove the line that makes the registry's name resolve for the job's own pushes."""
    own = f"127.0.0.1 {registry_name()} # Argosy, port {get_input('registry_port')}".encode()
    lines = HOSTS_FILE.read_bytes().splitlines()
    if (own in lines) == is_present:
        return
    lines = [*lines, own] if is_present else [line for line in lines if line != own]
    # The file is written in place, because in a container it is a mount point.
    tee = [*(["sudo", "-n"] if os.geteuid() else []), "tee", str(HOSTS_FILE)]
    if subprocess.run(tee, input=b"\n".join([*lines, b""]), stdout=subprocess.DEVNULL, check=False).returncode:
        print(f"::warning::cannot change the entry for {registry_name()} in {HOSTS_FILE}")


def publish_registry() -> None:
    """Make the registry's name resolve, and set the output."""
    set_registry_host(is_present=True)
    host = get_input("registry_name") or "localhost"
    append_to_runner_file("GITHUB_OUTPUT", f"LOCAL_REGISTRY={host}:{get_input('registry_port')}")


def kind_version() -> str:
    """Return the release of kind that the workflow names, or an empty string."""
    return get_input("version") if KIND_RELEASE.fullmatch(get_input("version")) else ""


def argosy_version() -> str:
    """Return the tag, branch or commit of Argosy to install, or an empty string for the action's own."""
    return get_input("argosy_version") or ("" if kind_version() else get_input("version"))


def cluster_flags() -> list[str]:
    """Return the `--name` and optional `--kubeconfig` flags that select the cluster given in the action's inputs."""
    file = get_input("kubeconfig")
    return [f"--name={get_cluster_name()}", *([f"--kubeconfig={file}"] if file else [])]


def install_dir() -> Path:
    """Return the directory into which the GitHub Action installs the requested Argosy version.

    It is under RUNNER_TEMP, which the GitHub runner empties after each job.
    """
    version = argosy_version()
    if not re.fullmatch(r"(\w[\w./+-]*)?", version, re.ASCII):
        raise StepError(f"version: expected a tag, branch or commit of Argosy, got {version!r}")
    return Path(os.environ["RUNNER_TEMP"], f"argosy@{version.replace('/', '%')}" if version else "argosy")


def pip_requirement() -> str:
    """Return the pip requirement for the Argosy version that the GitHub Action should install.

    By default, that is the action's own source directory. Raises StepError if another version is requested
    although the workflow refers to the action by a local path.
    """
    version, repository = argosy_version(), os.environ.get("GITHUB_ACTION_REPOSITORY", "")
    if not version:
        return f"argosy[cluster] @ {SOURCE_DIR.as_uri()}"
    if not repository:
        raise StepError(
            "version: cannot be set when the action is used by its path, because it installs the Argosy at that path"
        )
    return f"argosy[cluster] @ git+{os.environ['GITHUB_SERVER_URL']}/{repository}@{version}"


def find_python() -> str:
    """Return a Python for Argosy from PATH or the runner's tool cache. Raises StepError if there is none."""
    name = f"python{PYTHON_VERSION}"
    cache = Path(os.environ.get("RUNNER_TOOL_CACHE", "/opt/hostedtoolcache"))
    cached = sorted(cache.glob(f"Python/{PYTHON_VERSION}.*/*64/bin/{name}"), reverse=True)
    # sudo drops LD_LIBRARY_PATH, which the builds of actions/setup-python need outside /opt/hostedtoolcache.
    variables = {key: value for key, value in os.environ.items() if key != "LD_LIBRARY_PATH"}
    for python in (name, *map(str, cached)):
        line = [python, "-c", "import ensurepip"]
        try:
            if not subprocess.run(line, env=variables, capture_output=True, check=False).returncode:
                return python
        except OSError:
            continue
    raise StepError(
        f"Python {PYTHON_VERSION} is needed, and no {name} on PATH or in {cache} has venv and runs without "
        f"LD_LIBRARY_PATH: use a GitHub-hosted runner, or install it first with `uv python install {PYTHON_VERSION}`"
    )


def install() -> Path:
    """Install Argosy and its system packages for a GitHub Actions job, reusing an earlier installation in the same
    job.

    Return the path of a script that runs `argosy` as root, whose directory is added to the job's PATH. Raises
    StepError on failure.
    """
    environment, wrapper = install_dir() / "environment", install_dir() / "bin" / "argosy"
    if not (environment / "bin" / "argosy").exists():
        wanted = pip_requirement()
        run(find_python(), "-m", "venv", environment, problem=f"cannot create a virtual environment in {environment}")
        pip = (environment / "bin" / "pip", "install", "--quiet", "--disable-pip-version-check")
        run(*pip, wanted, problem=f"{wanted} cannot be installed")
    wrapper.parent.mkdir(exist_ok=True)
    sudo = "sudo -n " if os.geteuid() else ""
    wrapper.write_text(
        WRAPPER_SCRIPT.format(sudo=sudo, argosy=shlex.quote(f"{environment}/bin/argosy")), encoding="utf-8"
    )
    wrapper.chmod(0o755)
    run(wrapper, "setup", "--yes", problem="system packages cannot be installed; root, or sudo for it, is needed")
    append_to_runner_file("GITHUB_PATH", str(wrapper.parent))
    return wrapper


def install_kind(directory: Path) -> None:
    """Write the `kind` that runs Argosy. Raises StepError.

    Without Docker, no `docker` is written, because tools would then choose it over Podman.
    """
    flags = ["--sudo"] if os.geteuid() else []
    flags += [f"--kind-version={kind_version()}"] if kind_version() else []
    argosy = install_dir() / "environment" / "bin" / "argosy"
    flags += ["--docker"] if shutil.which("docker") else []
    run(argosy, "kind-shim", directory, *flags, problem="`kind` cannot be installed")


def kubectl_version() -> str:
    """Return the action's `kubectl_version` input in the form `v1.36.0`, adding the leading "v" if it is missing.

    Return an empty string if the input is not set. Raises StepError if it is malformed.
    """
    version = get_input("kubectl_version")
    if version and not re.fullmatch(r"v?\d+\.\d+\.\d+(-[a-z]+\.\d+)?", version, re.ASCII):
        raise StepError(f"kubectl_version: expected a release such as v1.36.0, got {version!r}")
    return version and f"v{version.lstrip('v')}"


def install_kubectl(version: str, directory: Path) -> None:
    """Download a kubectl release into a directory and verify its checksum. Raises StepError on error."""
    import urllib.request  # It takes longer to import than the rest of this program, and few jobs need it.

    machine = {"x86_64": "amd64", "aarch64": "arm64"}.get(platform.machine(), platform.machine())
    url = f"{KUBECTL_RELEASES_URL}/{version}/bin/linux/{machine}/kubectl"

    def download(address: str) -> bytes:
        try:
            with urllib.request.urlopen(address, timeout=DOWNLOAD_TIMEOUT_S) as response:  # noqa: S310
                return bytes(response.read(MAX_KUBECTL_BYTES))
        except OSError as error:
            raise StepError(f"kubectl_version: cannot download {address}: {error}") from None

    program = download(url)
    if download(f"{url}.sha256").split()[:1] != [hashlib.sha256(program).hexdigest().encode()]:
        raise StepError(f"kubectl_version: {url} does not match its published checksum; run the job again")
    (directory / "kubectl").write_bytes(program)
    (directory / "kubectl").chmod(0o755)


def check_flags() -> list[str] | None:
    """Return `check` or `judge` with its arguments, or None if the job wants neither. Raises StepError."""
    value, shard, judged = get_input("check"), get_input("shard"), get_input("judge")
    is_wanted = value.lower() not in ("", "false")
    if shard and not is_wanted:
        raise StepError("shard needs the input check")
    if judged and is_wanted:
        raise StepError("judge cannot be used with check; judge the shards in a job that follows them")
    if not is_wanted:
        return ["judge", os.path.abspath(judged)] if judged else None
    for name in ("config", "node_image", "kubernetes_version", "kubeconfig", "registry", "install_only"):
        if get_input(name).lower() not in ("", "false"):
            raise StepError(f"{name} cannot be used with check, which starts a cluster that suits the application")
    file = "argosy-check.yaml" if value.lower() == "true" else value
    return ["check", f"--config={file}", *([f"--shard={shard}"] if shard else [])]


def run_check(argosy: Path, flags: list[str]) -> None:
    """Run `check` or `judge`, and publish the summary and the files' paths. Raises StepError unless it passes."""
    # A job may run several checks, and each must leave its own files.
    results = Path(RESULTS_DIR, f"check-{secrets.token_hex(4)}").absolute()
    results.mkdir(parents=True)
    files = {"report": results / "report.html", "junit": results / "junit.xml", "summary": results / "summary.md"}
    line = [str(argosy), *flags, *(f"--{name}={path}" for name, path in files.items())]
    # The commands of a check find their logins, settings and browsers in the job's home.
    variables = {**find_helm_files(), **os.environ, "ARGOSY_KEEP_HOME": "1"}
    (begun := install_dir() / "check-begun").touch()
    if get_input("wait"):
        variables["ARGOSY_WAIT"] = get_input("wait")
    for name, path in {**files, "results": results}.items():
        append_to_runner_file("GITHUB_OUTPUT", f"{name}={path}")
    resume = secrets.token_hex(16)  # The check quotes pods' logs, which must not become workflow commands.
    print(f"::stop-commands::{resume}", flush=True)
    code = subprocess.run(line, env=variables, check=False).returncode
    print(f"::{resume}::", flush=True)
    if os.geteuid():  # Later steps must be able to read and remove what root has written.
        chown = ["chown", "-h", f"{os.geteuid()}:{os.getegid()}"]
        subprocess.run(["sudo", "-n", *chown, "-R", str(results)], check=False)
        if os.path.isdir(home := os.environ.get("HOME", "")) and os.stat(home).st_uid == os.geteuid():
            written = ["-xdev", "-uid", "0", "-cnewer", str(begun)]
            subprocess.run(["sudo", "-n", "find", f"{home}/", *written, "-exec", *chown, "{}", "+"], check=False)
    if files["summary"].exists():
        with open(os.environ["GITHUB_STEP_SUMMARY"], "ab") as summary:
            summary.write(files["summary"].read_bytes())
    verdict = {0: "passed", 1: "failed", 3: "inconclusive"}.get(code, "error")
    append_to_runner_file("GITHUB_OUTPUT", f"verdict={verdict}")
    if code:
        problem = {"failed": "has failed", "inconclusive": "is inconclusive"}.get(verdict, "could not run")
        raise StepError(f"the check {problem}; the job's summary says why")


def find_helm_files() -> dict[str, str]:
    """Return the variables with which root's Helm knows the job's `helm repo add` and `helm registry login`."""
    if not shutil.which("helm"):
        return {}
    found = {
        name: subprocess.run(["helm", "env", name], capture_output=True, text=True, check=False)
        for name in HELM_VARIABLES
    }
    return {name: each.stdout.strip() for name, each in found.items() if os.path.exists(each.stdout.strip())}


def main() -> None:
    """Install Argosy and start the cluster, or run the check. Raises StepError on error."""
    flags, name, kubectl = up_flags(), get_cluster_name(), kubectl_version()
    check = check_flags()
    get_boolean_input("ignore_failed_clean")
    if get_input("strict_version").lower() == "false":
        os.environ["ARGOSY_STRICT_VERSION"] = "0"
    is_install_only, argosy = get_boolean_input("install_only"), install()
    install_kind(argosy.parent)
    for each in filter(get_input, INPUTS_WITHOUT_EFFECT):
        print(f"Note: {each} has no effect: {INPUTS_WITHOUT_EFFECT[each]}.")
    if kind_version() and not (get_input("node_image") or get_input("kubernetes_version")):
        print("Note: kind's version does not select the Kubernetes version; a node image or kubernetes_version does.")
    if kubectl:
        install_kubectl(kubectl, argosy.parent)
    if check is not None:
        run_check(argosy, check)
    if is_install_only or check is not None:
        return
    there = subprocess.run([argosy, "clusters", "-o", "name"], capture_output=True, text=True, check=False)
    if name in there.stdout.splitlines():
        raise StepError(f"cluster {name!r} already exists, and this job would remove it: choose another cluster_name")
    append_to_runner_file("GITHUB_STATE", "started=true")
    if os.environ.get(NETWORK_VARIABLE, "") not in ("", "kind"):
        print(f"::warning::{NETWORK_VARIABLE} is ignored, because clusters share the network kind")
    start_cluster(argosy, "up", *cluster_flags(), *flags)
    export = (argosy.with_name("kind"), "export", "kubeconfig", "--adopt")
    run(*export, *cluster_flags(), problem="kind's context cannot be added")
    append_to_runner_file("GITHUB_OUTPUT", f"context=kind-{name}")
    if get_boolean_input("registry"):
        publish_registry()


def post() -> None:
    """Print the logs if the job failed, then remove the cluster. Raises StepError if removal fails."""
    if not os.environ.get("STATE_started"):  # noqa: SIM112  # as the runner spells it
        return
    argosy = install_dir() / "bin" / "argosy"
    try:
        if get_input("job_status") != "success":
            folder = install_dir() / f"logs-{secrets.token_hex(4)}"
            subprocess.run([argosy, "export", "logs", folder, cluster_flags()[0]], check=False)
            print_log_tails(folder)
    finally:
        if get_boolean_input("registry"):
            set_registry_host(is_present=False)
        try:
            run(argosy, "down", *cluster_flags(), problem="the cluster cannot be removed")
        except StepError:
            if not get_boolean_input("ignore_failed_clean"):
                raise


def print_log_tails(folder: Path) -> None:
    """Print the end of each log file in `folder` to the GitHub Actions job's log.

    This runs in the action's cleanup step, after which no step can upload the files as artifacts.
    """
    files = [file for file in folder.rglob("*") if file.is_file() and file.stat().st_size]
    files = [file for file in files if file.suffix not in (".yaml", ".json")]  # the tail of an object dump is useless
    files.sort(key=lambda file: (file.relative_to(folder).parts[0] == "processes", file))
    for file in files[:MAX_LOG_FILES]:
        with open(file, "rb") as opened:
            opened.seek(max(0, file.stat().st_size - MAX_LOG_BYTES))
            lines = opened.read().decode(errors="replace").splitlines()[-MAX_LOG_LINES:]
        resume = secrets.token_hex(16)  # the runner must not treat pod output as workflow commands
        title = escape_command_data(str(file.relative_to(folder)))
        print(f"::group::{title}", f"::stop-commands::{resume}", *lines, f"::{resume}::", "::endgroup::", sep="\n")
    if len(files) > MAX_LOG_FILES:
        print(f"{len(files) - MAX_LOG_FILES} more files are in {folder}.")


def escape_command_data(text: str) -> str:
    """Escape text for use as the data of a workflow command."""
    return text.replace("%", "%25").replace("\r", "%0D").replace("\n", "%0A")


if __name__ == "__main__":
    try:
        {"main": main, "post": post}[sys.argv[1]]()
    except StepError as failure:
        print(f"::error::{escape_command_data(str(failure))}")
        sys.exit(1)
