"""Tests for image credential providers: configuration, running real programs, and caching."""

import asyncio
import json
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
import yaml

from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy.node_agent.hollow.hollow_agent import build_hollow_config
from argosy.node_agent.pod.images import provider_call, provider_config
from argosy.node_agent.pod.images.docker_config import DockerConfigKeyring
from argosy.node_agent.pod.images.keyring import Credential, CredentialOwner
from argosy.node_agent.pod.images.providers import CredentialProviders
from argosy.node_agent.runtime.agent_metrics import KubeletMetrics
from argosy.node_agent.runtime.interface import RegistryAuth
from tests.support.scene import real_time, scene

PROTOCOL = "credentialprovider.kubelet.k8s.io/v1"
IMAGE = "a.reg.test/team/app:1"
TOKENS = {"serviceAccountTokenAudience": "reg", "cacheType": "ServiceAccount", "requireServiceAccount": True}
PROVIDER_SCRIPT = 'cd "$(dirname "$0")"; cat >> asked; echo "$1 $WORD" > given; cat answer'


def configuration(**changes: Any) -> str:
    provider = {"name": "login", "apiVersion": PROTOCOL, "matchImages": ["*.reg.test"], "defaultCacheDuration": "1m"}
    head = {"apiVersion": "kubelet.config.k8s.io/v1", "kind": "CredentialProviderConfig"}
    return yaml.safe_dump({**head, "providers": [provider | changes]}, sort_keys=False)


def pod(name: str = "web", account: str = "builder") -> JsonObject:
    return {"metadata": {"name": name, "namespace": "default", "uid": name}, "spec": {"serviceAccountName": account}}


class ProviderHarness:
    """A shell script credential provider, plus fakes for everything that `CredentialProviders` depends on."""

    def __init__(self, folder: Path, script: str = PROVIDER_SCRIPT, **changes: Any) -> None:
        self.folder, self.now_s, self.events, self.notes, self.metrics = folder, 1.0, [], {}, KubeletMetrics()
        (folder / "login").write_text(f"#!/bin/sh\n{script}\n")
        (folder / "login").chmod(0o755)
        (folder / "asked").write_text("")
        (folder / "config.yaml").write_text(configuration(**changes))
        self.answers()
        paths = {"image_credential_provider_config": str(folder), "image_credential_provider_bin_dir": str(folder)}
        clock = SimpleNamespace(now=lambda: self.now_s, monotonic=lambda: self.now_s)
        self.providers = CredentialProviders(
            build_hollow_config("n", "10.0.0.1", **paths), clock, self.lookup, self, self, self.metrics
        )

    def answers(self, password: str = "p", **changes: Any) -> None:
        logins = {"*.reg.test": {"username": "u", "password": password}, "other.test": {"username": "other"}}
        answer = {
            "apiVersion": PROTOCOL,
            "kind": "CredentialProviderResponse",
            "cacheKeyType": "Image",
            "auth": logins,
        }
        (self.folder / "answer").write_text(json.dumps(answer | changes))

    def asked(self) -> list[JsonObject]:
        return [json.loads(line) for line in (self.folder / "asked").read_text().splitlines()]

    async def lookup(self, kind: str, namespace: str, name: str) -> JsonObject:
        return {"metadata": {"uid": f"{kind}-{name}", "annotations": self.notes}}

    async def get(self, pod: JsonObject, audience: str, expiration_s: int) -> str:
        return f"{audience}-{meta.name(pod)}"

    def event(self, _pod: JsonObject, _type: str, _reason: str, message: str) -> None:
        self.events.append(message)


@scene(real_time, 60)
async def test_a_provider_is_asked_once_for_the_images_that_it_matches(*, tmp_path: Path) -> None:
    node = ProviderHarness(tmp_path, args=["get; ls"], env=[{"name": "WORD", "value": "w"}])
    assert await node.providers.find_credentials(pod(), "reg.test/app:1") == []
    found = await asyncio.gather(*(node.providers.find_credentials(pod(), IMAGE) for _ in range(5)))
    assert found == [[Credential(RegistryAuth("u", "p"), owner=CredentialOwner.NODE)]] * 5
    assert node.asked() == [{"apiVersion": PROTOCOL, "kind": "CredentialProviderRequest", "image": IMAGE[:-2]}]
    assert (tmp_path / "given").read_text() == "get; ls w\n"


@pytest.mark.parametrize(
    ("answer", "runs"),
    [
        ({}, [1, 1, 2, 3, 4]),
        ({"cacheKeyType": "Registry"}, [1, 1, 1, 2, 3]),
        ({"cacheKeyType": "Global", "cacheDuration": "1h"}, [1, 1, 1, 1, 1]),
        ({"cacheDuration": "0s"}, [1, 2, 3, 4, 5]),
    ],
)
@scene(real_time, 60)
async def test_credentials_are_cached_by_key_type_and_duration(*, tmp_path: Path, answer: dict, runs: list) -> None:
    node, counted = ProviderHarness(tmp_path), []
    node.answers(**answer)
    for node.now_s, image in ((1, IMAGE), (2, IMAGE + "0"), (3, "a.reg.test/b"), (60, "b.reg.test/b"), (61, IMAGE)):
        assert await node.providers.find_credentials(pod(), image)
        counted.append(len(node.asked()))
    assert counted == runs


