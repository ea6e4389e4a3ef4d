"""Lesson 18's scenario: a school on Aurora MySQL imports a dump, fails over during an exam, and loses its grades."""

import os
import time
from collections.abc import Callable
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from threading import Event, Thread
from typing import Any

lazy import pymysql

from aurora_lab.common.timeouts import wait_until
from aurora_lab.course.display.output import print_line
from aurora_lab.course.display.rows import Row
from aurora_lab.course.learner_files import set_learners_file_aside
from aurora_lab.course.scenarios.base import Scenario
from aurora_lab.course.scenarios.trials import MAX_CALL_SECONDS, NumberedCall, call_with_timeout

GRADES = "(1,1,81),(2,1,74),(3,2,95),(4,2,88),(5,3,67),(6,3,79),(7,4,90),(8,4,85)"
DUMP = f"""\
-- MySQL dump    Host: localhost    Database: school
/*!40101 SET @OLD_SQL_MODE=@@SQL_MODE, SQL_MODE='NO_AUTO_VALUE_ON_ZERO' */;
SET @MYSQLDUMP_TEMP_LOG_BIN = @@SESSION.SQL_LOG_BIN;
SET @@SESSION.SQL_LOG_BIN= 0;
SET @@GLOBAL.GTID_PURGED=/*!80000 '+'*/ '5c400118-c4a1-11ee-8d05-0242ac110002:1-90211';

DROP TABLE IF EXISTS `students`;
CREATE TABLE `students` (`id` int PRIMARY KEY, `name` varchar(12)) ENGINE=InnoDB;
INSERT INTO `students` VALUES (1,'Ann'),(2,'Bo'),(3,'Chen'),(4,'Dalia');

DROP TABLE IF EXISTS `grades`;
CREATE TABLE `grades` (`id` int PRIMARY KEY, `student` int, `points` int) ENGINE=InnoDB;
INSERT INTO `grades` VALUES
{GRADES};

/*!50001 DROP VIEW IF EXISTS `averages`*/;
/*!50001 CREATE ALGORITHM=UNDEFINED */
/*!50013 DEFINER=`office`@`localhost` SQL SECURITY DEFINER */
/*!50001 VIEW `averages` AS select `student`,avg(`points`) from `grades` group by 1 */;

SET @@SESSION.SQL_LOG_BIN = @MYSQLDUMP_TEMP_LOG_BIN;
/*!40101 SET SQL_MODE=@OLD_SQL_MODE */;
"""
EXAM_SCHEMA_SQL = (
    "create table if not exists answers (number int primary key, taken_by text, session bigint)",
    """create trigger if not exists taken before insert on answers for each row
  set new.taken_by = @@aurora_server_id, new.session = connection_id()""",
    "create table outcomes (number int primary key, error text)",
)
"""The exam's tables. They are never emptied, because a learner's open transaction would block `truncate`.

Instead, each exam uses new answer numbers: 101 to 110, then 201 to 210, and so on."""
LAST_NUMBER_SQL = "select max(number) from (select number from answers union select number from outcomes) n"
ANSWERS_BEFORE_FAILOVER = 5
TOTAL_ANSWERS = 10
# A student's attempts while DNS still resolves to the old writer, and in total.
STALE_DNS_ATTEMPTS = 2
MAX_ATTEMPTS = 5

MAX_STALE_DNS_SECONDS = 4.0
"""DNS is corrected after this many seconds at the latest, in case the learner's function waits for it."""
TIMEOUT_MESSAGE = f"no answer after {MAX_CALL_SECONDS:.0f} seconds"
MISTAKE_MARGIN_SECONDS = 2.0
"""The time between the accidental `delete` and the grades that are entered before and after it."""


