"""Downloads PyPI packages by the settings of the user's uv or pip, such as a company index.

Neither installer keeps an unfinished download. So the installer only locates the wheel, `transfer.py` fetches it, and
the installer unpacks it. If that takes settings that only the installer has, such as a login, it fetches the wheel too.
"""

import json
import os
import re
import shutil
import sys
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from importlib.machinery import PathFinder
from pathlib import Path
from typing import NamedTuple
from urllib.parse import unquote, urlsplit
lazy import tomllib
lazy from importlib import metadata

from aurora_lab.common.environment import PYTHON_COMMAND
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.downloads import (
    ARCHIVES_FOLDER,
    DownloadInterruptedError,
    download_folder,
    reset_progress,
    run_download,
)

WHEEL_PYTHON_VERSION = "3.12"
"""The Python version to request wheels for.

Some packages require at least this version, but the lab only uses files from them that don't depend on it.
"""
MIN_LOCATING_PIP = (25, 3)
"""Earlier versions download a wheel even for a dry run."""
_WHEEL_OPTIONS = (
    "--python-version",
    WHEEL_PYTHON_VERSION,
    "--no-deps",
    "--no-binary=:none:",
    "--only-binary",
    ":all:",
)
_INSTALLER_ENVIRONMENT = {
    "UV_PYTHON": sys.executable,
    "UV_PYTHON_DOWNLOADS": "never",
    "UV_NO_CACHE": "1",  # a cache wouldn't help, because nothing is downloaded twice
    "UV_HTTP_RETRIES": "1",  # without a network, three retries take ten seconds per package
    "PIP_RETRIES": "1",
    "PIP_RESUME_RETRIES": "50",  # only for a download that has begun
    # Override what pip.conf sets for installing into an environment. pip refuses `--target` with the first two.
    "PIP_USER": "0",
    "PIP_REQUIRE_VIRTUALENV": "0",
    "PIP_REQUIRE_HASHES": "0",
    "PIP_CONSTRAINT": os.devnull,
    "PIP_IGNORE_REQUIRES_PYTHON": "1",  # before 23.3, pip checks against its own Python version
    "PIP_DISABLE_PIP_VERSION_CHECK": "1",
}


_Run = Callable[[Sequence[str]], str]


class _Wheel(NamedTuple):
    url: str
    sha256: str
    size: int


def download_package(package: str, folder: Path, downloads: Path | None = None, title: str = "") -> None:
    """Unpack a PyPI package, such as `name==1.0`, into a folder. Raises RuntimeUnavailableError.

    An interrupted download is resumed by the next call with the same `downloads` folder. `title` replaces the
    package in progress bars and errors.
    """
    installer = _installer_command()
    staging = folder.parent
    downloads = downloads or download_folder(folder)
    # The lab names one version, so a limit on the date could only refuse it. Older uvs don't know `false`.
    no_date_limit = {"UV_EXCLUDE_NEWER": "false"} if b"exclude-newer" in _read_uv_settings() else {}
    run = partial(
        run_download,
        title=title or package,
        staging=staging,
        folder=downloads,
        environment=_INSTALLER_ENVIRONMENT | no_date_limit,
    )
    install = [*installer, "install", "--quiet", *_WHEEL_OPTIONS, "--target", str(folder)]
    no_hashes = ["--no-require-hashes"] if _is_uv(installer) else []
    requirements = staging / "requirements.txt"
    requirements.write_text(package, encoding="utf-8")
    reset_progress(downloads)
    wheels = _locate_wheels(installer, requirements, run)
    if wheels and not _needs_installers_connection(installer, run):
        url, sha256, size = wheels[0]
        name = Path(unquote(urlsplit(url).path)).name
        fetch = [*PYTHON_COMMAND, "-m", "aurora_lab.emulator.runtime.transfer"]
        try:
            run([*fetch, str(downloads), url, name, sha256, str(size)])
            run([*install, *no_hashes, str(downloads / ARCHIVES_FOLDER / name)])
        except DownloadInterruptedError:
            raise
        except RuntimeUnavailableError:
            pass  # the installer may have the login or the certificate that was missing
        else:
            return
    reset_progress(downloads)
    hashes = "".join(f" --hash=sha256:{wheel.sha256}" for wheel in wheels)
    requirements.write_text(package + hashes, encoding="utf-8")
    run([*install, *(["--require-hashes"] if wheels else no_hashes), "--requirement", str(requirements)])


