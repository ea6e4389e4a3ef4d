"""Tests how `aurora-lab build` generates a lesson's notebooks from its source."""

import os
import shutil
import signal
from contextlib import nullcontext
from pathlib import Path
from types import SimpleNamespace

import click.testing
import psutil
import pytest

from aurora_lab.authoring import build
from aurora_lab.authoring.build import (
    build_lesson_files,
    build_notebook,
    execute_notebook,
    find_failed_checks,
)
from aurora_lab.cli.main import main
from aurora_lab.common.home import Home
from aurora_lab.course.display.cards import Card, Status
from aurora_lab.course.exercises import Lesson, load_lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.lesson_source import LessonSource, SourceCell, SourceError
from aurora_lab.course.places import COURSE_ENV_VAR, CourseError, CoursePaths, find_places
from support.course.lesson_sources import copy_course, load_source
from support.fakes.script import patch_imports

pytestmark = pytest.mark.extended

LESSON_NUMBERS = find_places().lesson_numbers()


@pytest.fixture(scope="module")
def places() -> CoursePaths:
    return find_places()


@pytest.fixture(params=LESSON_NUMBERS)
def source_and_lesson(request: pytest.FixtureRequest, places: CoursePaths) -> tuple[LessonSource, Lesson]:
    return load_source(request.param), load_lesson(places.checks_path(request.param))


@pytest.mark.parametrize("number", LESSON_NUMBERS)
def test_committed_notebooks_match_their_source(places: CoursePaths, number: str) -> None:
    assert build_lesson_files(places, number, check=True) == []


