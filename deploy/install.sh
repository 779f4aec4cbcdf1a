#!/usr/bin/env bash
# Makes the project's virtual environment, and has `argosy setup` install what is missing. Quick when nothing is.
# `deploy/install.sh run` brings what clusters need, `deploy/install.sh test` also what the checks and tests need.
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

# What tests need includes what runs.
is_installed() {
  for stamp in .venv/.installed-test ".venv/.installed-$purpose"; do
    [ -e "$stamp" ] && [ "$stamp" -nt pyproject.toml ] && return
  done
  return 1
}

if ! is_installed; then
  if [ ! -x .venv/bin/pip ]; then
    if ! "$python" -c 'import ensurepip' 2>/dev/null; then
      echo "== Python's venv: apt-get install python3-venv"
      if [ "$(id -u)" -ne 0 ]; then
        echo "That needs root: run this with sudo." >&2
        exit 1
      fi
      # Another package manager may hold the lock of the lists; the install then waits for it.
      apt-get update -q || true
      DEBIAN_FRONTEND=noninteractive apt-get -o DPkg::Lock::Timeout=600 install -q -y --no-install-recommends python3-venv
    fi
    echo "== A virtual environment in .venv"
    "$python" -m venv .venv
  fi
  echo "== Python packages into .venv: half a minute to two"
  # uv does in half a minute of processor time what takes pip two.
  [ -x .venv/bin/uv ] || .venv/bin/pip install --quiet --disable-pip-version-check uv
  .venv/bin/uv pip install --python .venv/bin/python --compile-bytecode -e ".[$extras]"
  # An editable installation leaves both out.
  cp argosy/argosy.pth .venv/lib/python3*/site-packages/
  .venv/bin/python -m compileall -q argosy control_plane deploy etcd node_agent
  touch ".venv/.installed-$purpose"
fi
.venv/bin/argosy setup --yes "${packages[@]}"
