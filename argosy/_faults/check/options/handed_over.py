"""Puts the values that the commands of `--setup` hand over into the requests."""

import itertools
import re
import shlex
from collections.abc import Mapping
from dataclasses import replace
from typing import Final
from urllib.parse import quote

from argosy._base.files.pipes import is_piped
from argosy._diagnosis.given_values import SETUP_VALUE
from argosy._faults.check.options import CheckOptions
from argosy._faults.check.options.parsing import parse_traffic
from argosy._faults.engine.traffic import eventually
from argosy.deploy.faults.fault import FaultError

OUTPUT_VARIABLE: Final = "ARGOSY_OUTPUT"
"""Names the file to which a command appends lines of the form `NAME=VALUE`."""
_URL_CHARACTERS: Final = "/%:@!$&'()*+,;=?[]"


def list_wanted(options: CheckOptions) -> set[str]:
    """Return the names of the values that the requests use."""
    texts = (*options.requests, *options.headers, *(word for each in options.traffic for word in each.words))
    return {name for each in texts for name in SETUP_VALUE.findall(each)}


def validate_setup(options: CheckOptions) -> None:
    """Raise FaultError for a mistake that would otherwise show only after the installation."""
    commands = options.installation.setups if options.installation else ()
    if not (wanted := list_wanted(options)):
        return
    if not commands:
        raise FaultError(f"{{setup.{min(wanted)}}} needs a --setup command that hands that value over")
    files = (word.partition("@")[2] for each in options.requests for word in _split_request(each)[1])
    if piped := next((each for each in files if each == "-" or (each and is_piped(each))), None):
        raise FaultError(f"@{piped} is a pipe, but requests with values from --setup are read twice; pass a file")


def fill_requests(options: CheckOptions, values: Mapping[str, str]) -> CheckOptions:
    """Return the options with the values in their requests. Raises FaultError."""
    if not (wanted := list_wanted(options)):
        return options
    if missing := sorted(each for each in wanted if not values.get(each)):
        raise FaultError(f"--setup gave no value for {missing[0]}; append `{missing[0]}=VALUE` to ${OUTPUT_VARIABLE}")

    requests = [_fill_request(each, values) for each in options.requests]
    headers = [_fill(each, values) for each in options.headers]
    traffic = [replace(each, words=tuple(_fill(word, values) for word in each.words)) for each in options.traffic]
    filled = replace(options, requests=requests, headers=headers, traffic=traffic)
    return replace(filled, parsed_requests=parse_traffic(filled))


def _fill(text: str, values: Mapping[str, str]) -> str:
    return SETUP_VALUE.sub(lambda match: values[match[1]], text)


def _fill_request(text: str, values: Mapping[str, str]) -> str:
    """Return a request with its values. Its target is a URL, and only its options are quoted as in a shell."""
    if not SETUP_VALUE.search(text):
        return text
    target, words = _split_request(text)
    filled = []
    for before, word in itertools.pairwise(["", *words]):
        if before == eventually.FLAG:
            filled.append(_fill_request(word, values))
        elif word.startswith(attached := f"{eventually.FLAG}="):
            filled.append(attached + _fill_request(word.removeprefix(attached), values))
        else:
            filled.append(_fill(word, values))
    return f"{_fill_target(target, values)} {shlex.join(filled)}".rstrip()


def _fill_target(target: str, values: Mapping[str, str]) -> str:
    """Fill in a target. A value in a query is encoded whole, and one in a path may be a path that is encoded."""

    def encode(match: re.Match[str]) -> str:
        is_in_query = "?" in target[: match.start()]
        return quote(values[match[1]], safe="" if is_in_query else _URL_CHARACTERS, errors="surrogateescape")

    return SETUP_VALUE.sub(encode, target)


def _split_request(text: str) -> tuple[str, list[str]]:
    """Return a request's method and target as they are written, and the words of its options. Raises FaultError."""
    target, *options = re.split(r"\s+(?=-)", text.strip(), maxsplit=1)
    try:
        return target, shlex.split("".join(options))
    except ValueError as error:
        raise FaultError(f"cannot read the options of a request: {str(error).lower()}") from None
