"""Grades a class's submissions, reusing the grades of those that haven't changed since the last run."""

import re
import tempfile
from collections.abc import Callable, Hashable, Iterator, Sequence
from contextlib import AbstractContextManager, closing, contextmanager, nullcontext
from dataclasses import dataclass, field, replace
from datetime import datetime
from itertools import product
from pathlib import Path

from aurora_lab.common.user_text import decode_text
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.cell_matching import detect_lesson, read_shift_seed
from aurora_lab.course.formats.notebooks import Notebook, NotebookError
from aurora_lab.course.formats.own_words import VARIANT_METADATA_KEY, submission_file_name
from aurora_lab.course.formats.plaintext import text_to_notebook
from aurora_lab.course.places import CourseError, find_places
from aurora_lab.emulator.client.cleanup import clean_up_orphans
from aurora_lab.emulator.runtime import ownership
from aurora_lab.grader.batch import grade_notebooks, prepare_grading
from aurora_lab.grader.distributed import grade_on_dask
from aurora_lab.grader.grade import GradeOptions
from aurora_lab.grader.lesson_info import max_points_by_exercise
from aurora_lab.grader.report import Submission
from aurora_lab.grader.sandbox.factory import create_sandbox
from aurora_lab.grader.submissions.assignments import Assignments
from aurora_lab.grader.submissions.attribution import identify_other_files, identify_submitters, identity
from aurora_lab.grader.submissions.discovery import SubmittedFile, collect_submissions
from aurora_lab.grader.submissions.folder_layout import CATEGORY_FOLDER_PATTERN
from aurora_lab.grader.submissions.grade_store import GradeStore, content_hash, grading_digest, is_same_file
from aurora_lab.grader.submissions.gradebook_columns import find_column
from aurora_lab.grader.submissions.lateness import (
    RosterStatus,
    group_uploads,
    read_roster_status,
    set_time_and_lateness,
    update_lateness,
)
from aurora_lab.grader.submissions.learners import submitter_of
from aurora_lab.grader.submissions.predictions import read_predictions
from aurora_lab.grader.submissions.roster import EMPTY_ROSTER, GITHUB, Roster, Submitter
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
    ungraded: list[Submission]
    """This run's files that may hold work for the assignment, but have no grades."""
    regraded: Sequence[tuple[Submission, Submission]] = ()
    """The stored and the new grades of each unchanged file whose points have changed."""


@dataclass(slots=True)
class PreparedFile:
    file: SubmittedFile
    submitter: Submitter
    learner: Hashable
    """The submitter's `identity`."""
    submission: Submission
    """It has results only if its stored grades are reused."""
    copy: Path | None = None
    """The file to grade, or None if it has grades or can't be graded."""
    is_surplus: bool = False
    """Whether the file is for another lesson, and the learner has also handed in the right one."""
    is_graded_elsewhere: bool = False
    """Whether the file is for another lesson, and has already been graded for that lesson."""


