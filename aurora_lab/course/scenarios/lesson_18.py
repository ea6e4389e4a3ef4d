"""What happens to the school of lesson 18 on Aurora MySQL: its old dump arrives, an exam, and a bad `delete`."""

from __future__ import annotations

import os
import time
from collections.abc import Callable
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from threading import Event, Thread
from typing import Any

from aurora_lab.course.real_aws.cells import to_stdout
from aurora_lab.course.scenarios.incidents import WatchedCluster
from aurora_lab.course.scenarios.trials import CALL_SECONDS, called
from aurora_lab.emulator.runtime.timeouts import wait_until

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
EXAM = (
    "create table if not exists answers (number int primary key, taken_by text, session bigint)",
    """create trigger if not exists taken before insert on answers for each row
  set new.taken_by = @@aurora_server_id, new.session = connection_id()""",
    "create table outcomes (number int primary key, error text)",
)
"""Each exam has numbers of its own, 101 to 110 and so on: a learner's open transaction would hold up a `truncate`."""
LAST_NUMBER = "select max(number) from (select number from answers union select number from outcomes) n"
BEFORE, ANSWERS = 5, 10
"""How many answers come before the failover, and in all."""
STALE_TRIES, TRIES = 2, 5
"""How often a student tries while DNS still names the old writer, and in all."""
STALE_SECONDS = 4.0
"""DNS is right again after that at the latest, for a function that doesn't return until it is."""
STUCK = f"no answer after {CALL_SECONDS:.0f} seconds"
PAUSE = 2.0
"""Seconds between the mistake and the grades before and after it."""


