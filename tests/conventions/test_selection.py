"""Tests of which tests run: the three sets, lessons, folders and shards."""

import json
import os
import re
import shutil
import sys
from pathlib import Path

import pytest

from support import ROOT, TESTS_FOLDER
from support.commands import run_command

TEST_FILES = {
    "console/test_app.py": """
def test_quick(): pass
@pytest.mark.extended
def test_guarantee(): pass
@pytest.mark.slow
def test_long(): pass
@pytest.mark.containers
def test_container(): pass
@pytest.mark.containers
@pytest.mark.extended
def test_runtime(): pass
""",
    "grader/test_runs.py": """
pytestmark = pytest.mark.slow
def test_rest(): pass
@pytest.mark.extended
@pytest.mark.parametrize(
    "lesson", [pytest.param("00", marks=pytest.mark.essential), "20", pytest.param("21", marks=pytest.mark.slow)]
)
def test_solution(lesson): pass
@pytest.mark.extended
@pytest.mark.included_in("test_rest")
def test_part(): pass
""",
    "lessons/test_lesson_21.py": """
pytestmark = [
    pytest.mark.slow,
]
print("lesson 21 is imported")
def test_wrong(): pass
""",
}
DURATIONS = {"tests/console/test_app.py::test_long": 100, "tests/lessons/test_lesson_21.py::test_wrong": 40}
DEFAULT = {"quick", "solution[00]"}
CI = DEFAULT | {"guarantee", "runtime", "solution[20]", "part"}
ALL = CI - {"part"} | {"long", "container", "rest", "solution[21]", "wrong"}

pytestmark = pytest.mark.extended


@pytest.fixture
def project(tmp_path: Path) -> Path:
    """A project with our selection plugins and a few tests."""
    shutil.copytree(TESTS_FOLDER / "support/plugins", tmp_path / "tests/support/plugins")
    shutil.copy(TESTS_FOLDER / "support/__init__.py", tmp_path / "tests/support")
    files = {f"tests/{name}": f"import pytest{source}" for name, source in TEST_FILES.items()}
    files["tests/durations.json"] = json.dumps(DURATIONS)
    files["pytest.ini"] = (
        "[pytest]\npythonpath = tests\nmarkers =\n slow\n extended\n essential\n containers\n included_in\n"
    )
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    return tmp_path


def run_pytest(folder: Path, *options: str) -> str:
    plugins = ("-p", "support.plugins.scheduling", "-p", "support.plugins.selection", "-p", "xdist.plugin")
    environment = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
    result = run_command(
        [sys.executable, "-m", "pytest", *plugins, "-rp", *options],
        cwd=folder,
        env={**environment, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"},
    )
    return result.stdout + result.stderr


def selected(folder: Path, *options: str) -> set[str]:
    lines = run_pytest(folder, *options).splitlines()
    return {line.rpartition("::test_")[2] for line in lines if line.startswith("PASSED")}


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ("", DEFAULT),
        ("tests", DEFAULT),
        ("--ci", CI),
        ("--all", ALL),
        ("--all --last-failed", ALL | CI),
        ("--lesson 21", {"solution[21]", "wrong"}),
        ("tests/grader", {"rest", "solution[00]", "solution[20]", "solution[21]"}),
        ("tests/grader --ci", {"solution[00]", "solution[20]", "part"}),
        ("tests/grader --essential", {"solution[00]"}),
        ("tests/lessons/test_lesson_21.py", {"wrong"}),
    ],
)
def test_nearest_mark_decides_the_set(project: Path, options: str, expected: set[str]) -> None:
    assert selected(project, *options.split()) == expected


@pytest.mark.parametrize(("option", "is_imported"), [("--ci", False), ("--all", True)])
def test_file_of_a_later_set_is_not_imported(project: Path, option: str, is_imported: bool) -> None:
    assert ("lesson 21 is imported" in run_pytest(project, "-s", option)) == is_imported


def test_shards_together_have_every_test_once_and_balance_durations(project: Path) -> None:
    shards = [selected(project, "--all", f"--shard={number}/2") for number in (1, 2)]
    assert shards == [{"long"}, ALL - {"long"}]


@pytest.mark.parametrize("file", ["test_app.py", "conftest.py"])
def test_long_test_stays_with_a_file_that_shares_a_fixture(project: Path, file: str) -> None:
    with (project / "tests/console" / file).open("a") as source:
        source.write('import pytest\n@pytest.fixture(scope="module")\ndef cluster(): pass\n')
    assert selected(project, "--all", "--shard=1/2") == {"quick", "guarantee", "long", "container", "runtime"}


def test_invalid_shard_is_refused_with_an_example(project: Path) -> None:
    assert "as in 2/4 for the second of four, not '5/4'" in run_pytest(project, "--shard=5/4")


def test_store_durations_updates_only_the_tests_that_ran(project: Path) -> None:
    run_pytest(project, "--store-durations", "tests/console/test_app.py")
    stored = json.loads((project / "tests/durations.json").read_text())
    assert 0 < stored.pop("tests/console/test_app.py") < 1
    assert stored == {"tests/lessons/test_lesson_21.py::test_wrong": 40}


def test_solutions_have_durations_although_a_whole_run_leaves_them_out() -> None:
    """Without them, CI gives all lessons to one worker, and starts them last."""
    recorded = (TESTS_FOLDER / "durations.json").read_text(encoding="utf-8")
    solved, tried = (
        set(re.findall(rf"test_lessons\.py::{name}\w+\[(\d\d)\]", recorded))
        for name in ("test_solution_passes", "test_wrong_answers")
    )
    assert solved >= tried > set()


def test_each_guarantee_has_its_test_in_ci() -> None:
    page = (ROOT / "docs/contributing/tests.md").read_text(encoding="utf-8")
    rows = re.findall(r"\| `(\S+\.py)` \| `(test_\w+)` \|", page)
    listed = {f"tests/{file}::{name}" for file, name in rows}
    options = ("--ci", "--collect-only", "--quiet", "-n", "0")
    result = run_command([sys.executable, "-m", "pytest", *options, *sorted(listed)], cwd=ROOT, timeout=280)
    collected = {line.partition("[")[0] for line in result.stdout.splitlines()}
    assert len(listed) > 20
    assert listed - collected == set(), result.stderr


@pytest.mark.parametrize(
    ("second_try", "status", "flaky"), [(0, 0, "tests/test_a.py::test_b[c d]"), (1, 1, "")]
)
def test_ci_names_a_test_that_passes_only_at_its_second_try(
    second_try: int, status: int, flaky: str, tmp_path: Path
) -> None:
    script = (ROOT / ".ci/run").read_text(encoding="utf-8")
    function = script[script.index("tests() {") : script.index("\n}\n", script.index("tests() {")) + 3]
    fake = f'[ $# = 0 ] || return {second_try}; echo "FAILED tests/test_a.py::test_b[c d]"; return 1'
    program = (
        f"say() {{ :; }}; fake() {{ {fake}; }}\n{function}\n"
        'flaky=list; : >list; tests fake >/dev/null; echo "$? $(cat list)"'
    )
    assert run_command(["bash", "-c", program], cwd=tmp_path).stdout == f"{status} {flaky}\n"
