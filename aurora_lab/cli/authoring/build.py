"""Builds a lesson's two notebooks from its source, for `aurora-lab build`.

Learners open `lessons/NN_slug.ipynb`. It has no solutions, and its only output is the reference under each check, which
shows what the check will say in the end. `solutions/NN_slug.ipynb` is solved, and executed in a region of its own.
`check` changes nothing, and names notebooks that differ from their source. It ignores the outputs of the solved one,
which hold times and random names.

Both are sources for nbgrader: checks are its tests, answers its solutions, and all other cells are locked.
"""

from __future__ import annotations

import base64
import json
import re
import subprocess
import tomllib
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

from aurora_lab.course import light_schema  # noqa: F401 - before what imports jsonschema

# isort: split

from jupyter_client.manager import AsyncKernelManager
from nbclient import NotebookClient
from nbclient.exceptions import CellExecutionError
from nbval.kernel import CURRENT_ENV_KERNEL_NAME, NbvalKernelspecManager  # type: ignore[import-untyped]

from aurora_lab.cli.authoring.lint import lint
from aurora_lab.course import notebooks
from aurora_lab.course.cards import Status, build_unchecked_card
from aurora_lab.course.checkpoint import run_lesson_setup
from aurora_lab.course.exercises import Lesson, load_lesson
from aurora_lab.course.kernel_connection import print_to_stderr
from aurora_lab.course.kernel_runner import KernelRunner
from aurora_lab.course.lesson_source import (
    GIVEN,
    INSTRUCTOR,
    LEARNER_ROLES,
    FrontMatter,
    LessonSource,
    SourceCell,
    SourceError,
    read_source,
    strip_solution,
)
from aurora_lab.course.places import CourseError, CoursePaths
from aurora_lab.course.views.stored_map import strip_widgets
from aurora_lab.grader.fresh_region import fresh_region

SCHEMA = 3
"""The version of nbgrader's cell metadata."""
CELL_SECONDS = 120


def build_lesson(source: LessonSource, lesson: Lesson) -> Any:
    """The notebook that a learner opens."""
    return _notebook(source, lesson, solved=False)


def build_solution(source: LessonSource, lesson: Lesson) -> Any:
    """The solved notebook, not yet executed. It keeps the solution's marks, which nbgrader needs."""
    return _notebook(source, lesson, solved=True)


EXTRA = "If you have time"
"""In a heading: a lesson is done without the exercises below it."""


def execute(notebook: Any, environment: Mapping[str, str], folder: Path) -> None:
    """Run a notebook with the environment of a region and keep its outputs. Raises CourseError."""
    client = NotebookClient(
        notebook, timeout=CELL_SECONDS, kernel_name="python3", resources={"metadata": {"path": str(folder)}}
    )
    # The user's own `python3` may be the kernel of another environment.
    client.km = AsyncKernelManager(
        kernel_name=CURRENT_ENV_KERNEL_NAME, kernel_spec_manager=NbvalKernelspecManager()
    )
    client.record_timing = False
    client.store_widget_state = False
    # Join what a program writes in several pieces, even within a line.
    client.coalesce_streams = True
    try:
        # On stderr a kernel warns that its messages, on loopback, are not encrypted.
        client.execute(env=dict(environment), stderr=subprocess.DEVNULL)
    except CellExecutionError as error:
        raise CourseError(f"A cell of the solved notebook failed:\n{error}") from error
    strip_widgets(notebook)


def unsolved(notebook: Any) -> list[str]:
    """The exercises that the executed notebook doesn't solve, each with what its check says."""
    found = []
    for cell in notebook.cells:
        mark = notebooks.cell_mark(cell)
        if mark.get("role") == "check":
            said = "\n".join(output.get("data", {}).get("text/plain", "") for output in cell.outputs)
            if f"{Status.PASS.value[0]} {mark['exercise']} " not in said:
                found.append(
                    f"The solution doesn't solve {mark['exercise']}:\n{said or 'The check said nothing.'}"
                )
    return found


