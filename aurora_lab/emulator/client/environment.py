"""Computes the environment variables that point AWS clients, libpq and the shell at the region, and undoes them.

`Home.environment` has the region's address, and `common/environment.py` says which of the user's settings are kept.
This module combines the two, and puts the lab's programs on the PATH.
"""

import json
import os
import sys
from collections.abc import Iterable, Mapping, MutableMapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from aurora_lab.common.environment import (
    LOOPBACK_HOSTS,
    MISSING_FILE,
    Audience,
    is_aws_redirect,
    is_preference_variable,
    is_variable_dropped,
    no_proxy_for_loopback,
    notebook_variables,
)
from aurora_lab.common.home import DEFAULT_REGION, DUMMY_KEY, Home, RegionInfo
from aurora_lab.common.json_text import parse_json_object
from aurora_lab.common.type_aliases import Environment
from aurora_lab.emulator.client.aws_cli import has_only_local_endpoints
from aurora_lab.emulator.client.launchers import lab_bin_folders

SAVED_VARIABLE = "AURORA_LAB_SAVED"
"""The variable that stores the user's original values, for `--unset` and for credential helpers."""
SECRET_PREFIXES = (
    "AWS_ACCESS_KEY_ID",
    "AWS_SECRET_",
    "AWS_SESSION_TOKEN",
    "AWS_SECURITY_TOKEN",
    "AWS_BEARER_TOKEN_",
    "AWS_CONTAINER_AUTHORIZATION_TOKEN",
)
"""Prefixes of secret variables. They are copied to `SAVED_VARIABLE` only with `save_secrets` (in a shell)."""
AWS_ISOLATION_SETTINGS = {
    # Requests to some S3 access points, and those with a host prefix, ignore the endpoint that was set.
    "AWS_S3_DISABLE_MULTIREGION_ACCESS_POINTS": "true",
    "AWS_DISABLE_HOST_PREFIX_INJECTION": "true",
}
"""Further settings that keep AWS clients in the lab."""
NODE_CA_VARIABLE = "NODE_EXTRA_CA_CERTS"
"""Names a file of CAs that Node.js trusts in addition to its built-in list, which lacks the region's CA."""
ACTIVE_ENV_VARIABLES = ("VIRTUAL_ENV", "CONDA_PREFIX")
"""The variables that name an activated Python environment."""
UNREACHABLE_REGION = RegionInfo(0, 1, "127.0.0.1", 1, "", DEFAULT_REGION, "")
"""A placeholder for a region that no client can reach. Port 1 is unused, and only root could listen on it."""
OFFLINE_PROGRAMS = Path(__file__).with_name("offline")
"""Stubs of `aws`, `psql`, `mysql` and `mysqldump` that report that the kernel isn't connected yet."""


@dataclass(frozen=True, slots=True)
class EnvironmentChange:
    """The variables that a process or a shell has to set (`values`) and to remove (`unset`)."""

    values: Mapping[str, str]
    unset: tuple[str, ...] = ()

    def apply(self, environment: Environment) -> dict[str, str]:
        """Return a copy of `environment` with the change applied."""
        remaining = {name: value for name, value in environment.items() if name not in self.unset}
        return {**remaining, **self.values}


def program_folders(tools: Path | None) -> list[str]:
    """Return the folders with `aurora-lab`, `aws` and Python, then `tools`, which has `psql`."""
    return list(dict.fromkeys([*lab_bin_folders(), *([str(tools)] if tools else [])]))


