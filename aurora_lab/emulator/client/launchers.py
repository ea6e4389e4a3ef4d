"""The programs `aws`, `mysql` and `mysqldump` of connected shells: launchers in the home, first on the PATH.

`aws` is the learner's own if it is version 2. The lab comes with version 1, which has no new commands, such as
`aws rds create-branch`, and needs a plugin to stay in the lab. The folder of the learner's `aws` may have a `python`
and a `psql`, too, which must not come before the lab's: hence a launcher.

MySQL's programs can't find the region's endpoints by themselves (`testing/mysql_client.py`).
"""

from __future__ import annotations

import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import sysconfig
from collections.abc import Mapping
from contextlib import suppress
from functools import cache
from pathlib import Path

from aurora_lab.emulator.controlplane.home import DUMMY_KEY, DUMMY_SECRET, Home, RegionInfo
from aurora_lab.emulator.runtime.environment import PYTHON_COMMAND, internal_environment
from aurora_lab.emulator.runtime.mysql.versions import DEFAULT_VERSION
from aurora_lab.emulator.runtime.timeouts import wait_until

PROGRAMS = ("mysql", "mysqldump")
CLIENT = "aurora_lab.testing.mysql_client"
SINCE = (2, 13)
"""The first version 2 that follows AWS_ENDPOINT_URL: with earlier ones, commands would reach real AWS."""
PATIENCE = 20.0
"""Seconds in which a program has to say its version, on a quiet machine."""
KNOWN = "versions.json"
AWS_CLI_PLUGIN = "aurora_lab.emulator.client.aws_cli"
PLUGINS = f"""\
[plugins]
# Keeps version 1 of the AWS CLI in the lab. One of another Python cannot load it, and would call AWS without it.
aurora_lab = {AWS_CLI_PLUGIN}
"""
FORMER_PLUGIN = re.compile(
    r"^(# Keeps version 1 .*\n)?aurora_lab *= *aurora_lab\.region\.aws_cli\b.*\n?", re.MULTILINE
)
"""What earlier releases wrote. With the same key twice, no AWS client reads the file."""
PROFILE = f"""\
[default]
# For programs that name this profile: with a profile, they take no keys from the environment.
aws_access_key_id = {DUMMY_KEY}
aws_secret_access_key = {DUMMY_SECRET}
"""


def lead_aws_cli(home: Home, info: RegionInfo, environ: Mapping[str, str]) -> None:
    """Choose the AWS CLI of lab shells: the first version 2 on the PATH of `environ`, otherwise the lab's own.

    Make version 1 load our plugin, without which it calls AWS for some services and Regions, and put the lab's
    keys into the default profile. Both are in the lab's own AWS config file, which keeps a learner's other
    settings.

    If the home isn't this user's, its owner, who started the region, has already done all that. Raises OSError.
    """
    file = Path(home.environment(info)["AWS_CONFIG_FILE"])
    with suppress(PermissionError):
        lead_to_aws_cli(home.programs, environ)
        lead_to_mysql(home.programs)
        before = file.read_text(encoding="utf-8") if file.exists() else ""
        text = FORMER_PLUGIN.sub("", before)
        for header, mark, lines in (
            ("[plugins]", AWS_CLI_PLUGIN, PLUGINS),
            ("[default]", "aws_access_key_id", PROFILE),
        ):
            text = text if mark in text else _with_section(text, header, lines)
        if text != before:
            new = file.with_name(f"{file.name}.{os.getpid()}")
            new.write_text(text, encoding="utf-8")
            new.replace(file)


def _with_section(text: str, header: str, lines: str) -> str:
    """A settings file with `lines` in their section; the first of them is its header."""
    pattern = rf"^{re.escape(header)}[^\S\n]*\n?"
    with_it, found = re.subn(pattern, lambda _: lines, text, count=1, flags=re.MULTILINE)
    return with_it if found else f"{text.rstrip()}\n\n{lines}".lstrip()


