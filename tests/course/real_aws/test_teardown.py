"""Tests what a teardown removes in a shared account, and how it handles errors from AWS."""

import re

import boto3
import pytest
from botocore.exceptions import EndpointConnectionError
from botocore.stub import Stubber

from aurora_lab.course.real_aws import api, inventory, teardown
from aurora_lab.course.real_aws.backup_tags import enable_backup_tagging
from aurora_lab.course.real_aws.errors import CredentialsError, RealAwsError
from aurora_lab.course.real_aws.ledger import Deployment
from aurora_lab.course.real_aws.owners import INVALID_TAG_CHARS, MAX_TAG_VALUE_CHARS, identify_owner
from aurora_lab.course.real_aws.plan import parse_plan
from aurora_lab.course.real_aws.resource_kinds import (
    BACKUP,
    CLUSTER,
    CLUSTER_BACKUP,
    GROUP_KINDS,
    INSTANCE,
    RESOURCE_KINDS,
    SNAPSHOT,
    ResourceKind,
)
from support.fakes.aws import aws_error
from support.fakes.aws_account import (
    ACCOUNT,
    ADA,
    BOB,
    DISABLED_REGION,
    HOME_REGION,
    OTHER_REGION,
    FakeAccount,
    lesson_tags,
)
from support.fakes.clock import FakeClock

pytestmark = pytest.mark.usefixtures("no_network")

ROLE = f"arn:aws:sts::{ACCOUNT}:assumed-role"


@pytest.fixture(autouse=True)
def clock(monkeypatch: pytest.MonkeyPatch) -> FakeClock:
    """Replace sleeping, so that no test waits."""
    return FakeClock(monkeypatch, api, inventory, teardown, exact=True)


@pytest.fixture
def shared_account() -> FakeAccount:
    """An account in which Ada and Bob each have a cluster. A third one has no owner tag."""
    account = FakeAccount()
    account.home.add_cluster("aurora-lab-05", ADA)
    account.home.add_cluster("bobs", BOB, "08")
    account.home.add_cluster("old")
    return account


def test_first_call_lists_and_second_removes_own_resources(shared_account: FakeAccount) -> None:
    aws = shared_account.open()
    aws.remove_everything()
    assert "aurora-lab-05" in shared_account.home.resource_names(), (
        "the first call only lists the resources, and deletes nothing"
    )
    assert shared_account.printed[1] == "Yours, up to $0.07 an hour, or $53 a month (prices of us-east-1):"
    assert shared_account.printed[-1].endswith("Run this cell again to delete your resources.")
    shared_account.printed.clear()
    aws.remove_everything()
    assert shared_account.home.resource_names() == {"bobs", "bobs-1", "old", "old-1"}
    (title,) = [
        number for number, line in enumerate(shared_account.printed) if line.startswith("Other people's")
    ]
    assert f"made by {BOB}" in shared_account.printed[title + 1]
    assert "nothing tagged made-by=aurora-lab with your name on it is left" in shared_account.printed[-2]
    assert f"`aurora-lab aws teardown --region {HOME_REGION} --unnamed`" in shared_account.printed[-1]


def test_every_tag_that_this_computer_has_recorded_stays_its_users(monkeypatch: pytest.MonkeyPatch) -> None:
    """Each lesson is tagged with the host name of the day."""
    account, arn = FakeAccount(), f"{ROLE}/AccountFullAccessRole/0a1b"
    for lesson in ("03", "05", "08"):
        monkeypatch.setattr("platform.node", lambda lesson=lesson: f"host-{lesson}")
        account.home.add_cluster(f"made-{lesson}", identify_owner(arn).tag, lesson)
        if lesson != "08":  # a colleague's
            Deployment(lesson, ACCOUNT, "mine", HOME_REGION, identify_owner(arn).tag).save()
    monkeypatch.setattr("platform.node", lambda: "another")
    account.open(arn).remove_everything(yes=True)
    assert account.home.resource_names() == {"made-08", "made-08-1"}


def test_yes_removes_own_resources_in_one_call(shared_account: FakeAccount) -> None:
    shared_account.open().remove_everything(yes=True)
    assert shared_account.home.resource_names() == {"bobs", "bobs-1", "old", "old-1"}


def test_resource_created_after_listing_needs_new_confirmation(shared_account: FakeAccount) -> None:
    aws = shared_account.open()
    aws.remove_everything()
    shared_account.home.add_cluster("newer", ADA)
    aws.remove_everything()
    assert {"aurora-lab-05", "newer"} <= shared_account.home.resource_names()
    aws.remove_everything()
    assert shared_account.home.resource_names() == {"bobs", "bobs-1", "old", "old-1"}


