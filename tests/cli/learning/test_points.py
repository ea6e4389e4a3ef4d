"""Tests of `aurora-lab points` and its button, which grade a learner's notebook in a new region."""

import http.client
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import urllib.error
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

import psutil
import pytest
from click.testing import CliRunner
from playwright.sync_api import expect

from aurora_lab.authoring.handout import write_handout
from aurora_lab.cli.learning import points_cards
from aurora_lab.cli.learning.points_cards import _reword_shell_error
from aurora_lab.cli.main import main
from aurora_lab.common.home import Home
from aurora_lab.course.display.cards import Status
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.lesson_source import strip_solution_markers
from aurora_lab.course.formats.own_words import derive_learner_key, derive_numbered_key, write_lesson_variant
from aurora_lab.course.formats.plaintext import notebook_to_text
from aurora_lab.course.places import COURSE_ENV_VAR, CoursePaths, find_places
from aurora_lab.emulator.client import client
from aurora_lab.emulator.runtime.processes import is_alive
from support.commands import run_command
from support.course.browser import find_code_cell, open_browser_page, run_cell
from support.course.jupyterlab import JupyterLab, learner_environment, start_jupyterlab
from support.grader.graded_class import make_results, write_answered_notebook
from support.temp_folders import temporary_server_folder
from support.waiting import eventually

pytestmark = pytest.mark.timeout(600)

PLACES = find_places()
POINTS_COMMAND = [sys.executable, "-m", "aurora_lab.cli", "points"]
SOLVED = {
    item.id: strip_solution_markers(item.source)
    for item in notebooks.read(PLACES.source_path("00").with_suffix(".ipynb")).cells
}
VERSION_ANSWER = 'version = response["DBEngineVersions"][0]["EngineVersion"]'
QUERY_INSTANCE = "psql -h {} -Atc 'select aurora_db_instance_identifier()'"
TOUCH_AND_HANG = "import pathlib, time\npathlib.Path({!r}).touch()\ntime.sleep(600)"


@dataclass
class Learner:
    folder: Path

    @property
    def environment(self) -> dict[str, str]:
        subfolders = {"AURORA_LAB_HOME": "home", "AURORA_LAB_WORKSPACE": "notebooks", "TMPDIR": "tmp"}
        return {
            **os.environ,
            **{name: str(self.folder / subfolder) for name, subfolder in subfolders.items()},
        }

    def save_notebook(
        self, changed: Mapping[str, str], below: Mapping[str, Sequence[str]] = {}, lesson: Path | None = None
    ) -> Path:
        """Save a lesson's notebook in the learner's workspace, and return its path.

        `changed` maps a cell id to that cell's new code. `below` maps a cell id to the cells to insert after it.
        """
        lesson = lesson or PLACES.notebook_path("00")
        notebook = notebooks.read(lesson)
        cells, notebook.cells = notebook.cells, []
        for item in cells:
            item.source = changed.get(item.id, item.source)
            added = enumerate(below.get(item.id, ()))
            notebook.cells += [item, *(notebooks.new_code_cell(text, f"{item.id}-{n}") for n, text in added)]
        path = self.folder / "notebooks" / lesson.name
        path.write_text(notebooks.dumps(notebook), encoding="utf-8")
        return path

    def run_points(self, *arguments: str, **variables: str) -> subprocess.CompletedProcess[str]:
        return run_command(
            [*POINTS_COMMAND, *arguments], env=self.environment | variables, cwd=self.folder, timeout=None
        )

    def cards(self, *arguments: str, **variables: str) -> dict[str, str]:
        """Run `points`, and return each card's text on one line, keyed by its exercise id or file name."""
        result = self.run_points(*arguments, **variables)
        assert result.returncode == 0, result.stderr
        cards = [card.split() for card in re.split(r"\n(?=\S)", result.stdout)]
        return {card[1]: " ".join(card) for card in cards}

    def leftovers(self) -> list[str]:
        """Return the temporary folders and processes of grading runs."""
        temporary = self.folder / "tmp"
        leftovers = [path.name for path in temporary.glob("aurora-lab-*")]
        for process in psutil.process_iter(["cmdline", "environ"]):
            values = [*(process.info["cmdline"] or ()), *(process.info["environ"] or {}).values()]
            if any(f"{temporary}/aurora-lab-" in word for word in values) and is_alive(process):
                leftovers.append(str(process.info["cmdline"]))
        return leftovers