def lead_to_mysql(folder: Path) -> None:
    """Write the launchers into a folder that exists. Raises OSError."""
    from aurora_lab.emulator.runtime.mysql.binaries import is_installed  # noqa: PLC0415 - few commands come here

    if not is_installed(DEFAULT_VERSION):
        return
    for program in PROGRAMS:
        command = shlex.join([*PYTHON_COMMAND, "-m", CLIENT, program])
        _write_script(folder / program, f'exec {command} "$@"\n')


def lab_folders() -> list[str]:
    """The folders with `aurora-lab`, the lab's `aws` and Python."""
    folders = (Path(sysconfig.get_path("scripts")), Path(sys.executable).parent)
    return list(dict.fromkeys(str(folder) for folder in folders))


def find_aws_cli(environ: Mapping[str, str], known: Path | None = None) -> str | None:
    """The first `aws` on the PATH that is version 2 and stays in the lab.

    The file `known` remembers versions: a program takes half a second to say its own.
    """
    ours = lab_folders()
    for folder in os.get_exec_path(environ):
        program = (
            shutil.which("aws", path=folder) if Path(folder).is_absolute() and folder not in ours else None
        )
        if program and _is_aws_own(program) and _remembered(program, known) >= SINCE:
            return program
    return None


def lead_to_aws_cli(folder: Path, environ: Mapping[str, str]) -> None:
    """Make `folder/aws` the learner's version 2, or remove it if there is none. Raises OSError.

    Other users of the region can't look into the folder: their shells go on to the lab's `aws`.
    """
    folder.mkdir(mode=0o700, exist_ok=True)
    program = folder / "aws"
    if found := find_aws_cli(environ, folder / KNOWN):
        write(program, found)
    else:
        program.unlink(missing_ok=True)


def write(program: Path, own: str) -> None:
    """Write a program that runs the learner's `aws`, or the lab's once that one is gone. Raises OSError."""
    first = shlex.quote(own)
    text = f'[ -x {first} ] && exec {first} "$@"\n'
    if lab := shutil.which("aws", path=os.pathsep.join(lab_folders())):
        text += f'exec {shlex.quote(lab)} "$@"\n'
    _write_script(program, text)


@cache
def version(program: str) -> tuple[int, ...]:
    """The version of an `aws`; empty if it doesn't say one."""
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
        if not wait_until(lambda: process.poll() is not None, PATIENCE, poll_seconds=0.01):
            process.kill()
            return ()
        said = process.communicate()[0]
    found = re.search(r"aws-cli/(\d+)\.(\d+)\.(\d+)", said)
    return tuple(int(part) for part in found.groups()) if found else ()


def _is_aws_own(program: str) -> bool:
    """Whether it can be AWS's program: a binary, or a script in Python.

    Shell scripts of that name set an account's keys or profile first, or choose among versions by the folder.
    """
    try:
        with Path(program).open("rb") as file:
            first, second = file.readline(1000), file.readline(1000)
    except OSError:
        return False
    # If Python's path is too long for the first line, or has a space, installers write it into the second.
    return not first.startswith(b"#!") or b"python" in first or second.startswith(b"'''exec'")


def _remembered(program: str, known: Path | None) -> tuple[int, ...]:
    if known is None:
        return version(program)
    facts = Path(program).stat()
    name = f"{program} {facts.st_size} {facts.st_mtime_ns}"
    versions: dict[str, list[int]] = {}
    with suppress(OSError, ValueError):
        versions = json.loads(known.read_text(encoding="utf-8"))
    if name not in versions and (said := version(program)):
        versions[name] = list(said)
        _replace(known, json.dumps(versions), 0o644)
    return tuple(versions.get(name, ()))


def _write_script(file: Path, commands: str) -> None:
    text = f"#!/bin/sh\n# Written by aurora-lab.\n{commands}"
    if not file.exists() or file.read_text(encoding="utf-8") != text:
        _replace(file, text, 0o755)


def _replace(file: Path, text: str, mode: int) -> None:
    """Another process may read the file, or write it, too."""
    new = file.with_name(f".{file.name}.{os.getpid()}")
    new.write_text(text, encoding="utf-8")
    new.chmod(mode)
    new.replace(file)