@dataclass(slots=True)
class PreparedRun:
    """The files of a run, with their owners and lessons. Nothing has been graded or stored yet."""

    paths: Sequence[Path]
    variants: ClassVariants | None
    files: list[PreparedFile] = field(default_factory=list)
    """The notebooks, and the other files of those who submitted no notebook."""
    left_out: list[PreparedFile] = field(default_factory=list)
    """All remaining files. They are reported, but not stored."""
    lessons: set[str] = field(default_factory=set)
    """The lessons of this run's assignments."""
    fingerprints: dict[str, set[bytes]] = field(default_factory=dict)
    """Each file's fingerprints for `similarity.py`, by content hash."""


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

    `lesson` is for notebooks whose contents don't show theirs.

    If the learners got personalized lessons, `roster` and `seed` must be the ones that were passed to `handout`.
    Raise TooManyFilesError, or CourseError if the course's file or a lesson's checks are broken.
    """
    _ = find_places().course  # Fail early if course.toml has a mistake, since the report needs it.
    clean_up_orphans()
    with tempfile.TemporaryDirectory(
        prefix=ownership.temp_prefix("class"), ignore_cleanup_errors=True
    ) as name:
        scratch = Path(name)
        collected = collect_submissions(paths, scratch, reports)
        run = PreparedRun(paths, ClassVariants(find_places(), roster, seed) if roster and seed else None)
        roster = roster or EMPTY_ROSTER
        for stored in store.all_submissions():
            # Fail early if these checks are broken, since the gradebook needs them.
            max_points_by_exercise(stored.lesson)
        submitters = identify_submitters(collected.files, roster)
        roster.detect_platform_ids([*submitters, *map(submitter_of, store.all_submissions())])
        for number, (file, submitter) in enumerate(zip(collected.files, submitters, strict=True)):
            previous = None if submitter.name else store.find_previous(file.name)
            # A folder such as `late/` is no learner, even if stored grades say so.
            if previous and CATEGORY_FOLDER_PATTERN.fullmatch(previous.student):
                previous = None
            person = submitter_of(previous) if previous else submitter
            submission, copy = _prepare_submission(
                run, file, person, store, scratch / str(number), lesson=lesson
            )
            run.files.append(PreparedFile(file, person, identity(person, roster), submission, copy))
        have_notebook = {item.learner for item in run.files if item.submitter.name}
        have_file = set(have_notebook)
        stems = {Path(file.name).with_suffix("") for file in collected.files}
        for file, owner in identify_other_files(collected, submitters, roster):
            learner = identity(owner, roster)
            trouble = f"{file.skip_reason[0].upper()}{file.skip_reason[1:]}."
            item = PreparedFile(file, owner, learner, replace(_new_submission(file, owner), trouble=trouble))
            if owner.name:
                is_left_out = learner in (have_file if file.is_companion else have_notebook)
            else:
                is_left_out = file.is_companion or Path(file.name).with_suffix("") in stems
            (run.left_out if is_left_out else run.files).append(item)
            have_file.add(learner)
        yield run


def assign_files(run: PreparedRun, lessons: set[str], store: GradeStore, assignments: Assignments) -> None:
    """Take every file as handed in for one of `lessons`. A notebook of another lesson won't be graded."""
    run.lessons = lessons
    handed_in = {(item.learner, item.submission.assignment) for item in run.files}
    have_assignment = {learner for learner, lesson in handed_in if lesson in lessons}
    for item in run.files:
        submission = item.submission
        previous = store.find_previous(item.file.name)
        earlier_lesson = previous.expected_lesson if previous else ""
        if not submission.assignment:  # the file is unreadable
            lacking = {lesson for lesson in lessons if (item.learner, lesson) not in handed_in}
            # A folder or a repository may hold the whole term.
            is_for_these = len(lessons) == 1 or (lessons and submission.platform not in ("", GITHUB))
            submission = replace(
                submission, assignment=min(lacking or lessons) if is_for_these else earlier_lesson
            )
        elif submission.assignment not in lessons:
            lesson = earlier_lesson if earlier_lesson in lessons else max(lessons)
            submission = replace(submission, contains=submission.assignment, assignment=lesson).as_reported()
            item.copy = None
            item.is_surplus = item.learner in have_assignment
            # A platform's download is for one assignment, even if other lessons in it have grades.
            item.is_graded_elsewhere = (
                previous is not None
                and (previous.content, earlier_lesson) == (submission.content, submission.contains)
                and earlier_lesson in assignments
                and bool(assignments.get(earlier_lesson).column or not submission.platform)
            )
        item.submission = submission


