"""Lesson 03's scenario: a box office that sells seats."""

import time

from aurora_lab.common.home import Home, default_home
from aurora_lab.course.display.output import print_line
from aurora_lab.course.records.lesson_record import LessonRecord
from aurora_lab.course.scenarios.base import Scenario
from aurora_lab.course.scenarios.cluster import LabCluster

RENAMED_CLUSTER = "boxoffice"
SPARE_READER = "tickets-5"
CREATE_SEATS_SQL = "drop table if exists seats; create table seats as select 500 as free"
BAR_WIDTH = 40


class BoxOfficeScenario(Scenario):
    """The cluster `tickets`, which the lesson's optional exercises rename and leave without readers."""

    def set_up(self) -> None:
        """Create the table `seats`. If needed, give the cluster its name back, and add a reader."""
        cluster = self.cluster
        renamed = LabCluster(RENAMED_CLUSTER, cluster.region, cluster.dns_ttl)
        if cluster.rds.describe_db_clusters(Filters=renamed.filters)["DBClusters"]:
            renamed.wait_until_available()
            cluster.rds.modify_db_cluster(
                DBClusterIdentifier=RENAMED_CLUSTER,
                NewDBClusterIdentifier=cluster.name,
                ApplyImmediately=True,
            )
        cluster.wait_until_available()
        cluster.query(CREATE_SEATS_SQL)
        if not cluster.readers():
            cluster.add_instance(SPARE_READER, "us-west-2a")
        # A cached DNS answer for the reader endpoint may still name the writer.
        time.sleep(cluster.dns_ttl())

    def record_page(self, shown: int, free: int) -> None:
        """Record what the page has shown after a sale, for the card of 03.8."""
        if shown != free:
            LessonRecord(Home(default_home()), "03").record_evidence("03.8", {"stale_read": [shown, free]})


def print_bars(names: list[str]) -> None:
    """Print a bar chart of how often each name occurs."""
    for name in sorted(set(names)):
        bar = "█" * round(BAR_WIDTH * names.count(name) / len(names))
        print_line(f"{name:10} {bar} {names.count(name)}")
