"""What a removal takes in an account that several people use, and how it goes on where AWS does not help."""

from __future__ import annotations

import re
import time

import boto3
import pytest
from botocore.exceptions import EndpointConnectionError
from botocore.stub import Stubber

from aurora_lab.course.real_aws.backup_tags import enable_backup_tagging
from aurora_lab.course.real_aws.errors import CredentialsError, RealAwsError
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
from aurora_lab.emulator.runtime import timeouts
from support.fakes.aws_account import (
    ACCOUNT,
    ADA,
    BOB,
    DISABLED_REGION,
    HOME_REGION,
    OTHER_REGION,
    FakeAccount,
    lesson_tags,
    make_client_error,
)

pytestmark = pytest.mark.usefixtures("no_network")

ROLE = f"arn:aws:sts::{ACCOUNT}:assumed-role"


class Clock:
    """Time that passes only while somebody sleeps."""

    def __init__(self) -> None:
        self.pauses: list[float] = []

    def sleep(self, seconds: float) -> None:
        self.pauses.append(seconds)

    def now(self) -> float:
        return sum(self.pauses)


@pytest.fixture(autouse=True)
def clock(monkeypatch: pytest.MonkeyPatch) -> Clock:
    """No test waits."""
    found = Clock()
    monkeypatch.setattr(time, "sleep", found.sleep)
    monkeypatch.setattr(timeouts, "monotonic", found.now)
    monkeypatch.setattr(timeouts, "load_factor", lambda: 1.0)
    return found


@pytest.fixture
def shared() -> FakeAccount:
    """An account in which Ada and Bob each have a cluster, and an earlier release has left one."""
    account = FakeAccount()
    account.home.add_cluster("aurora-lab-05", ADA)
    account.home.add_cluster("bobs", BOB, "08")
    account.home.add_cluster("old")
    return account


def test_the_first_call_shows_and_the_second_removes_what_is_yours(shared: FakeAccount) -> None:
    aws = shared.open()
    aws.remove_everything()
    assert "aurora-lab-05" in shared.home.resource_names(), (
        "nothing is deleted before somebody has read the list"
    )
    assert shared.printed[1] == "Yours, up to $0.07 an hour (prices of us-east-1):"
    assert shared.printed[-1].endswith("Run this cell again to delete what is yours.")
    shared.printed.clear()
    aws.remove_everything()
    assert shared.home.resource_names() == {"bobs", "bobs-1", "old", "old-1"}
    (title,) = [number for number, line in enumerate(shared.printed) if line.startswith("Other people's")]
    assert f"made by {BOB}" in shared.printed[title + 1]
    assert "nothing tagged made-by=aurora-lab with your name on it is left" in shared.printed[-1]


def test_an_argument_confirms_at_once(shared: FakeAccount) -> None:
    shared.open().remove_everything(yes=True)
    assert shared.home.resource_names() == {"bobs", "bobs-1", "old", "old-1"}


def test_what_was_made_since_the_list_was_shown_is_shown_first(shared: FakeAccount) -> None:
    aws = shared.open()
    aws.remove_everything()
    shared.home.add_cluster("newer", ADA)
    aws.remove_everything()
    assert {"aurora-lab-05", "newer"} <= shared.home.resource_names()
    aws.remove_everything()
    assert shared.home.resource_names() == {"bobs", "bobs-1", "old", "old-1"}


def test_what_has_nobodys_name_on_it_goes_only_when_asked_for(shared: FakeAccount) -> None:
    aws = shared.open()
    aws.remove_everything(yes=True)
    assert any(line.startswith("Nobody's name on it") for line in shared.printed)
    assert any("remove_everything(unnamed=True)" in line for line in shared.printed)
    aws.remove_everything(unnamed=True)
    assert "old" in shared.home.resource_names()
    aws.remove_everything(unnamed=True)
    assert shared.home.resource_names() == {"bobs", "bobs-1"}


def test_one_lesson_of_yours_goes_and_the_others_stay(shared: FakeAccount) -> None:
    shared.home.add_cluster("third", ADA, "03")
    shared.open().remove_everything("03", yes=True)
    assert {"aurora-lab-05", "bobs", "old"} <= shared.home.resource_names()
    assert "third" not in shared.home.resource_names()


def test_a_name_that_a_colleague_has_taken_up_meanwhile_is_theirs(
    shared: FakeAccount, clock: Clock, monkeypatch: pytest.MonkeyPatch
) -> None:
    def sleep(seconds: float) -> None:
        clock.sleep(seconds)
        if "aurora-lab-05" not in shared.home.resource_names():
            shared.home.add_cluster("aurora-lab-05", BOB)

    monkeypatch.setattr(time, "sleep", sleep)
    shared.open().remove_everything(yes=True)
    assert {"aurora-lab-05", "aurora-lab-05-1"} <= shared.home.resource_names()


