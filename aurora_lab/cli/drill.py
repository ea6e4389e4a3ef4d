"""`aurora-lab drill`: injects faults into a cluster while the user's program writes to it."""

import json
import os
import random
import shlex
import shutil
import sys
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, nullcontext, suppress
from pathlib import Path

import click
from click.core import ParameterSource

from aurora_lab.cli import context
from aurora_lab.cli.drill_progress import DrillProgress
from aurora_lab.cli.encoding import json_needs_ascii
from aurora_lab.cli.errors import CommandError
from aurora_lab.cli.options import home_option
from aurora_lab.common.environment import isolated_environment
from aurora_lab.common.type_aliases import Environment
from aurora_lab.emulator.client import client
from aurora_lab.emulator.endpoints.outages import MAX_HOLD_SECONDS
from aurora_lab.testing.cluster import (
    CLUSTER_CLASSES,
    MYSQL,
    POSTGRESQL,
    SIGN_IN_METHODS,
    ProgramCluster,
    open_existing_cluster,
    temporary_cluster,
)
from aurora_lab.testing.connection_env import VARIABLE_HELP, build_program_environment
from aurora_lab.testing.drill import report
from aurora_lab.testing.drill.incidents import INCIDENTS, Incident
from aurora_lab.testing.drill.invariants import read_queries
from aurora_lab.testing.drill.options import DrillOptions
from aurora_lab.testing.drill.outcome import CheckError, DrillError, Limits, Outcome
from aurora_lab.testing.drill.program import ProgramUnderTest
from aurora_lab.testing.drill.resource_limit import limit_resources
from aurora_lab.testing.drill.run import Drill
from aurora_lab.testing.drill.watchdog import restore_if_killed
from aurora_lab.testing.name_resolution import resolvable_endpoints

INCIDENT_NAMES = tuple(incident.name for incident in INCIDENTS)
HELD_INCIDENTS = tuple(incident.name for incident in INCIDENTS if incident.default_downtime is not None)
READER_COUNT = 2
DATABASE = "app"
DEFAULT_REPEATS = 5
NOT_REACHED_REASON = "the drill ended before this incident"
CLUSTER_PARAMETERS = {
    POSTGRESQL: {"rds.logical_replication": "1"},
    MYSQL: {
        "performance_schema": "1",
        "binlog_rows_query_log_events": "1",
        "authentication_policy": "*:mysql_native_password",
    },
}
"""Blue/green deployments need logical replication. MySQL's performance schema counts statements and errors, and the
statements in its binlog tell the kinds of transaction apart.

Without TLS, many MySQL drivers refuse caching_sha2_password, which is the default of Aurora MySQL 8.4.
"""
VARIABLES_TABLE = "\n".join(f"{name:<24}{what}" for name, what in VARIABLE_HELP)
HELP = f"""Inject faults into an Aurora cluster while your own program writes to it, and check how it recovers.

\b
aurora-lab drill -- python worker.py

COMMAND is any program that keeps writing to a database, in any language. It gets a new cluster, with a writer and
two readers, and the same environment variables that it would have on AWS:

\b
{VARIABLES_TABLE}

Then the writer fails over, crashes, or vanishes; DNS returns stale answers; and so on (--list). After each fault, the
drill checks what the database has stored, and whether the program has resumed each of its regular transactions and
reads. A program that exits or hangs is restarted.

The effect of a single fault is a matter of luck, so each incident is repeated (--strikes). The drill adds up to 20
faults while the program keeps losing connections, or while `cut` has positions left to strike: in and after each
write, and on both sides of COMMIT. With --strikes 1, it adds none.

If the program prints a line with the table and key of each row that it believes is committed, the drill also finds
lost rows:

\b
confirmed orders 4711

A duplicate fails the drill, unless --may-repeat names its table. The search can't rule duplicates out, so state what
must be true of your data with --check.

The first crash lasts 30 seconds, as on AWS. Other outages last a few seconds, unless you set --downtime.

The exit code is 0 if the program was checked and passed. It is 1 if an incident exposes a problem or couldn't be
completed, or if none ran; 2 if a --check can't run or fails before the first fault; and 3 if nothing failed, but
something is "not checked". For CI, see --no-strict, --gap, --lost, --json and --junit.
"""


class UnusableCheckError(CommandError):
    exit_code = 2


