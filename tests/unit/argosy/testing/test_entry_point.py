"""The plugin works when a new pytest process loads it through its entry point, as it does in users' projects."""

import subprocess
import sys
from pathlib import Path

TEST = """
def test_options(pytestconfig):
    assert pytestconfig.getoption("argosy_cluster_name") == "mine"
    assert pytestconfig.getoption("argosy_keep_cluster")
"""


def test_the_short_option_names_are_accepted(tmp_path: Path) -> None:
    (tmp_path / "test_mine.py").write_text(TEST)
    command = [sys.executable, "-m", "pytest", "-q", "--cluster-name=mine", "--keep-cluster"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
