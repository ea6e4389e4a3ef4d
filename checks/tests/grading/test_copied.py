"""Answers that carry a value from the learner's own region: right there, right when graded; wrong there, wrong here."""

from __future__ import annotations

import re
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.course import notebooks
from aurora_lab.course.answer_transcript import format_outputs
from aurora_lab.course.exercises import Copied, Mistake
from aurora_lab.course.places import find_places
from aurora_lab.grader.batch import grade_notebooks
from aurora_lab.grader.copied_values import CopiedValueTranslator
from aurora_lab.grader.grade import GradeOptions
from support import marks

PLACES = find_places()
SESSIONS = """pid   program    state                blocked_by  query
{0}  refunds    idle in transaction  []          select sum(remaining) fr
{1}  stocktake  idle in transaction  []          update stock set remaini
{2}  till       active               [{1}]     update stock set remaini
{3}  till       active               [{1}]     update stock set remaini"""
DIARY = " {}+00 | Pat | delete from loans"
THEIRS, OURS = "cr0ygkjdf3lq", "ce3jm9y4eno1"

LONG = pytest.mark.ci("copied pids and times", unless="aurora_lab/grader/")


class Region:
    """A region with one cluster, as a check sees it."""

    info = SimpleNamespace(region="us-west-2")

    def in_region(self, _region: str) -> Region:
        return self

    def status(self) -> dict[str, Any]:
        return {"clusters": [{"endpoint": f"library.cluster-{OURS}.us-west-2.rds.amazonaws.com"}]}


def here(source: str, *printed: tuple[str, str], copied: Copied | None = None) -> str:
    values = CopiedValueTranslator()
    for there, ours in printed:
        values.record_outputs(there, ours)
    return values.translate(source, Region(), copied)  # type: ignore[arg-type]


@pytest.mark.parametrize("kind", ["cluster-", "cluster-ro-", "cluster-custom-", "", "proxy-"])
def test_a_host_name_leads_to_the_same_endpoint(kind: str) -> None:
    name = f"psql -h books.{kind}{{}}.us-west-2.rds.amazonaws.com -c 'select 1'"
    assert here(name.format(THEIRS)) == name.format(OURS)


@pytest.mark.parametrize(("there", "ours"), [(24117, 502), (24116, 501), (24120, 505)])
def test_a_pid_is_that_of_the_same_program(there: int, ours: int) -> None:
    printed = SESSIONS.format(24116, 24117, 24119, 24120), SESSIONS.format(501, 502, 504, 505)
    forms = (
        "select pg_terminate_backend({})",
        'ask("select pg_cancel_backend(%s)", {})',
        "where pid = {}",
        "where pid in ({})",
        "victim = {}; time.sleep(300)",
        'cause_2 = "transactionid", "{}"',
    )
    for form in forms:
        assert here(form.format(there), printed, copied=lambda _region: 1) == form.format(ours)


def test_without_outputs_a_pid_is_what_people_copy() -> None:
    answer = 'pizza.ask("select pg_terminate_backend({})"); time.sleep(300)'
    assert here(answer.format(24117), copied=lambda _region: 502) == answer.format(502)
    assert here(answer.format(24117)) == answer.format(24117)


def test_a_time_is_as_far_from_what_was_printed() -> None:
    printed = DIARY.format("2026-12-23 06:41:08.25"), DIARY.format("2027-01-04 10:00:00.5")
    assert here("datetime(2026, 12, 23, 6, 41, 7, tzinfo=UTC)", printed) == (
        "datetime(2027, 1, 4, 9, 59, 59, 250000, tzinfo=UTC)"
    )
    assert here("--restore-to-time 2026-12-23T06:41:09Z", printed) == (
        "--restore-to-time 2027-01-04 10:00:01.250000Z"
    )


def test_without_outputs_a_time_is_just_before_what_people_copy() -> None:
    noted = datetime.now(UTC)

    def found(typed: datetime) -> str:
        return here(f"{typed:%Y-%m-%d %H:%M:%S}", copied=lambda _region: noted)

    before = f"{noted - timedelta(seconds=0.5):%Y-%m-%d %H:%M:%S}"
    assert found(noted - timedelta(days=3)).startswith(before)
    for never in (noted + timedelta(hours=1), noted - timedelta(days=1000)):
        assert found(never) == f"{never:%Y-%m-%d %H:%M:%S}"


