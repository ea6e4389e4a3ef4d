"""Hard links, with atomic copies as the fallback.

Memory cards and many network drives have no hard links, and other file systems limit their number per file.
"""

import os
import shutil
from pathlib import Path
from secrets import token_hex


def link_tree(source: Path, target: Path) -> None:
    """Create the new folder `target` with hard links to all files below `source`."""
    for folder, _, names in os.walk(source):
        target_dir = target / Path(folder).relative_to(source)
        target_dir.mkdir(mode=0o700, parents=True)
        source_stat = Path(folder).stat()
        if (mode := source_stat.st_mode & 0o777) != 0o700:
            target_dir.chmod(mode)
        copy_owner(target_dir, source_stat)
        for name in names:
            link_or_copy(Path(folder) / name, target_dir / name)


def link_or_copy(source: Path, target: Path) -> None:
    """Create a hard link or, if the file system refuses, a copy."""
    try:
        os.link(source, target)
    except FileNotFoundError, FileExistsError:
        raise
    except OSError:
        # File systems refuse hard links with different error codes, so catch them all. If the error has another
        # cause, the copy fails, too.
        copy_atomically(source, target)


def copy_atomically(source: Path, target: Path) -> None:
    """Copy a file to a temporary name, flush it, and rename it to `target`."""
    source_stat = source.stat()
    temp_path = target.with_name(f".{target.name}.new-{token_hex(4)}")
    try:
        temp_path.touch(mode=0o600)
        with source.open("rb") as source_file, temp_path.open("wb") as target_file:
            shutil.copyfileobj(source_file, target_file, 1 << 20)
            target_file.flush()
            os.fsync(target_file.fileno())
        copy_owner(temp_path, source_stat)
        temp_path.replace(target)
    except BaseException:
        temp_path.unlink(missing_ok=True)
        raise


def copy_owner(path: Path, source_stat: os.stat_result) -> None:
    """Give a file the owner in `source_stat`, if this process runs as root."""
    current = path.stat()
    if os.geteuid() == 0 and (current.st_uid, current.st_gid) != (source_stat.st_uid, source_stat.st_gid):
        os.chown(path, source_stat.st_uid, source_stat.st_gid)
