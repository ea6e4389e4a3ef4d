"""Tests the benchmarks that compare the CPU time of a large case with that of a small one."""

import re

import pytest

from aurora_lab.cli.bench import scaling
from aurora_lab.cli.bench.report import ResultRow
from support.fakes.simulated_region import MIB, SimulatedRegion


class RegionThatUsesCpu(SimulatedRegion):
    """A failover costs CPU time for each instance, and a log's download for each byte that is read."""

    rereads_log = False
    loses_portions = False

    def create_db_instance(self, **request):
        super().create_db_instance(**request)
        self.log = self.created[-1].folder / "instances" / "db-writer.log"
        self.log.touch()

    def fail_over(self, database, kind):
        def finish():
            self.process.cpu += {"killed": 0.5, "planned": 0.25}[kind] * len(database.members)

        super().fail_over(database, kind)
        self.clock.call_later(database.ready_at - self.clock.now + 0.5, finish)

    def lab_status(self):
        # The servers' children have worked since the last failover.
        for server in self.process.children():
            server.children()[0].cpu = 5
        return super().lab_status()

    def describe_db_log_files(self, DBInstanceIdentifier):
        assert DBInstanceIdentifier == self.created[-1].members[0].name
        return {"DescribeDBLogFiles": [{"LogFileName": "empty"}, {"LogFileName": "postgresql.log"}]}

    def download_db_log_file_portion(self, DBInstanceIdentifier, LogFileName, Marker):
        assert DBInstanceIdentifier == self.created[-1].members[0].name
        text = {"empty": "", "postgresql.log": self.log.read_text()}[LogFileName]
        end = int(Marker) + MIB + 1000
        self.portion = text[int(Marker) : end]
        self.process.cpu += 0.01 * len(text if self.rereads_log else self.portion) / MIB
        is_pending = end < len(text) and not self.loses_portions
        return {"LogFileData": self.portion or None, "Marker": str(end), "AdditionalDataPending": is_pending}


@pytest.fixture
def simulation(monkeypatch, tmp_path, clock):
    region = RegionThatUsesCpu(monkeypatch, tmp_path, clock)
    monkeypatch.setattr(
        scaling, "cpu_seconds", lambda pids: sum(each.cpu for each in region.find_processes(pids))
    )
    monkeypatch.setattr(scaling, "SHORT_LOG_MIB", 2)
    monkeypatch.setattr(scaling, "LONG_LOG_MIB", 4)
    return region


@pytest.mark.parametrize(("large", "readers"), [(False, 4), (True, 15)])
def test_failover_is_charged_until_the_old_writer_is_back(bench, simulation, large, readers):
    bench.large = large
    label = f"CPU time of a failover, {readers} readers, writer"
    assert list(scaling.measure_failover_scaling(bench)) == [
        ResultRow(f"{label} killed", (readers + 1) / 2, "s", 1, "one reader", at_most=3),
        ResultRow(f"{label} planned", (readers + 1) / 4, "s", 0.5, "one reader", at_most=3),
    ]
    assert simulation.databases == {}


@pytest.mark.parametrize(("rereads_log", "long", "short"), [(False, 10, 10), (True, 40, 20)])
def test_log_target_is_missed_if_each_portion_reads_the_whole_log(
    bench, simulation, rereads_log, long, short
):
    simulation.rereads_log = rereads_log
    (row,) = scaling.measure_log_download_scaling(bench)
    label = "CPU time to download a log of 4 MiB, per MiB"
    assert row == ResultRow(
        label, pytest.approx(long, 0.001), "ms", pytest.approx(short, 0.001), "a log of 2 MiB", at_most=1.5
    )
    assert row.kept is not rereads_log
    assert re.match(r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d UTC:", simulation.portion.splitlines()[-1])


def test_incomplete_download_is_an_error_and_not_a_fast_one(bench, simulation):
    simulation.loses_portions = True
    with pytest.raises(RuntimeError, match="only 1,049,576 bytes of a 2 MiB log were downloaded"):
        list(scaling.measure_log_download_scaling(bench))
