"""Test parsing valid and invalid field selectors."""

import pytest

from argosy._kube.objects import field_selectors
from argosy._kube.objects.field_selectors import FieldSelectorError

POD = {"metadata": {"name": "p", "namespace": "n"}, "spec": {"nodeName": "a,b=c\\"}}


GETTERS = {"spec.nodeName": lambda obj: str(obj["spec"]["nodeName"])}


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("", True), ("metadata.name=p", True), ("metadata.name==p,metadata.namespace!=m", True),
        ("metadata.name!=p", False), (r"spec.nodeName=a\,b\=c\\", True), ("spec.nodeName!=", True),
    ],
)  # fmt: skip
def test_field_selectors(text: str, expected: bool) -> None:
    assert field_selectors.parse(text).build_matcher(GETTERS)(POD) is expected
    assert str(field_selectors.parse(str(field_selectors.parse(text)))) == str(field_selectors.parse(text))


def test_field_selector_errors() -> None:
    with pytest.raises(FieldSelectorError, match=r"field label not supported: spec\.colour"):
        field_selectors.parse("spec.colour=red").build_matcher(GETTERS)
    for text in ("a", "a in (b)", "a=b=c", "a=b\\", "a=\\n"):
        with pytest.raises(FieldSelectorError):
            field_selectors.parse(text)
    assert field_selectors.parse("metadata.name=x,spec.nodeName!=y").required_value("metadata.name") == "x"
    assert field_selectors.parse("spec.nodeName!=y").required_value("spec.nodeName") is None
