"""Builds a lesson's two notebooks from its source, for `aurora-lab build`.

Learners open `lessons/NN_slug.ipynb`. It has no solutions, and its only outputs are the reference cards that show
what each check says when it passes. `solutions/NN_slug.ipynb` is solved, and executed in a temporary region.

Both are valid nbgrader sources: checks are tests, answers are solutions, and all other cells are locked.
"""

import asyncio
import base64
import re
import signal
import subprocess
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

from aurora_lab.course.formats import light_schema  # noqa: F401 - must precede any import of jsonschema

# isort: split

from click import unstyle
from jupyter_client.manager import AsyncKernelManager
from nbclient import NotebookClient
from nbclient.exceptions import CellExecutionError, CellTimeoutError, DeadKernelError

from aurora_lab.authoring.check_trials import CELL_TIMEOUT_SECONDS, try_checks
from aurora_lab.authoring.lint import lint_exercises, lint_source
from aurora_lab.authoring.outline import read_steps
from aurora_lab.authoring.outputs import (
    has_same_code,
    minimize_plots,
    reuse_outputs,
    scrub_paths,
    strip_outputs,
)
from aurora_lab.common.type_aliases import Environment
from aurora_lab.common.wording import escape_markdown
from aurora_lab.course.checkpoints.checkpoint import run_lesson_setup
from aurora_lab.course.display.cards import Status, build_unchecked_card
from aurora_lab.course.exercises import Lesson, load_lesson
from aurora_lab.course.formats import explanations, notebooks
from aurora_lab.course.formats.editions import archive_edition, name_edition, read_edition, read_stamp
from aurora_lab.course.formats.lesson_source import (
    ANSWER_PROMPT,
    INSTRUCTOR,
    LEARNER_ROLES,
    RESULT,
    LessonSource,
    SourceCell,
    SourceError,
    parse_source,
    strip_solution,
)
from aurora_lab.course.formats.notebooks import NotebookError
from aurora_lab.course.kernel.bash_magic import LAB_OPTION
from aurora_lab.course.kernel.kernel_connection import print_to_stderr
from aurora_lab.course.kernel.kernel_runner import KernelRunner
from aurora_lab.course.kernel.launcher import LabKernelSpecManager
from aurora_lab.course.places import EDITIONS_FOLDER, CourseError, CoursePaths
from aurora_lab.course.views.stored_map import strip_widgets
from aurora_lab.grader.fresh_region import fresh_region

NBGRADER_SCHEMA_VERSION = 3

LAB_IMPORT = re.compile(r"^from aurora_lab import lab(?: +#.*)?$\n{0,2}", re.MULTILINE)
FIRST_LINES = "from aurora_lab import lab  # the course's helpers. If this fails, choose its kernel.\n\n"

CITATION_NOTE = (
    '<span class="other-editors">A number in square brackets, such as `[1.2]`, is a row of the fact table in '
    '`aurora_lab/course/facts.md`. `lab.fact("1.2")` shows it with its source.</span>'
)
"""For a code host, and for editors that don't turn citations into links."""


def execute_notebook(
    notebook: Any, environment: Environment, folder: Path, cell_seconds: float = 0.0
) -> None:
    """Run a notebook in a region's environment and store its outputs. Raise CourseError if a cell fails."""
    client = NotebookClient(
        notebook,
        timeout=max(CELL_TIMEOUT_SECONDS, round(cell_seconds)),
        kernel_name="python3",
        resources={"metadata": {"path": str(folder)}},
    )
    # The user's `python3` kernel may belong to another environment.
    client.km = kernel = AsyncKernelManager(kernel_spec_manager=LabKernelSpecManager(kernel_dirs=[]))
    client.record_timing = False
    client.store_widget_state = False
    # Merge output that a program writes in several chunks, even within a line.
    client.coalesce_streams = True
    # On the main thread, nbclient would replace our signal handlers, and turn Ctrl-C into an AssertionError.
    with ThreadPoolExecutor(1) as executor:
        # Hide the kernel's warning that its loopback messages are not encrypted.
        execution = executor.submit(
            asyncio.run, client.async_execute(env=dict(environment), stderr=subprocess.DEVNULL)
        )
        try:
            execution.result()
        except (CellExecutionError, CellTimeoutError, DeadKernelError) as error:
            raise CourseError(f"A cell of the solved notebook failed:\n{unstyle(str(error))}") from error
        finally:
            # After an interrupt, the kernel may still be starting.
            while not execution.done():
                asyncio.run(_kill_kernel(kernel))
                wait([execution], timeout=0.1)
    strip_widgets(notebook)


async def _kill_kernel(kernel: AsyncKernelManager) -> None:
    with suppress(RuntimeError):  # It hasn't started yet, or has already been shut down.
        await kernel.signal_kernel(signal.SIGKILL)


