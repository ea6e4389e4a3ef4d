"""Tests the torture target for Aurora DSQL."""

import pytest

from aurora_lab.emulator.runtime import processes
from aurora_lab.harness.torture.dsql import DsqlTarget
from support.fakes.script import patch_everywhere
from support.fakes.scripted_region import REGION_DOWN

pytestmark = pytest.mark.extended

IDENTIFIER = "a" * 26


def region_status(status):
    return {
        "databases": [],
        "dsql": [{"id": "other", "status": "ACTIVE"}, {"id": IDENTIFIER, "status": status}],
    }


@pytest.fixture
def target(scripted, create_target):
    scripted.lab.answers["status"] = region_status("ACTIVE")
    target = create_target(DsqlTarget)
    target.identifier = IDENTIFIER
    return target


@pytest.fixture
def start_server(target, start_process):
    def start(identifier, port):
        data = target.home.data / f"dsql-{identifier}"
        data.mkdir()
        process = start_process("postgres", "-D", data, "-p", port)
        (data / "postmaster.pid").write_text(f"{process.pid}\n{data}\n0\n{port}\n")
        return process

    return start


def test_cluster_is_healthy_only_if_it_is_active_and_its_own_server_runs(target, scripted, start_server):
    start_server("other", 6002)
    assert not target.is_healthy()
    start_server(IDENTIFIER, 6001)
    assert target.is_healthy()
    for status in (region_status("CREATING"), REGION_DOWN):
        scripted.lab.answers["status"] = status
        assert not target.is_healthy()


def test_every_fault_kills_the_server(target, start_server, monkeypatch):
    server = start_server(IDENTIFIER, 6001)
    patch_everywhere(monkeypatch, processes, kill_server=lambda process, _folder: processes.freeze(process))
    assert target.apply_fault("instance", target.writer_and_readers()[0], "pause")
    assert processes.is_frozen(server)
