"""Tests that a cell does the same in a learner's kernel and in the grader's, or that the difference is named."""

import re
import shutil
import sys
from contextlib import ExitStack, closing

import pytest
from jupyter_client.manager import start_new_kernel

from aurora_lab.common.environment import use_environment
from aurora_lab.course.checking.verdicts import run_check
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.answer_transcript import format_outputs
from aurora_lab.course.places import find_places
from aurora_lab.course.region_view import RegionView
from aurora_lab.grader.differences import DIFFERENCES, describe_differences
from aurora_lab.grader.fresh_region import GRADING_SCALE, fresh_region
from aurora_lab.grader.sandbox.factory import create_sandbox
from aurora_lab.grader.submission_environment import SubmissionEnvironment
from support.grader.counting_lesson import write_course
from support.grader.idioms import GRADED_WITH_THEIR_LESSONS, IDIOMS, NOT_IN_AN_ANSWER, SETUP
from support.grader.sandboxes import skip_unless_machine_allows
from support.grader.scripted_grading import ScriptedGrading

PLACES = find_places()
COMMAND = re.compile(r"(?:^|[|(]|&&) *([a-z][\w-]*) ", re.MULTILINE)
PROGRAMS = {
    "aws",
    "aurora-lab",
    "uv",
    "psql",
    "pg_dump",
    "pg_restore",
    "mysql",
    "terraform",
    "curl",
    "git",
    "jq",
}


@pytest.fixture
def grading(request, monkeypatch, tmp_path) -> ScriptedGrading:
    return ScriptedGrading(request, monkeypatch, tmp_path)


def run(client, source):
    """Return a cell's status and its output."""
    outputs = []

    def collect(message):
        if message["msg_type"] in ("stream", "error", "execute_result"):
            outputs.append({"output_type": message["msg_type"], **message["content"]})

    reply = client.execute_interactive(source, allow_stdin=False, output_hook=collect, timeout=300)
    return reply["content"]["status"], format_outputs(outputs)


@pytest.mark.timeout(900)  # It starts the AWS CLI about thirty times.
@pytest.mark.extended
@pytest.mark.parametrize("level", ["user", "landlock"])
def test_idioms_do_the_same_in_both_kernels(shared_fork_server, tmp_path, request, level):
    skip_unless_machine_allows(level, request)
    lesson = load_lesson(PLACES.checks_path("00"))
    idioms = dict(IDIOMS)
    if not shutil.which("uv"):
        print(f"Not compared, because uv isn't on the path: {idioms.pop('uv')}")
    with ExitStack() as stack:
        region = stack.enter_context(fresh_region(GRADING_SCALE, "embedded", shared_fork_server))
        view = RegionView.from_home(region.home)
        (folder := tmp_path / "aurora-lab").mkdir()
        variables = region.environment() | {
            "HOME": str(tmp_path),
            "VIRTUAL_ENV": sys.prefix,
            "UV_OFFLINE": "1",
        }
        variables.pop("UV_PYTHON", None)
        with use_environment(variables):
            manager, learner = start_new_kernel(startup_timeout=300, cwd=str(folder))
        stack.callback(manager.shutdown_kernel, now=True)
        stack.callback(learner.stop_channels)
        sandbox = stack.enter_context(closing(create_sandbox(level, shared_fork_server)))
        environment = stack.enter_context(closing(SubmissionEnvironment(region, sandbox, lesson)))
        kernel = environment.start_kernel(lambda name: run_check(lesson[name], view, {}).passed)
        stack.callback(kernel.close)
        assert [run(client, SETUP)[0] for client in (learner, kernel.kc)] == ["ok", "ok"]
        expected, graded = (
            {name: run(client, source) for name, source in idioms.items()} for client in (learner, kernel.kc)
        )
        assert {name: result for name, result in expected.items() if result[0] != "ok"} == {}
        assert graded == expected
        assert expected["lab.check"][1] == "(True, False)\n"
        run(kernel.kc, "exit()")
        assert run(kernel.kc, "await asyncio.sleep(0.3)") == ("ok", "")  # ipykernel would stop after 0.1 s.
        assert run(kernel.kc, "helper.SEVEN") == ("ok", "7\n")


@pytest.mark.extended
def test_every_magic_program_and_package_that_learners_are_shown_has_an_idiom():
    solved = (notebooks.read(PLACES.solved_notebook_path(lesson)) for lesson in PLACES.lesson_numbers())
    cells = [cell.source for notebook in solved for cell in notebook.cells if cell.cell_type == "code"]
    scripts = [source for source in cells if source.startswith("%%bash")]
    for page in (PLACES.root / "docs" / "learners").glob("*.md"):
        scripts += re.findall(r"```(?:sh|bash)\n(.*?)```", page.read_text(encoding="utf-8"), re.DOTALL)
    code = "\n".join(cells)
    shown = set(re.findall(r"(?m)^%%?[a-z_]+", code))
    shown |= set(re.findall(r"(?m)^(?:import|from(?= \S+ import)) (\w+)", code)) - sys.stdlib_module_names
    shown |= {name for name in COMMAND.findall("\n".join(scripts)) if name in PROGRAMS}
    covered = set(re.findall(r"%*[\w-]+", "\n".join([SETUP, *IDIOMS.values()])))
    assert shown - covered - GRADED_WITH_THEIR_LESSONS - NOT_IN_AN_ANSWER == set()


def test_learners_table_has_a_row_for_each_difference():
    page = (PLACES.root / "docs" / "learners" / "points.md").read_text(encoding="utf-8")
    topics = re.findall(r"(?m)^\| (\w+) \|", page.partition("## How the grader differs")[2])
    assert {difference.topic for difference in DIFFERENCES} <= set(topics)


@pytest.mark.parametrize(
    ("answer", "note"),
    [
        ("hang()", "stops a slow cell"),
        ("flood()", "limits memory, output"),
        ("import not_installed", "only the lab's programs and packages"),
        ("print('bash: line 1: jq: command not found')", "only the lab's programs and packages"),
        ("open('mine.sql')", "only the files that the notebook writes"),
        ("import os; os.environ['MY_OWN_PASSWORD']", "none of your shell's variables"),
        ("lab.set_up('93.1'); answer_1 = 0", "skips `lab.set_up`"),
        ("assert lab.check('93.1').passed", "only after that exercise's check cell"),
    ],
)
def test_failed_answer_names_the_difference_that_it_met(grading, answer, note):
    (result,) = grading.grade(answer)
    assert (note in result["note"], result["note"].lower().count("the grader ")) == (True, 1)


def test_ordinary_mistake_names_no_difference():
    assert (
        describe_differences("miscounted", "It is 0.", "answer = 1 / 0", "ZeroDivisionError", "too-slow")
        == ""
    )


def test_check_tells_of_an_earlier_pass_but_lets_no_loop_find_the_answer(grading):
    guess = "for answer_3 in range(9):\n    if is_passed('93.3'):\n        break"
    results = grading.grade("answer_1 = 1", "answer_2 = 2 * is_passed('93.1')", guess)
    assert [(result["points"], result["seen"]) for result in results[1:]] == [
        (2, "Counted."),
        (0, "It is 8."),
    ]


def test_check_without_variables_looks_at_the_region_at_once(grading):
    ready = "Exercise('93.2', 'Wait', 2, lambda *_: Passed('Ready.'), ['Wait.', 'Look.'], second.wrong)"
    write_course(grading.course, f"second = {ready}")
    (result,) = grading.grade("answer_1 = is_passed('93.2') + is_passed('94.1')")
    assert result["points"] == 2