def apply_assignments(
    run: PreparedRun, store: GradeStore, assignments: Assignments, roster: Roster | None
) -> dict[str, bool]:
    """Set what counts in each submission, its time, and whether it is late.

    Return whether `--due` applies to each notebook, by name. A run without files reports on the stored notebooks.
    """
    lessons = {item.expected_lesson for item in store.all_submissions()}
    lessons |= {item.submission.assignment for item in run.files}
    by_lesson = {lesson: assignments.get(lesson) for lesson in lessons}
    columns = {lesson: find_column(roster, by_lesson[lesson].column) for lesson in lessons} if roster else {}

    def read_status(submission: Submission) -> RosterStatus:
        column = columns.get(submission.expected_lesson)
        if roster is None or column is None or (row := roster.find_row(submitter_of(submission))) is None:
            return RosterStatus()
        return read_roster_status(roster, row, column)

    def update(submission: Submission) -> Submission:
        assignment = by_lesson[submission.expected_lesson]
        if assignment.lesson in run.lessons:  # the roster may be an export of this assignment alone
            submission = update_lateness(submission, read_status(submission), assignment.due)
        return replace(submission, rule=assignment.rule)

    store.update_all(update)
    for item in run.files:
        assignment = by_lesson[item.submission.assignment]
        submission = replace(item.submission, rule=assignment.rule)
        if roster is not None:
            row = roster.find_row(item.submitter)
            submission = replace(submission, roster_id="" if row is None else roster.lasting_id(row))
        item.submission = set_time_and_lateness(
            submission, item.file, read_status(submission), assignment.due, store.find_attempts(submission)
        )
    current = group_uploads([item.submission for item in run.files])
    for item, submission in zip(run.files, current, strict=True):
        item.submission = submission
    return {
        item.name: bool(item.submitted) and read_status(item).is_late is None
        for item in current or store.all_submissions()
        if item.expected_lesson in run.lessons and not item.trouble
    }


def prepare_options(
    run: PreparedRun, options: GradeOptions, *, is_remote: bool
) -> AbstractContextManager[GradeOptions]:
    """Choose and probe a sandbox, if this machine has a notebook to grade. Entering raises SandboxError."""
    return (
        nullcontext(options)
        if is_remote or not any(item.copy for item in run.files)
        else prepare_grading(options)
    )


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
    """Grade and store a run's submissions, with the options from `prepare_options`.

    With `scheduler_address`, the workers of that Dask scheduler do the grading. `on_result` is called with each
    notebook's submission and whether its grades were reused. After Ctrl-C, `store` has the results so far.

    Raise SandboxError or DistributedGradingError.
    """
    submissions: dict[str, Submission] = {}
    to_grade: dict[Path, PreparedFile] = {}
    regraded: list[tuple[Submission, Submission]] = []

    def store_result(graded: Submission, *, is_cached: bool) -> None:
        stored = store.add(graded)
        if graded.trouble and stored.results:
            graded = replace(graded, trouble=f"{graded.trouble} The previous grades are kept.")
        submissions[graded.name] = graded
        on_result(graded, is_cached)

    def on_graded(graded: Submission) -> None:
        item = to_grade[Path(graded.name)]
        results = graded.results
        if run.variants:
            results = run.variants.flag_classmate_names(item.submitter, results)
        new = replace(item.submission, sandbox=graded.sandbox, results=results, trouble=graded.trouble)
        regraded.extend(_find_changed_points(store.list_earlier_grades(new.name, item.submitter), new))
        store_result(new, is_cached=False)

    store.forget_removed_files(run.paths, [item.file.name for item in run.files])
    for item in run.files:
        if item.submission.is_stray:
            if not item.is_graded_elsewhere:
                store.add(item.submission)
            if not item.is_surplus:
                submissions[item.file.name] = item.submission
        elif item.file.skip_reason:
            store.add(item.submission)
        elif item.copy is None:
            store_result(item.submission, is_cached=bool(item.submission.results))
        else:
            submissions[item.file.name] = item.submission
            to_grade[item.copy] = item

    if to_grade and scheduler_address:
        grade_on_dask(scheduler_address, list(to_grade), options, on_graded, notify)
    elif to_grade:
        with closing(create_sandbox(options.sandbox)) as sandbox:
            notify(f"Each notebook is graded {sandbox.description}.")

        def on_retry(paths: Sequence[Path]) -> None:
            names = ", ".join(to_grade[path].file.name for path in paths)
            notify(
                f"These notebooks may need more time, and will be retried one at a time with longer timeouts: {names}."
            )

        grade_notebooks(list(to_grade), options, jobs, on_graded, on_retry)
    failed = [item.file.name for item in to_grade.values() if submissions[item.file.name].trouble]
    ungraded = [item for item in submissions.values() if item.trouble]
    ungraded += [item.submission for item in run.files if item.file.skip_reason]
    handed_in = {(item.learner, item.submission.assignment) for item in run.files}
    # A PDF next to one lesson's notebook may be the learner's work on another lesson. Only the notebook is stored.
    with_other_work = {item.learner for item in run.left_out if not item.file.is_companion}
    ungraded += [
        replace(item.submission, assignment=lesson)
        for item, lesson in product(run.files, run.lessons)
        if item.learner in with_other_work and (item.learner, lesson) not in handed_in
    ]
    store.record_pending((item.submission for item in run.files), ungraded)
    return GradingSummary(list(submissions.values()), failed, ungraded, regraded)


