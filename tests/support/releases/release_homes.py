"""Builds the home that a released commit leaves behind, and caches it in the user's cache folder.

The commit is extracted from git's history and installed into a separate environment. Its region is then filled by
`releases/fill_home.py`, stopped and archived.
"""

import hashlib
import os
import platform
import shutil
import sys
import tarfile
import tempfile
import tomllib
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import platformdirs
import pytest
from filelock import FileLock
from packaging.specifiers import SpecifierSet

from support import ROOT
from support.commands import run_command
from support.environment import environment_without

FILL_SCRIPT = ROOT / "tests/releases/fill_home.py"
TIMEOUT_SECONDS = 1200
_NOT_INHERITED = ("AWS_", "PG", "MYSQL_", "AURORA_LAB_", "PYTHON", "PYTEST_", "VIRTUAL_ENV", "UV_PROJECT")


def cache_path(release: str, features: Sequence[str]) -> Path:
    """Return the path of a cached home. Its name has a hash of the fill script and the features."""
    digest = hashlib.sha256(FILL_SCRIPT.read_bytes() + " ".join(features).encode()).hexdigest()[:8]
    return platformdirs.user_cache_path("aurora-lab") / "release-homes" / f"{release}-{digest}.tar.gz"


def ensure_home_archive(release: str, features: Sequence[str]) -> Path:
    """Return an archive with the folder `home`, and build it unless it is cached.

    Building needs git's history and uv. Skip the test if either is missing.
    """
    target = cache_path(release, features)
    target.parent.mkdir(parents=True, exist_ok=True)
    with FileLock(target.with_name(f"{release}.lock")):  # other workers need the same home
        if not target.is_file():
            _build_home_archive(release, features, target)
    return target


def missing_commit_reason(release: str, root: Path = ROOT) -> str:
    """Explain why this checkout lacks the commit, and what to do. Return an empty string if it has the commit."""
    if shutil.which("git") is None:
        return "git is not installed"
    if not (root / ".git").exists():
        return "this copy of the project has no git history; use `git clone` instead of an archive"
    if run_command([*_git_command(root), "cat-file", "-e", f"{release}^{{commit}}"]).returncode == 0:
        return ""
    if run_command([*_git_command(root), "rev-parse", "--is-shallow-repository"]).stdout.strip() == "true":
        return "this clone is shallow; run `git fetch --unshallow`"
    return "this repository's history doesn't have that commit; fetch it from the project's own repository"


def _git_command(root: Path) -> list[str]:
    return ["git", "-c", f"safe.directory={root}", "-C", str(root)]


@dataclass(frozen=True)
class InstalledRelease:
    """A release's source in `folder/source`, with its own environment. Its home is `folder/home`."""

    commit: str
    folder: Path
    environment: dict[str, str]

    def run(self, *command: str | Path) -> None:
        result = run_command(command, env=self.environment, cwd=self.folder, timeout=TIMEOUT_SECONDS)
        assert result.returncode == 0, f"release {self.commit}: {command}\n{result.stdout}{result.stderr}"


@contextmanager
def install_release(release: str) -> Iterator[InstalledRelease]:
    """Skip the test if git's history or uv is missing."""
    uv = os.environ.get("UV") or shutil.which("uv")
    if reason := missing_commit_reason(release) or ("" if uv else "uv is not installed"):
        pytest.skip(f"release {release} can't be installed: {reason}")
    # Use a short path that other users can enter. When the tests run as root, the database servers run as another
    # user.
    with tempfile.TemporaryDirectory(prefix="release-", dir="/tmp") as name:
        folder = Path(name).resolve()
        folder.chmod(0o755)
        source = folder / "source"
        environment = environment_without(*_NOT_INHERITED)
        environment["AURORA_LAB_HOME"] = str(folder / "home")
        environment["PATH"] = f"{source / '.venv' / 'bin'}{os.pathsep}{os.environ['PATH']}"
        installed = InstalledRelease(release, folder, environment)
        run = installed.run
        run(*_git_command(ROOT), "archive", "--prefix=source/", f"--output={folder / 'source.tar'}", release)
        run("tar", "-xf", "source.tar")
        run(str(uv), "sync", "--project", source, "--no-default-groups", "--python", _python_for(source))
        yield installed


def _build_home_archive(release: str, features: Sequence[str], target: Path) -> None:
    with install_release(release) as installed:
        try:
            installed.run("aurora-lab", "start", "--runtime", "embedded")
            in_region = 'eval "$(aurora-lab env --shell bash)" && exec python -P "$@"'
            installed.run("bash", "-c", in_region, "bash", FILL_SCRIPT, *features)
        finally:
            installed.run("aurora-lab", "stop")
        partial_file = target.with_suffix(".new")
        with tarfile.open(partial_file, "w:gz", compresslevel=1) as archive:
            archive.add(installed.folder / "home", "home")
        partial_file.replace(target)


def _python_for(source: Path) -> str:
    """Return this Python if the release supports it, and otherwise a version specifier for uv."""
    project = tomllib.loads((source / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    supported = project["requires-python"]
    return sys.executable if platform.python_version() in SpecifierSet(supported) else supported
