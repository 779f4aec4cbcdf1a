"""The CRDs of HTTPRoute, GRPCRoute, TLSRoute, TCPRoute and UDPRoute."""

from __future__ import annotations

from typing import Final

from argosy.control_plane.ingress.gateway.definitions import schema
from argosy.control_plane.ingress.gateway.definitions.schema import (
    DOMAIN_NAME,
    PORT,
    array,
    checked,
    default,
    distinct,
    matches,
    number,
    one_of,
    record,
    text,
)
from argosy.objects.types import JsonObject

MAX_RULES: Final = 16
_METHODS: Final = ("GET", "HEAD", "POST", "PUT", "DELETE", "CONNECT", "OPTIONS", "TRACE", "PATCH")
_HEADER_NAME: Final = text(1, 256, r"^[A-Za-z0-9!#$%&'*+\-.^_\x60|~]+$")
_WEIGHT: Final = default(number(0, 1_000_000), 1)


def _backend(**more: JsonObject) -> JsonObject:
    rule = "has(self.port) || self.kind != 'Service' || self.group != ''"
    return checked(schema.reference("", "Service", port=PORT, **more), {"Must have port for Service reference": rule})


# ---- filters

_HEADERS: Final = array(record("name", "value", name=_HEADER_NAME, value=text(1, 4096)), 16, key="name")
_MODIFIER: Final = record(set=_HEADERS, add=_HEADERS, remove=distinct(schema.TEXT, 16))
_MIRROR: Final = checked(
    record(
        "backendRef",
        backendRef=_backend(),
        percent=number(0, 100),
        fraction=checked(
            record("numerator", numerator=number(0), denominator=default(number(1), 100)),
            {"numerator must be less than or equal to denominator": "self.denominator >= self.numerator"},
        ),
    ),
    {
        "Only one of percent or fraction may be specified in HTTPRequestMirrorFilter": (
            "!has(self.percent) || !has(self.fraction)"
        )
    },
)


def _path_of_type(field: str) -> dict[str, str]:
    kind = field[0].upper() + field[1:]
    return {
        f"{field} must be specified when type is set to '{kind}'": f"self.type != '{kind}' || has(self.{field})",
        f"type must be '{kind}' when {field} is set": f"self.type == '{kind}' || !has(self.{field})",
    }


_NEW_PATH: Final = checked(
    record(
        "type",
        type=one_of("ReplaceFullPath", "ReplacePrefixMatch"),
        replaceFullPath=text(None, 1024),
        replacePrefixMatch=text(None, 1024),
    ),
    _path_of_type("replaceFullPath") | _path_of_type("replacePrefixMatch"),
)


def _all_or_some(items: JsonObject, most: int, field: str, others: str) -> JsonObject:
    said = f"{field} cannot contain '*' alongside other {others}"
    return checked(distinct(items, most), {said: "size(self) == 1 || !('*' in self)"})


_ORIGIN: Final = text(
    1, 253, r"(^\*$)|(^(http(s)?):\/\/(((\*\.)?([a-zA-Z0-9\-]+\.)*[a-zA-Z0-9-]+|\*)(:([0-9]{1,5}))?)$)"
)
_CORS: Final = record(
    allowOrigins=_all_or_some(_ORIGIN, 64, "AllowOrigins", "origins"),
    allowMethods=_all_or_some(one_of(*_METHODS, "*"), 9, "AllowMethods", "methods"),
    allowHeaders=_all_or_some(_HEADER_NAME, 64, "AllowHeaders", "methods"),
    exposeHeaders=distinct(_HEADER_NAME, 64),
    allowCredentials={"type": "boolean"},
    maxAge=default(number(1), 5),
)
_REDIRECT: Final = record(
    scheme=one_of("http", "https"),
    hostname=DOMAIN_NAME,
    port=PORT,
    path=_NEW_PATH,
    statusCode={"type": "integer", "enum": [301, 302, 303, 307, 308], "default": 302},
)
_FILTERS: Final = {
    "RequestHeaderModifier": ("requestHeaderModifier", _MODIFIER),
    "ResponseHeaderModifier": ("responseHeaderModifier", _MODIFIER),
    "RequestMirror": ("requestMirror", _MIRROR),
    "RequestRedirect": ("requestRedirect", _REDIRECT),
    "URLRewrite": ("urlRewrite", record(hostname=DOMAIN_NAME, path=_NEW_PATH)),
    "ExtensionRef": ("extensionRef", schema.local_reference()),
    "CORS": ("cors", _CORS),
}
"""The field name and schema of each filter type."""


