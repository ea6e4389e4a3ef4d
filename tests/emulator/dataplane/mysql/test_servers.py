"""Starting, stopping and cloning MySQL servers, on a fake runtime."""

from pathlib import Path

import pymysql
import pytest

from aurora_lab.emulator.dataplane.mysql import servers as mysql_servers
from aurora_lab.emulator.dataplane.types import ClusterError, InstanceSpec
from support.fakes.clock import FakeClock
from support.fakes.dataplane import add_instance, fake_mysql_servers


def test_clone_waits_only_for_another_clone(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    FakeClock(monkeypatch, mysql_servers)
    servers = fake_mysql_servers(tmp_path)
    errors = iter(
        [pymysql.OperationalError(3634, "too many clones"), pymysql.OperationalError(1007, "exists")]
    )
    servers.sessions.answers["CLONE"] = lambda *_: next(errors)
    with pytest.raises(ClusterError, match="one could not be cloned: exists"):
        servers.clone_writer("one", tmp_path / "copy")


@pytest.mark.parametrize(
    ("replicas", "kills"), [([(7,), (9,)], [("one", "KILL 7"), ("one", "KILL 9")]), (ClusterError(), [])]
)
def test_stop_disconnects_the_readers_if_the_server_answers(
    tmp_path: Path, replicas: object, kills: list[object]
) -> None:
    servers = fake_mysql_servers(tmp_path)
    add_instance(servers, "one")
    servers.sessions.answers = {"Binlog Dump": replicas, "KILL": []}
    servers.stop("one")
    assert (servers.sessions.matching("KILL"), servers.runtime.events) == (kills, ["stop one"])


def test_start_reports_that_it_keeps_the_case_of_table_names(tmp_path: Path) -> None:
    spec = InstanceSpec("shop", "db-ONE", 6001, {"lower_case_table_names": "1"})
    (message,) = fake_mysql_servers(tmp_path).start(spec, reader=False)
    assert message.startswith("shop keeps lower_case_table_names = 0, because")