def test_ids_that_aws_has_made_up_are_this_regions() -> None:
    """Two readers of auto scaling, and one that somebody has added."""
    there = "0f4c1f9e-7d1e-4b0a-9a51-3f2b7c8d9e00", "1acf9a21-5e11-4a0a-9ae3-1b8cd5b13350"
    ours = "b1946ac9-2f4e-4a17-8c7d-5e6f7a8b9c0d", "2ab9779d-322d-462d-b6cb-a1835e6d3a39"
    readers = "rail-2 db.t4g.medium 1\napplication-autoscaling-{} tier 15\napplication-autoscaling-{} tier 15"
    own = 'own = ["application-autoscaling-{}", "application-autoscaling-{}"]'
    printed = readers.format(*there), readers.format(*ours)
    assert here(own.format(*there), printed) == own.format(*ours)
    files = (
        "upgrade_precheck.log.1797992159 in depot-green-rtuw8h",
        "upgrade_precheck.log.1829528159 in depot-green-f1ggv9",
    )
    assert here(f'name = "{files[0]}"', files) == f'name = "{files[1]}"'


def test_nothing_else_is_changed() -> None:
    def gone(_region: Any) -> int:
        raise Mistake("no-cluster", "", "")

    printed = "300 rows, 2026-99-99 99:99, 12345678901", "400 rows, 12345678902"
    for source in (
        "set lock_timeout = 300",
        "datetime(2026, 13, 45, 6, 7)",
        "2026-99-99 99:99",
        "pg_terminate_backend(pid, 5000)",
        "db.r6g.large us-west-2b",
        "x" * 20_000 + "pid = 300",
    ):
        assert here(source, printed, copied=gone) == source
    assert here("pid = 24117", copied=gone) == "pid = 24117"


def handed_in(folder: Path, exercise: str, answer: Callable[[str], str]) -> Path:
    """A solved notebook with its outputs, and an answer that's made of them."""
    lesson = exercise[:2]
    notebook = notebooks.read(PLACES.source_path(lesson).with_suffix(".ipynb"))
    printed = "\n".join(format_outputs(cell.get("outputs", ())) for cell in notebook.cells)
    cell = next(each for each in notebook.cells if each.id == f"answer-{exercise.replace('.', '-')}")
    cell.source = answer(printed)
    path = folder / PLACES.notebook_path(lesson).name
    path.write_text(notebooks.dumps(notebook), encoding="utf-8")
    return path


def by_host(_printed: str) -> str:
    host = f"library.cluster-{THEIRS}.us-west-2.rds.amazonaws.com"
    create = (
        "create table books (id integer generated always as identity primary key, title text, year integer,"
    )
    who = "written_by text default aurora_db_instance_identifier())"
    return f"%%bash\npsql -h {host} -c \"{create} {who}\" -c \"insert into books (title) values ('a'), ('b'), ('c')\""


def by_pid(program: str, named: bool = False) -> Callable[[str], str]:
    def answer(printed: str) -> str:
        found = re.search(rf"(?m)^(\d+) +{program} ", printed)
        assert found
        who = found[1] if named else '"stocktake"'
        return f'cause_2 = "transactionid", {who}\npizza.ask("select pg_terminate_backend({found[1]})")'

    return answer


def by_time(seconds: int) -> Callable[[str], str]:
    """The full second in the diary, and so many more."""

    def answer(printed: str) -> str:
        found = re.search(r"(\S+ \S+)\.\d+\+00 \| Pat", printed)
        assert found
        moment = datetime.fromisoformat(found[1]) + timedelta(seconds=seconds)
        call = f'"library-friday", SourceDBClusterIdentifier="library", RestoreToTime="{moment}+00:00"'
        return f"rds.restore_db_cluster_to_point_in_time(DBClusterIdentifier={call})\nfriday.add()"

    return answer


@pytest.mark.parametrize(
    ("exercise", "answer", "mistake"),
    [
        pytest.param("05.3", by_host, "", id="a host name"),
        pytest.param("12.1", by_time(0), "", id="the time", marks=LONG),
        pytest.param("12.1", by_time(2), "too-late", id="a later time", marks=LONG),
        pytest.param("16.2", by_pid("stocktake"), "", id="the pid", marks=LONG),
        pytest.param("16.2", by_pid("stocktake", named=True), "", id="the pid as the cause", marks=LONG),
        pytest.param("16.2", by_pid("refunds"), "still-there", id="another pid", marks=LONG),
    ],
)
@pytest.mark.timeout(600)
@marks.slow("aurora_lab/grader/copied_values.py")
def test_what_is_right_at_home_is_right_when_graded(
    exercise: str, answer: Callable[[str], str], mistake: str, tmp_path: Path
) -> None:
    notebook = handed_in(tmp_path, exercise, answer)
    (graded,) = grade_notebooks(
        [notebook], GradeOptions(until=exercise, runtime="embedded", cell_timeout_seconds=120), 1
    )
    assert (graded.results[-1].exercise, graded.results[-1].name) == (exercise, mistake), graded.results[-1]
