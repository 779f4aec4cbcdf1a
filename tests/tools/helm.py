"""Installs conda-forge's builds of Helm for the tests, as `helm` and `helm3` beside the running Python.

Neither Debian nor Helm's makers publish a package that pip or apt could install. `deploy/install.sh all` runs this.
"""

import asyncio
import shutil
import sys
import sysconfig
import tempfile
from pathlib import Path

VERSIONS = {"helm": "4.2.0", "helm3": "3.19.0"}
"""By the name of the program. The first is the one that the GitLab component installs."""
PROGRAMS_DIR = Path(sysconfig.get_path("scripts"))


def find_directory(program: str) -> Path:
    """Return the directory in which one of these programs is called `helm`, for the start of PATH."""
    return Path(sys.prefix, "opt", f"helm-{VERSIONS[program]}")


async def _download(version: str, target: Path) -> None:
    import rattler

    with tempfile.TemporaryDirectory() as directory:
        cache, prefix = Path(directory, "cache"), Path(directory, "prefix")
        records = await rattler.solve(
            ["conda-forge"],
            [f"kubernetes-helm=={version}"],
            gateway=rattler.Gateway(cache_dir=cache),
            virtual_packages=rattler.VirtualPackage.detect(),
        )
        await rattler.install(records, prefix, cache_dir=cache, show_progress=False)
        target.parent.mkdir(parents=True, exist_ok=True)
        # The program is linked statically. An interrupted copy must not pass for it.
        Path(shutil.copy(prefix / "bin/helm", target.with_suffix(".part"))).rename(target)


def main() -> None:
    """Install the versions that are missing."""
    for program, version in VERSIONS.items():
        if not (target := find_directory(program) / "helm").exists():
            print(f"== Installing Helm {version} from conda-forge", flush=True)
            asyncio.run(_download(version, target))
        if (link := PROGRAMS_DIR / program).resolve() != target.resolve():
            link.unlink(missing_ok=True)
            link.symlink_to(target)


if __name__ == "__main__":
    main()
