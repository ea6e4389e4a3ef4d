"""`drill`: breaks a cluster while somebody's own program writes to it."""

from __future__ import annotations

import json
import os
import random
import shutil
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from pathlib import Path

import click

from aurora_lab.cli import context
from aurora_lab.cli.encoding import json_needs_ascii
from aurora_lab.cli.failure import CommandError
from aurora_lab.cli.options import home_option
from aurora_lab.emulator.client import client
from aurora_lab.emulator.runtime.environment import isolated_environment
from aurora_lab.testing.cluster import (
    KINDS,
    MYSQL,
    POSTGRESQL,
    SIGN_IN,
    ProgramCluster,
    known_cluster,
    own_cluster,
)
from aurora_lab.testing.drill import report
from aurora_lab.testing.drill.findings import Limits, Outcome
from aurora_lab.testing.drill.incidents import INCIDENTS
from aurora_lab.testing.drill.program import Program
from aurora_lab.testing.drill.run import Drill, DrillError
from aurora_lab.testing.names import found_by_name
from aurora_lab.testing.settings import FOR_PEOPLE, environment

NAMES = tuple(incident.name for incident in INCIDENTS)
READERS, DATABASE = 2, "app"
STRIKES = 5
NOT_REACHED = "the drill ended before it got that far"
PARAMETERS = {POSTGRESQL: {"rds.logical_replication": "1"}, MYSQL: {"performance_schema": "1"}}
"""What a blue/green deployment needs, and what counts the statements and errors of MySQL."""
VARIABLES = "\n".join(f"{name:<24}{what}" for name, what in FOR_PEOPLE)
HELP = f"""Break an Aurora cluster while your own program writes to it, and see how it takes that.

aurora-lab drill -- python worker.py

COMMAND is any program that keeps on writing to a database, in any language. It gets a new cluster, with a writer and
two readers, and finds it in the variables that it would have on AWS:

\b
{VARIABLES}

Then the writer fails over, crashes, or vanishes; DNS keeps its old answers; and so on (--list). After each incident,
the drill looks at what the database has stored, and whether the program still writes to each table and reads from each
table that it used all the time before. If the program ended or hangs, it is started again. What one strike hits is a
matter of luck, so an incident that the program survives happens again (--strikes). Unless that's 1, it happens up to
20 more times while fewer and fewer of the program's connections write: a worker that has ended hides behind the others.

If it also prints a line for each row that it believes to be stored, with the table and the row's key, the drill finds
those that got lost:

\b
confirmed orders 4711

Where it can't tell, for example because a table has no key, it says "not checked".

The exit code is 0 if all went well, and 1 if an incident shows a mistake, or the drill couldn't finish one. For CI, see
--gap, --lost, --json and --junit.
"""


