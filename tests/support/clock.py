"""A clock that a test sets."""


class ManualClock:
    def __init__(self) -> None:
        self.time_s = 1_800_000_000.0

    def now(self) -> float:
        return self.time_s

    def monotonic(self) -> float:
        return self.time_s
