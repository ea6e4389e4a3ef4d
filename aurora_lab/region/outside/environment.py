"""The environment that points AWS clients, libpq and the shell to the region, and the way back.

`Home.environment` has the variables for that. This module adds what a person's own shell or kernel needs: the
programs on the PATH, and the removal of variables that would point elsewhere or break the connection.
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
from collections.abc import Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Any

from aurora_lab.region.home import DUMMY_KEY, DUMMY_SECRET, Home, RegionInfo
from aurora_lab.runtime.mysql.versions import DEFAULT
from aurora_lab.runtime.patience import wait_until

SAVED = "AURORA_LAB_SAVED"
"""The variable in which a shell keeps the values that `--unset` restores."""
ELSEWHERE = (
    # AWS: each of these picks other credentials, another endpoint or another way of signing.
    "AWS_PROFILE",
    "AWS_DEFAULT_PROFILE",
    "AWS_SESSION_TOKEN",
    "AWS_SECURITY_TOKEN",
    "AWS_ROLE_ARN",
    "AWS_ROLE_SESSION_NAME",
    "AWS_WEB_IDENTITY_TOKEN_FILE",
    "AWS_CONTAINER_CREDENTIALS_FULL_URI",
    "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
    "AWS_CREDENTIAL_EXPIRATION",
    "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS",
    "AWS_USE_FIPS_ENDPOINT",
    "AWS_USE_DUALSTACK_ENDPOINT",
    "AWS_BEARER_TOKEN_BEDROCK",
    # libpq: each of these names another server or user, or requests something that the region does not offer.
    "PGHOST",
    "PGSERVICE",
    "PGSERVICEFILE",
    "PGUSER",
    "PGDATABASE",
    "PGOPTIONS",
    "PGSSLSNI",
    "PGSSLNEGOTIATION",
    "PGSSLCERT",
    "PGSSLKEY",
    "PGSSLCRL",
    "PGSSLCRLDIR",
    "PGREQUIREPEER",
    "PGREQUIREAUTH",
    "PGGSSENCMODE",
    "PGTARGETSESSIONATTRS",
    "PGLOADBALANCEHOSTS",
)
STAY = {
    # Requests to some S3 access points, and those with a host prefix, ignore the endpoint that was set.
    "AWS_S3_DISABLE_MULTIREGION_ACCESS_POINTS": "true",
    "AWS_DISABLE_HOST_PREFIX_INJECTION": "true",
}
"""Further settings that keep AWS clients in the lab."""
NODE_CA = "NODE_EXTRA_CA_CERTS"
"""Names a file of authorities that Node.js trusts besides its own list, which lacks the region's."""
AWS_CLI_PLUGIN = "aurora_lab.region.outside.aws_cli"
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
PROXIES = ("http_proxy", "HTTP_PROXY", "https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY")
PAST_PROXIES = ("127.0.0.1", "localhost")


@dataclass(frozen=True, slots=True)
class Change:
    """The variables that a process or a shell has to set (`values`) and to remove (`unset`)."""

    values: Mapping[str, str]
    unset: tuple[str, ...] = ()

    def apply(self, environment: Mapping[str, str]) -> dict[str, str]:
        """`environment` with the change made."""
        kept = {name: value for name, value in environment.items() if name not in self.unset}
        return {**kept, **self.values}


def program_folders(tools: Path | None) -> list[str]:
    """The folders with `aurora-lab`, `aws` and Python, then the one with `psql` (`tools`)."""
    return list(dict.fromkeys([*lab_folders(), *([str(tools)] if tools else [])]))


def enter(
    home: Home, info: RegionInfo, tools: Path | None, environ: Mapping[str, str], remember: bool = True
) -> Change:
    """The change that points a process with the environment `environ` to the region.

    `tools` is the folder with the PostgreSQL client programs. With `remember`, the earlier values stay in the
    environment, for `leave`; without it, credentials of a real account do not get into the process at all.
    """
    values = {**home.environment(info), **STAY, **_past_proxies(environ)}
    if NODE_CA not in environ or _names_ca(home, environ):
        values[NODE_CA] = str(home.ca_file)
    unset = tuple(name for name in environ if _leads_elsewhere(name))
    folders = [str(home.programs), *program_folders(tools)]
    path = _without(_shells_path(environ), _read_saved(environ).get("path", []))
    values["PATH"] = os.pathsep.join([*folders, *path])
    values[SAVED] = _saved(environ, [*values, *unset] if remember else [], folders)
    return Change(values, unset)


def inside(environ: Mapping[str, str]) -> bool:
    """Whether `environ` points to a region already."""
    return SAVED in environ or environ.get("AWS_ACCESS_KEY_ID") == DUMMY_KEY


def leave(home: Home, tools: Path | None, environ: Mapping[str, str]) -> Change:
    """The change that undoes `enter` and restores earlier values; empty if `environ` points to no region."""
    if not inside(environ):
        return Change({})
    saved = _read_saved(environ)
    path = _without(_shells_path(environ), saved.get("path", program_folders(tools)))
    earlier = {str(name): str(value) for name, value in saved.get("variables", {}).items()}
    nowhere = RegionInfo(0, 0, "", 0, "", "", "")
    names = {SAVED, *STAY, *home.environment(nowhere)}
    if "NO_PROXY" in environ and all(host in _split(environ["NO_PROXY"], ",") for host in PAST_PROXIES):
        names |= {"NO_PROXY", "no_proxy"}
    if _names_ca(home, environ):
        names.add(NODE_CA)
    unset = tuple(sorted(name for name in names if name in environ and name not in earlier))
    return Change({**earlier, "PATH": os.pathsep.join(path)}, unset)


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


