"""Draws a random sample of mutants, using Cosmic Ray's operators."""

import itertools
import random
import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from cosmic_ray.ast import ast_nodes, get_ast
from cosmic_ray.mutating import mutate_code
from cosmic_ray.operators.operator import Operator
from cosmic_ray.operators.provider import OperatorProvider

_SKIPPED = re.compile(r"^Variable|(Eq|Lt|LtE|Gt|GtE)_Is|_Is_(?!IsNot)|_IsNot_(?!Is)")
"""The operators that need arguments, and those that mix identity with comparison, which rarely changes behavior."""
OPERATORS = [OperatorProvider()[name]() for name in OperatorProvider() if not _SKIPPED.search(name)]

# Offering these nodes to each operator would take most of the time.
_NEVER_MUTATED = {"name", "string", "newline", "trailer", "atom", "atom_expr", "simple_stmt", "expr_stmt", "suite"}
_PUNCTUATION = tuple("()[]{},.:=")


@dataclass(frozen=True)
class Mutant:
    path: Path
    lines: range
    """The lines from the start of the statement to the change. A test that runs any of them may notice it."""
    operator: Operator
    occurrence: int
    runs_on_import: bool

    def build_source(self) -> str:
        return mutate_code(self.path.read_text(), self.operator, self.occurrence)


def draw_sample(paths: list[Path], count: int, seed: int) -> list[Mutant]:
    """Choose places, and then one mutant of each, so that the many crashing variants of a `+` do not dominate."""
    rng = random.Random(seed)
    places = [mutants for path in paths for mutants in _find_places(path)]
    rng.shuffle(places)
    return list(itertools.islice(filter(_compiles, map(rng.choice, places)), count))


def _compiles(mutant: Mutant) -> bool:
    """Return whether a mutant is valid Python. Cosmic Ray also replaces the `*` in a list of parameters."""
    try:
        compile(mutant.build_source(), mutant.path, "exec")
    except SyntaxError:
        return False
    return True


def _find_places(path: Path) -> Iterator[list[Mutant]]:
    occurrences = dict.fromkeys(OPERATORS, 0)
    for node in ast_nodes(get_ast(path.read_text())):
        if node.type in _NEVER_MUTATED or node in _PUNCTUATION:
            continue
        mutants = []
        for operator in OPERATORS:
            for (line, _), _ in operator.mutation_positions(node):
                statement = node.search_ancestor("simple_stmt") or node
                lines = range(min(statement.start_pos[0], line), line + 1)
                mutants.append(Mutant(path, lines, operator, occurrences[operator], not _is_in_function_body(node)))
                occurrences[operator] += 1
        if mutants and not _is_only_for_typing(node):
            yield mutants


def _is_in_function_body(node) -> bool:
    suite = node.search_ancestor("suite")
    return suite is not None and suite.search_ancestor("funcdef") is not None


def _is_only_for_typing(node) -> bool:
    if node.get_code(include_prefix=False).startswith(("if TYPE_CHECKING", "@overload")):
        return True
    while node.parent is not None:
        before = node.get_previous_sibling()
        if before == "->" or (before == ":" and node.parent.type in ("annassign", "tfpdef")):
            return True
        node = node.parent
    return False
