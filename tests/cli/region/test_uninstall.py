"""Tests that `aurora-lab uninstall` removes what the lab has stored, and nothing else."""

import shutil
import subprocess

import pytest
from click.testing import CliRunner

from aurora_lab.cli.main import main
from aurora_lab.course.real_aws.ledger import Deployment
from aurora_lab.course.records.progress import FILE_HEADER
from aurora_lab.emulator.runtime import package_cache

CLUSTER = "cluster-" + "a" * 26
LAB_FILES = {
    "home/region.lock": "",
    "home/region.log": "x",
    "home/progress.txt": FILE_HEADER,
    "home/course/lesson-00.json": "{}",
    f"home/data/clusters/{CLUSTER}/PG_VERSION": "x",
    f"home/data/regions/eu-west-1/s3/backups/{CLUSTER}/base": "x",
    "home.2026-03-04-050607/region.lock": "",
    "home.2026-03-04-050607/region.sqlite3": "x",
    "cache/aurora-lab/packages/postgresql-17.10-abcdef/bin/postgres": "x",
    "cache/pytest-aurora/0123456789ab/ready": "x",
}
OWN_FILES = (
    "home/thesis.txt",
    "home/region.csv",
    "home/notices.txt",
    "home/guests",
    "home/cli.log",
    "home/certificates/diploma.pdf",
    "home/course/my-notes.md",
    "home/data/customers.csv",
    "home/data/clusters/k-means/result.csv",
    f"home/data/clusters/{CLUSTER}/saved-here.ipynb",
    "home/data/s3/backups/monday/dump.sql",
    "home/data/template/letter.odt",
    "home/jupyter/data/iris.csv",
    "home/regions/europe/sales.csv",
    "home/terraform/main.tf",
    "home.backup/region.sqlite3",
    "home.2026-03-04-050607/data/customers.csv",
    "home.2026-03-04-050608/region.sqlite3",
    "cache/aurora-lab/data/of-another-home",
    "cache/aurora-lab/notes.txt",
    "cache/uv/aws",
    "work/00_start_here.ipynb",
)


@pytest.fixture
def machine(tmp_path, monkeypatch):
    for name, text in (LAB_FILES | dict.fromkeys(OWN_FILES, "mine")).items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    (tmp_path / "home" / "programs").symlink_to(tmp_path / "cache" / "uv")
    # Root's cache folder is fixed, and other tests need it.
    monkeypatch.setattr(package_cache, "cache_folder", lambda: tmp_path / "cache" / "aurora-lab")
    folders = {"AURORA_LAB_HOME": "home", "AURORA_LAB_WORKSPACE": "work", "XDG_CACHE_HOME": "cache"}
    for variable, name in (folders | {"XDG_STATE_HOME": "state", "HOME": "user"}).items():
        monkeypatch.setenv(variable, str(tmp_path / name))
    return tmp_path


def uninstall(*options):
    return CliRunner().invoke(main, ["uninstall", *options])


def files(folder):
    return {str(path.relative_to(folder)) for path in folder.rglob("*") if path.is_file()}


def test_without_confirmation_it_only_lists(machine):
    result = uninstall()
    assert result.exit_code == 1
    for name in ("home", "home.2026-03-04-050607", "cache/aurora-lab", "cache/pytest-aurora"):
        assert f" MB  {machine / name}  (" in result.output
    assert f"notebooks in {machine / 'work'} are kept" in result.output
    assert "didn't make them: certificates/diploma.pdf, cli.log, course/my-notes.md," in result.output
    assert files(machine) == {*LAB_FILES, *OWN_FILES}


def test_only_the_labs_files_are_removed_and_a_second_run_finds_nothing(machine):
    result = uninstall("--yes")
    assert result.exit_code == 0, result.output
    assert files(machine) == set(OWN_FILES)
    assert "nothing to remove" in uninstall().output


def test_folder_that_was_never_a_home_is_left_alone(machine):
    names = {"progress.txt", "region.log", "region.json", "region.sqlite3", "aws-config"}
    for name in names:
        (machine / "work" / name).write_text("mine")
    assert uninstall("--yes", "--home", str(machine / "work")).exit_code == 0
    assert files(machine / "work") == {*names, "00_start_here.ipynb"}


@pytest.mark.usefixtures("machine")
def test_record_of_resources_that_aws_may_bill_is_kept():
    deployment = Deployment("05", "111122223333", "work", "us-west-2", "ann")
    deployment.save()
    assert "aurora-lab aws teardown 05" in uninstall("--yes").output
    assert deployment.file.exists()


def test_nothing_is_removed_while_a_downloaded_program_runs(machine):
    program = shutil.copy(
        shutil.which("bash"), machine / "cache/aurora-lab/packages/postgresql-17.10-abcdef/bin/psql"
    )
    with subprocess.Popen([program, "-c", "read"], stdin=subprocess.PIPE) as process:
        assert f"Process {process.pid} is still running" in uninstall("--yes").output
    assert files(machine) >= set(LAB_FILES)
