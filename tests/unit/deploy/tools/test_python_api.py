"""The generated Python API reference is current and documents every public name."""

import pytest

from argosy.deploy.tools import python_api


def test_the_reference_is_current() -> None:
    assert python_api.PAGE.read_text(encoding="utf-8") == python_api.page(), "run `make docs`"


@pytest.mark.parametrize("module", python_api.MODULES)
def test_every_public_name_and_method_has_a_docstring(module: str) -> None:
    entries = list(python_api.entries(module))
    assert entries
    assert [entry.name for entry in entries if not entry.docstring and not entry.is_field] == []
