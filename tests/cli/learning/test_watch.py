"""Tests `aurora-lab watch` with scripted keys, a stub region and a fake kernel."""

from contextlib import nullcontext
from types import SimpleNamespace

import click
import pytest

from aurora_lab.cli.learning import watch
from aurora_lab.course.display.cards import Card, Status
from aurora_lab.course.records.lesson_record import LessonRecord
from aurora_lab.course.records.progress import ProgressLog
from support import marks
from support.fakes.learner_processes import LearnerProcesses
from support.fakes.script import patch_imports
from support.grader.counting_lesson import FILE_NAME, build_lesson, write_course

pytestmark = [marks.isolated_cli, pytest.mark.usefixtures("region")]

GOODBYE = "Your files and your region stay as they are.\n"


@pytest.fixture(autouse=True)
def processes(monkeypatch, home, course) -> LearnerProcesses:
    write_course(course.parent)
    return LearnerProcesses(monkeypatch, home)


@pytest.fixture
def run_watch(run_cli, monkeypatch):
    """Run the command in a terminal. Each event is a key, or a function that runs while no key is pressed."""

    def run(*arguments: str, events=()):
        remaining = list(events)

        def read_key(seconds: float) -> str:
            assert 0 < seconds < 1
            if not remaining:
                raise EOFError
            event = remaining.pop(0)
            return event if isinstance(event, str) else (event(), "")[1]

        monkeypatch.setattr(watch, "sys", SimpleNamespace(stdin=SimpleNamespace(isatty=lambda: True)))
        patch_imports(monkeypatch, watch, key_reader=lambda: nullcontext(read_key))
        return run_cli("watch", *arguments)

    return run


@pytest.mark.slow
def test_keys_give_hints_and_solutions_and_reset_an_answer(run_watch, processes, workspace, home):
    workspace.mkdir()
    mine = build_lesson({"answer-93-1": "answer_1 = 7"})
    (workspace / FILE_NAME).write_text(mine, encoding="utf-8")
    for _ in range(3):
        LessonRecord(home, "93").record_failure("93.1", "miscounted")
    output = run_watch("93", events=[lambda: None, "h", "s", "r", "y", "q", "l"]).stdout
    assert output.startswith(f"Watching {workspace / FILE_NAME}\n> ✗ 93.1 Count\n")
    for text in ("Use your fingers.", "answer_1 = 1"):
        assert text in output
    assert (output.count("[q] quit"), output.count("93.3 Count"), output.endswith(GOODBYE)) == (5, 1, True)
    assert [path.read_text(encoding="utf-8") for path in (workspace / "backups").iterdir()] == [mine]
    assert "answer_1 = ..." in (workspace / FILE_NAME).read_text(encoding="utf-8")
    assert processes.kernels == []


@pytest.mark.slow
def test_saved_text_file_is_run_and_checked(run_watch, processes, tmp_path, home, region):
    path = (tmp_path / "mine" / FILE_NAME).with_suffix(".py")

    def save() -> None:
        path.write_text(
            path.read_text(encoding="utf-8").replace("answer_1 = ...", "answer_1 = 1"), encoding="utf-8"
        )
        LessonRecord(home, "93").record_evidence("93.1", {"answer_1": 1})

    options = ["--text", "--workspace", str(path.parent), "--scale", "2"]
    result = run_watch("93", *options, events=[save, lambda: None, lambda: None])
    assert "> answer_1 = 1\noutput of answer_1 = 1\nChecking 93.1 Count ...\n✓ 93.1" in result.stdout
    assert (result.stdout.count("[q] quit"), result.stdout.endswith(GOODBYE)) == (2, True)
    assert list(ProgressLog(home).solved_exercises()) == ["93.1"]
    assert (processes.kernels, processes.open_kernels) == ([(path.parent, "93", "aurora-lab-lesson-93")], 0)
    assert region.calls[0] == ("scale", {"scale": 2})


def test_unreadable_notebook_gets_one_error_and_no_text_file(run_watch, processes, workspace):
    workspace.mkdir()
    (workspace / FILE_NAME).write_text("{")
    result = run_watch("93", "--text")
    assert result.stderr.splitlines()[-1].startswith(f"aurora-lab: {FILE_NAME} is not a notebook")
    assert (list(workspace.glob("*.py")), processes.open_kernels) == ([], 0)


def test_course_without_lessons_is_reported(run_watch, course):
    for path in course.iterdir():
        path.unlink()
    assert run_watch().stderr == f"aurora-lab: There is no lesson in {course}.\n"


@pytest.mark.parametrize(
    ("status", "color"),
    [(Status.PASS, "green"), (Status.FAIL, "red"), (Status.INFO, "blue"), (Status.PENDING, None)],
)
def test_only_the_title_of_a_card_is_colored(capsys, status, color):
    with click.Context(watch.watch_command, color=True):
        watch.print_card(Card(status, "Title", (("", "one"), ("", "two"))))
    title = click.style(f"{status.value[0]} Title", fg=color, bold=True)
    assert capsys.readouterr().out == f"{title}\n  one\n  two\n"
