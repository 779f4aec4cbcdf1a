"""Gets image credentials from provider binaries such as ecr-credential-provider, and caches them as they specify.

Upstream: pkg/credentialprovider/plugin. Imported only on nodes that configure providers.
"""

from __future__ import annotations

import asyncio
import hashlib
from collections.abc import Hashable, Mapping
from dataclasses import dataclass, field, replace
from typing import Final, Protocol

from argosy import logs
from argosy.events import EventRecorder
from argosy.host import Clock
from argosy.node_agent.config import Config
from argosy.node_agent.pod.images import keyring, provider_call, provider_config
from argosy.node_agent.pod.images.keyring import Credential, Holder
from argosy.node_agent.pod.images.provider_call import SCOPES, Answer, ProviderError
from argosy.node_agent.pod.images.provider_config import Provider
from argosy.node_agent.pod_spec.environment import Lookup
from argosy.node_agent.runtime.agent_metrics import AgentMetrics
from argosy.node_agent.runtime.interface import Auth
from argosy.objects import meta
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject

log = logs.get("node_agent.pod.images.providers")

TOKEN_S: Final = 3600
MAX_ANSWERS: Final = 1000
PARALLEL_CALLS: Final = 8


class Tokens(Protocol):
    """A source of tokens for pods' service accounts."""

    async def get(self, pod: JsonObject, audience: str, expiration_s: int) -> str:
        """Return a token for the pod's service account. Raises ApiError if the request fails."""

    def forget(self, pod_uid: str) -> None: ...


@dataclass(frozen=True)
class _Asker:
    """The identity on whose behalf a provider is called: the node or a pod's service account."""

    holder: Credential = field(default=Credential(Auth(), holder=Holder.NODE))
    token: str = ""
    annotations: Mapping[str, str] = field(default_factory=dict)

    def key(self, *, with_token: bool) -> Hashable:
        token = hashlib.sha256(self.token.encode()).digest() if with_token else b""
        return self.holder, tuple(self.annotations.items()), token


class Providers:
    def __init__(
        self,
        config: Config,
        clock: Clock,
        lookup: Lookup,
        tokens: Tokens,
        recorder: EventRecorder,
        metrics: AgentMetrics,
    ) -> None:
        """Load the providers. Raises ValueError if the configuration is invalid, or OSError if it is unreadable."""
        self._providers, metrics.provider_config = provider_config.load(
            config.image_credential_provider_config, config.image_credential_provider_bin_dir
        )
        self._clock = clock
        self._lookup = lookup
        self._tokens = tokens
        self._recorder = recorder
        self._metrics = metrics
        self._answers: dict[Hashable, tuple[float, Answer]] = {}
        """The cached responses, each with its expiry time."""
        self._under_way: dict[Hashable, asyncio.Task[Answer]] = {}
        self._slots = asyncio.Semaphore(PARALLEL_CALLS)

    def forget(self, pod_uid: str) -> None:
        self._tokens.forget(pod_uid)

    async def find(self, pod: JsonObject, reference: str) -> list[Credential]:
        """Return the providers' credentials for an image.

        A failing provider is skipped and reported in a pod event.
        """
        image, listed = keyring.repository(reference), []
        for provider in self._providers:
            if not any(keyring.matches(pattern, image) for pattern in provider.match_images):
                continue
            try:
                asker = await self._asker(provider, pod)
                if asker is not None:
                    logins = (await self._answer(provider, image, asker)).logins.items()
                    listed += [(keyring.place_of(key), replace(asker.holder, auth=auth)) for key, auth in logins]
            except (ProviderError, ApiError) as error:
                log.warning(
                    "credential provider returned no credentials", provider=provider.name, image=image, error=error
                )
                message = f'Credential provider {provider.name} failed for image "{image}": {error}'
                self._recorder.event(pod, "Warning", "FailedCredentialProvider", message)
        return keyring.find(listed, reference)

    async def _asker(self, provider: Provider, pod: JsonObject) -> _Asker | None:
        """Return the identity for the call, or None if the provider does not apply.

        Raises ApiError or ProviderError.
        """
        wanted, name = provider.token, str(meta.spec(pod).get("serviceAccountName") or "")
        if wanted is None or not name:
            return None if wanted is not None and wanted.needs_account else _Asker()
        account = await self._lookup("serviceaccounts", meta.namespace(pod), name)
        if account is None:
            raise ProviderError(f'serviceaccount "{name}" not found')
        notes = meta.annotations(account)
        if any(key not in notes for key in wanted.required):
            return None
        return _Asker(
            Credential(Auth(), meta.uid(account), meta.namespace(pod), name, Holder.ACCOUNT),
            await self._tokens.get(pod, wanted.audience, TOKEN_S),
            {key: notes[key] for key in (*wanted.required, *wanted.optional) if key in notes},
        )

    async def _answer(self, provider: Provider, image: str, asker: _Asker) -> Answer:
        """Return a cached response, or run the provider once for all identical requests. Raises ProviderError."""
        for scope in SCOPES:
            until_s, answer = self._answers.get(_key(provider, scope, image, asker), (0.0, None))
            if answer is not None and self._clock.now() < until_s:
                return answer
        key = provider.name, image, asker.key(with_token=True)
        if key not in self._under_way:
            self._under_way[key] = asyncio.create_task(self._ask(provider, image, asker), name=provider.name)
            self._under_way[key].add_done_callback(lambda task: self._done(key, task))
        return await asyncio.shield(self._under_way[key])

    def _done(self, key: Hashable, task: asyncio.Task[Answer]) -> None:
        del self._under_way[key]
        if not task.cancelled() and task.exception() is not None:
            self._metrics.provider_errors[(task.get_name(),)] += 1

    async def _ask(self, provider: Provider, image: str, asker: _Asker) -> Answer:
        async with self._slots:
            with self._metrics.provider_calls.timed(self._clock, provider.name):
                answer = await provider_call.ask(provider, image, asker.token, asker.annotations)
        shares = provider.token is not None and not provider.token.is_cached_by_token
        if shares and asker.token and any(auth.password == asker.token for auth in answer.logins.values()):
            raise ProviderError("it returned the service account token as the password, which needs cacheType: Token")
        if answer.cache_s > 0:
            now = self._clock.now()
            valid = [item for item in self._answers.items() if now < item[1][0]]
            self._answers = dict(valid[1 - MAX_ANSWERS :])
            self._answers[_key(provider, answer.scope, image, asker)] = now + answer.cache_s, answer
        return answer


def _key(provider: Provider, scope: str, image: str, asker: _Asker) -> Hashable:
    """Return the cache key for a response."""
    subject = {"Image": image, "Registry": image.partition("/")[0], "Global": ""}[scope]
    return (
        provider.name,
        subject,
        asker.key(with_token=provider.token is not None and provider.token.is_cached_by_token),
    )
