"""Lines of containers' logs, as a runtime writes them."""


def cri_log_line(second: int, text: str, stream: str = "stdout", tag: str = "F") -> str:
    return f"2026-11-23T12:00:{second:02d}.5Z {stream} {tag} {text}\n"
