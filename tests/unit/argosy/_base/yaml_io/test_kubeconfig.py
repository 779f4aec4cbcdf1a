"""A kubeconfig in JSON reads as the same one in YAML does."""

import pytest

from argosy._base import yaml_io

AS_YAML = "current-context: a\ncurrent-context: y\nclusters:\n- name: 1e3\n  cluster: {disable-compression: true}\n"
AS_JSON = """{"current-context": "a", "current-context": "y",
"clusters": [{"name": "1e3", "cluster": {"disable-compression": true}}]}"""


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize("text", [AS_YAML, AS_JSON], ids=["yaml", "json"])
def test_names_keep_their_spelling(text, encoding):
    assert yaml_io.load_kubeconfig(text.encode(encoding)) == {
        "current-context": "y",
        "clusters": [{"name": "1e3", "cluster": {"disable-compression": True}}],
    }
