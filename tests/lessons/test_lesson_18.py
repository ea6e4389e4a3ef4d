"""Tests lesson 18: its experiments, alternative answers, and machines that can't run MySQL."""

import re
from datetime import UTC, datetime
from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.authoring.build import build_notebook, execute_notebook, find_failed_checks
from aurora_lab.course.exercises import Mistake, load_lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.answers import read_stored_output
from aurora_lab.course.places import find_places
from aurora_lab.course.scenarios.mysql_helpers import MYSQL_REQUIRED_MESSAGE
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.mysql.binaries import BIN_VARIABLE
from aurora_lab.grader import submission_environment
from aurora_lab.grader.batch import grade_notebooks
from aurora_lab.grader.fresh_region import fresh_region
from aurora_lab.grader.grade import GradeOptions
from aurora_lab.testing.mysql_by_address import replace_hosts_with_addresses
from support.course.lesson_sources import load_source, skip_without_mysql

pytestmark = pytest.mark.extended

PLACES = find_places()
LESSON = load_lesson(PLACES.checks_path("18"))
ALTERNATIVE_ANSWERS = {
    "18.1": """
import boto3
rds = boto3.client("rds")
!aws rds create-db-cluster --db-cluster-identifier school --engine aurora-mysql --database-name school \\
  --master-username teacher --master-user-password a-typo-here --backtrack-window 259200 > /dev/null
school.add_instance()
print(lab.check("18.1"))
rds.modify_db_cluster(DBClusterIdentifier="school", MasterUserPassword="chalk-dust-18", ApplyImmediately=True)
school.wait_until_available()
""",
    "18.2": """
!mysql -h "$WRITER" -u teacher --force school < school.sql
!mysql -h "$WRITER" -u teacher school -e "select * from averages"
!mysql -h "$WRITER" -u teacher -e "create user office@localhost; grant select on school.* to office@localhost"
""",
    "18.3": """
group = {"DBClusterParameterGroupName": "school-settings"}
rds.modify_db_cluster(DBClusterIdentifier="school", **group)
mode = {"ParameterName": "sql_mode", "ParameterValue": "NO_ZERO_DATE,STRICT_ALL_TABLES"}
rds.modify_db_cluster_parameter_group(**group, Parameters=[{**mode, "ApplyMethod": "pending-reboot"}])
school.wait_until_available()
rds.reboot_db_instance(DBInstanceIdentifier=school.writer())
school.wait_until_available()
!mysql -h "$WRITER" -u teacher school -e "replace into students values (5, 'Maximiliana Rodriguez')"
""",
    "18.4": """
school.add_instance("school-2", "us-west-2c")
school.wait_until_available()
query = "show global variables where variable_name in ('aurora_server_id', 'innodb_read_only')"
output = !mysql -h "$$READER" -u teacher -t -e "{query}"
""",
    "18.5": """
import time
kept = [scenario.connect()]
def hand_in(number):
    while True:
        try:
            return kept[-1].cursor().execute(f"insert into answers (number) values ({number})")
        except pymysql.Error:
            time.sleep(0.2)
            kept.append(scenario.connect())
scenario.run_exam_with_failover(hand_in)
""",
    "18.6": """
rds.backtrack_db_cluster(DBClusterIdentifier="school", BacktrackTo=f"{deleted_at:%Y-%m-%dT%H:%M:%S}Z")
school.wait_until_available()
!mysql -h "$WRITER" -u teacher school -tNe "select group_concat(id) from grades"
""",
    "18.7": """
row = {"ParameterName": "binlog_format", "ParameterValue": "ROW", "ApplyMethod": "pending-reboot"}
rds.modify_db_cluster_parameter_group(**group, Parameters=[row])
for name in school.instances():
    rds.reboot_db_instance(DBInstanceIdentifier=name)
    school.wait_until_available()
!mysql -h "$WRITER" -u teacher -e "call mysql.rds_set_configuration('binlog retention hours', 96)"
""",
}


def run_notebook(notebook: Any) -> str:
    """Run a notebook on a new region, and return its output. Raise if a cell fails."""
    with fresh_region(runtime="embedded") as region:
        execute_notebook(notebook, region.environment(), region.workspace)
    return "\n".join(read_stored_output(cell) for cell in notebook.cells if cell.cell_type == "code")


