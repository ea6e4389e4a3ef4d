"""The bill of a real cluster: instance hours, volume size and storage type."""

import json
import os
from decimal import Decimal
from fractions import Fraction
from typing import Any

import click.testing
import pytest

from aurora_lab.cli.main import main
from aurora_lab.course.views.cluster_bill import ClusterBill, compute_cluster_bill
from aurora_lab.emulator.client import client
from aurora_lab.models.price_book import price_book
from support.live.region import LocalRegion, eventually, start_local_region, unique_name

SCALE = 60.0
"""At this scale, a lab minute takes one second."""


@pytest.fixture(scope="module")
def region() -> Any:
    """A private region with a fast clock."""
    with start_local_region("embedded", scale=SCALE) as region:
        yield region


def current_bill(region: LocalRegion, name: str) -> ClusterBill:
    return compute_cluster_bill(region.home, name, price_book())


def compute_hours(cluster_bill: ClusterBill) -> dict[str, Fraction]:
    """Return the billed hours for each compute line."""
    return {line.what: line.quantity for line in cluster_bill.bill.lines if line.section == "compute"}


@pytest.mark.slow
def test_instance_hours_stop_accruing_after_deletion_or_class_change(region: LocalRegion) -> None:
    name = region.create_cluster(2, prefix="bill")
    first = current_bill(region, name)
    region.rds.delete_db_instance(DBInstanceIdentifier=f"{name}-2")
    eventually(lambda: f"{name}-2" not in region.describe_instances(name), "the reader is gone")
    region.rds.modify_db_instance(
        DBInstanceIdentifier=f"{name}-1", DBInstanceClass="db.r6g.xlarge", ApplyImmediately=True
    )
    region.wait_available(name)
    eventually(
        lambda: "db.r6g.xlarge" in compute_hours(current_bill(region, name)), "the new class is billed"
    )
    later = current_bill(region, name)
    assert later.bill.total > first.bill.total
    # The reader and the writer's first class are each billed for at least ten lab minutes.
    assert compute_hours(later)["db.r6g.large"] >= Fraction(20, 60)
    assert compute_hours(current_bill(region, name))["db.r6g.large"] == compute_hours(later)["db.r6g.large"]
    assert later.metered.scales == (SCALE,)
    bundle = later._repr_mimebundle_()
    assert bundle["text/html"].startswith("<img")
    missing = f"not measured: page reads of {name} (I/Os)"
    assert (missing in bundle["text/plain"]) == (not _reads_are_priced(later))


@pytest.mark.slow
def test_billed_volume_size_grows_with_inserted_data(region: LocalRegion) -> None:
    name = region.create_cluster(1, prefix="bill")
    endpoint = region.describe_cluster(name)["Endpoint"]

    def gigabytes() -> Fraction:
        volume = current_bill(region, name).metered.usage.volume
        return volume.points[-2][1] if volume is not None and len(volume.points) > 1 else Fraction(0)

    empty = eventually(gigabytes, "the volume's size has been measured")
    region.query(endpoint, "CREATE TABLE big (b bytea)")
    region.query(endpoint, "ALTER TABLE big ALTER b SET STORAGE EXTERNAL")
    region.query(endpoint, "INSERT INTO big SELECT repeat('y', 1 << 24)::bytea")
    eventually(lambda: gigabytes() > empty + Fraction(1, 64), "the billed volume has grown by 16 MB")
    cluster_bill = current_bill(region, name)
    assert any("page reads of" in missing for missing in cluster_bill.bill.not_measured) != _reads_are_priced(
        cluster_bill
    )


@pytest.mark.slow
def test_bill_of_deleted_cluster_is_available_and_constant(region: LocalRegion) -> None:
    name = region.create_cluster(1, prefix="bill", StorageType="aurora-iopt1")
    region.rds.delete_db_instance(DBInstanceIdentifier=f"{name}-1")
    region.rds.delete_db_cluster(DBClusterIdentifier=name, SkipFinalSnapshot=True)
    eventually(lambda: name not in {item["id"] for item in _clusters(region)}, "the cluster is deleted")
    first, second = current_bill(region, name), current_bill(region, name)
    assert set(compute_hours(first)) == {"db.r6g.large, I/O-Optimized"}
    assert first.bill.total == second.bill.total
    assert first.bill.total >= Fraction("0.338") / 6


@pytest.mark.slow
def test_ledger_records_clock_scale_zero_while_region_is_stopped(region: LocalRegion) -> None:
    name = region.create_cluster(1, prefix="bill")
    client.stop_region(region.home)
    region.start()
    region.wait_available(name)
    ledger = client.call_lab_api(region.home, "ledger")
    assert [scale for _, scale in ledger["scales"]][-3:] == [SCALE, 0, SCALE]
    assert current_bill(region, name).metered.scales == (SCALE,)


@pytest.mark.extended
def test_bill_command_prints_cluster_bill_as_text_and_json(
    region: LocalRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("AURORA_LAB_HOME", str(region.home.folder))
    name = region.create_cluster(1, prefix=unique_name("cli")[:10])
    environment = dict(os.environ)
    runner = click.testing.CliRunner()
    result = runner.invoke(main, ["bill", name], prog_name="aurora-lab")
    assert result.exit_code == 0, result.output
    assert "on the lab clock, which runs 60 times as fast as real time." in result.stdout
    missing = f"not measured  page reads of {name} (I/Os): not on this bill"
    assert (missing in result.stdout) != ("  page reads: " in result.stdout)
    json_arguments = ["bill", name, "--json", "--last", "0.005"]

    def json_bill() -> Any:
        return json.loads(runner.invoke(main, json_arguments, prog_name="aurora-lab").stdout)

    assert json_bill()["bills"][0]["hours"] == pytest.approx(0.005)
    # The instance may have become available less than eighteen lab seconds ago.
    eventually(
        lambda: Decimal(json_bill()["bills"][0]["sections"]["compute"]) == Decimal("0.001300"),
        "all of the last 0.005 hours is billed",
    )
    assert json_bill()["scales"] == [SCALE]
    assert dict(os.environ) == environment


def _clusters(region: LocalRegion) -> list[dict[str, Any]]:
    clusters: list[dict[str, Any]] = client.region_status(region.home)["clusters"]
    return clusters


def _reads_are_priced(cluster_bill: ClusterBill) -> bool:
    """Return whether page reads are on the bill.

    They appear with CloudWatch's first data point, which on a busy machine can arrive before a test ends.
    """
    return any(line.what == "page reads" for line in cluster_bill.bill.lines)
