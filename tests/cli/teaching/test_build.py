"""Tests how the build, kit and handout commands choose lessons and report problems, with fake generators."""

import re
from pathlib import Path

import pytest

from aurora_lab.authoring import agenda
from aurora_lab.course.formats.lesson_source import SourceError
from aurora_lab.course.places import CourseError, find_places
from support.builtin_course import LEARNING_PATHS


@pytest.fixture
def fake(monkeypatch, tmp_path):
    """Replace a generator with one that raises or returns `outcome`. Return its calls, without the course."""
    monkeypatch.chdir(tmp_path)

    def replace(name: str, outcome: object = ()) -> list[tuple]:
        calls = []

        def generate(paths, *arguments, **options):
            assert paths == find_places()
            calls.append((*arguments, *options.items()))
            if isinstance(outcome, Exception):
                raise outcome
            return outcome

        monkeypatch.setattr(f"aurora_lab.cli.teaching.build.{name}", generate)
        return calls

    return replace


@pytest.mark.parametrize(
    ("option", "verb", "check"), [("--check", "checking", True), ("--keep-outputs", "building", False)]
)
def test_build_takes_numbers_and_file_names_and_then_updates_the_pages(run_cli, fake, option, verb, check):
    lessons, pages = fake("build_lesson_files"), fake("update_generated_blocks")
    result = run_cli("build", "5", "07_auto_scaling", option)
    assert (result.exit_code, result.stderr) == (0, f"Lesson 05: {verb} ...\nLesson 07: {verb} ...\n")
    assert lessons == [
        (number, ("check", check), ("keep_outputs", not check), ("wrong_answers", True))
        for number in ("05", "07")
    ]
    assert pages == [(("check", check),)]


@pytest.mark.parametrize(
    ("lesson", "page", "message"),
    [
        (["It differs."], ["A page."], "It differs.\nIt differs."),
        (SourceError("No title."), [], "No title.\nNo title."),
        (CourseError("No region."), [], "No region.\nNo region."),
        ([], ["A page.", "Another."], "A page.\nAnother."),
        ([], SourceError("No block."), "No block."),
    ],
)
def test_build_reports_every_lessons_problems_before_those_of_the_pages(run_cli, fake, lesson, page, message):
    fake("build_lesson_files", lesson)
    fake("update_generated_blocks", page)
    result = run_cli("build", "05", "07")
    assert (result.exit_code, result.stderr.partition("aurora-lab: ")[2]) == (1, f"{message}\n")


def test_film_builds_no_lesson(run_cli, fake):
    lessons = fake("build_lesson_files")
    fake("readme_animation.write_animation", ["light.svg", "dark.svg"])
    assert (run_cli("build", "--film").stdout, lessons) == ("Wrote light.svg.\nWrote dark.svg.\n", [])


def test_kit_has_each_lesson_of_the_path_once_and_then_the_others(run_cli, fake):
    kits, path = fake("write_kit", "index.html"), LEARNING_PATHS["half-day"]
    result = run_cli("kit", "out", "21", "half-day", path.lessons[0], "--start", "13:30")
    assert [call[:4] for call in kits] == [([*path.lessons, "21"], Path("out"), path, 810)]
    assert result.stdout == "Open index.html in a browser.\n"


@pytest.mark.parametrize(
    ("error", "message"),
    [
        (CourseError("No checks."), "No checks."),
        (SourceError("No title."), "No title."),
        (OSError("read-only"), "The kit can't be written to out (read-only). Choose another folder."),
    ],
)
def test_kit_that_cannot_be_written_gets_one_error(run_cli, fake, error, message):
    fake("write_kit", error)
    assert run_cli("kit", "out").stderr == f"aurora-lab: {message}\n"


@pytest.mark.parametrize(
    ("options", "message"),
    [
        (["--seed", "autumn"], "--roster and --seed must be used together"),
        (["--roster", "roster.csv"], "--roster and --seed must be used together"),
        (["--like", "roster.csv"], "--like needs the class roster"),
        (["--roster", "missing.csv", "--seed", "autumn"], "aurora-lab: missing.csv cannot be read"),
        (
            ["--roster", "roster.csv", "--seed", "autumn", "--like", "broken.zip"],
            "aurora-lab: broken.zip cannot be read",
        ),
    ],
)
def test_handout_with_wrong_options_writes_nothing(run_cli, fake, options, message):
    written = [fake("write_handout"), fake("write_personal_handouts")]
    Path("roster.csv").write_text("Name\nAnn Smith\n")
    Path("broken.zip").touch()
    assert message in run_cli("handout", "out", *options).stderr
    assert written == [[], []]


def test_handout_is_one_course_or_one_for_each_learner(run_cli, fake):
    plain, personal = fake("write_handout"), fake("write_personal_handouts", ["ann", "bo"])
    Path("roster.csv").write_text("Name\nAnn Smith\nBo Lee\n")
    assert run_cli("handout", "all").stdout.startswith("all is for your learners.")
    result = run_cli("handout", "each", "--roster", "roster.csv", "--seed", "autumn")
    assert result.stdout == "each has a course for each of 2 learners.\n"
    ((folder, roster, seed),) = personal
    assert (plain, folder, len(roster.person_rows()), seed) == (
        [(Path("all"), ("for_hub", False))],
        Path("each"),
        2,
        "autumn",
    )


@pytest.mark.extended
def test_kit_names_the_overrun_and_each_lesson_without_a_slot(run_cli, monkeypatch, tmp_path):
    monkeypatch.setattr(agenda, "WELCOME_MINUTES", 370)
    result = run_cli("kit", str(tmp_path), "day", "10")
    overrun, *others = result.stderr.splitlines()
    assert re.match(r"The agenda runs \d+ min over", overrun)
    assert [line.partition(".")[0] for line in others] == [
        *(f"Lesson {number} doesn't fit, so it is homework" for number in ("06", "07", "08", "09")),
        "Lesson 10 isn't on the agenda",
    ]
