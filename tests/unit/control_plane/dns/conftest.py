"""A fixture with the fake API that the DNS server reads."""

import pytest

from tests.unit.fake_api import FakeApi


@pytest.fixture
def api() -> FakeApi:
    return FakeApi()
