"""A served fake region whose clusters keep their rows in files, as savepoints need, and kernels in this process."""

import json
import os
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from functools import cache
from pathlib import Path
from types import SimpleNamespace

import botocore.session
from botocore.config import Config
from IPython.core.interactiveshell import InteractiveShell
from traitlets.config import Config as ShellConfig

from aurora_lab.common.home import DUMMY_KEY, DUMMY_SECRET, Home, RegionInfo
from aurora_lab.course.exercises import Lesson
from aurora_lab.course.kernel.request_author import install_request_hook
from aurora_lab.course.kernel.rerun.lesson_cells import LessonCells
from aurora_lab.course.kernel.rerun.runner import CellRunner
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp
from aurora_lab.emulator.dataplane.plane import ClusterPlane
from support.fakes.planes import FakePlane
from support.fakes.region import MASTER_LOGIN, FakeRegion
from support.fakes.served_region import start_served_region
from support.waiting import eventually


class FilePlane(FakePlane):
    find_writes = ClusterPlane.find_writes
    count_deletions = ClusterPlane.count_deletions
    export_statistics = ClusterPlane.export_statistics

    def __init__(self, folder: Path) -> None:
        super().__init__()
        self.file = folder / "rows"
        self.volume = self.file.exists()
        self.nodes.faults = dict
        self.layout = SimpleNamespace(instance_names=tuple)

    def create_volume(self, master, database=None) -> None:
        self.file.parent.mkdir(parents=True, exist_ok=True)
        self.file.touch()
        super().create_volume(master, database)

    def running_writer(self) -> str:
        return "writer"

    def write_position(self) -> str:
        return str(self.file.stat().st_size) if self.file.exists() else ""

    def last_transaction(self, _writer: str) -> str:
        return self.write_position()

    def kill_all(self) -> None:
        for name in list(self.started_servers):
            self.stop(name)

    def delete(self, keep_backup: bool = False) -> None:
        super().delete(keep_backup)
        shutil.rmtree(self.file.parent, ignore_errors=True)


class FileRegion(FakeRegion):
    def build_data_plane(self, resource_id: str) -> FilePlane:
        return FilePlane(self.home.data / "clusters" / resource_id.lower())


class LessonRegion:
    """Its methods do what a cell or a terminal would, and wait for the result."""

    def __init__(self, region: FakeRegion, port: int) -> None:
        self.region = region
        self.home = region.home
        info = RegionInfo(os.getpid(), port, "127.0.0.1", 1, region.identity.token, region.name, "fake")
        self.home.write_info(info)
        install_request_hook()
        self.rds = self.client("rds")

    def client(self, service: str = "rds", region_name: str = "us-west-2"):
        return _session().create_client(
            service,
            region_name=region_name,
            endpoint_url=self.home.info().url,
            aws_access_key_id=DUMMY_KEY,
            aws_secret_access_key=DUMMY_SECRET,
            config=Config(retries={"total_max_attempts": 1}, proxies={}),
        )

    def names(self, kind: str) -> set[str]:
        return set(self.region.store.view(kind))

    def create_cluster(self, name: str, **params) -> None:
        self.rds.create_db_cluster(
            DBClusterIdentifier=name, Engine="aurora-postgresql", **MASTER_LOGIN, **params
        )
        self.wait_until_idle()

    def delete_cluster(self, name: str, **params) -> None:
        self.rds.delete_db_cluster(DBClusterIdentifier=name, **(params or {"SkipFinalSnapshot": True}))
        self.wait_until_idle()

    def rename_cluster(self, name: str, new: str) -> None:
        self.rds.modify_db_cluster(
            DBClusterIdentifier=name, NewDBClusterIdentifier=new, ApplyImmediately=True
        )
        self.wait_until_idle()

    def create_group(self, name: str) -> None:
        self.rds.create_db_cluster_parameter_group(
            DBClusterParameterGroupName=name, DBParameterGroupFamily="aurora-postgresql17", Description=name
        )

    def create_snapshot(self, cluster: str, name: str) -> None:
        self.rds.create_db_cluster_snapshot(DBClusterIdentifier=cluster, DBClusterSnapshotIdentifier=name)
        self.wait_until_idle()

    def insert(self, cluster: str, row: str) -> None:
        with self._file(cluster).open("a") as file:
            file.write(f"{row}\n")

    def connect(self, host: str, target: str) -> None:
        """Log a connection with a timestamp that no other event shares, as for a real connection."""
        before = iso_timestamp()
        eventually(lambda: iso_timestamp() > before, "the next millisecond")
        self.region.connection_log.record(host, target)
        after = iso_timestamp()
        eventually(lambda: iso_timestamp() > after, "the next millisecond")

    def rows(self, cluster: str) -> list[str]:
        return self._file(cluster).read_text().split()

    def wait_until_idle(self) -> None:
        def is_idle() -> bool:
            views = map(self.region.store.view, ("DBCluster", "DBClusterSnapshot"))
            return all(item["Status"] == "available" for view in views for item in view.values())

        eventually(is_idle, "all resources are available")

    def _file(self, cluster: str) -> Path:
        resource_id = self.region.store.view("DBCluster")[cluster]["DbClusterResourceId"]
        return self.home.data / "clusters" / resource_id.lower() / "rows"