def find_failed_checks(notebook: Any) -> dict[str, str]:
    """Return a message for each check that didn't pass in an executed notebook, by its cell's id."""
    problems = {}
    for cell in notebook.cells:
        mark = notebooks.cell_mark(cell)
        if mark.get("role") == "check":
            output_text = "\n".join(output.get("data", {}).get("text/plain", "") for output in cell.outputs)
            if f"{Status.PASS.value[0]} {mark['exercise']} " not in output_text:
                problems[cell.id] = (
                    f"The solution doesn't solve {mark['exercise']}:\n{output_text or 'The check produced no output.'}"
                )
    return problems


def build_notebook(source: LessonSource, lesson: Lesson, *, solved: bool) -> Any:
    """Return the learners' notebook, or the solved one, unexecuted and with the markers that nbgrader needs."""
    notebook = notebooks.new_notebook()
    notebook.metadata["kernelspec"] = dict(notebooks.KERNELSPEC)
    notebook.metadata["language_info"] = {"name": "python"}
    notebook.metadata["aurora_lab"] = {
        "lesson": source.front_matter.lesson,
        "title": source.front_matter.title,
        "minutes": source.front_matter.minutes,
    }
    notebook.cells.append(notebooks.new_markdown_cell(_format_introduction(source), id="opening"))
    for cell in _join_explanations(cell for cell in source.cells if solved or cell.role != INSTRUCTOR):
        notebook.cells.append(_build_cell(cell, source, lesson, solved=solved))
    if optional_exercises := [step.exercise.id for step in read_steps(source, lesson) if step.is_optional]:
        notebook.metadata["aurora_lab"]["extras"] = optional_exercises
    notebooks.validate(notebook)
    return notebook


def _join_explanations(cells: Iterable[SourceCell]) -> list[SourceCell]:
    """Give an explanation of several cells one cover."""
    joined: list[SourceCell] = []
    for cell in cells:
        if cell.explains and cell.explains == joined[-1].explains and not cell.picture:
            joined[-1] = replace(joined[-1], source=f"{joined[-1].source}\n\n{cell.source}")
        else:
            joined.append(cell)
    return joined


def _format_introduction(source: LessonSource) -> str:
    front_matter = source.front_matter
    objectives = "\n".join(f"- {item}" for item in front_matter.objectives)
    has_citations = any(re.search(r" \[\d+\.\d+\]", cell.source) for cell in source.cells)
    paragraphs = (
        f"# {front_matter.lesson} · {escape_markdown(front_matter.title)}",
        f"About {front_matter.minutes} minutes." + (objectives and f" Afterward, you can:\n\n{objectives}"),
        front_matter.when_late and f"Short on time? {front_matter.when_late}",
        CITATION_NOTE if has_citations else "",
    )
    return "\n\n".join(filter(None, paragraphs))


def _build_cell(cell: SourceCell, source: LessonSource, lesson: Lesson, *, solved: bool) -> Any:
    if cell.kind == "markdown":
        notebook_cell = notebooks.new_markdown_cell(notebooks.protect_dollars(cell.source), id=cell.id)
        if cell.explains or RESULT in cell.tags:
            notebook_cell.source = explanations.fold(notebook_cell.source, cell.explains, is_open=solved)
        if cell.explains:
            notebook_cell.metadata[explanations.METADATA_KEY] = cell.explains
        if cell.picture:
            picture = base64.b64encode(source.picture_path(cell).read_bytes()).decode()
            notebook_cell["attachments"] = {cell.picture: {"image/png": picture}}
        if cell.tags:
            notebook_cell.metadata["tags"] = list(cell.tags)
        return notebook_cell
    text = cell.source if solved or cell.role not in LEARNER_ROLES else strip_solution(cell.source)
    if cell.role == "prediction":  # Its blank is `choice = "?"`.
        text = text.replace(f"{ANSWER_PROMPT}\n", "")
    notebook_cell = notebooks.new_code_cell(_require_lab(text), id=cell.id)
    notebook_cell.metadata["aurora_lab"] = {"role": cell.role, "id": cell.id}
    if cell.exercise:
        notebook_cell.metadata["aurora_lab"]["exercise"] = cell.exercise
    if cell.tags:
        notebook_cell.metadata["tags"] = list(cell.tags)
    notebook_cell.metadata["nbgrader"] = _nbgrader_metadata(cell, lesson)
    if cell.role == "check" and not solved:
        notebook_cell.outputs = [
            notebooks.new_output(
                build_unchecked_card(cell.exercise, lesson[cell.exercise].title).mime_bundle()
            )
        ]
    return notebook_cell


def _require_lab(code: str) -> str:
    """Make a cell fail at once in a kernel that lacks the lab, where it would use the learner's own AWS account.

    If the lab is the first import, such a kernel never gets `boto3`. A `%%bash` cell needs no import, so it gets an
    option that bash refuses.
    """
    if code.startswith("%%"):
        return re.sub(r"^%%bash\b", f"%%bash {LAB_OPTION}", code)
    rest, count = LAB_IMPORT.subn("", code)
    return (FIRST_LINES + rest).rstrip() if count else code


