"""Tests the cell that hides a replayed solution from the learner's next answer."""

from types import SimpleNamespace

from aurora_lab.common.home import Home
from aurora_lab.course.checkpoints.solution_fallback import build_namespace_restore_cell
from aurora_lab.course.records.lesson_record import LessonRecord


def test_solutions_results_go_and_only_missing_definitions_come_back(monkeypatch, tmp_path) -> None:
    monkeypatch.setenv("AURORA_LAB_HOME", str(tmp_path))
    record = LessonRecord(Home(tmp_path), "05")
    record.record_evidence("05.1", {"result": 42})
    sources = [
        "host = 'mine'\nlimit = 3",
        "def double(n):\n    return 2 * n\nsix = double(limit)\ngone = delete()",
    ]
    block = SimpleNamespace(learner_cells=[SimpleNamespace(source=source) for source in sources])
    variables = {"result": 42, "host": "the solution's", "delete": lambda: "deleted"}
    shell = SimpleNamespace(user_ns=variables, transform_cell=str)
    cell = build_namespace_restore_cell("05", ["result", "unset"], [block])
    exec(cell.source, {"get_ipython": lambda: shell})
    values = {name: value for name, value in variables.items() if isinstance(value, str | int)}
    assert values == {"host": "the solution's", "limit": 3, "six": 6}
    assert not record.path.exists()
