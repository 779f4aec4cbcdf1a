"""Which admission plug-ins run: the usual ones, without those that the server's flags leave out, and with those that
they ask for.

Names are upstream's (pkg/kubeapiserver/options/plugins.go). Rules that upstream has outside of admission have no
switch here either.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from argosy.control_plane.apiserver.pipeline.admission.chain import Plugin

ALWAYS: Final = frozenset(
    {
        "CustomResourceDefinitions",
        "Devices",
        "PodResizeValidator",
        "RBACEscalation",
        "ServiceAddresses",
        "ValidatingAdmissionPolicyWrites",
        "WebhookConfigurations",
    }
)
"""Not admission upstream."""
PARTS: Final[Mapping[str, str]] = {
    "CertificateSigning": "CertificateApproval",
    "CertificateSubjectRestriction": "CertificateApproval",
}
"""Plug-ins of upstream's that are a part of one here: they cannot be left out alone."""


def switched(
    usual: Iterable[Plugin], on_request: Iterable[Plugin], enable: Sequence[str], disable: Sequence[str]
) -> list[Plugin]:
    """In their order, those on request first. Raises ValueError, naming the flag, for what is not there or cannot be
    left out."""
    usual, on_request = list(usual), list(on_request)
    names = {plugin.name for plugin in (*usual, *on_request)} - ALWAYS
    known = ", ".join(sorted(names))
    for flag, wanted in (("--enable-admission-plugins", enable), ("--disable-admission-plugins", disable)):
        for name in wanted:
            if name not in names and (flag.startswith("--disable") or name not in PARTS):
                raise ValueError(f"{flag}: {name!r} is not supported; there are {known}")
    if both := sorted({*enable} & {*disable}):
        raise ValueError(f"--enable-admission-plugins and --disable-admission-plugins both name {', '.join(both)}")
    found = [plugin for plugin in on_request if plugin.name in enable]
    return found + [plugin for plugin in usual if plugin.name not in disable]
