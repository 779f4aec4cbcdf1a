"""Describes one option of a check, and a command line as a list of flags. `--help` imports this, so it is light."""

import re
from collections.abc import Sequence
from dataclasses import dataclass, field, fields, replace
from enum import Enum, auto
from typing import TYPE_CHECKING, Any, Final, NamedTuple

if TYPE_CHECKING:  # The command line's help needs this module, and must not wait for the engine.
    from argosy._faults.check.judging.acceptance import Acceptance

FILE_NAME: Final = "argosy-check.yaml"


class Kind(Enum):
    """What an option's text is. That decides how it is parsed, and which parts of it may be secret."""

    TEXT = auto()
    TARGET = auto()
    NAMES = auto()
    """It may have several, with commas between them."""
    SINGLETONS = auto()
    OBJECTS = auto()
    SCENARIOS = auto()
    SKIPS = auto()
    SHARD = auto()
    FINDINGS = auto()
    DURATION = auto()
    FORMAT = auto()
    SOURCE = auto()
    IMAGE = auto()
    INPUT = auto()
    OUTPUT = auto()
    COMMAND = auto()
    REQUEST = auto()
    HEADER = auto()
    SETTING = auto()

    @property
    def may_be_secret(self) -> bool:
        """Whether a text of this kind may hold a credential anywhere."""
        return self in (Kind.COMMAND, Kind.REQUEST, Kind.HEADER, Kind.SETTING)


@dataclass(frozen=True)
class Option:
    """A flag of `argosy check`, which is also a key of its file and a keyword of `Cluster.check`."""

    flag: str
    """Such as `--allow-host`. That of the arguments has no dashes."""
    default: Any
    """A tuple makes it a list, a number a number, and a boolean a switch, whose flag sets the other value."""
    help: str
    kind: Kind = Kind.TEXT
    metavar: str | None = None
    short: str = ""
    heading: str = "General"
    key: str = ""
    """Its key in the file, if that is not its flag in camel case."""
    first_key: str = ""
    """The key of its own value, within an entry that also has those of its followers."""
    description: str = ""
    """What it means in the file, if its help does not suit its key."""
    followers: Sequence[Option] = ()
    """The options that belong to the value of this one that they follow."""
    limits: tuple[float, float] | None = None
    is_in_file: bool = True
    is_replayed: bool = True
    is_required: bool = False
    """Whether each value of the option that it follows needs it."""
    adds_to_file: bool = False
    """Whether its flag adds to the file's values, and a file to those that it extends, or replaces them."""
    name: str = ""
    """The field that has its value."""

    def __post_init__(self) -> None:
        camel_case = re.sub(r"-(\w)", lambda match: match[1].upper(), self.flag.lstrip("-"))
        object.__setattr__(self, "key", self.key or camel_case)
        object.__setattr__(self, "description", self.description or self.help)

    @property
    def is_list(self) -> bool:
        """Whether it can be repeated."""
        return isinstance(self.default, tuple)

    @property
    def is_switch(self) -> bool:
        """Whether its flag takes no value."""
        return isinstance(self.default, bool)

    @property
    def opposite(self) -> str:
        """The flag that undoes a switch of the file, or an empty string."""
        if not self.is_switch or not self.is_in_file:
            return ""
        return self.flag.replace("--no-", "--") if self.default else self.flag.replace("--", "--no-")

    @property
    def shown_default(self) -> Any:
        """The default as a user would write it."""
        if self.kind is Kind.DURATION:
            return f"{self.default:g}s" if self.default else ""
        return False if self.is_switch else self.default


def option(flag: str, default: Any, *arguments: Any, **settings: Any) -> Any:
    """Return the field of a dataclass for an `Option`."""
    declared = Option(flag, default, *arguments, **settings)
    return field(default=default, repr=not declared.kind.may_be_secret, metadata={"option": declared})


def list_options(record: Any) -> list[Option]:
    """Return the options that a dataclass declares."""
    return [replace(each.metadata["option"], name=each.name) for each in fields(record) if each.metadata]


class Given(NamedTuple):
    """One flag with its value, which a switch lacks. An argument has the flag `targets`."""

    flag: str
    value: str | None = None

    @property
    def words(self) -> list[str]:
        """Its words on a command line."""
        flag = [self.flag] if self.flag.startswith("-") else []
        return flag if self.value is None else [*flag, self.value]


@dataclass(frozen=True)
class UsedFile:
    """The file from which a check has taken options."""

    path: str
    given: Sequence[Given] = field(default=(), repr=False)
    """The command line, as it was typed."""
    accepted: Sequence[Acceptance] = ()
    unused: Sequence[str] = ()
    """Its keys for a temporary cluster, if `--name` has chosen one that runs instead."""


def group(given: Sequence[Given], leader: Option) -> list[tuple[str, list[Given]]]:
    """Return each value of an option with the flags that follow it. The first also gets those before it.

    Raises ValueError if they have none to follow.
    """
    groups = [(value or "", list[Given]()) for flag, value in given if flag == leader.flag]
    seen = 0
    for each in given:
        if each.flag == leader.flag:
            seen += 1
        elif any(each.flag == one.flag for one in leader.followers):
            if not groups:
                needed = "a chart, which -f names" if leader.kind is Kind.SOURCE else f"a {leader.flag} before it"
                raise ValueError(f"{each.flag} needs {needed}")
            groups[max(0, seen - 1)][1].append(each)
    return groups
