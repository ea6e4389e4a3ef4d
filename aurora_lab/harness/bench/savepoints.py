"""Measures the time that savepoints add to a cell, with a typical amount of data and with a large one."""

from collections.abc import Callable, Iterator
from functools import partial
from statistics import median

from aurora_lab.course.exercises import Lesson
from aurora_lab.course.kernel.lesson_names import LessonNames
from aurora_lab.course.kernel.rerun.savepoint_client import SavepointClient
from aurora_lab.harness.bench.backups import time_plain_copy
from aurora_lab.harness.bench.measuring import alternate, time_call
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
    idle_cells = {}
    for lesson, label, row_counts in (
        ("00", "a lesson's data", [LESSON_ROWS]),
        ("01", size, [ROWS_PER_100_MB] * batches),
    ):
        cluster = bench.create_cluster(1)
        with cluster.connect() as session:
            session.execute("CREATE TABLE item (text text STORAGE PLAIN)")
            for count in row_counts:
                session.execute(LOAD_SQL, [count])
            session.execute("VACUUM ANALYZE item")
        plain = time_plain_copy(cluster)
        first, undo, idle_cells[cluster] = _time_cells(bench, cluster, lesson)
        yield ResultRow(f"first savepoint, {label}", first, "s", plain, "a plain copy of the volume")
        yield ResultRow(f"undoing an insert, {label}", undo, "s", plain, "a plain copy of the volume")
    usual, large = map(median, alternate(*idle_cells.values(), rounds=IDLE_CELLS))
    for cluster in idle_cells:
        cluster.delete()
    yield ResultRow(
        f"a cell that changes nothing, {size}", large, "s", usual, "with a lesson's data", at_most=1.5
    )


def _time_cells(
    bench: BenchRegion, cluster: ProgramCluster, lesson: str
) -> tuple[float, float, Callable[[], float]]:
    """Return the seconds for the first savepoint and for an undo, and a timer of a cell that changes nothing."""
    client = SavepointClient(bench.home, lesson, lambda _text: None)
    LessonNames(bench.home, Lesson(lesson)).request("hand-over", resources=[cluster.name])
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
    with cluster.connect() as session:
        session.execute(LOAD_SQL, [1])
    client.finish(savepoints[-1])
    return first, time_call(undo), partial(time_call, run_idle_cell)
