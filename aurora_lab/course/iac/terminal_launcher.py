"""Runs the lab's OpenTofu as `terraform` or `tofu` in a connected terminal, for a user who has neither program.

As in a lesson, the lab's CLI configuration replaces the user's. But their other variables apply, prompts work, and
other providers come from their registries.
`emulator/client/launchers.py` writes the scripts that run this module.
"""

import os
import shlex
import sys
from pathlib import Path

from aurora_lab.common.atomic_write import write_atomically
from aurora_lab.common.type_aliases import Environment
from aurora_lab.course.iac import terraform_download
from aurora_lab.course.iac.terraform import find_own_program, format_cli_configuration
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError

COMMAND_NOT_FOUND = 127


def prepare(folder: Path, environ: Environment) -> tuple[Path, Environment]:
    """Return the program and its environment. Its configuration goes into `folder`. Raises RuntimeUnavailableError."""
    if own := find_own_program(environ):  # installed after the terminal was connected
        return own[0], dict(environ)
    program = terraform_download.find_opentofu()
    if program is None:
        # Nothing is downloaded unasked, because shell prompts and editors run `terraform version`.
        raise RuntimeUnavailableError(
            "Neither Terraform nor OpenTofu is installed. Install one, or download the lab's OpenTofu with: "
            f"{shlex.quote(sys.executable)} -m aurora_lab.course.iac.terraform"
        )
    provider = terraform_download.AWS_PROVIDER.find()
    configuration = folder / "terminal.tfrc"
    text = format_cli_configuration(provider / "plugins" if provider else None, allow_other_providers=True)
    write_atomically(configuration, text)
    return program, {**environ, "TF_CLI_CONFIG_FILE": str(configuration)}


def main(folder: str, *arguments: str) -> int:
    try:
        program, environment = prepare(Path(folder), os.environ)
        os.execve(program, [str(program), *arguments], environment)
    except (RuntimeUnavailableError, OSError) as error:
        sys.stderr.write(f"aurora-lab: {error}\n")
        return COMMAND_NOT_FOUND


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
