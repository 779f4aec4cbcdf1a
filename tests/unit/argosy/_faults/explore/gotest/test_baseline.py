import pytest

from argosy._faults.explore.gotest.baseline import find_obstacle
from argosy._faults.explore.gotest.packages import CONTROLLER_RUNTIME, ENVTEST, GINKGO_V1, Module, Package, Suite


def build_suite(*imports: str, is_tagged: bool = False) -> Suite:
    package = Package("a", module=Module("a"), test_imports=list(imports))
    package.ignored_go_files, package.test_go_files = (["a_test.go"], []) if is_tagged else ([], ["a_test.go"])
    return Suite(package, {path: Package(path) for path in imports}, is_named=False)


@pytest.mark.parametrize(
    ("suite", "reason", "is_ordinary"),
    [
        (build_suite(), "has no manager", True),
        (build_suite(is_tagged=True), "Build constraints exclude tests", True),
        (build_suite(CONTROLLER_RUNTIME), "does not use envtest", True),
        (build_suite(CONTROLLER_RUNTIME, ENVTEST, GINKGO_V1), "uses Ginkgo v1", False),
    ],
)
def test_a_package_that_cannot_be_tested_says_why(suite: Suite, reason: str, is_ordinary: bool) -> None:
    good = build_suite(CONTROLLER_RUNTIME, ENVTEST)
    assert find_obstacle(good, [good, suite]) is None
    obstacle = find_obstacle(suite, [good, suite])
    assert obstacle and reason in obstacle.doubt.reason
    assert obstacle.is_ordinary == is_ordinary
