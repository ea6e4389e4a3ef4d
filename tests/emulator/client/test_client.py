"""Tests starting, finding, replacing and calling a region, with a stub of its API and a fake of its process."""

import io
import json
import threading
from contextlib import ExitStack
from dataclasses import replace
from http.server import BaseHTTPRequestHandler, HTTPServer
from types import SimpleNamespace
from unittest.mock import Mock

import psutil
import pytest
from filelock import FileLock

from aurora_lab.common.home import Home, RegionInfo
from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.client import RegionError, RegionUnhealthyError, ReleaseAge
from aurora_lab.emulator.controlplane import orphans, release
from aurora_lab.emulator.runtime import processes
from support.fakes.clock import FakeClock
from support.fakes.script import patch_everywhere, patch_imports

PID = 4711


@pytest.fixture
def home(tmp_path):
    return Home(tmp_path / "home")


@pytest.fixture
def region(home, monkeypatch):
    """A region whose `responses` are documents, or pairs of a status and a body. Any other request gets none."""
    region = SimpleNamespace(responses={"clock": {"pid": PID, "scale": 10}}, requests=[], process=Mock())

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            route = self.path.removeprefix("/_lab/")
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            assert self.headers["Content-Type"] == "application/json"
            region.requests.append((route, json.loads(body or "null"), self.headers["X-Aurora-Lab-Token"]))
            if (response := region.responses.get(route)) is not None:
                status, text = response if isinstance(response, tuple) else (200, json.dumps(response))
                self.send_response(status)
                self.end_headers()
                self.wfile.write(text.encode())

        do_POST = do_GET  # noqa: N815

        def log_message(self, *_):
            pass

    patch_imports(
        monkeypatch, client, psutil, pid_exists={1, PID}.__contains__, Process={PID: region.process}.get
    )
    patch_imports(monkeypatch, client, release, region_code_digest=lambda: "ours")
    monkeypatch.delenv("AWS_SDK_UA_APP_ID", raising=False)
    home.folder.mkdir()
    with ExitStack() as stack:
        server = stack.enter_context(HTTPServer(("127.0.0.1", 0), Handler))
        threading.Thread(target=server.serve_forever, args=[0.002], daemon=True).start()
        stack.callback(server.shutdown)
        region.info = RegionInfo(PID, server.server_port, "127.0.0.1", 1, "token", "us-west-2", "containers")
        region.lock = stack.enter_context(FileLock(home.lock_file))
        home.write_info(region.info)
        yield region


@pytest.mark.parametrize(
    ("pid", "response", "is_found"),
    [
        (PID, {"pid": PID}, True),
        (PID, {}, True),
        (PID, {"pid": 5}, False),
        (1, {"pid": 5}, True),
        (5, {}, False),
    ],
    ids=["ours", "older release", "another home's", "in a sandbox", "process is gone"],
)
def test_region_is_found_only_if_its_own_process_answers(home, region, pid, response, is_found):
    home.write_info(info := replace(region.info, pid=pid))
    region.responses["clock"] = response
    assert client.find_running_region(home) == (info if is_found else None)


@pytest.mark.parametrize(
    ("response", "error", "message"),
    [
        ((400, '{"error": "No."}'), RegionError, "No."),
        ((499, "{}"), RegionError, "The region responded with HTTP 499."),
        ((500, "<html>"), RegionUnhealthyError, "The region responded with HTTP 500."),
        ((503, "[]"), RegionUnhealthyError, "The region responded with HTTP 503."),
    ],
)
def test_error_response_keeps_its_message_and_tells_whose_fault_it_is(home, region, response, error, message):
    region.responses["status"] = response
    with pytest.raises(RegionError) as raised:
        client.region_status(home)
    assert (raised.type, str(raised.value)) == (error, message)


def test_no_response_means_unresponsive_only_while_the_home_is_locked(home, region):
    with pytest.raises(client.RegionUnresponsiveError, match=f"process {PID}"):
        client.fetch_live_state(home)
    region.lock.release()
    region.responses.clear()
    for request in (
        lambda: client.fetch_live_state(home),
        lambda: client.read_lab_api(region.info, "closed", region="eu-west-1"),
    ):
        with pytest.raises(RegionError, match="is not running"):
            request()
    assert client.find_running_region(home) is None