def test_resources_without_owner_are_removed_only_with_unnamed(shared_account: FakeAccount) -> None:
    aws = shared_account.open()
    aws.remove_everything(yes=True)
    assert any(line.startswith("Without an owner") for line in shared_account.printed)
    assert any("remove_everything(unnamed=True)" in line for line in shared_account.printed)
    aws.remove_everything(unnamed=True)
    assert "old" in shared_account.home.resource_names()
    aws.remove_everything(unnamed=True)
    assert shared_account.home.resource_names() == {"bobs", "bobs-1"}


def test_teardown_of_one_lesson_keeps_other_lessons(shared_account: FakeAccount) -> None:
    shared_account.home.add_cluster("third", ADA, "03")
    shared_account.open().remove_everything("03", yes=True)
    assert {"aurora-lab-05", "bobs", "old"} <= shared_account.home.resource_names()
    assert "third" not in shared_account.home.resource_names()


def test_name_reused_by_colleague_during_teardown_is_not_removed(
    shared_account: FakeAccount, clock: FakeClock
) -> None:
    def reuse_name() -> None:
        if "aurora-lab-05" not in shared_account.home.resource_names():
            shared_account.home.add_cluster("aurora-lab-05", BOB)
        else:
            clock.call_later(1, reuse_name)

    clock.at(0, reuse_name)
    shared_account.open().remove_everything(yes=True)
    assert {"aurora-lab-05", "aurora-lab-05-1"} <= shared_account.home.resource_names()


def test_different_users_get_different_resource_names() -> None:
    names = []
    for arn in (ADA, BOB):
        aws = FakeAccount(arn).open()
        with pytest.raises(RealAwsError, match="before you have seen its price"):
            _ = aws.name
        aws.begin(parse_plan("05 | 1 Aurora db.t4g.medium"))
        names.append(aws.name)
    assert len(set(names)) == 2
    assert all(re.fullmatch(r"aurora-lab-05-[0-9a-f]{6}", name) for name in names)


def test_colleague_instance_in_own_cluster_is_kept_and_reported(
    shared_account: FakeAccount, clock: FakeClock
) -> None:
    (instance,) = [
        item
        for item in shared_account.home.resources[INSTANCE]
        if item[INSTANCE.id_field] == "aurora-lab-05-1"
    ]
    instance["TagList"] = lesson_tags(BOB)
    with pytest.raises(RealAwsError, match=r"still billed at .*DB cluster aurora-lab-05 in us-east-1"):
        shared_account.open().remove_everything(yes=True)
    assert "aurora-lab-05-1" in shared_account.home.resource_names()
    assert clock.now < 60, "the teardown doesn't wait for a cluster that it cannot delete"


@pytest.mark.parametrize(
    ("one", "other", "same"),
    [
        (ADA, BOB, False),
        (f"{ROLE}/Learner/botocore-session-17", f"{ROLE}/Learner/botocore-session-18", True),
        (f"{ROLE}/Learner/x", f"{ROLE}/Teacher/x", False),
        (f"{ROLE}/AWSReservedSSO_Lab_1/ada", f"{ROLE}/AWSReservedSSO_Lab_1/bob", False),
        (f"{ROLE}/Learner/ada@example.com", f"{ROLE}/Learner/bob@example.com", False),
        (f"arn:aws:iam::{ACCOUNT}:user/a,b", f"arn:aws:iam::{ACCOUNT}:user/a_b", False),
        (
            f"arn:aws:iam::{ACCOUNT}:user/{'x' * 400}/ada",
            f"arn:aws:iam::{ACCOUNT}:user/{'x' * 400}/bob",
            False,
        ),
    ],
)
def test_owner_tag_is_valid_and_unique_per_person(one: str, other: str, same: bool) -> None:
    assert (identify_owner(one) == identify_owner(other)) is same
    for value in (identify_owner(one).tag, identify_owner(other).tag):
        assert len(value) <= MAX_TAG_VALUE_CHARS
        assert not INVALID_TAG_CHARS.search(value)


def test_users_of_shared_role_are_distinguished_by_computer(monkeypatch: pytest.MonkeyPatch) -> None:
    arn = f"{ROLE}/Developer/botocore-session-17"
    me = identify_owner(arn)
    with monkeypatch.context() as patch:
        patch.setattr("aurora_lab.course.real_aws.owners.user_at_host", lambda: "bob@elsewhere")
        colleague = identify_owner(arn)
    assert me == identify_owner(f"{ROLE}/Developer/botocore-session-18")
    assert me.name_suffix != colleague.name_suffix
    account = FakeAccount(arn)
    account.home.add_cluster("mine", me.tag)
    account.home.add_cluster("another", colleague.tag)
    account.home.add_cluster("bobs", BOB)
    aws = account.open()
    aws.remove_everything(yes=True)
    assert account.home.resource_names() == {"another", "another-1", "bobs", "bobs-1"}
    aws.remove_everything(yes=True, unnamed=True)
    assert account.home.resource_names() == {"bobs", "bobs-1"}


