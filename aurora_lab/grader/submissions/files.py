"""Decides which files of a class are submissions, in folders and in a learning platform's zip, whatever their names.

    a file                                    is
    *.ipynb, also *.IPYNB and *.ipynb.txt     a notebook
    any other that holds a notebook           the same: browsers and mail programs add or drop suffixes
    *.py with cells and checks                a lesson as text, as `aurora-lab watch --text` writes it
    *.zip                                     opened, and one inside it
    README.md, data.csv, a picture …          passed over: such things lie beside a notebook

A lesson as text and a zip are also recognized without a suffix, or with .bin or .txt. A link, or any other file, is
left out and named with the reason.
"""

from __future__ import annotations

import os
import re
import shutil
import zlib
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import cache, partial
from io import BytesIO
from itertools import pairwise
from pathlib import Path, PurePosixPath
from typing import IO
from zipfile import BadZipFile, ZipFile, ZipInfo

from aurora_lab.course.notebooks import MAX_NOTEBOOK_BYTES
from aurora_lab.course.places import find_places
from aurora_lab.grader.submissions.layout import owners
from aurora_lab.grader.submissions.people import Person, Roster

MOST_FILES = 20_000
"""In one run, with those in zips."""
MOST_ZIPPED_BYTES = 4_000_000_000
NOTEBOOK = re.compile(r"\.ipynb(?:\.txt|\.json| ?\(\d+\))?$", re.IGNORECASE)
COMPANIONS = frozenset(
    {
        *("md", "txt", "csv", "tsv", "json", "xml", "py", "sql", "sh", "css", "js", "log"),
        *("yml", "yaml", "toml", "cfg", "ini", "png", "jpg", "jpeg", "gif", "svg"),
    }
)
"""Suffixes of files that often lie beside a notebook."""
UNTYPED = frozenset({"", "bin", "dat", "txt", "download"})
"""Suffixes that say nothing about a file's contents."""
HEAD_BYTES = 4096
IPYNB, TEXT, ZIP = "ipynb", "py", "zip"
JUNK = frozenset({"__macosx", "thumbs.db", "desktop.ini", "node_modules", "__pycache__"})
WORKSPACE, REGION = "aurora-lab", "region"
"""In the home that a workshop's hub gives to a learner."""
UTF8_NAME = 0x800
"""The flag of a zip's member whose name is UTF-8."""


@dataclass(frozen=True, slots=True)
class File:
    name: str
    """Its path as it was given; in a zip, with the zip's before it."""
    path: Path
    """Where its bytes are."""
    below: str = ""
    """Its path below what was given."""
    given: Path = Path()
    """A folder, a zip or the file itself, with its whole path."""


@dataclass(slots=True)
class Collected:
    files: list[File] = field(default_factory=list)
    left_out: dict[str, str] = field(default_factory=dict)
    """The reason, by name: each file may be somebody's work."""


class TooManyFilesError(Exception):
    """More files than a class has; the message says what to do."""


def collect(paths: Iterable[Path], scratch: Path, reports: Path | None = None) -> Collected:
    """The submissions among files and below folders. Raises TooManyFilesError.

    What is in zips is unpacked to `scratch`. The folder `reports` is passed over.
    """
    return _Collector(scratch, reports).collect(paths)


