"""Grades a class's submissions, reusing the grades of those that haven't changed since the last run."""

from __future__ import annotations

import re
import tempfile
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from datetime import datetime
from pathlib import Path

from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.cell_matching import detect_lesson, read_shift_seed
from aurora_lab.course.formats.notebooks import Notebook, NotebookError
from aurora_lab.course.formats.own_words import VARIANT_METADATA_KEY, submission_file_name
from aurora_lab.course.formats.plaintext import text_to_notebook
from aurora_lab.course.places import CourseError, find_places
from aurora_lab.emulator.client.cleanup import clean_up_orphans
from aurora_lab.emulator.runtime import ownership
from aurora_lab.grader.batch import grade_notebooks
from aurora_lab.grader.distributed import grade_on_dask
from aurora_lab.grader.grade import GradeOptions
from aurora_lab.grader.report import Submission
from aurora_lab.grader.sandbox.factory import create_sandbox
from aurora_lab.grader.submissions.attribution import identify_other_files, identify_submitters, identity
from aurora_lab.grader.submissions.discovery import SubmittedFile, collect_submissions
from aurora_lab.grader.submissions.folder_layout import CATEGORY_FOLDER_PATTERN
from aurora_lab.grader.submissions.grade_store import GradeStore, content_hash, grading_digest
from aurora_lab.grader.submissions.gradebook import lesson_titles
from aurora_lab.grader.submissions.gradebook_columns import match_lesson_columns
from aurora_lab.grader.submissions.lateness import decide_lateness
from aurora_lab.grader.submissions.outliers import find_rare_lessons
from aurora_lab.grader.submissions.roster import Roster, Submitter
from aurora_lab.grader.submissions.scoring import max_points_by_exercise
from aurora_lab.grader.submissions.similarity import extract_fingerprints
from aurora_lab.grader.submissions.variants import ClassVariants

NO_SEED_MESSAGE = (
    "This copy of the lesson has personalized cluster names. Grade with the --roster and the --seed that were "
    "passed to `handout`."
)
CONFLICT_MARKER_PATTERN = re.compile(r"^(?:<{7}|>{7})(?: |$)", re.MULTILINE)


@dataclass(frozen=True, slots=True)
class GradingSummary:
    submissions: list[Submission]
    failed: list[str]
    """The names of the submissions on which the grader itself failed, through no fault of the learner."""


@dataclass(slots=True)
class PreparedFile:
    file: SubmittedFile
    submitter: Submitter
    submission: Submission
    is_cached: bool = False
    copy: Path | None = None
    """The file to grade, or None if it has grades or can't be graded."""


@dataclass(slots=True)
class PreparedRun:
    """The files of a run, with their owners and lessons. Nothing has been graded or stored yet."""

    paths: Sequence[Path]
    variants: ClassVariants | None
    files: list[PreparedFile] = field(default_factory=list)
    """The notebooks, and the other files of those who submitted no notebook."""
    left_out: dict[str, str] = field(default_factory=dict)
    """The reason for each file that came with a notebook and isn't one, by name."""
    lessons: set[str] = field(default_factory=set)
    """The lessons that the class submitted."""
    fingerprints: dict[str, set[bytes]] = field(default_factory=dict)
    """Each file's fingerprints for `similarity.py`, by content hash."""

    @property
    def skipped(self) -> dict[str, str]:
        """The reason for each file that isn't a notebook, by name."""
        alone = {item.file.name: item.file.skip_reason for item in self.files if item.file.skip_reason}
        return alone | self.left_out


@contextmanager
def prepare_run(
    paths: Sequence[Path],
    store: GradeStore,
    *,
    lesson: str = "",
    reports: Path | None = None,
    roster: Roster | None = None,
    seed: str = "",
) -> Iterator[PreparedRun]:
    """Read every submission in the given files, folders and zips. Unpacked files last until the context ends.

    If the learners got personalized lessons, `roster` and `seed` must be the ones that were passed to `handout`.
    Raise TooManyFilesError, or CheckLoadError if a lesson's checks are broken.
    """
    clean_up_orphans()
    with tempfile.TemporaryDirectory(
        prefix=ownership.temp_prefix("class"), ignore_cleanup_errors=True
    ) as name:
        scratch = Path(name)
        collected = collect_submissions(paths, scratch, reports)
        run = PreparedRun(paths, ClassVariants(find_places(), roster, seed) if roster and seed else None)
        for stored in store.all_submissions():
            # Fail early if these checks are broken, since the gradebook needs them.
            max_points_by_exercise(stored.lesson)
        submitters = identify_submitters(collected.files, roster)
        for number, (file, submitter) in enumerate(zip(collected.files, submitters, strict=True)):
            previous = None if submitter.name else store.find_previous(file.name)
            # Grades of earlier releases may have a folder such as `late/` as their learner.
            if previous and CATEGORY_FOLDER_PATTERN.fullmatch(previous.student):
                previous = None
            person = _stored_submitter(previous) if previous else submitter
            is_cached, submission, copy = _prepare_submission(
                file,
                person,
                store,
                scratch / str(number),
                variants=run.variants,
                lesson=lesson,
                fingerprints=run.fingerprints,
            )
            run.files.append(PreparedFile(file, person, submission, is_cached, copy))
        have_notebook = {identity(item.submitter, roster) for item in run.files if item.submitter.name}
        for file, owner in identify_other_files(collected, submitters, roster):
            if identity(owner, roster) in have_notebook:
                run.left_out[file.name] = file.skip_reason
            else:
                trouble = f"{file.skip_reason[0].upper()}{file.skip_reason[1:]}."
                run.files.append(
                    PreparedFile(file, owner, replace(_new_submission(file, owner), trouble=trouble))
                )
        _assign_lessons(run, store, roster, lesson)
        yield run


