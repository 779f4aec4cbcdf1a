"""The generated Python API reference is current and documents every public name."""

import pytest

from argosy.deploy.tools import python_api


def test_the_reference_is_current() -> None:
    assert python_api.OUTPUT_PATH.read_text(encoding="utf-8") == python_api.render_page(), "run `make docs`"


@pytest.mark.parametrize("module", python_api.PUBLIC_MODULES)
def test_every_public_name_and_method_has_a_docstring(module: str) -> None:
    entries = list(python_api.public_entries(module))
    assert entries
    assert [entry.name for entry in entries if not entry.docstring and not entry.is_field] == []