class _Collector:
    def __init__(self, scratch: Path, reports: Path | None) -> None:
        self._scratch = scratch
        self._reports = reports.absolute() if reports else None
        self._found = Collected()
        self._seen = self._bytes = 0

    def collect(self, paths: Iterable[Path]) -> Collected:
        for path in paths:
            files, self._found.files = self._found.files, []
            if path.is_dir():
                for file in self._walk(path):
                    self._take(str(file), file, str(file.relative_to(path)))
            elif (kind := _kind_of_file(path)) == ZIP:
                self._open(str(path), path, nested=False)
            else:
                # Named by the grader: a submission, whatever it looks like.
                self._add(File(str(path), path, path.name), kind)
            given = path.absolute()
            self._found.files = files + [replace(file, given=given) for file in self._found.files]
        return self._found

    def _walk(self, top: Path) -> Iterator[Path]:
        for folder, inner, names in os.walk(top):
            here = Path(folder)
            for name in sorted(inner):
                if (here / name).is_symlink() and not _is_junk(name):
                    self._leave_out(str(here / name), "it is a link, which may lead anywhere")
            if WORKSPACE in inner and REGION in inner:
                inner[:] = [WORKSPACE]  # a learner's home in a workshop: the rest is no work of theirs
            inner[:] = sorted(
                name for name in inner if not _is_junk(name) and (here / name).absolute() != self._reports
            )
            yield from (here / name for name in sorted(names) if not _is_junk(name))

    def _count(self) -> None:
        self._seen += 1
        if self._seen > MOST_FILES:
            raise TooManyFilesError(
                f"There are more than {MOST_FILES:,} files. Name the folder that holds only what was handed in."
            )

    def _leave_out(self, name: str, why: str) -> None:
        self._found.left_out[name] = why

    def _take(self, name: str, path: Path, below: str) -> None:
        """Collect a file, or note why it's left out."""
        self._count()
        suffix = path.suffix.lower().removeprefix(".")
        if path.is_symlink():
            if suffix not in COMPANIONS:
                self._leave_out(name, "it is a link, which may lead anywhere")
        elif not path.is_file():
            self._leave_out(name, "it is no file")
        elif (kind := _kind_of_file(path)) == ZIP:
            self._open(name, path, nested=False, below=below)
        elif kind:
            self._add(File(name, path, below), kind)
        elif suffix not in COMPANIONS:
            self._leave_out(name, _why(suffix))

    def _add(self, file: File, kind: str) -> None:
        if kind == TEXT and file.path.suffix.lower() != ".py":  # its reader goes by the suffix
            self._count()
            file = replace(file, path=Path(shutil.copy2(file.path, self._scratch / f"text-{self._seen}.py")))
        self._found.files.append(file)

    def _open(self, name: str, source: Path | IO[bytes], *, nested: bool, below: str = "") -> None:
        """Collect the files in a zip."""
        try:
            with ZipFile(source) as archive:
                for member in archive.infolist():
                    inner = _name_of(member)
                    if member.is_dir() or any(map(_is_junk, PurePosixPath(inner).parts)):
                        continue
                    self._count()
                    inside = File(f"{name}/{inner}", Path(inner), f"{below}/{inner}".lstrip("/"))
                    self._take_member(archive, member, inside, nested=nested)
        except (BadZipFile, OSError, EOFError, NotImplementedError, RuntimeError, ValueError) as error:
            self._leave_out(name, f"the zip cannot be read ({error})")

    def _take_member(self, archive: ZipFile, member: ZipInfo, file: File, *, nested: bool) -> None:
        name, suffix = file.name, file.path.suffix.lower().removeprefix(".")
        if member.flag_bits & 1:
            if NOTEBOOK.search(name) or suffix in ("json", "py") or suffix not in COMPANIONS:
                self._leave_out(name, "it has a password")
            return
        if not (kind := _kind(file.path, partial(archive.open, member))):
            if suffix not in COMPANIONS:
                self._leave_out(name, _why(suffix))
            return
        limit = MAX_NOTEBOOK_BYTES if kind != ZIP else MOST_ZIPPED_BYTES - self._bytes
        with archive.open(member) as opened:
            content = opened.read(min(limit, member.file_size) + 1)
        self._bytes += len(content)
        if len(content) > limit or self._bytes > MOST_ZIPPED_BYTES:
            self._leave_out(name, "it is too large")
        elif kind == ZIP:
            if nested:
                self._leave_out(name, "it is a zip in a zip in a zip")
            else:
                self._open(name, BytesIO(content), nested=True, below=file.below)
        else:
            path = self._scratch / f"unpacked-{self._seen}.{kind}"
            path.write_bytes(content)
            with suppress(ValueError, OverflowError):  # some zips have no time, or an impossible one
                written = datetime(*member.date_time).timestamp()  # noqa: DTZ001 - a zip has local time
                os.utime(path, (written, written))
            self._found.files.append(replace(file, path=path))


def _is_junk(name: str) -> bool:
    """Files of the system and of Jupyter: hidden files, and copies in hidden folders."""
    return name.startswith((".", "~$")) or name.lower() in JUNK


def _kind_of_file(path: Path) -> str:
    return _kind(path, lambda: path.open("rb"))