def _notebook(source: LessonSource, lesson: Lesson, *, solved: bool) -> Any:
    notebook = notebooks.new_notebook()
    notebook.metadata["kernelspec"] = dict(notebooks.KERNELSPEC)
    notebook.metadata["language_info"] = {"name": "python"}
    notebook.metadata["aurora_lab"] = {
        "lesson": source.front_matter.lesson,
        "title": source.front_matter.title,
        "minutes": source.front_matter.minutes,
    }
    notebook.cells.append(notebooks.new_markdown_cell(_opening(source.front_matter), id="opening"))
    extra, extras = False, []
    for cell in source.cells:
        if cell.kind == "markdown" and (headings := re.findall(r"^## (.*)", cell.source, re.MULTILINE)):
            extra = EXTRA in headings[-1]
        if cell.role == INSTRUCTOR and not solved:
            continue
        if extra and cell.role == "check":
            extras.append(cell.exercise)
        notebook.cells.append(_cell(cell, source, lesson, solved=solved))
    if extras:
        notebook.metadata["aurora_lab"]["extras"] = extras
    notebooks.validate(notebook)
    return notebook


def _opening(front: FrontMatter) -> str:
    aims = "\n".join(f"- {item}" for item in front.objectives)
    return (
        f"# {front.lesson} · {front.title}\n\n"
        f"About {front.minutes} minutes. Afterward, you can:\n\n{aims}\n\n"
        f"Short on time? {front.when_late}"
    )


def _cell(cell: SourceCell, source: LessonSource, lesson: Lesson, *, solved: bool) -> Any:
    if cell.kind == "markdown":
        made = notebooks.new_markdown_cell(cell.source, id=cell.id)
        if cell.picture:
            made["attachments"] = {cell.picture: _attachment(source.path.parent / "pictures" / cell.picture)}
        if cell.tags:
            made.metadata["tags"] = list(cell.tags)
        return made
    text = cell.source if solved or cell.role not in LEARNER_ROLES else strip_solution(cell.source)
    made = notebooks.new_code_cell(text, id=cell.id)
    made.metadata["aurora_lab"] = {"role": cell.role, "id": cell.id}
    if cell.exercise:
        made.metadata["aurora_lab"]["exercise"] = cell.exercise
    if cell.tags:
        made.metadata["tags"] = list(cell.tags)
    made.metadata["nbgrader"] = _nbgrader(cell, lesson)
    if cell.role == "check" and not solved:
        made.outputs = [
            notebooks.new_output(
                build_unchecked_card(cell.exercise, lesson[cell.exercise].title).mime_bundle()
            )
        ]
    return made


def _nbgrader(cell: SourceCell, lesson: Lesson) -> dict[str, Any]:
    """nbgrader's metadata: checks are its tests, answers its solutions, all else is locked."""
    graded = cell.role == "check"
    marks: dict[str, Any] = {
        "schema_version": SCHEMA,
        "grade_id": cell.id,
        "grade": graded,
        "solution": cell.role in LEARNER_ROLES,
        "locked": cell.role not in LEARNER_ROLES,
        "task": False,
    }
    if graded:
        marks["points"] = lesson[cell.exercise].points
    return marks


def _attachment(path: Path) -> dict[str, str]:
    """A picture in nbformat's form. JupyterLab shows no attached SVG."""
    if path.suffix != ".png":
        raise SourceError(f"The picture {path.name} must be a PNG.")
    try:
        return {"image/png": base64.b64encode(path.read_bytes()).decode()}
    except OSError as error:
        raise SourceError(f"The picture {path} cannot be read: {error}") from error


def without_outputs(text: str) -> str:
    """A written notebook without what an execution adds: two builds of one source give the same text."""
    notebook = notebooks.loads(text)
    for cell in notebook.cells:
        if cell.cell_type == "code":
            cell.outputs, cell.execution_count = [], None
    notebook.metadata["language_info"] = {"name": "python"}
    return notebooks.dumps(notebook)


def scrub(notebook: Any, folders: Mapping[str, str]) -> None:
    """Replace this machine's folders in the outputs with the names given for them."""
    for cell in notebook.cells:
        if cell.cell_type == "code":
            text = json.dumps(cell.outputs)
            for folder, name in folders.items():
                text = text.replace(json.dumps(folder)[1:-1], name)
            cell.outputs = notebooks.from_dict(json.loads(text))
            cell.metadata.pop("execution", None)


