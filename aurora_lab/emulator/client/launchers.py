"""Writes launcher scripts for `aws`, `psql`, MySQL's clients and Terraform into the home, first on a lab shell's PATH.

`aws` runs the learner's AWS CLI if that is version 2. The lab ships version 1, which lacks newer commands such as
`aws rds create-branch`, and needs a plugin to stay in the lab. We can't simply put the folder of the learner's `aws`
first on the PATH, because it may also have a `python` and a `psql`, which would then shadow the lab's.

MySQL's programs can't resolve the region's endpoints by themselves (see `testing/mysql_client.py`).
"""

import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import sysconfig
from contextlib import suppress
from functools import cache
from pathlib import Path

from aurora_lab.common.atomic_write import write_atomically
from aurora_lab.common.environment import PYTHON_COMMAND, internal_environment, without_other_python
from aurora_lab.common.home import DUMMY_KEY, DUMMY_SECRET, Home, RegionInfo
from aurora_lab.common.home_layout import is_launcher
from aurora_lab.common.python_path import find_conflicting_folders
from aurora_lab.common.timeouts import wait_until
from aurora_lab.common.type_aliases import Environment
from aurora_lab.emulator.client.moved_environment import repair_scripts
from aurora_lab.emulator.runtime.mysql.versions import DEFAULT_VERSION
lazy from aurora_lab.emulator.runtime import shims
lazy from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
lazy from aurora_lab.emulator.runtime.binaries import client_bin_folder
lazy from aurora_lab.emulator.runtime.mysql.binaries import is_installed

MYSQL_PROGRAMS = ("mysql", "mysqldump")
MYSQL_CLIENT_MODULE = "aurora_lab.testing.mysql_client"
TERRAFORM_PROGRAMS = ("tofu", "terraform")
TERRAFORM_MODULE = "aurora_lab.course.iac.terminal_launcher"
LAUNCHER_MARK = "# A launcher of aurora-lab."
"""The second line of each launcher. The search for the user's own program skips files that have it."""
MIN_AWS_CLI_VERSION = (2, 13)
"""The earliest AWS CLI v2 release that honors AWS_ENDPOINT_URL. With older ones, commands would reach real AWS."""
VERSION_TIMEOUT_SECONDS = 20.0
"""How long `aws --version` may take on an idle machine."""
VERSION_CACHE_NAME = "versions.json"
AWS_CLI_PLUGIN = "aurora_lab.emulator.client.aws_cli"
PLUGINS_SECTION = f"""\
[plugins]
# Keeps version 1 of the AWS CLI in the lab. A v1 installed under another Python can't load this plugin.
# Without the plugin, it would call real AWS.
aurora_lab = {AWS_CLI_PLUGIN}
"""
STALE_PLUGIN_ENTRY = re.compile(
    rf"^(# Keeps version 1 .*\n)?aurora_lab *=(?! *{AWS_CLI_PLUGIN}\b).*\n?", re.MULTILINE
)
"""Our entry with another module. It must be removed, because AWS clients reject duplicate keys."""
DEFAULT_PROFILE_SECTION = f"""\
[default]
# For programs that select this profile explicitly, which makes them ignore the keys in the environment.
aws_access_key_id = {DUMMY_KEY}
aws_secret_access_key = {DUMMY_SECRET}
"""
PRELOAD_HOST_LISTS = """\
# libpq wants one address for each name in a list of hosts. LD_PRELOAD can't hold a path with a space.
export LD_LIBRARY_PATH={folder}"${{LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}}" LD_PRELOAD="{name}:$LD_PRELOAD"
"""
REPEAT_HOSTADDR = """\
# libpq wants one address for each name in a list of hosts.
hosts=$PGHOST previous= addresses=
for word do
    case $previous in -c | --command) word= ;; esac
    previous=$word
    case $word in -c* | --command=*) ;; *.amazonaws.com* | *.on.aws*) hosts=$word ;; esac
done
set -f
IFS=,
for host in $hosts; do
    case $host in *.amazonaws.com* | *.on.aws*) addresses=$addresses,$PGHOSTADDR ;; esac
done
case $PGHOSTADDR in *,* | "") ;; *) [ -z "$addresses" ] || PGHOSTADDR=${addresses#,} ;; esac
"""
"""For systems without `shims/host_lists.c`. It sees only lists in the arguments and in PGHOST."""


