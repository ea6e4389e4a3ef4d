"""Tests how the grader starts pytest, reads its report and stops it, with a fake process."""

import json
import os
import signal
import subprocess
import sys
from dataclasses import asdict, replace
from importlib.util import find_spec
from pathlib import Path

import pytest

from aurora_lab.grader import batch, grade
from aurora_lab.grader.forked import GRADER_MODULES, SharedResources
from aurora_lab.grader.grade import GradeError, GradeOptions, GradeTimeoutError, grade_batch
from support.fakes.clock import FakeClock
from support.fakes.script import patch_imports
from support.grader.graded_class import make_results

RESULT = replace(make_results("00", 1)[0], cells=("the answer cell: it failed",), core=("00.1",))
OPTIONS = GradeOptions(runtime="embedded", timeout_seconds=60, shared=SharedResources(Path("templates")))


class FakePytest:
    """Reports one result for each notebook. It crashes or hangs at a notebook whose text says so."""

    def __init__(self, patch: pytest.MonkeyPatch) -> None:
        self.pid = 4711
        self.clock = FakeClock(patch)
        self.runs: list[list[str]] = []
        self.destroyed: list[str] = []
        self.on_wait = lambda: None
        patch_imports(patch, grade, subprocess, Popen=self._start)
        patch_imports(patch, batch, select_level=str)
        patch_imports(
            patch, grade, destroy_temporary_region=lambda home: self.destroyed.append(home.folder.parent.name)
        )

    def _start(self, command: list[str], **options) -> FakePytest:
        self.command, self.options, self.code = command, options, 0
        copies = [Path(argument) for argument in command if argument.endswith(".ipynb")]
        self.runs.append([copy.read_text() for copy in copies])
        report = {"sandbox": "(user) apart", "results": [], "planned": dict.fromkeys(map(str, copies), 1)}
        os.write(options["stdout"], b"session starts\n\xff\nE   os.DiskError: it is full\n1 error\n\n")
        for copy, text in zip(copies, self.runs[-1], strict=True):
            if text.endswith("hang"):
                self.code = None
                report["time_factor"] = 4 if text == "long hang" else 1
                (options["cwd"] / "aurora-lab-run" / "home").mkdir(parents=True)
            elif text == "crash":
                break
            else:
                exercise = "" if text == "unknown lesson" else RESULT.exercise
                report["results"].append(
                    asdict(replace(RESULT, notebook=str(copy), seen=text, exercise=exercise))
                )
            (options["cwd"] / "report.json").write_text(json.dumps(report))
        return self

    def wait(self, seconds: float) -> int:
        self.on_wait()
        if self.code is None:
            self.clock.sleep(seconds)
            raise subprocess.TimeoutExpired("pytest", seconds)
        return self.code

    def kill(self) -> None:
        self.code = -signal.SIGKILL


@pytest.fixture
def process(monkeypatch) -> FakePytest:
    return FakePytest(monkeypatch)


def write_notebooks(folder: Path, *texts: str) -> list[Path]:
    paths = [folder / f"Ann's no. {number}.ipynb" for number in range(len(texts))]
    for path, text in zip(paths, texts, strict=True):
        path.write_text(text)
    return paths


def test_results_are_returned_by_notebook_and_only_if_they_are_complete(process, tmp_path):
    graded = grade_batch(write_notebooks(tmp_path, "first", "second", "crash"), OPTIONS)
    copies = [str(process.options["cwd"] / str(number) / f"Ann_s_no._{number}.ipynb") for number in (0, 1)]
    assert graded.results == (
        [replace(RESULT, notebook=copies[0], seen="first")],
        [replace(RESULT, notebook=copies[1], seen="second")],
        [],
    )
    assert (graded.sandbox, graded.output.split("\n")[:2]) == ("(user) apart", ["session starts", "\ufffd"])
    assert not process.options["cwd"].exists()