def test_build_check_fails_when_notebooks_differ_from_source(
    places: CoursePaths, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    course = copy_course(places, tmp_path)
    lesson, solved = course.notebook_path("05"), course.source_path("05").with_suffix(".ipynb")
    lesson.write_text(lesson.read_text().replace("cluster", "clutter"))
    solved.write_text(solved.read_text().replace("cluster", "clutter"))
    monkeypatch.setenv(COURSE_ENV_VAR, str(tmp_path))
    result = click.testing.CliRunner().invoke(main, ["build", "5", "--check"])
    assert result.exit_code == 1
    assert result.stderr.count("doesn't match 05_hands_on_psql.py") == 2


@pytest.mark.parametrize(
    ("arguments", "message"),
    [(["42"], "no source of lesson 42. The lessons are: 00, "), (["x"], "no source of lesson x")],
)
def test_build_of_unknown_lesson_fails_and_names_it(
    places: CoursePaths, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, arguments: list[str], message: str
) -> None:
    monkeypatch.setenv(COURSE_ENV_VAR, str(copy_course(places, tmp_path).root))
    result = click.testing.CliRunner().invoke(main, ["build", *arguments])
    assert result.exit_code == 1
    assert message in result.stderr


def test_learner_notebook_has_no_solutions_and_only_reference_outputs(
    source_and_lesson: tuple[LessonSource, Lesson],
) -> None:
    source, lesson = source_and_lesson
    built = build_notebook(source, lesson, solved=False)
    text = notebooks.dumps(built)
    assert "SOLUTION" not in text
    sources = {cell.id: cell.source for cell in built.cells}
    shown = ""
    for cell in source.cells:
        lines = _solution_lines(cell)
        assert [line for line in lines if line in sources[cell.id]] == []
        if cell.role == "answer" and len(lines) > 1:
            # A task may give some lines as starter code, but it has to leave something to do.
            solution = cell.source.partition("### BEGIN SOLUTION")[2].partition("### END SOLUTION")[0]
            assert "".join(solution.split()) not in shown, cell.exercise
        shown += "".join(sources.get(cell.id, "").split())
    for cell in built.cells:
        if cell.cell_type == "code":
            assert len(cell.outputs) == (notebooks.cell_mark(cell)["role"] == "check")


def test_reference_output_quotes_first_line_of_solved_check(places: CoursePaths) -> None:
    for number in LESSON_NUMBERS:
        lesson, solved = (
            {
                cell.id: cell
                for cell in notebooks.read(path).cells
                if notebooks.cell_mark(cell).get("role") == "check"
            }
            for path in (places.notebook_path(number), places.source_path(number).with_suffix(".ipynb"))
        )
        assert lesson.keys() == solved.keys()
        for name, cell in lesson.items():
            first = solved[name].outputs[-1].data["text/plain"].splitlines()[0]
            assert f"`{first}`" in " ".join(cell.outputs[0].data["text/plain"].split())


def test_find_failed_checks_reports_solution_that_fails_its_check(places: CoursePaths) -> None:
    solved = notebooks.read(places.source_path("00").with_suffix(".ipynb"))
    assert find_failed_checks(solved) == {}
    check = next(cell for cell in solved.cells if notebooks.cell_mark(cell).get("role") == "check")
    check.outputs = [notebooks.new_output(Card(Status.FAIL, "00.1 Give an answer: not yet").mime_bundle())]
    (problem,) = find_failed_checks(solved).values()
    assert problem == "The solution doesn't solve 00.1:\n✗ 00.1 Give an answer: not yet"


def _solution_lines(cell: SourceCell) -> list[str]:
    lines = [line.strip() for line in cell.source.splitlines()]
    if "### BEGIN SOLUTION" not in lines:
        return []
    begin, end = lines.index("### BEGIN SOLUTION"), lines.index("### END SOLUTION")
    # If the exercise is to fix a script, the solution repeats the script's correct lines, which the learner is given
    # too. Those don't count as part of the solution.
    given = "\n".join([*lines[:begin], *lines[end:]])
    # Short lines, such as a bracket, also occur in other cells.
    return [line for line in lines[begin + 1 : end] if len(line) > 30 and line not in given]


def test_ctrl_c_interrupts_execution_and_kills_the_kernel(tmp_path: Path) -> None:
    notebook = notebooks.new_notebook()
    notebook.cells.append(
        notebooks.new_code_cell(
            "import os, pathlib, signal\n"
            "pathlib.Path('pid').write_text(str(os.getpid()))\n"
            f"os.kill({os.getpid()}, signal.SIGINT)\n"
            "signal.pause()",
            id="interrupt",
        )
    )
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        with pytest.raises(KeyboardInterrupt):
            execute_notebook(notebook, os.environ, tmp_path)
    finally:
        signal.signal(signal.SIGINT, previous)
    assert not psutil.pid_exists(int((tmp_path / "pid").read_text()))


def test_build_is_deterministic(source_and_lesson: tuple[LessonSource, Lesson]) -> None:
    assert notebooks.dumps(build_notebook(*source_and_lesson, solved=False)) == notebooks.dumps(
        build_notebook(*source_and_lesson, solved=False)
    )


@pytest.mark.slow
def test_learner_and_solved_notebooks_are_valid_for_nbgrader(
    source_and_lesson: tuple[LessonSource, Lesson],
) -> None:
    from nbgrader.nbgraderformat import reads as nbgrader_reads

    for notebook in (
        build_notebook(*source_and_lesson, solved=False),
        build_notebook(*source_and_lesson, solved=True),
    ):
        nbgrader_reads(notebooks.dumps(notebook), as_version=4)
        marks = [cell.metadata.nbgrader for cell in notebook.cells if "nbgrader" in cell.metadata]
        graded = [mark for mark in marks if mark["grade"]]
        assert len(graded) == len(source_and_lesson[1].exercises)
        assert all(mark["points"] > 0 for mark in graded)


@pytest.fixture
def first_lesson(places: CoursePaths, tmp_path: Path) -> CoursePaths:
    """A course with only the source and the checks of lesson 00."""
    course = CoursePaths(tmp_path)
    course.lessons.mkdir()
    course.solutions.mkdir()
    shutil.copy(places.source_path("00"), course.solutions)
    (course.solutions / "pictures").symlink_to(places.solutions / "pictures")
    course.checks.symlink_to(places.checks)
    return course


@pytest.fixture
def runs(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> SimpleNamespace:
    """Stands in for the region and its kernel. Each check shows a card with `runs.symbol` and the region's paths."""
    runs = SimpleNamespace(steps=[], tried=[], symbol="✓")
    region = SimpleNamespace(
        home=Home(tmp_path / "home"), workspace=tmp_path / "notebooks", environment={"REGION": "new"}.copy
    )

    def execute(notebook, environment, folder, cell_seconds):
        runs.steps.append(("execute", environment, folder, cell_seconds))
        notebook.metadata["language_info"]["version"] = "3"
        for number, cell in enumerate(notebook.cells):
            if (mark := notebooks.cell_mark(cell)).get("role") == "check":
                text = f"{runs.symbol} {mark['exercise']} {region.home.folder} {folder}/file"
                cell.outputs = [notebooks.new_output({"text/plain": text, "image/png": "", "text/html": ""})]
                cell.execution_count = number

    patch_imports(monkeypatch, build, fresh_region=lambda: nullcontext(region))
    patch_imports(
        monkeypatch,
        build,
        KernelRunner=lambda folder, environment, lesson, _print: (environment, folder, lesson),
    )
    patch_imports(
        monkeypatch, build, run_lesson_setup=lambda lesson, runner: runs.steps.append((lesson.id, *runner))
    )
    monkeypatch.setattr(build, "execute_notebook", execute)
    patch_imports(
        monkeypatch,
        build,
        try_checks=lambda solved, _lesson, **_options: runs.tried.append(solved.name) or (),
    )
    return runs


def test_solved_notebook_is_executed_again_unless_its_outputs_can_be_kept(
    first_lesson, runs, tmp_path
) -> None:
    assert len(build_lesson_files(first_lesson, "00", check=True)) == 2
    assert build_lesson_files(first_lesson, "00", check=False, keep_outputs=True) == []
    region = {"REGION": "new"}, tmp_path / "notebooks"
    cell_seconds = load_lesson(first_lesson.checks_path("00")).cell_seconds
    assert runs.steps == [("00", *region, "00"), ("execute", *region, cell_seconds)]
    path = first_lesson.solved_notebook_path("00")
    built = path.read_bytes()
    solved = notebooks.read(path)
    assert solved.metadata["language_info"] == {"name": "python"}
    check = next(cell for cell in solved.cells if cell.id == "check-00-1")
    assert check.outputs[0].data == {"text/plain": "✓ 00.1 HOME ./file", "image/png": ""}
    assert build_lesson_files(first_lesson, "00", check=True) == []

    runs.symbol = "✗"
    assert build_lesson_files(first_lesson, "00", check=False, keep_outputs=True) == []
    assert (len(runs.steps), path.read_bytes()) == (2, built)
    problems = build_lesson_files(first_lesson, "00", check=False)
    source = first_lesson.source_path("00")
    line = source.read_text(encoding="utf-8").splitlines().index('# %% check="00.1"') + 1
    assert problems[0] == f"{source}:{line}: The solution doesn't solve 00.1:\n✗ 00.1 HOME ./file"
    assert path.read_bytes() == built, "a failed run doesn't replace the solved notebook"


def test_lesson_with_a_lint_problem_is_not_built(first_lesson, runs) -> None:
    source = first_lesson.source_path("00")
    source.write_text(source.read_text(encoding="utf-8") + '\n# %% check="00.99"\n1\n', encoding="utf-8")
    with pytest.raises(SourceError, match="must call"):
        build_lesson_files(first_lesson, "00", check=False)
    assert (runs.steps, list(first_lesson.lessons.iterdir())) == ([], [])


def test_checks_are_tried_unless_an_option_leaves_that_out(first_lesson, runs) -> None:
    def build_and_list_tried(**options: bool) -> list[str]:
        runs.tried.clear()
        assert build_lesson_files(first_lesson, "00", check=False, **options) == []
        return runs.tried

    assert build_and_list_tried(wrong_answers=False) == []
    assert build_and_list_tried() == ["00_start_here.ipynb"]
    assert build_and_list_tried(keep_outputs=True) == []
    source = first_lesson.source_path("00")
    source.write_text(source.read_text(encoding="utf-8") + "\n# %%\nlast = 1\n", encoding="utf-8")
    assert build_and_list_tried(keep_outputs=True) == ["previous_00.ipynb", "00_start_here.ipynb"]
    assert build_and_list_tried(wrong_answers=False) == ["previous_00.ipynb"]
    assert "last = 1" not in (first_lesson.solutions / ".editions/previous_00.ipynb").read_text()


def test_rebuild_keeps_outputs_while_the_code_is_unchanged(places: CoursePaths, tmp_path: Path) -> None:
    copy = copy_course(places, tmp_path)
    solved = copy.solved_notebook_path("05")
    before = solved.read_bytes()
    assert build_lesson_files(copy, "05", check=False, keep_outputs=True) == []
    assert solved.read_bytes() == before
    changed = notebooks.read(solved)
    next(cell for cell in changed.cells if cell.id == "answer-05-1").source += "\n1"
    assert not build.reuse_outputs(changed, solved)


@pytest.mark.slow
def test_cells_run_in_the_given_folder_and_environment_until_one_fails(tmp_path: Path) -> None:
    notebook = notebooks.new_notebook()
    printing = "import os\nfor text in os.environ['TEA'], os.path.basename(os.getcwd()):\n    print(text, flush=True)"
    notebook.cells = [notebooks.new_code_cell(printing, "prints"), notebooks.new_code_cell("1 / 0", "fails")]
    with pytest.raises(CourseError, match=r"(?s)A cell of the solved notebook failed.*ZeroDivisionError"):
        execute_notebook(notebook, {**os.environ, "TEA": "green"}, tmp_path)
    assert [output.text for output in notebook.cells[0].outputs] == [f"green\n{tmp_path.name}\n"]
    assert "execution" not in notebook.cells[0].metadata
