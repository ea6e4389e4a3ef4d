"""Compiles the plugin `aurora` on a system for which the lab includes no binary, such as macOS.

The system's compiler takes about a second. If there is none, the pinned compiler is downloaded and removed
afterwards.
"""

import logging
import os
import platform
import shutil
import subprocess
import sys
from collections.abc import Sequence
from contextlib import suppress
from functools import cache
from pathlib import Path

from aurora_lab.emulator.runtime import ownership, package_cache
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.compiler import download_zig
from aurora_lab.emulator.runtime.mysql.build import source_digest
from aurora_lab.emulator.runtime.mysql.libraries import SOURCE_FOLDER

_INHERITED_VARIABLES = ("PATH", "TMPDIR", "DEVELOPER_DIR", "SDKROOT")
log = logging.getLogger(__name__)


@cache
def ensure_local_plugin(packages: Path) -> Path | None:
    """Return the plugin in the folder `packages`, compiling it if needed. Return None if that fails."""
    library = packages / f"aurora-{sys.platform}-{platform.machine()}-{source_digest('aurora')}.so"
    if library.is_file():
        return library
    staging = ownership.staging_path(library)
    try:
        staging.mkdir(parents=True)
        arguments = compiler_arguments(staging / library.name, sys.platform)
        if not _try_system_compiler(arguments):
            download_zig(staging)(["cc", *arguments], SOURCE_FOLDER)
        package_cache.make_world_readable(staging)
        (staging / library.name).replace(library)
    except (RuntimeUnavailableError, OSError, subprocess.SubprocessError) as error:
        log.warning(
            "MySQL runs without Aurora's variables, such as @@aurora_server_id, because their plugin could not be "
            "compiled (%s). Install a C compiler (macOS: xcode-select --install), and restart the region.",
            error,
        )
        return None
    finally:
        shutil.rmtree(staging, ignore_errors=True)
    return library


def compiler_arguments(library: Path, system: str) -> list[str]:
    """Return the arguments for a compiler whose working directory is SOURCE_FOLDER."""
    # The server provides the undefined symbols. Only Apple's linker needs a flag to allow that.
    linking = ["-Wl,-undefined,dynamic_lookup"] if system == "darwin" else []
    source = [f'-DSOURCE="{source_digest("aurora")}"', "aurora.c"]
    return ["-shared", "-fPIC", "-O2", *linking, "-o", str(library), *source]


def _try_system_compiler(arguments: Sequence[str]) -> bool:
    # Without the command line tools, macOS's `cc` only opens a dialog that offers them.
    usable = shutil.which("xcode-select") is None or _try_command(["xcode-select", "--print-path"])
    return usable and _try_command(["cc", *arguments])


def _try_command(command: Sequence[str]) -> bool:
    environment = {name: os.environ[name] for name in _INHERITED_VARIABLES if name in os.environ}
    with suppress(OSError):
        result = subprocess.run(
            command,
            cwd=SOURCE_FOLDER,
            env=environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            check=False,
        )
        return result.returncode == 0
    return False
