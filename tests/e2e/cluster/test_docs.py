"""What docs/ tells to type works as written: the console blocks of each page are typed, in order, on a cluster.

How to write a block:

- Lines that begin with `$ ` are commands, each for a shell of its own. The lines after one are what it prints, pasted
  from a run on a cluster named `argosy`. A line of just `…` stands where a long output is cut.
- A command is repeated until it prints that, because a cluster takes its time. One that shows nothing must succeed.
  Lines are compared whole and in order, the rows of a table in any; other lines may come between.
- Ages, times, durations, sizes, generated names, hashes, uids, addresses, high ports, pids, revisions, the widths of
  columns, and which node or store member it is may differ (tests/pages/outputs.py), unless the command names them.
  All else is held: `2/2`, `Running`, `64Mi`, a count, a message. What more may differ goes to tests/pages/leeway.py.
- Example files are `examples/web.yaml`: a page begins with "`argosy examples examples` copies the files that are used
  here", and the test types in a folder where that was done.
- A block that begins with ```console kubectl 1.NN is typed where there is such a kubectl, or a newer one.

To get outputs, write a draft: nothing after a command, or what to wait for with `…` for any text (`web…2/2…`). Then

    PASTE=1 .venv/bin/pytest tests/e2e/cluster/test_docs.py -k PAGE

puts what was printed in the place of each draft. Read it, and cut what other tests have caused or no reader needs.
"""

from __future__ import annotations

from pathlib import Path

import pytest

from argosy.testing import Cluster
from tests.pages.blocks import all_pages
from tests.pages.reader import reader_environment, run_page
from tests.root import ROOT

SCALE_PAGE = ROOT / "docs/guides/testing/scale.md"
"""This page runs on its own cluster in `test_scale.py`."""
IPV6_PAGE = ROOT / "docs/kubernetes/ipv6.md"
"""This page runs on its own cluster in `test_ipv6.py`."""
SIMULATE_PAGE = ROOT / "docs/guides/testing/simulate.md"
"""This page needs no cluster, and runs in tests/unit/test_simulate_page.py."""
PAGES = [page for page in all_pages() if page not in (SCALE_PAGE, IPV6_PAGE, SIMULATE_PAGE)]
PAGES_WITH_FAULTS = ("faults", "tour")
"""These pages also need three etcd members."""


@pytest.fixture(scope="module")
def typed(cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> dict[str, str]:
    return reader_environment(cluster, tmp_path_factory.mktemp("reader"))


@pytest.mark.parametrize(
    "page",
    [
        pytest.param(page, id=page.stem, marks=[pytest.mark.apart] * (page.stem in PAGES_WITH_FAULTS))
        for page in PAGES
    ],
)
def test_commands_work_as_written(
    cluster: Cluster, typed: dict[str, str], page: Path, request: pytest.FixtureRequest
) -> None:
    if page.stem == "recordings":
        request.getfixturevalue("unrecorded")
    try:
        run_page(cluster, typed, page)
    finally:
        if page.stem in (*PAGES_WITH_FAULTS, "pod-faults"):
            cluster.chaos.heal()
