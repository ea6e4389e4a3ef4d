"""A full disk is reported in the status and in API errors, and the region recovers when space is freed."""

import errno
import os
import shutil
import signal
import sqlite3
from typing import Any

import pytest
from botocore.exceptions import ClientError

from aurora_lab.common.disk import is_disk_full_error
from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.api.errors import internal_failure_error
from support.api.stub_server import boto_client, serve_providers
from support.live.region import MASTER_USERNAME, PASSWORD, LocalRegion, eventually, template_folder
from support.temp_folders import fill_disk, mount_small_disk

pytestmark = pytest.mark.extended


def cluster_status(region: LocalRegion) -> dict[str, Any]:
    """Return the only cluster, as `aurora-lab status` reports it."""
    (cluster,) = client.region_status(region.home)["clusters"]
    return dict(cluster)


@pytest.mark.root
@pytest.mark.skipif(shutil.which("mount") is None, reason="mount is not installed")
def test_full_disk_is_reported_and_cluster_recovers_when_space_is_freed() -> None:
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

            eventually(lambda: cluster_status(region)["status"] == "starting", "the cluster is restarting")
            assert f"The disk that holds {region.home.data} is full" in cluster_status(region)["problem"]
            with pytest.raises(ClientError) as caught:
                region.rds.create_db_cluster(
                    DBClusterIdentifier="more",
                    Engine="aurora-postgresql",
                    MasterUsername=MASTER_USERNAME,
                    MasterUserPassword=PASSWORD,
                )
            assert caught.value.response["Error"]["Code"] == "DiskFull"
            assert "the disk of this machine is full" in str(caught.value)

            filler.unlink()
            eventually(
                lambda: cluster_status(region)["instances"][0]["server"] == "running", "the writer is back"
            )
            region.wait_available(name)
            assert region.query(endpoint, "SELECT answer FROM kept") == [(42,)]
            assert cluster_status(region)["problem"] == ""
        finally:
            (disk / "filler").unlink(missing_ok=True)
            client.stop_region(region.home)


def test_os_sqlite_and_postgresql_space_errors_map_to_disk_full() -> None:
    for error in (
        OSError(errno.ENOSPC, "x"),
        OSError(errno.EDQUOT, "x"),
        sqlite3.OperationalError("database or disk is full"),
        RuntimeError('could not extend file "base/5/16474": No space left on device'),
    ):
        assert is_disk_full_error(error)
        try:
            raise ValueError("a step failed") from error
        except ValueError as wrapper:
            assert internal_failure_error("CreateDBCluster", wrapper).code == "DiskFull"
    assert internal_failure_error("CreateDBCluster", ValueError("x")).code == "InternalFailure"


def test_s3_upload_to_full_disk_returns_507(monkeypatch: pytest.MonkeyPatch) -> None:
    def raise_enospc(*_: object, **__: object) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    with serve_providers({}) as server:
        s3 = boto_client(server, "s3")
        s3.create_bucket(Bucket="small-disk", CreateBucketConfiguration={"LocationConstraint": "us-west-2"})
        with monkeypatch.context() as patched:
            patched.setattr("waitress.buffers.TemporaryFile", raise_enospc, raising=False)
            patched.setattr("tempfile.TemporaryFile", raise_enospc)
            with pytest.raises(ClientError) as caught:
                s3.put_object(Bucket="small-disk", Key="large", Body=bytes(3_000_000))
        assert caught.value.response["ResponseMetadata"]["HTTPStatusCode"] == 507
        s3.put_object(Bucket="small-disk", Key="large", Body=bytes(3_000_000))
