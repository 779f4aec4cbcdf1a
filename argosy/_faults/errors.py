"""The errors that end a test under faults before it has a verdict."""

from argosy._base.errors import UserError


class SetupError(UserError):
    """Raised when manifests cannot be rendered, or an operator or its test does not work even without a fault."""


class MachineTrouble(UserError):
    """The machine, and not the application or the command, kept a test from running, which is then inconclusive.

    The message says so, and names the machine's load or its full disk.
    """