def test_only_a_fault_names_its_lesson_and_a_notebook_signs_with_its_fault_key(home, region, monkeypatch):
    region.responses = {"fault": {}, "fault?region=eu-west-1": {}, "scale?region=eu-west-1": {}}
    client.call_lab_api(home, "fault", {"kind": "az"})
    monkeypatch.setenv("AWS_SDK_UA_APP_ID", "aurora-lab-lesson-07")
    home.write_info(replace(region.info, token="", fault_key="key"))
    home.region = "eu-west-1"
    client.call_lab_api(home, "fault", {"kind": "az"})
    client.call_lab_api(home, "scale", {})
    assert region.requests == [
        ("fault", {"kind": "az"}, "token"),
        ("fault?region=eu-west-1", {"kind": "az", "lesson": "07"}, "key"),
        ("scale?region=eu-west-1", {}, "key"),
    ]


def test_scale_and_blocked_instances_are_read(home, region):
    region.responses |= {
        "clock?": {"scale": 10},
        "closed?region=a": {"instances": {"shop-1": "no rule"}},
        "closed?region=b": {"instances": {}},
    }
    assert client.fetch_clock_scale(home) == client.read_lab_api(region.info, "clock")["scale"] == 10
    closed = [client.read_lab_api(region.info, "closed", region=name) for name in "ab"]
    assert [item["instances"] for item in closed] == [{"shop-1": "no rule"}, {}]


@pytest.mark.parametrize(
    ("releases", "token", "age"),
    [
        (["older", "ours"], "token", ReleaseAge.SAME),
        (["ours", "newer"], "token", ReleaseAge.LATER),
        (["older"], "token", ReleaseAge.EARLIER),
        (None, "token", ReleaseAge.EARLIER),
        (["older"], "", ReleaseAge.SAME),
    ],
)
def test_only_an_earlier_release_is_restarted_with_its_settings(
    *, home, region, monkeypatch, releases, token, age
):
    home.write_info(info := replace(region.info, token=token))
    region.responses["status"] = {
        "releases": releases,
        "scale": 7,
        "clusters": [{"instances": [{"connections": 2}, {}]}, {}],
        "databases": [{"connections": 3}],
    }
    running = client.inspect_running_region(home)
    assert running == client.RunningRegion(info, age, 7, 5)
    assert running.upgrade_message.endswith("are kept. This closes its open connections (5).")
    assert replace(running, connections=0).upgrade_message.endswith("are kept.")

    new_region = replace(info, pid=PID + 1)

    def start_region(_home, runtime, scale, _progress):
        assert (home.info_file.exists(), runtime, scale) == (False, "containers", 7)
        return new_region

    patch_everywhere(monkeypatch, client, stop_region=lambda home: home.info_file.unlink())
    patch_everywhere(monkeypatch, client, start_region=start_region)
    assert client.upgrade_region(home) == (new_region if age is ReleaseAge.EARLIER else info)
    assert home.info_file.exists() is (age is not ReleaseAge.EARLIER)


def test_unhealthy_region_is_left_alone_and_a_stopped_one_is_started(home, region, monkeypatch):
    region.responses["status"] = (500, "")
    assert client.inspect_running_region(home) == client.RunningRegion(region.info, ReleaseAge.SAME, 0, 0)
    home.info_file.unlink()
    patch_everywhere(monkeypatch, client, start_region=lambda home, progress: (home, progress))
    assert client.upgrade_region(home, print) == (home, print)


def test_upgrade_does_not_wait_for_another_one_forever(home, region, monkeypatch):
    monkeypatch.setattr(client, "START_STALL_SECONDS", 0)
    monkeypatch.setattr(client, "STOP_TIMEOUT_SECONDS", 0)
    with (
        FileLock(home.folder / "update.lock"),
        pytest.raises(RegionError, match="another process that is upgrading"),
    ):
        client.upgrade_region(home)
    assert region.requests == []


