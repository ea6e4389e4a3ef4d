"""Finds or downloads Terraform and its AWS provider, and keeps both in the lab.

    terraform = ensure_terraform()
    environment = terraform.environment(scratch_folder, environment_of_the_region)
    subprocess.run(["terraform", "init"], env=environment)

The program is the user's own `tofu` or `terraform`, or else OpenTofu from conda-forge. The provider comes from
conda-forge too, as a filesystem mirror, so no Terraform registry is contacted.

`python -m aurora_lab.course.iac.terraform` downloads both ahead of time, for a class or for offline use.
"""

import json
import os
import re
import shlex
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

from aurora_lab.common.environment import is_aws_redirect
from aurora_lab.common.home_layout import is_launcher
from aurora_lab.common.type_aliases import Environment
from aurora_lab.course.iac import terraform_download
from aurora_lab.course.iac.terraform_download import AWS_PROVIDER, OPENTOFU
from aurora_lab.emulator.client.environment import is_connected_to_region
from aurora_lab.emulator.client.launchers import LAUNCHER_MARK, TERRAFORM_PROGRAMS
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.downloads import NoBuildError

OLDEST_VERSION = (1, 6)
"""The first release of OpenTofu. Older programs on the PATH are passed over."""
SETTING_PREFIXES = ("TF_", "TOFU_", "TERRAFORM_", "OTEL_")
"""The user's variables that would add arguments, select another state or workspace, or send traces."""
FIXED_SETTINGS = {"CHECKPOINT_DISABLE": "1", "TF_IN_AUTOMATION": "1", "TF_INPUT": "0"}
"""No check for updates, no advice about the next command, and no prompts, which a notebook can't answer."""
VERSION_TIMEOUT_SECONDS = 60.0


@dataclass(frozen=True, slots=True)
class Terraform:
    """A Terraform or OpenTofu that runs on this machine."""

    program: Path
    version: str
    """Such as `OpenTofu v1.11.5`."""
    mirror: Path | None
    """The filesystem mirror with the AWS provider. If it is None, `init` downloads the provider from a registry."""

    def environment(self, folder: Path, environ: Environment) -> dict[str, str]:
        """Return `environ` without the user's Terraform settings, and with this program under both of its names.

        The launchers and the replacement for ~/.terraformrc are written into `folder`. Raises
        RuntimeUnavailableError unless `environ` points to the lab's region.
        """
        variables = {
            name: value for name, value in _without_settings(environ).items() if not is_aws_redirect(name)
        }
        if not is_connected_to_region(variables):
            raise RuntimeUnavailableError(
                "Terraform wasn't set up, because this process isn't connected to the lab and could reach a real "
                "AWS account. In a notebook, restart the kernel and run the first cell again."
            )
        folder = folder.absolute()
        folder.mkdir(parents=True, exist_ok=True)
        for name in TERRAFORM_PROGRAMS:
            (folder / name).write_text(
                f'#!/bin/sh\n{LAUNCHER_MARK}\nexec {shlex.quote(str(self.program))} "$@"\n', encoding="utf-8"
            )
            (folder / name).chmod(0o755)
        configuration = folder / "lab.tfrc"
        configuration.write_text(format_cli_configuration(self.mirror), encoding="utf-8")
        configuration.chmod(0o644)
        path = dict.fromkeys([str(folder), *filter(None, variables.get("PATH", "").split(os.pathsep))])
        return {**variables, "TF_CLI_CONFIG_FILE": str(configuration), "PATH": os.pathsep.join(path)}


def format_cli_configuration(mirror: Path | None, *, allow_other_providers: bool = False) -> str:
    """Return the replacement for ~/.terraformrc, in which the AWS provider comes only from the mirror."""
    if mirror is None:
        return "disable_checkpoint = true\n"
    sources = f"  filesystem_mirror {{ path = {json.dumps(str(mirror), ensure_ascii=False)} }}\n"
    if allow_other_providers:
        sources += '  direct { exclude = ["registry.opentofu.org/hashicorp/aws"] }\n'
    return f"disable_checkpoint = true\nprovider_installation {{\n{sources}}}\n"


