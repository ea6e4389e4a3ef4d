"""`aurora-lab points` and its button: a learner is told what a grader would say, and nothing of theirs is touched."""

from __future__ import annotations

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

from aurora_lab.cli.authoring.handout import write_handout
from aurora_lab.cli.main import main
from aurora_lab.course import notebooks
from aurora_lab.course.lesson_source import strip_solution_markers
from aurora_lab.course.own_words import derive_learner_key, derive_numbered_key, write_lesson_variant
from aurora_lab.course.places import COURSE_ENV_VAR, CoursePaths, find_places
from aurora_lab.course.plaintext import notebook_to_text
from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.home import Home
from aurora_lab.emulator.runtime.processes import is_alive
from support import marks
from support.commands import run_command
from support.course.browser import find_code_cell, open_browser_page, run_cell
from support.course.jupyterlab import JupyterLab, learner_environment, start_jupyterlab
from support.temp_folders import temporary_server_folder
from support.waiting import eventually

pytestmark = pytest.mark.timeout(600)

PLACES = find_places()
POINTS = [sys.executable, "-m", "aurora_lab.cli", "points"]
SOLVED = {
    item.id: strip_solution_markers(item.source)
    for item in notebooks.read(PLACES.source_path("00").with_suffix(".ipynb")).cells
}
VERSION = 'version = found["DBEngineVersions"][0]["EngineVersion"]'
WHO = "psql -h $WRITER -Atc 'select aurora_db_instance_identifier()'"
FOR_GOOD = "import pathlib, time\npathlib.Path({!r}).touch()\ntime.sleep(600)"


@dataclass
class Learner:
    folder: Path

    @property
    def environment(self) -> dict[str, str]:
        own = {"AURORA_LAB_HOME": "home", "AURORA_LAB_WORKSPACE": "notebooks", "TMPDIR": "tmp"}
        return {**os.environ, **{name: str(self.folder / place) for name, place in own.items()}}

    def saves(
        self, changed: Mapping[str, str], below: Mapping[str, Sequence[str]] = {}, lesson: Path | None = None
    ) -> Path:
        """A lesson with other code in some cells, and with new cells below some, by their ids."""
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

    def asks(self, *words: str, **more: str) -> subprocess.CompletedProcess[str]:
        return run_command([*POINTS, *words], env=self.environment | more, cwd=self.folder, timeout=None)

    def cards(self, *words: str, **more: str) -> dict[str, str]:
        """What each card says, on one line, by its first word."""
        done = self.asks(*words, **more)
        assert done.returncode == 0, done.stderr
        cards = [card.split() for card in re.split(r"\n(?=\S)", done.stdout)]
        return {card[1]: " ".join(card) for card in cards}

    def left(self) -> list[str]:
        """The folders and the programs of gradings."""
        temporary = self.folder / "tmp"
        found = [path.name for path in temporary.glob("aurora-lab-*")]
        for process in psutil.process_iter(["cmdline", "environ"]):
            words = [*(process.info["cmdline"] or ()), *(process.info["environ"] or {}).values()]
            if any(f"{temporary}/aurora-lab-" in word for word in words) and is_alive(process):
                found.append(str(process.info["cmdline"]))
        return found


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


def id_of(words: str) -> str:
    return next(item.id for item in notebooks.read(PLACES.notebook_path("00")).cells if words in item.source)


@pytest.mark.user
@marks.slow("aurora_lab/cli/learning/points", "aurora_lab/grader/")
def test_what_was_green_earns_its_point_wherever_it_stands(learner: Learner) -> None:
    """In a handout, which has no solutions."""
    write_handout(PLACES, learner.folder / "course")
    first = id_of("import boto3")
    learner.saves(
        {
            first: f"{SOLVED[first]}\nimport subprocess",
            "answer-00-1": "version = any_of(found)",
            "answer-00-3": "rds.create_db_instance()",
            "answer-00-5": f"who = subprocess.getoutput({WHO!r})",
        },
        {
            "check-00-1": ['version = "17"  # what would the card say?'],
            "check-00-2": [SOLVED["answer-00-2"]],
            id_of("## 4 · Write something"): [SOLVED["answer-00-3"], 'lab.check("00.3")'],
            "answer-00-4": ["lab.map()", SOLVED["answer-00-4"]],
            id_of("## One more question"): [
                'def any_of(found):\n    return found["DBEngineVersions"][0]["EngineVersion"]',
                SOLVED["answer-00-6"],
            ],
        },
    )
    cards = learner.cards("0", **{COURSE_ENV_VAR: str(learner.folder / "course")})
    assert cards["00_start_here.ipynb"] == "✓ 00_start_here.ipynb would get 6 of 6 points.", cards
    assert cards["00.2"] == "✓ 00.2 Fix it: 1 of 1 point"
    assert not (learner.folder / "home").exists()
    assert learner.left() == []


