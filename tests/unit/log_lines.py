"""Builds container log lines in the format that a runtime writes."""


def cri_log_line(second: int, text: str, stream: str = "stdout", tag: str = "F") -> str:
    return f"2026-11-23T12:00:{second:02d}.5Z {stream} {tag} {text}\n"
