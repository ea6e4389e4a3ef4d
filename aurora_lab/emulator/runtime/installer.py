"""Downloads PyPI packages with the user's uv or pip, so that their settings, such as a company index, apply."""

from __future__ import annotations

import importlib.util
import os
import shutil
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

from aurora_lab.emulator.runtime import ownership
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError

WHEEL_PYTHON_VERSION = "3.12"
"""The Python version to request wheels for.

Some packages require at least this version, but the lab only uses files from them that don't depend on it.
"""
INSTALL_TIMEOUT_SECONDS = 300.0
_INSTALLER_ENVIRONMENT = {
    "UV_PYTHON_DOWNLOADS": "never",
    "UV_NO_CACHE": "1",  # a cache wouldn't help, because nothing is downloaded twice
    "UV_HTTP_RETRIES": "1",  # without a network, three retries take ten seconds per package
    "PIP_RETRIES": "1",
    # Override settings that are meant for installing into an environment. pip refuses `--target` if PIP_USER or
    # PIP_REQUIRE_VIRTUALENV is on.
    "PIP_USER": "0",
    "PIP_REQUIRE_VIRTUALENV": "0",
    "PIP_IGNORE_REQUIRES_PYTHON": "1",  # before 23.3, pip checks against its own Python version
    "PIP_DISABLE_PIP_VERSION_CHECK": "1",
}


def download_package(package: str, folder: Path) -> None:
    """Unpack a PyPI package, such as `name==1.0`, into a folder. Raises RuntimeUnavailableError."""
    options = ["--quiet", "--target", str(folder), "--python-version", WHEEL_PYTHON_VERSION, "--no-deps"]
    run_installer(
        [*_installer_command(), "install", *options, "--only-binary", ":all:", package],
        package,
        folder.parent,
    )


def run_installer(command: Sequence[str], package: str, folder: Path) -> None:
    """Run a command that installs `package`. Raise RuntimeUnavailableError with its output if it fails."""
    try:
        with ownership.popen_owned(
            command,
            cwd=folder,  # avoids picking up a project's installer settings
            env={**os.environ, **_INSTALLER_ENVIRONMENT, **ownership.owner_environment()},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            errors="replace",
            umask=0o022,
        ) as process:
            try:
                stdout, stderr = process.communicate(timeout=INSTALL_TIMEOUT_SECONDS)
            finally:
                process.kill()
    except (OSError, subprocess.TimeoutExpired) as error:
        raise RuntimeUnavailableError(f"{package} could not be fetched: {error}") from error
    if process.returncode:
        lines = [line.strip()[:200] for line in (stderr or stdout).splitlines() if line.strip()]
        # The first lines name the URL, and the last line names the cause.
        summary = ", ".join([*lines[:2], *lines[2:][-1:]])
        raise RuntimeUnavailableError(f"{package} could not be fetched: {summary or 'no reason given'}")


def has_installer() -> bool:
    """Whether uv or pip is available. Without either, nothing can be downloaded."""
    try:
        _installer_command()
    except RuntimeUnavailableError:
        return False
    return True


def download_advice() -> str:
    """Return what to do after a failed download, as a sentence without a final period."""
    if has_installer():
        return "Connect to the network and try again"
    return "Downloads need uv or pip: install uv so that it is on the PATH, and try again"


def _installer_command() -> list[str]:
    """Return the command of uv or pip, preferring the one that installed the lab, as their settings differ."""
    uv = os.environ.get("UV") or shutil.which("uv")
    commands = {
        "uv": [uv, "pip"] if uv else None,
        "pip": [sys.executable, "-m", "pip"] if importlib.util.find_spec("pip") else None,
    }
    command = commands.get(_recorded_installer()) or commands["uv"] or commands["pip"]
    if command is None:
        raise RuntimeUnavailableError("the download needs uv or pip, and neither is installed")
    return command


def _recorded_installer() -> str:
    """Return the name of the installer in the lab's package metadata, such as `uv` or `pip`."""
    from importlib import metadata  # noqa: PLC0415 - slow, and every `aurora-lab` command imports this module

    try:
        return (metadata.distribution("aurora-lab").read_text("INSTALLER") or "").strip()
    except metadata.PackageNotFoundError:
        return ""
