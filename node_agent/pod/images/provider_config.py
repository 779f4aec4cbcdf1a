"""Loads a CredentialProviderConfig from a file or directory (upstream pkg/credentialprovider/plugin/config.go).

As upstream, unknown and duplicate fields are errors.
"""

from __future__ import annotations

import hashlib
import os
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from argosy.config_file.documents import Mistake, documents, read_text
from argosy.config_file.schema import Boolean, Field, Findings, Many, Record, Text, check
from argosy.objects import durations, names
from argosy.objects.types import JsonObject

VERSIONS: Final = ("v1", "v1beta1", "v1alpha1")
PROTOCOLS: Final = tuple(f"credentialprovider.kubelet.k8s.io/{version}" for version in VERSIONS)
ENDINGS: Final = (".json", ".yaml", ".yml")
_PATTERN: Final = re.compile(r"(\[[0-9a-fA-F:]+\]|[^\s/:@]+)(:[0-9]+)?(/[^\s*]*)?")


@dataclass(frozen=True)
class TokenAttributes:
    """The settings of a provider that receives a token of the pod's service account."""

    audience: str
    needs_account: bool
    is_cached_by_token: bool
    """Whether responses are cached per token rather than per service account."""
    required: Sequence[str] = ()
    """The annotations that the service account must have for the provider to be called."""
    optional: Sequence[str] = ()


@dataclass(frozen=True)
class Provider:
    name: str
    command: Sequence[str]
    environment: Mapping[str, str]
    protocol: str
    match_images: Sequence[str]
    cache_s: float
    """The cache duration for responses that specify none."""
    token: TokenAttributes | None = None


def _name(text: str) -> None:
    if text in ("", ".", "..") or "/" in text or " " in text:
        raise ValueError(
            f"{text!r}: must be the name of a file in the providers' bin directory, without '/' or spaces"
        )


def _pattern(text: str) -> None:
    if not _PATTERN.fullmatch(text):
        raise ValueError(f"{text!r}: expected HOST[:PORT][/PATH], without a scheme and with * only in the host")


def _duration(text: str) -> None:
    if durations.parse_go(text) < 0:
        raise ValueError(f"{text}: must be greater than or equal to 0")


def _annotation(text: str) -> None:
    if faults := names.check_qualified_name(text.lower()):
        raise ValueError(f"{text!r}: {faults[0]}")


_TOKEN: Final = Record(
    (
        Field("serviceAccountTokenAudience", Text(), "the token's audience", needed=True),
        Field("cacheType", Text(("ServiceAccount", "Token")), "what responses are cached by", needed=True),
        Field("requireServiceAccount", Boolean(), "skip pods without a service account", needed=True),
        Field("requiredServiceAccountAnnotationKeys", Many(Text(check=_annotation)), "required annotations"),
        Field("optionalServiceAccountAnnotationKeys", Many(Text(check=_annotation)), "optional annotations"),
    )
)
_VARIABLE: Final = Record((Field("name", Text(), "its name", needed=True), Field("value", Text(), "its value")))
_PROVIDER: Final = Record(
    (
        Field("name", Text(check=_name), "the executable's name", needed=True),
        Field("matchImages", Many(Text(check=_pattern)), "the images that it is called for", needed=True),
        Field("defaultCacheDuration", Text(check=_duration), "how long responses are cached", needed=True),
        Field("apiVersion", Text(PROTOCOLS), "the request and response version", needed=True),
        Field("args", Many(Text()), "the executable's arguments"),
        Field("env", Many(_VARIABLE), "variables added to the kubelet's environment"),
        Field("tokenAttributes", _TOKEN, "settings for passing the pod's service account token"),
    )
)
_CONFIG: Final = Record(
    (
        Field("apiVersion", Text([f"kubelet.config.k8s.io/{item}" for item in VERSIONS]), "the version", needed=True),
        Field("kind", Text(("CredentialProviderConfig",)), "the file's kind", needed=True),
        Field("providers", Many(_PROVIDER), "the providers, in the order in which they are called"),
    )
)


def load(path: str, programs: str) -> tuple[list[Provider], str]:
    """Return the providers and a hash of their configuration. `programs` is the directory of their binaries.

    Raises Mistake if the configuration is invalid, or OSError if it cannot be read.
    """
    files = [path]
    if os.path.isdir(path):
        files = [os.path.join(path, name) for name in sorted(os.listdir(path)) if name.endswith(ENDINGS)]
    providers: list[Provider] = []
    digest = hashlib.sha256()
    for file in filter(lambda file: not os.path.isdir(file), files):
        text = read_text(file)
        digest.update(len(text.encode()).to_bytes(8) + text.encode())
        for document in documents(file, text):
            found = Findings(document)
            given = check(found, _CONFIG, document.data)
            found.close()
            for at, item in enumerate(given.get("providers", ())):
                provider = _provider(item, programs)
                for fault in _faults(provider, providers):
                    found.mistake(("providers", at), fault)
                providers.append(provider)
            found.close()
    if not providers:
        raise Mistake(
            f"{path}: at least one credential provider is required; in a directory, only {', '.join(ENDINGS)} files "
            "are read"
        )
    return providers, f"sha256:{digest.hexdigest()}"


def _provider(given: JsonObject, programs: str) -> Provider:
    token = None
    if attributes := given.get("tokenAttributes"):
        token = TokenAttributes(
            attributes["serviceAccountTokenAudience"],
            attributes["requireServiceAccount"],
            attributes["cacheType"] == "Token",
            attributes.get("requiredServiceAccountAnnotationKeys", ()),
            attributes.get("optionalServiceAccountAnnotationKeys", ()),
        )
    return Provider(
        given["name"],
        (os.path.abspath(os.path.join(programs, given["name"])), *given.get("args", ())),
        {item["name"]: item.get("value", "") for item in given.get("env", ())},
        given["apiVersion"],
        given["matchImages"],
        durations.parse_go(given["defaultCacheDuration"]),
        token,
    )


def _faults(provider: Provider, before: Sequence[Provider]) -> Iterator[str]:
    program, token = provider.command[0], provider.token
    if any(other.name == provider.name for other in before):
        yield f'duplicate provider name "{provider.name}"'
    if not provider.match_images:
        yield "at least 1 item in matchImages is required"
    if not os.path.isfile(program):
        yield f"plugin binary executable {program} did not exist on the node"
    elif not os.access(program, os.X_OK):
        yield f"{program} is not executable: chmod +x it"
    if token is None:
        return
    if not token.audience:
        yield "serviceAccountTokenAudience must not be empty"
    if provider.protocol != PROTOCOLS[0]:
        yield f"tokenAttributes is only supported for {PROTOCOLS[0]} API version"
    if token.required and not token.needs_account:
        yield "requireServiceAccount cannot be false when requiredServiceAccountAnnotationKeys is set"
    if len({*token.required, *token.optional}) < len(token.required) + len(token.optional):
        yield "an annotation key is listed twice, or is both required and optional"