def test_region_that_survives_sigkill_is_reported(home, region, monkeypatch):
    FakeClock(monkeypatch)
    patch_imports(monkeypatch, client, processes, is_alive=lambda process: process is region.process)
    region.responses["stop"] = {}
    with pytest.raises(RegionError, match=rf"process {PID}\) could not be stopped"):
        client.stop_region(home)
    assert ("stop", {}, "token") in region.requests
    assert region.process.kill.called


def test_process_that_ends_while_it_is_being_signalled_counts_as_stopped(home, region, monkeypatch):
    FakeClock(monkeypatch)
    for method in (region.process.resume, region.process.kill, region.process.wait):
        method.side_effect = psutil.NoSuchProcess(PID)
    patch_imports(monkeypatch, client, processes, is_alive=lambda process: not process.kill.called)
    stop_orphans = Mock()
    patch_imports(monkeypatch, client, orphans, stop_orphans=stop_orphans)
    assert client.stop_region(home) is True
    assert stop_orphans.called


def fake_process(lines, exit_code):
    return Mock(stdout=io.BytesIO("\n".join(lines).encode()), wait=lambda: exit_code)


def test_start_waits_for_another_starter_and_then_reports_each_step(home, region, monkeypatch):
    def launch(arguments, _folder, environment, _stderr):
        launches.append(dict(zip(arguments[::2], arguments[1::2], strict=True)))
        assert "AWS_PROFILE" not in environment
        if len(launches) == 1:
            return fake_process([], 3)
        home.write_info(region.info)
        return ready

    monkeypatch.setenv("AWS_PROFILE", "mine")
    FakeClock(monkeypatch, client)
    ready = fake_process(['{"step": "one"}', "noise", '["step"]', '{"step": "two", "ready": true}'], 1)
    launches = []
    steps = []
    home.info_file.unlink()
    info = client.start_region(home, "embedded", 7, steps.append, templates=home.data, launcher=launch)
    assert (info, ready.detach.called) == (region.info, True)
    assert steps == ["waiting for a region that is being started", "one", "two"]
    options = {
        "--home": str(home.folder),
        "--runtime": "embedded",
        "--scale": "7",
        "--templates": str(home.data),
    }
    assert launches[-1] == options


@pytest.mark.parametrize(
    ("lines", "stderr", "message"),
    [
        (['{"error": "No disk."}', '{"step": "cleaning up"}'], b"", "No disk."),
        (['{"error": "Locked.", "running": true}'], b"", "The region exited before it was ready. See {}"),
        ([], b"one\ntwo\nbad \xff\n", "The region exited before it was ready. bad \ufffd See {}"),
    ],
)
def test_failed_start_gives_the_regions_reason_or_its_last_line(home, lines, stderr, message):
    def launch(arguments, _folder, _environment, file):
        assert arguments[2:4] == ["--runtime", "auto"]
        file.write(stderr)
        return fake_process(lines, 1)

    with pytest.raises(RegionError) as raised:
        client.start_region(home, launcher=launch)
    assert str(raised.value) == message.format(f"{home.log} for details.")


def test_process_that_stalls_is_killed(home, monkeypatch):
    killed = threading.Event()

    class Silence(io.BytesIO):
        def __iter__(self):
            assert killed.wait(60)
            return iter([])

    def launch(*_arguments):
        monkeypatch.setattr(client, "START_STALL_SECONDS", 0)
        return Mock(stdout=Silence(), kill=killed.set, wait=lambda: -9)

    monkeypatch.setattr(client, "WATCHDOG_POLL_SECONDS", 0)
    with pytest.raises(RegionError, match="exited before it was ready"):
        client.start_region(home, launcher=launch)


def test_home_that_is_a_file_is_refused(home):
    home.folder.touch()
    with pytest.raises(RegionError, match=r"cannot be used \(File exists\)"):
        client.start_region(home, launcher=pytest.fail)
