"""Tests of translating values that a learner copied from their region into the grading region.

An answer with a copied host name, pid or time must get the same verdict in both regions.
"""

import re
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.course.exercises import Copied, Mistake
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.answer_transcript import format_outputs
from aurora_lab.course.places import find_places
from aurora_lab.grader.batch import grade_notebooks
from aurora_lab.grader.copied_values import CopiedValueTranslator
from aurora_lab.grader.grade import GradeOptions
from support.course.lesson_sources import skip_without_mysql

PLACES = find_places()
SESSIONS = """pid   program    state                blocked_by  query
{0}  refunds    idle in transaction  []          select sum(remaining) fr
{1}  stocktake  idle in transaction  []          update stock set remaini
{2}  till       active               [{1}]     update stock set remaini
{3}  till       active               [{1}]     update stock set remaini"""
AUDIT_ROW = " {}+00 | Pat | delete from loans"
LEARNER_DNS_ID, GRADER_DNS_ID = "cr0ygkjdf3lq", "ce3jm9y4eno1"


class StubRegion:
    """A region with one cluster, as a check sees it."""

    info = SimpleNamespace(region="us-west-2")

    def in_region(self, _region: str) -> StubRegion:
        return self

    def status(self) -> dict[str, Any]:
        return {"clusters": [{"endpoint": f"library.cluster-{GRADER_DNS_ID}.us-west-2.rds.amazonaws.com"}]}


def translate(source: str, *printed: tuple[str, str], copied: Copied | None = None) -> str:
    translator = CopiedValueTranslator()
    for learner_output, grader_output in printed:
        translator.record_outputs(learner_output, grader_output)
    return translator.translate(source, StubRegion(), copied)  # type: ignore[arg-type]


@pytest.mark.parametrize("kind", ["cluster-", "cluster-ro-", "cluster-custom-", "", "proxy-"])
def test_endpoint_host_name_is_translated_to_grading_region(kind: str) -> None:
    command = f"psql -h books.{kind}{{}}.us-west-2.rds.amazonaws.com -c 'select 1'"
    assert translate(command.format(LEARNER_DNS_ID)) == command.format(GRADER_DNS_ID)


@pytest.mark.parametrize(("learner_pid", "grader_pid"), [(24117, 502), (24116, 501), (24120, 505)])
def test_pid_is_translated_to_pid_of_same_program(learner_pid: int, grader_pid: int) -> None:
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
        assert translate(form.format(learner_pid), printed, copied=lambda _region: 1) == form.format(
            grader_pid
        )


def test_pid_without_saved_outputs_is_replaced_by_exercise_copied_value() -> None:
    answer = 'pizza.query("select pg_terminate_backend({})"); time.sleep(300)'
    assert translate(answer.format(24117), copied=lambda _region: 502) == answer.format(502)
    assert translate(answer.format(24117)) == answer.format(24117)


def test_translated_time_keeps_its_offset_from_printed_time() -> None:
    printed = AUDIT_ROW.format("2026-12-23 06:41:08.25"), AUDIT_ROW.format("2027-01-04 10:00:00.5")
    assert translate("datetime(2026, 12, 23, 6, 41, 7, tzinfo=UTC)", printed) == (
        "datetime(2027, 1, 4, 9, 59, 59, 250000, tzinfo=UTC)"
    )
    assert translate("--restore-to-time 2026-12-23T06:41:09Z", printed) == (
        "--restore-to-time 2027-01-04T10:00:01.250000Z"
    )


@pytest.mark.parametrize(
    ("typed", "translated"),
    [
        ("--backtrack-to 2026-12-23T06:41:08Z", "--backtrack-to 2027-01-04T10:00:02.847655Z"),
        ('"2026-12-23 06:41:08.052345+00:00"', '"2027-01-04 10:00:02.900000+00:00"'),
        (r"2026-12-23\ 06:41:08", r"2027-01-04\ 10:00:02.847655"),
        ("2026-12-23T12:11:08+05:30", "2027-01-04T15:30:02.847655+05:30"),
        ("--backtrack-to 06:41:08", "--backtrack-to 10:00:02.847655"),
        ("$((1798008068 - 1))", "$((1799056802 - 1))"),
        ("1798008067.5", "1799056802.347655"),
        ("datetime(2026, 12, 23, 6, 41, 8, 52345, UTC)", "datetime(2027, 1, 4, 10, 0, 2, 900000, UTC)"),
        ("too late: 2026-12-23T06:41:09Z", "too late: 2027-01-04T10:00:03.847655Z"),
        ("interval '00:00:01', 1073741824 bytes", "interval '00:00:01', 1073741824 bytes"),
    ],
)
def test_time_keeps_the_form_in_which_it_was_typed(typed, translated):
    """The learner's machine was slower, so only the nearest event is a safe anchor."""
    diary = "{}+00:00  grade 9 is entered\n{}+00:00  delete from grades\n{}+00:00  grade 10 is entered"
    printed = (
        diary.format("2026-12-23 06:41:05.5", "2026-12-23 06:41:08.052345", "2026-12-23 06:41:14"),
        diary.format("2027-01-04 10:00:00.8", "2027-01-04 10:00:02.9", "2027-01-04 10:00:05"),
    )
    assert translate(typed, printed) == translated


def test_recent_time_without_saved_outputs_moves_just_before_copied_value() -> None:
    event_time = datetime.now(UTC)

    def translate_time(typed: datetime) -> str:
        return translate(f"{typed:%Y-%m-%d %H:%M:%S}", copied=lambda _region: event_time)

    before = f"{event_time - timedelta(seconds=0.5):%Y-%m-%d %H:%M:%S}"
    assert translate_time(event_time - timedelta(days=3)).startswith(before)
    for implausible in (event_time + timedelta(hours=1), event_time - timedelta(days=1000)):
        assert translate_time(implausible) == f"{implausible:%Y-%m-%d %H:%M:%S}"


