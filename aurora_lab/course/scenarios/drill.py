"""`%%drill toll cut crash`: runs a drill against the program in a cell, on a cluster in the learner's region."""

import os
from collections.abc import Callable, Sequence

from aurora_lab.common.home import Home, default_home
from aurora_lab.course.display.output import print_line
from aurora_lab.course.scenarios.base import Scenario
from aurora_lab.course.scenarios.cluster import LabCluster
from aurora_lab.course.scenarios.replays import format_steps, register_replay
from aurora_lab.course.scenarios.trials import CREATE_TRIALS_SQL, SEEDS
lazy from aurora_lab.course.scenarios.drill_runner import ALLOWED_INCIDENTS, NotebookCluster, run_cell_drill
lazy from aurora_lab.course.scenarios.random_cuts import RandomCuts
lazy from aurora_lab.testing.cluster import Login

DRILL_DATABASE = "drill"
"""The program's database. It is recreated for each drill."""
REPLAY_DATABASE = "replay"
"""Replays use a separate database, because the check still needs the drill's data."""


class DrillScenario(Scenario):
    """Runs a learner's program on a cluster while faults are injected."""

    def run_drill(self, program: str, *incidents: str) -> None:
        """Run a Python program while these incidents happen to the cluster, and plot what it stored.

        The incidents are those of `aurora-lab drill --list`, except those that change a cluster permanently. The
        drill stops at the program's first mistake. If the incidents include `cut` and the program passes, its
        connections are then cut 20 more times, at random moments. A `failover` alone, whose interrupted write is
        stored, is followed by a cut whose write is lost. It and `cut crash` then get a failover with stale DNS.
        """
        cuts = self._run_drill(program, DRILL_DATABASE, incidents, SEEDS if "cut" in incidents else ())
        if cuts is None:
            return
        self._record_cuts(cuts)
        register_replay(lambda seed: self._replay_drill(program, seed))
        if failed_seeds := [seed for seed, passed in cuts.passed_by_seed.items() if not passed]:
            print_line(f"To see the last random cut step by step, run lab.replay({failed_seeds[0]}).")

    def _replay_drill(self, program: str, seed: int) -> None:
        if cuts := self._run_drill(program, REPLAY_DATABASE, (), [seed]):
            print_line(f"\n{format_steps(cuts.steps)}")

    def _record_cuts(self, cuts: RandomCuts) -> None:
        """Record whether the program recovered from each cut. The check can't tell from the program's rows."""
        query = "insert into trials (seed, ended) values (%s, case when %s then clock_timestamp() end)"
        login = self.cluster.managed_password_params(self.cluster.describe())
        with self._connect(autocommit=False, dbname=DRILL_DATABASE, **login) as session:
            session.execute(CREATE_TRIALS_SQL)
            session.cursor().executemany(query, list(cuts.passed_by_seed.items()))

    def _run_drill(
        self, program: str, database: str, incidents: Sequence[str], seeds: Sequence[int]
    ) -> RandomCuts | None:
        if not (incidents or seeds) or not ALLOWED_INCIDENTS.keys() >= set(incidents):
            print_line(
                f"What should happen to {self.cluster.name}? Name one or more of: {', '.join(ALLOWED_INCIDENTS)}."
            )
            return None
        self.cluster.wait_until_available()
        if len(self.cluster.instances()) < 2:
            print_line(
                f"{self.cluster.name} needs a second instance that can take over. Add one, and run this cell again:\n"
                f'lab.cluster("{self.cluster.name}").add_instance("{self.cluster.name}-9", "us-west-2b")'
            )
            return None
        self.cluster.query(f"drop database if exists {database} with (force)")
        self.cluster.query(f"create database {database}")
        home = Home(default_home())
        home.region = self.cluster.region or ""
        password = self.cluster.managed_password_params(self.cluster.describe()).get(
            "password", os.environ["PGPASSWORD"]
        )
        login = Login(os.environ["PGUSER"], password, database)
        return run_cell_drill(program, NotebookCluster(home, self.cluster.name, login), incidents, seeds)


def build_drill_magic(get_cluster: Callable[[str], LabCluster]) -> Callable[[str, str], None]:
    """Return the `%%drill` cell magic. Its first line names a cluster, followed by incidents."""

    def drill(line: str, program: str) -> None:
        name, *incidents = line.split() or [""]
        if name:
            DrillScenario(get_cluster(name)).run_drill(program, *incidents)
        else:
            print_line(
                "The first line must name a cluster and the incidents to run, as in: %%drill toll crash"
            )

    return drill
