"""Measures the time that savepoints add to a cell, with a typical amount of data and with a large one."""

from collections.abc import Iterator
from functools import partial

from aurora_lab.course.exercises import Lesson
from aurora_lab.course.kernel.lesson_names import LessonNames
from aurora_lab.course.kernel.rerun.savepoint_client import SavepointClient
from aurora_lab.harness.bench.backups import time_plain_copy
from aurora_lab.harness.bench.measuring import median_of, time_call
from aurora_lab.harness.bench.region import BenchRegion
from aurora_lab.harness.bench.report import ResultRow
from aurora_lab.testing.cluster import ProgramCluster

LESSON_ROWS = 100
ROWS_PER_100_MB = 12_800
# Chunks are stored once, so the rows have to differ.
LOAD_SQL = """INSERT INTO item SELECT string_agg(md5(random()::text), '')
    FROM generate_series(1, %s) n, generate_series(1, 250) GROUP BY n"""
IDLE_CELLS = 15


def measure_savepoints(bench: BenchRegion) -> Iterator[ResultRow]:
    batches = 10 if bench.large else 1
    size = f"{100 * batches:,} MB"
    idle_seconds = []
    for label, row_counts in (("a lesson's data", [LESSON_ROWS]), (size, [ROWS_PER_100_MB] * batches)):
        cluster = bench.create_cluster(1)
        with cluster.connect() as session:
            session.execute("CREATE TABLE item (text text STORAGE PLAIN)")
            for count in row_counts:
                session.execute(LOAD_SQL, [count])
            session.execute("VACUUM ANALYZE item")
        plain = time_plain_copy(cluster)
        first, idle, undo = _time_cells(bench, cluster)
        cluster.delete()
        idle_seconds.append(idle)
        yield ResultRow(f"first savepoint, {label}", first, "s", plain, "a plain copy of the volume")
        yield ResultRow(f"undoing an insert, {label}", undo, "s", plain, "a plain copy of the volume")
    usual, large = idle_seconds
    yield ResultRow(
        f"a cell that changes nothing, {size}", large, "s", usual, "with a lesson's data", at_most=1.5
    )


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
    idle = median_of(partial(time_call, run_idle_cell), IDLE_CELLS)
    begin()
    with cluster.connect() as session:
        session.execute(LOAD_SQL, [1])
    client.finish(savepoints[-1])
    return first, idle, time_call(undo)
