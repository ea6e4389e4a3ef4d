"""Tests how the torture target finds, judges and kills the processes of its region."""

import signal
from dataclasses import replace
from types import SimpleNamespace

import psutil
import psycopg
import pytest

from aurora_lab.emulator.client import client
from aurora_lab.emulator.runtime.processes import freeze, scan_command_lines
from aurora_lab.harness.torture import target as module
from aurora_lab.harness.torture.target import TortureTarget, is_dead_or_frozen, running_target
from aurora_lab.testing import temporary_region
from support.fakes.script import in_turn, patch_everywhere, patch_imports, resolve_answer
from support.fakes.scripted_region import REGION_DOWN, REGION_INFO

pytestmark = pytest.mark.extended


def cluster_status(status="available"):
    instances = [
        {"id": f"tortured-{number}", "az": f"us-west-2{zone}", "status": status, "server": "running"}
        for number, zone in enumerate("abc", 1)
    ]
    cluster = {"id": "tortured", "status": status, "instances": instances, "volume": None}
    return {"clusters": [cluster], "databases": [{"id": "replica"}]}


@pytest.fixture
def target(scripted, create_target):
    scripted.aws.expect("create_db_instance")
    instances = [
        {"DBInstanceIdentifier": f"tortured-{number}", "DbiResourceId": f"db-I{number}"}
        for number in (1, 2, 3)
    ]
    scripted.aws.answers["create_db_cluster"] = {"DBCluster": {"DbClusterResourceId": "cluster-C"}}
    scripted.aws.answers["describe_db_instances"] = {"DBInstances": instances}
    scripted.lab.answers["status"] = cluster_status()
    target = create_target(TortureTarget)
    target.provision()
    return target


@pytest.fixture
def servers(target, start_process):
    folder = target.home.data / "cluster-c"
    start_process("psql", folder / "instances/db-i1")
    return {
        "tortured-1": start_process("/bin/postgres", "-D", folder / "instances/db-i1"),
        "tortured-2": start_process("mysqld", folder, "--aurora-server-id=tortured-2"),
        "a1": start_process("pg_receivewal", "-D", folder / "volume/nodes/a1"),
        "b2": start_process("pg_receivewal", "-D", folder / "volume/nodes/b2"),
    }


def test_servers_are_found_by_name_unless_they_are_frozen(target, servers):
    assert {name: target.server_processes(name) for name in servers} == {
        name: [process] for name, process in servers.items()
    }
    freeze(servers["a1"])
    assert set(target.server_processes("a1", "b2", "tortured-1", "tortured-3")) == {
        servers["b2"],
        servers["tortured-1"],
    }


@pytest.mark.parametrize(
    ("kind", "name", "victim", "is_hit"),
    [
        ("instance", "tortured-1", "tortured-1", True),
        ("instance", "tortured-1", "tortured-2", False),
        ("az", "us-west-2a", "tortured-1", True),
        ("az", "us-west-2b", "b2", True),
        ("az", "us-west-2b", "a1", False),
        ("az", "us-west-2b", "tortured-1", False),
    ],
)
def test_fault_counts_only_if_it_stops_a_process_of_its_target(
    target, scripted, servers, *, kind, name, victim, is_hit
):
    scripted.lab.answers["fault"] = lambda **_: freeze(servers[victim])
    assert target.apply_fault(kind, name, "pause") is is_hit


def test_nothing_is_available_or_hit_while_the_region_is_down(target, scripted):
    assert [target.is_instance_available(name) for name in ("tortured-2", "other")] == [True, False]
    scripted.lab.answers["status"] = in_turn(cluster_status("rebooting"), REGION_DOWN)
    assert [target.is_instance_available("tortured-2") for _ in range(2)] == [False, False]
    scripted.lab.answers["fault"] = REGION_DOWN
    assert not target.apply_fault("az", "us-west-2a", "kill")


def test_sessions_time_out_unless_the_caller_says_otherwise(target, monkeypatch):
    patch_everywhere(monkeypatch, psycopg, connect=SimpleNamespace)
    session = target.connect("one.test")
    assert min(session.connect_timeout, session.tcp_user_timeout) > 0
    assert target.connect("one.test", connect_timeout=9).connect_timeout == 9


def test_killing_the_region_spares_its_servers_and_killing_all_spares_other_programs(
    target, start_process, monkeypatch
):
    def start_region():
        process = start_process("region")
        target.home.write_info(replace(REGION_INFO, pid=process.pid))
        return process

    servers = [
        start_process("postgres", target.home.data / "one"),
        start_process("worker", cwd=target.home.folder),
    ]
    other = start_process("postgres", "/elsewhere")
    ours = {process.pid for process in (*servers, other)}
    patch_imports(
        monkeypatch,
        module,
        scan_command_lines=lambda: (each for each in scan_command_lines() if each[0] in ours),
    )
    assert not target.kill_region()
    region = start_region()
    assert target.kill_region()
    assert list(map(is_dead_or_frozen, (region, *servers))) == [True, False, False]
    region = start_region()
    assert target.kill_all_processes() == 3
    assert list(map(is_dead_or_frozen, (region, *servers, other))) == [True, True, True, False]
    target.home.write_info(REGION_INFO)
    assert target.kill_all_processes() == 0


def test_only_wal_receivers_are_stopped_with_a_pending_sigterm(target, monkeypatch):
    def has_exited(*_):
        raise psutil.NoSuchProcess(0)

    signals = []
    receiver = SimpleNamespace(cmdline=lambda: ["postgres:", "walreceiver"], send_signal=signals.append)
    exited = SimpleNamespace(cmdline=receiver.cmdline, send_signal=has_exited)
    checkpointer = SimpleNamespace(cmdline=lambda: ["postgres:", "checkpointer"])
    families = [has_exited, lambda: [checkpointer, exited], lambda: [receiver]]
    postmasters = [(SimpleNamespace(children=children), None) for children in families]
    patch_imports(monkeypatch, module, find_postmasters={target.home.data: postmasters}.get)
    assert target.stall_wal_receivers() == [exited, receiver]
    assert signals == [signal.SIGSTOP, signal.SIGTERM]


@pytest.mark.parametrize("error", [None, REGION_DOWN, OSError(), psutil.NoSuchProcess(0)])
@pytest.mark.parametrize("keep_files", [False, True])
def test_region_is_removed_even_if_it_does_not_stop_unless_its_files_are_kept(
    scripted, monkeypatch, error, keep_files
):
    killed, removed = [], []

    class Target(TortureTarget):
        def provision(self):
            pass

        def kill_all_processes(self):
            killed.append(self.home.folder)
            if error:
                raise error if isinstance(error, psutil.Error) else OSError

    patch_everywhere(
        monkeypatch,
        temporary_region,
        create_temporary_home=lambda *_, **__: scripted.home,
        remove_temporary_home=lambda home: removed.append(home.folder),
    )
    patch_everywhere(
        monkeypatch, client, start_region=lambda *_: None, stop_region=lambda _: resolve_answer(error)
    )
    with running_target(Target) as target:
        target.keep_files = keep_files
    assert (killed, removed) == ([scripted.home.folder], [] if keep_files else [scripted.home.folder])
