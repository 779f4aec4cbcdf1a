# `make help` lists the targets: it prints the text after each "##". CI runs `make test test-slow`.
# Clusters cannot use Python 3.15 yet, because cel-expr-python and orjson have no builds for it.
PYTHON_VERSION := $(shell cat .python-version)
PYTHON ?= python$(PYTHON_VERSION)
VENV := .venv
BIN := $(VENV)/bin

.PHONY: help up down quick test test-slow release-check test-host test-versions check lint types imports unit soak soak-shards proto docs site page picture exam bench spike clean
.PHONY: deps deps-check deps-test deps-unit lock

deps: ## Install everything that the tests need (the default target).
	@PYTHON=$(PYTHON) deploy/install.sh all

deps-check deps-test deps-unit:
	@PYTHON=$(PYTHON) deploy/install.sh $(@:deps-%=%)

# Pinned versions stay if pyproject.toml allows them. For newer ones: make lock UPGRADE="ruff mypy", or UPGRADE=all.
lock: ## Update requirements.lock. UPGRADE= names packages to upgrade.
	@PYTHON=$(PYTHON) deploy/install.sh uv
	$(BIN)/uv pip compile --quiet pyproject.toml --all-extras --universal --python-version $(PYTHON_VERSION) \
		--annotation-style line --custom-compile-command "make lock" --output-file requirements.lock \
		$(if $(filter all,$(UPGRADE)),--upgrade,$(addprefix --upgrade-package=,$(UPGRADE)))

help: ## List the targets.
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  %-14s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

# To choose the cluster's name: make up NAME=mine, make down NAME=mine.
NAME ?= $(or $(ARGOSY_CLUSTER),argosy)

up: ## Start a cluster with the demo app. NAME= sets its name.
	@PYTHON=$(PYTHON) deploy/install.sh run
	$(BIN)/argosy up --name $(NAME) --demo

down: ## Delete that cluster.
	@PYTHON=$(PYTHON) deploy/install.sh run
	$(BIN)/argosy down --name $(NAME)

# It compares the working tree with main. For the last commit: make quick BASE=HEAD~1. LIMIT=0 lifts the time limit.
quick: deps-unit ## Run `make check` and the tests nearest to your change.
	$(BIN)/python -m tests.runner.quick $(if $(BASE),--base $(BASE)) $(if $(LIMIT),--limit $(LIMIT))

test: deps-test ## Run `make check`, the fast unit tests and a real cluster.
	$(BIN)/python -m tests

test-slow: deps ## Run the other tests, with databases, Chromium and many clusters.
	$(BIN)/python -m tests --slow

# Argosy in a Debian 13 VM with systemd, AppArmor, Docker and ufw: docs/internals/testing.md.
# Some of its tests: make test-host FILE=tests/host/test_join.py
HOST_PACKAGES := qemu-system-x86 mmdebstrap debian-archive-keyring e2fsprogs openssh-client
test-host: deps ## Test in a VM with systemd, AppArmor, Docker and ufw.
	@apt-get update -qq
	@DEBIAN_FRONTEND=noninteractive apt-get install -qq --no-install-recommends $(HOST_PACKAGES)
	$(BIN)/pytest -vv --durations=0 --durations-min=1 $(or $(FILE),tests/host)

# The lowest and the newest library versions that pyproject.toml allows. The newest on another Python:
# make test-versions NEWEST_PYTHON=python3.15
test-versions: deps ## Test with the oldest and newest allowed dependencies.
	$(BIN)/python -m tests.runner.versions $(if $(NEWEST_PYTHON),--newest-python $(NEWEST_PYTHON))

check: deps-check lint types imports ## Run the lint, types and imports targets.

lint: ## Check style and formatting with ruff.
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .

types: ## Check types with mypy.
	$(BIN)/mypy

imports: ## Check the import rules between packages.
	$(BIN)/lint-imports

# Examples: make unit FILE=tests/unit/etcd, make unit FILE="tests/unit/control_plane/dns -k zone"
unit: deps-unit ## Run the unit tests. FILE= selects some of them.
	$(BIN)/pytest $(or $(FILE),tests/unit)

# Runs what `make test test-slow` has no time for: many more simulation seeds and property-test cases, every installed kubectl
# version, and the tests marked `soak`. The seeds change daily. To choose them: make soak SHARD=sim SEEDS=1000-3000
soak: deps ## Run the long tests. SHARD= selects a shard of them.
	$(BIN)/python -m tests.runner.shards $(SHARD) $(if $(SEEDS),--seeds $(SEEDS))

soak-shards: ## List the shards of `make soak`.
	@$(PYTHON) -m tests.runner.shards --list $(if $(SEEDS),--seeds $(SEEDS))

# Run it again to resume after an interruption or a fix. To start over with new seeds: make release-check FRESH=1
release-check: deps ## Sample the long tests before a release; about 90 minutes.
	$(BIN)/python -m tests.runner.release_check $(if $(FRESH),--fresh)

# Run it again to resume. A part of it: make exam ARGS="--app django --sort program". docs/internals/exam.md has more.
exam: deps ## Grade `argosy check` on correct and faulty applications; about an hour.
	$(BIN)/python -m tests.exam $(ARGS)

# Slow results do not fail this target.
bench: deps ## Run the benchmarks and compare with similar tools.
	$(BIN)/python -m tests.bench

# Runs three autoscaling setups, prints their timelines and lag, and writes spike-*.svg.
spike: deps ## Measure how fast autoscaling follows a load spike.
	$(BIN)/python -m tests.spike

docs: deps-check ## Regenerate the reference pages and argosy/typed/.
	$(BIN)/python tests/tools/commands.py
	$(BIN)/python tests/tools/python_api.py
	$(BIN)/python tests/tools/typed_kinds.py
	$(BIN)/python tests/tools/feature_gates.py
	$(BIN)/python -m argosy.deploy.config.reference docs/reference/configuration.md

site: deps-unit ## Build the manual into site/. Broken links are errors.
	$(BIN)/zensical build --clean --strict
	@echo "To read it at http://127.0.0.1:8000, run: $(BIN)/python -m http.server --bind 127.0.0.1 --directory site"

page: ## Build the web UI into argosy/_diagnosis/ui/built/ (needs Node.js).
	cd argosy/_diagnosis/ui/web && npm ci --ignore-scripts --no-audit --no-fund && npm run build

picture: deps ## Retake docs/page.png, the screenshot of the web UI.
	$(BIN)/python -m tests.page.picture docs/page.png

proto: deps ## Regenerate the protobuf code.
	$(BIN)/python tests/tools/protos.py

clean: ## Remove the virtual environment and the tools' caches.
	rm -rf $(VENV) .mypy_cache .ruff_cache .pytest_cache .cache site
