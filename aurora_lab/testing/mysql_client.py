"""Runs `mysql` or `mysqldump` so that it finds the region's endpoints by name: `python -m … PROGRAM ARGUMENTS`.

`emulator/client/launchers.py` writes launchers for lab shells.

MySQL's programs have the system look up a name, and take no address for it, as psql does.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.client import endpoint_ip_addresses
from aurora_lab.emulator.controlplane.home import Home, default_home
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.environment import NO_DOTFILES_VARIABLE
from aurora_lab.emulator.runtime.mysql.binaries import default_version, ensure_mysql_binaries
from aurora_lab.testing.by_address import by_address
from aurora_lab.testing.names import found_by_name
from aurora_lab.testing.redirects import endpoint_redirects, redirected

OPTION_FILES = ("--no-defaults", "--defaults-", "--login-path")
"""Options with which a command chooses its option files itself."""


def run(home: Home, program: str, arguments: Sequence[str], environment: Mapping[str, str]) -> int:
    """Run `mysql` or `mysqldump`, and return its exit code. Raises RuntimeUnavailableError if this machine has none."""
    if NO_DOTFILES_VARIABLE in environment and not any(word.startswith(OPTION_FILES) for word in arguments):
        arguments = ["--no-defaults", *arguments]
    try:
        addresses = endpoint_ip_addresses(home)
    except client.RegionError:
        addresses = {}
    with suppress(client.RegionError):
        arguments = redirected(arguments, endpoint_redirects(home), environment)
    command = [_path(home, program, environment), *arguments]
    if not any(name in word for name in addresses for word in arguments):
        return subprocess.run(command, env=dict(environment), check=False).returncode
    with found_by_name(addresses, environment) as way:
        if way.name == "drivers":  # it leads only the drivers of some languages
            command[1:] = by_address(arguments, addresses)
            if any(word.upper().endswith("VERIFY_IDENTITY") for word in arguments):
                sys.stderr.write(f"{program} can't look up the endpoint's name here, so it uses VERIFY_CA.\n")
        done = subprocess.run([*way.prefix, *command], env={**environment, **way.settings}, check=False)
    return done.returncode


def _path(home: Home, program: str, environment: Mapping[str, str]) -> str:
    """The learner's own program, or the lab's."""
    folders = environment.get("PATH", "").split(os.pathsep)
    own = os.pathsep.join(folder for folder in folders if Path(folder) != home.programs_folder)
    return shutil.which(program, path=own) or str(ensure_mysql_binaries(default_version()).path(program))


def main() -> int:
    program, *arguments = sys.argv[1:]
    try:
        return run(Home(default_home()), program, arguments, os.environ)
    except RuntimeUnavailableError as error:
        sys.stderr.write(f"{error}\n")
        return 1


if __name__ == "__main__":
    sys.exit(main())
