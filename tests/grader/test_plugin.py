"""Tests how the pytest plugin orders a notebook's items, and its hints for a command that collects nothing."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from aurora_lab.course.places import find_places
from aurora_lab.grader import plugin
from aurora_lab.grader.stash_keys import HAS_RESULT_KEY, POSITION_KEY, REPORT_KEY


def finish_collection(argument: str, items=(), testsfailed=0, **options) -> list[str]:
    """Return the words of the hint, if there is one."""
    config = SimpleNamespace(
        args=["README.md", argument], option=SimpleNamespace(**{"grade": False, **options})
    )
    try:
        plugin.pytest_collection_finish(SimpleNamespace(config=config, items=items, testsfailed=testsfailed))
    except pytest.UsageError as error:
        return str(error).split()
    return []


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("my work").mkdir()
    for name in ("my work/00_start_here.ipynb", "lesson.json"):
        Path(name).write_bytes(find_places().notebook_path("00").read_bytes())
    Path("other.ipynb").write_text('{"cells": [], "metadata": {}, "nbformat": 4, "nbformat_minor": 5}')


@pytest.mark.parametrize(
    ("argument", "command"),
    [
        ("checks/lesson_05/e01.py", "aurora-lab points 05"),
        ("my work", "pytest --grade 'my work'"),
        ("my work/00_start_here.ipynb", "pytest --nbval-lax 'my work/00_start_here.ipynb'"),
    ],
)
def test_lesson_or_check_without_an_option_gets_the_right_command(argument, command):
    assert command in " ".join(finish_collection(argument))


@pytest.mark.parametrize(
    ("argument", "state"),
    [
        *((argument, {}) for argument in ("other.ipynb", "lesson.json", ".", "checks/lesson_055")),
        *(("my work", {name: True}) for name in ("items", "testsfailed", "grade", "nbval", "nbval_lax")),
    ],
)
def test_other_runs_of_pytest_get_no_hint(argument, state):
    assert finish_collection(argument, **state) == []


def test_shuffled_notebooks_run_from_the_top_and_other_tests_keep_their_places():
    def item(path: str, position: int, has_result: bool = True) -> SimpleNamespace:
        return SimpleNamespace(path=Path(path), stash={POSITION_KEY: position, HAS_RESULT_KEY: has_result})

    other = SimpleNamespace(stash={})
    items = [item("b", 0), item("a", 2, has_result=False), other, item("a", 1), item("a", 0)]
    config = SimpleNamespace(stash={REPORT_KEY: {}})
    plugin.pytest_collection_modifyitems(config, items)
    assert items == [item("a", 0), item("a", 1), other, item("a", 2, has_result=False), item("b", 0)]
    assert config.stash[REPORT_KEY] == {"planned": {"a": 2, "b": 1}}


@pytest.mark.parametrize(
    ("grade", "given", "seconds"), [(True, 2000, 30), (True, 90, 90), (False, 2000, 2000)]
)
def test_grading_shortens_only_nbvals_default_timeout(grade, given, seconds):
    config = SimpleNamespace(stash={}, option=SimpleNamespace(grade=grade, nbval_cell_timeout=given))
    plugin.pytest_configure(config)
    assert config.option.nbval_cell_timeout == seconds


@pytest.mark.parametrize(
    ("sandbox", "stash", "lax", "starts"),
    [
        ("", {}, False, []),
        ("(user) apart", {}, False, ["graded (user"]),
        ("", {plugin.HAS_NBVAL_LESSONS_KEY: True}, False, ["In lessons, "]),
        ("", {plugin.HAS_NBVAL_LESSONS_KEY: True}, True, []),
    ],
)
def test_summary_names_the_sandbox_and_says_when_outputs_were_not_compared(sandbox, stash, lax, starts):
    lines = []
    config = SimpleNamespace(
        stash={REPORT_KEY: {"sandbox": sandbox}, **stash}, option=SimpleNamespace(nbval_lax=lax)
    )
    plugin.pytest_terminal_summary(SimpleNamespace(write_line=lines.append), config)
    assert [line[:12] for line in lines] == starts
