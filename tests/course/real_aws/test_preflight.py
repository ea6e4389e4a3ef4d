"""Tests the checks that run before a cell creates resources on AWS, and the advice on tearing them down."""

import re
import shlex
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import boto3
import pytest
from botocore import xform_name
from botocore.exceptions import ReadTimeoutError
from click.testing import CliRunner, Result

from aurora_lab.cli.main import main
from aurora_lab.cli.region import aws as commands
from aurora_lab.course.formats.lesson_source import REAL_AWS
from aurora_lab.course.real_aws import ledger
from aurora_lab.course.real_aws.api import RealAws
from aurora_lab.course.real_aws.cell_magic import RealAwsMagic
from aurora_lab.course.real_aws.errors import RealAwsError
from aurora_lab.course.real_aws.permissions import ACTIONS_BY_LESSON, required_actions
from aurora_lab.course.real_aws.session import open_aws_session
from support.course.aws_environment import patch_plain_shell
from support.course.lesson_sources import load_source, real_aws_lessons
from support.fakes.aws import aws_error
from support.fakes.aws_account import (
    ACCOUNT,
    ADA,
    BOB,
    DEFAULT_VPC,
    HOME_REGION,
    OTHER_REGION,
    FakeAccount,
)
from support.fakes.script import in_turn, patch_everywhere, patch_imports

pytestmark = [pytest.mark.extended, pytest.mark.usefixtures("no_network")]

PLAN_05, PLAN_14 = "05 | 1 Aurora db.t4g.medium | or express", "14 | 1 Aurora db.r6g.large"
SIMULATOR = "iam:SimulatePrincipalPolicy"
NON_RDS_ACTIONS = {action for action in ACTIONS_BY_LESSON["14"] if not action.startswith("rds:")}
"""The actions of lesson 14 that AmazonRDSFullAccess doesn't allow."""
PROFILE = "my course"
TEARDOWN = f"aurora-lab aws teardown 05 --profile '{PROFILE}' --region {HOME_REGION}"

Command = Callable[..., Result]


