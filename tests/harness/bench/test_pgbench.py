"""Tests how pgbench is run and read."""

import socket

import pytest
from psycopg.conninfo import conninfo_to_dict

from aurora_lab.harness.bench import pgbench
from aurora_lab.harness.bench.region import BenchRegion
from support.fakes.lab_api import cluster_status, instance_status
from support.fakes.script import patch_imports

pytestmark = pytest.mark.extended


@pytest.fixture
def install_pgbench(tmp_path, monkeypatch):
    def install(script):
        (tmp_path / "pgbench").write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / "pgbench").chmod(0o755)

    patch_imports(monkeypatch, pgbench, client_bin_folder=lambda: tmp_path)
    return install


def test_options_are_separate_arguments_and_the_login_is_one(install_pgbench):
    install_pgbench('printf "%s|" "$@"')
    assert pgbench.run_pgbench("host=a port=1 password=secret", "-S -c 8") == "-S|-c|8|host=a port=1|"


def test_rate_leaves_out_the_time_to_connect(install_pgbench):
    install_pgbench(
        "echo 'tps = 9.5 (including reconnection times)'; echo 'tps = 1204.25 (without initial connection time)'"
    )
    assert pgbench.measure_tps("host=a", "-S") == 1204.25


def test_slice_that_logins_used_up_is_repeated_with_more_time(install_pgbench):
    install_pgbench('case "$*" in *"-T 10 "*) echo "tps = 7.5 (without initial connection time)";; esac')
    assert pgbench.measure_tps("host=a", "-S -T 1") == 7.5


@pytest.mark.parametrize(
    ("script", "message"),
    [
        ("echo partial; echo 'no such table' >&2; exit 1", "pgbench failed: no such table"),
        ("echo 'nothing was run'", "pgbench's output has no tps line: nothing was run"),
    ],
)
def test_run_without_a_rate_is_an_error_with_pgbenchs_words(install_pgbench, script, message):
    install_pgbench(script)
    with pytest.raises(RuntimeError, match=f"^{message}$"):
        pgbench.measure_tps("host=a", "-S")


def test_direct_login_differs_from_the_routed_one_only_in_its_port(scripted):
    cluster = BenchRegion(scripted.home).new_cluster_handle()
    scripted.aws.answers["describe_db_clusters"] = {"DBClusters": [{"Endpoint": "bench.test"}]}
    scripted.lab.clusters = [cluster_status(cluster.name, instance_status("one", "writer", server_port=6001))]
    routed = conninfo_to_dict(pgbench.routed_conninfo(cluster))
    assert (routed["host"], routed["sslmode"]) == ("bench.test", "verify-full")
    assert conninfo_to_dict(pgbench.direct_conninfo(cluster)) == routed | {"port": "6001"}


def test_minimal_relay_forwards_both_directions_and_their_ends():
    with (
        socket.create_server(("127.0.0.1", 0)) as listener,
        pgbench.run_minimal_relay(listener.getsockname()[1]) as port,
        socket.create_connection(("127.0.0.1", port)) as client,
        listener.accept()[0] as server,
    ):
        for source, sink in (client, server), (server, client):
            source.sendall(b"bytes")
            source.shutdown(socket.SHUT_WR)
            assert sink.recv(10, socket.MSG_WAITALL) == b"bytes"