def _assign_lessons(run: PreparedRun, store: GradeStore, roster: Roster | None, default_lesson: str) -> None:
    """Find the lessons that the class submitted. If there is only one, unreadable files were meant for it."""
    submitted = {
        (identity(item.submitter, roster) if item.submitter.name else item.file.name, lesson)
        for item in run.files
        if (lesson := item.submission.expected_lesson)
    }
    lessons = [lesson for _, lesson in submitted]
    run.lessons = set(lessons) - find_rare_lessons(lessons)
    fallback = default_lesson or (min(run.lessons) if len(run.lessons) == 1 else "")
    for item in run.files:
        previous = store.find_previous(item.file.name)
        lesson = item.submission.expected_lesson or fallback or (previous.expected_lesson if previous else "")
        item.submission = replace(item.submission, assignment=lesson)


def mark_late_files(
    run: PreparedRun, roster: Roster | None, column_names: Mapping[str, str], due: datetime | None
) -> list[str]:
    """Set each submission's `late`, and return the files for which `due` decides nothing. Raise RosterError.

    Where nothing is known, an unchanged file stays as an earlier run marked it.
    """
    lessons = {item.submission.assignment for item in run.files} - {""}
    columns = (
        match_lesson_columns(roster, lesson_titles(), lessons, column_names, run.lessons).matched
        if roster
        else {}
    )
    unaffected = []
    for item in run.files:
        row = roster.find_row(item.submitter) if roster else None
        late, used_due = decide_lateness(item.file, roster, row, columns.get(item.submission.assignment), due)
        if late is not None:
            item.submission = replace(item.submission, late=late)
        if due and not used_due and not item.submission.trouble:
            unaffected.append(item.file.name)
    return unaffected


def grade_submissions(
    run: PreparedRun,
    store: GradeStore,
    options: GradeOptions,
    jobs: int,
    *,
    on_result: Callable[[Submission, bool], None],
    notify: Callable[[str], None],
    scheduler_address: str = "",
) -> GradingSummary:
    """Grade and store a run's submissions.

    With `scheduler_address`, the workers of that Dask scheduler do the grading. `on_result` is called with each
    notebook's submission and whether its grades were reused. After Ctrl-C, `store` has the results so far.

    Raise SandboxError or DistributedGradingError.
    """
    submissions: dict[str, Submission] = {}
    to_grade: dict[str, PreparedFile] = {}

    def store_result(graded: Submission, is_cached: bool) -> None:
        stored = store.add(graded)
        if graded.trouble and stored.results:
            graded = replace(graded, trouble=f"{graded.trouble} The previous grades are kept.")
        submissions[graded.name] = graded
        on_result(graded, is_cached)

    def on_graded(graded: Submission) -> None:
        item = to_grade[graded.name]
        results = (
            run.variants.flag_classmate_names(item.submitter, graded.results)
            if run.variants
            else graded.results
        )
        store_result(
            replace(item.submission, sandbox=graded.sandbox, results=results, trouble=graded.trouble), False
        )

    store.forget_removed_files(run.paths, [item.file.name for item in run.files])
    for item in run.files:
        if item.file.skip_reason:
            store.add(item.submission)
        elif item.copy is None:
            store_result(item.submission, item.is_cached)
        else:
            submissions[item.file.name], to_grade[str(item.copy)] = item.submission, item

    if to_grade and scheduler_address:
        grade_on_dask(scheduler_address, [Path(path) for path in to_grade], options, on_graded, notify)
    elif to_grade:
        sandbox = create_sandbox(options.sandbox)
        sandbox.close()
        notify(f"Each notebook is graded {sandbox.description}.")
        options = replace(options, sandbox=sandbox.level)

        def on_retry(paths: Sequence[Path]) -> None:
            names = ", ".join(to_grade[str(path)].file.name for path in paths)
            notify(
                f"These notebooks timed out and will be retried one at a time with longer timeouts: {names}."
            )

        grade_notebooks([Path(path) for path in to_grade], options, jobs, on_graded, on_retry)
    failed = [item.file.name for item in to_grade.values() if submissions[item.file.name].trouble]
    return GradingSummary(list(submissions.values()), failed)


def _stored_submitter(submission: Submission) -> Submitter:
    partners = tuple((name, student_id) for name, student_id in submission.partners)
    return Submitter(submission.student, submission.student_id, submission.feedback, partners)


