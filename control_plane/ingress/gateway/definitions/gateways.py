"""The CRDs of GatewayClass, Gateway and ListenerSet."""

from __future__ import annotations

from typing import Final

from argosy.control_plane.ingress.gateway.definitions import schema
from argosy.control_plane.ingress.gateway.definitions.schema import (
    AGE,
    DOMAIN,
    TEXT,
    WILDCARD,
    array,
    checked,
    column,
    condition_column,
    default,
    mapping,
    matches,
    one_of,
    record,
    text,
)
from argosy.control_plane.ingress.gateway.names import GROUP
from argosy.objects.types import JsonObject

_REFERENCE: Final = schema.local_reference(namespace=schema.NAMESPACE)
_SECRET: Final = schema.reference("", "Secret")
_SELECTOR: Final = {
    **record(
        matchLabels=mapping(TEXT),
        matchExpressions=array(record("key", "operator", key=TEXT, operator=TEXT, values=array(TEXT))),
    ),
    "x-kubernetes-map-type": "atomic",
}


def _namespaces(usual: str, *more: str) -> JsonObject:
    whence = default(one_of("All", "Selector", "Same", *more), usual)
    return default(record(**{"from": whence}, selector=_SELECTOR), {"from": usual})


_KINDS: Final = array(record("kind", group=default(schema.GROUP_NAME, GROUP), kind=schema.KIND), 8)
_LISTENER: Final = record(
    *("name", "port", "protocol"),
    name=schema.DOMAIN_NAME,
    port=schema.PORT,
    protocol=text(1, 255, rf"^[a-zA-Z0-9]([-a-zA-Z0-9]*[a-zA-Z0-9])?$|{DOMAIN}\/[A-Za-z0-9]+$"),
    hostname=schema.HOSTNAME,
    allowedRoutes=default(record(kinds=_KINDS, namespaces=_namespaces("Same")), {"namespaces": {"from": "Same"}}),
    tls=checked(
        record(
            mode=default(one_of("Terminate", "Passthrough"), "Terminate"),
            certificateRefs=array(_SECRET, 64),
            options=schema.OPTIONS,
        ),
        {
            "certificateRefs or options must be specified when mode is Terminate": (
                "self.mode != 'Terminate' || has(self.certificateRefs) && size(self.certificateRefs) > 0"
                " || has(self.options) && size(self.options) > 0"
            )
        },
    ),
)
_LISTENERS: Final = checked(
    array(_LISTENER, 64, 1, key="name"),
    {
        "tls must not be specified for protocols ['HTTP', 'TCP', 'UDP']": (
            "!self.exists(a, has(a.tls) && a.protocol in ['HTTP', 'TCP', 'UDP'])"
        ),
        "tls mode must be Terminate for protocol HTTPS": (
            "!self.exists(a, a.protocol == 'HTTPS' && has(a.tls) && a.tls.mode == 'Passthrough')"
        ),
        "tls mode must be set for protocol TLS": "!self.exists(a, a.protocol == 'TLS' && !has(a.tls))",
        "hostname must not be specified for protocols ['TCP', 'UDP']": (
            "!self.exists(a, has(a.hostname) && a.protocol in ['TCP', 'UDP'])"
        ),
        "Listener name must be unique within the Gateway": "self.all(a, self.exists_one(b, a.name == b.name))",
        "Combination of port, protocol and hostname must be unique for each listener": (
            "self.all(a, self.exists_one(b, a.port == b.port && a.protocol == b.protocol"
            f" && {schema.same('hostname')}))"
        ),
    },
)
_LISTENER_STATUSES: Final = array(
    record(
        *("name", "attachedRoutes", "conditions"),
        name=schema.DOMAIN_NAME,
        attachedRoutes=schema.number(),
        conditions=schema.conditions(),
        supportedKinds=_KINDS,
    ),
    64,
    key="name",
)


def _address(value: JsonObject, demand: str, *required: str) -> JsonObject:
    kind = default(text(1, 253, f"^Hostname|IPAddress|NamedAddress|{schema.PREFIXED_PATH}"), "IPAddress")
    is_ip = {"enum": ["IPAddress"]}
    forms = [
        {"properties": {"type": is_ip, "value": {"anyOf": [{"format": "ipv4"}, {"format": "ipv6"}]}}},
        {"properties": {"type": {"not": is_ip}}},
    ]
    rule = f"self.type != 'Hostname' || !has(self.value) || {matches('self.value', WILDCARD)}"
    said = f"Hostname value must {demand} valid characters (matching {WILDCARD})"
    return checked({**record(*required, type=kind, value=value), "oneOf": forms}, {said: rule})


