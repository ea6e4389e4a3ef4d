"""`aurora-lab doctor`: checks this machine's setup and prints advice. No check changes anything."""

import errno
import json
import os
import shlex
import shutil
import socket
import subprocess
import sys
import tempfile
import webbrowser
from bisect import bisect_left
from collections.abc import Callable, Iterator
from contextlib import closing
from dataclasses import asdict, dataclass, field, replace
from datetime import UTC, datetime
from enum import StrEnum
from functools import partial
from importlib.metadata import PackageNotFoundError, version
from pathlib import Path

import click
import psutil
lazy from rich.table import Column, Table
lazy from rich.text import Text

import aurora_lab
from aurora_lab.cli import context, small_install
from aurora_lab.cli.invocation import with_user_invocation
from aurora_lab.cli.options import home_option
from aurora_lab.common.browser import can_open_browser
from aurora_lab.common.environment import (
    PROXY_VARIABLES,
    PYTHON_COMMAND,
    Audience,
    internal_environment,
    is_variable_dropped,
    jupyter_environment,
)
from aurora_lab.common.home import Home
from aurora_lab.common.python_path import find_conflicting_folders
from aurora_lab.common.type_aliases import Environment
from aurora_lab.emulator.client import client, launchers
from aurora_lab.emulator.client.environment import is_lab_environment, program_folders
from aurora_lab.emulator.client.moved_environment import find_former_python
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError, ToolError
from aurora_lab.emulator.runtime.binaries import BIN_VARIABLE, find_binaries, parse_version_output
from aurora_lab.emulator.runtime.errors import IpcLimitError
from aurora_lab.emulator.runtime.sysv_limits import require_room_for_server
lazy from aurora_lab.course.kernel.kernel_connection import find_psql_folder
lazy from aurora_lab.course.workspace import default_workspace
lazy from aurora_lab.emulator.runtime.select import select_runtime

MIN_AWS_CLI_V1 = (1, 46)
COURSE_CHECKS = frozenset({"JupyterLab", "Browser"})
"""The checks that the small install skips."""
REGION_IMPORTS = (
    "boto3, cbor2, click, cryptography.x509, filelock, flask, flask_cors, moto.core, platformdirs, psutil, psycopg, "
    "pymysql, rich.table, scramp, waitress"
)
COURSE_IMPORTS = (
    "anywidget, aws_advanced_python_wrapper, awscli.clidriver, babel, fsrs, ipykernel.kernelapp, IPython, jsonschema, "
    "jupyter_client, jupyter_server, jupyterlab.labapp, jupytext, landlockpy, markdown_it, matplotlib, nbclient, "
    "nbformat, nbval, psycopg_pool, pytest, sqlalchemy, yaml"
)
REINSTALL_ADVICE = "Reinstall the lab. In a clone, run `uv sync --reinstall`."
GIGABYTE = 2**30
MIN_MEMORY_BYTES = 600 * 2**20
"""With less memory, JupyterLab, the region and three instances start to swap."""


class Level(StrEnum):
    GOOD = "ok"
    NOTE = "note"
    MISSING = "missing"


@dataclass(frozen=True, slots=True)
class Finding:
    """The result of one check. The field names are the keys of the JSON output."""

    name: str = field(default="", kw_only=True)
    level: Level
    found: str
    advice: str = ""


_ok_finding = partial(Finding, Level.GOOD)
_note_finding = partial(Finding, Level.NOTE)
_missing_finding = partial(Finding, Level.MISSING)


def run_checks(home: Home, environ: Environment) -> Iterator[Finding]:
    checks: dict[str, Callable[[], Finding]] = {
        "Python": check_python,
        "Packages": lambda: check_packages(environ),
        "PostgreSQL": lambda: check_postgresql(home),
        "Docker": lambda: check_containers(home),
        "JupyterLab": check_jupyterlab,
        "AWS CLI": lambda: check_aws_cli(environ),
        "psql": check_psql,
        "Home": lambda: check_home(home),
        "Disk": lambda: check_disk(home),
        "Memory": check_memory,
        "System V IPC": check_sysv_limits,
        "Ports": lambda: check_ports(home),
        "Region": lambda: check_region(home),
        "Clock": lambda: check_clock(home),
        "Browser": lambda: check_browser(environ),
        "Shell": lambda: check_environment(environ),
    }
    skipped = COURSE_CHECKS if small_install.is_small_install() else ()
    return (replace(_run_check(check), name=name) for name, check in checks.items() if name not in skipped)


