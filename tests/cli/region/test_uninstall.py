"""Tests that `aurora-lab uninstall` removes what the lab has stored, and nothing else."""

import os
import shutil
import subprocess
from pathlib import Path
from unittest.mock import Mock

import pytest
from click.testing import CliRunner

from aurora_lab.cli.main import main
from aurora_lab.cli.region import uninstall as command
from aurora_lab.common.home import Home
from aurora_lab.course.real_aws.ledger import Deployment, ledger_dir
from aurora_lab.course.records.progress import FILE_HEADER
from aurora_lab.emulator.client import client
from aurora_lab.emulator.endpoints import hosts_file
from aurora_lab.emulator.runtime import package_cache
from support.fakes.script import patch_everywhere, patch_imports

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
    "cache/aurora-lab/templates.lock": "",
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
    patch_everywhere(monkeypatch, package_cache, cache_folder=lambda: tmp_path / "cache" / "aurora-lab")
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


def write(path, content=b"x"):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content)
    return path


def test_data_outside_the_home_and_finished_aws_records_are_removed_with_their_folders(machine, monkeypatch):
    monkeypatch.setattr(
        Home, "data_locations", [machine / name for name in ("home/data", "far/data", "system")]
    )
    for name in ("data", "data.2026-03-04-050607-2"):
        write(machine / "far" / name / "clusters" / CLUSTER / "base/1")
    record = write(ledger_dir() / "lesson-05-abc.json")
    patch_imports(monkeypatch, command, load_deployments=list)
    assert uninstall("--yes").exit_code == 0
    assert (list((machine / "far").iterdir()), record.exists()) == ([], False)


def test_files_that_the_region_writes_as_it_stops_are_removed_too(machine, monkeypatch):
    patch_everywhere(monkeypatch, client, stop_region=lambda home: write(home.folder / "region.stderr"))
    patch_imports(monkeypatch, command, stop_orphans=lambda home: write(home.folder / "region.notices"))
    result = uninstall("--yes")
    assert (result.exit_code, files(machine)) == (0, set(OWN_FILES))


def test_link_is_removed_but_not_its_target(machine):
    (link := machine / "home/data/clusters" / CLUSTER / "pg_wal").symlink_to(machine / "cache/uv")
    uninstall("--yes")
    assert (link.is_symlink(), files(machine)) == (False, set(OWN_FILES))


def test_run_that_fails_halfway_can_be_repeated(machine, monkeypatch):
    def unlink(path, **_):
        if path.name == "region.log":
            raise PermissionError(13, "Permission denied")
        os.unlink(path)  # noqa: PTH108 - this replaces Path.unlink

    with monkeypatch.context() as patch:
        patch.setattr(Path, "unlink", unlink)
        assert "region.log can't be removed (Permission denied)" in uninstall("--yes").output
    assert (uninstall("--yes").exit_code, files(machine)) == (0, set(OWN_FILES))


def test_size_counts_nested_files_and_a_hard_link_once_but_no_links_target(machine):
    cluster = machine / "home/data/clusters" / CLUSTER
    (cluster / "linked").hardlink_to(write(cluster / "base/1/table", os.urandom(3_000_000)))
    (cluster.parent / f"{CLUSTER}.new").symlink_to(write(machine / "films/big", os.urandom(2_000_000)).parent)
    assert f" 3 MB  {machine / 'home'}  (" in uninstall().output


@pytest.mark.parametrize(("count", "ending"), [(12, "10, 11"), (13, "10, 11, and 1 more")])
def test_twelve_kept_files_are_named(machine, count, ending):
    for number in range(count):
        write(machine / "cache/pytest-aurora" / f"{number:02}")
    assert f" 09, {ending}\n" in uninstall().output


def test_home_inside_the_cache_folder_is_not_listed_as_the_users(machine):
    home = write(machine / "cache/aurora-lab/homes/main/region.lock", b"").parent
    assert "didn't make them: data, notes.txt\n" in uninstall("--home", str(home)).output


@pytest.mark.parametrize(
    ("cleaned", "is_mentioned"),
    [(["hosts"], False), ([""], True), (hosts_file.MarkerError, False), (OSError, False)],
)
def test_entries_in_the_hosts_file_are_mentioned(machine, monkeypatch, cleaned, is_mentioned):
    monkeypatch.setattr(hosts_file, "HOSTS_PATH", write(machine / "hosts", b"hosts"))
    patch_everywhere(monkeypatch, hosts_file, remove_lab_block=Mock(side_effect=cleaned))
    output = uninstall().output
    assert ("hosts --remove" in output, "--yes" in output) == (is_mentioned, True)


def test_files_that_another_process_removes_meanwhile_are_no_error(machine, monkeypatch):
    def unlink_second(path, **options):
        unlink(path, missing_ok=True)
        unlink(path, **options)

    unlink = Path.unlink
    monkeypatch.setattr(Path, "unlink", unlink_second)
    assert (uninstall("--yes").exit_code, files(machine)) == (0, set(OWN_FILES))
