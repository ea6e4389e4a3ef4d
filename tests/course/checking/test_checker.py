"""Tests the checker's process: requests, restarts, timeouts and the reloading of changed checks."""

import os
from collections.abc import Iterator
from contextlib import closing

import psutil
import pytest

from aurora_lab.common.home import Home, RegionInfo
from aurora_lab.course.checking.checker import CheckerClient, CheckerUnavailableError
from aurora_lab.course.places import COURSE_ENV_VAR, CourseError

pytestmark = [pytest.mark.extended, pytest.mark.user]

CHECKS = """
import os, sys, time
from aurora_lab.course.exercises import Mistake, Passed, Prediction, exercise

HINTS = ["a nudge", "a pointer", "nearly it"]

@exercise("99.1", "Loud", hints=HINTS, wrong={}, variables=["x"], prediction=Prediction("ab", "a", "because"))
def loud(region, evidence):
    print("noise on standard output")
    os.write(1, b"more noise\\n")
    if evidence.get("x") != 3:
        raise Mistake("not-three", f"x is {evidence.get('x')}", "3")
    return Passed("x is 3")

@exercise("99.2", "Deadly", hints=HINTS, wrong={})
def deadly(region, evidence):
    os._exit(3)

@exercise("99.3", "Slow", hints=HINTS, wrong={})
def slow(region, evidence):
    time.sleep(60)
"""


INFO = RegionInfo(1, 1, "127.0.0.1", 1, "token", "us-west-2", "embedded")


@pytest.fixture(scope="module")
def home(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Home]:
    """A home with the info file of a region, which these checks never contact."""
    tmp_path = tmp_path_factory.mktemp("checker")
    for folder in ("course/checks", "course/lessons", "home"):
        (tmp_path / folder).mkdir(parents=True)
    (tmp_path / "course/checks/lesson_99.py").write_text(CHECKS)
    home = Home(tmp_path / "home")
    home.write_info(INFO)
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv(COURSE_ENV_VAR, str(tmp_path / "course"))
        yield home


@pytest.fixture(scope="module")
def checker(home: Home) -> Iterator[CheckerClient]:
    checker = CheckerClient(home)
    yield checker
    checker.close()


def test_check_that_prints_to_stdout_still_returns_verdict(checker: CheckerClient) -> None:
    verdict = checker.request(op="check", exercise="99.1", evidence={"x": 4})
    assert (verdict["passed"], verdict["name"], verdict["seen"]) == (False, "not-three", "x is 4")
    assert checker.request(op="check", exercise="99.1", evidence={"x": 3})["passed"] is True


def test_about_and_hint_requests_return_exercise_metadata(checker: CheckerClient) -> None:
    about = checker.request(op="about", lesson="99")["exercises"]
    assert [item["id"] for item in about] == ["99.1", "99.2", "99.3"]
    assert about[0]["variables"] == ["x"]
    assert (about[0]["letters"], about[0]["right"], about[0]["why"]) == ("ab", "a", "because")
    assert checker.request(op="hint", exercise="99.1", number=1) == {"hint": "a pointer", "count": 3}


def test_invalid_request_raises_course_error_and_checker_stays_usable(checker: CheckerClient) -> None:
    with pytest.raises(CourseError, match=r"no exercise '99\.9'"):
        checker.request(op="check", exercise="99.9")
    with pytest.raises(CourseError, match="lesson 77 has no checks"):
        checker.request(op="about", lesson="77")
    with pytest.raises(CourseError, match="could not handle the request"):
        checker.request(op="about")
    assert checker.request(op="check", exercise="99.1", evidence={"x": 3})["passed"] is True


def test_checker_restarts_after_check_kills_its_process(home: Home) -> None:
    with closing(CheckerClient(home)) as checker:
        with pytest.raises(CheckerUnavailableError, match="exited unexpectedly, twice"):
            checker.request(op="check", exercise="99.2")
        assert checker.request(op="check", exercise="99.1", evidence={"x": 3})["passed"] is True


def test_hanging_check_times_out_and_checker_recovers(home: Home) -> None:
    checker = CheckerClient(home, timeout_seconds=5.0)
    try:
        checker.request(op="about", lesson="99")
        checker.timeout_seconds = 0.2
        with pytest.raises(CheckerUnavailableError, match="timed out"):
            checker.request(op="check", exercise="99.3")
        checker.timeout_seconds = 5.0
        assert checker.request(op="check", exercise="99.1", evidence={"x": 3})["passed"] is True
    finally:
        checker.close()


def test_changed_checks_are_reloaded(checker: CheckerClient, home: Home) -> None:
    assert checker.request(op="check", exercise="99.1", evidence={"x": 5})["passed"] is False
    path = home.folder.parent / "course/checks/lesson_99.py"
    path.write_text(CHECKS.replace("!= 3", "!= 5"))
    try:
        assert checker.request(op="check", exercise="99.1", evidence={"x": 5})["passed"] is True
    finally:
        path.write_text(CHECKS)


def test_changed_helper_module_of_lesson_is_reloaded(checker: CheckerClient, home: Home) -> None:
    folder = home.folder.parent / "course/checks/lesson_97"
    folder.mkdir()
    source = CHECKS.replace("99.", "97.").replace("!= 3", "!= RIGHT")
    (folder / "e01_all.py").write_text(f"from .common import RIGHT\n{source}")
    for expected in (3, 5):
        (folder / "common.py").write_text(f"RIGHT = {expected}")
        assert checker.request(op="check", exercise="97.1", evidence={"x": expected})["passed"] is True


def test_new_process_loads_check_changed_with_same_mtime(home: Home, monkeypatch: pytest.MonkeyPatch) -> None:
    """Python's bytecode cache must not hide the change."""
    monkeypatch.delenv("PYTHONDONTWRITEBYTECODE", raising=False)
    path = home.folder.parent / "course/checks/lesson_98.py"
    for expected in (3, 5):
        path.write_text(CHECKS.replace("99.", "98.").replace("!= 3", f"!= {expected}"))
        os.utime(path, (1e9, 1e9))
        with closing(CheckerClient(home)) as checker:
            assert checker.request(op="check", exercise="98.1", evidence={"x": expected})["passed"] is True
    path.unlink()


def test_check_without_region_returns_region_gone_verdict(checker: CheckerClient, home: Home) -> None:
    home.info_file.unlink()
    try:
        verdict = checker.request(op="check", exercise="99.1", evidence={"x": 3})
    finally:
        home.write_info(INFO)
    assert (verdict["passed"], verdict["name"]) == (False, "region-gone")
    assert "aurora-lab start" in verdict["seen"]


def test_close_ends_checker_process(home: Home) -> None:
    before = set(psutil.Process().children())
    checker = CheckerClient(home)
    checker.request(op="about", lesson="99")
    (child,) = set(psutil.Process().children()) - before
    checker.close()
    assert not child.is_running()


def test_later_checks_reuse_the_process(checker: CheckerClient) -> None:
    checker.request(op="check", exercise="99.1", evidence={"x": 3})
    processes = set(psutil.Process().children())
    for _ in range(3):
        assert checker.request(op="check", exercise="99.1", evidence={"x": 3})["passed"]
    assert set(psutil.Process().children()) <= processes
