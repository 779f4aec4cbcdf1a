"""Turns options back into the command that repeats a check. It is the inverse of `parsing`."""

import os
import shlex
from collections.abc import Sequence
from dataclasses import replace

from argosy._base.well_known import DEFAULT_CLUSTER_NAME, cluster_name_flag
from argosy._diagnosis.given_values import GivenValues
from argosy._faults.check.options import (
    BY_FLAG,
    MAX_DOWNTIME,
    SKIP_REASON,
    CheckOptions,
    Installation,
    Singleton,
    Skip,
    Source,
)
from argosy._faults.check.options.option import FILE_NAME, Given, list_options
from argosy._faults.check.options.values import format_value, hide_value
from argosy._faults.check.planning import Planned
from argosy._faults.engine.disturbance import Subject
from argosy._faults.engine.learnt import Learnt
from argosy._faults.report.replay import redact_command


def list_flags(record: CheckOptions | Installation | Source) -> list[Given]:
    """Return the flags for the options that do not have their default. Nothing in them is hidden."""
    flags = list_flags(record.installation) if isinstance(record, CheckOptions) and record.installation else []
    for option in list_options(record):
        if (value := getattr(record, option.name)) in (option.default, None):
            continue
        for each in value if option.is_list else [value]:
            if isinstance(each, Source):
                flags += [Given(option.flag, each.location), *list_flags(each)]
            elif isinstance(each, Singleton):
                flags.append(Given(option.flag, each.workload))
                if each.max_downtime_s is not None:
                    flags.append(Given(MAX_DOWNTIME.flag, format_value(MAX_DOWNTIME, each.max_downtime_s)))
            elif isinstance(each, Skip):
                flags += [Given(option.flag, each.scenario), Given(SKIP_REASON.flag, each.reason)]
            else:
                flags.append(Given(option.flag, None if option.is_switch else format_value(option, each)))
    return flags


def format_command(cluster: str, options: CheckOptions, only: Sequence[Planned], learnt: Learnt | None) -> str:
    """Return the command for the whole check, or for the scenarios in `only`, with placeholders for secrets."""
    added = [Given("--learnt", each) for each in sorted(map(str, learnt.facts if learnt else ()))]
    added += [Given("--only", str(each)) for each in only]
    dropped = {each.flag for each in added} | {each.flag for each in BY_FLAG.values() if not each.is_replayed}
    if options.installation:
        dropped.add("--name")  # It belongs to --reuse.
    if only:
        dropped.add("--strict")
    if options.file:  # What was typed leaves the file's options and their secrets in their places.
        flags = list(options.file.given)
        if only and options.strict:
            added.append(Given("--no-strict"))
    else:
        flags = list_flags(replace(options, name=DEFAULT_CLUSTER_NAME))
        if cluster_name_flag(cluster) and not options.installation:
            flags.append(Given("--name", cluster))
        if os.path.exists(FILE_NAME):
            flags.insert(0, Given("--no-config"))
        # An image that only a step uses would be rejected without that step.
        has_images = options.installation and options.installation.images
        if only and not has_images and not any(each.scenario.subject is Subject.STEP for each in only):
            dropped |= {"--step", "--step-until", "--trust-steps"}
    kept = [_shorten_and_hide(each) for each in flags if each.flag not in dropped]
    kept.sort(key=lambda each: each.flag != "targets")
    return redact_command(shlex.join(["argosy", "check", *(word for each in (*kept, *added) for word in each.words)]))


def _shorten_and_hide(given: Given) -> Given:
    option = BY_FLAG.get(given.flag)
    if option is None or given.value is None:
        return given
    return Given(option.short or option.flag, hide_value(option, given.value, GivenValues()))
