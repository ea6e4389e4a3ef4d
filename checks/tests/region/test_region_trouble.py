"""Trouble with the home, the ports and the state: one clear sentence each, and nothing lost."""

from __future__ import annotations

import os
import re
import shutil
import signal
import socket
from dataclasses import replace
from functools import partial
from io import StringIO

import pytest
from rich.console import Console

from aurora_lab.cli.region.status_tables import print_status
from aurora_lab.course.exercises import Exercise, Mistake, Passed
from aurora_lab.course.region_view import RegionView
from aurora_lab.course.verdicts import run_check
from aurora_lab.course.views import text_map
from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.client import RegionError
from aurora_lab.emulator.controlplane.home import Home
from support import marks
from support.live.dsql import DsqlCluster
from support.live.region import LocalRegion, eventually, make_short_temp_folder, start_local_region
from support.temp_folders import mount_small_disk

pytestmark = pytest.mark.user


def sentence(error: BaseException) -> str:
    """What a learner reads; it is text, not a traceback."""
    text = str(error)
    assert text
    assert "Traceback" not in text
    return text


def test_a_home_that_is_a_file() -> None:
    folder = make_short_temp_folder()
    try:
        (folder / "home").write_text("not a folder")
        with pytest.raises(RegionError) as caught:
            client.start_region(Home(folder / "home"), "embedded")
        assert "--home" in sentence(caught.value)
    finally:
        shutil.rmtree(folder)


@pytest.mark.root
def test_a_disk_that_is_full() -> None:
    """SQLite and PostgreSQL on a disk with no room, which /dev/full cannot show: a tiny tmpfs can."""
    with mount_small_disk(3) as disk, pytest.raises(RegionError) as caught:
        client.start_region(Home(disk / "home"), "embedded")
    assert "space" in sentence(caught.value).lower()


def test_a_port_that_is_taken_is_left_to_its_owner(region: LocalRegion) -> None:
    with socket.socket() as taken:
        taken.bind((region.info.address, 0))
        taken.listen()
        port = taken.getsockname()[1]
        with pytest.raises(region.rds.exceptions.ClientError) as caught:
            region.create_cluster(instances=0, Port=port)
        assert f"Port {port} is in use" in str(caught.value)


def test_the_http_port_of_before_is_taken_by_somebody_else() -> None:
    with start_local_region() as region:
        port = region.info.http_port
        client.stop_region(region.home)
        with socket.socket() as taken:
            taken.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            taken.bind(("127.0.0.1", port))
            taken.listen()
            assert region.start().http_port != port
            assert region.rds.describe_db_clusters()["DBClusters"] == []


def test_a_scale_that_is_out_of_range_is_refused(region: LocalRegion) -> None:
    for scale in (0, -1, 1001, "fast", None):
        with pytest.raises(RegionError, match="scale"):
            client.call_lab_api(region.home, "scale", {"scale": scale})
    assert client.call_lab_api(region.home, "scale", {"scale": 10})["scale"] == 10


def test_a_lag_that_no_reader_can_have_is_refused(region: LocalRegion) -> None:
    for lag in (-1, 60_001, 1.5, "long", True, None):
        with pytest.raises(RegionError, match="whole number of milliseconds"):
            client.call_lab_api(region.home, "replica-lag", {"milliseconds": lag})


@pytest.mark.ci("long scenes")
def test_the_lag_of_the_readers_outlives_the_region() -> None:
    with start_local_region() as region:
        name = region.create_cluster(instances=2)
        reader, shown = region.describe_cluster(name)["ReaderEndpoint"], "SHOW recovery_min_apply_delay"
        eventually(lambda: region.query(reader, shown) == [("20ms",)], "the reader lags as on Aurora")
        client.call_lab_api(region.home, "replica-lag", {"milliseconds": 700})
        eventually(lambda: region.query(reader, shown) == [("700ms",)], "the reader takes it up")
        client.stop_region(region.home)
        region.start()
        region.wait_available(name)
        assert client.region_status(region.home)["replica_lag_ms"] == 700
        eventually(lambda: region.query(reader, shown) == [("700ms",)], "it lags again")


def test_the_lab_interface_needs_its_token(region: LocalRegion) -> None:
    home = Home(region.home.folder)
    info = region.info
    stranger = type(info)(**{**{name: getattr(info, name) for name in info.__slots__}, "token": "guess"})
    home.info = lambda: stranger  # type: ignore[method-assign]
    with pytest.raises(RegionError, match="token"):
        client.call_lab_api(home, "stop", {})
    assert client.find_running_region(region.home) is not None