@pytest.fixture(autouse=True)
def profiles(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    patch_plain_shell(monkeypatch, tmp_path)
    patch_everywhere(monkeypatch, time, sleep=lambda _seconds: None)
    (tmp_path / ".aws").mkdir()
    keys = "aws_access_key_id = KEY\naws_secret_access_key = secret\n"
    (tmp_path / ".aws" / "credentials").write_text(f"[default]\n{keys}[{PROFILE}]\n{keys}")


@pytest.fixture
def account() -> FakeAccount:
    """The account of the profile that the cells use."""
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

    patch_imports(monkeypatch, commands, RealAws=open_account)
    monkeypatch.setattr(RealAws, "engine_version", lambda *_: "17.9")
    return lambda *arguments: CliRunner().invoke(main, ["aws", *arguments], prog_name="aurora-lab")


def enabled_magic(account: FakeAccount, run: Callable[[str], Any]) -> RealAwsMagic:
    magic = RealAwsMagic(run, account.printed.append)
    magic.enable_account(account.open(session=open_aws_session(PROFILE, HOME_REGION)))
    return magic


def must_not_run(_source: str) -> None:
    pytest.fail("the cell ran")


def create_lesson_05(account: FakeAccount) -> RealAwsMagic:
    magic = enabled_magic(account, lambda _source: account.home.add_cluster("aurora-lab-05", ADA))
    magic.run_cell(PLAN_05, "create()")
    return magic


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
    magic = enabled_magic(account, must_not_run)
    with pytest.raises(RealAwsError, match=r"^This cell was not run") as raised:
        magic.run_cell(PLAN_05, "create()")
    assert remedy in str(raised.value)
    assert "billed" not in str(raised.value)
    with pytest.raises(RealAwsError, match="run the first cell"):
        _ = magic.aws.tags  # the lesson's later cells need the tags, so they fail too
    assert ledger.load_deployments() == []
    for arguments in (("check",), ("plan", "05")):
        result = command(*arguments, "--profile", PROFILE)
        assert (result.exit_code, remedy in result.stderr) == (1, True), result.output


def test_usable_account_passes_check_and_plan(account: FakeAccount, command: Command) -> None:
    account.home.default_group_vpc = DEFAULT_VPC
    for arguments in (("check",), ("plan", "05")):
        result = command(*arguments, "--profile", PROFILE)
        assert (result.exit_code, "Checked: the cells can run" in result.output) == (0, True), result.output
    assert f"`{TEARDOWN}` removes them" in result.output
    assert ledger.load_deployments() == []


def test_express_cluster_is_created_without_default_vpc() -> None:
    account = FakeAccount(plan="FREE")
    account.default_subnets = None
    create_lesson_05(account)
    assert "aurora-lab-05" in account.home.resource_names()


@pytest.mark.parametrize(
    "action",
    ["rds:EnableInternetAccessGateway", "ec2:DescribeAvailabilityZones", "iam:CreateServiceLinkedRole"],
)
def test_permission_for_express_configuration_is_required_only_on_free_plan(action: str) -> None:
    free, paid = FakeAccount(plan="FREE"), FakeAccount()
    free.denied = paid.denied = {action}
    for lesson in ("05", None):
        (error,) = free.open().run_preflight(lesson).errors
        assert f"permissions that you lack: {action}. " in error
        assert paid.open().run_preflight(lesson).errors == ()


def test_service_linked_role_is_simulated_for_rds() -> None:
    account = FakeAccount(plan="FREE")
    account.open().run_preflight("05")
    requests = {
        action: each
        for each in account.requests("simulate_principal_policy")
        for action in each["ActionNames"]
    }
    request = requests["iam:CreateServiceLinkedRole"]
    context = {entry["ContextKeyName"]: entry["ContextKeyValues"] for entry in request["ContextEntries"]}
    assert request["ResourceArns"] == [
        f"arn:aws:iam::{ACCOUNT}:role/aws-service-role/rds.amazonaws.com/AWSServiceRoleForRDS"
    ]
    assert context["iam:AWSServiceName"] == ["rds.amazonaws.com"]
    assert requests["ec2:DescribeAvailabilityZones"]["ResourceArns"] == ["*"]


def test_denied_describe_zones_is_detected_without_simulator() -> None:
    account = FakeAccount(plan="FREE")
    account.denied = {SIMULATOR, "ec2:DescribeAvailabilityZones"}
    findings = account.open().run_preflight("05")
    assert "you lack: ec2:DescribeAvailabilityZones. " in findings.errors[0]
    assert "rds:EnableInternetAccessGateway" in findings.warnings[0]


def test_denied_describe_vpcs_is_only_a_warning(account: FakeAccount) -> None:
    account.denied = {"ec2:DescribeVpcs"}
    create_lesson_05(account)
    assert any(re.match("Not checked: .*default VPC.*DescribeVpcs", line) for line in account.printed)


@pytest.mark.parametrize("action", required_actions("14"))
def test_each_missing_permission_stops_cell(action: str, account: FakeAccount) -> None:
    account.denied = {action}
    with pytest.raises(RealAwsError, match=rf"Lesson 14 needs permissions that you lack: {action}\. "):
        enabled_magic(account, must_not_run).run_cell(PLAN_14, "create()")


def test_missing_non_rds_permissions_are_detected_without_simulator(
    account: FakeAccount, command: Command
) -> None:
    account.denied = {SIMULATOR, *NON_RDS_ACTIONS}
    with pytest.raises(RealAwsError, match=r"rds-data:ExecuteStatement.*GetSecretValue.*RotateSecret"):
        enabled_magic(account, must_not_run).run_cell(PLAN_14, "create()")
    assert command("plan", "14", "--profile", PROFILE).exit_code == 1
    result = command("check", "--profile", PROFILE)
    assert (result.exit_code, "Lesson 14 needs permissions" in result.output) == (0, True), (
        "`check` succeeds, because the other lessons can run"
    )
    assert "Checked:" not in result.output
    create_lesson_05(account)
    assert any(re.match("Not checked: .*rds:DeleteDBCluster", line) for line in account.printed)


def test_condition_unknown_to_simulator_is_only_a_warning(account: FakeAccount) -> None:
    account.conditional = {"rds:CreateDBCluster"}
    create_lesson_05(account)
    assert any(
        line.startswith("Not checked: whether you may call rds:CreateDBCluster.") for line in account.printed
    )


def test_skip_preflight_runs_cell_despite_missing_permission(account: FakeAccount) -> None:
    account.denied = {"rds:CreateDBCluster"}
    executed: list[str] = []
    magic = enabled_magic(account, executed.append)
    magic.aws.skip_preflight()
    magic.run_cell(PLAN_05, "create()")
    assert (executed, len(ledger.load_deployments())) == (["create()"], 1)


@pytest.mark.parametrize(("denied", "role"), [(set(), "path/teacher"), ({"iam:GetRole"}, "teacher")])
def test_policy_simulator_gets_role_arn_and_lesson_resource_arns(denied: set[str], role: str) -> None:
    account = FakeAccount(f"arn:aws:sts::{ACCOUNT}:assumed-role/teacher/ada@example.com")
    account.denied = denied
    assert account.open().run_preflight("14").errors == ()
    for request in account.requests("simulate_principal_policy"):
        assert request["PolicySourceArn"] == f"arn:aws:iam::{ACCOUNT}:role/{role}"
    resources = {
        action: each["ResourceArns"][0]
        for each in account.requests("simulate_principal_policy")
        for action in each["ActionNames"]
    }
    assert set(resources) == set(required_actions("14"))
    assert f":{HOME_REGION}:{ACCOUNT}:db:aurora-lab-14-" in resources["rds:DeleteDBInstance"]
    assert ":secret:rds!cluster-" in resources["secretsmanager:GetSecretValue"]


@pytest.mark.parametrize("lesson", real_aws_lessons())
def test_required_actions_cover_every_rds_call_of_lesson(lesson: str) -> None:
    code = "".join(cell.source for cell in load_source(lesson).cells if cell.role == REAL_AWS)
    called = set(re.findall(r"\breal\.(\w+)\(", code)) - {"get_waiter"}
    assert "create_db_cluster" in called
    assert called <= {xform_name(action.partition(":")[2]) for action in required_actions(lesson)}


@pytest.mark.parametrize("lesson", real_aws_lessons())
def test_lesson_shows_teardown_command_with_profile_and_without_region(lesson: str) -> None:
    text = "\n".join(cell.source for cell in load_source(lesson).cells)
    assert re.findall(r"`aurora-lab aws teardown(.*?)`", text) == [f" {lesson} --profile my-profile"]


def test_teardown_without_profile_points_to_profile_in_ledger(account: FakeAccount, command: Command) -> None:
    create_lesson_05(account)
    assert f"`{TEARDOWN}`" in account.printed[-1]
    plain = command("teardown", "--yes")
    assert (plain.exit_code, f"`{TEARDOWN}`" in plain.stderr) == (1, True), plain.output
    assert "is left" not in plain.output
    assert f"`{TEARDOWN}`" in command("check").output
    assert command("teardown", "08").exit_code == 0, (
        "lesson 05's resources don't fail the teardown of another lesson"
    )
    assert (
        f"teardown --profile '{PROFILE}' --region {HOME_REGION}`"
        in command("check", "--profile", PROFILE).output
    )
    advised = command(*shlex.split(TEARDOWN)[2:], "--yes")
    assert (advised.exit_code, account.home.resource_names()) == (0, set()), advised.output
    assert f"Looked again in account {ACCOUNT} (profile '{PROFILE}'): nothing" in advised.output
    assert command("teardown").exit_code == 0


def test_teardown_without_ledger_entry_suggests_other_profiles(
    account: FakeAccount, command: Command
) -> None:
    account.home.add_cluster("aurora-lab-05", ADA)
    plain = command("teardown")
    assert "is left" not in plain.output
    assert "only account 999999999999 (profile 'default') was searched" in plain.output
    assert f"`aurora-lab aws teardown --profile '{PROFILE}'`" in plain.output


def test_teardown_by_other_user_keeps_ledger_entry(account: FakeAccount) -> None:
    create_lesson_05(account)
    with pytest.raises(RealAwsError, match=re.escape(TEARDOWN)):
        account.open(BOB).remove_everything(yes=True)


def test_teardown_that_misses_region_keeps_ledger_entry(account: FakeAccount) -> None:
    ledger.Deployment("05", ACCOUNT, PROFILE, OTHER_REGION, ADA).save()
    del account.regions[OTHER_REGION]
    with pytest.raises(RealAwsError, match=f"--region {OTHER_REGION}`"):
        account.open().remove_everything(yes=True)


def test_remove_everything_deletes_ledger_entry(account: FakeAccount) -> None:
    create_lesson_05(account).aws.remove_everything(yes=True)
    assert ledger.load_deployments() == []


@pytest.mark.parametrize(
    ("creates", "error", "billed"),
    [
        (False, aws_error("InvalidSubnet", operation="CreateDBCluster"), False),
        (True, aws_error("InstanceQuotaExceeded", operation="CreateDBInstance"), True),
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
        enabled_magic(account, run).run_cell(PLAN_05, "create()")
    assert bool(ledger.load_deployments()) is billed


def account_with_secret(account: FakeAccount, *states: tuple[str, str]) -> RealAws:
    """Add an available cluster whose secret moves to the next status and version with each poll."""
    next_state = in_turn(*states)

    def describe(**_params: Any) -> dict[str, Any]:
        status, version = next_state()
        account.answers["get_secret_value"] = {"VersionId": version}
        secret = {"SecretArn": "arn", "SecretStatus": status}
        return {"DBClusters": [{"Status": "available", "MasterUserSecret": secret}]}

    account.home.answers["describe_db_clusters"] = describe
    return account.open()


def test_wait_for_secret_returns_new_version_once_active(account: FakeAccount) -> None:
    states = ("creating", "1"), ("active", "1"), ("active", "1"), ("rotating", "2"), ("active", "3")
    aws = account_with_secret(account, *states)
    assert aws.wait_for_secret("shop") == "1"
    assert aws.wait_for_secret("shop", other_than="1") == "3"


@pytest.mark.parametrize(
    ("status", "message"),
    [("impaired", "is impaired"), ("rotating", "is still rotating"), ("active", "no new version")],
)
def test_wait_for_secret_raises_if_rotation_does_not_finish(
    status: str, message: str, account: FakeAccount
) -> None:
    with pytest.raises(RealAwsError, match=message):
        account_with_secret(account, (status, "1")).wait_for_secret("shop", other_than="1", seconds=0)
