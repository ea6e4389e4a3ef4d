"""The cells for a real account check it before they create anything, and name the command that removes it all."""

from __future__ import annotations

import re
import shlex
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import boto3
import botocore.session
import pytest
from botocore import xform_name
from botocore.exceptions import ReadTimeoutError
from botocore.validate import validate_parameters
from click.testing import CliRunner, Result

from aurora_lab.cli.main import main
from aurora_lab.cli.region import aws as commands
from aurora_lab.course.lesson_source import REAL_AWS
from aurora_lab.course.real_aws import ledger
from aurora_lab.course.real_aws.api import RealAws
from aurora_lab.course.real_aws.cell_magic import RealAwsMagic
from aurora_lab.course.real_aws.errors import RealAwsError
from aurora_lab.course.real_aws.permissions import ACTIONS_BY_LESSON, required_actions
from aurora_lab.course.real_aws.resource_kinds import CLUSTER
from aurora_lab.course.real_aws.session import open_aws_session
from support.course.aws_environment import patch_plain_shell
from support.course.lesson_sources import load_source, real_aws_lessons
from support.fakes.aws_account import (
    ACCOUNT,
    ADA,
    BOB,
    DEFAULT_VPC,
    HOME_REGION,
    OTHER_REGION,
    FakeAccount,
    make_client_error,
)

pytestmark = pytest.mark.usefixtures("no_network")

PLAN_05, PLAN_14 = "05 | 1 Aurora db.t4g.medium | or express", "14 | 1 Aurora db.r6g.large"
SIMULATOR = "iam:SimulatePrincipalPolicy"
BEYOND_RDS = {action for action in ACTIONS_BY_LESSON["14"] if not action.startswith("rds:")}
"""What AmazonRDSFullAccess lacks."""
PROFILE = "my course"
TEARDOWN = f"aurora-lab aws teardown 05 --profile '{PROFILE}' --region {HOME_REGION}"

Command = Callable[..., Result]


