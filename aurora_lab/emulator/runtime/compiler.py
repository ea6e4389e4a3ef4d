"""Downloads the pinned C compiler, zig, from PyPI. It includes the libc headers for Linux and macOS."""

import shutil
import subprocess
from collections.abc import Callable, Sequence
from pathlib import Path

from filelock import FileLock

from aurora_lab.emulator.runtime import installer, package_cache
from aurora_lab.emulator.runtime.downloads import download_folder

ZIG_PACKAGE = "ziglang==0.17.1"
Zig = Callable[[Sequence[str], Path], None]
"""Runs `zig` with arguments in a working directory. Raises CalledProcessError."""


def download_zig(folder: Path) -> Zig:
    """Install zig and its cache below an existing folder. Raises RuntimeUnavailableError."""
    # `folder` is temporary, so an unfinished download has to be kept elsewhere.
    downloads = download_folder(package_cache.packages_folder() / "ziglang")
    package_cache.create_parent_folders(downloads)
    with FileLock(downloads.with_suffix(".lock")):
        installer.download_package(ZIG_PACKAGE, folder / "compiler", downloads)
        shutil.rmtree(downloads)
    cache = str(folder / "cache")
    # Inherit no variables, because some affect the build. CPATH, for example, would add headers.
    environment = {"ZIG_GLOBAL_CACHE_DIR": cache, "ZIG_LOCAL_CACHE_DIR": cache}

    def zig(arguments: Sequence[str], cwd: Path) -> None:
        subprocess.run([folder / "compiler/ziglang/zig", *arguments], cwd=cwd, env=environment, check=True)

    return zig
