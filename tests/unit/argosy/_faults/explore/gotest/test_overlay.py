import pytest

from argosy._faults.explore.gotest.overlay import NEW_CLIENTS, NEW_MANAGER, redirect_calls

MANAGER = '"sigs.k8s.io/controller-runtime/pkg/manager"'


@pytest.mark.parametrize(
    ("imported", "function"),
    [(f"import {MANAGER}", "manager.New"), (f"import (m {MANAGER})", "m.New"), (f"import . {MANAGER}", "New")],
)
def test_only_calls_of_the_managers_constructor_are_redirected(imported: str, function: str) -> None:
    others = f'other.{function}(); {function}er(); print("{function}()") // {function}()'
    source = f"// The package a.\npackage a\n{imported}\nfunc f() {{ {function}(c, o); {others}\n}}\n"
    lines = redirect_calls(source, [NEW_MANAGER], "x/hook", "v").splitlines()
    assert lines[:2] == ["// The package a.", 'package a; import argosyhook "x/hook"']
    assert lines[3] == f"func f() {{ v0(c, o); {others}"
    assert f"var v0 = {function}" in lines


def test_a_file_that_only_uses_the_managers_types_is_kept() -> None:
    source = f"package a\nimport {MANAGER}\nvar m manager.Manager\n"
    assert redirect_calls(source, [NEW_MANAGER], "x/hook", "v") == source


def test_a_file_with_several_constructors_imports_the_hook_once() -> None:
    imports = f'import (\n{MANAGER}\n"sigs.k8s.io/controller-runtime/pkg/client"\n)'
    source = (
        f"package a\n{imports}\nfunc f() {{ manager.New(c); client.NewWithWatch(c); client.NewDryRunClient(c) }}\n"
    )
    changed = redirect_calls(source, [NEW_MANAGER, *NEW_CLIENTS], "x/hook", "v")
    assert changed.count('"x/hook"') == 1
    assert "func f() { v0(c); v2(c); client.NewDryRunClient(c) }" in changed
    assert "WrapManager(&v0)" in changed and "WrapClient(&v2)" in changed
