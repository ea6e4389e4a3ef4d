"""A drill on a learner's own cluster, with the program in a notebook's cell."""

from __future__ import annotations

import os
import random
import re
import sys
import tempfile
import time
from collections.abc import Sequence
from contextlib import ExitStack
from io import StringIO
from pathlib import Path
from typing import Any

from rich.console import Console

from aurora_lab.course.real_aws.cells import to_stdout
from aurora_lab.course.scenarios.trials import RandomCuts, RelayedCluster, relay_to
from aurora_lab.emulator.runtime import ownership
from aurora_lab.emulator.runtime.timeouts import wait_or_raise
from aurora_lab.testing.cluster import READY_SECONDS, ProgramCluster
from aurora_lab.testing.drill import report
from aurora_lab.testing.drill.findings import Limits
from aurora_lab.testing.drill.incidents import INCIDENTS
from aurora_lab.testing.drill.program import Program
from aurora_lab.testing.drill.run import Drill, DrillError
from aurora_lab.testing.names import found_by_name
from aurora_lab.testing.own_region import info_of
from aurora_lab.testing.settings import environment

KNOWN = {item.name: item for item in INCIDENTS if not item.stays}
"""What may happen to a learner's cluster: nothing that changes it for good."""
FIRST_WRITE_SECONDS, GAP_SECONDS = 20.0, 8.0
"""How long a program may take for its first write, and to write again. A pool that was refused doubles its pauses."""
FOR_GRADERS = 3.0
"""How many times as long it may take where nobody waits for it, and the machine may be busy."""
WIDTH = 92
"""The part of a line that JupyterLab shows beside its file list."""
ELSEWHERE = re.compile(r" If something starts it again in production.*--restart\.")
"""Advice for those who have the command's options."""


class LearnersCluster(ProgramCluster):
    """Also works in a notebook that is being graded, which may neither administrate the region nor reach all of its
    addresses: the learner's own login and the region's first address do.
    """

    def addresses(self) -> dict[str, str]:
        """The address of each endpoint, by its name."""
        info, found = info_of(self.home), super().addresses()
        return found if info.token else dict.fromkeys(found, info.address)

    @property
    def superuser(self) -> bool:
        """Whether `administrate` may do everything."""
        return bool(info_of(self.home).token)

    def administrate(self, instance: str, sql: str, *values: Any) -> list[list[Any]]:
        """Run a statement on one instance; returns its rows."""
        if info_of(self.home).token:
            return super().administrate(instance, sql, *values)
        shown = self.rds.describe_db_instances(DBInstanceIdentifier=instance)["DBInstances"][0]
        with self.connect(shown["Endpoint"]["Address"]) as session:
            found = session.execute(sql.encode(), values or None)
            return [list(row) for row in found] if found.description else []

    def wait(self, seconds: float = READY_SECONDS) -> None:
        """Wait until there's a writer. Nobody has to sit and watch the old one come back. Raises TimeoutError."""
        wait_or_raise(self._has_writer, f"{self.name} has a writer", seconds)

    def _has_writer(self) -> bool:
        shown = self.status()
        return shown["status"] == "available" and any(
            (item["role"], item["status"], item["server"]) == ("writer", "available", "running")
            for item in shown["instances"]
        )


def send_through(
    program: str, cluster: ProgramCluster, incidents: Sequence[str], seeds: Sequence[int] = ()
) -> RandomCuts | None:
    """Print each step as it begins, and the result. Tables keep what was written, for the checks.

    In the end, a connection breaks for each of `seeds`. Returns what came of that, if the program got so far.
    """
    if not cluster.is_well():
        to_stdout(f"Waiting until all of {cluster.name} is back.")
        wait_or_raise(cluster.is_well, f"all of {cluster.name} is back", READY_SECONDS)
    patience = 1.0 if info_of(cluster.home).token else FOR_GRADERS
    began = time.monotonic()
    with ExitStack() as stack:
        relay = stack.enter_context(relay_to(cluster)) if seeds else None
        seen = RelayedCluster(cluster, relay) if relay else cluster
        variables = environment(seen, os.environ)
        way = stack.enter_context(found_by_name(seen.addresses(), variables))
        file = Path(
            stack.enter_context(tempfile.TemporaryDirectory(prefix=ownership.temp_prefix("drill"))),
            "program.py",
        )
        # The cell's first line was ours: errors name the lines that the learner sees.
        file.write_text(f"\n{program}", encoding="utf-8")
        process = Program([sys.executable, str(file)], variables, way, None)
        drill = Drill(
            cluster,
            process,
            Limits(GAP_SECONDS * patience),
            random.SystemRandom().randrange(1 << 16),
            lambda step: to_stdout(f"{time.monotonic() - began:4.1f} s  {step}"),
            first_write=FIRST_WRITE_SECONDS * patience,
            notes="_".join(["notes", *incidents]).replace("-", "_"),
        )
        cuts = RandomCuts(relay, process, seeds, GAP_SECONDS * patience) if relay else None
        chosen = [KNOWN[name] for name in incidents] + ([cuts.incident] if cuts else [])
        try:
            outcomes = drill.run(chosen, in_turn=True)
        except DrillError as error:
            to_stdout(str(error))
            return None
    text = StringIO()
    report.show(
        outcomes,
        Console(file=text, width=WIDTH, soft_wrap=True, highlight=False, force_jupyter=False),
        examples=False,  # writing them is the exercise
    )
    to_stdout("\n" + ELSEWHERE.sub("", text.getvalue().rstrip()))
    return cuts if cuts and cuts.came_through else None
