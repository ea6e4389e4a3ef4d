"""Finds the submissions in folders and in a learning platform's zip, whatever the files are called.

    file                                      treatment
    *.ipynb, also *.IPYNB and *.ipynb.txt     a notebook
    any other that holds a notebook           a notebook, since browsers and mail programs change suffixes
    *.py with cells and checks                a lesson as text, as `aurora-lab watch --text` writes it
    *.py with checks but no cells             an exported notebook, which is skipped
    *.zip                                     opened, as is one level of nested zips
    submission_metadata.yml                   Gradescope's list of submitters
    README.md, data.csv, a picture …          companions, which matter only if their owner submitted nothing else

A lesson as text and a zip are also recognized without a suffix, or with .bin or .txt. Symlinks and all other
files are skipped and reported with the reason. So is a damaged member of a zip, whose other members are still read.
"""

import os
import re
import shutil
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager, suppress
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import partial
from io import BytesIO
from pathlib import Path, PurePosixPath
from typing import IO
from zipfile import BadZipFile, ZipFile, ZipInfo

from aurora_lab.common.learner_folders import TEACHER_USER
from aurora_lab.course.formats.notebooks import MAX_NOTEBOOK_BYTES
from aurora_lab.grader.submissions.gradescope import METADATA_FILE, GradescopeSubmission, read_metadata
from aurora_lab.grader.submissions.report_folder import FEEDBACK_FOLDER, FEEDBACK_ZIPS

MAX_FILES = 20_000
"""The limit per run, including the files in zips."""
MAX_UNZIPPED_BYTES = 4_000_000_000
NOTEBOOK_NAME_PATTERN = re.compile(r"\.ipynb(?:\.txt|\.json| ?\(\d+\))?$", re.IGNORECASE)
IGNORED_SUFFIXES = frozenset(
    {
        *("md", "txt", "csv", "tsv", "json", "xml", "py", "sql", "sh", "css", "js", "log"),
        *("yml", "yaml", "toml", "cfg", "ini", "png", "jpg", "jpeg", "gif", "svg", "lock"),
    }
)
"""Suffixes of files that often accompany a notebook."""
GENERIC_SUFFIXES = frozenset({"", "bin", "dat", "txt", "download"})
"""Suffixes that say nothing about a file's contents."""
SNIFF_BYTES = 4096
IPYNB = "ipynb"
TEXT = "py"
ZIP = "zip"
EXPORT = "export"
JUNK_NAMES = frozenset({"__macosx", "thumbs.db", "desktop.ini", "node_modules", "__pycache__"})
# The folders in a learner's home directory on a workshop's hub.
WORKSPACE_FOLDER = "aurora-lab"
REGION_FOLDER = "region"

DAMAGED_REASON = "the zip cannot be read ({})"
LINK_REASON = "it is a link, which may point anywhere"
ZIP_UTF8_FLAG = 0x800
"""Set on a zip member whose name is in UTF-8."""

type Opener = Callable[[], AbstractContextManager[IO[bytes]]]


@dataclass(frozen=True, slots=True)
class SubmittedFile:
    name: str
    """The path for display. For a zip member, it starts with the zip's path."""
    path: Path
    """Where the content is on disk."""
    relative_path: str = ""
    """The path relative to `root`."""
    root: Path = Path()
    """The absolute path of the argument in which it was found: a folder, a zip or the file itself."""
    gradescope: GradescopeSubmission | None = None
    skip_reason: str = ""
    """Why it isn't a submission that can be graded. If set, `path` may not exist."""
    is_companion: bool = False


@dataclass(slots=True)
class CollectedFiles:
    files: list[SubmittedFile] = field(default_factory=list)
    skipped_files: list[SubmittedFile] = field(default_factory=list)
    """Any of these may be someone's work."""
    companions: list[SubmittedFile] = field(default_factory=list)


class TooManyFilesError(Exception):
    """There are more files than a class could plausibly submit. The message says what to do."""