def _is_uv(installer: Sequence[str]) -> bool:
    return len(installer) == 2 and installer[1] == "pip"


def _locate_wheels(installer: Sequence[str], requirements: Path, run: _Run) -> list[_Wheel]:
    """Return the wheels that suit this machine, or none if the installer can't name their URLs and hashes."""
    with suppress(RuntimeUnavailableError, LookupError, ValueError):
        if _is_uv(installer):
            lock = run([*installer, "compile", *_WHEEL_OPTIONS, "--format", "pylock.toml", str(requirements)])
            return [
                _Wheel(wheel["url"], wheel["hashes"]["sha256"], wheel.get("size", 0))
                for wheel in tomllib.loads(lock)["packages"][0]["wheels"]
            ]
        version = re.findall(r"\d+", run([*installer, "--version"]))[:2]
        if tuple(map(int, version)) >= MIN_LOCATING_PIP:
            dry_run = ["--dry-run", "--ignore-installed", "--report", "-", "--requirement", str(requirements)]
            report = json.loads(run([*installer, "install", "--quiet", *_WHEEL_OPTIONS, *dry_run]))
            wheel = report["install"][0]["download_info"]
            return [_Wheel(wheel["url"], wheel["archive_info"]["hashes"]["sha256"], 0)]
    return []


def _needs_installers_connection(installer: Sequence[str], run: _Run) -> bool:
    """Whether the user has set a proxy that urllib would bypass: it reads only $http_proxy and $https_proxy."""
    if os.environ.get("all_proxy") or os.environ.get("ALL_PROXY"):  # noqa: SIM112 - both spellings are in use
        return True
    if not _is_uv(installer):
        return ".proxy=" in run([*installer, "config", "list"])
    return bool(re.search(rb"https?-proxy\W*=", _read_uv_settings()))


def _read_uv_settings() -> bytes:
    """Return the content of the user's and the system's uv.toml."""
    folders = [
        os.environ.get("XDG_CONFIG_HOME") or os.path.expanduser("~/.config"),  # noqa: PTH111 - there may be no home
        *(os.environ.get("XDG_CONFIG_DIRS") or "/etc/xdg").split(":"),
        "/etc",
    ]
    settings = b""
    for file in (os.environ.get("UV_CONFIG_FILE", ""), *(f"{folder}/uv/uv.toml" for folder in folders)):
        with suppress(OSError):
            settings += Path(file).read_bytes()
    return settings


def run_installer(command: Sequence[str], package: str, folder: Path) -> None:
    """Run a command of uv or pip that installs `package` below `folder`. Raises RuntimeUnavailableError."""
    run_download(command, package, folder, download_folder(folder / "installer"), _INSTALLER_ENVIRONMENT)


def has_installer() -> bool:
    """Whether uv or pip is available. Without either, nothing can be downloaded."""
    try:
        _installer_command()
    except RuntimeUnavailableError:
        return False
    return True


def download_advice(*errors: BaseException | None) -> str:
    """Return what to do after a download has failed with these errors, without a final period."""
    for error in filter(None, errors):
        if isinstance(error, RuntimeUnavailableError) and error.advice:
            return error.advice
    if causes := [error.__cause__ for error in filter(None, errors)]:
        return download_advice(*causes)
    if has_installer():
        return "Connect to the network, set HTTPS_PROXY if it needs a proxy, and try again"
    return "Downloads need uv or pip: install uv so that it is on the PATH, and try again"


def _installer_command() -> list[str]:
    """Return the command of uv or pip, preferring the one that installed the lab, as their settings differ."""
    uv = os.environ.get("UV") or shutil.which("uv")
    commands = {
        "uv": [uv, "pip"] if uv else None,
        # `importlib.util.find_spec` would run setuptools' import hook for pip, which unloads distutils and warns.
        "pip": [sys.executable, "-m", "pip"] if PathFinder.find_spec("pip") else None,
    }
    command = commands.get(_recorded_installer()) or commands["uv"] or commands["pip"]
    if command is None:
        raise RuntimeUnavailableError("the download needs uv or pip, and neither is installed")
    return command


def _recorded_installer() -> str:
    """Return the name of the installer in the lab's package metadata, such as `uv` or `pip`."""
    try:
        return (metadata.distribution("aurora-lab").read_text("INSTALLER") or "").strip()
    except metadata.PackageNotFoundError:
        return ""
