"""The one YAML reader and writer. Both follow kubectl (sigs.k8s.io/yaml), whose scalars differ from PyYAML's."""

from argosy.yaml_io.builder import MAX_DEPTH, Duplicate, Parsed, Position
from argosy.yaml_io.errors import YamlError
from argosy.yaml_io.kubeconfig import load_kubeconfig
from argosy.yaml_io.reader import decode, first, load, parse
from argosy.yaml_io.writer import dump

__all__ = [
    "MAX_DEPTH",
    "Duplicate",
    "Parsed",
    "Position",
    "YamlError",
    "decode",
    "dump",
    "first",
    "load",
    "load_kubeconfig",
    "parse",
]
