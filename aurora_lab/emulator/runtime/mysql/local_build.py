"""Compiles the plugin `aurora` on a system for which the lab includes no binary, such as macOS.

The system's own compiler does that in about a second. Without one, the pinned compiler is fetched, and removed again.
"""

from __future__ import annotations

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

from aurora_lab.emulator.runtime import building, owned
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.compiler import fetch_zig
from aurora_lab.emulator.runtime.mysql.build import digest
from aurora_lab.emulator.runtime.mysql.libraries import SOURCES

_INHERITED = ("PATH", "TMPDIR", "DEVELOPER_DIR", "SDKROOT")
log = logging.getLogger(__name__)


@cache
def local_plugin(packages: Path) -> Path | None:
    """The plugin in a folder of packages, compiled now if it isn't there. None if that fails."""
    library = packages / f"aurora-{sys.platform}-{platform.machine()}-{digest('aurora')}.so"
    if library.is_file():
        return library
    making = owned.unfinished(library)
    try:
        making.mkdir(parents=True)
        arguments = compiler_arguments(making / library.name, sys.platform)
        if not _compiled_by_system(arguments):
            fetch_zig(making)(["cc", *arguments], SOURCES)
        building.open_to_all(making)
        (making / library.name).replace(library)
    except (RuntimeUnavailableError, OSError, subprocess.SubprocessError) as error:
        log.warning(
            "MySQL runs without Aurora's variables, such as @@aurora_server_id, because their plugin could not be "
            "compiled (%s). Install a C compiler (macOS: xcode-select --install), and restart the region.",
            error,
        )
        return None
    finally:
        shutil.rmtree(making, ignore_errors=True)
    return library


def compiler_arguments(library: Path, system: str) -> list[str]:
    """For a compiler that runs in SOURCES."""
    # The server has the missing symbols. Only Apple's linker has to be told.
    linking = ["-Wl,-undefined,dynamic_lookup"] if system == "darwin" else []
    source = [f'-DSOURCE="{digest("aurora")}"', "aurora.c"]
    return ["-shared", "-fPIC", "-O2", *linking, "-o", str(library), *source]


def _compiled_by_system(arguments: Sequence[str]) -> bool:
    # Without the command line tools, macOS's `cc` only opens a dialog that offers them.
    usable = shutil.which("xcode-select") is None or _succeeds(["xcode-select", "--print-path"])
    return usable and _succeeds(["cc", *arguments])


def _succeeds(command: Sequence[str]) -> bool:
    environment = {name: os.environ[name] for name in _INHERITED if name in os.environ}
    with suppress(OSError):
        done = subprocess.run(
            command, cwd=SOURCES, env=environment, stdin=subprocess.DEVNULL, capture_output=True, check=False
        )
        return done.returncode == 0
    return False
