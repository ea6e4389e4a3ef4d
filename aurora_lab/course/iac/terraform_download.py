"""Downloads OpenTofu and the AWS provider from conda-forge into the lab's cache, with a progress bar."""

from __future__ import annotations

import os
import platform
import shutil
import subprocess
import sys
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from filelock import FileLock

from aurora_lab.common.timeouts import StallTimeout
from aurora_lab.course.display.output import overwrite_line, print_line
from aurora_lab.emulator.runtime import conda_forge, installer, ownership, package_cache
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError

MEGABYTE = 1_000_000
STALL_SECONDS = 120.0
POLL_SECONDS = 0.5
BAR_WIDTH = 30


@dataclass(frozen=True, slots=True)
class Package:
    """One build of a conda-forge package for Linux on x86-64. It has no dependencies."""

    title: str
    name: str
    """The name of the archive, without `.conda`."""
    sha256: str
    archive_bytes: int
    unpacked_bytes: int

    def find(self) -> Path | None:
        """Return the package's folder if it has been downloaded. Root's downloads are shared with all users."""
        caches = (package_cache.cache_folder(), package_cache.SHARED_CACHE)
        folders = (cache / "packages" / self.name for cache in caches)
        return next((folder for folder in folders if os.access(folder, os.R_OK | os.X_OK)), None)


OPENTOFU = Package(
    "OpenTofu 1.11.5",
    "opentofu-1.11.5-ha770c72_0",
    "e960bb0f76a530a78c50a36f9e4cbfc69c64dcf2162382a1d250afa7f8dca27b",
    archive_bytes=28_523_633,
    unpacked_bytes=126_742_761,
)
AWS_PROVIDER = Package(
    "the AWS provider 6.46.0",
    "terraform-provider-aws-6.46.0-h520bb56_0",
    "63a69da2df254f8d5c4ce76162ad9b1f56f065877875d35cf95828fa5e6af7a7",
    archive_bytes=314_625_017,
    unpacked_bytes=1_329_979_641,
)


def has_build() -> bool:
    """Return whether conda-forge has the pinned packages for this machine."""
    return (sys.platform, platform.machine()) == ("linux", "x86_64")


def ensure_packages(packages: Sequence[Package]) -> list[Path]:
    """Return the packages' folders. Announce and download the missing ones. Raise RuntimeUnavailableError."""
    store = package_cache.cache_folder() / "packages"
    if missing := [package for package in packages if package.find() is None]:
        titles = " and ".join(package.title for package in missing)
        download_bytes = sum(package.archive_bytes for package in missing)
        disk_bytes = sum(package.unpacked_bytes for package in missing)
        try:
            package_cache.create_parent_folders(store / missing[0].name)
            if (free_bytes := shutil.disk_usage(store).free) < download_bytes + disk_bytes:
                raise RuntimeUnavailableError(
                    f"Installing {titles} takes {(download_bytes + disk_bytes) / MEGABYTE:,.0f} MB in {store}, but "
                    f"only {free_bytes / MEGABYTE:,.0f} MB are free. Free some space, and try again."
                )
            print_line(
                f"Downloading {titles} from conda-forge: {download_bytes / MEGABYTE:,.0f} MB, and "
                f"{disk_bytes / MEGABYTE:,.0f} MB on disk in {store}. This happens only once."
            )
            for package in missing:
                with FileLock(store / f".{package.name}.lock"):  # another process may be downloading it
                    if package.find() is None:
                        _install(package, store / package.name)
        except OSError as error:
            raise RuntimeUnavailableError(f"Installing {titles} in {store} failed: {error}") from error
    return [package.find() or store / package.name for package in packages]


def format_progress(package: Package, received_bytes: int) -> str:
    filled = BAR_WIDTH * min(received_bytes, package.archive_bytes) // package.archive_bytes
    amount = f"{received_bytes / MEGABYTE:3.0f} of {package.archive_bytes / MEGABYTE:.0f} MB"
    return f"[{'#' * filled:<{BAR_WIDTH}}] {amount}, {package.title}"


def _install(package: Package, target: Path) -> None:
    package_cache.remove_stale_staging(target)
    staging = ownership.staging_path(target)
    staging.mkdir()
    try:
        _download(package, staging)
        tree = staging / package.name
        _add_opentofu_registry(tree / "plugins")
        package_cache.make_world_readable(tree)
        tree.rename(target)
    except RuntimeUnavailableError as error:
        raise RuntimeUnavailableError(
            f"The download of {package.title} failed ({error}). {installer.download_advice()}."
        ) from error
    finally:
        shutil.rmtree(staging, ignore_errors=True)


def _download(package: Package, staging: Path) -> None:
    """Download, verify and unpack a package into `staging`, under its name."""
    library, archive = staging / "library", staging / f"{package.name}.conda"
    installer.download_package(package_cache.RATTLER_PACKAGE, library)
    pin = f"linux-64/{archive.name}={package.sha256}"
    command = [sys.executable, "-I", conda_forge.__file__, "--pinned", library, staging, staging, pin]

    def report_progress() -> int:
        overwrite_line(format_progress(package, _stored_bytes(archive)))
        return _stored_bytes(archive, *(staging / package.name).rglob("*"))

    try:
        _run_while_progressing(list(map(str, command)), report_progress)
        report_progress()
    finally:
        print_line("")


def _run_while_progressing(command: list[str], progress: Callable[[], int]) -> None:
    """Run a command until it exits or stalls. A fixed time limit would be too short for a slow connection."""
    timeout = StallTimeout(STALL_SECONDS)
    with ownership.popen_owned(
        command,
        env={**os.environ, **ownership.owner_environment()},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.PIPE,
        text=True,
        errors="replace",
    ) as process:
        try:
            while not timeout.expired(progress()):
                with suppress(subprocess.TimeoutExpired):
                    _, errors = process.communicate(timeout=POLL_SECONDS)
                    if process.returncode:
                        raise RuntimeUnavailableError(" ".join(errors.split())[:400] or "no reason given")
                    return
        finally:
            process.kill()
    raise RuntimeUnavailableError(f"nothing arrived for {STALL_SECONDS:.0f} seconds")


def _stored_bytes(*files: Path) -> int:
    total = 0
    for file in files:
        with suppress(FileNotFoundError):
            total += file.stat().st_size
    return total


def _add_opentofu_registry(mirror: Path) -> None:
    """Offer a mirror's providers under the name of OpenTofu's registry too. It ignores a symlink to a folder."""
    if (source := mirror / "registry.terraform.io").is_dir():
        shutil.copytree(source, mirror / "registry.opentofu.org", copy_function=_link_or_copy)


def _link_or_copy(source: str, target: str) -> None:
    try:
        os.link(source, target)
    except OSError:  # a file system without hard links
        shutil.copy2(source, target)
