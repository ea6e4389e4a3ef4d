"""A base image made of this machine's own Debian packages, for a build where no image registry can be reached."""

from __future__ import annotations

import io
import os
import re
import subprocess
import sys
import tarfile
from pathlib import Path

from support.running import ran

NAME = "aurora-lab/base-of-tests:apt"
WANTED = ("python3-venv", "ca-certificates", "tzdata", "passwd", "libc-bin", "apt", "mawk")
"""Besides what every Debian has."""
MADE = ("/etc/ssl/certs/ca-certificates.crt", "/usr/bin/awk", "/etc/alternatives/awk")
"""Files that packages make when they are installed."""
SETTINGS = ("/etc/apt", "/etc/pam.d")
"""This machine's sources of packages, and what installing a package needs."""
ACCOUNTS = Path("/usr/share/base-passwd")
"""Those of a new Debian."""
LINKS = ("bin", "sbin", "lib", "lib64")
CERTIFICATES = ("SSL_CERT_FILE", "PIP_CERT", "NODE_EXTRA_CA_CERTS")
"""Settings for a network with a certificate authority of its own, which the build needs, too."""
_SHOWN = "${Package}\t${Essential}\t${Pre-Depends}, ${Depends}, ${Provides}\n"


def make_base() -> str:
    """Make the image if the engine hasn't got it, and return its name."""
    if ran(["docker", "image", "inspect", NAME]).returncode == 0:
        return NAME
    changes = ["ENV PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"]
    changes += [f"ENV {name}={os.environ[name]}" for name in CERTIFICATES if name in os.environ]
    options = [word for change in changes for word in ("--change", change)]
    with subprocess.Popen(["docker", "import", *options, "-", NAME], stdin=subprocess.PIPE) as importing:
        assert importing.stdin is not None
        with tarfile.open(fileobj=importing.stdin, mode="w|") as archive:
            packages = _needed()
            settings = {path for folder in SETTINGS for path in Path(folder).rglob("*")}
            for path in sorted(_files(packages) | settings):
                archive.add(path, recursive=False)
            _add_package_database(archive, packages)
            for name in ("passwd", "group"):
                archive.add(ACCOUNTS / f"{name}.master", f"/etc/{name}")
            for name in LINKS:
                if Path("/", name).is_symlink():
                    archive.add(f"/{name}")
    assert importing.returncode == 0
    return NAME


def _add_package_database(archive: tarfile.TarFile, packages: set[str]) -> None:
    """Tell dpkg what the image has, so that a Dockerfile can install more."""
    status = ran(["dpkg-query", "--status", *packages], check=True).stdout.encode()
    entry = tarfile.TarInfo("var/lib/dpkg/status")
    entry.size = len(status)
    archive.addfile(entry, io.BytesIO(status))
    for file in Path("/var/lib/dpkg/info").iterdir():
        if file.name == "format" or file.stem.partition(":")[0] in packages:
            archive.add(file)


def _needed() -> set[str]:
    """The packages of a small Debian with Python, and all that they depend on."""
    depends: dict[str, set[str]] = {}
    left = list(WANTED)
    for line in ran(["dpkg-query", "--show", f"--showformat={_SHOWN}"], check=True).stdout.splitlines():
        name, essential, others = line.split("\t")
        depends[name] = set(re.findall(r"(?:^|[,|])\s*([a-z0-9][a-z0-9.+-]+)", others))
        left += [name] if essential == "yes" else []
    found: set[str] = set()
    while left:
        name = left.pop()
        if name in depends and name not in found:
            found.add(name)
            left += depends[name]
    return found


def _files(packages: set[str]) -> set[Path]:
    """The packages' files, each under its real path: Debian lists /bin/sh, which lies in /usr/bin."""
    listed = ran(["dpkg-query", "--listfiles", *packages], check=True).stdout.splitlines()
    paths = {Path(line) for line in (*listed, *MADE) if line.startswith("/") and line != "/."}
    real = {path.parent.resolve() / path.name for path in paths}
    apart = ("/usr/share/doc/", "/usr/share/man/", "/usr/share/locale/")
    return {
        path
        for path in real
        if (path.is_symlink() or path.exists())
        and not str(path).startswith(apart)
        and str(path).strip("/") not in LINKS
    }


if __name__ == "__main__":
    sys.stdout.write(f"{make_base()}\n")
