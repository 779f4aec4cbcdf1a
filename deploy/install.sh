#!/usr/bin/env bash
# Installs what a make target needs, with the versions in requirements.lock. This is quick if nothing is missing.
# The argument is one of these purposes, and each includes the Python packages of those before it:
#
#   uv      only the virtual environment and its installer
#   run     the Python and system packages for clusters
#   check   the Python packages for the static checks
#   test    the Python packages for `make test`, and as root the system packages for clusters
#   unit    the Python packages for all unit tests
#   all     all Python packages, Helm 4 and 3, and as root the system packages for all tests
set -euo pipefail
cd "$(dirname "$0")/.."
purpose=${1:-all}
version=$(cat .python-version)
python=${PYTHON:-python$version}
lock=requirements.lock

create_environment() {
  if [ ! -x .venv/bin/pip ] || [ ! -d ".venv/lib/python$version" ]; then
    if ! "$python" -c 'import ensurepip' 2>/dev/null; then
      echo "Argosy needs Python $version with its venv module, and $python is not that. Install it, or set PYTHON." >&2
      exit 1
    fi
    echo "== Creating a virtual environment in .venv"
    # A version manager may link to the interpreter from a home directory, which the tests' other users cannot enter.
    "$("$python" -c 'import os, sys; print(os.path.realpath(sys.executable))')" -m venv --clear .venv
  fi
  # uv needs about 30 s of CPU time for all packages, and pip two minutes.
  [ -x .venv/bin/uv ] || .venv/bin/pip install --quiet --disable-pip-version-check --constraint $lock uv
}

# Installs one of the extras in pyproject.toml. Further arguments are the extras that include it.
install_extra() {
  local inputs extra
  inputs=$(cat .python-version pyproject.toml $lock | cksum)
  for extra in "$@"; do
    [ "$(cat ".venv/.installed-$extra" 2>/dev/null)" = "$inputs" ] && return
  done
  create_environment
  echo "== Installing Python packages into .venv (30 s to 2 min)"
  # This may change the versions that another extra was installed with.
  rm -f .venv/.installed-*
  .venv/bin/uv pip install --python .venv/bin/python --compile-bytecode \
    --constraints $lock --build-constraints $lock -e ".[$1]" || {
    echo "The installation failed. If you changed a requirement in pyproject.toml, run 'make lock'." >&2
    exit 1
  }
  # An editable installation does not compile the sources.
  .venv/bin/python -m compileall -q argosy control_plane deploy etcd node_agent
  echo "$inputs" >".venv/.installed-$1"
}

# The arguments are further flags of `argosy setup`.
install_system_packages() {
  if [ "$(id -u)" -eq 0 ]; then
    .venv/bin/argosy setup --yes "$@"
  else
    echo "== System packages are not installed without root. To list them: .venv/bin/argosy setup --dry-run $*"
  fi
}

case $purpose in
  uv) create_environment ;;
  run)
    install_extra cluster check test unit dev
    .venv/bin/argosy setup --yes
    ;;
  check) install_extra check test unit dev ;;
  unit) install_extra unit dev ;;
  test)
    install_extra test unit dev
    install_system_packages
    ;;
  all)
    install_extra dev
    .venv/bin/python tests/tools/helm.py
    install_system_packages --tests
    ;;
  *)
    echo "Unknown purpose '$purpose': use uv, run, check, test, unit or all." >&2
    exit 2
    ;;
esac