class SchoolCluster(WatchedCluster):
    """An Aurora MySQL cluster with a school on it."""

    def create_dump(self, file: str) -> None:
        """Write the dump of the school's old server."""
        Path(file).write_text(DUMP, encoding="utf-8")

    def create_group(self, name: str) -> None:
        """Make a DB cluster parameter group for this cluster's version, unless it's there already."""
        with suppress(self.rds.exceptions.DBParameterGroupAlreadyExistsFault):
            self.rds.create_db_cluster_parameter_group(
                DBClusterParameterGroupName=name,
                DBParameterGroupFamily="aurora-mysql" + self.about()["EngineVersion"][:3],
                Description="for the school",
            )

    def delete_group(self, name: str) -> None:
        """Delete a DB cluster parameter group, if it's there."""
        with suppress(self.rds.exceptions.DBParameterGroupNotFoundFault):
            self.rds.delete_db_cluster_parameter_group(DBClusterParameterGroupName=name)

    def connect(self) -> Any:
        """A PyMySQL connection of the master user to the writer endpoint, with autocommit."""
        return self._session(self.about()["Endpoint"])

    def sql(self, statement: str) -> list[tuple[Any, ...]]:
        """The rows of a statement, run on the writer."""
        return self._on_the_writer(statement)

    def logged(self, statement: str) -> None:
        """Run a statement, and list the events that it adds to the binlog."""
        file, size, _ = self.sql("show binary logs")[-1]
        self.sql(statement)
        reading = f"show binlog events in '{file}' from {size}"
        events = self.sql(reading)
        to_stdout(f"mysql> {reading}")
        for _, begin, kind, _, end, _ in events:
            to_stdout(f"{kind:12}{end - begin:7,} bytes")
        to_stdout(f"{len(events)} events were logged.")

    def exam(self, hand_in: Callable[[int], object]) -> None:
        """Ten students call `hand_in(number)`; after an error, each tries again. Halfway, the cluster fails over."""
        self.settle()
        old = self.writer()
        new = next((name for name in self.instances() if name != old), None)
        if new is None:
            to_stdout(f"{self.name} has no reader that could take over. Add one first.")
            return
        if not self._on_the_writer("show tables like 'outcomes'"):
            self._on_the_writer(*EXAM)
        ((last,),) = self._on_the_writer(LAST_NUMBER)
        first = (last or 0) // 100 * 100 + 101
        errors = {number: _until_it_works(hand_in, number) for number in range(first, first + BEFORE)}
        if not any(errors.values()):
            errors[first + BEFORE] = self._right_after_a_failover(hand_in, first + BEFORE, new)
            for number in range(first + BEFORE + 1, first + ANSWERS):
                if STUCK not in errors.values():
                    errors[number] = _until_it_works(hand_in, number)
        with self._session() as session, session.cursor() as cursor:
            cursor.executemany("insert into outcomes values (%s, %s)", list(errors.items()))

    def _right_after_a_failover(self, hand_in: Callable[[int], object], number: int, new: str) -> str:
        """The last error of a student who begins while DNS still names the old writer."""
        old = self.writer()
        self._break("dns", self.name)
        over = Event()

        def expire() -> None:
            # By the clock that also limits a call: otherwise one busy moment makes this the longer of the two.
            if not wait_until(over.is_set, STALE_SECONDS, 0.05):
                self._break("dns", self.name, "undo")

        expiry = Thread(target=expire, daemon=True)
        try:
            self.fail_over(new)
            to_stdout(f"-- Failover: {new} is the writer. For a moment, DNS still says {old}.")
            expiry.start()
            error = _until_it_works(hand_in, number, STALE_TRIES)
        finally:
            over.set()
            self._break("dns", self.name, "undo")
        time.sleep(self._dns_ttl())
        to_stdout(f"-- DNS says {new} now.")
        return _until_it_works(hand_in, number, TRIES - STALE_TRIES) if error not in ("", STUCK) else error

    def delete_by_mistake(self) -> datetime:
        """A teacher enters a grade, somebody deletes them all, and one more comes in. Returns when the `delete` was."""
        self.settle()
        self._on_the_writer(
            "create table if not exists diary (at datetime(6) default (utc_timestamp(6)), did text)",
            "delete from grades where id = 10",
            f"replace into grades values {GRADES}",
        )
        self._noted("replace into grades values (9, 1, 98)", "grade 9 is entered")
        time.sleep(PAUSE)
        mistake = self._noted("delete from grades", "delete from grades")
        time.sleep(PAUSE)
        self._noted("replace into grades values (10, 2, 77)", "grade 10 is entered")
        return mistake

    def _noted(self, statement: str, did: str) -> datetime:
        """Run a statement in one transaction with its line in the diary, which a rewind then takes along."""
        noting = f"insert into diary (did) values ('{did}')"
        ((at,),) = self._on_the_writer("begin", statement, noting, "commit", "select max(at) from diary")
        moment: datetime = at.replace(tzinfo=UTC)
        to_stdout(f"{moment}  {did}")
        return moment

    def _on_the_writer(self, *statements: str) -> list[tuple[Any, ...]]:
        """The rows of the last statement."""
        with self._session() as session, session.cursor() as cursor:
            for statement in statements:
                cursor.execute(statement)
            return list(cursor.fetchall())

    def _session(self, host: str = "") -> Any:
        """A connection of the master user, with `$MYSQL_PWD`; without a host, by the writer's own name."""
        import pymysql  # noqa: PLC0415 - only who works with MySQL waits for it

        cluster = self.about()
        return pymysql.connect(
            host=host or self.instances()[self.writer()]["Endpoint"]["Address"],
            port=cluster["Port"],
            user=cluster["MasterUsername"],
            password=os.environ["MYSQL_PWD"],
            database=cluster["DatabaseName"],
            ssl_ca=os.environ["PGSSLROOTCERT"],
            ssl_verify_cert=True,
            ssl_verify_identity=True,
            autocommit=True,
        )


def _until_it_works(hand_in: Callable[[int], object], number: int, tries: int = TRIES) -> str:
    """The error of a student's last try; empty if one worked. Says each new error."""
    said = ""
    for _ in range(tries):
        error, late = called(hand_in, number)
        error = STUCK if late else error
        if error != said or not error:
            to_stdout(f"{number}  {error or 'handed in'}")
        said = error
        if late or not error:
            break
    return said
