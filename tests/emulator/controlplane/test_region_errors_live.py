"""Tests how a region reports an unusable home, ports in use, bad lab API calls and failing servers."""

import os
import re
import shutil
import signal
import socket
from functools import partial
from io import StringIO

import pytest
from rich.console import Console

from aurora_lab.cli.region.status_tables import print_status
from aurora_lab.common.home import Home
from aurora_lab.course.checking.verdicts import run_check
from aurora_lab.course.exercises import Exercise, Mistake, Passed
from aurora_lab.course.region_view import RegionView
from aurora_lab.course.views.cluster_map import render_map
from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.client import RegionError
from support.live.dsql import DsqlCluster
from support.live.region import LocalRegion, eventually, make_short_temp_folder, start_local_region
from support.temp_folders import mount_small_disk

pytestmark = [pytest.mark.extended, pytest.mark.user]


def user_message(error: BaseException) -> str:
    """Return an error's message, and assert that it isn't empty or a traceback."""
    text = str(error)
    assert text
    assert "Traceback" not in text
    return text


def test_start_with_file_as_home_fails_and_suggests_home_option() -> None:
    folder = make_short_temp_folder()
    try:
        (folder / "home").write_text("not a folder")
        with pytest.raises(RegionError) as caught:
            client.start_region(Home(folder / "home"), "embedded")
        assert "--home" in user_message(caught.value)
    finally:
        shutil.rmtree(folder)


@pytest.mark.root
def test_start_on_full_disk_reports_lack_of_space() -> None:
    """Uses a tiny tmpfs, because /dev/full can't hold the files of SQLite and PostgreSQL."""
    with mount_small_disk(3) as disk, pytest.raises(RegionError) as caught:
        client.start_region(Home(disk / "home"), "embedded")
    assert "space" in user_message(caught.value).lower()


def test_create_cluster_with_port_in_use_is_rejected(region: LocalRegion) -> None:
    with socket.socket() as listener:
        listener.bind((region.info.address, 0))
        listener.listen()
        port = listener.getsockname()[1]
        with pytest.raises(region.rds.exceptions.ClientError) as caught:
            region.create_cluster(instances=0, Port=port)
        assert f"Port {port} is in use" in str(caught.value)


def test_restart_picks_new_http_port_if_previous_one_is_in_use() -> None:
    with start_local_region() as region:
        port = region.info.http_port
        client.stop_region(region.home)
        with socket.socket() as listener:
            listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            listener.bind(("127.0.0.1", port))
            listener.listen()
            assert region.start().http_port != port
            assert region.rds.describe_db_clusters()["DBClusters"] == []


def test_server_start_failure_appears_in_events_map_status_and_checks(region: LocalRegion) -> None:
    name = region.create_cluster(1)
    resource = region.describe_instances(name)[f"{name}-1"]["DbiResourceId"].lower()
    (data,) = region.home.data.glob(f"clusters/*/instances/{resource}")
    (data / "pg_wal").rename(data / "elsewhere")  # simulates a disk failure
    try:
        region.inject_fault(f"{name}-1", "kill")
        eventually(
            lambda: region.describe_cluster(name)["Status"] == "starting",
            "the cluster's status changes to starting",
        )
        assert region.describe_instances(name)[f"{name}-1"]["DBInstanceStatus"] == "starting"
        cause = f"The server of {name}-1 does not start: required WAL directory .*pg_wal.* does not exist"
        (event,) = (
            item for item in client.call_lab_api(region.home, "events") if "does not start" in item["Message"]
        )
        assert re.match(cause, event["Message"])
        live_state = client.fetch_live_state(region.home)
        map_text = render_map(live_state).text
        assert re.search(cause, map_text)
        assert re.search(cause.replace(" ", r"\s+"), status_text(region.home))
        view = RegionView.from_home(region.home)
        verdict = run_check(Exercise("00.0", "", 1, partial(check_cluster_available, name), (), {}), view, {})
        assert re.match(cause, verdict.explanation)
    finally:
        (data / "elsewhere").rename(data / "pg_wal")
    region.wait_available(name)
    assert region.query(region.describe_cluster(name)["Endpoint"], "SELECT 1") == [(1,)]
    assert client.call_lab_api(region.home, "problems")["problems"] == []


def test_dsql_cluster_is_inactive_while_its_server_cannot_start(region: LocalRegion) -> None:
    cluster = DsqlCluster(region)
    (data,) = region.home.data.glob(f"clusters/*/instances/dsql-{cluster.identifier}")

    def status() -> str:
        return str(cluster.api.get_cluster(identifier=cluster.identifier)["status"])

    (data / "pg_wal").rename(data / "elsewhere")
    try:
        os.kill(int((data / "postmaster.pid").read_text().split()[0]), signal.SIGKILL)
        eventually(lambda: status() == "INACTIVE", "the DSQL cluster is inactive")
        assert "required WAL directory" in status_text(region.home)
    finally:
        (data / "elsewhere").rename(data / "pg_wal")
    eventually(lambda: status() == "ACTIVE", "the DSQL cluster is active again")
    assert cluster.query("SELECT 1") == [(1,)]


def status_text(home: Home) -> str:
    console = Console(file=StringIO(), width=200)
    print_status(client.region_status(home), console)
    assert isinstance(console.file, StringIO)
    return console.file.getvalue()


def check_cluster_available(cluster: str, region: RegionView, _evidence: object) -> Passed:
    """An exercise's check that requires an available cluster."""
    description = region.cluster(cluster)
    assert description is not None
    if description["Status"] != "available":
        raise Mistake("not-available", f"It is {description['Status']}.", "It is available.", "Wait for it.")
    return Passed("It is available.")
