"""What the lessons' honesty tables call noted only: it is in the API's answers, and nothing else comes of it."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import psutil

from support import marks
from support.live.rds_instances import (
    create_rds_instance,
    describe_rds_instance,
    instance_host,
    wait_for_instance,
)
from support.live.region import LocalRegion, unique_name

POSTMASTER = "SELECT pg_read_file('postmaster.pid')"
STARTED = "SELECT pg_postmaster_start_time()"


@marks.clusters
def test_an_instance_class_gives_and_takes_no_processor(region: LocalRegion) -> None:
    name = region.create_cluster(
        instances=0, ServerlessV2ScalingConfiguration={"MinCapacity": 0.5, "MaxCapacity": 8}
    )
    for number, size in enumerate(("db.t4g.medium", "db.r6g.16xlarge", "db.serverless")):
        region.add_instance(name, f"{name}-{number}", wait=False, DBInstanceClass=size)
    region.wait_available(name)
    servers = _postmasters(region.home.data)
    assert len(servers) >= 3
    own = psutil.Process()
    assert {tuple(server.cpu_affinity()) for server in servers} == {tuple(own.cpu_affinity())}
    assert {server.nice() for server in servers} == {own.nice()}


@marks.clusters
def test_encryption_changes_nothing_on_the_disk(region: LocalRegion) -> None:
    name = region.create_cluster(instances=1, StorageEncrypted=True)
    found = region.describe_cluster(name)
    assert found["StorageEncrypted"] is True
    assert found["KmsKeyId"].startswith("arn:aws:kms:")
    word = unique_name("readable")
    with region.connect(found["Endpoint"]) as connection:
        connection.execute("CREATE TABLE diary (line text)")
        connection.execute("INSERT INTO diary VALUES (%s)", (word,))
        connection.execute("CHECKPOINT")
    assert any(word.encode() in file.read_bytes() for file in _pages(region.home.data))


@marks.clusters
def test_a_larger_disk_is_a_larger_number(region: LocalRegion) -> None:
    name = create_rds_instance(region, AllocatedStorage=20)
    address = instance_host(region, name)
    before = region.query(address, STARTED)
    region.rds.modify_db_instance(DBInstanceIdentifier=name, AllocatedStorage=40_000, ApplyImmediately=True)
    wait_for_instance(region, name)
    assert describe_rds_instance(region, name)["AllocatedStorage"] == 40_000
    assert region.query(address, STARTED) == before
    assert sum(map(_bytes, _pages(region.home.data))) < 2**30


def _postmasters(folder: Path) -> list[Any]:
    """The main processes of the servers whose data lie below a folder."""
    pids = [int(file.read_text().split()[0]) for file in folder.rglob("postmaster.pid")]
    return [psutil.Process(pid) for pid in pids if psutil.pid_exists(pid)]


def _pages(folder: Path) -> list[Path]:
    return [file for base in folder.rglob("base") for file in base.rglob("*") if file.is_file()]


def _bytes(file: Path) -> int:
    """What a file takes of the disk; 0 where a server has just removed it."""
    try:
        return file.stat().st_blocks * 512
    except FileNotFoundError:
        return 0
