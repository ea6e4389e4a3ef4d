"""The disk is full: the region says so wherever people look, and all comes back when there is room."""

from __future__ import annotations

import errno
import os
import shutil
import signal
import sqlite3
from typing import Any

import pytest
from botocore.exceptions import ClientError

from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.api.errors import internal_failure_error
from aurora_lab.emulator.runtime.disk import is_disk_full_error
from support.api.stub_server import boto_client, serve_providers
from support.live.region import MASTER_USERNAME, PASSWORD, LocalRegion, eventually, template_folder
from support.temp_folders import fill_disk, mount_small_disk


def shown(region: LocalRegion) -> dict[str, Any]:
    """The only cluster, as `aurora-lab status` has it."""
    (cluster,) = client.region_status(region.home)["clusters"]
    return dict(cluster)


@pytest.mark.root
@pytest.mark.skipif(shutil.which("mount") is None, reason="mount is not installed")
def test_a_full_disk_is_named_and_all_comes_back_when_there_is_room() -> None:
    with mount_small_disk(400) as disk:
        region = LocalRegion(disk / "home", templates=template_folder())
        region.start()
        try:
            name = region.create_cluster(instances=2)
            endpoint = region.describe_cluster(name)["Endpoint"]
            region.query(endpoint, "CREATE TABLE kept AS SELECT 42 AS answer")
            filler = fill_disk(disk)
            for file in region.home.data.glob("clusters/*/instances/*/postmaster.pid"):
                os.kill(int(file.read_text().split()[0]), signal.SIGKILL)

            eventually(lambda: shown(region)["status"] == "starting", "the status is what is so")
            assert f"The disk that holds {region.home.data} is full" in shown(region)["problem"]
            with pytest.raises(ClientError) as refused:
                region.rds.create_db_cluster(
                    DBClusterIdentifier="more",
                    Engine="aurora-postgresql",
                    MasterUsername=MASTER_USERNAME,
                    MasterUserPassword=PASSWORD,
                )
            assert refused.value.response["Error"]["Code"] == "DiskFull"
            assert "the disk of this machine is full" in str(refused.value)

            filler.unlink()
            eventually(lambda: shown(region)["instances"][0]["server"] == "running", "the writer is back")
            region.wait_available(name)
            assert region.query(endpoint, "SELECT answer FROM kept") == [(42,)]
            assert shown(region)["problem"] == ""
        finally:
            (disk / "filler").unlink(missing_ok=True)
            client.stop_region(region.home)


def test_a_full_disk_is_known_by_all_its_names() -> None:
    for error in (
        OSError(errno.ENOSPC, "x"),
        OSError(errno.EDQUOT, "x"),
        sqlite3.OperationalError("database or disk is full"),
        RuntimeError('could not extend file "base/5/16474": No space left on device'),
    ):
        assert is_disk_full_error(error)
        try:
            raise ValueError("a step failed") from error
        except ValueError as later:
            assert internal_failure_error("CreateDBCluster", later).code == "DiskFull"
    assert internal_failure_error("CreateDBCluster", ValueError("x")).code == "InternalFailure"


def test_an_upload_that_finds_no_room_says_so(monkeypatch: pytest.MonkeyPatch) -> None:
    def full(*_: object, **__: object) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    with serve_providers({}) as server:
        s3 = boto_client(server, "s3")
        s3.create_bucket(Bucket="small-disk", CreateBucketConfiguration={"LocationConstraint": "us-west-2"})
        with monkeypatch.context() as patched:
            patched.setattr("waitress.buffers.TemporaryFile", full, raising=False)
            patched.setattr("tempfile.TemporaryFile", full)
            with pytest.raises(ClientError) as refused:
                s3.put_object(Bucket="small-disk", Key="large", Body=bytes(3_000_000))
        assert refused.value.response["ResponseMetadata"]["HTTPStatusCode"] == 507
        s3.put_object(Bucket="small-disk", Key="large", Body=bytes(3_000_000))
