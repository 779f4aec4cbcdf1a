"""Times one short scenario of `argosy check -f` with each of its options, at two sizes."""

import json
from collections.abc import Iterator

from tests.bench.bench import Bench
from tests.bench.everyday.check import COLUMNS, FIXED, ORDERS, WRITES, time_check
from tests.bench.table import Table

SIZES = (1, 20)


def _write(bench: Bench, name: str, obj: object) -> str:
    (path := bench.folder / f"{name}.yaml").write_text(json.dumps(obj))
    return str(path)


def _list_cases(bench: Bench, size: int) -> dict[str, list[str]]:
    sources, patches = [], []
    for at in range(size):
        config = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": f"extra-{at}"}}
        sources += ["-f", _write(bench, f"source-{at}", config)]
        metadata = {"name": "api", "labels": {f"extra-{at}": "yes"}}
        patch = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata}
        patches += ["--patch", _write(bench, f"patch-{at}", patch)]
    bases = [_write(bench, f"base-{at}", {"headers": {f"X-Extra-{at}": "yes"}}) for at in range(size)]
    return {
        "further `-f`": sources,
        "`--patch`": patches,
        "`--setup`": ["--setup=true"] * size,
        "requests in each run of `--traffic`": [f"--traffic=curl -sSf http://api/?run=[1-{size}]"],
        "`--skip`": [word for at in range(size) for word in (f"--skip=rollout:other-{at}", "--skip-reason=None.")],
        "files under `extends`": ["--config", _write(bench, f"check-{size}", {"extends": bases})],
        "shards, of which this is the first": [f"--shard=1/{size}"],
        "writes a second with `--eventually`": [*ORDERS, *WRITES, f"--rate={size}"],
    }


def measure(bench: Bench) -> Iterator[Table]:
    table = Table("`argosy check -f --only scale-down:api` of the example (one run)", COLUMNS)
    flags = (*FIXED, "--only=scale-down:api")
    table.add("No option", *time_check(bench, flags))
    for size in SIZES:
        for title, more in _list_cases(bench, size).items():
            table.add(f"{size} × {title}", *time_check(bench, (*flags, *more)))
    yield table
