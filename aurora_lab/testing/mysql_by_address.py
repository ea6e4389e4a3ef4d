"""Runs `mysql` or `mysqldump` with an endpoint's IP address in place of its host name.

Usage: `python -m … PATH ARGUMENTS`. These programs use the system's resolver, and a graded notebook isn't allowed to
give them a private hosts file.
"""

import os
import re
import shlex
import sys
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from aurora_lab.common.home import Home, default_home
from aurora_lab.emulator.client.client import RegionError, endpoint_ip_addresses
from aurora_lab.testing.port_redirects import apply_port_redirect, fetch_port_redirects


def install_launcher(folder: Path, program: Path) -> None:
    """Write a shell script into `folder` that has the name of `program` and runs it through this module."""
    command = shlex.join([sys.executable, "-P", "-m", __name__, str(program)])
    (folder / program.name).write_text(f'#!/bin/sh\nexec {command} "$@"\n', encoding="utf-8")
    (folder / program.name).chmod(0o755)


def replace_hosts_with_addresses(arguments: Sequence[str], addresses: Mapping[str, str]) -> list[str]:
    """Return the arguments with endpoint names replaced by their addresses.

    VERIFY_IDENTITY becomes VERIFY_CA, because the client no longer has a name to check the certificate against.
    """
    rewritten = []
    for argument in arguments:
        option = next(prefix for prefix in ("--host=", "-h", "") if argument.startswith(prefix))
        if address := addresses.get(argument.removeprefix(option)):
            rewritten.append(option + address)
        else:
            rewritten.append(re.sub("(?i)VERIFY_IDENTITY$", "VERIFY_CA", argument))
    return rewritten


def main() -> None:
    program, *arguments = sys.argv[1:]
    with suppress(RegionError):
        home = Home(default_home())
        arguments = apply_port_redirect(arguments, fetch_port_redirects(home), os.environ)
        arguments = replace_hosts_with_addresses(arguments, endpoint_ip_addresses(home))
    os.execv(program, [program, *arguments])


if __name__ == "__main__":
    main()
