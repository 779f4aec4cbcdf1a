"""The CRDs of ReferenceGrant and BackendTLSPolicy."""

from __future__ import annotations

from typing import Final

from argosy.control_plane.ingress.gateway.definitions import schema
from argosy.control_plane.ingress.gateway.definitions.schema import GROUP_NAME, KIND, array, checked, record, text
from argosy.control_plane.ingress.gateway.names import GROUP

_FROM: Final = record("group", "kind", "namespace", group=GROUP_NAME, kind=KIND, namespace=schema.NAMESPACE)
_TO: Final = record("group", "kind", group=GROUP_NAME, kind=KIND, name=schema.NAME)


def _name_of_type(kind: str) -> dict[str, str]:
    is_that, has_it = f"self.type == '{kind}'", f"has(self.{kind.lower()})"
    return {
        f"SubjectAltName element must contain {kind}, if Type is set to {kind}": f"!({is_that}) || {has_it}",
        f"SubjectAltName element must not contain {kind}, if Type is not set to {kind}": f"{is_that} || !{has_it}",
    }


_ALTERNATIVE_NAME: Final = checked(
    record(
        "type",
        type=schema.one_of("Hostname", "URI"),
        hostname=schema.HOSTNAME,
        uri=text(1, 253, r"^(([^:/?#]+):)(//([^/?#]*))([^?#]*)(\?([^#]*))?(#(.*))?"),
    ),
    _name_of_type("Hostname") | _name_of_type("URI"),
)
_OWN: Final = "(has(self.caCertificateRefs) && size(self.caCertificateRefs) > 0)"
_KNOWN: Final = "(has(self.wellKnownCACertificates) && size(self.wellKnownCACertificates) > 0)"
_VALIDATION: Final = checked(
    record(
        "hostname",
        hostname=schema.DOMAIN_NAME,
        caCertificateRefs=array(schema.local_reference(), 8),
        wellKnownCACertificates=text(1, 253, f"^(System|({schema.DOMAIN}/{schema.SHORT_NAME}))$"),
        subjectAltNames=array(_ALTERNATIVE_NAME, 5),
    ),
    {
        "must not contain both CACertificateRefs and WellKnownCACertificates": f"!{_OWN} || !{_KNOWN}",
        "must specify either CACertificateRefs or WellKnownCACertificates": f"{_OWN} || {_KNOWN}",
    },
)
_TARGETS: Final = schema.references_by_section(
    schema.local_reference(sectionName=schema.DOMAIN_NAME), 16, 1, "targetRefs", "target"
)

ALL: Final = (
    schema.definition(
        "ReferenceGrant",
        "Allows objects in other namespaces to reference objects in this one.",
        record("from", "to", **{"from": array(_FROM, 16, 1)}, to=array(_TO, 16, 1)),
        None,
        short="refgrant",
        beta=True,
    ),
    schema.definition(
        "BackendTLSPolicy",
        "Configures TLS from Gateways to the pods of a Service, and how their certificates are verified.",
        record("targetRefs", "validation", targetRefs=_TARGETS, validation=_VALIDATION, options=schema.OPTIONS),
        schema.status_by_controller("ancestors", "ancestorRef", 16),
        short="btlspolicy",
        labels={f"{GROUP}/policy": "Direct"},
    ),
)
