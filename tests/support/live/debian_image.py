"""Builds a base image from this machine's Debian packages, for builds that can't reach an image registry."""

import io
import os
import platform
import re
import subprocess
import sys
import tarfile
from pathlib import Path

from support.commands import run_command

IMAGE_NAME = f"aurora-lab/base-of-tests:python-{platform.python_version()}"
PYTHON_FOLDER = Path(sys.base_prefix).resolve()
EXTRA_PACKAGES = ("python3-venv", "ca-certificates", "tzdata", "passwd", "libc-bin", "apt", "mawk")
"""Packages that the image has in addition to Debian's essential ones."""
GENERATED_FILES = ("/etc/ssl/certs/ca-certificates.crt", "/usr/bin/awk", "/etc/alternatives/awk")
"""Files that packages create when they are installed."""
CONFIG_FOLDERS = ("/etc/apt", "/etc/pam.d")
"""This machine's package sources, and the configuration that installing a package needs."""
BASE_PASSWD_FOLDER = Path("/usr/share/base-passwd")
"""The users and groups of a fresh Debian."""
ROOT_SYMLINKS = ("bin", "sbin", "lib", "lib64")
CA_VARIABLES = ("SSL_CERT_FILE", "PIP_CERT", "NODE_EXTRA_CA_CERTS")
"""The build needs these on a network that has a private certificate authority."""
_DPKG_FORMAT = "${Package}\t${Essential}\t${Pre-Depends}, ${Depends}, ${Provides}\n"


def ensure_base_image() -> str:
    """Build the image unless the engine has it already, and return its name."""
    if run_command(["docker", "image", "inspect", IMAGE_NAME]).returncode == 0:
        return IMAGE_NAME
    changes = ["ENV PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"]
    changes += [f"ENV {name}={os.environ[name]}" for name in CA_VARIABLES if name in os.environ]
    options = [word for change in changes for word in ("--change", change)]
    with subprocess.Popen(["docker", "import", *options, "-", IMAGE_NAME], stdin=subprocess.PIPE) as process:
        assert process.stdin is not None
        with tarfile.open(fileobj=process.stdin, mode="w|") as archive:
            packages = _resolve_packages()
            config_files = {path for folder in CONFIG_FOLDERS for path in Path(folder).rglob("*")}
            for path in sorted(_package_files(packages) | config_files):
                archive.add(path, recursive=False)
            _add_package_database(archive, packages)
            if Path("/usr") != PYTHON_FOLDER:
                _add_own_python(archive)
            for name in ("passwd", "group"):
                archive.add(BASE_PASSWD_FOLDER / f"{name}.master", f"/etc/{name}")
            for name in ROOT_SYMLINKS:
                if Path("/", name).is_symlink():
                    archive.add(f"/{name}")
    assert process.returncode == 0
    return IMAGE_NAME


def _add_own_python(archive: tarfile.TarFile) -> None:
    """Make the Python that runs the tests the image's `python3`, because Debian's may be too old for the lab."""
    archive.add(PYTHON_FOLDER, filter=lambda entry: None if "site-packages/" in entry.name else entry)
    link = tarfile.TarInfo("usr/local/bin/python3")
    link.type = tarfile.SYMTYPE
    link.linkname = str(Path(sys.executable).resolve())
    archive.addfile(link)


def _add_package_database(archive: tarfile.TarFile, packages: set[str]) -> None:
    """Add dpkg's database for `packages`, so that a Dockerfile can install more."""
    status = run_command(["dpkg-query", "--status", *packages], check=True).stdout.encode()
    entry = tarfile.TarInfo("var/lib/dpkg/status")
    entry.size = len(status)
    archive.addfile(entry, io.BytesIO(status))
    for file in Path("/var/lib/dpkg/info").iterdir():
        if file.name == "format" or file.stem.partition(":")[0] in packages:
            archive.add(file)


def _resolve_packages() -> set[str]:
    """Return the packages of a minimal Debian with Python, and all their dependencies."""
    depends: dict[str, set[str]] = {}
    pending = list(EXTRA_PACKAGES)
    for line in run_command(
        ["dpkg-query", "--show", f"--showformat={_DPKG_FORMAT}"], check=True
    ).stdout.splitlines():
        name, essential, relations = line.split("\t")
        depends[name] = set(re.findall(r"(?:^|[,|])\s*([a-z0-9][a-z0-9.+-]+)", relations))
        pending += [name] if essential == "yes" else []
    resolved: set[str] = set()
    while pending:
        name = pending.pop()
        if name in depends and name not in resolved:
            resolved.add(name)
            pending += depends[name]
    return resolved


def _package_files(packages: set[str]) -> set[Path]:
    """Return the packages' files by their real paths. For example, Debian lists /bin/sh, which is in /usr/bin."""
    listed = run_command(["dpkg-query", "--listfiles", *packages], check=True).stdout.splitlines()
    paths = {Path(line) for line in (*listed, *GENERATED_FILES) if line.startswith("/") and line != "/."}
    real = {path.parent.resolve() / path.name for path in paths}
    excluded = ("/usr/share/doc/", "/usr/share/man/", "/usr/share/locale/")
    return {
        path
        for path in real
        if (path.is_symlink() or path.exists())
        and not str(path).startswith(excluded)
        and str(path).strip("/") not in ROOT_SYMLINKS
    }


if __name__ == "__main__":
    sys.stdout.write(f"{ensure_base_image()}\n")
