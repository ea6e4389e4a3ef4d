"""Tests the live map against a real region, in a busy kernel and in a terminal."""

import queue
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pexpect  # type: ignore[import-untyped]
import pytest
from jupyter_client.manager import start_new_kernel

from aurora_lab.common.timeouts import StallTimeout
from aurora_lab.emulator.client import client
from support.live.region import LocalRegion, start_local_region

TIMEOUT_SECONDS = 60.0
WIDGET_VIEW = "application/vnd.jupyter.widget-view+json"

pytestmark = [pytest.mark.extended, pytest.mark.timeout(240)]


@pytest.fixture(scope="module")
def region() -> Iterator[LocalRegion]:
    with start_local_region("embedded") as region:
        yield region


@pytest.fixture(scope="module")
def cluster(region: LocalRegion) -> str:
    return region.create_cluster(instances=2, prefix="map")


class FakeFrontend:
    """A real kernel, and what a notebook frontend would show of it."""

    def __init__(self, region: LocalRegion, **variables: str) -> None:
        environment = {**region.environment(), "AURORA_LAB_HOME": str(region.home.folder), **variables}
        self.manager, self.client = start_new_kernel(kernel_name="python3", env=environment)
        self.widget_states: dict[str, dict[str, Any]] = {}
        """The current state of each widget, by its id."""
        self.outputs: list[dict[str, Any]] = []
        self.running_cells: set[str] = set()
        self.update_count = 0

    def run(self, source: str) -> None:
        self.running_cells.add(self.client.execute(source))

    def wait_until(self, condition: Callable[[], Any], what: str) -> Any:
        """Process messages until `condition` returns a true value, and return that."""
        timeout = StallTimeout(TIMEOUT_SECONDS)
        while not (result := condition()):
            assert not timeout.expired(), f"not in time: {what}; {self.summary()}"
            try:
                self._handle_message(self.client.get_iopub_msg(timeout=0.1))
            except queue.Empty:
                continue
        return result

    def show_map(self, source: str = "") -> str:
        """Display a new map and return its widget's id. `source` then runs in the same cell, without being awaited."""
        count_before = len(self.maps())
        self.run(f"from aurora_lab import lab\ndisplay(lab.map())\n{source}")
        self.wait_until(lambda: len(self.maps()) > count_before, "the map is displayed")
        return str(self.maps()[-1][WIDGET_VIEW]["model_id"])

    def summary(self) -> str:
        """Return the maps and outputs as text, for failure messages."""
        errors = [item.get("traceback") or item.get("text") for item in self.outputs]
        return f"{[[state['note'], state['words']] for state in self.widget_states.values()]}; {errors}"

    def maps(self) -> list[dict[str, Any]]:
        """Return the MIME bundles of the outputs that are live maps."""
        return [item["data"] for item in self.outputs if WIDGET_VIEW in item.get("data", ())]

    def _handle_message(self, message: dict[str, Any]) -> None:
        kind, content = message["msg_type"], message["content"]
        if kind == "status" and content["execution_state"] == "idle":
            self.running_cells.discard(message["parent_header"]["msg_id"])
        elif kind in ("display_data", "execute_result", "error", "stream"):
            self.outputs.append(content)
        elif kind in ("comm_open", "comm_msg") and "shown" in content["data"].get("state", {}):
            self.update_count += 1
            self.widget_states[content["comm_id"]] = content["data"]["state"]["shown"]

    def close(self) -> None:
        self.client.stop_channels()
        self.manager.shutdown_kernel(now=True)


@pytest.fixture
def frontend(region: LocalRegion, cluster: str) -> Iterator[FakeFrontend]:  # noqa: ARG001 - the map needs a cluster
    frontend = FakeFrontend(region)
    yield frontend
    frontend.close()


def reader_and_writer(region: LocalRegion, cluster: str) -> tuple[str, str]:
    writer = region.writer_id(cluster)
    return next(name for name in region.describe_instances(cluster) if name != writer), writer


