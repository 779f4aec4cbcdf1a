#!/usr/bin/env bash
# Creates the project's virtual environment and runs `argosy setup`. This is quick if nothing is missing.
# `deploy/install.sh run` installs what clusters need; `deploy/install.sh test` adds what the checks and tests need.
set -euo pipefail
cd "$(dirname "$0")/.."
purpose=${1:-test}
python=${PYTHON:-/usr/bin/python3}
extras=cluster
packages=()
if [ "$purpose" = test ]; then
  extras=cluster,keda,dev,site
  packages=(--tests)
fi

# A `test` installation includes everything that a `run` installation has.
is_installed() {
  for stamp in .venv/.installed-test ".venv/.installed-$purpose"; do
    [ -e "$stamp" ] && [ "$stamp" -nt pyproject.toml ] && return
  done
  return 1
}

if ! is_installed; then
  if [ ! -x .venv/bin/pip ]; then
    if ! "$python" -c 'import ensurepip' 2>/dev/null; then
      echo "== Installing Python's venv module: apt-get install python3-venv"
      if [ "$(id -u)" -ne 0 ]; then
        echo "Installing it needs root: run this with sudo." >&2
        exit 1
      fi
      # Another package manager may hold the lock on the package lists; the install below waits for it.
      apt-get update -q || true
      DEBIAN_FRONTEND=noninteractive apt-get -o DPkg::Lock::Timeout=600 install -q -y --no-install-recommends python3-venv
    fi
    echo "== Creating a virtual environment in .venv"
    "$python" -m venv .venv
  fi
  echo "== Installing Python packages into .venv (30 s to 2 min)"
  # uv needs about 30 s of CPU time for this, and pip two minutes.
  [ -x .venv/bin/uv ] || .venv/bin/pip install --quiet --disable-pip-version-check uv
  .venv/bin/uv pip install --python .venv/bin/python --compile-bytecode -e ".[$extras]"
  # An editable installation neither copies the .pth file nor compiles the sources.
  cp argosy/argosy.pth .venv/lib/python3*/site-packages/
  .venv/bin/python -m compileall -q argosy control_plane deploy etcd node_agent
  touch ".venv/.installed-$purpose"
fi
.venv/bin/argosy setup --yes "${packages[@]}"
