"""The environment that points AWS clients, libpq and the shell to the region, and the way back.

`Home.environment` has the region's address, and `runtime/environment.py` says which of the user's own settings stay.
This module combines the two, and puts the lab's programs on the PATH.
"""

from __future__ import annotations

import json
import os
import shutil
import sys
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from aurora_lab.emulator.client.aws_cli import leads_here
from aurora_lab.emulator.client.launchers import lab_folders
from aurora_lab.emulator.controlplane.home import DEFAULT_REGION, DUMMY_KEY, Home, RegionInfo
from aurora_lab.emulator.runtime.environment import (
    LOOPBACK_HOSTS,
    MISSING_FILE,
    Audience,
    is_aws_redirect,
    is_preference,
    is_variable_dropped,
    no_proxy_for_loopback,
    notebook_variables,
)

SAVED = "AURORA_LAB_SAVED"
"""The variable that keeps the user's own values, for `--unset` and for credential helpers."""
SECRETS = (
    "AWS_ACCESS_KEY_ID",
    "AWS_SECRET_",
    "AWS_SESSION_TOKEN",
    "AWS_SECURITY_TOKEN",
    "AWS_BEARER_TOKEN_",
    "AWS_CONTAINER_AUTHORIZATION_TOKEN",
)
"""How the names of variables begin that are saved only in the user's own shell."""
STAY = {
    # Requests to some S3 access points, and those with a host prefix, ignore the endpoint that was set.
    "AWS_S3_DISABLE_MULTIREGION_ACCESS_POINTS": "true",
    "AWS_DISABLE_HOST_PREFIX_INJECTION": "true",
}
"""Further settings that keep AWS clients in the lab."""
NODE_CA = "NODE_EXTRA_CA_CERTS"
"""Names a file of authorities that Node.js trusts besides its own list, which lacks the region's."""
ACTIVATED = ("VIRTUAL_ENV", "CONDA_PREFIX")
"""They name the Python environment that somebody has activated."""
NO_REGION = RegionInfo(0, 1, "127.0.0.1", 1, "", DEFAULT_REGION, "")
"""Nothing listens on port 1, and only root could."""
OFFLINE_PROGRAMS = Path(__file__).with_name("offline")
"""`aws`, `psql`, `mysql` and `mysqldump`, which say that the kernel isn't connected yet."""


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
    home: Home,
    info: RegionInfo,
    tools: Path | None,
    environ: Mapping[str, str],
    remember: bool = True,
    *,
    audience: Audience = Audience.SHELL,
) -> Change:
    """The change that points a process with the environment `environ` to the region.

    `tools` is the folder with the PostgreSQL client programs. The earlier values stay in the environment, for `leave`.
    Without `remember`, the keys of a real account aren't among them.
    """
    values = {**home.environment(info), **STAY, **no_proxy_for_loopback(environ)}
    if NODE_CA not in environ or _names_ca(home, environ):
        values[NODE_CA] = str(home.ca_file)
    if audience is Audience.NOTEBOOK:
        values |= notebook_variables(environ)
    folders = [str(home.programs), *program_folders(tools)]
    if audience is Audience.PROGRAM:
        path = list(dict.fromkeys([folders[0], *_programs_path(environ), *folders]))
    else:
        path = [*folders, *_users_path(environ)]
    dropped = [name for name in environ if is_variable_dropped(name, audience)]
    return _change(environ, {**values, "PATH": os.pathsep.join(path)}, dropped, folders, remember)


def for_notebook(environ: Mapping[str, str]) -> Change:
    """The change for a kernel that `is_connected` already. It keeps the database login that it was given."""
    dropped = [
        name for name in environ if is_aws_redirect(name) or is_preference(name) or name == "PGOPTIONS"
    ]
    return _change(environ, notebook_variables(environ), dropped, _read_saved(environ).get("path", []), False)


def offline(environ: Mapping[str, str]) -> Change:
    """The change for a kernel that has no region yet: its clients reach nothing, least of all the user's account."""
    values = {
        **Home(Path(MISSING_FILE)).environment(NO_REGION),
        **STAY,
        **no_proxy_for_loopback(environ),
        **notebook_variables(environ),
        # botocore's error shows the address.
        "AWS_ENDPOINT_URL": f"{NO_REGION.url}/run-the-first-cell-of-the-lesson",
        "AWS_MAX_ATTEMPTS": "1",
        "PATH": os.pathsep.join([str(OFFLINE_PROGRAMS), *_users_path(environ)]),
    }
    del values["AURORA_LAB_HOME"]
    if "AURORA_LAB_HOME" in environ:
        values["AURORA_LAB_HOME"] = environ["AURORA_LAB_HOME"]
    dropped = [name for name in environ if is_variable_dropped(name, Audience.NOTEBOOK)]
    return _change(environ, values, dropped, [str(OFFLINE_PROGRAMS)], False)


def inside(environ: Mapping[str, str]) -> bool:
    """Whether the lab has changed `environ`."""
    return SAVED in environ or environ.get("AWS_ACCESS_KEY_ID") == DUMMY_KEY


