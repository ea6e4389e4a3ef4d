"""The statements of a blue/green deployment's replication, on scripted servers."""

from pathlib import Path
from typing import Any

import psycopg
import pytest

from aurora_lab.emulator.dataplane import logical_replication
from aurora_lab.emulator.dataplane.logical_replication import LogicalReplication
from aurora_lab.emulator.dataplane.types import ClusterError
from support.fakes.dataplane import add_instance, fake_postgresql_servers, write_files


@pytest.fixture
def servers(tmp_path: Path) -> Any:
    """The writers `blue` and `green`, each with two databases."""
    created = fake_postgresql_servers(tmp_path)
    created.sessions.expect("bgd_x", "rds_privileges", "pg_publication", "replication_", "CONNECTION LIMIT")
    add_instance(created, "blue")
    created.sessions.answers["datistemplate"] = [("postgres", 5), ("shop", 9)]
    return created


@pytest.fixture
def replication(servers: Any) -> LogicalReplication:
    return LogicalReplication("bgd_x", servers, "blue", servers, "green")


def test_publish_creates_only_what_is_missing(servers: Any, replication: LogicalReplication) -> None:
    servers.sessions.answers |= {
        "FROM pg_publication": lambda place, name: [()] * ((place, name) == ("blue/postgres", "bgd_x")),
        "FROM pg_replication_slots": lambda _, slot: [()] * (slot == "bgd_x_9"),
    }
    assert replication.publish() == 2
    assert [item[0] for item in servers.sessions.matching("CREATE PUBLICATION", "pg_create")] == [
        "blue/postgres",
        "blue/shop",
    ]
    assert [place for place, _ in servers.sessions.matching("CREATE EVENT TRIGGER")] == [
        "blue/postgres",
        "blue/shop",
    ]


def test_error_names_its_database(servers: Any, replication: LogicalReplication) -> None:
    servers.sessions.answers["CREATE PUBLICATION"] = psycopg.OperationalError("read-only\nHINT: wait")
    with pytest.raises(ClusterError, match=r"^read-only \(database postgres\)$"):
        replication.publish()


def test_interrupted_subscription_is_advanced_and_enabled(
    servers: Any, replication: LogicalReplication
) -> None:
    servers.sessions.answers["FROM pg_subscription"] = lambda place, _: [(77, place == "green/postgres", "")]
    replication.subscribe((1 << 32) + 255)
    advanced, enabled = servers.sessions.matching("origin_advance", "ENABLE")
    assert (advanced[0], advanced[2:], enabled[0]) == ("green/shop", ("pg_77", "1/FF"), "green/shop")


def test_only_outdated_subscriptions_are_repointed(servers: Any, replication: LogicalReplication) -> None:
    servers.sessions.answers["FROM pg_subscription"] = lambda place, name: (
        [(77, True, "old")] * ((place, name) == ("green/shop", "bgd_x"))
    )
    replication.repoint_subscriptions()
    ((place, statement),) = servers.sessions.matching("ALTER SUBSCRIPTION")
    prefix, _, literal = statement.partition(" CONNECTION ")
    conninfo = literal[1:-1].replace("''", "'")
    assert (place, prefix) == ("green/shop", 'ALTER SUBSCRIPTION "bgd_x"')
    assert psycopg.conninfo.conninfo_to_dict(conninfo)["port"] == "6001"
    servers.sessions.answers["FROM pg_subscription"] = lambda place, _: (
        [(77, True, conninfo)] * (place == "green/shop")
    )
    replication.repoint_subscriptions()
    assert len(servers.sessions.matching("ALTER SUBSCRIPTION")) == 1


@pytest.mark.parametrize(
    ("inactive", "errors", "reason"),
    [
        (0, 3, ""),
        (2, None, "(no apply worker is running)"),
        (2, 1, "conflicts with the green cluster's data; see its server log)"),
    ],
)
def test_failure_reason_blames_a_conflict_only_after_an_apply_error(
    servers: Any, replication: LogicalReplication, inactive: int, errors: int | None, reason: str
) -> None:
    servers.sessions.answers |= {
        "NOT active": lambda *asked: {("blue", "bgd_x"): [(inactive,)]}[asked],
        "apply_error_count": {"green": [(errors,)]}.get,
    }
    message = replication.failure_reason()
    assert (message.endswith(reason), "isn't replicating 2 of" in message) == (True, bool(reason))


@pytest.mark.parametrize(
    ("postgres", "shop", "lag"),
    [
        ([(True, 70)], [(True, 8)], 70),
        ([(True, -8)], [(True, -1)], 0),
        ([(True, 0)], [(False, 0)], None),
        ([], [], None),
    ],
)
def test_lag_is_that_of_the_slowest_database_if_all_replicate(
    servers: Any, replication: LogicalReplication, postgres: list[Any], shop: list[Any], lag: int | None
) -> None:
    servers.sessions.answers["confirmed_flush_lsn"] = lambda _, lsn, slot: {
        "0/10": {"bgd_x_5": postgres, "bgd_x_9": shop}
    }[lsn][slot]
    assert replication.lag_bytes(16) == lag


def test_clone_ends_where_its_newest_timeline_begins(servers: Any, replication: LogicalReplication) -> None:
    with pytest.raises(ClusterError, match="no timeline history"):
        replication.clone_lsn()
    histories = {
        f"pg_wal/0000000{last + 1}.history": "".join(f"{n}\t0/{n}0\tx\n" for n in range(1, last + 1))
        for last in (1, 2, 3)
    }
    write_files(servers.layout.data_dir("green"), histories)
    assert replication.clone_lsn() == 0x30


def test_cleanup_leaves_the_slots_to_the_source_which_drops_them(
    servers: Any, replication: LogicalReplication
) -> None:
    servers.sessions.answers |= {
        "datistemplate": [("shop", 9)],
        "FROM pg_subscription": lambda _, name: {"bgd_x": [()]}[name],
    }
    replication.unsubscribe()
    replication.unpublish()
    for text, place in {"slot_name = NONE": "green", "DROP PUBLICATION": "blue", "pg_drop": "blue"}.items():
        assert [item[0] for item in servers.sessions.matching(text)] == [f"{place}/shop"]


def test_connection_limits_leave_out_the_administrators_database(servers: Any) -> None:
    servers.sessions.answers["SELECT datname, datconnlimit"] = [("rdsadmin", -1), ('my "shop"', 20)]
    logical_replication.set_connection_limits(
        servers, "blue", logical_replication.get_connection_limits(servers, "blue")
    )
    assert servers.sessions.matching("ALTER") == [
        ("blue/postgres", 'ALTER DATABASE "my ""shop""" CONNECTION LIMIT 20')
    ]