def _kind(name: Path, open_it: Callable[[], IO[bytes]]) -> str:
    """IPYNB, TEXT or ZIP, by a file's name or else its contents; empty if it's none of them."""
    suffix = name.suffix.lower().removeprefix(".")
    if suffix == ZIP or NOTEBOOK.search(name.name):
        return ZIP if suffix == ZIP else IPYNB
    try:
        with open_it() as file:
            head = file.read(HEAD_BYTES)
            if head.startswith(b"PK\x03\x04"):
                return ZIP if suffix in UNTYPED else ""  # a .docx is one, too
            is_json = head.lstrip(b"\xef\xbb\xbf\xff\xfe\0 \t\r\n").startswith(b"{")
            if not is_json and suffix not in (TEXT, *UNTYPED):
                return ""
            content = (head + file.read(MAX_NOTEBOOK_BYTES)).replace(b"\0", b"")  # it may be UTF-16
    except (OSError, BadZipFile, EOFError, NotImplementedError, zlib.error):
        return ""
    if is_json:
        # A notebook that was cut off lacks its last keys. Its learner is told so.
        return (
            IPYNB if b'"cells"' in content and (b'"nbformat"' in content or b'"cell_type"' in content) else ""
        )
    return TEXT if b"# %%" in content and b"lab.check(" in content else ""


def _why(suffix: str) -> str:
    if suffix in ("html", "htm", "pdf"):
        return "it cannot run; ask for the .ipynb file"
    if suffix in ("rar", "7z", "gz", "tgz", "tar", "xz", "bz2"):
        return "only zips are opened; unpack it"
    return "it is no notebook"


def _name_of(member: ZipInfo) -> str:
    """A member's name. Some systems write UTF-8 and do not say so; zipfile then takes it for the PC's old letters."""
    name = member.filename
    if not member.flag_bits & UTF8_NAME:
        with suppress(UnicodeError):
            name = name.encode("cp437").decode("utf-8")
    return name.replace("\\", "/")


# Who handed a notebook in: by the names that learning platforms give to files and folders, and by the class's roster.
#
#     Canvas        smithann_LATE_4711_815_05_hands_on_psql.ipynb, also a zip with such a name
#     Moodle        Ann Smith_4711_assignsubmission_file/05_hands_on_psql.ipynb
#     ILIAS         Abgaben/Smith_Ann_asmith_4711/05_hands_on_psql.ipynb
#     Blackboard    Lesson 05_asmith_attempt_2026-12-01-18-00-00_05_hands_on_psql.ipynb
#     Brightspace   4711-815 - Ann Smith - Dec 1, 2026 600 PM/05_hands_on_psql.ipynb
#     Sakai         Smith, Ann(asmith)/Submission attachment(s)/05_hands_on_psql.ipynb
#     a workshop    learners/ann/aurora-lab/05_hands_on_psql.ipynb
#     others        ann/05_hands_on_psql.ipynb; Gradescope's export has submission_4711/…
#
# The outermost such name counts: somebody else has named what is inside.

FEEDBACK = "feedback.html"
MOODLE = re.compile(r"(?P<name>.+?)_(?P<id>\d+)_assignsubmission_\w+")
CANVAS = re.compile(r"(?P<name>[^_]+)(?P<late>_[^\W\d_a-z]+)?_(?P<id>\d+)_(?P<file>\d{3,})_.+")
ILIAS = re.compile(r"(?P<last>.+)_(?P<first>[A-Z][^_]*)_(?P<id>[^_]+|[a-z].*)_(?P<number>\d+)")
BLACKBOARD = re.compile(r".+?_(?P<id>.+)_attempt_\d{4}(?:-\d\d){5}(?:_.*|\..*)?")
BRIGHTSPACE = re.compile(r"\d+-\d+ - (?P<name>.+?) - .+")
SAKAI = re.compile(r"(?P<name>[^,()]+, [^()]+?) ?\((?P<id>[^()\s]{3,})\)")
CONTAINER = re.compile(
    r"\d\d_[a-z_]+|(?:submissions?|hand(?:ed)?[ _-]?ins?|class|course|group|homeworks?|assignments?|exercises?|lessons?"
    r"|notebooks?|weeks?|day|sheet|abgaben?|einreichungen?|klasse|kurs|gruppe|hausaufgaben?|aufgaben?|übung(?:en)?"
    r"|uebung(?:en)?|lektion(?:en)?|woche|tag|blatt|classe|rendus?|devoirs?|semaine|entregas?|tareas?|semana)"
    r"[ _-]*\w{0,3}",
    re.IGNORECASE,
)
"""A folder of several people's work."""