@pytest.mark.slow
@pytest.mark.timeout(400)
def test_alternative_answers_pass_and_print_expected_mysql_output() -> None:
    skip_without_mysql("18")
    notebook = build_notebook(load_source("18"), LESSON, solved=True)
    for cell in notebook.cells:
        if notebooks.cell_mark(cell).get("role") == "answer":
            cell.source = ALTERNATIVE_ANSWERS[notebooks.cell_mark(cell)["exercise"]]
    text = run_notebook(notebook)
    assert find_failed_checks(notebook) == {}
    for pattern in (
        "can't log in with the password",
        *(r"ERROR 3159", r"ERROR 1227 \S+ at line 1:", "MEMORY is disabled"),
        *(r"ERROR 1227 \S+ at line 4:", r"ERROR 1227 \S+ at line 5:", "Access denied for user 'teacher'"),
        *(r"\| Maximiliana  \|", "Data too long"),
        r"Relay_Log_File: relay\.",
        "DNS still resolves to school-1",
        r"\| 1,2,3,4,5,6,7,8,9 \|",
        r"Gtid .*\nQuery .*\nTable_map .*\nUpdate_rows 200\d\d bytes\nXid ",
    ):
        assert re.search(pattern, text), f"{pattern}\n{text}"


@pytest.mark.slow
def test_first_cell_reports_missing_mysql(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(BIN_VARIABLE, "/nowhere")
    notebook = build_notebook(load_source("18"), LESSON, solved=True)
    notebook.cells = [next(cell for cell in notebook.cells if cell.cell_type == "code")]
    (needed,) = filter(None, run_notebook(notebook).splitlines())
    assert BIN_VARIABLE in needed
    assert needed.endswith(MYSQL_REQUIRED_MESSAGE)


@pytest.mark.slow
def test_submission_is_not_graded_without_mysql(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(BIN_VARIABLE, "/nowhere")
    (graded,) = grade_notebooks(
        [PLACES.source_path("18").with_suffix(".ipynb")], GradeOptions(runtime="embedded"), 1
    )
    assert not graded.results
    assert BIN_VARIABLE in graded.trouble


def test_grader_raises_if_port_3306_is_taken(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(submission_environment, "is_port_free", lambda _host, _port: False)
    region: Any = SimpleNamespace(info=SimpleNamespace(address="127.0.0.1"))
    sandbox: Any = SimpleNamespace(needs_known_ports=True)
    with pytest.raises(RuntimeUnavailableError, match=r"needs port 3306 of 127\.0\.0\.1"):
        submission_environment.SubmissionEnvironment(region, sandbox, LESSON)


def test_only_lesson_18_needs_mysql() -> None:
    assert [
        each for each in PLACES.lesson_numbers() if load_lesson(PLACES.checks_path(each)).needs_mysql
    ] == ["18"]


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        ("-h a.example -e a.example.b", "-h 127.1.2.3 -e a.example.b"),
        ("-ha.example", "-h127.1.2.3"),
        ("--host=a.example --ssl-mode=verify_identity", "--host=127.1.2.3 --ssl-mode=VERIFY_CA"),
        ("-h b.example", "-h b.example"),
    ],
)
def test_mysql_client_host_arguments_are_replaced_with_addresses(arguments: str, expected: str) -> None:
    assert replace_hosts_with_addresses(arguments.split(), {"a.example": "127.1.2.3"}) == expected.split()


def fake_region(exam: list[tuple[Any, ...]]) -> Any:
    """A region whose school has a writer and a reader, and has held this exam."""
    cluster = {
        "Engine": "aurora-mysql",
        "Status": "available",
        "ReaderEndpoint": "reader",
        "ClusterCreateTime": datetime(2026, 1, 1, tzinfo=UTC),
        "DBClusterParameterGroup": "mine",
        "DBClusterMembers": [{"DBInstanceIdentifier": "school-1", "IsClusterWriter": True}],
    }
    return SimpleNamespace(
        cluster=lambda _name: cluster,
        instance=lambda _name: {"DBInstanceStatus": "available"},
        instances=lambda _name: {f"school-{n}": {"AvailabilityZone": f"zone {n}"} for n in (1, 2)},
        connections=lambda _host: [SimpleNamespace(instance="school-2", at=cluster["ClusterCreateTime"])],
        mysql=lambda _instance, query: [("outcomes",)] if "information_schema" in query else exam,
    )


def verdict(exercise: str, region: Any, **evidence: Any) -> str:
    try:
        LESSON[exercise].check(region, evidence)
    except Mistake as mistake:
        return mistake.name
    return "passed"


@pytest.mark.parametrize(
    ("output", "expected"),
    [
        ("school-2\t1\n", "passed"),
        ([["school-2", 1]], "passed"),
        (["school-2"], "other-output"),
        (["1"], "other-output"),
        ([], "other-output"),
        (["school-2", "ERROR 1193 (HY000) at line 1: Unknown system variable"], "error"),
        (["*** 1. row ***", "ro: 1", "who: school-2"], "passed"),
        (["@@aurora_server_id\tread_only", "school-2\t1"], "passed"),
        (["@@aurora_server_id\t@@read_only\t@@GLOBAL.innodb_read_only", "school-2\t1\t1"], "passed"),
        (["*** 1. row ***", "@@aurora_server_id: school-2"], "other-output"),
        (["@@aurora_server_id\t@@read_only", "school-2\t1"], "other-variable"),
        (["@@aurora_server_id\t@@autocommit", "school-2\t1"], "other-variable"),
        (["@@server_id\t@@innodb_read_only", "3083517097\t1"], "other-variable"),
        (["school-2", "Variable_name\tValue", "read_only\tON"], "other-variable"),
        (["school-1\t0"], "the-writer"),
    ],
)
def test_reader_check_parses_any_mysql_output_format(output: Any, expected: str) -> None:
    query = "select @@aurora_server_id, @@innodb_read_only"
    assert verdict("18.4", fake_region([]), output=output, query=query) == expected


@pytest.mark.parametrize(
    ("query", "expected"),
    [
        ("SELECT @@aurora_server_id AS who, @@GLOBAL.INNODB_READ_ONLY AS ro", "passed"),
        ("select @@aurora_server_id; show variables like 'innodb_read_only'", "passed"),
        ("select @@aurora_server_id, @@read_only", "other-variable"),
        ("select @@aurora_server_id, @@read_only as innodb_read_only", "other-variable"),
        ("select @@aurora_server_id, 1", "unnamed"),
        ("select 'school-2', @@innodb_read_only", "constant"),
        ("select ...", "unnamed"),
        (None, "unnamed"),
    ],
)
def test_output_without_column_names_is_judged_by_query(query: str | None, expected: str) -> None:
    assert verdict("18.4", fake_region([]), output=["school-2\t1"], query=query) == expected


@pytest.mark.parametrize(("row", "expected"), [("school-2 | 1", "passed"), ("school-1 | 0", "the-writer")])
def test_reader_check_ignores_output_before_the_query(row: str, expected: str) -> None:
    query = "select @@aurora_server_id, @@innodb_read_only"
    output = f'{{"DBInstanceIdentifier": "school-2"}}\n--------------\n{query}\n--------------\n\n| {row} |'
    assert verdict("18.4", fake_region([]), output=output) == expected


@pytest.mark.parametrize(
    ("after", "expected"),
    [
        (("", "school-2", 9), "passed"),
        (("(0, '')", None, None), "closed"),
        (("no answer after 11 seconds", None, None), "still-fails"),
    ],
)
def test_exam_check_tells_closed_connection_from_other_failures(
    after: tuple[Any, ...], expected: str
) -> None:
    exam = [(101 + n, *(("", "school-1", 8) if n < 5 else after)) for n in range(10)]
    assert verdict("18.5", fake_region(exam)) == expected


def test_exam_card_lists_every_lost_answer() -> None:
    exam = [(n, "", None if n in (106, 107) else "school-1", 8) for n in range(101, 111)]
    with pytest.raises(Mistake) as raised:
        LESSON["18.5"].check(fake_region(exam), {})
    assert raised.value.seen.endswith(": 106 and 107.")


@pytest.mark.parametrize("instance_group", ["default.aurora-mysql8.4", "lenient"])
def test_ineffective_parameter_group_card_advises_reboot(instance_group: str) -> None:
    region = fake_region([("NO_ENGINE_SUBSTITUTION",)])
    region.cluster("school")["DBClusterMembers"][0]["DBClusterParameterGroupStatus"] = "in-sync"
    region.parameters = lambda _group: {"sql_mode": "STRICT_TRANS_TABLES"}
    region.instances = lambda _name: {
        "school-1": {"DBParameterGroups": [{"DBParameterGroupName": instance_group}]}
    }
    with pytest.raises(Mistake) as raised:
        LESSON["18.3"].check(region, {})
    assert "reboot-db-instance" in raised.value.explanation
    assert ("its own DB parameter group" in raised.value.explanation) == (instance_group == "lenient")