@marks.grading
def test_what_is_green_only_at_home_is_told_why(learner: Learner) -> None:
    progress = learner.folder / "home" / "progress.txt"
    progress.parent.mkdir()
    solved = "".join(f"00.{number} passed 2026-03-04T05:06:07.000Z\n" for number in (1, 2))
    progress.write_text(solved)
    given = id_of("print(rds.meta.endpoint_url)")
    mine = (
        'mine = rds.describe_orderable_db_instance_options(Engine="aurora-postgresql"); print(open("notes"))'
    )
    learner.saves(
        {given: f"{SOLVED[given]}\nif True:\n    {mine}", "answer-00-1": "version = mine"}
        | {"answer-00-3": SOLVED["answer-00-3"]}
    )
    cards = learner.cards()
    for words in ("0 of 1 point", "name 'mine' is not defined", "It passed in your own region"):
        assert words in cards["00.1"]
    assert "changed the lesson's cell that begins with `print(rds.meta.endpoint_url)`" in cards["00.1"]
    assert "no answer in the notebook" in cards["00.2"]
    assert "Did you solve it in a terminal?" in cards["00.2"]
    assert "follows from 00.1" in cards["00.3"]
    assert "your own region" not in cards["00.3"]
    assert cards["00.4"] == "○ 00.4 Leave a note: no answer in the notebook"
    assert "would get 0 of 6 points" in cards["00_start_here.ipynb"]
    assert "you may get more" in cards["00_start_here.ipynb"]
    assert (progress.read_text(), list(progress.parent.iterdir())) == (solved, [progress])


@marks.grading
def test_a_text_that_was_saved_after_the_notebook_is_what_is_tried(learner: Learner) -> None:
    path = learner.saves({})
    untouched = learner.asks()
    assert (untouched.stderr, untouched.stdout.count("no answer in the notebook")) == ("", 6)
    written = notebook_to_text(notebooks.read(path), "00").replace("version = ...", VERSION)
    path.with_suffix(".py").write_text(written, encoding="utf-8")
    assert "would get 1 of 6 points" in learner.cards("00")["00_start_here.py"]


@pytest.mark.ci("points in a course of one's own", unless="aurora_lab/cli/learning/points")
@pytest.mark.parametrize("course", ["own", "original"])
def test_a_lesson_with_words_of_ones_own_is_tried_with_them(learner: Learner, course: str) -> None:
    own = CoursePaths(learner.folder / "own")
    write_lesson_variant(PLACES, "05", derive_numbered_key(derive_learner_key("autumn", "ann"), 3), own)
    (name,) = set(re.findall(r'CLUSTER = "(\w+)"', (own.checks / "lesson_05" / "common.py").read_text()))
    assert name != "library"
    answer = f"""rds.create_db_cluster(DBClusterIdentifier="{name}", Engine="aurora-postgresql", DatabaseName="{name}",
    MasterUsername=os.environ["PGUSER"], MasterUserPassword=os.environ["PGPASSWORD"])
rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier="{name}")"""
    path = learner.saves({"answer-05-1": answer}, lesson=own.notebook_path("05"))
    cards = learner.cards(str(path), **{COURSE_ENV_VAR: str((own if course == "own" else PLACES).root)})
    assert "".join(card[0] for card in cards.values()) == f"✓{'○' * (len(cards) - 2)}•", cards