def _new_submission(file: SubmittedFile, submitter: Submitter) -> Submission:
    return Submission(
        file.name,
        student=submitter.name,
        student_id=submitter.id,
        feedback=submitter.feedback_path,
        partners=submitter.partners,
    )


def _prepare_submission(
    file: SubmittedFile,
    submitter: Submitter,
    store: GradeStore,
    copy_folder: Path,
    *,
    variants: ClassVariants | None,
    lesson: str,
    fingerprints: dict[str, set[bytes]],
) -> tuple[bool, Submission, Path | None]:
    """Return whether the file's grades are cached, its submission so far, and a copy if it needs grading.

    Add the file's entry to `fingerprints`. Raise CheckLoadError.
    """
    submission = _new_submission(file, submitter)
    try:
        stat = file.path.stat()
        content = file.path.read_bytes() if stat.st_size <= notebooks.MAX_NOTEBOOK_BYTES else b""
    except OSError as error:
        return False, replace(submission, trouble=f"It cannot be read ({error.strerror})."), None
    handed_in = datetime.fromtimestamp(stat.st_mtime).astimezone().isoformat(timespec="seconds")
    submission = replace(submission, handed_in=handed_in, content=content_hash(content))
    fingerprints[submission.content] = extract_fingerprints(content)
    read_error = lesson_number = key = ""
    cached = store.find_unchanged(file.name, content, submitter)
    if (
        cached is None
        or lesson not in ("", cached.lesson)
        or (variants and variants.is_personalized(cached.lesson))
    ):
        try:
            notebook = _read_notebook(file.path)
            lesson_number = lesson or detect_lesson(notebook, file.name)
            if (actual_lesson := detect_lesson(notebook)) not in ("", lesson_number):
                submission = replace(submission, contains=actual_lesson)
            key = _variant_key(notebook, lesson_number, submitter, variants)
            cached = store.find_unchanged(file.name, content + key.encode(), submitter)
        except NotebookError as error:
            read_error = _describe_read_error(file, content, error)
        except CourseError:
            read_error = "Its lesson can't be detected. Specify the lesson with --lesson."
    if cached is not None and lesson in ("", cached.lesson):
        cached = replace(
            cached, student=submission.student, student_id=submission.student_id, feedback=submission.feedback
        )
        return True, replace(cached, partners=submission.partners, content=submission.content), None
    if read_error:
        return False, replace(submission, trouble=read_error), None
    max_points_by_exercise(lesson_number)  # report broken checks now, not after other files have been graded
    # The copy's file name tells the grader which lesson and which personalized variant it is.
    copy_folder.mkdir()
    copy = copy_folder / submission_file_name(lesson_number, key)
    copy.write_bytes(notebooks.dumps(notebook).encode() if _is_text_lesson(file.path) else content)
    previous = store.find_previous(file.name)
    was_late = previous is not None and previous.content == submission.content and previous.late
    digest = grading_digest(content + key.encode(), lesson_number)
    return False, replace(submission, digest=digest, assignment=lesson_number, late=was_late), copy


def _describe_read_error(file: SubmittedFile, content: bytes, error: NotebookError) -> str:
    """Explain why a file can't be graded, using its original name rather than that of an unzipped copy."""
    original_name = Path(file.name).name
    text = content.replace(b"\0", b"").decode(errors="replace").replace("\r\n", "\n")  # it may be UTF-16
    if not _is_text_lesson(file.path) and (marker := CONFLICT_MARKER_PATTERN.search(text)):
        line = text.count("\n", 0, marker.start()) + 1
        return (
            f"{original_name} has git conflict markers, starting at line {line}. In a text editor, keep one side "
            "of each conflict, remove the markers, and submit the file again."
        )
    return str(error).replace(str(file.path), file.name).replace(file.path.name, original_name)


def _variant_key(
    notebook: Notebook, lesson: str, submitter: Submitter, variants: ClassVariants | None
) -> str:
    """Return the key of the notebook's personalized variant, or "" for the original.

    Raise NotebookError or CourseError if it can't be graded.
    """
    if (shift_seed := read_shift_seed(notebook)) is not None:
        if variants is not None:
            variants.validate_shift_owner(submitter, shift_seed, notebook)
        return ""
    find_places().notebook_path(lesson)
    if not notebook.cells:
        raise NotebookError("It is empty.")
    if variants is not None:
        return variants.resolve_key(submitter, lesson, notebook)
    if notebook.metadata.get(VARIANT_METADATA_KEY):
        raise NotebookError(NO_SEED_MESSAGE)
    return ""


def _is_text_lesson(path: Path) -> bool:
    return path.suffix.lower() == ".py"


def _read_notebook(path: Path) -> Notebook:
    """Read a notebook or a lesson as text. Raise NotebookError."""
    if path.stat().st_size == 0:
        raise NotebookError("It is empty.")
    if not _is_text_lesson(path):
        return notebooks.read(path)
    try:
        return text_to_notebook(notebooks.decode_text(path.read_bytes()))
    except (OSError, UnicodeDecodeError) as error:
        raise NotebookError(f"{path} cannot be read: {error}") from error