def test_two_people_who_do_the_same_lesson_have_clusters_of_their_own() -> None:
    names = []
    for arn in (ADA, BOB):
        aws = FakeAccount(arn).open()
        with pytest.raises(RealAwsError, match="before you have seen its price"):
            _ = aws.name
        aws.begin(parse_plan("05 | 1 Aurora db.t4g.medium"))
        names.append(aws.name)
    assert len(set(names)) == 2
    assert all(re.fullmatch(r"aurora-lab-05-[0-9a-f]{6}", name) for name in names)


def test_what_somebody_else_has_put_into_your_cluster_is_not_yours(shared: FakeAccount, clock: Clock) -> None:
    (instance,) = [
        item for item in shared.home.resources[INSTANCE] if item[INSTANCE.id_field] == "aurora-lab-05-1"
    ]
    instance["TagList"] = lesson_tags(BOB)
    with pytest.raises(RealAwsError, match=r"still billed at .*DB cluster aurora-lab-05 in us-east-1"):
        shared.open().remove_everything(yes=True)
    assert "aurora-lab-05-1" in shared.home.resource_names()
    assert clock.now() < 60, "it is not waited for"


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
def test_a_tag_names_one_person(one: str, other: str, same: bool) -> None:
    assert (identify_owner(one) == identify_owner(other)) is same
    for value in (identify_owner(one).tag, identify_owner(other).tag):
        assert len(value) <= MAX_TAG_VALUE_CHARS
        assert not INVALID_TAG_CHARS.search(value)


def test_colleagues_who_share_a_role_are_told_apart_by_their_computers() -> None:
    arn = f"{ROLE}/Developer/botocore-session-17"
    me, colleague = identify_owner(arn), identify_owner(arn, "bob@elsewhere")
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


def test_a_removal_goes_on_after_the_connection_has_dropped(shared: FakeAccount, clock: Clock) -> None:
    dropped = [EndpointConnectionError(endpoint_url="https://rds") for _ in range(3)]
    aws = shared.open()
    looked = aws.take_inventory()
    shared.home.faults["describe_db_instances"] = [*dropped]
    aws.remove_resources(looked)
    assert "aurora-lab-05" not in shared.home.resource_names()
    assert clock.pauses[:3] == [30, 60, 120], "each pause is longer than the last"


@pytest.mark.parametrize(
    ("code", "status"), [("Throttling", 400), ("RequestLimitExceeded", 400), ("Oops", 503)]
)
@pytest.mark.parametrize("operation", ["delete_db_instance", "delete_db_cluster"])
def test_a_removal_goes_on_after_aws_was_too_busy(
    shared: FakeAccount, operation: str, code: str, status: int
) -> None:
    shared.home.faults[operation] = [
        make_client_error(code, operation, status),
        make_client_error(code, operation, status),
    ]
    shared.open().remove_everything(yes=True)
    assert "aurora-lab-05" not in shared.home.resource_names()


@pytest.mark.parametrize("kind", RESOURCE_KINDS, ids=lambda kind: kind.title)
def test_one_permission_that_is_missing_does_not_stop_the_rest(
    shared: FakeAccount, kind: ResourceKind
) -> None:
    shared.home.denied = {kind.describe_operation}
    aws = shared.open()
    if kind in (CLUSTER, INSTANCE):
        with pytest.raises(
            RealAwsError, match=rf"may be left.*{kind.title}s \({kind.describe_operation}: AccessDenied\)"
        ):
            aws.remove_everything(yes=True)
    else:
        aws.remove_everything(yes=True)
        assert any(f"You aren't allowed to list {kind.title}s" in line for line in shared.printed)
    assert "aurora-lab-05-1" not in shared.home.resource_names()
    assert ("aurora-lab-05" in shared.home.resource_names()) is (kind is CLUSTER)


def test_a_region_that_is_closed_to_you_is_named_once(shared: FakeAccount) -> None:
    shared.away.denied = {kind.describe_operation for kind in RESOURCE_KINDS}
    shared.open().remove_everything(yes=True)
    assert [line for line in shared.printed if "no access" in line] == [
        f"You have no access to RDS in {OTHER_REGION}. If you have ever used it there, ask your administrator."
    ]


def test_every_region_that_was_used_is_found(shared: FakeAccount) -> None:
    shared.away.add_cluster("second", ADA, "10")
    aws = shared.open()
    assert {thing.region for thing in aws.list_my_resources()} == {HOME_REGION, OTHER_REGION}
    aws.remove_everything(yes=True)
    assert shared.away.resource_names() == set()
    assert shared.printed[-1].endswith(f"is left in {HOME_REGION} and {OTHER_REGION}.")


