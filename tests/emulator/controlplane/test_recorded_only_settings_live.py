"""Tests settings that the lessons list as recorded only: the API returns them, but they have no effect."""

from pathlib import Path
from typing import Any

import psutil
import pytest

from support.live.rds_instances import (
    create_rds_instance,
    describe_rds_instance,
    instance_host,
    wait_for_instance,
)
from support.live.region import LocalRegion, unique_name

START_TIME_SQL = "SELECT pg_postmaster_start_time()"


@pytest.mark.slow
@pytest.mark.skipif(not hasattr(psutil.Process, "cpu_affinity"), reason="this system has no CPU affinity")
def test_instance_class_changes_neither_cpu_affinity_nor_priority(region: LocalRegion) -> None:
    name = region.create_cluster(
        instances=0, ServerlessV2ScalingConfiguration={"MinCapacity": 0.5, "MaxCapacity": 8}
    )
    for number, size in enumerate(("db.t4g.medium", "db.r6g.16xlarge", "db.serverless")):
        region.add_instance(name, f"{name}-{number}", wait=False, DBInstanceClass=size)
    region.wait_available(name)
    servers = _postmasters(region.home.data)
    assert len(servers) >= 3
    test_process = psutil.Process()
    assert {tuple(server.cpu_affinity()) for server in servers} == {tuple(test_process.cpu_affinity())}
    assert {server.nice() for server in servers} == {test_process.nice()}


@pytest.mark.slow
def test_storage_encrypted_is_reported_but_data_files_stay_plaintext(region: LocalRegion) -> None:
    name = region.create_cluster(instances=1, StorageEncrypted=True)
    cluster = region.describe_cluster(name)
    assert cluster["StorageEncrypted"] is True
    assert cluster["KmsKeyId"].startswith("arn:aws:kms:")
    marker = unique_name("readable")
    with region.connect(cluster["Endpoint"]) as connection:
        connection.execute("CREATE TABLE diary (line text)")
        connection.execute("INSERT INTO diary VALUES (%s)", (marker,))
        connection.execute("CHECKPOINT")
    assert any(marker.encode() in file.read_bytes() for file in _relation_files(region.home.data))


@pytest.mark.slow
def test_larger_allocated_storage_needs_no_restart_or_disk_space(region: LocalRegion) -> None:
    name = create_rds_instance(region, AllocatedStorage=20)
    address = instance_host(region, name)
    before = region.query(address, START_TIME_SQL)
    region.rds.modify_db_instance(DBInstanceIdentifier=name, AllocatedStorage=40_000, ApplyImmediately=True)
    wait_for_instance(region, name)
    assert describe_rds_instance(region, name)["AllocatedStorage"] == 40_000
    assert region.query(address, START_TIME_SQL) == before
    assert sum(map(_disk_usage, _relation_files(region.home.data))) < 2**30


def _postmasters(folder: Path) -> list[Any]:
    """Return the postmasters whose data directories are below `folder`."""
    pids = [int(file.read_text().split()[0]) for file in folder.rglob("postmaster.pid")]
    return [psutil.Process(pid) for pid in pids if psutil.pid_exists(pid)]


def _relation_files(folder: Path) -> list[Path]:
    return [file for base in folder.rglob("base") for file in base.rglob("*") if file.is_file()]


def _disk_usage(file: Path) -> int:
    """Return a file's allocated bytes, or 0 if a server has just removed it."""
    try:
        return file.stat().st_blocks * 512
    except FileNotFoundError:
        return 0
