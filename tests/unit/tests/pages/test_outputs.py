"""Test which differences between documented and actual command output are tolerated."""

import pytest

from tests.pages.outputs import first_missing_line
from tests.pages.reader import normalize_output

PODS = """\
NAME                   READY   STATUS    RESTARTS   AGE   IP           NODE
web-7d9c5b8f64-x2k4q   1/1     Running   0          12m   10.244.1.5   node-1
web-7d9c5b8f64-bm7zt   0/1     Pending   0          3s    <none>       <none>
"""
ANOTHER_RUN = """\
NAME                  READY   STATUS    RESTARTS   AGE    IP            NODE
other                 2/2     Running   0          1s     10.244.3.3    node-3
web-5c6f7b9d4-bbbbb   0/1     Pending   0          2m1s   <none>        <none>
web-5c6f7b9d4-zzzzz   1/1     Running   0          9s     10.244.2.17   node-2
"""


def test_table_from_another_run_matches() -> None:
    assert first_missing_line(PODS.splitlines(), ANOTHER_RUN) is None


@pytest.mark.parametrize(
    ("right", "wrong"),
    [
        ("1/1", "0/1"), ("Pending", "Running"), ("Running   0          9s", "Running   1          9s"),
        ("10.244.2.17", "<none>"), ("node-2", "<none>"), ("web-", "api-"), ("READY", "STEADY"), ("9s", "<unknown>"),
    ],
)  # fmt: skip
def test_table_with_different_content_does_not_match(right: str, wrong: str) -> None:
    assert first_missing_line(PODS.splitlines(), ANOTHER_RUN.replace(right, wrong))


def test_each_expected_row_needs_its_own_match() -> None:
    head, row, _ = PODS.splitlines()
    assert first_missing_line([head, row, row], ANOTHER_RUN) == row


@pytest.mark.parametrize(
    ("shown", "printed"),
    [
        ("at 2026-01-02T03:04:05Z", "at 2027-11-12T13:14:15.123Z"),
        ("Fri Jan  2 03:04:05 UTC 2026", "Sat Dec 26 13:14:15 UTC 2027"),
        ("pvc-0a1b2c3d-0a1b-4c2d-8e3f-0a1b2c3d4e5f", "pvc-11111111-2222-4333-8444-555555555555"),
        ("sha256:0a1b2c3d4e5f", "sha256:123456789012"),
        ("web-7d9c5b8f64 scaled", "web-5c6f7b9d4 scaled"),
        ("80:31234/TCP at http://10.1.2.3:80", "80:30007/TCP at http://10.200.0.14:80"),
        ("pid 7, term=2, revision 31", "pid 4711, term=13, revision 2000"),
        ("1 (5m ago), 3s (x2 over 1m2s)", "1 (7s ago), 10m (x2 over 12m)"),
        ("Warning  0s  no", "Warning  1s (x3 over 9s)  no"),
        ("https://127.0.0.1:6443 at 18:39:17,705", "https://127.0.0.1:6447 at 01:02:03,004"),
        ("324  created  /registry/a", "1020  created  /registry/a"),
        ("up after 5.1 s, has 900 KiB", "up after 12 s, has 1.5 MiB"),
        ('pod "a" deleted from default namespace', 'pod "a" deleted'),
        ('pod "a" deleted', 'pod "a" deleted from default namespace'),
        ("Waiting for 1 pods to be ready...\ndone", "done"),
        ("a\n…\nd", "a\nb\nc\nd"),
        ("NAME…AGE\nweb…Running…", "NAME   READY  AGE\nother x\nweb-1  1/1 Running 5s\n"),
    ],
)
def test_variable_output_is_tolerated(shown: str, printed: str) -> None:
    assert first_missing_line(shown.split("\n"), printed) is None


@pytest.mark.parametrize(
    ("shown", "printed"),
    [
        ("400m 0", "200m 0"), ("64Mi", "32Mi"), ("Ready", "NotReady"), ("red", "red red"), ("a\nb", "b\na"),
        ("started\nstarted", "started"), ("db-0", "db-1"), ("10.96.0.1", "10.96.0.2"), ("REVISION: 2", "REVISION: 3"),
        ("localhost:5001", "localhost:5000"), ("web…Running", "web-1 Pending"), ("api:v2.2.0", "api:v2.1.0"),
    ],
)  # fmt: skip
def test_significant_differences_do_not_match(shown: str, printed: str) -> None:
    assert first_missing_line(shown.split("\n"), printed)


@pytest.mark.parametrize("printed", ["node-2 heals after 2 s.", "node-1 heals after 3 s."])
def test_values_named_in_the_command_must_match(printed: str) -> None:
    assert first_missing_line(["node-1 heals after 2 s."], printed, "argosy chaos status") is None
    assert first_missing_line(["node-1 heals after 2 s."], printed, "argosy chaos kill node-1 --for 2s")


def test_tolerance_patterns_relax_groups_or_whole_lines() -> None:
    leeway = [r"cpu: (\d+)%", "^perhaps"]
    assert first_missing_line(["cpu: 7%/60%", "perhaps this"], "cpu: 212%/60%", leeway=leeway) is None
    assert first_missing_line(["cpu: 7%/60%"], "cpu: 7%/50%", leeway=leeway)


def test_cluster_name_and_directory_are_normalized() -> None:
    printed = "'test-1' in /tmp/x/a; context argosy-test-1, argosy-copy; `argosy down --name test-1`"
    assert (
        normalize_output(printed, "test-1", "/tmp/x")
        == "'argosy' in /root/a; context argosy, argosy-copy; `argosy down`"
    )
