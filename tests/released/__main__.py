"""Writes the snapshot for the version in pyproject.toml. Run `python -m tests.released` once for each release."""

from tests.released import command_line, environment, json_output, manual, pytest_plugin, python_names, snapshot
from tests.tools.python_api import INTERNAL_MEMBERS

interface = {
    **python_names.describe(INTERNAL_MEMBERS),
    **pytest_plugin.describe(),
    **command_line.describe(),
    **environment.describe(),
    **json_output.describe(),
}
print(f"Wrote {snapshot.write(interface)} and {manual.write_pages()}.")
