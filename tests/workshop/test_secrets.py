"""Tests that the secrets which the manual has a teacher write reach no package, image, handout or commit."""

import shutil
import tarfile
import zipfile

import pytest

from aurora_lab.authoring.handout import write_handout
from aurora_lab.course.places import CoursePaths
from support import ROOT
from support.commands import run_command
from support.course.planted_secrets import MARKER, copy_with_secrets

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def clone(tmp_path_factory):
    return copy_with_secrets(tmp_path_factory.mktemp("clone"))


@pytest.mark.extended
@pytest.mark.skipif(shutil.which("uv") is None, reason="uv is not installed")
def test_wheel_and_sdist_have_no_secret(clone, tmp_path):
    for kind in ("--wheel", "--sdist"):
        run_command(["uv", "build", kind, "--out-dir", tmp_path, clone], check=True, timeout=200)
    with (
        zipfile.ZipFile(next(tmp_path.glob("*.whl"))) as wheel,
        tarfile.open(next(tmp_path.glob("*.gz"))) as sdist,
    ):
        contents = [*map(wheel.read, wheel.namelist()), *(sdist.extractfile(each).read() for each in sdist)]
    assert len(contents) > 1000
    assert not any(MARKER in content for content in contents)


def test_handout_has_no_secret(clone, tmp_path):
    write_handout(CoursePaths(clone), tmp_path / "handout")
    files = [path for path in (tmp_path / "handout").rglob("*") if path.is_file()]
    assert tmp_path / "handout/docker/workshop/Dockerfile" in files
    assert [path for path in files if MARKER in path.read_bytes()] == []


@pytest.mark.skipif(not (ROOT / ".git").exists(), reason="this copy has no git history")
def test_git_ignores_the_files_that_the_manual_names():
    names = [f"docker/workshop/{name}" for name in ("sign_in.py", "sign_in.py~", "secrets.yaml")]
    command = ["git", "-c", f"safe.directory={ROOT}", "check-ignore", *names]
    assert run_command(command, cwd=ROOT).stdout.split() == names
