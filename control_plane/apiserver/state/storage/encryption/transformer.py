"""Encrypts values on their way into etcd and decrypts them on the way out, according to the configuration file.

`Store` calls `seal` to encrypt. To decrypt it calls `prepare`, which fetches missing keys from a KMS plugin, and then
`open`. `run` reloads the file and polls the plugins. Without a file, nothing is encrypted.
"""

from __future__ import annotations

import asyncio
import hashlib
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING, Final

from argosy import logs, yaml_io
from argosy.control_plane.apiserver.state.storage.encryption import configuration
from argosy.control_plane.apiserver.state.storage.encryption.configuration import (
    EncryptionRule,
    KmsSettings,
    ProviderSettings,
)
from argosy.control_plane.apiserver.state.storage.encryption.kms import Kms
from argosy.control_plane.apiserver.state.storage.encryption.providers import (
    AesCbc,
    AesGcm,
    IdentityProvider,
    Provider,
    Unreadable,
)
from argosy.host import Host
from argosy.wire.rpc import Network

if TYPE_CHECKING:
    from argosy.daemon.exposition import Lines

log = logs.get("apiserver.state.storage.encryption.transformer")

ROOT: Final = "/registry/"
LOOK_S: Final = 1.0
"""The interval at which the configuration file is checked for changes."""
START_S: Final = 10.0
"""How long startup waits for the KMS plugins to become healthy."""
PLAIN: Final[tuple[Provider, ...]] = (IdentityProvider(),)