def whose(files: Sequence[File], roster: Roster | None = None) -> list[Person]:
    """Who handed in each of the files of a class; without a name if nothing says."""
    folders = _folders_of_people(files)
    people = [
        _by_platform(file, roster)
        or (_by_roster(file, roster) if roster else None)
        or _person(folders[number])
        for number, file in enumerate(files)
    ]
    return _without_groups(people, roster) if roster else people


def _without_groups(people: Sequence[Person], roster: Roster) -> list[Person]:
    """Learners without their group's name, which Moodle may put before theirs: `Group A-Ann Smith`."""
    names = {person.name for person in people if person.feedback.startswith("moodle/")}
    if not all("-" in name for name in names):
        return list(people)
    # Mary-Ann Smith, alone and in no roster, is not Ann Smith.
    groups = [name.partition("-")[0] for name in names]
    if len(groups) == 1 and not re.search(r"[\s\d]", groups[0]):
        return list(people)
    return [_in_group(person, roster) if person.name in names else person for person in people]


def _in_group(person: Person, roster: Roster) -> Person:
    """The first person that the roster knows, of all that remain if a group's name ends at one of the hyphens."""
    ends = [found.end() for found in re.finditer("-", person.name)]
    called = [person, *(replace(person, name=person.name[end:]) for end in ends)]
    return next((each for each in called if roster.row_of(each) is not None), person)


def moodle_place(name: str, number: str) -> str:
    """Where Moodle looks for a learner's feedback. What follows the first underscore is the number."""
    return f"moodle/{name.replace('_', ' ')}_{number}_assignsubmission_file/{FEEDBACK}"


def is_late(file: File) -> bool:
    """Whether the platform says that a file came late."""
    return any(found["late"] for part in _parts(file) if (found := CANVAS.fullmatch(part)))


def _by_platform(file: File, roster: Roster | None) -> Person | None:
    for part in (*file.given.parts, *_parts(file)):
        if found := MOODLE.match(part):
            return Person(found["name"], found["id"], moodle_place(found["name"], found["id"]))
    own_name = file.given.name if file.given.suffix.lower() == ".zip" else ""
    for part in (own_name, *_parts(file)):
        # Not folders, which may be called `course_12_2026_handed_in`: `_folders_of_people` compares them all.
        if ("." in part or part == _parts(file)[-1]) and (found := CANVAS.fullmatch(part)):
            return _of_canvas(found)
        if found := BLACKBOARD.fullmatch(part):
            return _of_blackboard(found["id"], roster)
        if found := BRIGHTSPACE.fullmatch(part):
            return Person(found["name"])
        if found := SAKAI.fullmatch(part):
            return Person(found["name"], found["id"])
    return _of_workshop(file)


def _of_workshop(file: File) -> Person | None:
    folders = _folders(file)
    if WORKSPACE in folders[1:]:
        return Person(folders[folders.index(WORKSPACE, 1) - 1])
    home = file.given if file.given.is_dir() else file.given.parent
    is_learners = home.name == WORKSPACE and (home.parent / REGION).is_dir()
    return Person(home.parent.name) if is_learners else None


def _by_roster(file: File, roster: Roster) -> Person | None:
    """The first name in a path that the roster knows, folders before the file."""
    named = map(_person, (_stem(file.given.name), *_folders(file), *_in_name(file)))
    return next((person for person in named if roster.row_of(person) is not None), None)


def _in_name(file: File) -> Iterator[str]:
    """What a file's name may have besides the lesson's: `05_hands_on_psql_ann_smith (1).ipynb`."""
    name = re.sub(r"^copy of | - copy\b", "", PurePosixPath(file.below).name, flags=re.IGNORECASE)
    # Dots may part a name, too: `ann.smith.ipynb`.
    for whole in (re.split(r"(?i)\.(?:ipynb|py|json|txt|bin)\b", name)[0], name.partition(".")[0]):
        stem = whole
        for lesson in _lessons():
            stem = stem.replace(lesson, "")
        yield re.sub(r"[\W\d_]+", " ", stem).strip()
        yield stem.strip(" _-")


@cache
def _lessons() -> list[str]:
    return [path.stem for path in find_places().lessons.glob("*.ipynb")]