def activation_change(
    home: Home,
    info: RegionInfo,
    tools: Path | None,
    environ: Environment,
    save_secrets: bool = True,
    *,
    audience: Audience = Audience.SHELL,
) -> EnvironmentChange:
    """Return the change that points a process with the environment `environ` at the region.

    `tools` is the folder with the PostgreSQL client programs. The previous values are saved in the environment for
    `deactivation_change`, except that a real account's keys are saved only with `save_secrets`.
    """
    values = {**home.environment(info), **AWS_ISOLATION_SETTINGS, **no_proxy_for_loopback(environ)}
    if NODE_CA_VARIABLE not in environ or _node_uses_rds_bundle(home, environ):
        values[NODE_CA_VARIABLE] = str(home.ca_file)
    if audience is Audience.NOTEBOOK:
        values |= notebook_variables(environ)
    folders = [str(home.programs_folder), *program_folders(tools)]
    if audience is Audience.PROGRAM:
        path = list(dict.fromkeys([folders[0], *_program_path(environ), *folders]))
    else:
        path = [*folders, *_user_path(environ)]
    dropped = [name for name in environ if is_variable_dropped(name, audience)]
    return _reversible_change(
        environ, {**values, "PATH": os.pathsep.join(path)}, dropped, folders, save_secrets
    )


def notebook_change(environ: Environment) -> EnvironmentChange:
    """Return the change for a kernel that is already connected. Its database login is kept."""
    dropped = [
        name
        for name in environ
        if is_aws_redirect(name) or is_preference_variable(name) or name == "PGOPTIONS"
    ]
    return _reversible_change(
        environ, notebook_variables(environ), dropped, _read_saved_environment(environ).get("path", []), False
    )


def offline_change(environ: Environment) -> EnvironmentChange:
    """Return the change for a kernel without a region, so that its clients can't reach the user's AWS account."""
    values = {
        **Home(Path(MISSING_FILE)).environment(UNREACHABLE_REGION),
        **AWS_ISOLATION_SETTINGS,
        **no_proxy_for_loopback(environ),
        **notebook_variables(environ),
        # botocore prints the URL in its error, so the path serves as a hint.
        "AWS_ENDPOINT_URL": f"{UNREACHABLE_REGION.url}/run-the-first-cell-of-the-lesson",
        "AWS_MAX_ATTEMPTS": "1",
        "PATH": os.pathsep.join([str(OFFLINE_PROGRAMS), *_user_path(environ)]),
    }
    del values["AURORA_LAB_HOME"]
    if "AURORA_LAB_HOME" in environ:
        values["AURORA_LAB_HOME"] = environ["AURORA_LAB_HOME"]
    dropped = [name for name in environ if is_variable_dropped(name, Audience.NOTEBOOK)]
    return _reversible_change(environ, values, dropped, [str(OFFLINE_PROGRAMS)], False)


def insert_into_path(environ: MutableMapping[str, str], folder: str, before: str) -> None:
    """Add one of the lab's folders to a connected process's PATH, so that disconnecting removes it, too."""
    path, saved = _split(environ["PATH"]), _read_saved_environment(environ)
    path.insert(path.index(before), folder)
    saved["path"] = [*saved.get("path", []), folder]
    environ.update({"PATH": os.pathsep.join(path), SAVED_VARIABLE: json.dumps(saved, sort_keys=True)})


def is_lab_environment(environ: Environment) -> bool:
    """Return whether the lab has changed `environ`."""
    return SAVED_VARIABLE in environ or environ.get("AWS_ACCESS_KEY_ID") == DUMMY_KEY


def is_connected_to_region(environ: Environment) -> bool:
    """Return whether AWS clients in `environ` have the lab's keys and an endpoint on this machine."""
    endpoint = {"AWS_ENDPOINT_URL": environ.get("AWS_ENDPOINT_URL", "")}
    return environ.get("AWS_ACCESS_KEY_ID") == DUMMY_KEY and has_only_local_endpoints(endpoint)


def deactivation_change(home: Home, tools: Path | None, environ: Environment) -> EnvironmentChange:
    """Return the change that undoes `activation_change`. It is empty if the lab hasn't changed `environ`."""
    if not is_lab_environment(environ):
        return EnvironmentChange({})
    saved = _read_saved_environment(environ)
    path = _remove_folders(_shell_path(environ), saved.get("path", program_folders(tools)))
    previous = {str(name): str(value) for name, value in saved.get("variables", {}).items()}
    names = {SAVED_VARIABLE, *_connection_variables(), *saved.get("added", [])}
    if "NO_PROXY" in environ and all(host in _split(environ["NO_PROXY"], ",") for host in LOOPBACK_HOSTS):
        names |= {"NO_PROXY", "no_proxy"}
    if _node_uses_rds_bundle(home, environ):
        names.add(NODE_CA_VARIABLE)
    unset = tuple(sorted(name for name in names if name in environ and name not in previous))
    return EnvironmentChange({**previous, "PATH": os.pathsep.join(path)}, unset)


