import re
from pathlib import Path

from argosy._faults.explore.gotest.runner import build_filters, prepare_environment
from argosy._faults.explore.gotest.transcript import Name
from argosy._faults.explore.settings import Settings


def test_filters_match_exactly_their_tests() -> None:
    run, skip, focus = build_filters([Name("TestAPIs", "a (b+) [c]")], [Name("TestA/x|y.z")], "My Suite")
    assert (run, skip) == ("-test.run=^TestAPIs$", r"-test.skip=^TestA$/^x\|y\.z$")
    texts = ["My Suite a  (b+) [c]", "My Suite not a (b+) [c]", "My Suite a (b+) [c] too", "My Suite a bb c"]
    assert [text for text in texts if re.search(focus.removeprefix("-ginkgo.focus="), text)] == texts[:1]


def test_a_suite_cannot_find_the_users_cluster(tmp_path: Path) -> None:
    for name in ("user/.kube", "user/go", "work"):
        (tmp_path / name).mkdir(parents=True)
    inherited = {"HOME": str(tmp_path / "user"), "KUBECONFIG": "a", "USE_EXISTING_CLUSTER": "true", "OWN": "b"}
    environment = prepare_environment(tmp_path / "work", Settings(actions=[]), inherited)
    assert environment.keys() & inherited.keys() == {"HOME", "OWN"}
    assert [path.name for path in Path(environment["HOME"]).iterdir()] == ["go"]