def ensure_terraform(*, use_own: bool = True, allow_registry: bool = False) -> Terraform:
    """Return a Terraform with the AWS provider, and download what is missing. Raises RuntimeUnavailableError.

    Without `use_own`, the program is always conda-forge's OpenTofu. `allow_registry` matters only on systems without
    pinned builds: the program then gets the provider from its registry.
    """
    own = find_own_program(os.environ) if use_own else None
    if not terraform_download.has_build():
        if not allow_registry:
            raise RuntimeUnavailableError(
                "This needs OpenTofu and the AWS provider from conda-forge, which the lab has only for Linux on "
                "x86-64. Use such a machine."
            )
        return Terraform(*(own or _download_unpinned_opentofu()), mirror=None)
    if own is not None:
        (provider,) = terraform_download.ensure_packages([AWS_PROVIDER])
        return Terraform(*own, mirror=provider / "plugins")
    opentofu, provider = terraform_download.ensure_packages([OPENTOFU, AWS_PROVIDER])
    program = opentofu / "bin" / "tofu"
    if not os.access(program, os.X_OK):
        raise RuntimeUnavailableError(
            f"{program} is missing or may not be run. Delete {opentofu}, and the lab downloads it again."
        )
    return Terraform(program, OPENTOFU.title.replace(" ", " v"), provider / "plugins")


def _download_unpinned_opentofu() -> tuple[Path, str]:
    advice = (
        "Install OpenTofu (https://opentofu.org/docs/intro/install/; on a Mac, `brew install opentofu`) or Terraform, "
        f"version {'.'.join(map(str, OLDEST_VERSION))} or later, so that it is on the PATH. Then start the lab again."
    )
    try:
        program = terraform_download.ensure_unpinned_opentofu() / "bin" / "tofu"
    except NoBuildError as error:
        raise NoBuildError(f"conda-forge has no OpenTofu for this system. {advice}") from error
    if not (version := _probe_version(program, os.environ)):
        raise RuntimeUnavailableError(f"{program} doesn't run on this machine. {advice}")
    return program, version


def find_own_program(environ: Environment) -> tuple[Path, str] | None:
    """Return the path and version of the first `tofu` or `terraform` on the PATH that works and is recent enough."""
    for name in TERRAFORM_PROGRAMS:
        for folder in filter(None, environ.get("PATH", "").split(os.pathsep)):
            program = shutil.which(name, path=folder)
            if program and (version := _probe_version(Path(program), environ)):
                return Path(program).absolute(), version
    return None


def _probe_version(program: Path, environ: Environment) -> str:
    """Return a usable program's name and version, or "". A version manager's shim may have no program behind it."""
    if is_launcher(program):
        return ""
    try:
        result = subprocess.run(
            [program, "version"],
            env={**_without_settings(environ), "TF_CLI_CONFIG_FILE": os.devnull},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            errors="replace",
            timeout=VERSION_TIMEOUT_SECONDS,
            check=False,
        )
    except OSError, subprocess.TimeoutExpired:
        return ""
    match = re.search(r"^(?:OpenTofu|Terraform) v(\d+)\.(\d+)\S*", result.stdout, re.MULTILINE)
    is_usable = match and not result.returncode and (int(match[1]), int(match[2])) >= OLDEST_VERSION
    return match[0] if match and is_usable else ""


def _without_settings(environ: Environment) -> dict[str, str]:
    kept = {name: value for name, value in environ.items() if not name.startswith(SETTING_PREFIXES)}
    return kept | FIXED_SETTINGS


def main() -> int:
    """Return 1 if a download fails. A package that this system lacks is no failure, so that an image still builds."""
    try:
        terraform = ensure_terraform(use_own=False, allow_registry=True)
    except RuntimeUnavailableError as error:
        sys.stderr.write(f"{error}\n")
        return 0 if isinstance(error, NoBuildError) else 1
    sys.stdout.write(
        f"{terraform.version} and {AWS_PROVIDER.title} are installed\n"
        if terraform.mirror
        else f"{terraform.version} is installed. On this system, `terraform init` downloads the AWS provider.\n"
    )
    return 0


if __name__ == "__main__":
    sys.exit(main())
