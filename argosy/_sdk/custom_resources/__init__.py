"""Custom resources as Python classes. One declaration gives both the type and the CustomResourceDefinition."""

from argosy._sdk.custom_resources.condition import Condition
from argosy._sdk.custom_resources.markers import Column, Field, Rule, Scale
from argosy._sdk.custom_resources.model import Model
from argosy._sdk.custom_resources.resource import CustomResource, crds

__all__ = ["Column", "Condition", "CustomResource", "Field", "Model", "Rule", "Scale", "crds"]
