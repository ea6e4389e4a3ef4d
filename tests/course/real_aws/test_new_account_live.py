"""Runs the real-AWS cells and `aurora-lab aws` on a relay that behaves like a new account, signed in by `aws login`."""

import platform
import re
import shlex
import socket
import time
from types import SimpleNamespace

import pytest
from click.testing import CliRunner

from aurora_lab.cli.main import main
from aurora_lab.course.formats.lesson_source import REAL_AWS
from aurora_lab.course.real_aws.api import RealAws
from aurora_lab.course.real_aws.cell_magic import RealAwsMagic
from aurora_lab.course.real_aws.errors import RealAwsError
from aurora_lab.course.real_aws.ledger import load_deployments
from aurora_lab.course.real_aws.plan import magic_arguments
from aurora_lab.course.real_aws.session import open_aws_session, open_lab_session
from support.api.new_account import ALLOWED_REGION, PROFILE, open_new_account, redirect_botocore
from support.course.aws_environment import fake_gethostbyname, patch_plain_shell
from support.course.lesson_sources import load_source, real_aws_lessons
from support.live.region import start_local_region

pytestmark = pytest.mark.slow

TEARDOWN = f"aurora-lab aws teardown 05 --profile {PROFILE}"


@pytest.fixture(scope="module")
def region():
    with start_local_region() as local_region:
        yield local_region


@pytest.fixture
def account(region, no_network, monkeypatch, tmp_path):  # noqa: ARG001 - it comes before any request
    patch_plain_shell(monkeypatch, tmp_path)
    real_sleep = time.sleep
    monkeypatch.setattr(time, "sleep", lambda seconds: real_sleep(min(seconds, 0.2)))  # AWS takes minutes
    with open_new_account(region.info.url) as account:
        account.sign_in(tmp_path)
        redirect_botocore(monkeypatch, account)
        yield account


@pytest.fixture
def list_clusters(region):
    rds = open_lab_session(region.info).client("rds", ALLOWED_REGION, endpoint_url=region.info.url)
    return lambda: rds.describe_db_clusters()["DBClusters"]


class Notebook:
    """A lesson's cells, after `lab.use_real_aws` with only a profile."""

    def __init__(self, lesson):
        self.printed = []
        self.aws = RealAws(open_aws_session(PROFILE), print_line=self.printed.append)
        namespace = {"lab": SimpleNamespace(aws=self.aws), "time": time}
        self.magic = RealAwsMagic(lambda source: exec(source, namespace), self.printed.append)
        self.magic.enable_account(self.aws)
        _, *self.cells, self.last_cell = [
            cell.source for cell in load_source(lesson).cells if cell.role == REAL_AWS
        ]

    def run(self, *cells):
        for cell in cells:
            self.magic.run_cell(magic_arguments(cell), cell.partition("\n")[2])


def run(command):
    return CliRunner().invoke(main, shlex.split(command)[1:], input="y\n", prog_name="aurora-lab")


def follow_last_line(result):
    assert result.exit_code != 0, result.output
    commands = re.findall(r"(aurora-lab aws teardown.*?)`", result.output.splitlines()[-1])
    assert commands, result.output
    return run(commands[-1])


def test_cells_create_an_express_cluster_in_the_profiles_region_and_delete_it(account, list_clusters):
    assert run(f"aurora-lab aws plan 05 --profile {PROFILE}").exit_code == 0
    notebook = Notebook("05")
    notebook.run(*notebook.cells)
    assert [cluster["InternetAccessGatewayEnabled"] for cluster in list_clusters()] == [True]
    check = run(f"aurora-lab aws check --profile {PROFILE}")
    assert (check.exit_code, f"--region {ALLOWED_REGION}`" in check.output) == (0, True), check.output
    notebook.run(notebook.last_cell, notebook.last_cell)
    assert notebook.printed[-1].endswith(f"is left in {ALLOWED_REGION}.")
    assert (list_clusters(), load_deployments(), account.renewals) == ([], [], 1)


@pytest.mark.parametrize("lesson", [lesson for lesson in real_aws_lessons() if lesson != "05"])
def test_other_lessons_run_after_the_upgrade_that_they_ask_for(account, list_clusters, lesson):
    notebook = Notebook(lesson)
    with pytest.raises(RealAwsError, match="upgrade the account"):
        notebook.run(*notebook.cells)
    assert account.changes == []
    account.plan = "PAID"
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(socket, "gethostbyname", fake_gethostbyname(notebook.aws.rds))
        notebook.run(*notebook.cells)
    assert list_clusters()
    result = run(f"aurora-lab aws teardown {lesson} --profile {PROFILE}")
    assert (result.exit_code, list_clusters()) == (0, []), result.output


@pytest.fixture
def deployed(account, list_clusters):
    notebook = Notebook("05")
    notebook.run(notebook.cells[0])
    yield account
    assert (list_clusters(), load_deployments()) == ([], [])


@pytest.mark.usefixtures("deployed")
def test_command_of_earlier_editions_names_the_one_that_works():
    assert follow_last_line(run(f"{TEARDOWN} --region us-east-1")).exit_code == 0


@pytest.mark.usefixtures("deployed")
def test_on_another_computer_the_last_lines_lead_to_the_deletion(monkeypatch):
    monkeypatch.setattr(platform, "node", lambda: "other")
    load_deployments()[0].file.unlink()
    result = follow_last_line(run(f"{TEARDOWN} --region us-east-1"))
    assert f"`{TEARDOWN} --region {ALLOWED_REGION} --unnamed`" in result.output.splitlines()[-1]
    assert run(f"{TEARDOWN} --region {ALLOWED_REGION} --unnamed").exit_code == 0


@pytest.mark.usefixtures("deployed")
def test_teardown_works_after_the_computer_got_another_name(monkeypatch):
    monkeypatch.setattr(platform, "node", lambda: "dhcp-10-4-7-21.campus.example")
    assert run(TEARDOWN).exit_code == 0


@pytest.mark.usefixtures("deployed")
def test_teardown_finds_the_only_region_if_the_session_has_another():
    RealAws(open_aws_session(PROFILE, "us-east-1")).remove_everything(yes=True)


def test_expired_sign_in_is_named_and_the_last_line_works_after_a_new_one(deployed, tmp_path):
    deployed.expire_sign_in(tmp_path)
    result = run(TEARDOWN)
    assert (result.exit_code, "sign in again" in result.output) == (3, True), result.output
    deployed.sign_in(tmp_path)
    assert follow_last_line(result).exit_code == 0


@pytest.mark.usefixtures("deployed")
def test_interrupted_teardown_ends_with_its_command():
    def interrupt(_seconds):
        raise KeyboardInterrupt

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("aurora_lab.course.real_aws.teardown.time", SimpleNamespace(sleep=interrupt))
        result = run(TEARDOWN)
    assert follow_last_line(result).exit_code == 0