def _list_incidents(invocation: click.Context, _option: click.Parameter, is_requested: bool) -> None:
    if is_requested and not invocation.resilient_parsing:
        for incident in INCIDENTS:
            click.echo(f"{incident.name:{max(map(len, INCIDENT_NAMES))}}  {incident.description}")
        invocation.exit()


@click.command(
    "drill",
    help=HELP,
    options_metavar="[OPTIONS] --",
    context_settings={"allow_interspersed_args": False, "max_content_width": 120},
)
@click.argument("command", nargs=-1, type=click.UNPROCESSED)
@click.option(
    "--check",
    multiple=True,
    metavar="QUERY_OR_FILE",
    help="An invariant: a SELECT that must return true, or no rows, before the first fault and after each recovery. "
    "It has at least 10 seconds to become true, or --gap if that is longer. May be repeated.",
)
@click.option(
    "--only",
    multiple=True,
    type=click.Choice(INCIDENT_NAMES),
    help="Run only this incident. May be repeated.",
)
@click.option(
    "--list", is_flag=True, expose_value=False, callback=_list_incidents, help="List the incidents and exit."
)
@click.option("--seed", type=click.IntRange(0), help="Repeat a drill with the same order and timing.")
@click.option(
    "--engine",
    type=click.Choice(list(CLUSTER_CLASSES)),
    help=f"The new cluster's engine.  [default: {POSTGRESQL}]",
)
@click.option(
    "--cluster",
    help="Use this cluster of your region, with the login in $PGUSER and $PGPASSWORD, or $MYSQL_USER and $MYSQL_PWD. "
    "Leave $PGPASSWORD unset if the program generates auth tokens.",
)
@click.option(
    "--sign-in",
    type=click.Choice(SIGN_IN_METHODS),
    default=SIGN_IN_METHODS[0],
    show_default=True,
    help="How the program authenticates: with a password, a secret's ARN, or IAM tokens that it generates.",
)
@click.option(
    "--gap",
    type=click.FloatRange(0),
    default=Limits.gap,
    show_default=True,
    help="Seconds that the program may take to write again after the database recovers, beyond its usual pauses. "
    "Unless you set this, it grows to the length of a longer outage, to allow for exponential backoff.",
)
@click.option(
    "--downtime",
    type=click.FloatRange(0, MAX_HOLD_SECONDS, min_open=True),
    metavar="SECONDS",
    help=f"Keep the writer unreachable for this long in each of these incidents: {', '.join(HELD_INCIDENTS)}.",
)
@click.option(
    "--strikes",
    type=click.IntRange(1),
    default=DEFAULT_REPEATS,
    show_default=True,
    help="How many times the program must survive each incident. Incidents that change the cluster run once.",
)
@click.option("--lost", type=click.IntRange(0), default=0, help="How many confirmed rows one fault may lose.")
@click.option(
    "--twice",
    type=click.IntRange(0),
    default=0,
    help="How many transactions one fault may store twice, in any table.",
)
@click.option(
    "--may-repeat",
    multiple=True,
    metavar="TABLE",
    help="A table whose rows may repeat, such as a log of attempts. May be repeated.",
)
@click.option(
    "--restart", is_flag=True, help="Restart the program when it exits, as systemd or Kubernetes would."
)
@click.option(
    "--strict/--no-strict",
    default=True,
    show_default=True,
    help="Exit with 3 if an incident leaves something unchecked, and is marked `?`. With --no-strict, exit with 0.",
)
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
@click.option(
    "--junit", type=click.Path(path_type=Path, dir_okay=False, writable=True), help="Write a JUnit report."
)
@click.option(
    "--log",
    type=click.Path(path_type=Path, dir_okay=False, writable=True),
    help="Write the program's output to this file.",
)
@home_option
def drill_command(
    *,
    command: tuple[str, ...],
    check: tuple[str, ...],
    only: tuple[str, ...],
    seed: int | None,
    engine: str | None,
    cluster: str | None,
    sign_in: str,
    gap: float,
    downtime: float | None,
    strikes: int,
    lost: int,
    twice: int,
    may_repeat: tuple[str, ...],
    restart: bool,
    strict: bool,
    as_json: bool,
    junit: Path | None,
    log: Path | None,
) -> None:
    _refuse_unusable_options(command, cluster, engine, sign_in, downtime=downtime, only=only)
    seed = random.SystemRandom().randrange(1 << 16) if seed is None else seed
    engine = engine or POSTGRESQL
    incidents = [incident for incident in INCIDENTS if not only or incident.name in only]
    finished: list[Outcome] = []
    not_reached_reason = NOT_REACHED_REASON
    is_interrupted = False
    progress = DrillProgress(context.make_console(stderr=True))

    def all_outcomes() -> list[Outcome]:
        return [*finished, *_list_unreached(incidents, finished, not_reached_reason)]

    def write_junit() -> None:
        try:
            if junit:
                junit.write_bytes(report.build_junit_report(all_outcomes(), seed, downtime, strict=strict))
        except OSError as error:
            raise CommandError(f"Can't write {junit}: {error.strerror}. Choose another --junit.") from error

    def record_outcome(outcome: Outcome) -> None:
        # `cut` applies to every cluster, so it is skipped only if the drill can't interrupt this program.
        outcome.is_required = outcome.incident in (*only, "cut")
        finished.append(outcome)
        write_junit()
        with progress.hidden(), suppress(OSError):  # the terminal may be closed
            report.print_summary(
                outcome, context.make_console(stderr=as_json), f"{len(finished)} of {len(incidents)}"
            )

    # Overwrite any earlier report now, so that it can't be mistaken for this drill's result.
    write_junit()
    user_environ = dict(os.environ)
    try:
        invariants = [] if cluster else _read_invariants(check, engine)
        if shutil.which(command[0]) is None:
            raise DrillError(f"The program {command[0]!r} was not found.")
        with isolated_environment(), progress.running():
            cluster_context = (
                _existing_cluster(cluster, user_environ)
                if cluster
                else temporary_cluster(
                    "drill",
                    READER_COUNT,
                    progress.show_step,
                    engine=engine,
                    database=DATABASE,
                    sign_in=sign_in,
                    parameters=CLUSTER_PARAMETERS[engine],
                )
            )
            with (
                cluster_context as target,
                log.open("w", encoding="utf-8") if log else nullcontext() as log_file,
            ):
                variables = build_program_environment(target, user_environ)
                with (
                    resolvable_endpoints(
                        target.endpoint_addresses(), variables, target.router_address
                    ) as resolver,
                    ExitStack() as stack,
                ):
                    program = ProgramUnderTest(command, variables, resolver, log_file)
                    folders = _list_cluster_folders(target) if cluster else [target.home.data]
                    options = DrillOptions(
                        Limits(gap, lost, twice, allows_backoff=_is_default("gap")),
                        seed,
                        progress.show_step,
                        on_fault=progress.show_fault,
                        check_resources=stack.enter_context(limit_resources(folders, program.kill)),
                        check_kinds=True,
                        skip_reasons=_incidents_to_skip(target, only) if cluster else {},
                        restart_on_exit=restart,
                        repeats=strikes,
                        check_reads=True,
                        downtime=downtime,
                        has_long_crash=True,
                        refuses_connections=target.has_dedicated_address,
                        is_shared=bool(cluster),
                        invariants=_read_invariants(check, target.engine) if cluster else invariants,
                        may_repeat=may_repeat,
                    )
                    Drill(target, program, options).run(incidents, on_outcome=record_outcome)
    except KeyboardInterrupt:
        is_interrupted = True
        raise
    except DrillError as error:
        not_reached_reason += f": {str(error).rstrip('.')}"
        write_junit()
        raise (UnusableCheckError if isinstance(error, CheckError) else CommandError)(str(error)) from error
    finally:
        if finished or as_json or is_interrupted:
            with suppress(OSError):  # the terminal may be closed
                _print_report(all_outcomes(), seed, downtime, as_json=as_json, strict=strict)
    sys.exit(report.exit_code(finished, strict=strict))