def user_environment(environ: Environment) -> dict[str, str]:
    """Return `environ` as it was before the lab changed it. In a kernel, it lacks the user's AWS keys."""
    return deactivation_change(Home(Path(MISSING_FILE)), None, environ).apply(environ)


def _reversible_change(
    environ: Environment,
    values: Mapping[str, str],
    dropped: Iterable[str],
    folders: list[str],
    save_secrets: bool,
) -> EnvironmentChange:
    """Build a change that also saves the user's original values, and which `folders` it adds to the PATH."""
    unset = tuple(name for name in dropped if name not in values)
    already_saved = _read_saved_environment(environ)
    original = user_environment(environ)
    touched = {*values, *unset, *already_saved.get("variables", {}), *already_saved.get("added", [])} - {
        "PATH"
    }
    saved = {
        "variables": {
            name: original[name]
            for name in touched
            if name in original and (save_secrets or not name.startswith(SECRET_PREFIXES))
        },
        "added": sorted(touched - {*original, *_connection_variables()}),
        "path": folders,
    }
    return EnvironmentChange({**values, SAVED_VARIABLE: json.dumps(saved, sort_keys=True)}, unset)


def _connection_variables() -> set[str]:
    """Return the variables that the lab sets when it points a shell at a region."""
    return {*AWS_ISOLATION_SETTINGS, *Home(Path(MISSING_FILE)).environment(UNREACHABLE_REGION)}


def _node_uses_rds_bundle(home: Home, environ: Environment) -> bool:
    """Return whether Node.js is set to trust a region's or AWS's CA bundle, rather than a company proxy's."""
    return Path(environ.get(NODE_CA_VARIABLE, "")).name == home.ca_file.name


def _shell_path(environ: Environment) -> list[str]:
    """Return the shell's PATH, without the folder that `uv run` prepends for its child process."""
    path = _split(environ.get("PATH", ""))
    expected = [program_folders(None)[0], *_read_saved_environment(environ).get("path", [])[:1]]
    if "UV" in environ and path[: len(expected)] == expected:
        return path[1:]
    return path


def _user_path(environ: Environment) -> list[str]:
    """Return the shell's PATH, without the folders that the lab has added."""
    return _remove_folders(_shell_path(environ), _read_saved_environment(environ).get("path", []))


def _program_path(environ: Environment) -> list[str]:
    """Return the PATH for a user's program, ordered so that it finds the user's `python`."""
    # `uv run` activates the project's environment for its children. `uvx` only adds the tool's folder.
    path = (
        _split(environ.get("PATH", "")) if environ.get("VIRTUAL_ENV") == sys.prefix else _shell_path(environ)
    )
    # `aurora-lab env` puts the lab's Python ahead of a previously activated environment's, so undo that.
    activated = [str(Path(environ[name], "bin")) for name in ACTIVE_ENV_VARIABLES if environ.get(name)][:1]
    index = next((index for index, folder in enumerate(path) if folder in lab_bin_folders()), len(path))
    return [*path[:index], *activated, *path[index:]]


def _remove_folders(path: list[str], folders: Iterable[str]) -> list[str]:
    """Return `path` without the first occurrence of each folder. Any later occurrence was added by the user."""
    remaining = list(path)
    for folder in folders:
        if folder in remaining:
            remaining.remove(folder)
    return remaining


def _read_saved_environment(environ: Environment) -> dict[str, Any]:
    return parse_json_object(environ.get(SAVED_VARIABLE, "{}"))


def _split(text: str, separator: str = os.pathsep) -> list[str]:
    return [part.strip() for part in text.split(separator) if part.strip()]
