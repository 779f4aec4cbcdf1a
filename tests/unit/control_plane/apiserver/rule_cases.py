"""Helpers that add CEL rules to a schema and validate values against it."""

from __future__ import annotations

from argosy.control_plane.apiserver.pipeline.crd.rule_evaluator import Evaluator
from argosy.control_plane.apiserver.types.schema.structural.structure import parse


def judged(schema, value, old=None):
    return [f"{error.field}: {error.message}" for error in Evaluator(parse(schema)).validate(value, old)]


def ruled(schema, *rules, **properties):
    return {
        **schema,
        "properties": {**schema.get("properties", {}), **properties},
        "x-kubernetes-validations": [rule if isinstance(rule, dict) else {"rule": rule} for rule in rules],
    }