def collect_submissions(paths: Iterable[Path], scratch: Path, reports: Path | None = None) -> CollectedFiles:
    """Find the submissions in the given files and folders. Raise TooManyFilesError.

    Zips are unpacked to `scratch`. The folder `reports` is ignored, or its feedback if it is one of `paths`.
    """
    return _Collector(scratch, reports).collect(paths)


@contextmanager
def _as_bad_zip_file() -> Iterator[None]:
    """Turn any error into BadZipFile.

    Each decompressor has exceptions of its own, and zipfile lets others through, from struct.error to MemoryError.
    """
    try:
        yield
    except Exception as error:
        raise BadZipFile(str(error) or type(error).__name__) from error


@_as_bad_zip_file()
def open_zip(source: Path | BytesIO) -> ZipFile:
    """Raise BadZipFile, whatever is wrong with it."""
    return ZipFile(source)


@contextmanager
def _open_member(archive: ZipFile, member: ZipInfo) -> Iterator[IO[bytes]]:
    with _as_bad_zip_file(), archive.open(member) as stream:
        yield stream


class _Collector:
    def __init__(self, scratch: Path, reports: Path | None) -> None:
        self._scratch = scratch
        self._ignored = (
            {reports.resolve() / name for name in ("", FEEDBACK_FOLDER, *FEEDBACK_ZIPS)} if reports else set()
        )
        self._collected = CollectedFiles()
        self._file_count = self._unzipped_bytes = 0
        self._root = Path()
        self._gradescope: dict[Path, dict[str, GradescopeSubmission]] = {}
        """The submissions that each export lists, by the export's folder."""

    def collect(self, paths: Iterable[Path]) -> CollectedFiles:
        for path in paths:
            self._root = path.absolute()
            # The arguments may be folders inside an export, as with `export/*`.
            if (metadata := path.parent / METADATA_FILE).is_file():
                self._read_metadata(self._file(metadata, METADATA_FILE))
            if path.is_dir():
                for file in self._walk(path):
                    self._collect_file(self._file(file, str(file.relative_to(path))))
            elif (kind := _detect_file_kind(path)) == ZIP:
                self._collect_zip(self._file(path, ""))
            elif path.name != METADATA_FILE:
                # A file that was named explicitly is a submission, whatever it looks like.
                self._add(self._file(path, path.name), kind)
        self._drop_teachers_files()
        if self._gradescope:
            for files in (self._collected.files, self._collected.skipped_files, self._collected.companions):
                files[:] = [replace(file, gradescope=self._find_in_metadata(file)) for file in files]
        return self._collected

    def _drop_teachers_files(self) -> None:
        """On a workshop's hub, the teacher may have a home among the learners'."""

        def is_learners(file: SubmittedFile) -> bool:
            homes = (folder for folder in file.path.absolute().parents if folder.name == TEACHER_USER)
            return not any((home / REGION_FOLDER).is_dir() for home in homes)

        if any(map(is_learners, self._collected.files)):
            for files in (self._collected.files, self._collected.skipped_files, self._collected.companions):
                files[:] = filter(is_learners, files)

    def _file(self, path: Path, relative_path: str) -> SubmittedFile:
        return SubmittedFile(str(path), path, relative_path, self._root)

    def _read_metadata(self, file: SubmittedFile, open_member: Opener | None = None) -> None:
        if (folder := Path(file.name).parent) not in self._gradescope:
            self._gradescope[folder] = {}
            try:
                with open_member() if open_member else file.path.open("rb") as stream:
                    self._gradescope[folder] = read_metadata(stream)
            except (OSError, ValueError, BadZipFile) as error:
                self._skip(file, f"this list of submitters cannot be read ({error}); export it again")

    def _find_in_metadata(self, file: SubmittedFile) -> GradescopeSubmission | None:
        """Return the entry of the outermost list, because a learner may have uploaded one, too."""
        path = Path(file.name)
        entries = (
            self._gradescope.get(item.parent, {}).get(item.name) for item in (*path.parents[::-1], path)
        )
        return next(filter(None, entries), None)

    def _walk(self, top: Path) -> Iterator[Path]:
        unreadable: list[OSError] = []
        for folder, subfolders, names in os.walk(top, onerror=unreadable.append):
            current = Path(folder)
            for name in sorted(subfolders):
                if (link := current / name).is_symlink() and not _is_junk(name):
                    self._skip(self._file(link, str(link.relative_to(top))), LINK_REASON)
            if WORKSPACE_FOLDER in subfolders and REGION_FOLDER in subfolders:
                # In a workshop home, only the workspace is the learner's work.
                subfolders[:] = [WORKSPACE_FOLDER]
            subfolders[:] = self._without_ignored(current, subfolders)
            yield from (current / name for name in self._without_ignored(current, names))
        yield from (Path(error.filename) for error in unreadable)

    def _without_ignored(self, folder: Path, names: Iterable[str]) -> list[str]:
        folder = folder.resolve()
        return sorted(name for name in names if not _is_junk(name) and folder / name not in self._ignored)

    def _count_file(self) -> None:
        self._file_count += 1
        if self._file_count > MAX_FILES:
            raise TooManyFilesError(
                f"There are more than {MAX_FILES:,} files. Specify a folder that contains only the submissions."
            )

    def _skip(self, file: SubmittedFile, reason: str) -> None:
        self._collected.skipped_files.append(replace(file, skip_reason=reason))

    def _skip_other_file(self, file: SubmittedFile, kind: str = "", reason: str = "") -> None:
        suffix = kind or _suffix(file.path)
        reason = reason or _skip_reason(suffix)
        if suffix in IGNORED_SUFFIXES or file.path.name == "LICENSE":
            self._collected.companions.append(replace(file, skip_reason=reason, is_companion=True))
        else:
            self._skip(file, reason)

    def _collect_file(self, file: SubmittedFile) -> None:
        """Collect a file, or record why it is skipped."""
        self._count_file()
        path = file.path
        if path.is_symlink():
            self._skip_other_file(file, reason=LINK_REASON)
        elif not path.is_file():
            self._skip(file, "it is neither a regular file nor a readable folder")
        elif path.name == METADATA_FILE:
            self._read_metadata(file)
        elif (kind := _detect_file_kind(path)) == ZIP:
            self._collect_zip(file)
        elif kind in (IPYNB, TEXT):
            self._add(file, kind)
        else:
            self._skip_other_file(file, kind)

    def _add(self, file: SubmittedFile, kind: str) -> None:
        if kind == TEXT and _suffix(file.path) != TEXT:  # the reader chooses the format by the suffix
            self._count_file()
            file = replace(
                file, path=Path(shutil.copy2(file.path, self._scratch / f"text-{self._file_count}.py"))
            )
        self._collected.files.append(file)

    def _collect_zip(self, zip_file: SubmittedFile, content: BytesIO | None = None) -> None:
        """Collect the members of a zip on disk, or of one inside another zip, whose `content` is given."""
        # A zip that is an argument has no path below the root.
        as_file = replace(zip_file, relative_path=zip_file.relative_path or self._root.name)
        try:
            archive = open_zip(content or zip_file.path)
        except BadZipFile as error:
            self._skip(as_file, DAMAGED_REASON.format(error))
            return
        with archive:
            members = [
                (name, member)
                for member in archive.infolist()
                if not member.is_dir()
                and not any(map(_is_junk, PurePosixPath(name := _decode_member_name(member)).parts))
            ]
            if not members:
                self._skip(as_file, "the zip is empty")
            elif len(members) > MAX_FILES - self._file_count:  # such as a learner's virtual environment
                self._skip(
                    as_file, f"the zip has {len(members):,} files, and a run reads at most {MAX_FILES:,}"
                )
                return
            for name, member in members:
                self._count_file()
                relative_path = f"{zip_file.relative_path}/{name}".lstrip("/")
                file = SubmittedFile(f"{zip_file.name}/{name}", Path(name), relative_path, self._root)
                try:
                    self._collect_zip_member(archive, member, file, nested=content is not None)
                except BadZipFile as error:
                    self._skip(file, DAMAGED_REASON.format(error))

    def _collect_zip_member(
        self, archive: ZipFile, member: ZipInfo, file: SubmittedFile, *, nested: bool
    ) -> None:
        if member.flag_bits & 1:
            self._skip(file, "it is password-protected")
            return
        open_member = partial(_open_member, archive, member)
        remaining_bytes = MAX_UNZIPPED_BYTES - self._unzipped_bytes
        if file.path.name == METADATA_FILE and member.file_size <= remaining_bytes:
            self._unzipped_bytes += member.file_size
            self._read_metadata(file, open_member)
            return
        if (kind := _detect_kind(file.path, open_member)) in ("", EXPORT):
            self._skip_other_file(file, kind)
            return
        # zipfile returns no more than the stated size. A file that is refused unread leaves the limit to the others.
        if member.file_size > remaining_bytes or (kind != ZIP and member.file_size > MAX_NOTEBOOK_BYTES):
            self._skip(file, "it is too large")
            return
        if kind == ZIP and nested:
            self._skip(file, "it is a zip that is nested too deeply")
            return
        with open_member() as opened:
            content = opened.read(member.file_size + 1)
        self._unzipped_bytes += len(content)
        if kind == ZIP:
            self._collect_zip(file, BytesIO(content))
        else:
            path = self._scratch / f"unpacked-{self._file_count}.{kind}"
            path.write_bytes(content)
            with suppress(ValueError, OverflowError):  # some zips have no time, or an impossible one
                mtime = datetime(*member.date_time).timestamp()  # noqa: DTZ001 - a zip has local time
                os.utime(path, (mtime, mtime))
            self._collected.files.append(replace(file, path=path))


