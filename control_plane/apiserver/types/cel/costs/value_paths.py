"""The path from a CEL variable to a value, as a sequence of field names, `@items`, `@keys` and `@values`.

Upstream stores paths in Go slices, which share a backing array while it has spare capacity. When two paths extend a
common one, the later overwrites the earlier one's last step, so that a value's size is looked up under the wrong
path. That affects which rules are rejected, so this module reproduces the aliasing.
"""

from __future__ import annotations


class ValuePath:
    """The path from a CEL variable to a nested value, under which cost estimation looks up the value's size.

    `steps` holds the path's true segments, such as field names. `lookup_steps` holds the segments that upstream would
    use. They can differ, because upstream's paths share Go slices and can overwrite each other.
    """

    __slots__ = ("_length", "_memory", "steps")

    def __init__(self, *steps: str) -> None:
        self.steps = steps
        self._memory = list(steps)
        self._length = len(steps)

    def __bool__(self) -> bool:
        return self._length > 0

    @property
    def lookup_steps(self) -> tuple[str, ...]:
        """The path segments under which upstream would look up this value's size.

        They usually equal `steps`. But upstream's paths share memory, so extending another path can overwrite a
        segment of this one. Argosy copies that quirk to get the same cost estimates.
        """
        return tuple(self._memory[: self._length])

    def with_step(self, step: str) -> ValuePath:
        """Return this path extended by one step, sharing memory as Go's `append` would."""
        found = ValuePath()
        found.steps = (*self.steps, step)
        found._length = self._length + 1
        if self._length < len(self._memory):
            found._memory = self._memory
            self._memory[self._length] = step
        else:
            room = max(2 * self._length, 1)
            found._memory = [*self._memory, step, *[""] * (room - self._length - 1)]
        return found
