"""`doctor`: a table of the checks in `diagnosis`."""

from __future__ import annotations

import errno
import json
import os
import shutil
import socket
import subprocess
import sys
import tempfile
import webbrowser
from collections.abc import Callable, Mapping
from dataclasses import asdict, dataclass, field, replace
from datetime import UTC, datetime
from enum import StrEnum
from functools import partial
from importlib.metadata import PackageNotFoundError, version
from pathlib import Path

import click
import psutil

import aurora_lab
from aurora_lab.cli import context, small_install, version_complaint
from aurora_lab.cli.learning import jupyter
from aurora_lab.cli.learning.workspace import default_workspace
from aurora_lab.cli.options import home_option
from aurora_lab.cli.typed import as_typed
from aurora_lab.course.kernel_connection import find_psql_folder
from aurora_lab.emulator.client import client, launchers
from aurora_lab.emulator.client.environment import is_lab_environment, program_folders
from aurora_lab.emulator.controlplane.home import Home
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.binaries import find_binaries
from aurora_lab.emulator.runtime.environment import PROXY_VARIABLES, Audience, is_variable_dropped

# The checks of `doctor`: each looks at one thing, changes nothing, and says what to do.

AWS_CLI = (1, 46)
LESSONS_ONLY = frozenset({"JupyterLab", "Browser"})
"""The checks that the small install does without."""
GIGABYTE = 2**30
LITTLE_MEMORY = 600 * 2**20
"""Bytes: below this JupyterLab, the region and three instances start to swap."""


class Level(StrEnum):
    GOOD = "ok"
    NOTE = "note"
    MISSING = "missing"


@dataclass(frozen=True, slots=True)
class Finding:
    name: str = field(default="", kw_only=True)
    level: Level
    found: str
    advice: str = ""


_good = partial(Finding, Level.GOOD)
_note = partial(Finding, Level.NOTE)
_missing = partial(Finding, Level.MISSING)


def diagnose(home: Home, environ: Mapping[str, str]) -> list[Finding]:
    looks: dict[str, Callable[[], Finding]] = {
        "Python": check_python,
        "PostgreSQL": lambda: check_postgresql(home),
        "Docker": lambda: check_containers(home),
        "JupyterLab": check_jupyterlab,
        "AWS CLI": lambda: check_aws(environ),
        "psql": check_psql,
        "Home": lambda: check_home(home),
        "Disk": lambda: check_disk(home),
        "Memory": check_memory,
        "Ports": lambda: check_ports(home),
        "Region": lambda: check_region(home),
        "Clock": lambda: check_clock(home, datetime.now(UTC)),
        "Browser": lambda: check_browser(environ),
        "Shell": lambda: check_environment(environ),
    }
    left_out = LESSONS_ONLY if small_install.is_small() else ()
    return [replace(_safely(look), name=name) for name, look in looks.items() if name not in left_out]


def check_python(found: tuple[int, int] = sys.version_info[:2]) -> Finding:
    """Whether the lab supports this Python."""
    text = f"Python {found[0]}.{found[1]} in {sys.prefix}"
    complaint = version_complaint(found)
    return Finding(Level.MISSING if complaint else Level.GOOD, text, complaint)


def check_postgresql(home: Home) -> Finding:
    """Whether servers can be run as processes of this machine."""
    try:
        binaries = find_binaries()
    except RuntimeUnavailableError as error:
        return _missing(str(error), _containers_instead(home))
    return _good(f"{binaries.version} from {binaries.source}")


def check_containers(home: Home) -> Finding:
    """Whether servers can be run as containers. Nothing needs them."""
    usable, why = _containers(home)
    if usable:
        return _good(why)
    return _note(why, "The lab does not need Docker: it runs PostgreSQL by itself.")


def check_jupyterlab() -> Finding:
    try:
        return _good(version("jupyterlab"))
    except PackageNotFoundError:
        return _missing("not installed", "Install it with `pip install jupyterlab`.")