def test_teardown_retries_with_backoff_after_connection_errors(
    shared_account: FakeAccount, clock: FakeClock
) -> None:
    errors = [EndpointConnectionError(endpoint_url="https://rds") for _ in range(3)]
    aws = shared_account.open()
    inventory = aws.take_inventory()
    shared_account.home.faults["describe_db_instances"] = [*errors]
    aws.remove_resources(inventory)
    assert "aurora-lab-05" not in shared_account.home.resource_names()
    assert clock.sleeps[:3] == [30, 60, 120], "each pause is longer than the last"


@pytest.mark.extended
@pytest.mark.parametrize(
    ("code", "status"), [("Throttling", 400), ("RequestLimitExceeded", 400), ("Oops", 500), ("Oops", 503)]
)
@pytest.mark.parametrize("operation", ["delete_db_instance", "delete_db_cluster"])
def test_teardown_retries_after_throttling_and_server_errors(
    shared_account: FakeAccount, operation: str, code: str, status: int
) -> None:
    shared_account.home.faults[operation] = [
        aws_error(code, status=status),
        aws_error(code, status=status),
    ]
    shared_account.open().remove_everything(yes=True)
    assert "aurora-lab-05" not in shared_account.home.resource_names()


@pytest.mark.parametrize("kind", RESOURCE_KINDS, ids=lambda kind: kind.title)
def test_denied_describe_of_one_kind_does_not_stop_teardown_of_others(
    shared_account: FakeAccount, kind: ResourceKind
) -> None:
    shared_account.home.denied = {kind.describe_operation}
    aws = shared_account.open()
    if kind in (CLUSTER, INSTANCE):
        with pytest.raises(RealAwsError, match=rf"may be left.*{kind.title}s \(Describe\w+: AccessDenied\)"):
            aws.remove_everything(yes=True)
    else:
        aws.remove_everything(yes=True)
        assert any(f"You aren't allowed to list {kind.title}s" in line for line in shared_account.printed)
    assert "aurora-lab-05-1" not in shared_account.home.resource_names()
    assert ("aurora-lab-05" in shared_account.home.resource_names()) is (kind is CLUSTER)


def test_region_without_access_is_reported_once(shared_account: FakeAccount) -> None:
    shared_account.away.denied = {kind.describe_operation for kind in RESOURCE_KINDS}
    shared_account.open().remove_everything(yes=True)
    assert [line for line in shared_account.printed if "no access" in line] == [
        f"You have no access to RDS in {OTHER_REGION}. If you have ever used RDS there, ask your administrator "
        "to check for leftover resources."
    ]


def test_teardown_finds_and_removes_resources_in_all_regions(shared_account: FakeAccount) -> None:
    shared_account.away.add_cluster("second", ADA, "10")
    aws = shared_account.open()
    assert {resource.region for resource in aws.list_my_resources()} == {HOME_REGION, OTHER_REGION}
    aws.remove_everything(yes=True)
    assert shared_account.away.resource_names() == set()
    assert shared_account.printed[-2].endswith(f"is left in {HOME_REGION} and {OTHER_REGION}.")


def test_inventory_reports_unreachable_region(shared_account: FakeAccount) -> None:
    shared_account.away.faults["describe_db_clusters"] = [EndpointConnectionError(endpoint_url="https://rds")]
    assert any(
        f"no answer from {OTHER_REGION}" in line
        for line in shared_account.open().take_inventory().format_lines()
    )


def test_silent_region_is_reported_only_if_it_may_be_enabled(shared_account: FakeAccount) -> None:
    silent = shared_account.regions[DISABLED_REGION]
    silent.answers = dict.fromkeys(silent.answers, EndpointConnectionError(endpoint_url="https://rds"))
    assert shared_account.open().take_inventory().warnings == ()
    shared_account.denied = {"ec2:DescribeRegions"}
    (warning,) = shared_account.open().take_inventory().warnings
    assert warning.startswith(f"There was no answer from {DISABLED_REGION}")


def test_inventory_warns_of_opt_in_region_that_rejects_keys(shared_account: FakeAccount) -> None:
    """An opt-in Region doesn't accept tokens from STS's global endpoint."""
    assert shared_account.open().take_inventory().warnings == ()
    shared_account.opt_in_regions = [DISABLED_REGION]
    (warning,) = shared_account.open().take_inventory().warnings
    assert warning.startswith(
        f"Your keys aren't accepted in {DISABLED_REGION}, so something may be left there."
    )


