"""Tests lesson 20's shop, its network, its measurements and its cleanup, on fakes."""

import subprocess
from pathlib import Path
from types import SimpleNamespace

import psycopg
import pytest

from aurora_lab.course.scenarios import lesson_20
from aurora_lab.course.scenarios.checkout import Checkout
from aurora_lab.course.scenarios.lesson_20 import DUMP_MARK, ShopMoveScenario, StepOrderError
from support.fakes.aws import aws_error
from support.fakes.scenarios import WRITER_HOST
from support.fakes.script import in_turn

pytestmark = pytest.mark.extended

OLD_HOST = "shop-old.rds.test"
REPLICA = {"ReplicationSourceIdentifier": "arn:old"}
IN_VPC = {"Name": "vpc-id", "Values": ["vpc-1"]}


class InstantCheckout(Checkout):
    """Confirms one order as soon as it starts, unless `refusal` is set."""

    refusal = ""
    is_running = False

    def start(self, host):
        self.host, self.last_error, self.is_running = host, self.refusal, True
        self.next_order += not self.refusal

    def stop(self):
        self.is_running = False


@pytest.fixture
def checkout(fakes):
    fakes.patch(lesson_20, "_checkout", checkout := InstantCheckout())
    return checkout


@pytest.fixture
def shop(fakes, checkout, monkeypatch, tmp_path):  # noqa: ARG001 - it replaces the real one
    fakes.db.expect("shop_app", "gift_cards", "relpersistence")
    monkeypatch.chdir(tmp_path)
    fakes.add_instance("shop-old", None, DBInstanceArn="arn:old", DeletionProtection=False)
    fakes.db.answers = {
        "select to_regclass": [("orders",)],
        "select max(id)": [(400_002,)],
        "'phone'": [(9_000_001,)],
    }
    return ShopMoveScenario(fakes.cluster)


@pytest.fixture
def network(fakes):
    """The lesson's VPC, and the IDs of its security groups by name."""
    network = SimpleNamespace(vpcs=["vpc-1"], groups={"default": "sg-0", "shop-aurora": "sg-1"}, rules=[])

    subnets = [{"SubnetId": name, "CidrBlock": block} for name, (block, _) in lesson_20.SUBNETS.items()]

    def describe_vpcs(Filters):
        assert Filters == [{"Name": "tag:Name", "Values": ["shop"]}, {"Name": "tag:lesson", "Values": ["20"]}]
        return {"Vpcs": [{"VpcId": vpc} for vpc in network.vpcs]}

    def describe_groups(Filters=(), GroupIds=()):
        assert IN_VPC in Filters or GroupIds == ["sg-2"]
        names = next((item["Values"] for item in Filters if item["Name"] == "group-name"), network.groups)
        return {
            "SecurityGroups": [
                {"GroupName": name, "GroupId": group_id, "IpPermissions": network.rules}
                for name, group_id in network.groups.items()
                if name in names
            ]
        }

    fakes.aws.answers |= {
        "describe_vpcs": describe_vpcs,
        "describe_security_groups": describe_groups,
        "describe_subnets": lambda Filters: {"Subnets": subnets * (Filters == [IN_VPC])},
    }
    return network


def test_set_up_reuses_a_network_that_is_left(fakes, shop, network):
    del fakes.instances["shop-old"]
    network.groups["shop-old"] = "sg-2"
    network.rules.append({"IpProtocol": "tcp"})
    fakes.aws.answers["create_db_subnet_group"] = aws_error("DBSubnetGroupAlreadyExists")
    shop.set_up()
    assert [name for name, _ in fakes.changes] == ["create_db_instance"]


@pytest.mark.parametrize(
    ("clusters", "options", "drops_role", "sells_cards"),
    [
        ([], {}, True, False),
        (["shop-trial"], {"all_tables": True}, False, True),
        (["shop"], {"all_tables": True}, True, False),
    ],
)
def test_later_set_up_changes_the_source_only_before_it_is_copied(
    fakes, shop, checkout, *, clusters, options, drops_role, sells_cards
):
    fakes.clusters.clear()
    for name in clusters:
        fakes.add_cluster(name)
    checkout.login, checkout.next_order = {"user": "shop_app"}, 7
    shop.set_up(**options)
    assert [len(fakes.db.find(text)) for text in ("drop role", "create unlogged")] == [
        drops_role,
        sells_cards,
    ]
    assert (checkout.login, checkout.next_order) == ({}, 400_004)