@cache
def _session():
    return botocore.session.Session()


@contextmanager
def start_lesson_region(folder: Path) -> Iterator[LessonRegion]:
    @contextmanager
    def start_region(folder: Path) -> Iterator[FileRegion]:
        home = Home(folder, folder / "data")
        home.data.mkdir(parents=True, exist_ok=True)
        region = FileRegion(home, {}, 300.0)
        region.open()
        try:
            yield region
        finally:
            region.close(stop_servers=False)

    with start_served_region(folder, start_region) as served:
        yield LessonRegion(served.region, served.server.port)


def write_lesson(path: Path, lesson: str, given: str = "", answers: int = 4) -> Path:
    """Write a notebook with the given cell `first`, and the answer cells `1`, `2` and so on."""
    marks = [{"id": "first", "role": "given"}]
    marks += [{"id": str(n), "role": "answer", "exercise": f"{lesson}.{n}"} for n in range(1, answers + 1)]
    cells = [
        {"cell_type": "code", "id": mark["id"], "metadata": {"aurora_lab": mark}, "source": given}
        for mark in marks
    ]
    path.write_text(json.dumps({"cells": cells}))
    return path


class Kernel:
    """An IPython shell that undoes its cells. They reach the region through the variable `lab`."""

    def __init__(self, lab: LessonRegion, notebook: Path, **names) -> None:
        config = ShellConfig({"HistoryManager": {"enabled": False}})
        self.shell = InteractiveShell(config=config, user_ns={"lab": lab}, ipython_dir=str(notebook.parent))
        self.shell.get_parent = lambda: self._request
        self.shell.display_pub.publish = lambda data, **_: self._shown.append(data["text/plain"])
        self.shell.showtraceback = lambda *_, **__: None
        cells = LessonCells(notebook)
        runner = CellRunner(self.shell, lab.home, cells, Lesson(cells.lesson, **names))
        self.shell.events.register("pre_run_cell", runner.before_cell)
        self.error = None

    def run(self, cell_id: str, source: str, *, by_editor: bool = False, **metadata) -> str:
        """Return the cards that the lab has shown. A person leaves a minute between two requests."""
        pause = 0 if by_editor else 60
        previous = getattr(self, "_request", {"header": {"date": datetime.now(UTC)}})["header"]["date"]
        self._request = {
            "header": {"date": previous + timedelta(seconds=pause)},
            "metadata": {"cellId": cell_id, **metadata},
        }
        self._shown = []
        result = self.shell.run_cell(source)
        self.error = result.error_before_exec or result.error_in_exec
        return " ".join(" ".join(self._shown).split())

    @property
    def has_asked(self) -> bool:
        return type(self.error).__name__ == "CellNotRunError"
