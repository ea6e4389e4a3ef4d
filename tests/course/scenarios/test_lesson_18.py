"""Tests lesson 18's dump, exam and mistaken delete, on a fake MySQL cluster."""

from datetime import UTC
from unittest.mock import Mock

import pymysql
import pytest

from aurora_lab.course.scenarios import lesson_18
from aurora_lab.course.scenarios.lesson_18 import DUMP, SchoolScenario
from support.fakes.aws import aws_error
from support.fakes.clock import after
from support.fakes.script import in_turn
from support.fakes.threads import InlineThread

pytestmark = pytest.mark.extended


def test_dump_keeps_a_learners_file_of_the_same_name(tmp_path):
    (tmp_path / "school.sql").write_text("mine")
    for _ in range(2):
        SchoolScenario(Mock()).write_dump(str(tmp_path / "school.sql"))
    files = {file.name: file.read_text(encoding="utf-8") for file in tmp_path.iterdir()}
    assert files == {"school.sql": DUMP, "school.yours.sql": "mine"}


STALE_DNS, CORRECT_DNS = ("fault", "dns", "shop"), ("fault", "dns", "shop", "undo")
FAILOVER = ("failover_db_cluster", {"DBClusterIdentifier": "shop", "TargetDBInstanceIdentifier": "shop-2"})
TIMEOUT = "no answer after 11 seconds"


@pytest.fixture
def school(fakes, monkeypatch):
    """A learner's function returns its error here, instead of raising it."""
    fakes.db.is_mysql = True
    fakes.db.expect("grades", "outcomes", "answers", "diary")
    monkeypatch.setenv("MYSQL_PWD", "chalk")
    monkeypatch.setenv("PGSSLROOTCERT", "ca.pem")
    fakes.clusters["shop"].update(
        Engine="aurora-mysql", EngineVersion="8.0.mysql_aurora.3.10.0", DatabaseName="school"
    )
    fakes.patch_everywhere(pymysql, connect=fakes.db.connect)
    fakes.patch_imports(lesson_18, Thread=InlineThread)
    fakes.patch_imports(lesson_18, wait_until=lambda *_: True)
    fakes.patch_imports(
        lesson_18, call_with_timeout=lambda call, number: ((error := call(number)) or "", error == "hangs")
    )
    fakes.db.answers["max(number)"] = [(None,)]
    return SchoolScenario(fakes.cluster)


def test_connection_verifies_the_servers_certificate(school):
    tls = {"ssl_ca": "ca.pem", "ssl_verify_cert": True, "ssl_verify_identity": True}
    assert school.connect().params.items() >= tls.items()


def test_parameter_group_can_be_created_and_deleted_twice(fakes, school):
    fakes.aws.answers |= {
        "create_db_cluster_parameter_group": in_turn({}, aws_error("DBParameterGroupAlreadyExists")),
        "delete_db_cluster_parameter_group": in_turn({}, aws_error("DBParameterGroupNotFound")),
    }
    for method in [school.create_parameter_group] * 2 + [school.delete_parameter_group] * 2:
        method("binlog")
    assert len(fakes.changes) == 2


@pytest.mark.parametrize(
    ("errors", "last", "outcome", "calls"),
    [
        ({102: "typo"}, 105, (102, "typo"), 9),
        ({106: "hangs"}, 106, (106, TIMEOUT), 6),
        ({108: "hangs"}, 108, (108, TIMEOUT), 8),
        ({106: "read-only"}, 110, (106, "read-only"), 14),
        ({}, 110, (106, ""), 10),
    ],
)
def test_exam_ends_early_after_an_error_before_the_failover_or_a_hang(
    fakes, school, *, errors, last, outcome, calls
):
    numbers = []
    school.run_exam_with_failover(lambda number: numbers.append(number) or errors.get(number))
    assert dict(fakes.db.values("into outcomes")) == dict.fromkeys(range(101, last + 1), "") | dict([outcome])
    assert len(numbers) == calls


def test_dns_is_corrected_for_a_student_who_waits_for_it(fakes, school):
    fakes.patch_imports(lesson_18, wait_until=lambda *_: False)
    school.run_exam_with_failover(fakes.changes.append)
    assert fakes.changes[5:9] == [STALE_DNS, FAILOVER, CORRECT_DNS, 106]


def test_exam_needs_a_reader(fakes, school):
    del fakes.instances["shop-2"]
    school.run_exam_with_failover(fakes.changes.append)
    assert (fakes.printed(), fakes.changes) == (
        ["shop has no reader that could take over. Add one first."],
        [],
    )


def test_grades_are_deleted_two_seconds_from_their_neighbors(fakes, school):
    fakes.db.answers["max(at)"] = lambda: [(after(fakes.clock.now).replace(tzinfo=None),)]
    assert school.delete_grades_by_mistake() == after(2.5).astimezone(UTC)
    assert fakes.printed() == [
        f"{after(0.5)}  grade 9 is entered",
        f"{after(2.5)}  delete from grades",
        f"{after(4.5)}  grade 10 is entered",
    ]