def test_generated_identifiers_are_translated_to_grading_region() -> None:
    """Two readers were added by auto scaling, and one by hand."""
    learner_ids = "0f4c1f9e-7d1e-4b0a-9a51-3f2b7c8d9e00", "1acf9a21-5e11-4a0a-9ae3-1b8cd5b13350"
    grader_ids = "b1946ac9-2f4e-4a17-8c7d-5e6f7a8b9c0d", "2ab9779d-322d-462d-b6cb-a1835e6d3a39"
    readers = "rail-2 db.t4g.medium 1\napplication-autoscaling-{} tier 15\napplication-autoscaling-{} tier 15"
    answer = 'own = ["application-autoscaling-{}", "application-autoscaling-{}"]'
    printed = readers.format(*learner_ids), readers.format(*grader_ids)
    assert translate(answer.format(*learner_ids), printed) == answer.format(*grader_ids)
    files = (
        "upgrade_precheck.log.1797992159 in depot-green-rtuw8h",
        "upgrade_precheck.log.1829528159 in depot-green-f1ggv9",
    )
    assert translate(f'name = "{files[0]}"', files) == f'name = "{files[1]}"'


def test_unrelated_numbers_and_invalid_dates_are_left_unchanged() -> None:
    def raise_no_cluster(_region: Any) -> int:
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
        assert translate(source, printed, copied=raise_no_cluster) == source
    assert translate("pid = 24117", copied=raise_no_cluster) == "pid = 24117"


def write_submission(folder: Path, exercise: str, answer: Callable[[str], str]) -> Path:
    """Write a solved notebook in which one answer is built from the notebook's saved outputs."""
    lesson = exercise[:2]
    notebook = notebooks.read(PLACES.source_path(lesson).with_suffix(".ipynb"))
    printed = "\n".join(format_outputs(cell.get("outputs", ())) for cell in notebook.cells)
    cell = next(each for each in notebook.cells if each.id == f"answer-{exercise.replace('.', '-')}")
    cell.source = answer(printed)
    path = folder / PLACES.notebook_path(lesson).name
    path.write_text(notebooks.dumps(notebook), encoding="utf-8")
    return path


def answer_with_host(_printed: str) -> str:
    host = f"library.cluster-{LEARNER_DNS_ID}.us-west-2.rds.amazonaws.com"
    create = (
        "create table books (id integer generated always as identity primary key, title text, year integer,"
    )
    author_column = "written_by text default aurora_db_instance_identifier())"
    return (
        f'%%bash\npsql -h {host} -c "{create} {author_column}" -c "insert into books (title) values (\'a\'), '
        "('b'), ('c')\""
    )


def answer_with_pid(program: str, pid_as_cause: bool = False) -> Callable[[str], str]:
    def answer(printed: str) -> str:
        match = re.search(rf"(?m)^ *(\d+) \| {program} ", printed)
        assert match
        cause = match[1] if pid_as_cause else '"stocktake"'
        return f'cause_2 = "transactionid", {cause}\npizza.query("select pg_terminate_backend({match[1]})")'

    return answer


def answer_with_time(seconds: int) -> Callable[[str], str]:
    """Return an answer that restores to the audit row's time, rounded down, plus `seconds`."""

    def answer(printed: str) -> str:
        match = re.search(r"(\S+ \S+)\.\d+\+00:00 \| Pat \| .* book = book", printed)
        assert match
        moment = datetime.fromisoformat(match[1]) + timedelta(seconds=seconds)
        call = f'"library-friday", SourceDBClusterIdentifier="library", RestoreToTime="{moment}+00:00"'
        return f"rds.restore_db_cluster_to_point_in_time(DBClusterIdentifier={call})\nfriday.add_instance()"

    return answer


def answer_with_backtrack_time(printed: str) -> str:
    match = re.search(r"(\S+) (\S+)\.\d+\+00:00  delete from grades", printed)
    assert match
    return f"%%bash\naws rds backtrack-db-cluster --db-cluster-identifier school --backtrack-to {match[1]}T{match[2]}Z"


@pytest.mark.parametrize(
    ("exercise", "answer", "mistake"),
    [
        pytest.param("05.3", answer_with_host, "", id="a host name", marks=pytest.mark.extended),
        pytest.param("12.1", answer_with_time(0), "", id="the correct time", marks=pytest.mark.slow),
        pytest.param("12.1", answer_with_time(2), "too-late", id="a later time", marks=pytest.mark.slow),
        pytest.param("16.2", answer_with_pid("stocktake"), "", id="the correct pid", marks=pytest.mark.slow),
        pytest.param(
            "16.2",
            answer_with_pid("stocktake", pid_as_cause=True),
            "",
            id="the pid as the cause",
            marks=pytest.mark.slow,
        ),
        pytest.param(
            "16.2", answer_with_pid("refunds"), "still-there", id="another pid", marks=pytest.mark.slow
        ),
        pytest.param(
            "18.6", answer_with_backtrack_time, "", id="a time in the shell", marks=pytest.mark.slow
        ),
    ],
)
@pytest.mark.timeout(600)
def test_answer_with_copied_value_gets_same_verdict_as_in_learner_region(
    exercise: str, answer: Callable[[str], str], mistake: str, tmp_path: Path
) -> None:
    skip_without_mysql(exercise[:2])
    notebook = write_submission(tmp_path, exercise, answer)
    (graded,) = grade_notebooks(
        [notebook], GradeOptions(until=exercise, runtime="embedded", cell_timeout_seconds=120), 1
    )
    assert (graded.results[-1].exercise, graded.results[-1].name) == (exercise, mistake), graded.results[-1]