@pytest.fixture
def learner() -> Iterator[Learner]:
    with temporary_server_folder() as folder:
        for name in ("notebooks", "tmp"):
            (folder / name).mkdir()
        (folder / "tmp").chmod(0o1777)
        yield Learner(folder)
        home = Home(folder / "home")
        if home.folder.exists():
            client.stop_region(home)
            shutil.rmtree(home.data, ignore_errors=True)


def find_cell_id(text: str) -> str:
    return next(item.id for item in notebooks.read(PLACES.notebook_path("00")).cells if text in item.source)


@pytest.mark.parametrize(
    ("ending", "expected"), [("' returned non-zero exit status 254.", " with exit code 254."), ("…", ".")]
)
def test_failed_shell_cell_is_reported_without_pythons_exception(ending: str, expected: str) -> None:
    failure = f"In the answer cell: CalledProcessError: Command 'b'aws rds wait{ending}"
    assert _reword_shell_error(failure) == f"In the answer cell: a shell command failed{expected}"


@pytest.mark.user
@pytest.mark.extended
def test_correct_answers_outside_answer_cells_earn_full_points(learner: Learner) -> None:
    """The course in this test is a handout, so grading has to work without the solutions."""
    write_handout(PLACES, learner.folder / "course")
    first = find_cell_id("import boto3")
    learner.save_notebook(
        {
            first: f"{SOLVED[first]}\nimport subprocess",
            "answer-00-1": "version = any_of(response)",
            "answer-00-3": "rds.create_db_instance()",
            "answer-00-5": f"who = subprocess.getoutput({QUERY_INSTANCE!r}.format(reader_endpoint))",
        },
        {
            "check-00-1": ['version = "17"  # what would the card say?'],
            "check-00-2": [SOLVED["answer-00-2"]],
            find_cell_id("## 4 · Write something"): [SOLVED["answer-00-3"], 'lab.check("00.3")'],
            "answer-00-4": ["lab.map()", SOLVED["answer-00-4"]],
            find_cell_id("## What next?"): [
                'def any_of(response):\n    return response["DBEngineVersions"][0]["EngineVersion"]',
                SOLVED["answer-00-6"],
            ],
        },
    )
    cards = learner.cards("0", **{COURSE_ENV_VAR: str(learner.folder / "course")})
    assert cards["00_start_here.ipynb"] == "✓ 00_start_here.ipynb would get 6 of 6 points.", cards
    assert cards["00.2"] == "✓ 00.2 Fix the script: 1 of 1 point"
    assert not (learner.folder / "home").exists()
    assert learner.leftovers() == []


@pytest.mark.slow
def test_exercise_passed_only_in_learner_region_gets_explanation(learner: Learner) -> None:
    progress = learner.folder / "home" / "progress.txt"
    progress.parent.mkdir()
    solved = "".join(f"00.{number} passed 2026-03-04T05:06:07.000Z\n" for number in (1, 2))
    progress.write_text(solved)
    lesson_cell = find_cell_id("print(rds.meta.endpoint_url)")
    added_code = 'mine = open("notes").read()'
    learner.save_notebook(
        {lesson_cell: f"{SOLVED[lesson_cell]}\nif True:\n    {added_code}", "answer-00-1": "version = mine"}
        | {"answer-00-3": SOLVED["answer-00-3"]}
    )
    cards = learner.cards()
    for text in ("0 of 1 point", "name 'mine' is not defined", "It passed in your own region"):
        assert text in cards["00.1"]
    assert "cell that begins with `print(rds.meta.endpoint_url)`: FileNotFoundError" in cards["00.1"]
    assert "no answer in the notebook" in cards["00.2"]
    assert "Put its commands into the answer cell" in cards["00.2"]
    assert "consequence" not in cards["00.3"]
    assert "your own region" not in cards["00.3"]
    assert cards["00.4"] == "○ 00.4 Store three notes: no answer in the notebook"
    assert "would get 0 of 6 points" in cards["00_start_here.ipynb"]
    assert "Start with 00.1" in cards["00_start_here.ipynb"]
    assert (progress.read_text(), list(progress.parent.iterdir())) == (solved, [progress])


