"""The root of the checkout, for tests that read its documentation or run its programs."""

from pathlib import Path
from typing import Final

ROOT: Final = Path(__file__).resolve().parents[1]