def test_who_has_the_fault_key_alone_may_break_things_and_nothing_else(region: LocalRegion) -> None:
    home = Home(region.home.folder)
    guest = replace(region.info, token="")
    home.info = lambda: guest  # type: ignore[method-assign]
    done = {"kind": "az", "name": "us-west-2c"}
    try:
        assert client.call_lab_api(home, "fault", {**done, "action": "kill"}) == {**done, "action": "kill"}
    finally:
        assert client.call_lab_api(home, "fault", {**done, "action": "undo"}) == {**done, "action": "undo"}
    for name in ("stop", "scale", "sql"):
        with pytest.raises(RegionError, match="token"):
            client.call_lab_api(home, name, {})
    home.info = lambda: replace(guest, fault_key="guess")  # type: ignore[method-assign]
    with pytest.raises(RegionError, match="token"):
        client.call_lab_api(home, "fault", {**done, "action": "kill"})


@marks.clusters
def test_an_az_fails_and_comes_back_while_clusters_are_being_deleted(region: LocalRegion) -> None:
    rds = region.rds
    folders = region.home.data / "clusters"
    # A DSQL cluster may stay for other tests.
    others = set(folders.glob("dsql-*"))
    names = [region.create_cluster(instances=0) for _ in range(3)]
    for name in names:
        region.add_instance(name, f"{name}-1", wait=False)
    for name in names:
        region.wait_available(name)
        rds.delete_db_instance(DBInstanceIdentifier=f"{name}-1")
        rds.delete_db_cluster(DBClusterIdentifier=name, SkipFinalSnapshot=True)
    asked = {"kind": "az", "name": "us-west-2b"}

    def gone() -> bool:
        """Each call is answered, whatever is left of the clusters by then."""
        for action in ("kill", "undo", "pause", "undo"):
            client.call_lab_api(region.home, "fault", {**asked, "action": action})
        return not rds.describe_db_clusters()["DBClusters"]

    eventually(gone, "the clusters are deleted")
    eventually(lambda: set(folders.iterdir()) == others, "nothing of them is left on the disk")


def test_what_keeps_a_server_from_starting_is_shown_where_people_look(region: LocalRegion) -> None:
    name = region.create_cluster(1)
    resource = region.describe_instances(name)[f"{name}-1"]["DbiResourceId"].lower()
    (data,) = region.home.data.glob(f"clusters/*/instances/{resource}")
    (data / "pg_wal").rename(data / "elsewhere")  # as after a disk's failure
    try:
        region.inject_fault(f"{name}-1", "kill")
        eventually(
            lambda: region.describe_cluster(name)["Status"] == "starting", "it is not shown as available"
        )
        assert region.describe_instances(name)[f"{name}-1"]["DBInstanceStatus"] == "starting"
        cause = f"The server of {name}-1 does not start: required WAL directory .*pg_wal.* does not exist"
        (event,) = (
            item for item in client.call_lab_api(region.home, "events") if "does not start" in item["Message"]
        )
        assert re.match(cause, event["Message"])
        seen = client.fetch_live_state(region.home)
        shown = text_map.render_text_map(seen, seen["clusters"], [], "")
        assert re.search(cause, shown)
        assert re.search(cause.replace(" ", r"\s+"), status_text(region.home))
        view = RegionView.from_home(region.home)
        verdict = run_check(Exercise("00.0", "", 1, partial(not_available, name), (), {}), view, {})
        assert re.match(cause, verdict.explanation)
    finally:
        (data / "elsewhere").rename(data / "pg_wal")
    region.wait_available(name)
    assert region.query(region.describe_cluster(name)["Endpoint"], "SELECT 1") == [(1,)]
    assert client.call_lab_api(region.home, "problems") == {"problems": []}


def test_a_dsql_cluster_whose_server_cannot_start_is_not_active(region: LocalRegion) -> None:
    cluster = DsqlCluster(region)
    (data,) = region.home.data.glob(f"clusters/*/instances/dsql-{cluster.identifier}")

    def status() -> str:
        return str(cluster.api.get_cluster(identifier=cluster.identifier)["status"])

    (data / "pg_wal").rename(data / "elsewhere")
    try:
        os.kill(int((data / "postmaster.pid").read_text().split()[0]), signal.SIGKILL)
        eventually(lambda: status() == "INACTIVE", "it is not shown as active")
        assert "required WAL directory" in status_text(region.home)
    finally:
        (data / "elsewhere").rename(data / "pg_wal")
    eventually(lambda: status() == "ACTIVE", "it is back")
    assert cluster.query("SELECT 1") == [(1,)]


def status_text(home: Home) -> str:
    console = Console(file=StringIO(), width=200)
    print_status(client.region_status(home), console)
    assert isinstance(console.file, StringIO)
    return console.file.getvalue()


def not_available(cluster: str, region: RegionView, _evidence: object) -> Passed:
    """The check of an exercise that wants a cluster."""
    found = region.cluster(cluster)
    assert found is not None
    if found["Status"] != "available":
        raise Mistake("not-available", f"It is {found['Status']}.", "It is available.", "Wait for it.")
    return Passed("It is available.")
