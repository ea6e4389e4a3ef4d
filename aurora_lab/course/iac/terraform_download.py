"""Downloads OpenTofu and the AWS provider from conda-forge into the lab's cache, with a progress bar."""

import os
import platform
import shutil
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from filelock import FileLock

from aurora_lab.course.display.output import print_line
from aurora_lab.emulator.runtime import installer, package_cache
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.downloads import MEGABYTE, NoBuildError, download_folder, stored_bytes
from aurora_lab.emulator.runtime.progress_bar import show_progress

UNPINNED_OPENTOFU = "opentofu 1.*"
"""The package for systems without pinned builds. The channel's index has its checksum."""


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
        return _find_folder(self.name)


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


def _find_folder(name: str) -> Path | None:
    folders = (
        cache / "packages" / name for cache in (package_cache.cache_folder(), package_cache.SHARED_CACHE)
    )
    return next((folder for folder in folders if os.access(folder, os.R_OK | os.X_OK)), None)


def has_build() -> bool:
    """Return whether conda-forge has the pinned packages for this machine."""
    return (sys.platform, platform.machine()) == ("linux", "x86_64")


def find_opentofu() -> Path | None:
    """Return the lab's `tofu` if it has been downloaded."""
    folder = OPENTOFU.find() if has_build() else _find_folder(_unpinned_name())
    return folder / "bin" / "tofu" if folder else None


def _unpinned_name() -> str:
    return f"opentofu-{sys.platform}-{platform.machine()}"


def ensure_packages(packages: Sequence[Package]) -> list[Path]:
    """Return the packages' folders. Announce and download the missing ones. Raise RuntimeUnavailableError."""
    store = package_cache.packages_folder()
    if missing := [package for package in packages if package.find() is None]:
        titles = " and ".join(package.title for package in missing)
        resumed_bytes = sum(stored_bytes(download_folder(store / package.name)) for package in missing)
        download_bytes = max(0, sum(package.archive_bytes for package in missing) - resumed_bytes)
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
                f"{disk_bytes / MEGABYTE:,.0f} MB on disk in {store}. A small installer comes first. "
                "This happens only once."
            )
            for package in missing:
                # Another process may be downloading it.
                with (
                    show_progress(store, package.name, sys.stdout),
                    FileLock(store / f".{package.name}.lock"),
                ):
                    if package.find() is None:
                        _install(package, store / package.name)
        except OSError as error:
            raise RuntimeUnavailableError(f"Installing {titles} in {store} failed: {error}") from error
    return [package.find() or store / package.name for package in packages]


def ensure_unpinned_opentofu() -> Path:
    """Return the folder of OpenTofu on a system without pinned builds. Raise RuntimeUnavailableError."""
    target = package_cache.packages_folder() / _unpinned_name()
    if folder := _find_folder(target.name):
        return folder
    try:
        package_cache.create_parent_folders(target)
        with (
            show_progress(target.parent, target.name, sys.stdout),
            FileLock(target.with_name(f".{target.name}.lock")),
        ):
            if not target.is_dir():
                with package_cache.staging_folder(target) as staging:
                    package_cache.install_conda_packages([UNPINNED_OPENTOFU], staging, target)
                    package_cache.make_world_readable(staging / "tree")
                    (staging / "tree").rename(target)
    except NoBuildError:
        raise
    except (OSError, RuntimeUnavailableError) as error:
        raise RuntimeUnavailableError(
            f"The download of OpenTofu failed ({error}). "
            f"{installer.download_advice(error)}, or install OpenTofu yourself."
        ) from error
    return target


def _install(package: Package, target: Path) -> None:
    try:
        with package_cache.staging_folder(target) as staging:
            path = f"linux-64/{package.name}.conda"
            tree = staging / "tree"
            archive = package_cache.PinnedArchive(path, package.sha256, package.archive_bytes)
            package_cache.unpack_conda_archive(archive, package.title, staging, target)
            _add_opentofu_registry(tree / "plugins")
            package_cache.make_world_readable(tree)
            tree.rename(target)
    except RuntimeUnavailableError as error:
        raise RuntimeUnavailableError(f"{error}. {installer.download_advice(error)}.") from error


def _add_opentofu_registry(mirror: Path) -> None:
    """Offer a mirror's providers under the name of OpenTofu's registry too. It ignores a symlink to a folder."""
    if (source := mirror / "registry.terraform.io").is_dir():
        shutil.copytree(source, mirror / "registry.opentofu.org", copy_function=_link_or_copy)


def _link_or_copy(source: str, target: str) -> None:
    try:
        os.link(source, target)
    except OSError:  # a file system without hard links
        shutil.copy2(source, target)
