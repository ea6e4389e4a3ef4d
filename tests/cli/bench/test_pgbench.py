"""Tests how pgbench is run and read, and the router's benchmark."""

from collections import Counter

import pytest
from psycopg.conninfo import conninfo_to_dict

from aurora_lab.cli.bench import pgbench
from aurora_lab.cli.bench.report import ResultRow


@pytest.fixture
def install_pgbench(tmp_path, monkeypatch):
    def install(script):
        (tmp_path / "pgbench").write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / "pgbench").chmod(0o755)

    monkeypatch.setattr(pgbench, "client_bin_folder", lambda: tmp_path)
    return install


def test_options_are_separate_arguments_and_the_login_is_one(install_pgbench):
    install_pgbench('printf "%s|" "$@"')
    assert pgbench.run_pgbench("host=a port=1", "-S -c 8") == "-S|-c|8|host=a port=1|"


def test_rate_leaves_out_the_time_to_connect(install_pgbench):
    install_pgbench(
        "echo 'tps = 9.5 (including reconnection times)'; echo 'tps = 1204.25 (without initial connection time)'"
    )
    assert pgbench.measure_tps("host=a", "-S") == 1204.25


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


def test_direct_login_differs_from_the_routed_one_only_in_its_port(bench, simulation):
    cluster = bench.create_cluster(1)
    routed = conninfo_to_dict(pgbench.routed_conninfo(cluster))
    assert (routed["host"], routed["user"], routed["sslmode"]) == ("bench1.test", "bench", "verify-full")
    assert routed["password"] == cluster.login.password
    port = str(simulation.created[0].port)
    assert conninfo_to_dict(pgbench.direct_conninfo(cluster)) == routed | {"port": port}


def test_router_is_compared_with_direct_connections_across_restarts(bench, simulation):
    assert list(pgbench.measure_router(bench)) == [
        ResultRow("`pgbench -S -c 1` through the router", 80, "tps", 100, "direct", at_least=0.7, noise=0),
        ResultRow("`pgbench -S -c 8` through the router", 640, "tps", 800, "direct", at_least=0.7, noise=0),
    ]
    assert len(simulation.launches) == 3
    assert Counter(simulation.pgbench_runs) == {
        ("direct", pgbench.INIT_OPTIONS): 1,
        ("direct", "-S -c 1 -T 1"): 6,
        ("router", "-S -c 1 -T 1"): 6,
        ("direct", "-S -c 8 -T 1"): 6 + 3,  # with a warm-up after each restart
        ("router", "-S -c 8 -T 1"): 6,
    }