def _filters(*types: str) -> JsonObject:
    each: dict[str, str] = {}
    together: dict[str, str] = {}
    for kind in types:
        field = _FILTERS[kind][0]
        each |= {
            f"filter.{field} must be nil if the filter.type is not {kind}": (
                f"self.type == '{kind}' || !has(self.{field})"
            ),
            f"filter.{field} must be specified for {kind} filter.type": f"self.type != '{kind}' || has(self.{field})",
        }
        if kind not in ("RequestMirror", "ExtensionRef"):
            together[f"{kind} filter cannot be repeated"] = f"size(self.filter(a, a.type == '{kind}')) < 2"
    if "URLRewrite" in types:
        said = "May specify either httpRouteFilterRequestRedirect or httpRouteFilterRequestRewrite, but not both"
        together[said] = "self.all(a, a.type != 'RequestRedirect') || self.all(a, a.type != 'URLRewrite')"
    item = record("type", type=one_of(*types), **dict(_FILTERS[kind] for kind in types))
    return checked(array(checked(item, each), 16), together)


# ---- matches

_EXACT_OR_NOT: Final = default(one_of("Exact", "RegularExpression"), "Exact")


def _values(most: int) -> JsonObject:
    return array(record("name", "value", name=_HEADER_NAME, value=text(1, most), type=_EXACT_OR_NOT), 16, key="name")


def _path() -> JsonObject:
    plain, characters = "['Exact', 'PathPrefix']", "^(?:[-A-Za-z0-9/._~!$&'()*+,;=:@]|[%][0-9a-fA-F]{2})+$"
    when = f"when type one of {plain}"
    demands = {
        f"value must be an absolute path and start with '/' {when}": "self.value.startsWith('/')",
        **{
            f"must not contain '{part}' {when}": f"!self.value.contains('{part}')"
            for part in ("//", "/./", "/../", "%2f", "%2F", "#")
        },
        **{f"must not end with '{part}' {when}": f"!self.value.endsWith('{part}')" for part in ("/..", "/.")},
        f"must only contain valid characters (matching {characters}) for types {plain}": (
            matches("self.value", characters)
        ),
    }
    rules = {said: f"!(self.type in {plain}) || {rule}" for said, rule in demands.items()}
    types = ("Exact", "PathPrefix", "RegularExpression")
    rules[f"type must be one of {list(types)}"] = f"self.type in {list(types)}"
    return checked(record(type=default(one_of(*types), "PathPrefix"), value=default(text(None, 1024), "/")), rules)


_ROOT: Final = {"type": "PathPrefix", "value": "/"}
_HTTP_MATCH: Final = record(
    path=default(_path(), _ROOT), method=one_of(*_METHODS), headers=_values(4096), queryParams=_values(1024)
)
_GRPC_NAMES: Final = {
    "service": r"^(?i)\.?[a-z_][a-z_0-9]*(\.[a-z_][a-z_0-9]*)*$",
    "method": "^[A-Za-z_][A-Za-z_0-9]*$",
}
_GRPC_METHOD: Final = checked(
    record(type=_EXACT_OR_NOT, service=text(None, 1024), method=text(None, 1024)),
    {
        "One or both of 'service' or 'method' must be specified": "has(self.service) || has(self.method)",
        **{
            f"{field} must only contain valid characters (matching {pattern})": (
                f"self.type != 'Exact' || !has(self.{field}) || {matches(f'self.{field}', pattern)}"
            )
            for field, pattern in _GRPC_NAMES.items()
        },
    },
)

# ---- rules


def _http_rule_checks() -> dict[str, str]:
    one_prefix = "size(self.matches) == 1 && self.matches[0].path.type == 'PathPrefix'"
    rules = {
        "RequestRedirect filter must not be used together with backendRefs": (
            "!has(self.backendRefs) || size(self.backendRefs) == 0"
            " || !has(self.filters) || !self.filters.exists(a, has(a.requestRedirect))"
        )
    }
    for kind, when in (("RequestRedirect", "when"), ("URLRewrite", "When")):
        field = _FILTERS[kind][0]
        cuts = f"exists(a, has(a.{field}) && has(a.{field}.path) && has(a.{field}.path.replacePrefixMatch))"
        said = f"using {kind} filter with path.replacePrefixMatch, exactly one PathPrefix match must be specified"
        rules[f"When {said}"] = f"!has(self.filters) || !self.filters.{cuts} || {one_prefix}"
        rules[f"Within backendRefs, {when} {said}"] = (
            "!has(self.backendRefs)"
            f" || !self.backendRefs.exists_one(b, has(b.filters) && b.filters.{cuts}) || {one_prefix}"
        )
    return rules


