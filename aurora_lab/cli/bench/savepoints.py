"""Measures what a lesson's cell pays for being undoable, with a lesson's usual data and with 1 GB."""

from __future__ import annotations

from statistics import median

from aurora_lab.cli.bench.backups import time_plain_copy
from aurora_lab.cli.bench.region import BenchRegion, time_call
from aurora_lab.cli.bench.report import ResultRow
from aurora_lab.course.exercises import Lesson
from aurora_lab.course.kernel.lesson_names import LessonNames
from aurora_lab.course.kernel.rerun.savepoint_client import SavepointClient
from aurora_lab.testing.cluster import ProgramCluster

ROWS_PER_BATCH = 12_800
"""100 MB."""
LARGE_BATCHES = 10
# Chunks are stored once, so the rows have to differ.
LOAD_SQL = """INSERT INTO item SELECT string_agg(md5(random()::text), '')
    FROM generate_series(1, %s) n, generate_series(1, 250) GROUP BY n"""
IDLE_CELLS = 15
MAX_IDLE_RATIO = 1.5


def measure_savepoints(bench: BenchRegion) -> list[ResultRow]:
    rows: list[ResultRow] = []
    idle_seconds = []
    for label, batches in (("a lesson's data", [100]), ("1 GB", [ROWS_PER_BATCH] * LARGE_BATCHES)):
        with bench.temporary_cluster(1) as cluster:
            with cluster.connect() as session:
                session.execute("CREATE TABLE item (text text STORAGE PLAIN)")
                for count in batches:
                    session.execute(LOAD_SQL, [count])
                session.execute("VACUUM ANALYZE item")
            plain = time_plain_copy(cluster)
            first, idle, undo = _time_cells(bench, cluster)
        idle_seconds.append(idle)
        rows.append(ResultRow(f"first savepoint, {label}", first, "s", plain, "a plain copy of the volume"))
        rows.append(ResultRow(f"undoing an insert, {label}", undo, "s", plain, "a plain copy of the volume"))
    usual, large = idle_seconds
    is_constant = large <= MAX_IDLE_RATIO * usual
    label = "a cell that changes nothing, 1 GB"
    return [*rows, ResultRow(label, large, "s", usual, "with a lesson's data", "at most 1.5 x", is_constant)]


def _time_cells(bench: BenchRegion, cluster: ProgramCluster) -> tuple[float, float, float]:
    """Return the seconds for the first savepoint, around a cell that changes nothing, and for an undo."""
    client = SavepointClient(bench.home, "00", lambda _text: None)
    LessonNames(bench.home, Lesson("00")).request("hand-over", resources=[cluster.name])
    savepoints: list[str] = []

    def begin() -> None:
        savepoint, problem = client.begin(savepoints[-1:])
        if problem:
            raise RuntimeError(f"There is no savepoint: {problem}.")
        savepoints.append(savepoint)

    def run_idle_cell() -> None:
        begin()
        client.finish(savepoints[-1])

    def undo() -> None:
        client.roll_back(savepoints[-1:], client.preview(savepoints[-1:]).losses, restart=True)

    first = time_call(begin)
    idle = median(time_call(run_idle_cell) for _ in range(IDLE_CELLS))
    begin()
    with cluster.connect() as session:
        session.execute(LOAD_SQL, [1])
    client.finish(savepoints[-1])
    return first, idle, time_call(undo)