def configure_shell_clients(home: Home, info: RegionInfo, environ: Environment) -> None:
    """Write the launchers and the AWS config file for lab shells. Raise OSError.

    `aws` becomes the first version 2 on the PATH of `environ`, or else the lab's version 1. The config file makes
    version 1 load our plugin, without which it would call AWS for some services and Regions. It also puts the lab's
    keys in the default profile. The learner's other settings in that file are kept.

    Do nothing if the home belongs to another user, because these files were written when that user started the region.
    """
    file = Path(home.environment(info)["AWS_CONFIG_FILE"])
    with suppress(OSError):  # `doctor` reports an environment that stays broken
        repair_scripts(Path(lab_bin_folders()[0]))
    with suppress(PermissionError):
        update_aws_launcher(home.programs_folder, environ)
        write_mysql_launchers(home.programs_folder)
        _write_psql_launcher(home.programs_folder)
        update_terraform_launchers(home.programs_folder, environ)
        old_text = file.read_text(encoding="utf-8") if file.exists() else ""
        text = STALE_PLUGIN_ENTRY.sub("", old_text)
        for header, marker, lines in (
            ("[plugins]", AWS_CLI_PLUGIN, PLUGINS_SECTION),
            ("[default]", "aws_access_key_id", DEFAULT_PROFILE_SECTION),
        ):
            text = text if marker in text else _merge_section(text, header, lines)
        if text != old_text:
            write_atomically(file, text)


def _merge_section(text: str, header: str, lines: str) -> str:
    """Return a config file's text with `lines` added to their section. `lines` begins with the header."""
    pattern = rf"^{re.escape(header)}[^\S\n]*\n?"
    merged, count = re.subn(pattern, lambda _: lines, text, count=1, flags=re.MULTILINE)
    return merged if count else f"{text.rstrip()}\n\n{lines}".lstrip()


def write_mysql_launchers(folder: Path) -> None:
    """Write the launchers into an existing folder, if MySQL is installed. Raise OSError."""
    if not is_installed(DEFAULT_VERSION):
        return
    for program in MYSQL_PROGRAMS:
        command = shlex.join([*PYTHON_COMMAND, "-m", MYSQL_CLIENT_MODULE, program])
        _write_script(folder / program, f'exec {command} "$@"\n')


def _write_psql_launcher(folder: Path) -> None:
    prefix = REPEAT_HOSTADDR
    if (library := shims.compiled_libraries().get("host_lists")) and ":" not in str(library):
        prefix = PRELOAD_HOST_LISTS.format(folder=shlex.quote(str(library.parent)), name=library.name)
    with suppress(RuntimeUnavailableError):
        psql = shlex.quote(str(client_bin_folder() / "psql"))
        _write_script(folder / "psql", f'{prefix}exec {psql} "$@"\n')


def update_terraform_launchers(folder: Path, environ: Environment) -> None:
    """Offer the lab's OpenTofu under both names, unless the user has either program. Raise OSError."""
    programs = (
        shutil.which(name, path=path) for name in TERRAFORM_PROGRAMS for path in os.get_exec_path(environ)
    )
    has_own = any(program and not is_launcher(Path(program)) for program in programs)
    command = shlex.join([*PYTHON_COMMAND, "-m", TERRAFORM_MODULE, str(folder)])
    for name in TERRAFORM_PROGRAMS:
        if not has_own:
            _write_script(folder / name, f'exec {command} "$@"\n')
        elif is_launcher(folder / name):
            (folder / name).unlink(missing_ok=True)


def lab_bin_folders() -> list[str]:
    """Return the folders that contain `aurora-lab`, the lab's `aws` and Python."""
    folders = (Path(sysconfig.get_path("scripts")), Path(sys.executable).parent)
    return list(dict.fromkeys(str(folder) for folder in folders))


