"""The one YAML reader and writer. Both follow kubectl (sigs.k8s.io/yaml), whose scalars differ from PyYAML's."""

from argosy._base.yaml_io.builder import MAX_DEPTH, DuplicateKey, ParsedDocument, Position
from argosy._base.yaml_io.errors import YamlError
from argosy._base.yaml_io.kubeconfig import load_kubeconfig
from argosy._base.yaml_io.reader import decode_text, load, load_first, parse_documents
from argosy._base.yaml_io.writer import dump

__all__ = [
    "MAX_DEPTH",
    "DuplicateKey",
    "ParsedDocument",
    "Position",
    "YamlError",
    "decode_text",
    "dump",
    "load",
    "load_first",
    "load_kubeconfig",
    "parse_documents",
]