def check_aws(environ: Mapping[str, str]) -> Finding:
    """Which `aws` lab shells have, and whether it obeys the region's endpoint."""
    own = launchers.find_aws_cli(environ)
    lab = shutil.which("aws", path=os.pathsep.join(program_folders(None)))
    typed = shutil.which("aws", path=environ.get("PATH", ""))
    used = own or lab or typed
    if used is None:
        return _note("not found", "Install it with `pip install 'awscli>=1.46'`, or use boto3.")
    known = launchers.aws_cli_version(used)
    if not known:
        return _note(
            f"{used} did not say its version",
            f"Ask it yourself: `{used} --version`. Commands stay in the lab from 1.46 and 2.13 on.",
        )
    text = f"{'.'.join(map(str, known))} ({'your own, ' if own else ''}{used})"
    if not _obeys(known):
        return _note(
            f"{text} does not obey AWS_ENDPOINT_URL",
            "Commands could reach real AWS. Install a newer one: `pip install 'awscli>=1.46'`.",
        )
    if typed not in (None, used, lab) and not is_lab_environment(environ):
        return _note(
            f"{text}; in this shell `aws` means another one, {typed}",
            'Run eval "$(aurora-lab env)" in this shell: it puts the right one first, and leads it to the region.',
        )
    return _good(text)


def check_psql() -> Finding:
    tools = find_psql_folder()
    if tools is None:
        return _note("not found", "It comes with PostgreSQL; see that row.")
    said = _run(str(tools / "psql"), "--version")
    if "PostgreSQL" not in said:
        return _note(f"{tools / 'psql'} does not run", "Lessons can use psycopg instead.")
    return _good(f"{said} ({tools / 'psql'})")


def check_home(home: Home) -> Finding:
    at = context.existing(home.folder)
    try:
        with tempfile.TemporaryFile(dir=at):
            return _good(str(home.folder))
    except OSError as error:
        why = (error.strerror or str(error)).lower()
        return _missing(f"{home.folder} cannot be written ({why})", "Choose another with --home.")


def check_disk(home: Home) -> Finding:
    """Whether the disks of the home and of the workspace have room."""
    folders = {"region": context.existing(home.data), "notebooks": context.existing(default_workspace())}
    free = {name: shutil.disk_usage(folder).free for name, folder in folders.items()}
    text = ", ".join(f"{size / GIGABYTE:.1f} GB for the {name}" for name, size in free.items())
    if free["region"] < context.ROOM:
        return _missing(text, "Free 200 MB, or choose a home on another disk with --home.")
    if min(free.values()) < GIGABYTE:
        return _note(text, "A cluster takes about 30 MB an instance, and grows with its data.")
    return _good(text)


def check_memory(available: int | None = None) -> Finding:
    """Whether there is memory for a region with a few instances."""
    left = psutil.virtual_memory().available if available is None else available
    text = f"{left / GIGABYTE:.1f} GB available"
    if left < LITTLE_MEMORY:
        return _note(text, "Close other programs: the lab and a browser want 1 GB.")
    return _good(text)


def check_ports(home: Home) -> Finding:
    """Whether loopback ports can be listened on, and PostgreSQL's own is free or the region's."""
    try:
        _listen(0)
    except OSError as error:
        return _missing(
            f"no port of 127.0.0.1 can be listened on ({(error.strerror or '').lower()})",
            "A firewall or a sandbox forbids it. Allow it, or use another machine.",
        )
    info = client.find_running_region(home)
    if info is not None and (info.address, info.port) == ("127.0.0.1", 5432):
        return _good("the region has 127.0.0.1:5432")
    try:
        _listen(5432)
    except OSError as error:
        if error.errno == errno.EADDRINUSE:
            return _good("127.0.0.1:5432 is in use; a region that starts takes another one")
    return _good("127.0.0.1 can be listened on")


def check_region(home: Home) -> Finding:
    info = client.find_running_region(home)
    if info is None:
        return _note("not running", "Start it with `aurora-lab start`, or open a lesson.")
    try:
        client.region_status(home)
    except client.RegionError as error:
        return _missing(f"it runs at {info.url}, and is in trouble", str(error))
    return _good(f"{info.region} at {info.url}, {info.runtime} runtime")


def check_clock(home: Home, now: datetime) -> Finding:
    """Whether this machine's clock can be right: certificates have dates."""
    installed = datetime.fromtimestamp(Path(aurora_lab.__file__).stat().st_mtime, UTC)
    marks = [installed]
    if home.ca_file.exists():
        marks.append(datetime.fromtimestamp(home.ca_file.stat().st_mtime, UTC))
    text = f"{now:%Y-%m-%d %H:%M} UTC"
    if (now - max(marks)).total_seconds() < -60:
        return _note(f"{text}, which is before the lab was installed", "Set it: TLS needs the right date.")
    return _good(text)


