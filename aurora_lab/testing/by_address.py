"""Runs `mysql` or `mysqldump` with an endpoint's address in place of its name: `python -m … PATH ARGUMENTS`.

These programs have the system look up a name, and a graded notebook may not give them a hosts file of their own.
"""

from __future__ import annotations

import os
import re
import shlex
import sys
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from aurora_lab.emulator.client.client import RegionError, endpoint_ip_addresses
from aurora_lab.emulator.controlplane.home import Home, default_home
from aurora_lab.testing.redirects import endpoint_redirects, redirected


def install(folder: Path, program: Path) -> None:
    """Write a launcher of the same name for `program` into a folder."""
    command = shlex.join([sys.executable, "-P", "-m", __name__, str(program)])
    (folder / program.name).write_text(f'#!/bin/sh\nexec {command} "$@"\n', encoding="utf-8")
    (folder / program.name).chmod(0o755)


def by_address(arguments: Sequence[str], addresses: Mapping[str, str]) -> list[str]:
    """The same arguments for a client that doesn't know the host's name, and so can't compare a certificate with it."""
    found = []
    for word in arguments:
        option = next(each for each in ("--host=", "-h", "") if word.startswith(each))
        if address := addresses.get(word.removeprefix(option)):
            found.append(option + address)
        else:
            found.append(re.sub("(?i)VERIFY_IDENTITY$", "VERIFY_CA", word))
    return found


def main() -> None:
    program, *arguments = sys.argv[1:]
    with suppress(RegionError):
        home = Home(default_home())
        arguments = redirected(arguments, endpoint_redirects(home), os.environ)
        arguments = by_address(arguments, endpoint_ip_addresses(home))
    os.execv(program, [program, *arguments])


if __name__ == "__main__":
    main()
