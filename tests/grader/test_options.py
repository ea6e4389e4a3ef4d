"""Tests that the grader's options reach the collector, from the command and from pytest's command line."""

from contextlib import nullcontext
from pathlib import Path
from unittest.mock import MagicMock, Mock

import pytest

import aurora_lab.grader.proof  # noqa: F401 - pytester would import it, and then drop it from sys.modules
from aurora_lab.course.places import find_places
from aurora_lab.grader import notebook as notebook_module
from aurora_lab.grader.forked import SharedResources
from support.fakes.script import patch_imports
from support.grader.graded_class import GradedClass, scored_notebook, stub_grading

pytestmark = pytest.mark.extended

pytest_plugins = ["pytester"]


@pytest.fixture
def collect(pytester):
    """Collect a copy of lesson 00 whose name doesn't give its lesson away, and return the items."""

    def run(*options):
        notebook = pytester.path / "mine.ipynb"
        notebook.write_bytes(find_places().notebook_path("00").read_bytes())
        return pytester.inline_genitems("--grade", "-p", "no:randomly", notebook, *options)[0]

    return run


def test_prove_adds_the_wrong_answers_unless_they_are_switched_off(collect):
    def names(*options):
        return [item.name for item in collect("--grade-until", "00.1", *options)]

    assert len(names()) == 1
    assert names("--prove", "--no-wrong-answers")[0] == "00.1 untouched"
    assert len(names("--prove", "--no-wrong-answers")) == 2
    assert any(name.startswith("00.1 wrong: ") for name in names("--prove"))


@pytest.mark.parametrize(("options", "drills"), [([], 0), (["--prove"], 1)])
def test_given_drill_before_an_exercises_own_runs_only_in_a_proof(collect, options, drills):
    exercise = collect("--grade-lesson", "05", "--grade-until", "05.11", *options)[-1]
    given = [cell.source for cell in exercise.block.before_answer if cell.role == "given"]
    assert sum(source.startswith("%%drill") for source in given) == drills
    assert len(given) > drills


def test_lesson_overrides_the_notebooks(collect):
    assert collect("--grade-lesson", "01")[0].name.startswith("01.1")


def test_limits_and_shared_resources_reach_the_region_and_the_sandbox(collect, monkeypatch):
    fresh_region = Mock(return_value=nullcontext(Mock()))
    patch_imports(monkeypatch, notebook_module, fresh_region=fresh_region)
    fakes = {name: MagicMock() for name in ("create_sandbox", "SubmissionEnvironment", "RegionView")}
    patch_imports(monkeypatch, notebook_module, **fakes)
    options = "--grade-scale 7 --grade-memory 300 --grade-templates t --grade-forkserver s"
    item = collect(*options.split(), "--grade-patience", "3", "--nbval-cell-timeout", "500")[0]
    item.parent.setup()
    try:
        assert item.config.option.nbval_cell_timeout == 1500
    finally:
        item.parent.teardown()
    shared, ports = SharedResources(Path("t"), Path("s")), fakes["create_sandbox"].return_value.ports
    fresh_region.assert_called_once_with(7, "embedded", shared, is_confined=True, ports=ports)
    assert fakes["SubmissionEnvironment"].call_args.args[-1].memory_bytes == 300 * 2**20


def test_without_solutions_no_exercise_is_retried_from_the_solved_lesson(collect):
    item = collect("--grade-without-solutions")[1]
    item.parent.plan_fallback = Mock()
    assert not item.parent.reset_to_solved_state(item.block)
    item.parent.plan_fallback.assert_not_called()


def test_report_is_written_to_the_given_file(pytester):
    pytester.makefile(".ipynb", **{"00_start_here": "not a notebook"})
    pytester.inline_run("--grade", "00_start_here.ipynb", "--grade-report", "report.json")
    assert '"exercise": "00.6"' in (pytester.path / "report.json").read_text()


def test_memory_limit_of_the_command_reaches_pytest(tmp_path, monkeypatch):
    used_options = stub_grading(monkeypatch)
    (tmp_path / "class").mkdir()
    (tmp_path / "class" / "00_start_here.ipynb").write_text(scored_notebook(1))
    GradedClass(tmp_path).grade("--memory", "300")
    (options,) = used_options
    assert "--grade-memory=300" in options.pytest_arguments()