def is_connected(environ: Mapping[str, str]) -> bool:
    """Whether AWS clients in `environ` have the lab's keys, and an address on this machine."""
    endpoint = {"AWS_ENDPOINT_URL": environ.get("AWS_ENDPOINT_URL", "")}
    return environ.get("AWS_ACCESS_KEY_ID") == DUMMY_KEY and leads_here(endpoint)


def leave(home: Home, tools: Path | None, environ: Mapping[str, str]) -> Change:
    """The change that undoes `enter` and restores earlier values; empty if `environ` points to no region."""
    if not inside(environ):
        return Change({})
    saved = _read_saved(environ)
    path = _without(_shells_path(environ), saved.get("path", program_folders(tools)))
    earlier = {str(name): str(value) for name, value in saved.get("variables", {}).items()}
    names = {SAVED, *_connection_variables(), *saved.get("added", [])}
    if "NO_PROXY" in environ and all(host in _split(environ["NO_PROXY"], ",") for host in LOOPBACK_HOSTS):
        names |= {"NO_PROXY", "no_proxy"}
    if _names_ca(home, environ):
        names.add(NODE_CA)
    unset = tuple(sorted(name for name in names if name in environ and name not in earlier))
    return Change({**earlier, "PATH": os.pathsep.join(path)}, unset)


def user_environment(environ: Mapping[str, str]) -> dict[str, str]:
    """`environ` as it was before the lab changed it; in a kernel, without the keys that the user's shell had."""
    return leave(Home(Path(MISSING_FILE)), None, environ).apply(environ)


def find(program: str, environ: Mapping[str, str]) -> str | None:
    """The path of a program on the PATH of `environ`."""
    return shutil.which(program, path=environ.get("PATH", ""))


def _change(
    environ: Mapping[str, str],
    values: Mapping[str, str],
    dropped: Iterable[str],
    folders: list[str],
    secrets: bool,
) -> Change:
    """A change that also saves the user's values of what it touches, and the `folders` that it puts on the PATH."""
    unset = tuple(name for name in dropped if name not in values)
    before, users = _read_saved(environ), user_environment(environ)
    touched = {*values, *unset, *before.get("variables", {}), *before.get("added", [])} - {"PATH"}
    saved = {
        "variables": {
            name: users[name]
            for name in touched
            if name in users and (secrets or not name.startswith(SECRETS))
        },
        "added": sorted(touched - {*users, *_connection_variables()}),
        "path": folders,
    }
    return Change({**values, SAVED: json.dumps(saved, sort_keys=True)}, unset)


def _connection_variables() -> set[str]:
    """What every release has set in a connected shell."""
    return {*STAY, *Home(Path(MISSING_FILE)).environment(NO_REGION)}


def _names_ca(home: Home, environ: Mapping[str, str]) -> bool:
    """Whether Node.js trusts a region's CA bundle, or AWS's of that name. A company proxy's stays."""
    return Path(environ.get(NODE_CA, "")).name == home.ca_file.name


def _shells_path(environ: Mapping[str, str]) -> list[str]:
    """The PATH of the shell: `uv run` puts a folder in front that only its child process sees."""
    path = _split(environ.get("PATH", ""))
    expected = [program_folders(None)[0], *_read_saved(environ).get("path", [])[:1]]
    if "UV" in environ and path[: len(expected)] == expected:
        return path[1:]
    return path


def _users_path(environ: Mapping[str, str]) -> list[str]:
    """The PATH of the shell, without the folders that the lab has added."""
    return _without(_shells_path(environ), _read_saved(environ).get("path", []))


def _programs_path(environ: Mapping[str, str]) -> list[str]:
    """The PATH on which the user's program finds the `python` that the user means."""
    # `uv run` activates the project's environment for its children. `uvx` only adds the tool's folder.
    path = (
        _split(environ.get("PATH", "")) if environ.get("VIRTUAL_ENV") == sys.prefix else _shells_path(environ)
    )
    # `aurora-lab env` puts the lab's Python before that of an environment which was activated earlier.
    activated = [str(Path(environ[name], "bin")) for name in ACTIVATED if environ.get(name)][:1]
    place = next((place for place, folder in enumerate(path) if folder in lab_folders()), len(path))
    return [*path[:place], *activated, *path[place:]]


def _without(path: list[str], folders: Iterable[str]) -> list[str]:
    """`path` without the first occurrence of each folder: a later one was there before ours."""
    left = list(path)
    for folder in folders:
        if folder in left:
            left.remove(folder)
    return left


def _read_saved(environ: Mapping[str, str]) -> dict[str, Any]:
    try:
        saved = json.loads(environ.get(SAVED, "{}"))
    except ValueError:
        return {}
    return saved if isinstance(saved, dict) else {}


def _split(text: str, separator: str = os.pathsep) -> list[str]:
    return [part.strip() for part in text.split(separator) if part.strip()]
