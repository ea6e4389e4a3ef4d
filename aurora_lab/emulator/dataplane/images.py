"""Volume images, from which snapshots and restores are made.

    base/        a base backup; no server ever runs on it
    log/         the WAL segments since the base backup; the newest one has the suffix `.partial`
    image.json   the manifest: where in the WAL replay begins

All files are hard links to files that never change. So an image is created in milliseconds, takes no extra
space, and outlives the backup that it was exported from. An image under its final name is complete.
"""

from collections.abc import Mapping
from dataclasses import asdict, dataclass
from pathlib import Path
from secrets import token_hex

from aurora_lab.emulator.dataplane.configuration import format_json
from aurora_lab.emulator.dataplane.hard_links import link_or_copy, link_tree
from aurora_lab.emulator.dataplane.layout import read_json
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.emulator.dataplane.wal_files import HISTORY_PATTERN, PARTIAL_SUFFIX, SEGMENT_PATTERN
from aurora_lab.emulator.runtime.base import Runtime


class BackupError(ClusterError):
    """The requested data can't be restored."""


@dataclass(frozen=True, slots=True)
class ImageManifest:
    """The content of `image.json`."""

    first_log: str
    """The WAL segment in which replay of the base backup begins."""
    end_log: str
    """The newest WAL segment that the base backup already contains."""
    limits: Mapping[str, int]
    """The highest LIMIT_PARAMETERS of any server that wrote this WAL."""
    end_lsn: int = 0
    """The LSN up to which the image has WAL; 0 if it wasn't recorded."""


def create_image(runtime: Runtime, base: Path, wal_dir: Path, manifest: ImageManifest, target: Path) -> None:
    """Create an image at `target` from hard links to a base backup and to the WAL written since that backup."""
    temp_path = target.with_name(f"{target.name}.new-{token_hex(6)}")
    runtime.make_folder(temp_path)
    try:
        link_tree(base, temp_path / "base")
        runtime.make_folder(temp_path / "log")
        for file in wal_dir.iterdir():
            name = file.name.removesuffix(PARTIAL_SUFFIX)
            if HISTORY_PATTERN.fullmatch(name) or (
                SEGMENT_PATTERN.fullmatch(name) and name[8:] >= manifest.first_log[8:]
            ):
                link_or_copy(file, temp_path / "log" / file.name)
        # Flush the partial segment. After a power cut, a backup can archive it again, but an image has no other copy.
        for partial in temp_path.glob(f"log/*{PARTIAL_SUFFIX}"):
            runtime.flush(partial, recursive=False)
        runtime.write(temp_path / "image.json", format_json(asdict(manifest)), flush=True)
        temp_path.rename(target)
    except BaseException:
        runtime.remove_tree(temp_path)
        raise


def copy_image(runtime: Runtime, source: Path, target: Path) -> None:
    """Copy an image as hard links. Do nothing if `target` exists."""
    if not target.exists():
        temp_path = target.with_name(f"{target.name}.new-{token_hex(6)}")
        runtime.make_folder(temp_path.parent)
        link_tree(source, temp_path)
        temp_path.rename(target)


def read_image_manifest(folder: Path) -> ImageManifest:
    """Read an image's `image.json`. Raise BackupError if there is none."""
    stored = read_json(folder / "image.json")
    if not stored:
        raise BackupError(f"There is no volume image in {folder}.")
    return ImageManifest(stored["first_log"], stored["end_log"], stored["limits"], stored.get("end_lsn", 0))