@pytest.mark.parametrize(
    ("words", "says"),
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
def test_what_cannot_be_tried_is_one_sentence(
    learner: Learner, words: list[str], says: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    (learner.folder / "cut.ipynb").write_text('{"cells": [')
    (learner.folder / "new.ipynb").write_text(notebooks.dumps(notebooks.new_notebook()))
    monkeypatch.chdir(learner.folder)
    done = CliRunner().invoke(main, ["points", *words], env=learner.environment, catch_exceptions=False)
    assert (done.exit_code, done.stdout, done.stderr.count("\n")) == (1, "", 1)
    assert says in done.stderr


@pytest.mark.user
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
@marks.slow("aurora_lab/cli/learning/points", "aurora_lab/grader/")
def test_interrupted_it_leaves_nothing(learner: Learner, number: signal.Signals) -> None:
    begun = learner.folder / "begun"
    learner.saves({"answer-00-2": SOLVED["answer-00-2"], "answer-00-3": FOR_GOOD.format(str(begun))})
    with subprocess.Popen(
        POINTS,
        env=learner.environment,
        stderr=subprocess.PIPE,
        text=True,
        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),  # noqa: PLW1509 - as in a terminal
    ) as command:
        eventually(begun.exists, "the answer runs", seconds=300)
        assert learner.left()
        command.send_signal(number)
        _, said = command.communicate()
    assert (command.returncode, "Traceback" in said) == (128 + number, False)
    eventually(lambda: not learner.left(), "nothing is left")


@pytest.fixture
def jupyter(learner: Learner) -> Iterator[JupyterLab]:
    places = ("AURORA_LAB_HOME", "AURORA_LAB_WORKSPACE", "TMPDIR")
    own = {**learner_environment(learner.folder), **{name: learner.environment[name] for name in places}}
    with start_jupyterlab(learner.folder, own, "00") as lab:
        yield lab


@marks.slow("aurora_lab/cli/learning/points", "aurora_lab/grader/")
def test_the_button_needs_jupyters_login_and_ends_with_it(learner: Learner, jupyter: JupyterLab) -> None:
    def refusal(path: object, token: str | None = None) -> int:
        with pytest.raises(urllib.error.HTTPError) as caught:
            jupyter.call_api("aurora-lab/points", {"path": path}, token)
        caught.value.close()
        return caught.value.code

    name = PLACES.notebook_path("00").name
    assert [refusal(name, token) for token in ("", "another")] == [403, 403]
    outside = [str(PLACES.notebook_path("00")), "../stderr", "none.ipynb", "\0"]
    assert [refusal(path) for path in (5, *outside)] == [400, 404, 404, 404, 404]
    assert (
        "README.md is not a notebook"
        in jupyter.call_api("aurora-lab/points", {"path": "README.md"})["message"]
    )

    begun = learner.folder / "begun"
    learner.saves({"answer-00-1": FOR_GOOD.format(str(begun))})
    asking = http.client.HTTPConnection(jupyter.root.removeprefix("http://"))
    with closing(asking):
        asking.request("POST", f"/aurora-lab/points?token={jupyter.token}", json.dumps({"path": name}))
        eventually(begun.exists, "the answer runs", seconds=300)
        jupyter.shut_down()
        eventually(lambda: not learner.left(), "nothing is left", seconds=25)


@pytest.mark.browser
@pytest.mark.ci("the Points button", unless="aurora_lab/cli/learning/")
def test_the_button_saves_the_notebook_and_shows_the_cards(
    learner: Learner, jupyter: JupyterLab, tmp_path: Path
) -> None:
    with open_browser_page(jupyter.url) as page:
        button, side = page.get_by_role("button", name="Points"), page.locator(".aurora-lab-points")
        run_cell(page, find_code_cell(page, "version = ..."), VERSION)
        run_cell(page, find_code_cell(page, 'os.environ["ENGINE"]'), 'raise ValueError("<b>bold</b>")')
        button.click()
        expect(side).to_contain_text("running in a new region")
        expect(side).to_contain_text("00_start_here.ipynb would get 1 of 6 points.", timeout=300_000)
        page.screenshot(path=tmp_path / "points.png")
        expect(side).to_contain_text("00.1 Give an answer: 1 of 1 point")
        expect(side).to_contain_text("ValueError: <b>bold</b>")

        begun = learner.folder / "begun"
        run_cell(
            page,
            find_code_cell(page, "raise ValueError"),
            "if 'JPY_SESSION_NAME' not in __import__('os').environ: "
            + FOR_GOOD.format(str(begun)).replace("\n", "; "),
        )
        button.click()
        eventually(begun.exists, "the answer runs", seconds=300)
        page.get_by_role("tab", name="Points").locator(".lm-TabBar-tabCloseIcon").click()
        expect(side).to_have_count(0)
        eventually(lambda: not learner.left(), "nothing is left", seconds=25)
    assert not (learner.folder / "home" / "progress.txt").exists()