@pytest.mark.parametrize(
    ("writer", "orders", "host"),
    [
        ("shop-1", [("orders",)], WRITER_HOST),
        (None, [("orders",)], OLD_HOST),
        ("shop-1", [(None,)], OLD_HOST),
        ("shop-1", psycopg.OperationalError(), OLD_HOST),
    ],
)
def test_new_kernel_sells_on_the_cluster_only_if_that_is_promoted_and_has_the_orders(
    fakes, shop, checkout, *, writer, orders, host
):
    fakes.writers["shop"] = writer
    fakes.db.answers["select to_regclass"] = orders
    shop.log_in_as("app", "pw")
    assert (checkout.host, checkout.login, fakes.clock.now) == (host, {"user": "app", "password": "pw"}, 0)
    assert {login["host"] for login in fakes.db.logins("select max")} == {OLD_HOST, host}


@pytest.mark.parametrize("host", [..., "shop"])
def test_resume_needs_an_endpoint(shop, host):
    with pytest.raises(ValueError, match="resume needs an endpoint"):
        shop.resume(host)


@pytest.mark.parametrize(
    ("host", "cluster", "seconds"),
    [
        (WRITER_HOST, REPLICA, 0),
        (WRITER_HOST, {}, 15),
        (OLD_HOST, REPLICA, 15),
    ],
)
def test_refused_shop_keeps_trying_unless_nobody_is_promoting_the_replica(
    fakes, shop, checkout, *, host, cluster, seconds
):
    fakes.clusters["shop"].update(cluster)
    checkout.refusal = "read-only"
    shop.resume(host)
    assert fakes.printed()[-1] == f"The shop can't write to {host.partition('.')[0]}: read-only"
    assert round(fakes.clock.now) == seconds


def test_shop_must_not_resume_before_the_promotion_has_finished(fakes, shop):
    fakes.clusters["shop"].update(REPLICA)
    shop.resume(WRITER_HOST)
    fakes.clusters["shop"].update(Status="promoting")
    for step in (shop.check_promotion_started, lambda: shop.resume(WRITER_HOST)):
        with pytest.raises(StepOrderError, match="resumed before the promotion"):
            step()


def test_waiting_for_the_replica_belongs_between_the_pause_and_the_promotion(fakes, shop):
    fakes.clusters["shop"].update(REPLICA)
    shop.resume(OLD_HOST)
    with pytest.raises(StepOrderError, match="still taking orders"):
        shop.check_step_order()
    shop.pause()
    shop.check_step_order()
    for fields in (REPLICA | {"Status": "promoting"}, {}):
        fakes.add_cluster("shop", **fields)
        with pytest.raises(StepOrderError, match="promotion has already started"):
            shop.check_step_order()


def test_source_metrics_are_printed_in_megabytes_once_all_have_a_value(fakes, shop):
    values = {
        "FreeStorageSpace": 2e10,
        "OldestReplicationSlotLag": -1e6,
        "TransactionLogsDiskUsage": 1_260_000,
    }
    fakes.aws.answers["get_metric_statistics"] = lambda MetricName, **_: {
        "Datapoints": [{"Average": values[MetricName]}] * (fakes.clock.now >= list(values).index(MetricName))
    }
    shop.print_source_metrics()
    assert fakes.printed() == [
        "FreeStorageSpace             20,000.0 MB",
        "OldestReplicationSlotLag          0.0 MB",
        "TransactionLogsDiskUsage          1.3 MB",
    ]
    assert fakes.clock.now == 2


@pytest.mark.parametrize(
    ("states", "line", "seconds"),
    [
        (["ALARM"], "busy is ALARM. Why.", 0),
        (["OK"], "busy is OK. Why.", 18),
        ([], "There is no alarm named busy.", 0),
    ],
)
def test_alarm_is_awaited_for_three_lab_minutes(fakes, shop, states, line, seconds):
    fakes.aws.answers["describe_alarms"] = lambda AlarmNames: {
        "MetricAlarms": [
            {"StateValue": state, "StateReason": "Why."} for state in states if AlarmNames == ["busy"]
        ]
    }
    shop.wait_for_alarm("busy")
    assert (fakes.printed()[-1], round(fakes.clock.now)) == (line, seconds)


