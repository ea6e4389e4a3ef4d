"""Tests the baselines, which run real servers without a region."""

from contextlib import closing

import pytest

from aurora_lab.common.home import Home
from aurora_lab.common.ports import find_free_port
from aurora_lab.emulator.dataplane.connections import connect
from aurora_lab.emulator.runtime.processes import scan_command_lines
from aurora_lab.harness.bench import baselines
from support.temp_folders import temporary_server_folder
from support.waiting import eventually

pytestmark = pytest.mark.extended


@pytest.fixture(scope="module")
def server_home():
    """The tests share it, because creating its template takes seconds."""
    with temporary_server_folder() as folder:
        yield Home(folder, folder)


def query(manual, server, statement):
    with connect(server.address, manual.password) as connection:
        return connection.execute(statement).fetchall()


def test_bare_http_server_is_timed_until_it_listens(monkeypatch, tmp_path):
    marker = tmp_path / "listens"
    script = baselines.HTTP_SERVER_SCRIPT.replace("print(", f"open({str(marker)!r}, 'w').close()\nprint(")
    monkeypatch.setattr(baselines, "HTTP_SERVER_SCRIPT", script)
    assert 0 < baselines.time_http_server_start() < 300
    assert marker.exists()


@pytest.mark.slow
def test_manual_cluster_has_a_writer_and_two_streaming_readers_until_it_is_closed(server_home):
    with closing(baselines.ManualCluster(server_home)) as manual:
        servers = manual.start_three_servers()
        assert query(manual, servers[0], baselines.COUNT_STREAMING_SQL) == [(2,)]
        roles = [query(manual, server, "SELECT pg_is_in_recovery()") for server in servers]
        assert roles == [[(False,)], [(True,)], [(True,)]]
    assert not any(server.is_running() or server.spec.data.exists() for server in servers)


@pytest.mark.slow
def test_wal_receiver_is_a_synchronous_standby_under_its_name(server_home):
    with closing(baselines.ManualCluster(server_home)) as manual:
        port = find_free_port()
        server = manual.start_server(port, port, "synchronous_standby_names = 'ANY 1 (b2)'\n")
        receiver = manual.start_wal_receiver("b2", port)
        standbys = "SELECT application_name, sync_state FROM pg_stat_replication"
        eventually(lambda: query(manual, server, standbys) == [("b2", "quorum")], "b2 is in the quorum")
    eventually(lambda: not receiver.is_running(), "the receiver has exited")


@pytest.mark.slow
@pytest.mark.parametrize("measure", [baselines.time_manual_cluster_start, baselines.time_manual_failover])
def test_timed_baseline_leaves_no_servers(server_home, measure):
    assert measure(server_home) > 0
    assert list(scan_command_lines(str(server_home.data / "by-hand"))) == []