def find_aws_cli(environ: Environment, cache_file: Path | None = None) -> str | None:
    """Return the first `aws` on the PATH that is version 2 and honors AWS_ENDPOINT_URL, or None.

    `cache_file` caches versions, because `aws --version` takes half a second.
    """
    lab_bins = lab_bin_folders()
    for folder in os.get_exec_path(environ):
        program = (
            shutil.which("aws", path=folder)
            if Path(folder).is_absolute() and folder not in lab_bins
            else None
        )
        if (
            program
            and _is_unwrapped_cli(program)
            and _cached_version(program, cache_file) >= MIN_AWS_CLI_VERSION
        ):
            return program
    return None


def update_aws_launcher(folder: Path, environ: Environment) -> None:
    """Point `folder/aws` at the learner's version 2, or remove it if there is none. Raise OSError.

    Other users of the region can't read the folder, so their shells fall back to the lab's `aws`. That gets a launcher
    only once a shell has had another Python's packages on its PYTHONPATH.
    """
    folder.mkdir(mode=0o700, exist_ok=True)
    program = folder / "aws"
    if user_cli := find_aws_cli(environ, folder / VERSION_CACHE_NAME):
        write_aws_launcher(program, user_cli)
    elif (lab_cli := shutil.which("aws", path=os.pathsep.join(lab_bin_folders()))) and (
        find_conflicting_folders(environ.get("PYTHONPATH", ""))
        or (is_launcher(program) and "PYTHONPATH=" in program.read_text(encoding="utf-8"))
    ):
        python_path = shlex.quote(without_other_python(environ).get("PYTHONPATH", ""))
        _write_script(program, f'PYTHONPATH={python_path} exec {shlex.quote(lab_cli)} "$@"\n')
    elif is_launcher(program):
        program.unlink(missing_ok=True)


def write_aws_launcher(program: Path, user_cli: str) -> None:
    """Write a script that runs the learner's `aws`, or the lab's if that has been removed. Raise OSError."""
    quoted = shlex.quote(user_cli)
    text = f'[ -x {quoted} ] && exec {quoted} "$@"\n'
    if lab_cli := shutil.which("aws", path=os.pathsep.join(lab_bin_folders())):
        text += f'exec {shlex.quote(lab_cli)} "$@"\n'
    _write_script(program, text)


@cache
def aws_cli_version(program: str) -> tuple[int, ...]:
    """Run `program --version`. Return an empty tuple if it reports no version."""
    try:
        process = subprocess.Popen(
            [program, "--version"],
            env={**internal_environment(os.environ), "AWS_CLI_AUTO_PROMPT": "off"},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            errors="replace",
        )
    except OSError:
        return ()
    with process:
        if not wait_until(lambda: process.poll() is not None, VERSION_TIMEOUT_SECONDS, poll_seconds=0.01):
            process.kill()
            return ()
        output = process.communicate()[0]
    match = re.search(r"aws-cli/(\d+)\.(\d+)\.(\d+)", output)
    return tuple(int(part) for part in match.groups()) if match else ()


def _is_unwrapped_cli(program: str) -> bool:
    """Return whether the program can be the AWS CLI itself, which is a binary or a Python script.

    Shell scripts named `aws` are wrappers that set an account's keys or profile, or pick a version by directory.
    """
    try:
        with Path(program).open("rb") as file:
            first_line = file.readline(1000)
            second_line = file.readline(1000)
    except OSError:
        return False
    # If Python's path is too long for the first line, or has a space, installers write it into the second.
    return not first_line.startswith(b"#!") or b"python" in first_line or second_line.startswith(b"'''exec'")


def _cached_version(program: str, cache_file: Path | None) -> tuple[int, ...]:
    if cache_file is None:
        return aws_cli_version(program)
    stat = Path(program).stat()
    key = f"{program} {stat.st_size} {stat.st_mtime_ns}"
    versions: dict[str, list[int]] = {}
    with suppress(OSError, ValueError):
        versions = json.loads(cache_file.read_text(encoding="utf-8"))
    if key not in versions and (reported := aws_cli_version(program)):
        versions[key] = list(reported)
        write_atomically(cache_file, json.dumps(versions), mode=0o644)
    return tuple(versions.get(key, ()))


def _write_script(file: Path, commands: str) -> None:
    text = f"#!/bin/sh\n{LAUNCHER_MARK}\n{commands}"
    if not file.exists() or (is_launcher(file) and file.read_text(encoding="utf-8") != text):
        write_atomically(file, text, mode=0o755)