def _list_unreached(incidents: Sequence[Incident], finished: Sequence[Outcome], reason: str) -> list[Outcome]:
    names = {outcome.incident for outcome in finished}
    return [
        Outcome(incident.name, incident.description, skipped=reason, went_wrong=True, was_reached=False)
        for incident in incidents
        if incident.name not in names
    ]


def _refuse_unusable_options(
    command: Sequence[str],
    cluster: str | None,
    engine: str | None,
    sign_in: str,
    *,
    downtime: float | None,
    only: Sequence[str],
) -> None:
    if not command:
        raise click.UsageError(
            "Which program? Put its command after --, as in: aurora-lab drill -- python worker.py"
        )
    if cluster and sign_in != SIGN_IN_METHODS[0]:
        raise click.UsageError("--sign-in only applies to a new cluster, so it can't be used with --cluster.")
    if cluster and engine:
        raise click.UsageError("--engine only applies to a new cluster, so it can't be used with --cluster.")
    if engine == MYSQL and sign_in == "token":
        raise click.UsageError(
            "The lab's Aurora MySQL doesn't accept auth tokens. Use --sign-in password or secret."
        )
    if downtime is not None and not downtime > 0:  # click's range lets NaN through
        raise click.UsageError("--downtime must be a number of seconds.")
    if downtime and only and set(only).isdisjoint(HELD_INCIDENTS):
        raise click.UsageError(f"--downtime only applies to these incidents: {', '.join(HELD_INCIDENTS)}.")