def _suffix(path: Path) -> str:
    return path.suffix.lower().removeprefix(".")


def _is_junk(name: str) -> bool:
    """Return whether a file or folder is hidden, or was created by the system or by Jupyter."""
    return name.startswith((".", "~$")) or name.lower() in JUNK_NAMES


def _detect_file_kind(path: Path) -> str:
    return _detect_kind(path, lambda: path.open("rb"))


def _detect_kind(name: Path, open_file: Opener) -> str:
    """Return IPYNB, TEXT, EXPORT or ZIP, based on the file's name or else its content, or "" for any other file."""
    suffix = _suffix(name)
    if suffix == ZIP or NOTEBOOK_NAME_PATTERN.search(name.name):
        return ZIP if suffix == ZIP else IPYNB
    try:
        with open_file() as file:
            head = file.read(SNIFF_BYTES)
            if head.startswith(b"PK\x03\x04"):
                return ZIP if suffix in GENERIC_SUFFIXES else ""  # a .docx is also a zip
            is_json = head.lstrip(b"\xef\xbb\xbf\xff\xfe\0 \t\r\n").startswith(b"{")
            if not is_json and suffix not in (TEXT, *GENERIC_SUFFIXES):
                return ""
            content = (head + file.read(MAX_NOTEBOOK_BYTES)).replace(b"\0", b"")  # it may be UTF-16
    except OSError:
        return ""
    if is_json:
        # Accept a truncated notebook, which lacks its last keys, so that the learner is told about it.
        return (
            IPYNB if b'"cells"' in content and (b'"nbformat"' in content or b'"cell_type"' in content) else ""
        )
    kind = TEXT if b"# %%" in content else EXPORT
    return kind if b"lab.check(" in content else ""


def _skip_reason(suffix: str) -> str:
    if suffix in ("html", "htm", "pdf", EXPORT):
        return "it can't be run; the .ipynb file is needed"
    if suffix in ("rar", "7z", "gz", "tgz", "tar", "xz", "bz2"):
        return "only zip archives are supported; unpack it first"
    return "it is not a notebook"


def _decode_member_name(member: ZipInfo) -> str:
    """Return a member's name. Some systems write UTF-8 without the flag, which zipfile then decodes as CP437."""
    name = member.filename
    if not member.flag_bits & ZIP_UTF8_FLAG:
        with suppress(UnicodeError):
            name = name.encode("cp437").decode("utf-8")
    return name.replace("\\", "/")