def check_python() -> Finding:
    """Report the version. With one that is too old, `aurora_lab/cli/__init__.py` has already exited."""
    return _ok_finding(f"Python {sys.version_info.major}.{sys.version_info.minor} in {sys.prefix}")


def check_packages(environ: Environment) -> Finding:
    """Import the lab's dependencies as its own processes do."""
    modules = REGION_IMPORTS if small_install.is_small_install() else f"{REGION_IMPORTS}, {COURSE_IMPORTS}"
    variables = jupyter_environment(internal_environment(environ))
    names = sorted(variables.keys() - set(PROXY_VARIABLES))  # the lab keeps JupyterLab from reading those

    def find_error(count: int) -> str:
        """Import the modules with the first `count` variables, and return the error or ""."""
        result = subprocess.run(
            [*PYTHON_COMMAND, "-c", f"import {modules}"],
            # Without its variable, matplotlib creates a folder for its settings.
            env={**{name: variables[name] for name in names[:count]}, "MATPLOTLIBRC": os.devnull},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            errors="replace",
            check=False,
        )
        cause = result.stderr.strip().rpartition("\n")[2] or f"exit code {result.returncode}"
        return cause if result.returncode else ""

    if cause := find_error(len(names)):
        advice = REINSTALL_ADVICE
        if not find_error(0):
            index = bisect_left(range(1, len(names)), True, key=lambda count: bool(find_error(count)))
            advice = f"Unset {names[index]}, which causes this."
        return _missing_finding(f"one can't be imported: {cause}", advice)
    if folders := find_conflicting_folders(environ.get("PYTHONPATH", "")):
        return _note_finding(
            f"PYTHONPATH has {', '.join(folders)}, whose modules would replace the lab's",
            "The lab ignores that. For `python` in a connected shell, unset PYTHONPATH.",
        )
    return _ok_finding("they can be imported")


def check_postgresql(home: Home) -> Finding:
    """Check that servers can run as local processes."""
    try:
        binaries = find_binaries()
    except RuntimeUnavailableError as error:
        return _missing_finding(str(error), _containers_advice(home))
    return _ok_finding(f"{binaries.version} from {binaries.source}")


def check_containers(home: Home) -> Finding:
    """If the home's servers run in containers, which are optional, run a program in one."""
    advice = "The lab does not need Docker: it runs PostgreSQL by itself."
    info = home.info()
    if info and info.runtime == "embedded":
        return _note_finding("this home's region runs without containers", advice)
    runtime = None
    try:
        runtime, reason = select_runtime(info.runtime if info else "auto", home.folder)
        reason = reason.partition(": ")[2]
        with closing(runtime), tempfile.TemporaryDirectory() as folder:
            if runtime.name == "embedded":
                return _note_finding(reason, advice)
            runtime.run_tool(home.data if home.data.is_dir() else Path(folder), "postgres", "--version")
    except (RuntimeUnavailableError, ToolError) as error:
        if not (info or runtime):
            return _note_finding(str(error), advice)
        return _missing_finding(
            f"this home's servers run in containers, but none starts: {error}",
            "Restart Docker, or do without it: `aurora-lab stop`, and then `aurora-lab start --runtime embedded`.",
        )
    return _ok_finding("this home's servers run in containers, and one has just started")


def check_jupyterlab() -> Finding:
    try:
        return _ok_finding(version("jupyterlab"))
    except PackageNotFoundError:
        return _missing_finding("not installed", REINSTALL_ADVICE)


def check_aws_cli(environ: Environment) -> Finding:
    """Check which `aws` a lab shell uses, and that it supports `AWS_ENDPOINT_URL`."""
    user_cli = launchers.find_aws_cli(environ)
    bundled_cli = shutil.which("aws", path=os.pathsep.join(program_folders(None)))
    shell_cli = shutil.which("aws", path=environ.get("PATH", ""))
    selected_cli = user_cli or bundled_cli or shell_cli
    # Lessons need `aws`. The small install comes without it.
    failure = _note_finding if small_install.is_small_install() else _missing_finding
    if selected_cli is None:
        return failure("not found", "Install it with `pip install 'awscli>=1.46'`.")
    if former_python := find_former_python(Path(selected_cli)):
        return failure(
            f"{selected_cli} does not start: it needs {former_python}, but the folder has moved",
            "`aurora-lab start` repairs it. If that doesn't help, run `uv sync --reinstall`.",
        )
    cli_version = launchers.aws_cli_version(selected_cli)
    if not cli_version:
        return failure(
            f"{selected_cli} did not report its version",
            f"Run `{shlex.quote(selected_cli)} --version` to see why. The lab needs v1.46 or later, or v2.13 or "
            "later. In a clone, `uv sync --reinstall` installs it again.",
        )
    text = f"{'.'.join(map(str, cli_version))} ({'your own, ' if user_cli else ''}{selected_cli})"
    if not _supports_endpoint_url(cli_version):
        return failure(
            f"{text} does not support AWS_ENDPOINT_URL",
            "Commands could reach real AWS. Install a newer one: `pip install 'awscli>=1.46'`.",
        )
    if shell_cli not in (None, selected_cli, bundled_cli) and not is_lab_environment(environ):
        return _note_finding(
            f"{text}; in this shell `aws` is a different program, {shell_cli}",
            'Run eval "$(aurora-lab env)" in this shell: it puts the right `aws` first on the PATH, and points '
            "it at the region.",
        )
    return _ok_finding(text)


