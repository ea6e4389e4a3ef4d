"""Provides version 2 of the AWS CLI, either the real program or a fake that only prints its version."""

import os
import sys
from pathlib import Path

import pytest

from aurora_lab.emulator.client import launchers
from aurora_lab.emulator.runtime import package_cache
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError


def find_or_install_aws_cli_v2(folder: Path) -> str:
    """Return this machine's AWS CLI 2, or install conda-forge's into `folder`. Skip the test if neither works."""
    if installed := launchers.find_aws_cli(os.environ):
        return installed
    tree = folder / "tree"
    try:
        package_cache.install_conda_packages(["awscli 2.*"], folder, tree)
    except RuntimeUnavailableError as error:
        pytest.skip(f"AWS CLI v2 isn't installed and can't be downloaded: {error}")
    return str(tree / "bin" / "aws")


def write_fake_aws_cli(folder: Path, version: str, interpreter: str = sys.executable) -> Path:
    """Write an `aws` program that prints `version`.

    If `interpreter` is Python, the program also prints its arguments, and appends a dot to the file `asked` on each
    call.
    """
    folder.mkdir(exist_ok=True)
    program = folder / "aws"
    if "python" in interpreter:
        calls_file = str(folder / "asked")
        source = f"import sys\nopen({calls_file!r}, 'a').write('.')\nprint('aws-cli/{version}', sys.argv[1:])"
    else:
        source = f"echo 'aws-cli/{version}'"
    program.write_text(f"#!{interpreter}\n{source}\n")
    program.chmod(0o755)
    return program
