"""Makes the home that a released commit leaves behind, and keeps it in the user's cache folder.

The commit is unpacked from git's history and installed into an environment of its own. Its region is then filled by
`releases/fill_home.py`, stopped, and packed.
"""

from __future__ import annotations

import hashlib
import os
import platform
import shutil
import sys
import tarfile
import tempfile
import tomllib
from collections.abc import Sequence
from pathlib import Path

import platformdirs
import pytest
from filelock import FileLock
from packaging.specifiers import SpecifierSet

from support.running import ran

ROOT = Path(__file__).resolve().parents[3]
FILL = ROOT / "checks/tests/releases/fill_home.py"
TIMEOUT = 1200
_NOT_INHERITED = ("AWS_", "PG", "MYSQL_", "AURORA_LAB_", "PYTHON", "PYTEST_", "VIRTUAL_ENV", "UV_PROJECT")


def cache_path(release: str, features: Sequence[str]) -> Path:
    """Where a home is cached. The name changes with what is put into the home."""
    digest = hashlib.sha256(FILL.read_bytes() + " ".join(features).encode()).hexdigest()[:8]
    return platformdirs.user_cache_path("aurora-lab") / "release-homes" / f"{release}-{digest}.tar.gz"


def packed_home(release: str, features: Sequence[str]) -> Path:
    """An archive with the folder `home`. Skips the test if it has to be made, and git's history or uv is missing."""
    target = cache_path(release, features)
    target.parent.mkdir(parents=True, exist_ok=True)
    with FileLock(target.with_name(f"{release}.lock")):  # other test processes want the same home
        if not target.is_file():
            _make(release, features, target)
    return target


def why_no_commit(release: str, root: Path = ROOT) -> str:
    """Why a commit can't be read from this checkout, and what to do; empty if it can."""
    if shutil.which("git") is None:
        return "git is not installed"
    if not (root / ".git").exists():
        return "this copy of the project has no git history; use `git clone` instead of an archive"
    if ran([*_git(root), "cat-file", "-e", f"{release}^{{commit}}"]).returncode == 0:
        return ""
    if ran([*_git(root), "rev-parse", "--is-shallow-repository"]).stdout.strip() == "true":
        return "this clone is shallow; run `git fetch --unshallow`"
    return "this repository's history doesn't have that commit; fetch it from the project's own repository"


def _git(root: Path) -> list[str]:
    return ["git", "-c", f"safe.directory={root}", "-C", str(root)]


def _make(release: str, features: Sequence[str], target: Path) -> None:
    uv = os.environ.get("UV") or shutil.which("uv")
    if reason := why_no_commit(release) or ("" if uv else "uv is not installed"):
        pytest.skip(f"the home of release {release} can't be made: {reason}")
    # A short path that root's servers can enter, which run as another user.
    with tempfile.TemporaryDirectory(prefix="release-", dir="/tmp") as name:
        folder = Path(name).resolve()
        folder.chmod(0o755)
        source, home = folder / "source", folder / "home"
        environment = {key: value for key, value in os.environ.items() if not key.startswith(_NOT_INHERITED)}
        environment["AURORA_LAB_HOME"] = str(home)
        environment["PATH"] = f"{source / '.venv' / 'bin'}{os.pathsep}{os.environ['PATH']}"

        def run(*command: str | Path) -> None:
            done = ran(command, env=environment, cwd=folder, timeout=TIMEOUT)
            assert done.returncode == 0, f"release {release}: {command}\n{done.stdout}{done.stderr}"

        run(*_git(ROOT), "archive", "--prefix=source/", f"--output={folder / 'source.tar'}", release)
        run("tar", "-xf", "source.tar")
        run(str(uv), "sync", "--project", source, "--no-default-groups", "--python", _python_for(source))
        try:
            run("aurora-lab", "start", "--runtime", "embedded")
            in_region = 'eval "$(aurora-lab env --shell bash)" && exec python -P "$@"'
            run("bash", "-c", in_region, "bash", FILL, *features)
        finally:
            run("aurora-lab", "stop")
        unfinished = target.with_suffix(".new")
        with tarfile.open(unfinished, "w:gz", compresslevel=1) as archive:
            archive.add(home, "home")
        unfinished.replace(target)


def _python_for(source: Path) -> str:
    """This Python, or a request for one that the release supports."""
    project = tomllib.loads((source / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    supported = project["requires-python"]
    return sys.executable if platform.python_version() in SpecifierSet(supported) else supported