def check_psql() -> Finding:
    psql_folder = find_psql_folder()
    if psql_folder is None:
        return _note_finding("not found", "psql comes with PostgreSQL. See the PostgreSQL check above.")
    output = _command_output(str(psql_folder / "psql"), "--version")
    if parse_version_output(output) is None:
        return _missing_finding(
            f"{psql_folder / 'psql'} does not run ({output or 'no output'})",
            f"Repair this PostgreSQL, or set {BIN_VARIABLE} to the folder of another.",
        )
    return _ok_finding(f"{output} ({psql_folder / 'psql'})")


def check_home(home: Home) -> Finding:
    directory = context.nearest_existing_dir(home.folder)
    try:
        with tempfile.TemporaryFile(dir=directory):
            return _ok_finding(str(home.folder))
    except OSError as error:
        reason = (error.strerror or str(error)).lower()
        return _missing_finding(f"{home.folder} cannot be written ({reason})", "Choose another with --home.")


def check_disk(home: Home) -> Finding:
    """Check the free disk space for the home and the workspace."""
    folders = {
        "region": context.nearest_existing_dir(home.data),
        "notebooks": context.nearest_existing_dir(default_workspace()),
    }
    free = {name: shutil.disk_usage(folder).free for name, folder in folders.items()}
    text = ", ".join(f"{size / GIGABYTE:.1f} GB for the {name}" for name, size in free.items())
    if free["region"] < context.MIN_FREE_BYTES:
        return _missing_finding(text, "Free 200 MB, or choose a home on another disk with --home.")
    if min(free.values()) < GIGABYTE:
        return _note_finding(text, "A cluster takes about 30 MB per instance, and grows with its data.")
    return _ok_finding(text)


def check_memory() -> Finding:
    """Check that there is enough memory for a region with a few instances."""
    free_bytes = psutil.virtual_memory().available
    text = f"{free_bytes / GIGABYTE:.1f} GB available"
    if free_bytes < MIN_MEMORY_BYTES:
        return _note_finding(text, "Close other programs: the lab and a browser need 1 GB.")
    return _ok_finding(text)


def check_sysv_limits() -> Finding:
    """Check that the kernel has the semaphores and the shared memory segment for one more server."""
    try:
        require_room_for_server(find_binaries().path("postgres"))
    except IpcLimitError as error:
        return _missing_finding(str(error))
    except RuntimeUnavailableError:
        return _note_finding("not checked, because PostgreSQL is missing")
    return _ok_finding("there is room for another server")


def check_ports(home: Home) -> Finding:
    """Check that loopback ports can be bound, and report whether port 5432 is in use."""
    try:
        _try_bind(0)
    except OSError as error:
        return _missing_finding(
            f"can't listen on any port of 127.0.0.1 ({(error.strerror or '').lower()})",
            "A firewall or a sandbox forbids it. Allow it, or use another machine.",
        )
    info = client.find_running_region(home)
    if info is not None and (info.address, info.port) == ("127.0.0.1", 5432):
        return _ok_finding("the region listens on 127.0.0.1:5432")
    try:
        _try_bind(5432)
    except OSError as error:
        if error.errno == errno.EADDRINUSE:
            return _ok_finding("127.0.0.1:5432 is in use, so the region will use another address or port")
    return _ok_finding("ports on 127.0.0.1 are available")