def check_browser(environ: Mapping[str, str]) -> Finding:
    """Whether a browser with windows can be opened."""
    advice = "Run `aurora-lab --no-browser` and open the address that it prints."
    if not jupyter.wants_browser(environ):
        return _note("no desktop was found here", advice)
    try:
        return _good(getattr(webbrowser.get(), "name", "found"))
    except webbrowser.Error:
        return _note("none was found", advice)


def check_environment(environ: Mapping[str, str]) -> Finding:
    """Whether this shell's environment leads to the region."""
    if is_lab_environment(environ):
        return _good("it leads to the region")
    names = sorted(
        name
        for name in environ
        if is_variable_dropped(name, Audience.SHELL)
        or name in (*PROXY_VARIABLES, "AWS_ENDPOINT_URL", "AWS_ACCESS_KEY_ID")
    )
    others = f"; {', '.join(names)} may lead elsewhere" if names else ""
    return _note(f"it does not lead to the region{others}", 'To lead it there: eval "$(aurora-lab env)"')


def _safely(look: Callable[[], Finding]) -> Finding:
    """Run a check. If it fails, that is a finding, too, and the others still run."""
    try:
        return look()
    except Exception as error:
        return _note(f"the check failed: {type(error).__name__}: {error}")


def _containers(home: Home) -> tuple[bool, str]:
    """Whether the runtime `auto` would choose containers, and why. Builds no image."""
    from aurora_lab.emulator.runtime.select import select_runtime  # noqa: PLC0415 - asks the engine

    try:
        runtime, reason = select_runtime("auto", home.folder)
    except RuntimeUnavailableError as error:
        return False, str(error)
    runtime.close()
    return runtime.name == "containers", reason.partition(": ")[2]


def _containers_instead(home: Home) -> str:
    return "Containers can be used instead: --runtime containers." if _containers(home)[0] else ""


def _obeys(known: tuple[int, ...]) -> bool:
    return known >= (launchers.MIN_AWS_CLI_VERSION if known[:1] == (2,) else AWS_CLI)


def _run(*command: str) -> str:
    try:
        done = subprocess.run(command, capture_output=True, text=True, timeout=30, check=False)
    except (OSError, subprocess.TimeoutExpired):
        return ""
    return (done.stdout or done.stderr).strip()


def _listen(port: int) -> None:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", port))


# The command.

MARKS = {Level.GOOD: ("ok", "green"), Level.NOTE: ("note", "yellow"), Level.MISSING: ("missing", "bold red")}


@click.command("doctor")
@click.option("--json", "as_json", is_flag=True, help="Print the findings as JSON.")
@home_option
def doctor_command(as_json: bool) -> None:
    """Say what this machine has and lacks, and what to do.

    The exit code is 1 only where something is missing that the lab cannot do without.
    """
    home = context.home()
    findings = [
        replace(finding, advice=as_typed(finding.advice), found=as_typed(finding.found))
        for finding in diagnose(home, os.environ)
    ]
    if as_json:
        click.echo(json.dumps([asdict(finding) for finding in findings], indent=2))
    else:
        _show(findings)
    missing = [finding.name for finding in findings if finding.level is Level.MISSING]
    if missing and not as_json:
        click.echo(f"\nThe lab cannot run yet: {', '.join(missing)}.")
    elif not as_json:
        click.echo("\nThe lab can run here.")
    sys.exit(1 if missing else 0)


def _show(findings: list[Finding]) -> None:
    from rich.table import Table  # noqa: PLC0415 - takes its time
    from rich.text import Text  # noqa: PLC0415

    table = Table(box=None, padding=(0, 2), header_style="dim")
    for heading in ("", "check", "what was found, and what to do"):
        table.add_column(heading, overflow="fold")
    for finding in findings:
        word, style = MARKS[finding.level]
        text = Text(finding.found)
        if finding.advice:
            text.append(f"\n{finding.advice}", style="" if finding.level is Level.MISSING else "dim")
        table.add_row(Text(word, style=style), finding.name, text)
    console = context.console()
    console.soft_wrap = False
    console.print(table)
