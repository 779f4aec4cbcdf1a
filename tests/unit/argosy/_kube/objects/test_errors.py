"""Test API error messages and the detection of duplicate values."""

from argosy._kube.objects import errors


def test_repeated_returns_the_indexes_of_duplicates():
    assert errors.repeated(["a", "b", "a", "c", "b", "a"]) == {2, 4, 5}


def test_messages_of_failures() -> None:
    error = errors.invalid(
        "apps", "Deployment", "d", [errors.required("spec.a"), errors.invalid_value("spec.b", None, "bad")]
    )
    assert error.message == (
        'Deployment.apps "d" is invalid: [spec.a: Required value, spec.b: Invalid value: null: bad]'
    )
    assert [cause["reason"] for cause in error.status["details"]["causes"]] == [
        "FieldValueRequired",
        "FieldValueInvalid",
    ]
    assert str(errors.not_supported("x", "q", ["b", "a"])) == 'x: Unsupported value: "q": supported values: "b", "a"'