def check_region(home: Home) -> Finding:
    info = client.find_running_region(home)
    if info is None:
        return _note_finding("not running", "Start it with `aurora-lab start`, or open a lesson.")
    try:
        client.region_status(home)
    except client.RegionError as error:
        return _missing_finding(f"it runs at {info.url}, but its status can't be read", str(error))
    if context.is_region_outdated(home):
        return _note_finding(f"it runs at {info.url}, but with an earlier release", context.RESTART_ADVICE)
    return _ok_finding(f"{info.region} at {info.url}, {info.runtime} runtime")


def check_clock(home: Home) -> Finding:
    """Check that the system clock is plausible, because certificates have validity dates."""
    installed = max(
        file.stat().st_mtime for file in (Path(aurora_lab.__file__), home.ca_file) if file.exists()
    )
    now = datetime.now(UTC)
    text = f"{now:%Y-%m-%d %H:%M} UTC"
    if now.timestamp() < installed - 60:
        return _note_finding(
            f"{text}, which is before the lab was installed",
            "Set the system clock, because TLS needs the right date.",
        )
    return _ok_finding(text)


def check_browser(environ: Environment) -> Finding:
    """Check that a graphical browser can be opened."""
    advice = "Run `aurora-lab --no-browser` and open the address that it prints."
    if not can_open_browser(environ):
        return _note_finding("no desktop was found here", advice)
    try:
        return _ok_finding(getattr(webbrowser.get(), "name", "found"))
    except webbrowser.Error:
        return _note_finding("none was found", advice)


def check_environment(environ: Environment) -> Finding:
    """Check that this shell's environment points at the region."""
    if is_lab_environment(environ):
        return _ok_finding("it points at the region")
    names = sorted(
        name
        for name in environ
        if is_variable_dropped(name, Audience.SHELL)
        or name in (*PROXY_VARIABLES, "AWS_ENDPOINT_URL", "AWS_ACCESS_KEY_ID")
    )
    conflicts = f"; {', '.join(names)} may point elsewhere" if names else ""
    return _note_finding(
        f"it does not point at the region{conflicts}", 'To change that: eval "$(aurora-lab env)"'
    )


def _run_check(check: Callable[[], Finding]) -> Finding:
    """Run a check. Report an exception as a finding, so that the other checks still run."""
    try:
        return check()
    except Exception as error:
        return _note_finding(f"the check failed: {type(error).__name__}: {error}")


def _containers_advice(home: Home) -> str:
    # An error from Docker must not replace the finding that this advice belongs to.
    usable = _run_check(partial(check_containers, home)).level is Level.GOOD
    return "Containers can be used instead: --runtime containers." if usable else ""


def _supports_endpoint_url(cli_version: tuple[int, ...]) -> bool:
    return cli_version >= (launchers.MIN_AWS_CLI_VERSION if cli_version[:1] == (2,) else MIN_AWS_CLI_V1)


def _command_output(*command: str) -> str:
    try:
        result = subprocess.run(command, capture_output=True, text=True, timeout=30, check=False)
    except OSError, subprocess.TimeoutExpired:
        return ""
    return (result.stdout or result.stderr).strip()


def _try_bind(port: int) -> None:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", port))


LEVEL_STYLES = {Level.GOOD: "green", Level.NOTE: "yellow", Level.MISSING: "bold red"}


@click.command("doctor")
@click.option("--json", "as_json", is_flag=True, help="Print the findings as JSON.")
@home_option
def doctor_command(as_json: bool) -> None:
    """Check this machine's setup, and say how to fix any problems.

    The exit code is 1 only if something that the lab requires is missing.
    """
    findings = []
    for found in run_checks(context.get_home(), os.environ):
        findings.append(
            replace(found, advice=with_user_invocation(found.advice), found=with_user_invocation(found.found))
        )
        if not as_json:
            _print_finding(findings[-1])
    missing = [finding.name for finding in findings if finding.level is Level.MISSING]
    if as_json:
        click.echo(json.dumps([asdict(finding) for finding in findings], indent=2))
    else:
        click.echo(
            f"\nThe lab cannot run yet: {', '.join(missing)}." if missing else "\nThe lab can run here."
        )
    sys.exit(1 if missing else 0)


def _print_finding(finding: Finding) -> None:
    """Print one row at once, because the next check may take seconds."""
    table = Table.grid(Column(width=9), Column(width=14), Column(overflow="fold"))
    text = Text(finding.found)
    if finding.advice:
        text.append(f"\n{finding.advice}", style="" if finding.level is Level.MISSING else "dim")
    table.add_row(Text(finding.level, LEVEL_STYLES[finding.level]), finding.name, text)
    context.make_console().print(table, soft_wrap=False)