def test_downtime_of_each_move_is_its_longest_gap_between_orders(fakes, shop, checkout, assert_plot):
    shop.plot_downtime()
    assert fakes.printed()[0].startswith("There is nothing to plot yet.")
    for label, seconds in (("a dump", 8), ("a replica", 1.5)):
        with shop.measure(label):
            checkout.confirmed_at.append(fakes.clock.monotonic())
            fakes.clock.sleep(seconds)
            checkout.confirmed_at.append(fakes.clock.monotonic())
    assert fakes.printed() == [
        "The shop is writing orders to shop.",
        "Downtime with a dump: 8.0 s",
        "Downtime with a replica: 1.5 s",
    ]
    assert checkout.confirmed_at is None
    shop.plot_downtime()
    assert_plot("moves")


@pytest.mark.parametrize("state", [{"is_running": False}, {"last_error": "read-only"}])
def test_move_after_which_the_shop_does_not_sell_has_no_downtime(fakes, shop, checkout, state):
    with shop.measure("a dump"):
        vars(checkout).update(state)
    assert (fakes.printed()[-1], shop.moves) == (
        "The shop isn't taking orders, so its downtime hasn't ended.",
        {},
    )


def test_failed_restore_raises_what_pg_restore_printed(fakes, shop):
    commands = []

    def run(command, **_):
        commands.append(" ".join(command))
        return subprocess.CompletedProcess(command, len(commands) - 1, "", "no role agency\n")

    fakes.patch_everywhere(subprocess, run=run)
    with pytest.raises(RuntimeError, match=r"^no role agency$"):
        shop.restore_dump(WRITER_HOST)
    assert fakes.printed()[0] == "→ pg_dump --host=shop-old... --format=custom --file=shop.dump"


@pytest.mark.parametrize("is_protected", [True, False])
@pytest.mark.usefixtures("network")
def test_everything_is_deleted_even_if_it_is_protected(fakes, shop, checkout, is_protected):
    fakes.aws.expect("delete_security_group", "delete_subnet", "delete_vpc")
    fakes.aws.expect("modify_db_cluster", "modify_db_instance")
    fakes.aws.expect("delete_alarms")
    for item in (fakes.clusters["shop"], fakes.instances["shop-old"]):
        item["DeletionProtection"] = is_protected
    fakes.aws.answers["delete_db_subnet_group"] = in_turn(aws_error("DBSubnetGroupNotFoundFault"), {})
    Path("shop.dump").write_text(DUMP_MARK if is_protected else "mine")
    shop.resume(OLD_HOST)
    shop.start_forgotten_client()
    shop.delete_everything()
    requests = dict(fakes.changes)
    assert (fakes.clusters, fakes.instances, requests["delete_vpc"]) == ({}, {}, {"VpcId": "vpc-1"})
    if is_protected:
        assert not any(
            requests[f"modify_db_{kind}"]["DeletionProtection"] for kind in ("cluster", "instance")
        )
    assert Path("shop.dump").exists() is not is_protected
    assert (checkout.is_running, checkout.host, checkout.next_order, fakes.db.open_sessions()) == (
        False,
        "",
        0,
        [],
    )


@pytest.mark.parametrize("is_selling", [True, False])
@pytest.mark.parametrize("has_phone", [True, False])
def test_rollback_restores_the_clients_as_they_were(fakes, shop, checkout, is_selling, has_phone):
    shop.log_in_as("app", "pw")
    checkout.is_running = is_selling
    if has_phone:
        assert shop.start_forgotten_client() == 9_000_001
    clients = shop._describe_clients()
    checkout.host, checkout.login, checkout.next_order = OLD_HOST, {}, 500_000
    shop._before_rollback()
    assert (checkout.is_running, fakes.db.open_sessions()) == (False, [])
    shop._after_rollback(clients)
    assert (checkout.host, checkout.login["user"], checkout.is_running) == (WRITER_HOST, "app", is_selling)
    assert checkout.next_order == (400_004 if is_selling else 0)
    phone = {"host": OLD_HOST, "autocommit": True, "application_name": "phone orders"}
    assert [session.params for session in fakes.db.open_sessions()] == [phone] * has_phone


def test_rollback_to_before_the_shop_existed_touches_nothing(fakes, shop):
    fakes.instances.clear()
    shop._after_rollback(None)
    assert fakes.db.sessions == []