@pytest.fixture(autouse=True)
def profiles(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    patch_plain_shell(monkeypatch, tmp_path)
    monkeypatch.setattr(time, "sleep", lambda _seconds: None)
    (tmp_path / ".aws").mkdir()
    keys = "aws_access_key_id = KEY\naws_secret_access_key = secret\n"
    (tmp_path / ".aws" / "credentials").write_text(f"[default]\n{keys}[{PROFILE}]\n{keys}")


@pytest.fixture
def account() -> FakeAccount:
    """That of the profile which the cells use."""
    return FakeAccount()


@pytest.fixture
def default_account() -> FakeAccount:
    return FakeAccount("arn:aws:iam::999999999999:user/ada", account_id="999999999999")


@pytest.fixture
def command(account: FakeAccount, default_account: FakeAccount, monkeypatch: pytest.MonkeyPatch) -> Command:
    def open_account(session: boto3.Session, print_line: Callable[[str], None], **settings: Any) -> RealAws:
        chosen = account if session.profile_name == PROFILE else default_account
        settings.pop("regions")
        aws = chosen.open(session=session, **settings)
        aws._print = print_line
        return aws

    monkeypatch.setattr(commands, "RealAws", open_account)
    monkeypatch.setattr(RealAws, "engine_version", lambda *_: "17.9")
    return lambda *arguments: CliRunner().invoke(main, ["aws", *arguments], prog_name="aurora-lab")


def notebook(account: FakeAccount, run: Callable[[str], Any]) -> RealAwsMagic:
    cells = RealAwsMagic(run, account.printed.append)
    cells.enable_account(account.open(session=open_aws_session(PROFILE, HOME_REGION)))
    return cells


def must_not_run(_source: str) -> None:
    pytest.fail("the cell ran")


def create_lesson_05(account: FakeAccount) -> RealAwsMagic:
    cells = notebook(account, lambda _source: account.home.add_cluster("aurora-lab-05", ADA))
    cells.run_cell(PLAN_05, "create()")
    return cells


@pytest.mark.parametrize(
    ("subnets", "group_vpc", "remedy"),
    [
        (None, "", "aws ec2 create-default-vpc"),
        ([f"{HOME_REGION}a"], "", "aws ec2 create-default-subnet --availability-zone ZONE"),
        (
            [f"{HOME_REGION}a", f"{HOME_REGION}b"],
            "vpc-0deleted",
            "aws rds delete-db-subnet-group --db-subnet-group-name default",
        ),
    ],
)
def test_unusable_default_vpc_stops_cells_check_and_plan(
    subnets: list[str] | None, group_vpc: str, remedy: str, account: FakeAccount, command: Command
) -> None:
    account.default_subnets, account.home.default_group_vpc = subnets, group_vpc
    remedy = f"`{remedy} --profile '{PROFILE}' --region {HOME_REGION}`"
    cells = notebook(account, must_not_run)
    with pytest.raises(RealAwsError, match=r"^This cell was not run") as raised:
        cells.run_cell(PLAN_05, "create()")
    assert remedy in str(raised.value)
    assert "billed" not in str(raised.value)
    with pytest.raises(RealAwsError, match="run the first cell"):
        _ = cells.aws.tags  # which the following cells need
    assert ledger.load_deployments() == []
    for arguments in (("check",), ("plan", "05")):
        result = command(*arguments, "--profile", PROFILE)
        assert (result.exit_code, remedy in result.stderr) == (1, True), result.output


def test_usable_account_passes(account: FakeAccount, command: Command) -> None:
    account.home.default_group_vpc = DEFAULT_VPC
    for arguments in (("check",), ("plan", "05")):
        result = command(*arguments, "--profile", PROFILE)
        assert (result.exit_code, "Checked: the network" in result.output) == (0, True), result.output
    assert f"`{TEARDOWN}` removes it" in result.output
    assert ledger.load_deployments() == []


def test_express_cluster_needs_no_vpc() -> None:
    account = FakeAccount(plan="FREE")
    account.default_subnets = None
    create_lesson_05(account)
    assert "aurora-lab-05" in account.home.resource_names()


def test_vpc_that_may_not_be_described_is_a_warning(account: FakeAccount) -> None:
    account.denied = {"ec2:DescribeVpcs"}
    create_lesson_05(account)
    assert any(re.match("Not checked: .*default VPC.*DescribeVpcs", line) for line in account.printed)


@pytest.mark.parametrize("action", required_actions("14"))
def test_each_missing_permission_stops_the_cells(action: str, account: FakeAccount) -> None:
    account.denied = {action}
    with pytest.raises(RealAwsError, match=rf"Lesson 14 needs permissions that you lack: {action}\. "):
        notebook(account, must_not_run).run_cell(PLAN_14, "create()")


def test_rds_full_access_is_found_lacking_without_the_simulator(
    account: FakeAccount, command: Command
) -> None:
    account.denied = {SIMULATOR, *BEYOND_RDS}
    with pytest.raises(RealAwsError, match=r"rds-data:ExecuteStatement.*GetSecretValue.*RotateSecret"):
        notebook(account, must_not_run).run_cell(PLAN_14, "create()")
    assert command("plan", "14", "--profile", PROFILE).exit_code == 1
    checked = command("check", "--profile", PROFILE)
    assert (checked.exit_code, "Lesson 14 needs permissions" in checked.output) == (0, True), "others can run"
    assert "Checked:" not in checked.output
    create_lesson_05(account)
    assert any(re.match("Not checked: .*rds:DeleteDBCluster", line) for line in account.printed)


def test_condition_unknown_to_the_simulator_is_a_warning(account: FakeAccount) -> None:
    account.conditional = {"rds:CreateDBCluster"}
    create_lesson_05(account)
    assert any(
        line.startswith("Not checked: whether you may call rds:CreateDBCluster.") for line in account.printed
    )


def test_preflight_can_be_skipped(account: FakeAccount) -> None:
    account.denied = {"rds:CreateDBCluster"}
    ran: list[str] = []
    cells = notebook(account, ran.append)
    cells.aws.skip_preflight()
    cells.run_cell(PLAN_05, "create()")
    assert (ran, len(ledger.load_deployments())) == (["create()"], 1)


@pytest.mark.parametrize(("denied", "role"), [(set(), "path/teacher"), ({"iam:GetRole"}, "teacher")])
def test_simulator_gets_the_role_and_the_cells_resources(denied: set[str], role: str) -> None:
    account = FakeAccount(f"arn:aws:sts::{ACCOUNT}:assumed-role/teacher/ada@example.com")
    account.denied = denied
    assert account.open().run_preflight("14").errors == ()
    model = botocore.session.Session().get_service_model("iam").operation_model("SimulatePrincipalPolicy")
    for request in account.simulation_requests:
        validate_parameters(request, model.input_shape)
        assert request["PolicySourceArn"] == f"arn:aws:iam::{ACCOUNT}:role/{role}"
    resources = {
        action: each["ResourceArns"][0]
        for each in account.simulation_requests
        for action in each["ActionNames"]
    }
    assert set(resources) == set(required_actions("14"))
    assert f":{HOME_REGION}:{ACCOUNT}:db:aurora-lab-14-" in resources["rds:DeleteDBInstance"]
    assert ":secret:rds!cluster-" in resources["secretsmanager:GetSecretValue"]


@pytest.mark.parametrize("lesson", real_aws_lessons())
def test_every_rds_call_of_a_lesson_is_checked(lesson: str) -> None:
    code = "".join(cell.source for cell in load_source(lesson).cells if cell.role == REAL_AWS)
    called = set(re.findall(r"\breal\.(\w+)\(", code)) - {"get_waiter"}
    assert "create_db_cluster" in called
    assert called <= {xform_name(action.partition(":")[2]) for action in required_actions(lesson)}


@pytest.mark.parametrize("lesson", real_aws_lessons())
def test_lesson_names_the_whole_teardown_command(lesson: str) -> None:
    text = "\n".join(cell.source for cell in load_source(lesson).cells)
    assert re.findall(r"`aurora-lab aws teardown(.*?)`", text) == [
        f" {lesson} --profile my-profile --region {HOME_REGION}"
    ]


def test_plain_teardown_points_to_the_profile_that_was_used(account: FakeAccount, command: Command) -> None:
    create_lesson_05(account)
    assert f"`{TEARDOWN}`" in account.printed[-1]
    plain = command("teardown", "--yes")
    assert (plain.exit_code, f"`{TEARDOWN}`" in plain.stderr) == (1, True), plain.output
    assert "is left" not in plain.output
    assert f"`{TEARDOWN}`" in command("check").output
    assert command("teardown", "08").exit_code == 0, "another lesson"
    assert (
        f"teardown --profile '{PROFILE}' --region {HOME_REGION}`"
        in command("check", "--profile", PROFILE).output
    )
    advised = command(*shlex.split(TEARDOWN)[2:], "--yes")
    assert (advised.exit_code, account.home.resource_names()) == (0, set()), advised.output
    assert f"Looked again in account {ACCOUNT} (profile '{PROFILE}'): nothing" in advised.output
    assert command("teardown").exit_code == 0


def test_plain_teardown_without_a_record_names_the_other_profiles(
    account: FakeAccount, command: Command
) -> None:
    account.home.add_cluster("aurora-lab-05", ADA)
    plain = command("teardown")
    assert "is left" not in plain.output
    assert "only account 999999999999 (profile 'default') was searched" in plain.output
    assert f"`aurora-lab aws teardown --profile '{PROFILE}'`" in plain.output


def test_teardown_as_another_user_of_the_account_keeps_the_record(account: FakeAccount) -> None:
    create_lesson_05(account)
    with pytest.raises(RealAwsError, match=re.escape(TEARDOWN)):
        account.open(BOB).remove_everything(yes=True)


def test_teardown_of_another_region_keeps_the_record(account: FakeAccount) -> None:
    ledger.Deployment("05", ACCOUNT, PROFILE, OTHER_REGION, ADA).save()
    del account.regions[OTHER_REGION]
    with pytest.raises(RealAwsError, match=f"--region {OTHER_REGION}`"):
        account.open().remove_everything(yes=True)


def test_last_cell_deletes_the_record(account: FakeAccount) -> None:
    create_lesson_05(account).aws.remove_everything(yes=True)
    assert ledger.load_deployments() == []


@pytest.mark.parametrize(
    ("creates", "error", "billed"),
    [
        (False, make_client_error("InvalidSubnet", "CreateDBCluster"), False),
        (True, make_client_error("InstanceQuotaExceeded", "CreateDBInstance"), True),
        (False, ReadTimeoutError(endpoint_url="https://rds"), True),
    ],
)
def test_failed_cell_says_whether_something_is_billed(
    creates: bool, error: Exception, billed: bool, account: FakeAccount
) -> None:
    def run(_source: str) -> None:
        if creates:
            account.home.add_cluster("aurora-lab-05", ADA)
        raise error

    with pytest.raises(RealAwsError, match=re.escape(TEARDOWN) if billed else "nothing is billed"):
        notebook(account, run).run_cell(PLAN_05, "create()")
    assert bool(ledger.load_deployments()) is billed


def with_secret(account: FakeAccount, *states: tuple[str, str]) -> RealAws:
    """A cluster that stays available while its secret goes through these statuses and versions, one a poll."""
    remaining = list(states)
    current: dict[str, str] = {"SecretArn": "arn"}
    account.home.add(CLUSTER, "shop", [], Status="available", MasterUserSecret=current)

    def describe(**_asked: Any) -> dict[str, Any]:
        if remaining:
            current["SecretStatus"], current["VersionId"] = remaining.pop(0)
        return {"DBClusters": account.home.resources[CLUSTER]}

    account.home.describe_db_clusters = describe  # type: ignore[method-assign]
    account.secrets.get_secret_value = lambda **_asked: current
    return account.open()


def test_rotation_is_awaited_by_secret_status_and_version(account: FakeAccount) -> None:
    states = ("creating", "1"), ("active", "1"), ("active", "1"), ("rotating", "2"), ("active", "3")
    aws = with_secret(account, *states)
    assert aws.wait_for_secret("shop") == "1"
    assert aws.wait_for_secret("shop", other_than="1") == "3"


@pytest.mark.parametrize(
    ("status", "says"),
    [("impaired", "is impaired"), ("rotating", "is still rotating"), ("active", "no new version")],
)
def test_rotation_that_does_not_finish_is_an_error(status: str, says: str, account: FakeAccount) -> None:
    with pytest.raises(RealAwsError, match=says):
        with_secret(account, (status, "1")).wait_for_secret("shop", other_than="1", seconds=0)
