"""Stores the earlier editions of a lesson in one `.editions/NN.tar.xz`, with a text file for each.

Editions differ little, so they are compressed together. The same editions always give the same bytes.
"""

import io
import lzma
import tarfile
from collections.abc import Mapping
from functools import lru_cache
from pathlib import Path

from aurora_lab.common.atomic_write import write_atomically
from aurora_lab.course.formats.notebooks import Notebook
from aurora_lab.course.formats.plaintext import read_lesson_file, text_to_notebook
from aurora_lab.course.places import EDITIONS_FOLDER, CourseError


def archive_path(folder: Path, lesson: str) -> Path:
    return folder / EDITIONS_FOLDER / f"{lesson}.tar.xz"


def list_archive_files(folder: Path, lesson: str) -> list[Path]:
    """Include the archives that somebody has kept from a merge, and editions that are folders of notebooks."""
    editions = folder / EDITIONS_FOLDER
    return sorted([*editions.glob(f"{lesson}*.tar.xz"), *editions.glob(f"*/{lesson}_*")])


def locate_editions(folder: Path, lesson: str) -> dict[str, Path]:
    """Return the file that has each edition, by the edition's name. Raise CourseError."""
    return {
        name: path
        for path in list_archive_files(folder, lesson)
        for name in (_unpack(path) if path.suffix == ".xz" else [path.parent.name])
    }


def read_archived(path: Path, edition: str) -> Notebook:
    """Read an edition from a file of `locate_editions`. Raise CourseError or NotebookError."""
    return text_to_notebook(_unpack(path)[edition]) if path.suffix == ".xz" else read_lesson_file(path)


def add_to_archive(path: Path, edition: str, text: str) -> None:
    """Raise CourseError or OSError."""
    texts = {**(_unpack(path) if path.exists() else {}), edition: text}
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w:xz", format=tarfile.USTAR_FORMAT) as archive:
        for name in sorted(texts):
            content = texts[name].encode()
            member = tarfile.TarInfo(f"{name}.txt")
            member.size = len(content)
            archive.addfile(member, io.BytesIO(content))
    path.parent.mkdir(parents=True, exist_ok=True)
    write_atomically(path, packed.getvalue(), mode=0o644)


def _unpack(path: Path) -> Mapping[str, str]:
    try:
        return _unpack_cached(path.read_bytes())
    except (OSError, EOFError, UnicodeError, lzma.LZMAError, tarfile.TarError) as error:
        raise CourseError(
            f"{path} can't be read as an archive. Restore it from git, or reinstall."
        ) from error


@lru_cache(8)
def _unpack_cached(packed: bytes) -> Mapping[str, str]:
    with tarfile.open(fileobj=io.BytesIO(lzma.decompress(packed))) as archive:
        files = {member.name.removesuffix(".txt"): archive.extractfile(member) for member in archive}
        return {name: file.read().decode() for name, file in files.items() if file}
