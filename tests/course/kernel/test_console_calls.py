"""Tests when a kernel skips calls that were inserted from the console, and when it sends them."""

import os
import sys
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest
from IPython.core.interactiveshell import InteractiveShell
from traitlets.config import Config

from aurora_lab.common.environment import use_environment
from aurora_lab.common.home import Home, RegionInfo
from aurora_lab.course.formats.answer_insertion import insert_calls
from aurora_lab.course.kernel import kernel_guard
from aurora_lab.course.kernel.console_calls import record_calls
from aurora_lab.emulator.client.client import RegionError
from support.fakes.served_region import ServedRegion
from support.waiting import eventually

pytestmark = pytest.mark.extended

CREATE = """rds.create_db_cluster(
    DBClusterIdentifier="shop", Engine="aurora-postgresql", MasterUsername="me", MasterUserPassword="first-steps-1"
)"""
DELETE = 'rds.delete_db_cluster(DBClusterIdentifier="shop", SkipFinalSnapshot=True)'
FAILOVER = 'rds.failover_db_cluster(DBClusterIdentifier="shop")'


@dataclass
class Learner:
    """Stands in for the console and for a notebook's kernel."""

    served: ServedRegion
    home: Home
    shell: Any
    notices: list[str] = field(default_factory=list)

    def click_and_insert(self, code: str, source: str = "") -> str:
        exec(code, {"rds": self.served.rds})
        insertion = insert_calls(source, "An action", {"boto3": code}, "boto3")
        record_calls(self.home, insertion.code, insertion.source)
        return insertion.source

    def run(self, source: str) -> None:
        self.shell.run_cell(source).raise_error()

    def cluster_ids(self) -> list[str]:
        return [item["DbClusterResourceId"] for item in self.served.rds.describe_db_clusters()["DBClusters"]]


@pytest.fixture
def learner(
    served_region: ServedRegion, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[Learner]:
    home = Home(tmp_path / "learner")
    home.folder.mkdir()
    port = int(served_region.rds.meta.endpoint_url.rpartition(":")[2])
    home.write_info(RegionInfo(os.getpid(), port, "127.0.0.1", 5499, "", "us-west-2", "fake"))
    environment = {
        "AURORA_LAB_HOME": str(home.folder),
        "PATH": os.environ["PATH"],
        "IPYTHONDIR": str(tmp_path),
    }
    # An IPython shell replaces this module.
    monkeypatch.setitem(sys.modules, "__main__", sys.modules["__main__"])
    with use_environment(environment):
        shell = InteractiveShell(config=Config(HistoryManager={"enabled": False}))
        kernel_guard.load_ipython_extension(shell)
        shell.user_ns["rds"] = served_region.rds
        result = Learner(served_region, home, shell)
        shell.display_pub.publish = lambda data: result.notices.append(data["text/plain"])
        yield result


def test_cell_skips_clicked_calls_waits_for_cluster_and_runs_its_other_lines(learner: Learner) -> None:
    status = 'status = rds.describe_db_clusters()["DBClusters"][0]["Status"]'
    source = learner.click_and_insert(CREATE, f"# Your answer goes here.\n{status}")
    for _ in range(2):
        learner.run(source)
        assert learner.shell.user_ns.pop("status") == "available"
    learner.run("pass")
    assert [notice.splitlines()[0] for notice in learner.notices] == [
        "• An action: already done in the console"
    ] * 2


def test_cell_does_not_fail_over_again(learner: Learner) -> None:
    region = learner.served.region
    region.create_cluster("shop", instances=2)
    first_writer = region.writer_id("shop")
    learner.run(learner.click_and_insert(FAILOVER))
    assert region.statuses("shop") == {"available"}
    assert region.writer_id("shop") != first_writer


def test_bash_cell_skips_only_recorded_lines(learner: Learner, tmp_path: Path) -> None:
    code = f"touch {tmp_path}/sent"
    insertion = insert_calls(f"%%bash\ntouch {tmp_path}/mine", "An action", {"cli": code}, "cli")
    record_calls(learner.home, code, insertion.source)
    transformed = learner.shell.transform_cell(insertion.source)
    assert "run_cell_magic('bash'" in transformed
    assert f"touch {tmp_path}/mine" in transformed
    assert code not in transformed


def test_home_without_record_gets_real_calls_as_a_grader_does(learner: Learner) -> None:
    learner.run(insert_calls("", "An action", {"boto3": CREATE}, "boto3").source)
    assert len(learner.cluster_ids()) == 1
    assert learner.notices == []


def test_edited_calls_are_sent(learner: Learner) -> None:
    learner.run(learner.click_and_insert(CREATE).replace('"shop"', '"other"'))
    assert len(learner.cluster_ids()) == 2


def test_running_all_cells_after_clean_up_sends_calls_again(learner: Learner) -> None:
    create = learner.click_and_insert(CREATE)
    learner.run(create)
    delete = learner.click_and_insert(DELETE)
    learner.run(delete)
    assert (learner.cluster_ids(), len(learner.notices)) == ([], 2)
    learner.run(create)
    learner.served.region.wait_for_status("shop")
    learner.run(delete)
    eventually(lambda: not learner.cluster_ids(), "the cell deletes the new cluster")
    assert len(learner.notices) == 2


def test_cell_that_creates_and_deletes_is_skipped_as_a_whole(learner: Learner) -> None:
    source = learner.click_and_insert(CREATE)
    learner.served.region.wait_for_status("shop")
    learner.run(learner.click_and_insert(DELETE, source))
    assert learner.cluster_ids() == []
    assert learner.notices[0].startswith("• An action, An action: already done")


def test_recording_needs_a_running_region(tmp_path: Path) -> None:
    with pytest.raises(RegionError, match="aurora-lab start"):
        record_calls(Home(tmp_path), CREATE, "")