def test_map_updates_while_cell_runs_and_freezes_when_newer_map_opens(
    frontend: FakeFrontend, region: LocalRegion, cluster: str, tmp_path: Path
) -> None:
    reader, writer = reader_and_writer(region, cluster)
    stop_file = tmp_path / "enough"
    map_id = frontend.show_map(
        f"import pathlib, time\nwhile not pathlib.Path({str(stop_file)!r}).exists(): time.sleep(0.05)"
    )
    bundle = frontend.maps()[-1]
    assert {"text/plain", "text/html", WIDGET_VIEW} == set(bundle)
    assert f"the cluster endpoint points to {writer}" in bundle["text/plain"]
    frontend.wait_until(lambda: map_id in frontend.widget_states, "the map's widget state has arrived")

    region.rds.failover_db_cluster(DBClusterIdentifier=cluster)
    expected = f"the cluster endpoint points to {reader}"
    frontend.wait_until(
        lambda: expected in frontend.widget_states[map_id]["words"], "the failover is on the map"
    )
    changes = " ".join(frontend.widget_states[map_id]["changes"])
    assert f"{reader} has taken over as the writer" in changes
    assert frontend.running_cells, "the cell must still be running"

    stop_file.touch()
    newer_map_id = frontend.show_map()
    frontend.wait_until(lambda: frontend.widget_states[map_id]["state"] == "still", "the first map is frozen")
    assert "This map stopped at " in frontend.widget_states[map_id]["note"]
    region.wait_available(cluster)
    frozen_state = dict(frontend.widget_states[map_id])
    client.call_lab_api(region.home, "fault", {"kind": "storage-node", "name": "a1", "action": "kill"})
    frontend.wait_until(
        lambda: "a1 killed" in frontend.widget_states[newer_map_id]["words"],
        "the newer map shows the killed storage node",
    )
    client.call_lab_api(region.home, "fault", {"kind": "storage-node", "name": "a1", "action": "undo"})
    assert frontend.widget_states[map_id] == frozen_state
    assert len(frontend.outputs) == 2, "only the two maps may be displayed"


def test_map_sends_no_updates_while_region_is_stopped_and_resumes_after(
    frontend: FakeFrontend, region: LocalRegion, cluster: str
) -> None:
    region.wait_available(cluster)
    map_id = frontend.show_map()
    frontend.wait_until(
        lambda: map_id in frontend.widget_states and not frontend.running_cells, "the cell is done"
    )
    try:
        client.stop_region(region.home)
        frontend.wait_until(
            lambda: frontend.widget_states[map_id]["state"] == "unreachable", "the region is gone"
        )
        count_before = frontend.update_count
        frontend.run("import threading, time; time.sleep(1.5)")
        frontend.wait_until(
            lambda: not frontend.running_cells, "the cell has slept through six polls of the map"
        )
        assert frontend.update_count == count_before
    finally:
        region.start()
    frontend.wait_until(lambda: frontend.widget_states[map_id]["state"] == "live", "the region is back")
    assert frontend.widget_states[map_id]["note"] == "This map is live."
    assert not [item for item in frontend.outputs if "traceback" in item or item.get("name") == "stderr"]


def test_still_mode_displays_static_map_without_widget(region: LocalRegion, cluster: str) -> None:
    frontend = FakeFrontend(region, AURORA_LAB_MAP="still")
    try:
        frontend.run("from aurora_lab import lab\nlab.map()")
        frontend.wait_until(lambda: frontend.outputs and not frontend.running_cells, "the map is displayed")
        assert set(frontend.outputs[-1]["data"]) == {"text/plain", "text/html"}
        assert cluster in frontend.outputs[-1]["data"]["text/plain"]
        assert not frontend.widget_states
    finally:
        frontend.close()


def spawn_map_command(region: LocalRegion, *arguments: str) -> Any:
    environment = {
        **region.environment(),
        "AURORA_LAB_HOME": str(region.home.folder),
        "TERM": "xterm-256color",
    }
    command = ["-m", "aurora_lab.cli", "map", *arguments]
    return pexpect.spawn(
        sys.executable,
        command,
        env=environment,
        encoding="utf-8",
        codec_errors="replace",  # Ctrl-C discards pending output, even in the middle of a character.
        dimensions=(60, 140),
        timeout=TIMEOUT_SECONDS,
    )


@pytest.mark.slow
@pytest.mark.skipif(sys.platform == "win32", reason="Windows has no pseudo-terminals of this kind")
def test_map_command_follows_failover_and_exits_on_q_ctrl_c_or_once(
    region: LocalRegion, cluster: str
) -> None:
    region.wait_available(cluster)
    reader, writer = reader_and_writer(region, cluster)
    terminal = spawn_map_command(region, cluster)
    terminal.expect_exact(f"──▶ {writer}")
    region.rds.failover_db_cluster(DBClusterIdentifier=cluster)
    terminal.expect_exact(f"{reader} has taken over as the writer")
    terminal.send("q")
    terminal.expect_exact("The region keeps running.")
    terminal.expect(pexpect.EOF)
    terminal.close()
    assert terminal.exitstatus == 0

    interrupted = spawn_map_command(region)
    interrupted.expect_exact("[q] quit")
    interrupted.sendintr()
    interrupted.expect_exact("The region keeps running.")
    interrupted.expect(pexpect.EOF)
    interrupted.close()
    assert interrupted.exitstatus == 0

    once = spawn_map_command(region, "--once")
    once.expect(pexpect.EOF)
    once.close()
    assert f"──▶ {reader}" in once.before
    assert "[q] quit" not in once.before
    unknown = spawn_map_command(region, "no-such")
    unknown.expect_exact(f"There is no cluster no-such in the region. The clusters are: {cluster}.")