@pytest.mark.slow
def test_text_file_newer_than_notebook_is_graded_instead(learner: Learner) -> None:
    path = learner.save_notebook({})
    untouched = learner.run_points()
    assert (untouched.stderr, untouched.stdout.count("no answer in the notebook")) == ("", 6)
    written = notebook_to_text(notebooks.read(path), "00").replace("version = ...", VERSION_ANSWER)
    path.with_suffix(".py").write_text(written, encoding="utf-8")
    assert "would get 1 of 6 points" in learner.cards("00")["00_start_here.py"]


@pytest.mark.slow
@pytest.mark.parametrize("course", ["own", "original"])
def test_personalized_lesson_is_graded_with_its_own_names(learner: Learner, course: str) -> None:
    variant = CoursePaths(learner.folder / "own")
    write_lesson_variant(PLACES, "05", derive_numbered_key(derive_learner_key("autumn", "ann"), 3), variant)
    (name,) = set(re.findall(r'CLUSTER = "(\w+)"', (variant.checks / "lesson_05" / "common.py").read_text()))
    assert name != "library"
    answer = f"""rds.create_db_cluster(DBClusterIdentifier="{name}", Engine="aurora-postgresql", DatabaseName="{name}",
    MasterUsername=os.environ["PGUSER"], MasterUserPassword=os.environ["PGPASSWORD"])
rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier="{name}")"""
    path = learner.save_notebook({"answer-05-1": answer}, lesson=variant.notebook_path("05"))
    cards = learner.cards(str(path), **{COURSE_ENV_VAR: str((variant if course == "own" else PLACES).root)})
    assert "".join(card[0] for card in cards.values()) == f"✓{'○' * (len(cards) - 2)}•", cards


@pytest.mark.extended
@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ([], "There is no notebook of a lesson in"),
        (["05"], "There is no notebook of this lesson in"),
        (["77"], "There is no lesson '77'"),
        (["mine.ipynb"], "There is no notebook mine.ipynb"),
        (["notebooks"], "There is no notebook notebooks"),
        (["cut.ipynb"], "cut.ipynb is not a notebook"),
        (["new.ipynb"], "new.ipynb is not the notebook of a lesson"),
    ],
)
def test_missing_or_invalid_notebook_prints_one_line_error(
    learner: Learner, arguments: list[str], message: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    (learner.folder / "cut.ipynb").write_text('{"cells": [')
    (learner.folder / "new.ipynb").write_text(notebooks.dumps(notebooks.new_notebook()))
    monkeypatch.chdir(learner.folder)
    result = CliRunner().invoke(main, ["points", *arguments], env=learner.environment, catch_exceptions=False)
    assert (result.exit_code, result.stdout, result.stderr.count("\n")) == (1, "", 1)
    assert message in result.stderr


@pytest.mark.user
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
@pytest.mark.slow
def test_sigint_or_sigterm_leaves_no_processes_or_folders(learner: Learner, number: signal.Signals) -> None:
    started_file = learner.folder / "begun"
    learner.save_notebook(
        {"answer-00-2": SOLVED["answer-00-2"], "answer-00-3": TOUCH_AND_HANG.format(str(started_file))}
    )
    with subprocess.Popen(
        POINTS_COMMAND,
        env=learner.environment,
        stderr=subprocess.PIPE,
        text=True,
        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),  # noqa: PLW1509 - as in a terminal
    ) as command:
        eventually(started_file.exists, "the answer runs", seconds=300)
        assert learner.leftovers()
        command.send_signal(number)
        _, stderr = command.communicate()
    assert (command.returncode, "Traceback" in stderr) == (128 + number, False)
    eventually(lambda: not learner.leftovers(), "nothing is left")


@pytest.fixture
def jupyter(learner: Learner) -> Iterator[JupyterLab]:
    names = ("AURORA_LAB_HOME", "AURORA_LAB_WORKSPACE", "TMPDIR")
    environment = {
        **learner_environment(learner.folder),
        **{name: learner.environment[name] for name in names},
    }
    with start_jupyterlab(learner.folder, environment, "00") as lab:
        yield lab


