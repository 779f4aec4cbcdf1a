"""The MutatingAdmissionPolicy plugin, which applies the matching policies to the object one after another.

Rules and messages follow k8s.io/apiserver `pkg/admission/plugin/policy/{generic/policy_dispatcher.go,mutating}`.
"""

from __future__ import annotations

from typing import Any

from argosy.cel.budget import BudgetExhausted, size
from argosy.cel.environment import CelError
from argosy.control_plane.apiserver.pipeline.admission.chain import Attributes, Operation
from argosy.control_plane.apiserver.pipeline.admission.policies.policy_evaluation import Evaluation
from argosy.control_plane.apiserver.pipeline.admission.policies.policy_plugin import Invocation, PolicyPlugin, ignored
from argosy.control_plane.apiserver.types.cel import patch_types
from argosy.control_plane.apiserver.types.managed_fields.field_set import path_text
from argosy.control_plane.apiserver.types.managed_fields.merge import merge, problems
from argosy.control_plane.apiserver.types.managed_fields.walk import child
from argosy.control_plane.apiserver.types.patch import json_patch
from argosy.control_plane.apiserver.types.patch.errors import reason_of
from argosy.control_plane.apiserver.types.schema.types import Shape, Type
from argosy.kinds.admission.mutating_admission_policy import POLICIES
from argosy.kinds.admission.mutating_admission_policy_binding import BINDINGS
from argosy.objects import errors, meta
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject


class MutatingPolicies(PolicyPlugin):
    name = "MutatingAdmissionPolicy"
    plurals = (POLICIES, BINDINGS)

    async def mutate(self, attributes: Attributes) -> None:
        """Apply the matching policies. Raises ApiError listing the failures that no failurePolicy ignores."""
        if attributes.obj is None or attributes.operation not in (Operation.CREATE, Operation.UPDATE):
            return
        policies = self.policies_for(attributes)
        if not policies:
            return
        state = attributes.reinvocation
        invoked = state.policies
        invoked.begin(attributes.obj, again=state.again)
        faults: list[tuple[str, str]] = []
        for invocation in [each async for each in self.invocations(policies, attributes)]:
            key = _key(invocation)
            if invocation.fault:
                if not ignored(invocation, invocation.fault):
                    faults.append((_failure_text(invocation, invocation.fault), "Forbidden"))
                continue
            if state.again and key not in invoked.due:
                continue
            try:
                changed = await self._apply(invocation, attributes)
            except (CelError, BudgetExhausted) as error:
                if not ignored(invocation, error):
                    faults.append((_failure_text(invocation, str(error)), "Invalid"))
                continue
            if changed:
                # Earlier policies have not seen this change.
                invoked.due = dict(invoked.eligible)
                state.wanted = True
            if invocation.policy.spec.get("reinvocationPolicy") == "IfNeeded":
                invoked.eligible[key] = None
        invoked.end(attributes.obj)
        if faults:
            raise _refusal(attributes, faults)

    async def _apply(self, invocation: Invocation, attributes: Attributes) -> bool:
        """Apply one policy's mutations and return whether the object changed.

        Raises CelError or BudgetExhausted if evaluation fails, and ApiError if the result is not a valid object.
        """
        policy, served = invocation.policy, invocation.served
        changed = False
        for index, mutation in enumerate(policy.spec.get("mutations") or ()):
            values = {**await self.values(attributes, served), "params": invocation.params}
            data = self.expressions.data(values)
            evaluation = Evaluation(self.expressions, policy, data, size(values))
            if not index and not evaluation.meant():
                return False
            shown = values["object"]
            if mutation.get("patchType") == "JSONPatch":
                operations = evaluation.evaluate_mutation(str(mutation["jsonPatch"]["expression"]).strip(), values)
                patched = _apply_patch(shown, patch_types.operations_of(operations))
            else:
                operations = evaluation.evaluate_mutation(
                    str(mutation["applyConfiguration"]["expression"]).strip(), values
                )
                patched = self._merge_apply(shown, patch_types.fields_of(operations))
            try:
                changed = await self.forms.replace(attributes, served, shown, patched, strict=True) or changed
            except ApiError as error:
                raise errors.internal(error.message) from None
        return changed

    def _merge_apply(self, shown: JsonObject, applied: JsonObject) -> JsonObject:
        """Return the object with an apply configuration merged in. Raises CelError if that is invalid."""
        group, _, version = str(shown["apiVersion"]).rpartition("/")
        root = self.forms.type_of(group, version, str(shown["kind"]))
        applied = {**applied, "apiVersion": shown["apiVersion"], "kind": shown["kind"]}
        if found := problems(applied, root):
            text = found[0] if len(found) == 1 else "errors:\n  " + "\n  ".join(found)
            raise CelError(f"error applying patch: failed to convert patch object to typed object: {text}")
        if atomic := _atomics(applied, root, False, ()):
            detail = f"may not mutate atomic arrays, maps or structs: {', '.join(atomic)}"
            raise CelError(f"error applying patch: invalid ApplyConfiguration: {detail}")
        return merge(shown, applied, root)


def _apply_patch(shown: JsonObject, operations: list[JsonObject]) -> JsonObject:
    """Apply a JSON Patch. A failed `test` leaves the object unchanged; other failures raise CelError."""
    try:
        return json_patch.apply(shown, json_patch.parse(operations))
    except ApiError as error:
        text = reason_of(error)
        if text.endswith("test failed"):
            return shown
        raise CelError(f"JSON Patch: {text}") from None


def _atomics(value: Any, wanted: Type, leaf: bool, path: tuple[str, ...]) -> list[str]:
    """Return the paths of atomic lists and maps in an apply configuration. Merging would drop their other entries."""
    found = [path_text(path)] if leaf and isinstance(value, dict | list) and path else []
    if isinstance(value, dict) and wanted.shape in (Shape.STRUCT, Shape.MAP):
        for key, item in value.items():
            below, is_leaf = child(wanted, key)
            found += _atomics(item, below, is_leaf, (*path, f"f:{key}"))
    elif isinstance(value, list) and wanted.element is not None:
        for index, item in enumerate(value):
            found += _atomics(item, wanted.element, wanted.element.leaf, (*path, f"i:{index}"))
    return found


def _key(invocation: Invocation) -> tuple[str, str]:
    binding, params = invocation.binding, invocation.params or {}
    return invocation.policy.name, f"{binding and binding.name} {meta.namespace(params)}/{meta.name(params)}"


def _failure_text(invocation: Invocation, fault: str) -> str:
    name, binding = invocation.policy.name, invocation.binding
    if binding is None:
        return f'policy "{name}" denied request: {fault}'
    return f"policy '{name}' with binding '{binding.name}' denied request: {fault}"


def _refusal(attributes: Attributes, faults: list[tuple[str, str]]) -> ApiError:
    """Build the error for failed policies, with the first failure as its message and all of them as causes."""
    served = attributes.request.served
    status = errors.forbidden(served.group, served.plural, attributes.name, "").status
    status |= {"message": faults[0][0], "reason": faults[0][1]}
    status.setdefault("details", {})["causes"] = [{"message": message} for message, _ in faults]
    return ApiError(status)