def _rule(match: JsonObject, filters: JsonObject, **more: JsonObject) -> JsonObject:
    backends = array(_backend(weight=_WEIGHT, filters=filters), 16)
    return record(name=DOMAIN_NAME, matches=match, filters=filters, backendRefs=backends, **more)


def _rules(rule: JsonObject, least: int | None) -> JsonObject:
    said = (
        "While 16 rules and 64 matches per rule are allowed, "
        "the total number of matches across all rules in a route must be less than 128"
    )
    total = "self.map(a, has(a.matches) ? size(a.matches) : 0).sum() <= 128"
    return checked(array(rule, MAX_RULES, least), {said: total})


_DURATION: Final = text(pattern="^([0-9]{1,5}(h|m|s|ms)){1,4}$")
_TIMEOUTS: Final = checked(
    record(request=_DURATION, backendRequest=_DURATION),
    {
        "backendRequest timeout cannot be longer than request timeout": (
            "!has(self.request) || !has(self.backendRequest) || duration(self.request) == duration('0s')"
            " || duration(self.backendRequest) <= duration(self.request)"
        )
    },
)
_HTTP_RULE: Final = checked(
    _rule(default(array(_HTTP_MATCH, 64), [{"path": _ROOT}]), _filters(*_FILTERS), timeouts=_TIMEOUTS),
    _http_rule_checks(),
)
_GRPC_RULE: Final = _rule(
    array(record(method=_GRPC_METHOD, headers=_values(4096)), 64),
    _filters("ResponseHeaderModifier", "RequestHeaderModifier", "RequestMirror", "ExtensionRef"),
)
_ONE_RULE: Final = array(
    record("backendRefs", name=DOMAIN_NAME, backendRefs=array(_backend(weight=_WEIGHT), 16, 1)), 1, 1
)
_HOSTNAMES: Final = array(schema.HOSTNAME, 16)
_SERVER_NAMES: Final = checked(
    array(schema.HOSTNAME, 1024, 1),
    {
        "Hostnames cannot contain an IP": "!self.exists(a, isIP(a))",
        "Hostnames must be valid based on RFC-1123": (
            f"self.all(a, a.contains('*') || {matches('a', f'^{schema.DOMAIN}$')})"
        ),
        "Wildcards on hostnames must be the first label, and the rest of hostname must be valid based on RFC-1123": (
            f"self.all(a, !a.contains('*') || {matches('a', schema.WILDCARD)})"
        ),
    },
)


def _route(kind: str, about: str, *required: str, **spec: JsonObject) -> JsonObject:
    parents = schema.references_by_section(schema.PARENT, 32, None, "parentRefs", "parent")
    hostnames = [schema.column("Hostnames", ".spec.hostnames")] if kind in ("HTTPRoute", "GRPCRoute") else []
    return schema.definition(
        kind,
        about,
        record(*required, parentRefs=parents, **spec),
        schema.status_by_controller("parents", "parentRef", 32),
        [*hostnames, schema.AGE],
        beta=kind == "HTTPRoute",
    )


ALL: Final = (
    _route(
        "HTTPRoute",
        "Routes HTTP requests to Services, by host, path, method, headers and query.",
        hostnames=_HOSTNAMES,
        rules=default(_rules(_HTTP_RULE, 1), [{"matches": [{"path": _ROOT}]}]),
    ),
    _route(
        "GRPCRoute",
        "Routes gRPC calls to Services, by host, service, method and headers.",
        hostnames=_HOSTNAMES,
        rules=_rules(_GRPC_RULE, None),
    ),
    _route(
        "TLSRoute",
        "Routes TLS connections to Services, by SNI host name.",
        *("hostnames", "rules"),
        hostnames=_SERVER_NAMES,
        rules=_ONE_RULE,
    ),
    _route("TCPRoute", "Routes TCP connections to Services.", "rules", rules=_ONE_RULE),
    _route("UDPRoute", "Routes UDP datagrams to Services.", "rules", rules=_ONE_RULE),
)