def _nbgrader_metadata(cell: SourceCell, lesson: Lesson) -> dict[str, Any]:
    """Mark checks as tests and answers as solutions, and lock all other cells."""
    graded = cell.role == "check"
    metadata: dict[str, Any] = {
        "schema_version": NBGRADER_SCHEMA_VERSION,
        "grade_id": cell.id,
        "grade": graded,
        "solution": cell.role in LEARNER_ROLES,
        "locked": cell.role not in LEARNER_ROLES,
        "task": False,
    }
    if graded:
        metadata["points"] = lesson[cell.exercise].points
    return metadata


def read_lesson(paths: CoursePaths, number: str) -> tuple[LessonSource, Lesson]:
    """Return a lesson's source and checks. Raise SourceError with all their problems, or CourseError."""
    source, problems = parse_source(paths.source_path(number))
    problems += lint_source(source)
    try:
        lesson = load_lesson(paths.checks_path(number))
        problems += lint_exercises(source, lesson)
    except CourseError as error:
        problems.append(str(error))
    if problems:
        raise SourceError("\n".join(problems))
    return source, lesson


def build_lesson_files(
    paths: CoursePaths, number: str, *, check: bool, keep_outputs: bool = False, wrong_answers: bool = True
) -> list[str]:
    """Build a lesson's notebooks, try its checks, and return any problems. Raise CourseError.

    With `check`, write nothing and report notebooks that differ from their source. This ignores the solved notebook's
    outputs, which contain times and random names. With `keep_outputs`, run nothing if the lesson's code is unchanged.
    """
    source, lesson = read_lesson(paths, number)
    target = paths.lessons / f"{source.path.stem}.ipynb"
    solved_target = source.path.with_suffix(".ipynb")
    learner_notebook = build_notebook(source, lesson, solved=False)
    solved = build_notebook(source, lesson, solved=True)
    edition = name_edition(number, learner_notebook)
    for notebook in (learner_notebook, solved):
        notebook.metadata["aurora_lab"]["edition"] = edition
    if check:
        expected = {
            target: notebooks.dumps(learner_notebook),
            solved_target: strip_outputs(notebooks.dumps(solved)),
        }
        return [
            f"{path.parent.name}/{path.name} doesn't match {source.path.name}. Run `aurora-lab build {number}`."
            for path, text in expected.items()
            if not path.exists() or _read_for_comparison(path, executed=path == solved_target) != text
        ]
    _archive_replaced_edition(paths, number, edition)
    target.parent.mkdir(exist_ok=True)
    target.write_text(notebooks.dumps(learner_notebook), encoding="utf-8")
    previous = paths.solutions / EDITIONS_FOLDER / f"previous_{number}.ipynb"
    is_reused = keep_outputs and reuse_outputs(solved, solved_target)
    if not is_reused:
        if failures := _run_solved(solved, lesson):
            locations = {cell.id: cell.location for cell in source.cells}
            return [f"{locations[cell_id]}: {message}" for cell_id, message in failures.items()]
        minimize_plots(solved, solved_target)
        if solved_target.exists() and not has_same_code(solved, solved_target):
            previous.parent.mkdir(exist_ok=True)
            previous.write_bytes(strip_outputs(solved_target.read_text("utf-8")).encode())
    solved.metadata["language_info"] = {"name": "python"}
    solved_target.write_text(notebooks.dumps(solved), encoding="utf-8")
    if is_reused:
        return []
    if previous.exists():
        print_to_stderr(f"Lesson {number}: grading the previous edition's solution ...")
        for problem in try_checks(previous, lesson, prove=False):
            print_to_stderr(
                f"{problem}\n  Warning: this would cost learners with the previous edition a point. Make the check "
                f"accept both. If nobody has that edition, delete {previous}."
            )
    if not wrong_answers:
        return []
    print_to_stderr(f"Lesson {number}: trying unanswered cells and wrong answers ...")
    return list(try_checks(solved_target, lesson, prove=True))


def _run_solved(solved: Any, lesson: Lesson) -> dict[str, str]:
    """Execute the notebook in a temporary region. Return a message for each cell or check that failed, by its id."""
    with fresh_region() as region:
        run_lesson_setup(
            lesson, KernelRunner(region.workspace, region.environment(), lesson.id, print_to_stderr)
        )
        try:
            execute_notebook(solved, region.environment(), region.workspace, lesson.cell_seconds)
        except CourseError as error:
            # The notebook has stopped in the last cell that began.
            failed = max(solved.cells, key=lambda cell: cell.get("execution_count") or 0)
            return {failed.id: str(error)}
        scrub_paths(solved, {str(region.home.folder): "HOME", str(region.workspace): "."})
    return find_failed_checks(solved)


def _archive_replaced_edition(paths: CoursePaths, number: str, edition: str) -> None:
    """Learners may still hand in the notebook that this build replaces."""
    try:
        previous = read_edition(paths, number)
    except CourseError, NotebookError:  # a new lesson, or a notebook with git's conflict markers
        return
    if (read_stamp(previous) or name_edition(number, previous)) != edition:
        print_to_stderr(
            f"Lesson {number} has changed. Its last edition is in {archive_edition(paths, number)}."
        )


def _read_for_comparison(path: Path, *, executed: bool) -> str:
    text = path.read_text(encoding="utf-8")
    return strip_outputs(text) if executed else text