class Transformer:
    """Applies the encryption rules to etcd keys.

    `core` lists the core group's resources, whose keys have no group.
    """

    def __init__(
        self,
        host: Host,
        network: Network | None = None,
        path: str = "",
        core: Sequence[str] = (),
        reload: bool = False,
    ) -> None:
        self._host, self._network, self._path, self._reload = host, network, path, reload
        self._core = frozenset(core)
        self._rules: tuple[tuple[EncryptionRule, tuple[Provider, ...]], ...] = ()
        self._by_resource: dict[tuple[str, str], tuple[Provider, ...]] = {}
        self._current: dict[str, bytes] = {}
        """By etcd key, the provider marker of the stored value, if that was current when last read or written."""
        self._text: str | None = None
        """The text of the configuration file that is in effect."""
        self._due: dict[str, float] = {}
        """The monotonic time of each KMS plugin's next status poll, by provider name."""
        self._reloads: Counter[tuple[str]] = Counter()
        """Reload counts by `success` and `failure`. An invalid file counts as a failure on every check."""
        self._reloaded_at: dict[tuple[str], float] = {}

    @property
    def kms(self) -> list[Kms]:
        return [each for _, providers in self._rules for each in providers if isinstance(each, Kms)]

    def is_healthy(self) -> bool:
        return not any(each.problem for each in self.kms)

    # Encrypting and decrypting values

    def seal(self, key: str, value: bytes) -> bytes:
        """Encrypt a value with its resource's first provider.

        Raises Unsealable if the provider cannot encrypt now.
        """
        first = self._of(key)[0]
        sealed = first.seal(key, value)
        if self._rules:
            self._current[key] = first.marker
        return sealed

    def is_stale(self, key: str) -> bool:
        """Return whether a rule covers the key and its value is not known to use the current encryption key."""
        providers = self._of(key)
        return providers is not PLAIN and self._current.get(key) != providers[0].marker

    def forget(self, key: str) -> None:
        self._current.pop(key, None)

    def open(self, key: str, value: bytes) -> bytes:
        """Decrypt a value with the provider that matches its prefix. Raises Unreadable if none can."""
        providers = self._of(key)
        if providers is PLAIN:
            return PLAIN[0].open(key, value)
        if providers[0].is_current(value):
            self._current[key] = providers[0].marker
        else:
            self._current.pop(key, None)
        why = "no matching prefix found"
        for provider in providers:
            if provider.prefix and value.startswith(provider.prefix):
                try:
                    return provider.open(key, value)
                except Unreadable as error:
                    why = str(error)
            elif not provider.prefix and not value.startswith(b"k8s:enc:"):
                return value
        raise Unreadable(why)

    async def prepare(self, key: str, value: bytes) -> None:
        for provider in self._of(key):
            if provider.prefix and value.startswith(provider.prefix):
                await provider.prepare(value)

    def _of(self, key: str) -> tuple[Provider, ...]:
        if not self._rules:
            return PLAIN
        first, _, rest = key.removeprefix(ROOT).partition("/")
        resource = ("", first) if first in self._core else (first, rest.partition("/")[0])
        found = self._by_resource.get(resource)
        if found is None:
            covering = (providers for rule, providers in self._rules if rule.covers(*resource))
            found = self._by_resource[resource] = next(covering, PLAIN)
        return found

    # The configuration file

    def load(self) -> bool:
        """Load the configuration file and return whether it changed.

        Raises OSError if it cannot be read, and ValueError if it is invalid.
        """
        if not self._path:
            return False
        with open(self._path, "rb") as file:
            text = yaml_io.decode(file.read())
        if text == self._text:
            return False
        rules = configuration.parse(text)
        # Reuse unchanged KMS providers, so that they keep their seeds and need not encrypt a new one.
        held = {(each.name, each.settings): each for each in self.kms}
        loaded = [(rule, tuple(self._provider(each, held) for each in rule.providers)) for rule in rules]
        self._rules, self._text = tuple(loaded), text
        self._by_resource.clear()
        self._due = {name: due for name, due in self._due.items() if any(each.name == name for each in self.kms)}
        return True

    def _provider(self, settings: ProviderSettings, held: dict[tuple[str, KmsSettings], Kms]) -> Provider:
        if settings.kms is not None:
            provider = held.get((settings.kms.name, settings.kms))
            if provider is not None:
                return provider
            assert self._network is not None
            channel = self._network.dial(f"unix:{settings.kms.path}")
            return Kms(settings.kms, channel, self._host)
        if settings.kind == "aesgcm":
            return AesGcm(settings.keys, self._host.rng)
        if settings.kind == "aescbc":
            return AesCbc(settings.keys, self._host.rng)
        return IdentityProvider()

    async def start(self) -> None:
        """Wait up to `START_S` for all KMS plugins to become healthy. Resources that do not use them work anyway."""
        waiting = self.kms
        deadline = self._host.clock.monotonic() + START_S
        while waiting:
            await self._ask(waiting)
            waiting = [each for each in waiting if each.problem]
            if not waiting or self._host.clock.monotonic() > deadline:
                return
            await asyncio.sleep(LOOK_S)

    async def run(self, changed: Callable[[], None]) -> None:
        """Reload the file and poll the plugins until cancelled.

        Call `changed` when more values may be decryptable.
        """
        while True:
            await asyncio.sleep(LOOK_S)
            if self._reload and self._reloaded():
                await self._ask(self.kms)
                changed()
            now = self._host.clock.monotonic()
            due = [each for each in self.kms if self._due.get(each.name, 0.0) <= now]
            away = [each for each in due if each.problem]
            await self._ask(due)
            if any(not each.problem for each in away):
                changed()

    async def _ask(self, plugins: Sequence[Kms]) -> None:
        for each in plugins:
            self._due[each.name] = self._host.clock.monotonic() + await each.refresh()

    def _reloaded(self) -> bool:
        """Reload the file and return whether it changed. An invalid file is logged once, and the old rules stay."""
        text = self._text
        try:
            if not self.load():
                return False
        except (OSError, ValueError) as error:
            if str(error) != self._complaint:
                log.error(
                    "cannot reload the encryption configuration; keeping the previous one",
                    file=self._path,
                    error=error,
                )
            self._complaint = str(error)
            self._count_reload("failure")
            return False
        self._complaint = ""
        self._count_reload("success")
        log.info("reloaded the encryption configuration", file=self._path, first=not text)
        return True

    _complaint = ""

    def _count_reload(self, status: str) -> None:
        self._reloads[status,] += 1
        self._reloaded_at[status,] = self._host.clock.now()

    def families(self) -> Iterator[Lines]:
        """Yield the reload metrics, named as in k8s.io/apiserver `pkg/server/options/encryptionconfig/metrics`."""
        from argosy.daemon.exposition import family

        if self._text is None:
            return
        name, by = "apiserver_encryption_config_controller_", ("status",)
        yield family("counter", f"{name}automatic_reloads_total", "Encryption config reloads", self._reloads, by)
        about = "Time of the last encryption config reload attempt"
        yield family("gauge", f"{name}automatic_reload_last_timestamp_seconds", about, self._reloaded_at, by)
        digest = f"sha256:{hashlib.sha256(self._text.encode()).hexdigest()}"
        yield family("gauge", f"{name}last_config_info", "Hash of the active config", {(digest,): 1}, ("hash",))