def _folders_of_people(files: Sequence[File]) -> list[str]:
    """The folder in each file's path that is a learner's own; empty if there is none."""
    tops: dict[Path, set[tuple[str, ...]]] = defaultdict(set)
    for file in files:
        tops[file.given].add(_folders(file)[:1])
    groups: dict[Path | None, dict[int, tuple[str, ...]]] = defaultdict(dict)
    for number, file in enumerate(files):
        # Folders and files that were given one by one, as `class/*`, are people's own.
        is_own = _is_named(file) or (len(tops) > 1 and len(tops[file.given]) < 2)
        above = file.given.parent.parts if is_own else ()
        if is_own and not _is_named(file):
            above = (*above, _stem(file.given.name))
        groups[None if is_own else file.given][number] = (*above, *_folders(file))
    found = [""] * len(files)
    for given, paths in groups.items():
        level = _level(list(paths.values()), is_typed=given is None)
        names = {number: "".join(path[level : level + 1]) for number, path in paths.items()}
        one = next(iter(names.values()))
        is_one = bool(ILIAS.fullmatch(one) or (len(names) == 1 and CANVAS.fullmatch(one)))
        # In `class/*`, one learner's folder may stand beside folders of several.
        is_beside = len(groups) > 1 and not any(_is_named(files[number]) for number in names)
        if (given is not None or is_beside) and not CONTAINER.fullmatch(one):
            # A folder with several notebooks of a lesson is a class's.
            is_one |= _are_of_different_lessons([files[number] for number in names])
        if len(set(names.values())) > 1 or is_one:
            below = {number: path[level:] for number, path in paths.items()}
            own = owners(below, lambda numbers: _are_of_different_lessons([files[each] for each in numbers]))
            for number, name in own.items():
                found[number] = name
    return found


def _are_of_different_lessons(files: Sequence[File]) -> bool:
    """Whether there is only one file, or each is named for another lesson."""
    lessons = [lesson for file in files for lesson in _lessons() if lesson in file.below]
    return len(files) == 1 or len(set(lessons)) == len(files)


def _level(paths: Sequence[tuple[str, ...]], *, is_typed: bool) -> int:
    """The depth of the learners' own folders: the first that isn't the same for everybody, nor called `week 1`."""
    levels = [{path[depth] for path in paths} for depth in range(min(map(len, paths)))]
    for level, (here, below) in enumerate(zip(levels, [*levels[1:], set[str]()], strict=False)):
        are_people = all(ILIAS.fullmatch(name) or CANVAS.fullmatch(name) for name in here)
        if are_people and (len(here) > 1 or len(below) < 2):
            return level
    for level, (here, below) in enumerate(pairwise(levels)):
        is_for_all = len(here) == 1 and (is_typed or len(below) > 1)
        if not is_for_all and not all(map(CONTAINER.fullmatch, here)):
            return level
    return max(len(levels) - 1, 0)


def _of_blackboard(text: str, roster: Roster | None) -> Person:
    """The person whom the roster knows: an assignment's name may have underscores, and so may a learner's."""
    ends = [0, *(found.end() for found in re.finditer("_", text))]
    people = [Person(text[end:], text[end:]) for end in ends]
    return next((each for each in people if roster and roster.row_of(each) is not None), people[0])


def _of_canvas(found: re.Match[str]) -> Person:
    page = f"canvas/{found['name']}_{found['id']}_{found['file']}_{FEEDBACK}"
    return Person(found["name"], found["id"], page)


def _person(folder: str) -> Person:
    if found := CANVAS.fullmatch(folder):
        return _of_canvas(found)
    if found := ILIAS.fullmatch(folder):
        name = f"{found['first']} {found['last'].replace('_', ' ')}"
        return Person(name, found["id"], f"ilias/multi_feedback/{folder}/{FEEDBACK}")
    return Person(folder)


def _is_named(file: File) -> bool:
    """Whether the file itself was given, and not a folder or zip."""
    return file.below == file.given.name


def _parts(file: File) -> list[str]:
    return file.below.replace("\\", "/").split("/")


def _folders(file: File) -> tuple[str, ...]:
    return tuple(map(_stem, _parts(file)[:-1]))


def _stem(name: str) -> str:
    return re.sub(r"\.zip$", "", name, flags=re.IGNORECASE)
