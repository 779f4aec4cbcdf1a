"""Which pods may use an image that is on the node already (KEP-2535, upstream pkg/kubelet/images/pullmanager).

What this node pulled with somebody's credentials is for pods that have them, too; others must show at the registry
that they may have it. Images that were loaded into the node are for all (`NeverVerifyPreloadedImages`, the default).
Records outlive the agent, as images do; none holds a password.
"""

from __future__ import annotations

import asyncio
import hashlib
import json
import os
import re
from collections.abc import Iterable, Sequence
from typing import Protocol
from urllib.parse import quote, unquote

from argosy import logs
from argosy.node_agent.pod.images.keyring import Credential, Holder, repository
from argosy.node_agent.runtime.interface import Image, Runtime
from argosy.objects.types import JsonObject

log = logs.get("node_agent.pod.images.pull_records")

PULLED, PULLING = "pulled", "pulling"
NEVER, PRELOADED, ALWAYS = "NeverVerify", "NeverVerifyPreloadedImages", "AlwaysVerify"
ALLOWLISTED = "NeverVerifyAllowlistedImages"
"""Policies of upstream's `imagePullCredentialsVerificationPolicy`."""
MAX_NAME_CHARS = 200
"""Of a file."""
MAX_SECRETS = 100
"""That are remembered of one image."""
_ALLOWED = re.compile(r"([^\s/*@:]+(:[0-9]+)?/)?([^\s/*@:]+/)*([^\s/*@:]+|(?<=/)\*)")


class Store(Protocol):
    """Small JSON objects of two kinds, by a name of any form."""

    def load(self, kind: str) -> dict[str, JsonObject]:
        """What cannot be read has no content."""

    def keep(self, kind: str, name: str, content: JsonObject | None) -> None:
        """None removes it; idempotent. Raises OSError."""


class MemoryStore:
    """A hollow node's."""

    def load(self, kind: str) -> dict[str, JsonObject]:
        return {}

    def keep(self, kind: str, name: str, content: JsonObject | None) -> None:
        """The agent's memory will do."""


class FileStore:
    def __init__(self, folder: str, *, durable: bool = False) -> None:
        """`durable`: a record is on the disk before it takes the place of the former one."""
        self._folder = folder
        self._durable = durable

    def load(self, kind: str) -> dict[str, JsonObject]:
        found: dict[str, JsonObject] = {}
        folder = os.path.join(self._folder, kind)
        for entry in os.listdir(folder) if os.path.isdir(folder) else []:
            try:
                with open(os.path.join(folder, entry), encoding="utf-8") as file:
                    content = json.load(file)
                found[content["of"]] = content
            except (OSError, ValueError, KeyError, TypeError) as error:
                log.warning("a record cannot be read", kind=kind, file=entry, error=error)
                found[unquote(entry)] = {}
        return found

    def keep(self, kind: str, name: str, content: JsonObject | None) -> None:
        entry = quote(name, safe="")
        if len(entry) > MAX_NAME_CHARS:
            entry = hashlib.sha256(name.encode()).hexdigest()
        path = os.path.join(self._folder, kind, entry)
        if content is None:
            if os.path.exists(path):
                os.unlink(path)
            return
        os.makedirs(os.path.dirname(path), mode=0o700, exist_ok=True)
        with open(f"{path}.new", "w", encoding="utf-8") as file:
            json.dump({"of": name, **content}, file)
            if self._durable:
                file.flush()
                os.fsync(file.fileno())
        os.replace(f"{path}.new", path)


