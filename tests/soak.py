"""Whether the tests run under `make soak`, which covers exhaustively what `make test` only samples."""

import os

SOAKING = bool(os.environ.get("SOAK"))