def keep_outputs(solved: Any, former: Path) -> bool:
    """Take the outputs from the former solved notebook if its code is the same. Returns whether it is."""
    if not former.exists():
        return False
    ran = {cell.id: cell for cell in notebooks.read(former).cells if cell.cell_type == "code"}
    # This cell has no outputs, and exists only if the project has an address.
    ran.pop(INSTALL_ID, None)
    cells = [cell for cell in solved.cells if cell.cell_type == "code" and cell.id != INSTALL_ID]
    if [(cell.id, cell.source) for cell in cells] != [(name, cell.source) for name, cell in ran.items()]:
        return False
    for cell in cells:
        cell.outputs, cell.execution_count = ran[cell.id].outputs, ran[cell.id].execution_count
    return True


def build(places: CoursePaths, number: str, *, check: bool, keep: bool = False) -> list[str]:
    """Build one lesson; with `check`, return what is out of date instead. Raises CourseError, SourceError.

    With `keep`, a solved notebook whose code hasn't changed isn't executed again.
    """
    source = read_source(places.source_path(number))
    lesson = load_lesson(places.checks_path(number))
    faults = lint(source, lesson)
    if faults:
        return faults
    source = for_colab(source, repository(places.root))
    target = places.lessons / f"{source.path.stem}.ipynb"
    solved_target = source.path.with_suffix(".ipynb")
    learners, solved = build_lesson(source, lesson), build_solution(source, lesson)
    if check:
        wanted = {target: notebooks.dumps(learners), solved_target: without_outputs(notebooks.dumps(solved))}
        return [
            f"{path.name} is not what {source.path.name} gives: run `aurora-lab build {number}`."
            for path, text in wanted.items()
            if not path.exists() or _comparable(path, executed=path == solved_target) != text
        ]
    target.write_text(notebooks.dumps(learners), encoding="utf-8")
    if not (keep and keep_outputs(solved, solved_target)):
        with fresh_region() as region:
            run_lesson_setup(
                lesson, KernelRunner(region.workspace, region.environment(), lesson.id, print_to_stderr)
            )
            execute(solved, region.environment(), region.workspace)
            scrub(solved, {str(region.home.folder): "HOME", str(region.workspace): "."})
        if failed := unsolved(solved):
            return failed
    solved.metadata["language_info"] = {"name": "python"}
    solved_target.write_text(notebooks.dumps(solved), encoding="utf-8")
    return []


def _comparable(path: Path, *, executed: bool) -> str:
    return without_outputs(path.read_text(encoding="utf-8")) if executed else path.read_text(encoding="utf-8")


# A lesson in Google Colab: the link that opens it there, and the cell that installs the lab.
#
# Both need the project's public address. It stands in pyproject.toml as `Repository` of [project.urls], and nowhere
# else; without it the lessons have neither.

GITHUB = "https://github.com/"
LINK = """\
[Open this lesson in Google Colab]({address}) if you want to install nothing. There, the next cell installs the lab,
which takes two minutes. Everywhere else it does nothing."""
INSTALL = """\
import sys

if "google.colab" in sys.modules:
    %pip install --quiet --no-warn-conflicts git+{repository}"""
INSTALL_ID = "colab-install"


def repository(root: Path) -> str:
    """The project's GitHub address from the course's pyproject.toml; empty if it has none."""
    try:
        project = tomllib.loads((root / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    except (OSError, KeyError):
        return ""
    address = str(project.get("urls", {}).get("Repository", "")).rstrip("/").removesuffix(".git")
    return address if address.startswith(GITHUB) else ""


def for_colab(source: LessonSource, repository: str) -> LessonSource:
    """The lesson with its link and its install cell, if the project has an address."""
    if not repository:
        return source
    place = repository.removeprefix(GITHUB)
    name = f"{source.path.stem}.ipynb"
    address = f"https://colab.research.google.com/github/{place}/blob/main/lessons/{name}"
    link = SourceCell("markdown", LINK.format(address=address), GIVEN, "", "colab-link")
    install = SourceCell("code", INSTALL.format(repository=repository), GIVEN, "", INSTALL_ID)
    return replace(source, cells=(link, install, *source.cells))