def _is_default(option: str) -> bool:
    return click.get_current_context().get_parameter_source(option) is ParameterSource.DEFAULT


def _read_invariants(arguments: Sequence[str], engine: str) -> list[str]:
    queries = []
    for argument in arguments:
        try:
            queries += read_queries(argument, engine)
        except (OSError, ValueError) as error:
            raise CheckError(
                f"Can't use --check {argument!r}: {error}. Give a query, or a UTF-8 file."
            ) from error
    return queries


def _print_report(
    outcomes: Sequence[Outcome], seed: int, downtime: float | None, *, as_json: bool, strict: bool
) -> None:
    if as_json:
        document = report.build_json_report(outcomes, seed, downtime, strict=strict)
        click.echo(json.dumps(document, indent=1, ensure_ascii=json_needs_ascii()))
    else:
        console = context.make_console()
        report.print_table(outcomes, console)
        lines = [
            "",
            *report.describe_conditions(outcomes, downtime),
            "",
            report.describe_verdict(outcomes),
        ]
        click.echo(report.wrap("\n".join(lines), console.width))
        click.echo(f"To repeat this drill: {_repeat_command(seed)}")


def _repeat_command(seed: int) -> str:
    """Return this command line with its seed, for a shell."""
    invocation = click.get_current_context()
    words = ["--seed", str(seed)]
    for option in invocation.command.params:
        name = option.name or ""
        is_given = invocation.get_parameter_source(name) is ParameterSource.COMMANDLINE
        if is_given and isinstance(option, click.Option) and name != "seed":
            value = invocation.params[name] if option.expose_value else context.get_home().folder
            for each in value if isinstance(value, tuple) else [value]:
                if option.is_flag:
                    words += option.opts if each else option.secondary_opts
                else:
                    words += [option.opts[0], str(each)]
    words += ["--", *invocation.params["command"]]
    return f"{invocation.command_path} {shlex.join(words)}"


@contextmanager
def _existing_cluster(name: str, environ: Environment) -> Iterator[ProgramCluster]:
    home = context.get_home()
    context.require_running_region(home)
    cluster = open_existing_cluster(home, name, environ)
    with restore_if_killed(cluster):
        yield cluster


def _list_cluster_folders(cluster: ProgramCluster) -> list[Path]:
    """Return the folders of its servers and its backups. The rest of the user's region isn't the program's doing."""
    name = cluster.describe()["DbClusterResourceId"].lower()
    return [cluster.home.data / "clusters" / name, cluster.home.bucket / "backups" / name]


def _incidents_to_skip(cluster: ProgramCluster, only: Sequence[str]) -> dict[str, str]:
    """Return the incidents that would harm the user's own region, each with the reason."""
    permanent_reason = "it would change your cluster permanently; select it with --only to run it"
    reasons = {incident.name: permanent_reason for incident in INCIDENTS if incident.is_permanent}
    if len(client.region_status(cluster.home)["clusters"]) > 1:
        region_wide_reason = (
            "it would also affect the other clusters in your region; select it with --only to run it"
        )
        reasons |= {incident.name: region_wide_reason for incident in INCIDENTS if incident.is_region_wide}
    return {name: reason for name, reason in reasons.items() if name not in only}