class SchoolScenario(Scenario):
    """A school's database on an Aurora MySQL cluster."""

    def write_dump(self, file: str) -> None:
        """Write the dump of the school's old server to a file."""
        if notice := set_learners_file_aside(Path(file), lambda content: content == DUMP.encode()):
            print_line(notice)
        Path(file).write_text(DUMP, encoding="utf-8")

    def create_parameter_group(self, name: str) -> None:
        """Create a DB cluster parameter group for this cluster's version, unless it exists."""
        with suppress(self.cluster.rds.exceptions.DBParameterGroupAlreadyExistsFault):
            self.cluster.rds.create_db_cluster_parameter_group(
                DBClusterParameterGroupName=name,
                DBParameterGroupFamily="aurora-mysql" + self.cluster.describe()["EngineVersion"][:3],
                Description="for the school",
            )

    def delete_parameter_group(self, name: str) -> None:
        """Delete a DB cluster parameter group, if it exists."""
        with suppress(self.cluster.rds.exceptions.DBParameterGroupNotFoundFault):
            self.cluster.rds.delete_db_cluster_parameter_group(DBClusterParameterGroupName=name)

    def connect(self) -> Any:
        """Return a PyMySQL connection to the cluster endpoint, as the master user and with autocommit."""
        return self._connect_mysql(self._host)

    def query(self, statement: str) -> list[tuple[Any, ...]]:
        """Run a statement on the writer, and return its rows."""
        return self._execute_on_writer(statement)

    def run_exam_with_failover(self, hand_in: Callable[[int], object]) -> None:
        """Let ten students call `hand_in(number)`, retrying after errors. Halfway through, the cluster fails over."""
        self.cluster.wait_until_available()
        old_writer = self.cluster.writer()
        new_writer = next((name for name in self.cluster.instances() if name != old_writer), None)
        if new_writer is None:
            print_line(f"{self.cluster.name} has no reader that could take over. Add one first.")
            return
        if not self._execute_on_writer("show tables like 'outcomes'"):
            self._execute_on_writer(*EXAM_SCHEMA_SQL)
        ((last,),) = self._execute_on_writer(LAST_NUMBER_SQL)
        first = (last or 0) // 100 * 100 + 101
        errors = {
            number: _hand_in_with_retries(hand_in, number)
            for number in range(first, first + ANSWERS_BEFORE_FAILOVER)
        }
        if not any(errors.values()):
            errors[first + ANSWERS_BEFORE_FAILOVER] = self._hand_in_with_stale_dns(
                hand_in, first + ANSWERS_BEFORE_FAILOVER, new_writer
            )
            for number in range(first + ANSWERS_BEFORE_FAILOVER + 1, first + TOTAL_ANSWERS):
                if TIMEOUT_MESSAGE not in errors.values():
                    errors[number] = _hand_in_with_retries(hand_in, number)
        with self._connect_mysql() as session, session.cursor() as cursor:
            cursor.executemany("insert into outcomes values (%s, %s)", list(errors.items()))

    def _hand_in_with_stale_dns(self, hand_in: NumberedCall, number: int, new_writer: str) -> str:
        """Fail over, and let one student start while DNS still resolves to the old writer. Return their last error."""
        old_writer = self.cluster.writer()
        self.cluster.inject_fault("dns", self.cluster.name)
        finished = Event()

        def expire_stale_dns() -> None:
            # `wait_until` stretches this timeout on a busy machine, just as it stretches the time limit of the
            # learner's call. A load spike therefore can't change which of the two expires first.
            if not wait_until(finished.is_set, MAX_STALE_DNS_SECONDS, 0.05):
                self.cluster.inject_fault("dns", self.cluster.name, "undo")

        expiry = Thread(target=expire_stale_dns, daemon=True)
        try:
            self.cluster.fail_over(new_writer)
            print_line(
                f"-- Failover: {new_writer} is the writer. For a moment, DNS still resolves to {old_writer}."
            )
            expiry.start()
            error = _hand_in_with_retries(hand_in, number, STALE_DNS_ATTEMPTS)
        finally:
            finished.set()
            self.cluster.inject_fault("dns", self.cluster.name, "undo")
        time.sleep(self.cluster.dns_ttl())
        print_line(f"-- DNS now resolves to {new_writer}.")
        return (
            _hand_in_with_retries(hand_in, number, MAX_ATTEMPTS - STALE_DNS_ATTEMPTS)
            if error not in ("", TIMEOUT_MESSAGE)
            else error
        )

    def delete_grades_by_mistake(self) -> datetime:
        """Enter a grade, delete all grades, and enter one more. Return the time of the `delete`."""
        self.cluster.wait_until_available()
        self._execute_on_writer(
            "create table if not exists diary (at datetime(6) default (utc_timestamp(6)), did text)",
            "delete from grades where id = 10",
            f"replace into grades values {GRADES}",
        )
        self._execute_with_diary_entry("replace into grades values (9, 1, 98)", "grade 9 is entered")
        time.sleep(MISTAKE_MARGIN_SECONDS)
        deleted_at = self._execute_with_diary_entry("delete from grades", "delete from grades")
        time.sleep(MISTAKE_MARGIN_SECONDS)
        self._execute_with_diary_entry("replace into grades values (10, 2, 77)", "grade 10 is entered")
        return deleted_at

    def _execute_with_diary_entry(self, statement: str, description: str) -> datetime:
        """Run a statement and add its row to `diary` in one transaction, so that a backtrack undoes both."""
        insert = f"insert into diary (did) values ('{description}')"
        ((at,),) = self._execute_on_writer("begin", statement, insert, "commit", "select max(at) from diary")
        executed_at: datetime = at.replace(tzinfo=UTC)
        print_line(f"{executed_at}  {description}")
        return executed_at

    def _execute_on_writer(self, *statements: str) -> list[Row]:
        """Run the statements in one session, and return the rows of the last."""
        with self._connect_mysql() as session, session.cursor() as cursor:
            for statement in statements:
                cursor.execute(statement)
            return list(cursor.fetchall())

    def _connect_mysql(self, host: str = "") -> Any:
        """Connect as the master user with `$MYSQL_PWD`. The default host is the writer's instance endpoint."""
        cluster = self.cluster.describe()
        return pymysql.connect(
            host=host or self._instance_host(),
            port=cluster["Port"],
            user=cluster["MasterUsername"],
            password=os.environ["MYSQL_PWD"],
            database=cluster["DatabaseName"],
            ssl_ca=os.environ["PGSSLROOTCERT"],
            ssl_verify_cert=True,
            ssl_verify_identity=True,
            autocommit=True,
        )


def _hand_in_with_retries(hand_in: NumberedCall, number: int, attempts: int = MAX_ATTEMPTS) -> str:
    """Call `hand_in` until it succeeds, printing each new error. Return the last error, or "" on success."""
    last_error = ""
    for _ in range(attempts):
        error, timed_out = call_with_timeout(hand_in, number)
        error = TIMEOUT_MESSAGE if timed_out else error
        if error != last_error or not error:
            print_line(f"{number}  {error or 'stored'}")
        last_error = error
        if timed_out or not error:
            break
    return last_error
