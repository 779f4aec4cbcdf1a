# The commands a newcomer types. CI runs `make test`, to the letter.
# Debian's own: the one that its python3-venv serves, and what the project runs on elsewhere.
PYTHON ?= /usr/bin/python3
VENV := .venv
BIN := $(VENV)/bin

.PHONY: up down test test-host test-versions check lint types imports unit soak proto docs page picture bench spike deps clean

# What tests need; `up` and `down` need less.
deps:
	@PYTHON=$(PYTHON) deploy/install.sh test

# Of another name: make up NAME=mine, make down NAME=mine.
NAME ?= $(or $(ARGOSY_CLUSTER),argosy)

up:
	@PYTHON=$(PYTHON) deploy/install.sh run
	$(BIN)/argosy up --name $(NAME) --demo

down:
	@PYTHON=$(PYTHON) deploy/install.sh run
	$(BIN)/argosy down --name $(NAME)

# `make check` and every test, side by side.
test: deps
	$(BIN)/python -m tests

# Argosy in an emulated Debian 13 with systemd, AppArmor, Docker and ufw: docs/internals/testing.md.
# Some of its tests: make test-host FILE=tests/host/test_join.py
HOST_PACKAGES := qemu-system-x86 mmdebstrap debian-archive-keyring e2fsprogs openssh-client
test-host: deps
	@apt-get update -qq
	@DEBIAN_FRONTEND=noninteractive apt-get install -qq --no-install-recommends $(HOST_PACKAGES)
	$(BIN)/pytest -vv --durations=0 --durations-min=1 $(or $(FILE),tests/host)

# The lowest and the newest library versions that pyproject.toml allows. The newest on another Python:
# make test-versions NEWEST_PYTHON=python3.14
test-versions: deps
	$(BIN)/python -m tests.versions $(if $(NEWEST_PYTHON),--newest-python $(NEWEST_PYTHON))

check: deps lint types imports

lint:
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .

types:
	$(BIN)/mypy

imports:
	$(BIN)/lint-imports

# The unit tests, or some: make unit FILE=tests/unit/etcd, make unit FILE="tests/unit/control_plane/dns -k zone"
unit: deps
	$(BIN)/pytest $(or $(FILE),tests/unit)

# What `make test` has no time for. It plays two seeds of the simulation that have every kind of fault, and one of
# them once more with another hash seed, which must give the same run: here are all, and the first ten once more. It
# tries 25 random cases of each property, a hundred broken definitions, and one or a few seeds of the store's own
# simulation, of a leader's transfer and of rollouts that are disturbed: here are thousands and hundreds. It types an
# everyday life into the oldest kubectl, and the pages of docs/ into the newest: here the former into every one that
# this machine has. End-to-end tests marked `soak` repeat or vary others: load that pods and nodes follow, all in one;
# which node group grows, and groups that are served by externalgrpc; a spike through that, and a spot machine's end;
# an external etcd without TLS; stored formats after the oldest; wheels that pip builds; many kills and power cuts of
# the store, what its clients see under many faults, a member with an empty folder, and one whose disk lies; a machine
# that joins again; `up` after whatever ends a cluster, and with a process that cannot run; each process killed by
# itself, where here all of a kind die at once; one that keeps dying; CronJobs over several minutes; an API server
# that is away for one; a rollout of the demo that is undone; a DaemonSet on a node that joins and leaves; a database
# that shrinks and grows; the pages of two more faulty operators; and the SDK's examples once more. Other seeds: make
# soak SEEDS=1000-3000
SEEDS ?= 0-999
soak: deps
	SOAK=1 $(BIN)/pytest tests/unit --timeout=3600 -m "hypothesis or seeds or soak"
	SOAK=1 $(BIN)/pytest tests/e2e/api/test_kubectl.py tests/e2e/faults/test_network.py
	SOAK=1 $(BIN)/pytest tests/e2e -m soak
	$(BIN)/python -m tests.sim --seeds $(SEEDS) --replays 10

# Prints figures beside those of the peers; nothing fails for being slow.
bench: deps
	$(BIN)/python -m tests.bench

# Load comes and goes; pods and nodes follow, in three ways. Prints timelines and their lag, writes spike-*.svg.
spike: deps
	$(BIN)/python -m tests.spike

# docs/reference/cli.md, from the commands.
docs: deps
	$(BIN)/python deploy/tools/commands.py
	$(BIN)/python -m argosy.deploy.config.reference docs/reference/configuration.md

# argosy/ui/built/, from argosy/ui/web/. This alone needs Node.js.
page:
	cd argosy/ui/web && npm ci --ignore-scripts --no-audit --no-fund && npm run build

# docs/page.png, the picture in README, from a test that fails on a real cluster.
picture: deps
	$(BIN)/python -m tests.page.picture docs/page.png

proto: deps
	$(BIN)/python deploy/tools/protos.py

clean:
	rm -rf $(VENV) .mypy_cache .ruff_cache .pytest_cache