class PullRecords:
    def __init__(self, store: Store, policy: str = PRELOADED, allowlist: Sequence[str] = ()) -> None:
        """`allowlist`: names of images without tags, or `PREFIX/*`. Raises ValueError for what cannot be."""
        if allowlist and policy != ALLOWLISTED:
            raise ValueError(f"--preloaded-images-verification-allowlist: is for the policy {ALLOWLISTED} alone")
        for name in allowlist:
            if not _ALLOWED.fullmatch(name):
                raise ValueError(
                    f"--preloaded-images-verification-allowlist: {name!r}: a name without a tag, or NAME/*"
                )
        self._allowlist = allowlist
        if policy not in (NEVER, PRELOADED, ALLOWLISTED, ALWAYS):
            raise ValueError(f"--image-pull-credentials-verification-policy: there is no {policy!r}")
        self._store = store
        self._policy = policy
        self._pulled = store.load(PULLED)
        """By image id: {"names": {repository: {"anyone": bool, "secrets": […], "accounts": […]}}}."""
        self._left = store.load(PULLING)
        """Pulls that a former agent did not see the end of, by reference."""
        self._settling = asyncio.Lock()
        self._under_way: dict[str, list[str]] = {}
        """Ids that references had when their pulls began, "" for none."""

    async def settle(self, runtime: Runtime) -> None:
        """Take what former pulls brought for pulled by nobody known. Raises RuntimeFailure."""
        async with self._settling:
            for reference, content in list(self._left.items()):
                image = await runtime.image_status(reference)
                if image is not None and image.id != content.get("had"):
                    self._note(image.id, reference, {})
                del self._left[reference]
                self._write(PULLING, reference, None)

    def is_free(self, image: Image, reference: str) -> bool:
        """Whether any pod may use it."""
        record = self._pulled.get(image.id)
        if self._policy == NEVER:
            return True
        if record is None:
            return self._trusts_loaded(reference) and all(
                image.id == had for had in self._under_way.get(reference, ())
            )
        if "names" not in record:
            return False
        name = repository(reference)
        known = record["names"].get(name)
        if known is None:  # a name that it was not pulled by was given by who loaded it
            given = {repository(other) for other in (*image.tags, *image.digests)}
            return self._trusts_loaded(reference) and name in given
        return bool(known.get("anyone"))

    def _trusts_loaded(self, reference: str) -> bool:
        """Whether an image that the node did not pull is for all."""
        name = repository(reference)
        return self._policy == PRELOADED or any(
            name.startswith(item[:-1]) if item.endswith("*") else name == repository(item) for item in self._allowlist
        )

    def is_for(self, image: Image, reference: str, credentials: Sequence[Credential]) -> bool:
        """Whether one of these has opened it before: the same account or secret, or the same login in another."""
        known = self._names(image.id).get(repository(reference)) or {}
        if any(item.holder is Holder.ACCOUNT and _origin(item) in known.get("accounts", ()) for item in credentials):
            return True
        secrets = [_secret(credential) for credential in credentials if credential.holder is Holder.SECRET]
        for secret in secrets:
            for other in known.get("secrets") or ():
                if secret == other:
                    return True
                if secret["hash"] == other["hash"] or secret["from"] == other["from"]:
                    if len(known["secrets"]) < MAX_SECRETS:
                        self._note(image.id, reference, {"secrets": [secret]})
                    return True
        return False

    def begin(self, reference: str, present: Image | None) -> None:
        """A pull begins. Raises OSError."""
        had = present.id if present is not None else ""
        if reference not in self._under_way:
            self._store.keep(PULLING, reference, {"had": had})
        self._under_way.setdefault(reference, []).append(had)

    def end(self, reference: str, image: Image | None = None, credential: Credential | None = None) -> None:
        """It has ended; `image` is what came, `credential` what opened it: none when anybody gets it."""
        if image is not None:
            self._note(image.id, reference, _opened_by(credential))
        under_way = self._under_way[reference]
        under_way.pop()
        if not under_way:
            del self._under_way[reference]
            self._write(PULLING, reference, None)

    def ids(self) -> Sequence[str]:
        return list(self._pulled)

    def forget(self, image_ids: Iterable[str]) -> None:
        for image_id in image_ids:
            if self._pulled.pop(image_id, None) is not None:
                self._write(PULLED, image_id, None)

    def _names(self, image_id: str) -> JsonObject:
        found: JsonObject = self._pulled.get(image_id, {}).get("names") or {}
        return found

    def _note(self, image_id: str, reference: str, opened: JsonObject) -> None:
        names = dict(self._names(image_id))
        name = repository(reference)
        before = names.get(name) or {}
        names[name] = {"anyone": bool(before.get("anyone") or opened.get("anyone"))}
        for kind in ("secrets", "accounts"):
            new = opened.get(kind) or []
            names[name][kind] = [*new, *(item for item in before.get(kind) or () if item not in new)][:MAX_SECRETS]
        if names[name] != before or image_id not in self._pulled:
            self._pulled[image_id] = {"names": names}
            self._write(PULLED, image_id, self._pulled[image_id])

    def _write(self, kind: str, name: str, content: JsonObject | None) -> None:
        try:
            self._store.keep(kind, name, content)
        except OSError as error:
            log.warning("a record of an image cannot be written", of=name, error=error)


def _opened_by(credential: Credential | None) -> JsonObject:
    """What the node's own credentials open, they open for every pod of it."""
    if credential is None or credential.holder is Holder.NODE:
        return {"anyone": True}
    if credential.holder is Holder.ACCOUNT:
        return {"accounts": [_origin(credential)]}
    return {"secrets": [_secret(credential)]}


def _origin(credential: Credential) -> list[str]:
    return [credential.uid, credential.namespace, credential.name]


def _secret(credential: Credential) -> JsonObject:
    return {"from": _origin(credential), "hash": credential.digest}
