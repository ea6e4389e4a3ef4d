"""Precompiles the packages that kernels import.

Graded kernels aren't allowed to write bytecode. Without precompiled bytecode, each `aws` call would compile the AWS CLI
again, which takes longer than the call itself.
"""

import contextlib
import importlib.util
import os
import subprocess
from pathlib import Path

from aurora_lab.common.environment import PYTHON_COMMAND
from aurora_lab.emulator.runtime import ownership

KERNEL_PACKAGES = (
    "awscli",
    "botocore",
    "boto3",
    "s3transfer",
    "psycopg",
    "ipykernel",
    "IPython",
    "jupyter_client",
)
PLOTTING_PACKAGE = "matplotlib"
"""Too large to compile as a whole. Importing it once compiles what a plot needs, and takes two seconds."""
IMPORT_TIMEOUT_SECONDS = 60.0


def compile_packages() -> None:
    """Write the missing bytecode of the packages that kernels import, where permissions allow."""
    # Don't call `compileall` in this process: its process pool would be orphaned if this process is killed.
    compilers = [
        ownership.popen_owned(
            [*PYTHON_COMMAND, "-m", "compileall", "-qq", str(folder)],
            stdin=subprocess.DEVNULL,
        )
        for name in KERNEL_PACKAGES
        if (folder := _find_uncompiled_package(name)) is not None
    ]
    try:
        for process in compilers:
            process.wait()
    finally:
        for process in compilers:
            process.kill()
    if _find_uncompiled_package(PLOTTING_PACKAGE) is not None:
        environment = {name: value for name, value in os.environ.items() if name != "PYTHONDONTWRITEBYTECODE"}
        # On a timeout, each kernel compiles the package itself.
        with contextlib.suppress(subprocess.TimeoutExpired):
            subprocess.run(
                [*PYTHON_COMMAND, "-c", f"import {PLOTTING_PACKAGE}.pyplot"],
                env=environment,
                capture_output=True,
                timeout=IMPORT_TIMEOUT_SECONDS,
                check=False,
            )


def _find_uncompiled_package(name: str) -> Path | None:
    """Return a package's folder, or None if it already has bytecode or isn't installed."""
    spec = importlib.util.find_spec(name)
    if spec is None or spec.origin is None:
        return None
    folder = Path(spec.origin).parent
    return None if any((folder / "__pycache__").glob("*.pyc")) else folder