@click.command(
    "drill",
    help=HELP,
    options_metavar="[OPTIONS] --",
    context_settings={"allow_interspersed_args": False, "max_content_width": 120},
)
@click.argument("command", nargs=-1, type=click.UNPROCESSED)
@click.option("--only", multiple=True, type=click.Choice(NAMES), help="Only this incident. May be repeated.")
@click.option("--list", "listed", is_flag=True, help="List the incidents, and stop.")
@click.option("--seed", type=click.IntRange(0), help="Repeat a drill: the same order, the same moments.")
@click.option(
    "--engine", type=click.Choice(list(KINDS)), help=f"The new cluster's engine.  [default: {POSTGRESQL}]"
)
@click.option(
    "--cluster",
    help="Use this cluster of your region, with the login in $PGUSER and $PGPASSWORD, or $MYSQL_USER and $MYSQL_PWD.",
)
@click.option(
    "--sign-in",
    type=click.Choice(SIGN_IN),
    default=SIGN_IN[0],
    show_default=True,
    help="What the program gets: a password, the ARN of a secret that has it, or nothing, since it makes tokens.",
)
@click.option(
    "--gap",
    type=click.FloatRange(0),
    default=Limits.gap,
    show_default=True,
    help="How many seconds the program may take to write again, once the database can, beyond its usual pauses.",
)
@click.option(
    "--strikes",
    type=click.IntRange(1),
    default=STRIKES,
    show_default=True,
    help="How often the program has to survive each incident. Those that change the cluster happen once.",
)
@click.option("--lost", type=click.IntRange(0), default=0, help="How many confirmed rows may be missing.")
@click.option(
    "--twice",
    type=click.IntRange(0),
    default=0,
    help="How many transactions may be stored twice.",
)
@click.option(
    "--restart", is_flag=True, help="Start the program again when it ends, as systemd or Kubernetes would."
)
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
@click.option(
    "--junit", type=click.Path(path_type=Path, dir_okay=False, writable=True), help="Write a JUnit report."
)
@click.option(
    "--log",
    type=click.Path(path_type=Path, dir_okay=False, writable=True),
    help="Write what the program prints.",
)
@home_option
def drill_command(
    *,
    command: tuple[str, ...],
    only: tuple[str, ...],
    listed: bool,
    seed: int | None,
    engine: str | None,
    cluster: str | None,
    sign_in: str,
    gap: float,
    strikes: int,
    lost: int,
    twice: int,
    restart: bool,
    as_json: bool,
    junit: Path | None,
    log: Path | None,
) -> None:
    if listed:
        for incident in INCIDENTS:
            click.echo(f"{incident.name:{max(map(len, NAMES))}}  {incident.what}")
        return
    if not command:
        raise click.UsageError(
            "Which program? Put its command after --, as in: aurora-lab drill -- python worker.py"
        )
    if cluster and sign_in != SIGN_IN[0]:
        raise click.UsageError("--sign-in is for a new cluster; --cluster has the sign-in that you gave it.")
    if cluster and engine:
        raise click.UsageError("--engine is for a new cluster; --cluster has the engine that you gave it.")
    if engine == MYSQL and sign_in == "token":
        raise click.UsageError("The lab's Aurora MySQL takes no tokens. Use --sign-in password or secret.")
    if shutil.which(command[0]) is None:
        raise CommandError(f"There is no program {command[0]!r} here.")
    seed = random.SystemRandom().randrange(1 << 16) if seed is None else seed
    limits = Limits(gap, lost, twice)
    chosen = [incident for incident in INCIDENTS if not only or incident.name in only]
    done: list[Outcome] = []

    def so_far() -> list[Outcome]:
        seen = {outcome.incident for outcome in done}
        rest = [each for each in chosen if each.name not in seen]
        return [
            *done,
            *(Outcome(each.name, each.what, skipped=NOT_REACHED, went_wrong=True) for each in rest),
        ]

    def keep(outcome: Outcome) -> None:
        done.append(outcome)
        if junit:
            junit.write_bytes(report.as_junit(so_far(), seed))

    users = dict(os.environ)
    try:
        with isolated_environment(), context.console(error=True).status("starting a region") as status:
            place = _known(cluster, users) if cluster else _new(engine or POSTGRESQL, sign_in, status.update)
            with place as found, log.open("w", encoding="utf-8") if log else nullcontext() as printed:
                variables = environment(found, users)
                with found_by_name(found.addresses(), variables) as way:
                    Drill(
                        found,
                        Program(command, variables, way, printed),
                        limits,
                        seed,
                        status.update,
                        left_out=_left_out(found, only) if cluster else {},
                        restarts=restart,
                        strikes=strikes,
                        reads=True,
                    ).run(chosen, keep=keep)
    except DrillError as error:
        raise CommandError(str(error)) from error
    finally:
        if done:
            with suppress(OSError):  # the terminal may be closed
                _show(so_far(), seed, as_json=as_json)
    sys.exit(0 if all(outcome.passed for outcome in done) else 1)


def _show(outcomes: Sequence[Outcome], seed: int, *, as_json: bool) -> None:
    if as_json:
        click.echo(json.dumps(report.as_data(outcomes, seed), indent=1, ensure_ascii=json_needs_ascii()))
    else:
        report.show(outcomes, context.console())
        click.echo(f"\nTo repeat this drill: --seed {seed}")


def _new(
    engine: str, sign_in: str, progress: Callable[[str], None]
) -> AbstractContextManager[ProgramCluster]:
    asked = {"engine": engine, "database": DATABASE, "sign_in": sign_in, "parameters": PARAMETERS[engine]}
    return own_cluster("drill", READERS, progress, **asked)


@contextmanager
def _known(name: str, environ: Mapping[str, str]) -> Iterator[ProgramCluster]:
    home = context.home()
    context.info(home)
    yield known_cluster(home, name, environ)


def _left_out(cluster: ProgramCluster, only: Sequence[str]) -> dict[str, str]:
    """Incidents that would harm somebody's own region, with the reasons."""
    changes = "it would change your cluster for good: name it with --only"
    found = {each.name: changes for each in INCIDENTS if each.stays}
    if len(client.region_status(cluster.home)["clusters"]) > 1:
        spread = "it would hit the other clusters of your region, too: name it with --only"
        found |= {each.name: spread for each in INCIDENTS if each.spreads}
    return {name: reason for name, reason in found.items() if name not in only}
