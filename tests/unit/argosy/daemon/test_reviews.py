"""Test delegated TokenReviews and SubjectAccessReviews, and their caching."""

from __future__ import annotations

from argosy.daemon import reviews
from argosy.daemon.reviews import AccessReviews, TokenReviews, User, bearer_token, of_certificate
from tests.clock import HandClock
from tests.scene import real_time, scene

READER = User("system:serviceaccount:monitoring:prometheus", ("system:serviceaccounts",), "u1")


class Reviews:
    """A fake review resource that records the requests it receives."""

    def __init__(self, answer):
        self.answer = answer
        self.asked = []

    async def create(self, review):
        self.asked.append(review["spec"])
        return {"status": self.answer(review["spec"])}


class Api:
    def __init__(self):
        self.tokenreviews = Reviews(self.who)
        self.subjectaccessreviews = Reviews(self.may)

    def who(self, spec):
        if spec["token"] != "good":
            return {"authenticated": False}
        return {"authenticated": True, "user": {"username": READER.name, "groups": [*READER.groups], "uid": "u1"}}

    def may(self, spec):
        return {"allowed": spec.get("resourceAttributes", {}).get("subresource") == "metrics", "reason": "RBAC"}


@scene(real_time)
async def test_token_review_is_cached_until_it_expires():
    api, clock = Api(), HandClock()
    tokens = TokenReviews(api, clock, keep_s=120)
    assert await tokens.user("good") == READER
    assert await tokens.user("bad") is None
    assert (await tokens.user("good"), await tokens.user("bad")) == (READER, None)
    assert [spec["token"] for spec in api.tokenreviews.asked] == ["good", "bad"]
    clock.time_s += 121
    await tokens.user("good")
    assert len(api.tokenreviews.asked) == 3


@scene(real_time)
async def test_token_review_cache_is_bounded(*, monkeypatch):
    monkeypatch.setattr(reviews, "CACHED_TOKENS", 2)
    api = Api()
    tokens = TokenReviews(api, HandClock())
    for token in ("a", "b", "c", "c", "b", "a"):
        await tokens.user(token)
    assert [spec["token"] for spec in api.tokenreviews.asked] == ["a", "b", "c", "a"]


@scene(real_time)
async def test_denials_are_cached_for_less_time_than_approvals():
    api, clock = Api(), HandClock()
    rights = AccessReviews(api, clock, allowed_s=300, denied_s=30)
    metrics, proxy = ({"verb": "get", "resource": "nodes", "subresource": part} for part in ("metrics", "proxy"))
    assert await rights.resource(READER, metrics) == (True, "RBAC")
    assert await rights.resource(READER, proxy) == (False, "RBAC")
    clock.time_s += 31
    await rights.resource(READER, metrics)
    await rights.resource(READER, proxy)
    subresources = [spec["resourceAttributes"]["subresource"] for spec in api.subjectaccessreviews.asked]
    assert subresources == ["metrics", "proxy", "proxy"]
    assert api.subjectaccessreviews.asked[0]["user"] == READER.name


@scene(real_time)
async def test_system_masters_skips_the_access_review():
    api = Api()
    administrator = of_certificate(((("organizationName", "system:masters"),), (("commonName", "admin"),)))
    assert administrator is not None
    assert await AccessReviews(api, HandClock()).path(administrator, "get", "/metrics") == (True, "")
    assert api.subjectaccessreviews.asked == []


def test_nameless_certificate_or_non_bearer_header_gives_no_identity():
    assert of_certificate(((("organizationName", "system:masters"),),)) is None
    assert of_certificate(None) is None
    assert (bearer_token("Bearer  abc"), bearer_token("Basic abc"), bearer_token("")) == ("abc", "", "")
