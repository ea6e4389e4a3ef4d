"""Runs `mysql` or `mysqldump` so that it can resolve the region's endpoints.

Usage: `python -m … PROGRAM ARGUMENTS`. `emulator/client/launchers.py` writes the launchers for lab shells.

Unlike psql, MySQL's programs can't be given an address along with the host name. They always use the
system's resolver.
"""

import os
import shutil
import subprocess
import sys
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from aurora_lab.common.environment import NO_DOTFILES_VARIABLE
from aurora_lab.common.home import Home, default_home
from aurora_lab.common.type_aliases import Environment
from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.client import endpoint_ip_addresses
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.mysql.binaries import default_version, ensure_mysql_binaries
from aurora_lab.testing.mysql_by_address import replace_hosts_with_addresses
from aurora_lab.testing.name_resolution import resolvable_endpoints
from aurora_lab.testing.port_redirects import apply_port_redirect, fetch_port_redirects

OPTION_FILE_FLAGS = ("--no-defaults", "--defaults-", "--login-path")
"""Flags with which a command chooses its own option files."""


def run_mysql_client(home: Home, program: str, arguments: Sequence[str], environment: Environment) -> int:
    """Run `mysql` or `mysqldump` and return its exit code. Raise RuntimeUnavailableError if it isn't installed."""
    if NO_DOTFILES_VARIABLE in environment and not any(
        argument.startswith(OPTION_FILE_FLAGS) for argument in arguments
    ):
        arguments = ["--no-defaults", *arguments]
    try:
        addresses = endpoint_ip_addresses(home)
    except client.RegionError:
        addresses = {}
    with suppress(client.RegionError):
        arguments = apply_port_redirect(arguments, fetch_port_redirects(home), environment)
    command = [_find_program(home, program, environment), *arguments]
    if not any(name in argument for name in addresses for argument in arguments):
        return subprocess.run(command, env=dict(environment), check=False).returncode
    with resolvable_endpoints(addresses, environment) as strategy:
        if strategy.name == "drivers":  # this strategy doesn't affect MySQL's programs
            command[1:] = replace_hosts_with_addresses(arguments, addresses)
            if any(argument.upper().endswith("VERIFY_IDENTITY") for argument in arguments):
                sys.stderr.write(
                    f"{program} can't look up the endpoint's name here, so it uses VERIFY_CA instead of "
                    "VERIFY_IDENTITY.\n"
                )
        result = subprocess.run(
            [*strategy.command_prefix, *command], env={**environment, **strategy.variables}, check=False
        )
    return result.returncode


def _find_program(home: Home, program: str, environment: Environment) -> str:
    """Return the path of the user's installation of `program`, or else of the lab's."""
    folders = environment.get("PATH", "").split(os.pathsep)
    search_path = os.pathsep.join(folder for folder in folders if Path(folder) != home.programs_folder)
    return shutil.which(program, path=search_path) or str(
        ensure_mysql_binaries(default_version()).path(program)
    )


def main() -> int:
    program, *arguments = sys.argv[1:]
    try:
        return run_mysql_client(Home(default_home()), program, arguments, os.environ)
    except RuntimeUnavailableError as error:
        sys.stderr.write(f"{error}\n")
        return 1


if __name__ == "__main__":
    sys.exit(main())
