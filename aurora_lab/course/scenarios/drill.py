"""`%%drill toll cut crash`: sends the program in a cell through the drill, on a cluster of the learner's own region."""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

from aurora_lab.course.real_aws.cells import to_stdout
from aurora_lab.course.scenarios.cluster import LabCluster
from aurora_lab.course.scenarios.replays import keep_for_replay, steps
from aurora_lab.course.scenarios.trials import SEEDS, TABLE
from aurora_lab.emulator.controlplane.home import Home, default_home

if TYPE_CHECKING:
    from aurora_lab.course.scenarios.trials import RandomCuts

DATABASE = "drill"
"""The program's own database. Each drill begins with an empty one."""
REPLAY = "replay"
"""The same for a replay: the check still has to look at the drill."""


class DrilledCluster(LabCluster):
    """A cluster that breaks while somebody's program writes to it."""

    def drill(self, program: str, *incidents: str) -> None:
        """Run a program in Python while these things happen to the cluster, and say how the program took them.

        The incidents are those of `aurora-lab drill --list`, without those that change a cluster for good. The first
        mistake ends the drill. After a `cut`, whoever got so far has 20 more at random moments.
        """
        cuts = self._send(program, DATABASE, incidents, SEEDS if "cut" in incidents else ())
        if cuts is None:
            return
        self._note_cuts(cuts)
        keep_for_replay(lambda seed: self._send_again(program, seed))
        if unlucky := [seed for seed, held in cuts.came_through.items() if not held]:
            to_stdout(f"\nThat was seed {unlucky[0]}. Replay it: lab.replay({unlucky[0]})")

    def _send_again(self, program: str, seed: int) -> None:
        if cuts := self._send(program, REPLAY, (), [seed]):
            to_stdout(f"\n{steps(cuts.told)}")

    def _note_cuts(self, cuts: RandomCuts) -> None:
        """Keep for the check what no row tells: whether the program went on after each cut."""
        import psycopg  # noqa: PLC0415

        query = "insert into trials (seed, ended) values (%s, case when %s then clock_timestamp() end)"
        login = {"host": self.about()["Endpoint"], "dbname": DATABASE, **self._managed(self.about())}
        with psycopg.connect(**login) as session:
            session.execute(TABLE)
            session.cursor().executemany(query, list(cuts.came_through.items()))

    def _send(
        self, program: str, database: str, incidents: Sequence[str], seeds: Sequence[int]
    ) -> RandomCuts | None:
        # It takes as long to load as the rest of the lab.
        from aurora_lab.course.scenarios.own_drill import KNOWN, LearnersCluster, send_through  # noqa: PLC0415
        from aurora_lab.testing.cluster import Login  # noqa: PLC0415

        if not (incidents or seeds) or not KNOWN.keys() >= set(incidents):
            to_stdout(f"What should happen to {self.name}? One or more of: {', '.join(KNOWN)}.")
            return None
        self.settle()
        if len(self.instances()) < 2:
            to_stdout(
                f"{self.name} needs a second instance that can take over. Add one, and run this cell again:\n"
                f'lab.cluster("{self.name}").add("{self.name}-9", "us-west-2b")'
            )
            return None
        self.ask(f"drop database if exists {database} with (force)")
        self.ask(f"create database {database}")
        home = Home(default_home())
        home.region = self._region or ""
        password = self._managed(self.about()).get("password", os.environ["PGPASSWORD"])
        login = Login(os.environ["PGUSER"], password, database)
        return send_through(program, LearnersCluster(home, self.name, login), incidents, seeds)


def drill_cell(cluster: Callable[[str], DrilledCluster]) -> Callable[[str, str], None]:
    """The `%%drill` cell magic: the rest of its first line names a cluster, and what happens to it."""

    def drill(line: str, program: str) -> None:
        name, *incidents = line.split() or [""]
        if name:
            cluster(name).drill(program, *incidents)
        else:
            to_stdout("The first line names a cluster, and what happens to it, as in: %%drill toll crash")

    return drill