def _find_changed_points(
    stored: Sequence[Submission], new: Submission
) -> list[tuple[Submission, Submission]]:
    """Return the latest stored grades of the same file, paired with the new ones, if they differ."""
    same = [old for old in stored if old.results and is_same_file(old.as_attempt(), new.as_attempt())]
    old = max(same, key=lambda item: item.graded, default=None)
    return [(old, new)] if old and new.results and _list_points(old) != _list_points(new) else []


def _list_points(submission: Submission) -> set[tuple[str, int, int, bool]]:
    return {(result.exercise, result.points, result.of, result.is_extra) for result in submission.results}


def _new_submission(file: SubmittedFile, submitter: Submitter) -> Submission:
    return Submission(
        file.name,
        student=submitter.name,
        student_id=submitter.id,
        feedback=submitter.feedback_path,
        partners=submitter.partners,
        platform=submitter.platform,
    )


def _prepare_submission(
    run: PreparedRun,
    file: SubmittedFile,
    submitter: Submitter,
    store: GradeStore,
    copy_folder: Path,
    *,
    lesson: str,
) -> tuple[Submission, Path | None]:
    """Return the file's submission so far, and a copy if it needs grading.

    Add the file's entry to the run's fingerprints. Raise CheckLoadError.
    """
    submission = _new_submission(file, submitter)
    try:
        stat = file.path.stat()
        content = file.path.read_bytes() if stat.st_size <= notebooks.MAX_NOTEBOOK_BYTES else b""
    except OSError as error:
        return replace(submission, trouble=f"It cannot be read ({error.strerror})."), None
    handed_in = datetime.fromtimestamp(stat.st_mtime).astimezone().isoformat(timespec="seconds")
    submission = replace(submission, handed_in=handed_in, content=content_hash(content))
    run.fingerprints[submission.content] = extract_fingerprints(content)
    read_error = lesson_number = key = ""
    cached = store.find_unchanged(file.name, content, submitter)
    if (
        cached is None
        or lesson not in ("", cached.lesson)
        or (run.variants and run.variants.is_personalized(cached.lesson))
    ):
        try:
            notebook = _read_notebook(file.path)
            lesson_number = detect_lesson(notebook) or lesson or detect_lesson(notebook, file.name)
            key = _variant_key(notebook, lesson_number, submitter, run.variants)
            cached = store.find_unchanged(file.name, content + key.encode(), submitter)
        except NotebookError as error:
            read_error = _describe_read_error(file, content, error)
        except CourseError:
            read_error = "Its lesson can't be detected. Specify the lesson with --lesson."
            lesson_number = ""
    if cached is not None and lesson_number in ("", cached.lesson):
        fields = ("student", "student_id", "feedback", "partners", "platform", "content")
        current = {name: getattr(submission, name) for name in fields}
        return replace(cached, assignment=cached.lesson, **current), None
    if read_error:
        # An empty notebook belongs to no lesson, regardless of its file name.
        lesson_number = lesson_number if lesson_number and notebook.cells else ""
        return replace(submission, trouble=read_error, assignment=lesson_number), None
    max_points_by_exercise(lesson_number)  # report broken checks now, not after other files have been graded
    # The copy's file name tells the grader which lesson and which personalized variant it is.
    copy_folder.mkdir()
    copy = copy_folder / submission_file_name(lesson_number, key)
    copy.write_bytes(notebooks.dumps(notebook).encode() if _is_text_lesson(file.path) else content)
    previous = store.find_previous(file.name)
    was_late = previous is not None and previous.content == submission.content and previous.late
    digest = grading_digest(content + key.encode(), lesson_number, store.options)
    submission = replace(submission, predictions=read_predictions(notebook))
    return replace(submission, digest=digest, assignment=lesson_number, late=was_late), copy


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
        return text_to_notebook(decode_text(path.read_bytes()))
    except (OSError, UnicodeDecodeError) as error:
        raise NotebookError(f"{path} cannot be read: {error}") from error
