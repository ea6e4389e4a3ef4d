"""Grades what was handed in. What hasn't changed since the last run keeps its grades."""

from __future__ import annotations

import re
import tempfile
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from pathlib import Path

from aurora_lab.course import notebooks
from aurora_lab.course.cell_matching import detect_lesson, read_shift_seed
from aurora_lab.course.notebooks import Notebook, NotebookError
from aurora_lab.course.own_words import VARIANT_METADATA_KEY, submission_file_name
from aurora_lab.course.places import CourseError, find_places
from aurora_lab.course.plaintext import text_to_notebook
from aurora_lab.emulator.client.cleanup import clean_up_orphans
from aurora_lab.emulator.runtime import ownership
from aurora_lab.grader.far import grade_far
from aurora_lab.grader.grade import Options
from aurora_lab.grader.many import grade_class
from aurora_lab.grader.report import Submission
from aurora_lab.grader.sandbox import choose
from aurora_lab.grader.submissions.alike import traces_in
from aurora_lab.grader.submissions.class_words import ClassWords
from aurora_lab.grader.submissions.counting import exercises_of
from aurora_lab.grader.submissions.files import File, collect, is_late, whose
from aurora_lab.grader.submissions.kept import Grades, content_of, digest_of
from aurora_lab.grader.submissions.layout import CATEGORY
from aurora_lab.grader.submissions.people import Person, Roster

NO_SEED = (
    "The clusters in this copy of the lesson have names of the learner's own. Grade with the --roster and the "
    "--seed that `handout` was given."
)
MERGE_MARK = re.compile(r"^(?:<{7}|>{7})(?: |$)", re.MULTILINE)


@dataclass(frozen=True, slots=True)
class Graded:
    submissions: list[Submission]
    left_out: dict[str, str]
    """The reason, by name."""
    failed: list[str]
    """The names of those on which the grader has failed. That says nothing about the learner."""
    traces: dict[str, set[bytes]]
    """What only copies of a file share (see `alike`), by its `content`."""


def grade_all(
    paths: Iterable[Path],
    grades: Grades,
    options: Options,
    jobs: int,
    *,
    show: Callable[[Submission, bool], None],
    tell: Callable[[str], None],
    machines: str = "",
    reports: Path | None = None,
    roster: Roster | None = None,
    seed: str = "",
) -> Graded:
    """Grade every submission among files, folders and zips.

    Raises TooManyFilesError, SandboxError, ElsewhereError; before anything is graded or kept also BrokenChecksError.

    `machines` is the address of a Dask scheduler, whose workers grade. With the roster and the seed of `handout`, each
    learner's lessons have words of their own.
    `show` is told of each, and whether its grades are those of before. After Ctrl-C `grades` has what was done.
    """
    clean_up_orphans()
    with tempfile.TemporaryDirectory(
        prefix=ownership.temp_prefix("class"), ignore_cleanup_errors=True
    ) as name:
        scratch = Path(name)
        collected = collect(paths, scratch, reports)
        found: dict[str, Submission] = {}
        to_grade: dict[str, Submission] = {}
        traces: dict[str, set[bytes]] = {}

        def keep(graded: Submission, before: bool) -> None:
            kept = grades.add(graded)
            if graded.trouble and kept.results:
                graded = replace(graded, trouble=f"{graded.trouble} The grades of before stay.")
            found[graded.name] = graded
            show(graded, before)

        def done(graded: Submission) -> None:
            begun = to_grade[graded.name]
            results = words.noted(people[begun.name], graded.results) if words else graded.results
            keep(replace(begun, sandbox=graded.sandbox, results=results, trouble=graded.trouble), False)

        words = ClassWords(find_places(), roster, seed) if roster and seed else None
        people: dict[str, Person] = {}
        taken_up = []
        for kept in grades.all():
            exercises_of(kept.lesson)  # the gradebook needs them, too
        for number, (file, named) in enumerate(
            zip(collected.files, whose(collected.files, roster), strict=True)
        ):
            known = None if named.name else grades.before(file.name)
            if known and CATEGORY.fullmatch(known.student):  # earlier releases took `late/` for a learner
                known = None
            person = Person(known.student, known.student_id, known.feedback) if known else named
            people[file.name] = person
            place = scratch / str(number)
            taken_up.append(
                _take_up(file, person, grades, place, words=words, lesson=options.lesson, traces=traces)
            )
        for before, begun, path in taken_up:
            if path is None:
                keep(begun, before)
            else:
                found[begun.name] = to_grade[str(path)] = begun

        if to_grade and machines:
            grade_far(machines, [Path(path) for path in to_grade], options, done, tell)
        elif to_grade:
            sandbox = choose(options.sandbox)
            sandbox.close()
            tell(f"Each notebook is graded {sandbox.says}.")
            options = replace(options, sandbox=sandbox.level)

            def late(paths: Sequence[Path]) -> None:
                names = ", ".join(to_grade[str(path)].name for path in paths)
                tell(f"These ran out of time, and are tried again, each alone and with more of it: {names}.")

            grade_class([Path(path) for path in to_grade], options, jobs, done, late)
        failed = [begun.name for begun in to_grade.values() if found[begun.name].trouble]
        return Graded(list(found.values()), collected.left_out, failed, traces)