def find(program: str, environ: Mapping[str, str]) -> str | None:
    """The path of a program on the PATH of `environ`."""
    return shutil.which(program, path=environ.get("PATH", ""))


def _leads_elsewhere(name: str) -> bool:
    # The endpoint of a single service (AWS_ENDPOINT_URL_RDS) overrides the endpoint for all.
    return name in ELSEWHERE or name.startswith("AWS_ENDPOINT_URL_")


def _names_ca(home: Home, environ: Mapping[str, str]) -> bool:
    """Whether Node.js trusts a region's CA bundle, or AWS's of that name. A company proxy's stays."""
    return Path(environ.get(NODE_CA, "")).name == home.ca_file.name


def _past_proxies(environ: Mapping[str, str]) -> dict[str, str]:
    """Exempts the region's address from the machine's proxy, which can't reach the region."""
    if not any(environ.get(name) for name in PROXIES):
        return {}
    before = _split(environ.get("no_proxy") or environ.get("NO_PROXY", ""), ",")
    hosts = ",".join(dict.fromkeys([*before, *PAST_PROXIES]))
    return {"NO_PROXY": hosts, "no_proxy": hosts}


def _shells_path(environ: Mapping[str, str]) -> list[str]:
    """The PATH of the shell: `uv run` puts a folder in front that only its child process sees."""
    path = _split(environ.get("PATH", ""))
    expected = [program_folders(None)[0], *_read_saved(environ).get("path", [])[:1]]
    if "UV" in environ and path[: len(expected)] == expected:
        return path[1:]
    return path


def _without(path: list[str], folders: Iterable[str]) -> list[str]:
    """`path` without the first occurrence of each folder: a later one was there before ours."""
    left = list(path)
    for folder in folders:
        if folder in left:
            left.remove(folder)
    return left


def _saved(environ: Mapping[str, str], names: Iterable[str], folders: list[str]) -> str:
    if inside(environ):
        variables = _read_saved(environ).get("variables", {})
    else:
        variables = {name: environ[name] for name in names if name in environ and name != "PATH"}
    return json.dumps({"variables": variables, "path": folders}, sort_keys=True)


def _read_saved(environ: Mapping[str, str]) -> dict[str, Any]:
    try:
        saved = json.loads(environ.get(SAVED, "{}"))
    except ValueError:
        return {}
    return saved if isinstance(saved, dict) else {}


def _split(text: str, separator: str = os.pathsep) -> list[str]:
    return [part.strip() for part in text.split(separator) if part.strip()]


# Puts `mysql` and `mysqldump` on the PATH of lab shells, once this machine has fetched a MySQL server.
#
# They are launchers, because these programs can't find the region's endpoints by themselves
# (`programs/mysql_client.py`).

PROGRAMS = ("mysql", "mysqldump")
CLIENT = "aurora_lab.programs.mysql_client"


def lead_to_mysql(folder: Path) -> None:
    """Write the launchers into a folder that exists. Raises OSError."""
    from aurora_lab.runtime.mysql.binaries import is_here  # noqa: PLC0415 - few commands come here

    if not is_here(DEFAULT):
        return
    for program in PROGRAMS:
        python = shlex.quote(sys.executable)
        text = f'#!/bin/sh\n# Written by aurora-lab.\nexec {python} -m {CLIENT} {program} "$@"\n'
        file = folder / program
        if not file.exists() or file.read_text(encoding="utf-8") != text:
            new = file.with_name(f".{program}.{os.getpid()}")
            new.write_text(text, encoding="utf-8")
            new.chmod(0o755)
            new.replace(file)


# Finds the learner's own AWS CLI: where it is version 2, lab shells use it instead of the lab's.
#
# The lab comes with version 1, which has no new commands, such as `aws rds create-branch`. Version 2 needs no plugin
# to stay in the lab: it follows AWS_ENDPOINT_URL in all Regions.
#
# The folder of the learner's `aws` may have a `python` and a `psql`, too, which must not come before the lab's. So a
# folder of our own has nothing but a program `aws`, which runs the learner's.

SINCE = (2, 13)
"""The first version 2 that follows AWS_ENDPOINT_URL: with earlier ones, commands would reach real AWS."""
PATIENCE = 20.0
"""Seconds in which a program has to say its version, on a quiet machine."""
KNOWN = "versions.json"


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
    text = f'#!/bin/sh\n# Written by aurora-lab.\n[ -x {first} ] && exec {first} "$@"\n'
    if lab := shutil.which("aws", path=os.pathsep.join(lab_folders())):
        text += f'exec {shlex.quote(lab)} "$@"\n'
    if not program.exists() or program.read_text(encoding="utf-8") != text:
        _replace(program, text, 0o755)


@cache
def version(program: str) -> tuple[int, ...]:
    """The version of an `aws`; empty if it doesn't say one."""
    try:
        process = subprocess.Popen(
            [program, "--version"],
            env={**os.environ, "AWS_CLI_AUTO_PROMPT": "off"},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            errors="replace",
        )
    except OSError:
        return ()
    with process:
        if not wait_until(lambda: process.poll() is not None, PATIENCE, poll=0.01):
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


def _replace(file: Path, text: str, mode: int) -> None:
    """Another process may read the file, or write it, too."""
    new = file.with_name(f".{file.name}.{os.getpid()}")
    new.write_text(text, encoding="utf-8")
    new.chmod(mode)
    new.replace(file)