_ADDRESSES: Final = checked(
    array(_address(text(None, 253), "be empty or contain only"), 16),
    {
        f"{kind} values must be unique": (
            f"self.all(a, a.type != '{kind}' || !has(a.value)"
            f" || self.exists_one(b, a.type == b.type && {schema.same('value')}))"
        )
        for kind in ("IPAddress", "Hostname")
    },
)


def _keyed(values: JsonObject, what: str) -> JsonObject:
    form = "an optional DNS subdomain prefix followed by a required name segment of up to 63 characters"
    length = "a DNS subdomain not longer than 253 characters in total"
    rules = {
        f"{what.title()} keys must be in the form of {form}.": (
            f"self.all(key, {matches('key', f'^({DOMAIN}/)?{schema.SHORT_NAME}$')})"
        ),
        f"If specified, the {what} key's prefix must be {length}.": "self.all(key, size(key.split('/')[0]) < 253)",
    }
    return checked(values, rules)


_CLIENTS: Final = record(
    validation=record(
        "caCertificateRefs",
        caCertificateRefs=array(_REFERENCE, 16, 1),
        mode=default(one_of("AllowValidOnly", "AllowInsecureFallback"), "AllowValidOnly"),
    )
)
_PER_PORT: Final = checked(
    array(record("port", "tls", port=schema.PORT, tls=_CLIENTS), 64, key="port"),
    {
        "Port for TLS configuration must be unique within the Gateway": (
            "self.all(a, self.exists_one(b, a.port == b.port))"
        )
    },
)
_GATEWAY: Final = record(
    *("gatewayClassName", "listeners"),
    gatewayClassName=schema.NAME,
    listeners=_LISTENERS,
    addresses=_ADDRESSES,
    allowedListeners=record(namespaces=_namespaces("None", "None")),
    infrastructure=record(
        labels=_keyed(mapping(text(0, 63, f"^({schema.LABEL_VALUE})?$"), 8), "label"),
        annotations=_keyed(schema.OPTIONS, "annotation"),
        parametersRef=schema.local_reference(),
    ),
    tls=record(
        backend=record(clientCertificateRef=_SECRET),
        frontend=record("default", default=_CLIENTS, perPort=_PER_PORT),
    ),
)

ALL: Final = (
    schema.definition(
        "GatewayClass",
        "Names the controller that serves the Gateways of this class.",
        record(
            "controllerName",
            controllerName=checked(schema.CONTROLLER_NAME, {"Value is immutable": "self == oldSelf"}),
            description=text(None, 64),
            parametersRef=_REFERENCE,
        ),
        schema.pending_status("Accepted", supportedFeatures=array(record("name", name=TEXT), 64, key="name")),
        [
            column("Controller", ".spec.controllerName"),
            condition_column("Accepted"),
            AGE,
            {**column("Description", ".spec.description"), "priority": 1},
        ],
        short="gc",
        beta=True,
    ),
    schema.definition(
        "Gateway",
        "An address with listeners, to which routes attach.",
        _GATEWAY,
        schema.pending_status(
            *("Accepted", "Programmed"),
            addresses=array(_address(schema.NAME, "only contain", "value"), 16),
            attachedListenerSets=schema.number(),
            listeners=_LISTENER_STATUSES,
        ),
        [
            column("Class", ".spec.gatewayClassName"),
            column("Address", ".status.addresses[*].value"),
            condition_column("Programmed"),
            AGE,
        ],
        short="gtw",
        beta=True,
    ),
    schema.definition(
        "ListenerSet",
        "Additional listeners for a Gateway that allows them.",
        record("parentRef", "listeners", parentRef=schema.reference(GROUP, "Gateway"), listeners=_LISTENERS),
        schema.pending_status("Accepted", "Programmed", listeners=_LISTENER_STATUSES),
        [condition_column("Accepted"), condition_column("Programmed"), AGE],
        short="lset",
    ),
)