@pytest.mark.slow
def test_points_endpoint_checks_token_and_path_and_stops_with_jupyter(
    learner: Learner, jupyter: JupyterLab
) -> None:
    def error_status(path: object, token: str | None = None) -> int:
        with pytest.raises(urllib.error.HTTPError) as caught:
            jupyter.call_api("aurora-lab/points", {"path": path}, token)
        caught.value.close()
        return caught.value.code

    name = PLACES.notebook_path("00").name
    assert [error_status(name, token) for token in ("", "another")] == [403, 403]
    outside = [str(PLACES.notebook_path("00")), "../stderr", "none.ipynb", "\0"]
    assert [error_status(path) for path in (5, *outside)] == [400, 404, 404, 404, 404]
    assert (
        "README.md is not a notebook"
        in jupyter.call_api("aurora-lab/points", {"path": "README.md"})["message"]
    )

    started_file = learner.folder / "begun"
    learner.save_notebook({"answer-00-1": TOUCH_AND_HANG.format(str(started_file))})
    connection = http.client.HTTPConnection(jupyter.root.removeprefix("http://"))
    with closing(connection):
        connection.request("POST", f"/aurora-lab/points?token={jupyter.token}", json.dumps({"path": name}))
        eventually(started_file.exists, "the answer runs", seconds=300)
        jupyter.shut_down()
        eventually(lambda: not learner.leftovers(), "nothing is left", seconds=25)


@pytest.mark.browser
@pytest.mark.slow
def test_points_button_saves_notebook_shows_cards_and_cancels_on_close(
    learner: Learner, jupyter: JupyterLab, tmp_path: Path
) -> None:
    with open_browser_page(jupyter.url) as page:
        button = page.get_by_role("button", name="Points", exact=True)  # not the glossary term "endpoints"
        panel = page.locator(".aurora-lab-points")
        run_cell(page, find_code_cell(page, "version = ..."), VERSION_ANSWER)
        run_cell(page, find_code_cell(page, 'engine = "aurora-postgres"'), 'raise ValueError("<b>bold</b>")')
        button.click()
        expect(panel).to_contain_text("running in a new region")
        expect(page.locator(".jp-Notebook:focus-within")).to_have_count(1)
        expect(panel).to_contain_text("00_start_here.ipynb would get 1 of 6 points.", timeout=300_000)
        page.screenshot(path=tmp_path / "points.png")
        expect(panel).to_contain_text("00.1 Give an answer: 1 of 1 point")
        expect(panel).to_contain_text("ValueError: <b>bold</b>")

        page.get_by_role("link", name="lesson 01").first.click()
        expect(panel).to_have_count(0)
        page.get_by_role("tab", name="01_what_aurora_is").locator(".lm-TabBar-tabCloseIcon").click()

        started_file = learner.folder / "begun"
        run_cell(
            page,
            find_code_cell(page, "raise ValueError"),
            "if 'JPY_SESSION_NAME' not in __import__('os').environ: "
            + TOUCH_AND_HANG.format(str(started_file)).replace("\n", "; "),
        )
        button.click()
        eventually(started_file.exists, "the answer runs", seconds=300)
        page.get_by_role("tab", name="Points").locator(".lm-TabBar-tabCloseIcon").click()
        expect(panel).to_have_count(0)
        eventually(lambda: not learner.leftovers(), "nothing is left", seconds=25)
    assert not (learner.folder / "home" / "progress.txt").exists()


@pytest.mark.parametrize(
    ("solved", "title", "status"),
    [
        (5, "3 of 3 points (optional: 2 of 6)", Status.PASS),
        (3, "1 of 3 points (optional: 2 of 6)", Status.INFO),
    ],
)
def test_total_is_the_core_with_the_extras_beside_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, solved: int, title: str, status: Status
) -> None:
    monkeypatch.setattr(points_cards, "_grade_copy", lambda *_: make_results("01", solved))
    path = write_answered_notebook(tmp_path, "01", {"01.1": "answer = 1"})
    total = points_cards.grade_to_cards(path, PLACES, ())[-1]
    assert (total.title, total.status) == (f"{path.name} would get {title}.", status)