def test_pytest_ignores_the_settings_and_plugins_of_the_graders_user(process, tmp_path, monkeypatch):
    monkeypatch.setenv("PYTEST_ADDOPTS", "--exitfirst")
    missing_server = SharedResources(None, tmp_path / "no server")
    grade_batch(write_notebooks(tmp_path, "first"), replace(OPTIONS, shared=missing_server))
    folder, environment = process.options["cwd"], process.options["env"]
    assert {name: value for name, value in environment.items() if name.startswith(("PYTEST_", "TMPDIR"))} == {
        "TMPDIR": str(folder),
        "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
        "PYTEST_PLUGINS": "aurora_lab.course.formats.light_schema,nbval.plugin,aurora_lab.grader.plugin",
    }
    command = " ".join(process.command)
    assert command.startswith(sys.executable)
    for options in (
        "-m pytest",
        *(f"-p no:{plugin}" for plugin in ("unraisableexception", "cacheprovider", "logging")),
        f"-c {os.devnull} --rootdir={folder} --confcutdir={folder}",
        f"--grade-report={folder}/report.json",
    ):
        assert f" {options} " in command
    assert (process.options["stdin"], process.options["stderr"]) == (subprocess.DEVNULL, subprocess.STDOUT)


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        (
            GradeOptions(),
            {"grade_runtime": "auto", "grade_scale": 100, "grade_sandbox": "auto", "grade_lesson": ""}
            | {"grade_until": "", "grade_memory": 2048, "grade_templates": None, "grade_forkserver": None}
            | {
                "grade_patience": 1,
                "prove": False,
                "grade_probed": False,
                "no_wrong_answers": False,
                "grade_without_solutions": False,
            },
        ),
        (
            GradeOptions("05", "embedded", 2.5, "user", 7, 300, "05.2", 1, 1.5, True, False, False),
            {"grade_runtime": "embedded", "grade_scale": 2.5, "grade_sandbox": "user", "grade_lesson": "05"}
            | {"grade_until": "05.2", "grade_memory": 300, "nbval_cell_timeout": 7, "grade_patience": 1.5}
            | {"prove": True, "no_wrong_answers": True, "grade_without_solutions": True},
        ),
        (
            GradeOptions(prove=True, shared=SharedResources(Path("t"), Path("s"))),
            {"no_wrong_answers": False, "grade_templates": Path("t"), "grade_forkserver": Path("s")},
        ),
        (GradeOptions(try_wrong_answers=False), {"no_wrong_answers": False, "grade": True}),
        (GradeOptions(is_probed=True), {"grade_probed": True}),
    ],
)
def test_pytest_understands_every_option(pytestconfig, options, expected):
    parsed, unknown = pytestconfig._parser.parse_known_and_unknown_args(options.pytest_arguments())
    assert ({name: getattr(parsed, name) for name in expected}, unknown) == (expected, [])


@pytest.mark.parametrize(("text", "factor", "minutes"), [("hang", 1, 1), ("hang", 2, 2), ("long hang", 1, 4)])
def test_pytest_that_hangs_is_killed_with_its_regions(process, tmp_path, text, factor, minutes):
    with pytest.raises(GradeTimeoutError, match=f"after {minutes} minutes. Output so far:\nsession starts"):
        grade_batch(write_notebooks(tmp_path, text), replace(OPTIONS, timeout_factor=factor))
    assert process.clock.now == pytest.approx(60 * minutes, abs=1)
    assert (process.code, process.destroyed) == (-signal.SIGKILL, ["aurora-lab-run"])


@pytest.mark.usefixtures("process")
def test_run_without_a_report_names_its_notebooks_and_shows_pytests_output(tmp_path):
    with pytest.raises(
        GradeError, match=r"^Ann's no. 0.ipynb, Ann's no. 1.ipynb could not be graded:\nsession"
    ):
        grade_batch(write_notebooks(tmp_path, "crash", "second"), OPTIONS)


def test_interrupted_pytest_gets_sigint_and_is_killed_if_it_stays(process, tmp_path, monkeypatch):
    signals = []

    def send_signal(pid: int, number: int) -> None:
        signals.append((pid, number))
        raise ProcessLookupError

    patch_imports(monkeypatch, grade, os, kill=send_signal)
    monkeypatch.setattr(grade, "STOP_TIMEOUT_SECONDS", 0)
    monkeypatch.setattr(grade, "_running_processes", set())
    process.on_wait = grade.interrupt_all_grading
    graded = grade_batch(write_notebooks(tmp_path, "first", "hang"), OPTIONS)
    grade.interrupt_all_grading()
    assert ([len(results) for results in graded.results], signals) == ([1, 0], [(4711, signal.SIGINT)])


@pytest.mark.parametrize(
    ("texts", "runs"),
    [
        (["crash", "b"], [["crash", "b"], ["crash"], ["b"]]),
        (["a", "crash", "b"], [["a", "crash", "b"], ["crash"], ["b"]]),
    ],
)
def test_crash_costs_only_the_notebook_that_caused_it(process, tmp_path, texts, runs):
    paths = write_notebooks(tmp_path, *texts)
    graded = batch.grade_notebooks(paths, OPTIONS, 1)
    assert process.runs == runs
    assert [(item.name, item.sandbox, item.points, item.trouble) for item in graded] == [
        (str(path), "", 0, f"{path.name} could not be graded: it is full")
        if text == "crash"
        else (str(path), "(user) apart", 1, "")
        for path, text in zip(paths, texts, strict=True)
    ]


def test_one_process_grades_at_most_ten_notebooks(process, tmp_path):
    batch.grade_notebooks(write_notebooks(tmp_path, *"abcdefghijk"), OPTIONS, 1)
    assert process.runs == [list("abcdefghij"), ["k"]]


@pytest.mark.usefixtures("process")
def test_notebook_of_an_unknown_lesson_is_not_graded(tmp_path):
    (path,) = write_notebooks(tmp_path, "unknown lesson")
    (item,) = batch.grade_notebooks([path], OPTIONS, 1)
    assert (item.name, item.sandbox, item.results, item.trouble) == (
        str(path),
        "(user) apart",
        (),
        "unknown lesson",
    )


def test_every_module_that_the_fork_server_preloads_exists():
    """Without one, the server doesn't start, and each notebook is silently graded in a slower process."""
    assert [name for name in GRADER_MODULES if not find_spec(name)] == []