@pytest.mark.parametrize("kind", [CLUSTER_BACKUP, BACKUP], ids=lambda kind: kind.title)
def test_retained_backups_are_removed_by_tag_or_with_unnamed(kind: ResourceKind) -> None:
    account = FakeAccount()
    source = "DBClusterIdentifier" if kind is CLUSTER_BACKUP else "DBInstanceIdentifier"
    account.home.add(kind, "tagged", lesson_tags(ADA), AllocatedStorage=10, Status="retained")
    account.home.add(kind, "untagged", [], Status="retained", **{source: "aurora-lab-05"})
    account.home.add(kind, "somebodys", [], Status="retained", **{source: "shop"})
    aws = account.open()
    aws.remove_everything(yes=True)
    assert account.home.resource_names() == {"untagged", "somebodys"}
    aws.remove_everything(yes=True, unnamed=True)
    assert account.home.resource_names() == {"somebodys"}


@pytest.mark.parametrize(
    ("operation", "params", "resource"),
    [
        (
            "create_db_cluster",
            {"DBClusterIdentifier": "x", "Engine": "aurora-postgresql"},
            "cluster-auto-backup",
        ),
        (
            "create_db_instance",
            {"DBInstanceIdentifier": "x", "DBInstanceClass": "db.t4g.medium", "Engine": "postgres"},
            "auto-backup",
        ),
    ],
)
def test_create_calls_copy_their_tags_to_automated_backups(
    operation: str, params: dict[str, str], resource: str
) -> None:
    rds = boto3.client("rds", HOME_REGION, aws_access_key_id="key", aws_secret_access_key="secret")
    enable_backup_tagging(rds, on_lab=False)
    tags = lesson_tags(ADA)
    with Stubber(rds) as stub:
        expected = {**params, "Tags": tags, "TagSpecifications": [{"ResourceType": resource, "Tags": tags}]}
        stub.add_response(operation, {}, expected)
        getattr(rds, operation)(**params, Tags=tags)
        stub.add_response(operation, {}, {**params, "Tags": []})
        getattr(rds, operation)(**params, Tags=[])
        stub.assert_no_pending_responses()


def test_denied_delete_is_reported_with_price_and_rest_is_removed(shared_account: FakeAccount) -> None:
    shared_account.home.add(SNAPSHOT, "kept", lesson_tags(ADA), AllocatedStorage=100)
    shared_account.home.add(GROUP_KINDS[0], "group", lesson_tags(ADA))
    shared_account.home.denied = {SNAPSHOT.delete_operation}
    with pytest.raises(
        RealAwsError, match=r"still billed at up to \$0\.01 an hour, .*: DB snapshot kept"
    ) as raised:
        shared_account.open().remove_everything(yes=True)
    assert "DeleteDBSnapshot (AccessDenied)" in str(raised.value)
    assert shared_account.home.resource_names() == {"kept", "bobs", "bobs-1", "old", "old-1"}


def test_instance_is_removed_even_if_cluster_protection_cannot_be_lifted(shared_account: FakeAccount) -> None:
    shared_account.home.resources[CLUSTER][0]["DeletionProtection"] = True
    shared_account.home.denied = {CLUSTER.modify_operation}
    with pytest.raises(RealAwsError, match=r"still billed at .*DB cluster aurora-lab-05"):
        shared_account.open().remove_everything(yes=True)
    assert "aurora-lab-05-1" not in shared_account.home.resource_names()
    shared_account.home.denied = set()
    shared_account.open().remove_everything(yes=True)
    assert "aurora-lab-05" not in shared_account.home.resource_names()


def test_token_expiring_during_teardown_raises_credentials_error(shared_account: FakeAccount) -> None:
    shared_account.home.faults["delete_db_cluster"] = [aws_error("ExpiredToken", operation="DeleteDBCluster")]
    with pytest.raises(CredentialsError, match=r"have expired.*still billed at .*run the teardown again"):
        shared_account.open().remove_everything(yes=True)


def test_teardown_outlasts_timeout_while_it_makes_progress(
    shared_account: FakeAccount, clock: FakeClock
) -> None:
    shared_account.open().remove_everything(seconds=10, yes=True)
    assert clock.now > 2 * 10


def test_stalled_teardown_times_out_and_names_remaining_resources(shared_account: FakeAccount) -> None:
    shared_account.home.faults["delete_db_cluster"] = [
        aws_error("InvalidDBClusterStateFault") for _ in range(99)
    ]
    with pytest.raises(RealAwsError, match=r"Not removed, and still billed at .*DB cluster aurora-lab-05"):
        shared_account.open().remove_everything(seconds=60, yes=True)