@pytest.mark.parametrize(
    ("script", "said"),
    [
        ("echo hunter2; echo hunter2 >&2; exit 3", "exited with status 3"),
        ("echo hunter2", "error decoding"),
        ("echo '[\"hunter2\"]'", "error decoding"),
        ('sed s,/v1,/v1beta1, "$(dirname "$0")/answer"', "not a CredentialProviderResponse of"),
        ('sed s,Image,hunter2, "$(dirname "$0")/answer"', "valid cacheKeyType"),
        ("yes hunter2", "more than 1 MiB"),
        ("yes hunter2 >&2", "more than 1 MiB"),
    ],
)
@scene(real_time, 60)
async def test_provider_failure_event_omits_its_output(*, tmp_path: Path, script: str, said: str) -> None:
    node = ProviderHarness(tmp_path, script)
    assert await node.providers.find_credentials(pod(), IMAGE) == []
    (event,) = node.events
    assert said in event
    assert "hunter2" not in event
    assert node.metrics.provider_errors == {("login",): 1}


@scene(real_time, 60)
async def test_hung_provider_is_killed(*, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(provider_call, "PROVIDER_TIMEOUT_S", 0.1)
    node = ProviderHarness(tmp_path, "sleep 600 & exec >&- 2>&-; wait")
    assert await node.providers.find_credentials(pod(), IMAGE) == []
    assert node.events[0].endswith("it timed out after 0.1 s")


@scene(real_time, 60)
async def test_token_based_credentials_are_scoped_to_the_service_account(*, tmp_path: Path) -> None:
    keys = {"requiredServiceAccountAnnotationKeys": ["role"], "optionalServiceAccountAnnotationKeys": ["more"]}
    node = ProviderHarness(tmp_path, tokenAttributes=TOKENS | keys)
    assert (
        await node.providers.find_credentials(pod(), IMAGE)
        == await node.providers.find_credentials(pod(account=""), IMAGE)
        == []
    )
    node.notes |= {"role": "r", "private": "x"}
    wanted = Credential(
        RegistryAuth("u", "p"), "serviceaccounts-builder", "default", "builder", CredentialOwner.ACCOUNT
    )
    assert (
        await node.providers.find_credentials(pod(), IMAGE)
        == await node.providers.find_credentials(pod("second"), IMAGE)
        == [wanted]
    )
    await node.providers.find_credentials(pod("third", "stranger"), IMAGE)
    node.notes["more"] = "m"
    await node.providers.find_credentials(pod(), IMAGE)
    assert [(item["serviceAccountToken"], item["serviceAccountAnnotations"]) for item in node.asked()] == [
        ("reg-web", {"role": "r"}),
        ("reg-third", {"role": "r"}),
        ("reg-web", {"role": "r", "more": "m"}),
    ]


@scene(real_time, 60)
async def test_a_token_as_the_password_is_never_shared_between_pods(*, tmp_path: Path) -> None:
    node = ProviderHarness(tmp_path, tokenAttributes=TOKENS)
    node.answers("reg-web")
    assert await node.providers.find_credentials(pod(), IMAGE) == []
    node = ProviderHarness(tmp_path, tokenAttributes=TOKENS | {"cacheType": "Token"})
    node.answers("reg-web")
    for name in ("web", "web", "second"):
        assert await node.providers.find_credentials(pod(name), IMAGE)
    assert len(node.asked()) == 2


@pytest.mark.parametrize(
    ("text", "said"),
    [
        (configuration(matchImage=["a"]), "line 9, providers[0].matchImage: unknown field"),
        (configuration() + "  name: again\n", "duplicate key"),
        (configuration(name="../sh"), "without '/' or spaces"),
        (configuration(name="absent"), "absent did not exist on the node"),
        (configuration(name="config.yaml"), "chmod +x"),
        (configuration(matchImages=["https://reg.test"]), "without a scheme"),
        (configuration(matchImages=[]), "at least 1 item in matchImages"),
        (configuration(defaultCacheDuration=None), "defaultCacheDuration is missing"),
        (configuration(defaultCacheDuration="-1s"), "must not be negative"),
        (configuration(tokenAttributes=TOKENS, apiVersion=PROTOCOL + "beta1"), "only supported for"),
        (configuration(tokenAttributes=TOKENS | {"cacheType": None}), "cacheType is missing"),
        (configuration() + "---\n" + configuration(), 'duplicate provider name "login"'),
        ("", "at least one credential provider"),
    ],
)
def test_the_configuration_is_read_strictly(tmp_path: Path, text: str, said: str) -> None:
    ProviderHarness(tmp_path)
    (tmp_path / "config.yaml").write_text(text, encoding="utf-8-sig", newline="\r\n")
    with pytest.raises(ValueError, match=tmp_path.name) as raised:
        provider_config.load_providers(str(tmp_path), str(tmp_path))
    assert said in str(raised.value)


@scene(real_time, 60)
async def test_dockers_file_has_logins_for_the_whole_node(*, tmp_path: Path) -> None:
    file, found = tmp_path / "config.json", []
    logins = json.dumps({"auths": {"https://a.reg.test/v2/": {"auth": "dTpw"}, "*.reg.test": {}}})
    for text in (logins, "{", "[]"):
        file.write_text(text, encoding="utf-8-sig")
        found.append(await DockerConfigKeyring(str(file)).find_credentials(pod(), IMAGE))
    assert found == [[Credential(RegistryAuth("u", "p"), owner=CredentialOwner.NODE)], [], []]
