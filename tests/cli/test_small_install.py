"""Tests what the command line offers and advises in the small install."""

import json
from importlib.metadata import distribution
from types import SimpleNamespace

import pytest

from aurora_lab.cli import context, small_install
from aurora_lab.course.places import CourseError
from support import marks
from support.fakes.script import patch_everywhere

pytestmark = marks.isolated_cli


@pytest.fixture(autouse=True)
def files(monkeypatch, tmp_path):
    """The metadata files of the small install, which this process then seems to be."""
    files = {}
    monkeypatch.setattr(
        small_install, "__file__", str(tmp_path / "aurora_lab_region/aurora_lab/cli/module.py")
    )
    distributions = {"aurora-lab-region": SimpleNamespace(read_text=files.get)}
    monkeypatch.setattr(
        "aurora_lab.cli.small_install.distribution",
        lambda name: distributions.get(name) or distribution(name),
    )
    return files


@pytest.mark.parametrize(
    ("origin", "requirement"),
    [
        (None, "PATH_TO_CLONE"),
        ({"url": "file:///wheel.whl", "archive_info": {}}, "PATH_TO_CLONE"),
        ({"url": "file:///lab", "vcs_info": {}}, "git+file:///lab"),
        ({"url": "file:///lab", "vcs_info": {"requested_revision": "v1"}}, "git+file:///lab@v1"),
        ({"url": "file:///my%20lab/packages/region", "dir_info": {}}, "'/my lab'"),
    ],
)
def test_course_command_advises_installing_from_the_same_source(run_cli, files, origin, requirement):
    files["direct_url.json"] = origin and json.dumps(origin)
    result = run_cli("progress")
    assert result.exit_code == 1
    assert result.stderr.endswith(f"leaves out. To add it: pip install {requirement}\n")


def test_help_lists_only_commands_that_need_no_course(run_cli):
    output = run_cli("--help").stdout
    listed = {line.split()[0] for line in output.splitlines() if line.startswith("  ")}
    assert small_install.HELP in output
    assert {"start", "drill", "doctor"} <= listed
    names = "open watch progress points review shift class checkpoint serve build notes kit handout aws grade bench"
    assert listed.isdisjoint(names.split())


@pytest.mark.parametrize("error", [CourseError("no lessons"), ModuleNotFoundError("nbformat")])
def test_feature_that_lacks_the_course_gets_the_same_advice(run_cli, monkeypatch, error):
    def fail():
        raise error

    patch_everywhere(monkeypatch, context, get_home=fail)
    assert "This needs the course" in run_cli("stop").stderr