def test_a_region_without_an_answer_is_named(shared: FakeAccount) -> None:
    shared.away.faults["describe_db_clusters"] = [EndpointConnectionError(endpoint_url="https://rds")]
    assert any(
        f"no answer from {OTHER_REGION}" in line for line in shared.open().take_inventory().format_lines()
    )


def test_a_region_that_is_on_and_refuses_the_keys_is_named(shared: FakeAccount) -> None:
    """It takes no token of STS's global endpoint."""
    assert shared.open().take_inventory().warnings == ()
    shared.opt_in_regions = [DISABLED_REGION]
    (sentence,) = shared.open().take_inventory().warnings
    assert sentence.startswith(
        f"Your keys aren't accepted in {DISABLED_REGION}, so something may be left there."
    )


@pytest.mark.parametrize("kind", [CLUSTER_BACKUP, BACKUP], ids=lambda kind: kind.title)
def test_a_retained_backup_is_found(kind: ResourceKind) -> None:
    account = FakeAccount()
    whose = {"DBClusterIdentifier": "aurora-lab-05", "DBInstanceIdentifier": "aurora-lab-05-1"}
    account.home.add(kind, "tagged", lesson_tags(ADA), AllocatedStorage=10, Status="retained")
    account.home.add(kind, "untagged", [], Status="retained", **whose)
    account.home.add(kind, "somebodys", [], Status="retained", DBClusterIdentifier="shop")
    aws = account.open()
    aws.remove_everything(yes=True)
    assert account.home.resource_names() == {"untagged", "somebodys"}
    aws.remove_everything(yes=True, unnamed=True)
    assert account.home.resource_names() == {"somebodys"}


@pytest.mark.parametrize(
    ("operation", "asked", "resource"),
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
def test_a_backup_gets_the_tags_of_what_it_is_of(
    operation: str, asked: dict[str, str], resource: str
) -> None:
    rds = boto3.client("rds", HOME_REGION, aws_access_key_id="key", aws_secret_access_key="secret")
    enable_backup_tagging(rds, on_lab=False)
    mine = lesson_tags(ADA)
    with Stubber(rds) as stub:
        wanted = {**asked, "Tags": mine, "TagSpecifications": [{"ResourceType": resource, "Tags": mine}]}
        stub.add_response(operation, {}, wanted)
        getattr(rds, operation)(**asked, Tags=mine)
        stub.add_response(operation, {}, {**asked, "Tags": []})
        getattr(rds, operation)(**asked, Tags=[])
        stub.assert_no_pending_responses()


def test_what_aws_refuses_for_good_is_left_with_its_price_and_the_rest_goes(shared: FakeAccount) -> None:
    shared.home.add(SNAPSHOT, "kept", lesson_tags(ADA), AllocatedStorage=100)
    shared.home.add(GROUP_KINDS[0], "group", lesson_tags(ADA))
    shared.home.denied = {SNAPSHOT.delete_operation}
    with pytest.raises(
        RealAwsError, match=r"still billed at up to \$0\.01 an hour .*: DB snapshot kept"
    ) as raised:
        shared.open().remove_everything(yes=True)
    assert "delete_db_snapshot (AccessDenied)" in str(raised.value)
    assert shared.home.resource_names() == {"kept", "bobs", "bobs-1", "old", "old-1"}


def test_the_last_instance_goes_though_its_cluster_is_protected(shared: FakeAccount) -> None:
    shared.home.resources[CLUSTER][0]["DeletionProtection"] = True
    shared.home.denied = {CLUSTER.modify_operation}
    with pytest.raises(RealAwsError, match=r"still billed at .*DB cluster aurora-lab-05"):
        shared.open().remove_everything(yes=True)
    assert "aurora-lab-05-1" not in shared.home.resource_names()
    shared.home.denied = set()
    shared.open().remove_everything(yes=True)
    assert "aurora-lab-05" not in shared.home.resource_names()


def test_keys_that_expire_meanwhile_are_told_from_other_trouble(shared: FakeAccount) -> None:
    shared.home.faults["delete_db_cluster"] = [make_client_error("ExpiredToken", "DeleteDBCluster")]
    with pytest.raises(CredentialsError, match=r"have expired.*still billed at .*run the same again"):
        shared.open().remove_everything(yes=True)


def test_what_goes_step_by_step_may_take_longer(shared: FakeAccount, clock: Clock) -> None:
    shared.open().remove_everything(seconds=10, yes=True)
    assert clock.now() > 2 * 10


def test_what_does_not_go_in_time_is_named(shared: FakeAccount) -> None:
    shared.home.faults["delete_db_cluster"] = [
        make_client_error("InvalidDBClusterStateFault") for _ in range(99)
    ]
    with pytest.raises(RealAwsError, match=r"Not removed, and still billed at .*DB cluster aurora-lab-05"):
        shared.open().remove_everything(seconds=60, yes=True)
