"""Version 2 of the AWS CLI: this machine's, if it has one, or a program that only says it is."""

from __future__ import annotations

import os
import sys
from pathlib import Path

import pytest

from aurora_lab.emulator.client import launchers
from aurora_lab.emulator.runtime import conda_forge, installer, package_cache
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError


def version_2(folder: Path) -> str:
    """This machine's version 2, or conda-forge's, which is fetched into a folder. Else it skips the test."""
    if found := launchers.find_aws_cli(os.environ):
        return found
    library, tree = folder / "library", folder / "tree"
    try:
        installer.download_package(package_cache.RATTLER_PACKAGE, library)
        places = map(str, (library, folder, tree, tree))
        installer.run_installer(
            [sys.executable, "-I", conda_forge.__file__, *places, "awscli 2.*"], "awscli", folder
        )
    except RuntimeUnavailableError as error:
        pytest.skip(f"This machine has no version 2 of the AWS CLI, and can't fetch one: {error}")
    return str(tree / "bin" / "aws")


def pretended(folder: Path, version: str, interpreter: str = sys.executable) -> Path:
    """A program `aws` that says a version, and what it was asked; one in Python notes each call in a file."""
    folder.mkdir(exist_ok=True)
    program = folder / "aws"
    if "python" in interpreter:
        notes = str(folder / "asked")
        say = f"import sys\nopen({notes!r}, 'a').write('.')\nprint('aws-cli/{version}', sys.argv[1:])"
    else:
        say = f"echo 'aws-cli/{version}'"
    program.write_text(f"#!{interpreter}\n{say}\n")
    program.chmod(0o755)
    return program
