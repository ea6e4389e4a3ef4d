"""Tests the notebook in which a learner hands in a shift."""

from aurora_lab.course.shift.incidents import INCIDENTS_BY_NAME
from aurora_lab.course.shift.record import Diagnosis, Outcome
from aurora_lab.course.shift.remedies import shell_exports
from aurora_lab.course.shift.submission import (
    build_submission_notebook,
    find_diagnosis_comment,
    format_login_kwargs,
)
from support.fakes.shift_cluster import WRITER_HOST, FakeShiftCluster


def test_notebook_has_the_nights_calls_and_the_diagnoses_that_were_typed():
    outcomes = [
        Outcome("report", "refunds", 61, 9, True, ["refunds", "lock"]),
        Outcome("no index", "loyalty", 300, 9, False),
    ]
    notebook = build_submission_notebook(7, 'PGUSER="owner"', outcomes)
    intro, tools, *cells = notebook.cells
    assert "seed 7." in intro.source
    assert "`till`, `loyalty`" in intro.source
    assert "for a lock |\n| `index` |" in intro.source
    assert 'os.environ.update(PGUSER="owner")' in tools.source
    assert [cell.source for cell in cells[0::3]] == [
        f"## 1 · The phone rings at 1:01\n\n“{INCIDENTS_BY_NAME['report'].phone_call}”",
        f"## 2 · The phone rings at 5:00\n\n“{INCIDENTS_BY_NAME['no index'].phone_call}”",
        *(f"## {call} · The phone rings" for call in (3, 4, 5)),
    ]
    assert [find_diagnosis_comment(cell.source) for cell in cells[1::3]] == [
        Diagnosis("refunds", "lock"),
        *[None] * 4,
    ]
    assert [cell.metadata["aurora_lab"] for cell in (tools, *cells[-2:])] == [
        {"role": "given", "id": "tools"},
        {"role": "answer", "id": "answer-99-5", "exercise": "99.5"},
        {"role": "check", "id": "look-5", "exercise": "99.5"},
    ]


def test_notebook_and_shell_get_the_same_login(fakes):
    cluster = FakeShiftCluster(fakes)
    assert (
        format_login_kwargs(cluster)
        == f'PGHOST="{WRITER_HOST}", PGUSER="owner", PGPASSWORD="dough", PGDATABASE="pizza"'
    )
    assert shell_exports(cluster) == [
        f"export PGHOST={WRITER_HOST}",
        "export READER=pizzeria.cluster-ro.rds.test",
        "export PGUSER=owner PGPASSWORD=dough PGDATABASE=pizza",
    ]
