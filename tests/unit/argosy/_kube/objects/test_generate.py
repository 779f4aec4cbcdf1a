"""Test generated names and template hashes."""

from argosy._base.host import SeededRng
from argosy._kube.objects import generate, names


def test_generated_names() -> None:
    rng = SeededRng(1)
    name = generate.generate_name("x" * 80, rng)
    assert len(name) == 63
    assert set(name[-5:]) <= set(generate.SAFE_ALPHABET)
    assert generate.generate_name("a-", rng) != generate.generate_name("a-", rng)


def test_a_name_that_is_too_long_for_its_hash_is_cut() -> None:
    assert generate.name_with_hash("web", "5d4f") == "web-5d4f"
    assert generate.name_with_hash("a" * 248, "5d4f") == "a" * 248 + "-5d4f"
    for base in ("a" * 253, "a" * 247 + ".b" + "c" * 4):
        cut = generate.name_with_hash(base, "5d4f")
        assert names.check_dns_subdomain(cut) == [] and cut.endswith("a-5d4f")


def test_hashes_follow_content_and_collisions() -> None:
    one = {"spec": {"a": 1, "b": [1, 2]}}
    assert generate.template_hash(one) == generate.template_hash({"spec": {"b": [1, 2], "a": 1}})
    assert generate.template_hash(one) != generate.template_hash({"spec": {"a": 2, "b": [1, 2]}})
    assert generate.template_hash(one) != generate.template_hash(one, 1)
    assert names.check_label_value(generate.template_hash(one)) == []