def _take_up(
    file: File,
    person: Person,
    grades: Grades,
    place: Path,
    *,
    words: ClassWords | None,
    lesson: str,
    traces: dict[str, set[bytes]],
) -> tuple[bool, Submission, Path | None]:
    """Whether it has grades already; the submission, as far as it's known; and a copy, if it has to be graded.

    `traces` gets those of its file. Raises BrokenChecksError.
    """
    begun = Submission(
        file.name, student=person.name, student_id=person.id, late=is_late(file), feedback=person.feedback
    )
    try:
        stat = file.path.stat()
        content = file.path.read_bytes() if stat.st_size <= notebooks.MAX_NOTEBOOK_BYTES else b""
    except OSError as error:
        return False, replace(begun, trouble=f"It cannot be read ({error.strerror})."), None
    handed_in = datetime.fromtimestamp(stat.st_mtime).astimezone().isoformat(timespec="seconds")
    begun = replace(begun, handed_in=handed_in, content=content_of(content))
    traces[begun.content] = traces_in(content)
    trouble = number = key = ""
    same = grades.same(file.name, content, person)
    if same is None or lesson not in ("", same.lesson) or (words and words.differ(same.lesson)):
        try:
            notebook = _read(file.path)
            number = lesson or detect_lesson(notebook, file.name)
            if (own := detect_lesson(notebook)) not in ("", number):
                begun = replace(begun, contains=own)
            key = _key(notebook, number, person, words)
            same = grades.same(file.name, content + key.encode(), person)
        except NotebookError as error:
            trouble = _trouble(file, content, error)
        except CourseError:
            trouble = "It does not say of which lesson it is. Name the lesson with --lesson."
    if same is not None and lesson in ("", same.lesson):
        same = replace(same, student=begun.student, student_id=begun.student_id, feedback=begun.feedback)
        return True, replace(same, late=begun.late, content=begun.content), None
    if trouble:
        return False, replace(begun, trouble=trouble), None
    exercises_of(number)  # broken checks are named now, and not when others have been graded
    # The name tells the grader which lesson it is.
    place.mkdir()
    copy = place / submission_file_name(number, key)
    copy.write_bytes(notebooks.dumps(notebook).encode() if _is_text(file.path) else content)
    return False, replace(begun, digest=digest_of(content + key.encode(), number)), copy


def _trouble(file: File, content: bytes, error: NotebookError) -> str:
    """Why a file can't be graded, by the name that its owner knows: one from a zip has another here."""
    own = Path(file.name).name
    text = content.replace(b"\0", b"").decode(errors="replace").replace("\r\n", "\n")  # it may be UTF-16
    if not _is_text(file.path) and (mark := MERGE_MARK.search(text)):
        line = text.count("\n", 0, mark.start()) + 1
        return (
            f"{own} has merge marks from git, the first in line {line}. In a text editor, keep one side of each "
            "conflict, remove the marks, and hand it in again."
        )
    return str(error).replace(str(file.path), file.name).replace(file.path.name, own)


def _key(notebook: Notebook, lesson: str, person: Person, words: ClassWords | None) -> str:
    """The key of the words in a notebook (see `own_words`). Raises NotebookError, CourseError if it can't be graded."""
    if (night := read_shift_seed(notebook)) is not None:
        if words is not None:
            words.look_at_night(person, night, notebook)
        return ""
    find_places().notebook_path(lesson)
    if not notebook.cells:
        raise NotebookError("It is empty.")
    if words is not None:
        return words.key_for(person, lesson, notebook)
    if notebook.metadata.get(VARIANT_METADATA_KEY):
        raise NotebookError(NO_SEED)
    return ""


def _is_text(path: Path) -> bool:
    return path.suffix.lower() == ".py"


def _read(path: Path) -> Notebook:
    """The notebook in a file, which may be a lesson as text. Raises NotebookError."""
    if path.stat().st_size == 0:
        raise NotebookError("It is empty.")
    if not _is_text(path):
        return notebooks.read(path)
    try:
        return text_to_notebook(notebooks.decode_text(path.read_bytes()))
    except (OSError, UnicodeDecodeError) as error:
        raise NotebookError(f"{path} cannot be read: {error}") from error
