# The hooks use the tools that `make check` installs into .venv, so their versions are those of requirements.lock.
default_install_hook_types: [pre-commit, pre-push]
default_stages: [pre-commit]
repos:
  - repo: local
    hooks:
      - id: ruff-check
        name: ruff check
        entry: .venv/bin/ruff check --fix --force-exclude
        language: system
        types_or: [python, pyi]
      - id: ruff-format
        name: ruff format
        entry: .venv/bin/ruff format --force-exclude
        language: system
        types_or: [python, pyi, markdown]
      - id: lock
        name: make lock
        entry: make --silent lock
        language: system
        files: ^(pyproject\.toml|requirements\.lock)$
        pass_filenames: false
      - id: check
        name: make check
        entry: make check
        language: system
        stages: [pre-push]
        pass_filenames: false
