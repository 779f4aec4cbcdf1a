"""What a scenario needs of the tool that deploys the application, to go from the released version to the new one."""

from collections.abc import Mapping, Sequence
from typing import Final, Protocol

HOLD_S: Final = 20
"""How long old and new pods serve together."""


class Deployer(Protocol):
    """Its methods raise Interrupted, or UserError or ApiError if this machine is to blame."""

    @property
    def holds(self) -> Mapping[str, int]:
        """The workloads whose `minReadySeconds` it raises to `HOLD_S`, each with its own value."""

    async def prepare(self, *, is_back: bool) -> None:
        """Do what precedes the upgrade or the rollback, and changes nothing for the running pods."""

    async def deploy(self, *, is_back: bool) -> str | None:
        """Upgrade or roll back, and return why that has failed, if it has."""

    async def test(self, releases: Sequence[str] | None = None) -> dict[str, str | None]:
        """Run the charts' own tests, and return why each release has failed them, if it has."""
