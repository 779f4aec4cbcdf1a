"""Test that CEL never truncates a string at a NUL character: it sees the whole string or fails."""

import pytest

from argosy._kube.cel.environment import Environment
from argosy._kube.cel.error_messages import CelError

ENVIRONMENT = Environment({"self": "dyn"})
VALUES = {"self": {"a": ["x\0evil"]}}


@pytest.mark.parametrize("it", ["self.a[0]", "self.a.max()"])
@pytest.mark.parametrize("rule", ["{}.contains('evil')", "{} != 'x'", "!{}.matches('^x$')", "size({}) == 6"])
def test_expression_sees_characters_after_a_nul(it: str, rule: str) -> None:
    expression = ENVIRONMENT.compile(rule.format(it))
    assert expression.evaluate(VALUES) is True
    assert expression.evaluate(ENVIRONMENT.bind_variables(VALUES)) is True


@pytest.mark.parametrize(("text", "value"), [("'k' in self", {"k\0": 1}), ("self.find('x.*') == 'x'", "x\0y")])
def test_unsupported_use_of_nul_strings_raises_an_error(text: str, value: object) -> None:
    with pytest.raises(CelError, match="with a NUL character is not supported"):
        ENVIRONMENT.compile(text).evaluate({"self": value})
