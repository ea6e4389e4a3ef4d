"""The image that servers run from: made in seconds from this machine's own files, or with a Dockerfile.

So no image registry is needed. The image has the PostgreSQL binaries, the few programs that a server calls (a
shell, `cp`) and all their libraries. Nothing is ever pulled.
"""

from __future__ import annotations

import hashlib
import io
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from aurora_lab.emulator.runtime import engine, locales
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.binaries import Binaries, find_binaries, fingerprint, version_in
from aurora_lab.emulator.runtime.later import tarfile
from aurora_lab.emulator.runtime.versions import binaries_of

REPOSITORY = "aurora-lab/postgres"
MAJOR = 17
VERSION_LABEL = "aurora-lab.postgresql"
BUILD_LABEL = "aurora-lab.build"
PREFIX = "opt/postgresql"
PROGRAMS = (
    *("sh", "env", "id", "test", "true", "false", "sleep", "timeout", "date"),
    *("cat", "cp", "mv", "rm", "ls", "mkdir", "df", "du", "gzip"),
    *("grep", "head", "sed", "tail", "tr"),
)
"""A shell, the programs of archive and restore commands, and those with which a learner looks around."""
_PATH = f"/{PREFIX}/bin:/usr/local/bin:/usr/bin:/bin"
_LIBRARY = re.compile(r"(?:=>\s+)?(/\S+)\s+\(0x")
_TEXTS = {
    "etc/passwd": "root:x:0:0:root:/:/bin/sh\nnobody:x:65534:65534:nobody:/:/bin/sh\n",
    "etc/group": "root:x:0:\nnobody:x:65534:\n",
    "etc/nsswitch.conf": "passwd: files\ngroup: files\nhosts: files dns\n",
    f"{PREFIX}/bin/locale": locales.LISTING,
}


@dataclass(frozen=True, slots=True)
class NodeImage:
    identifier: str
    """The ID, `sha256:…`, because an image with an ID is never pulled."""
    name: str
    version: str
    """PostgreSQL's version, as `17.10`."""
    made: bool = False
    """Whether it was just made."""
    earlier: tuple[str, ...] = ()
    """Earlier major versions whose programs the image also has, because an upgrade needs them."""


def image_name(major: int = MAJOR) -> str:
    return f"{REPOSITORY}:{major}"


def find_image(client: Any, name: str) -> NodeImage | None:
    """The image of that name, if the engine has it. Raises RuntimeUnavailableError."""
    image = _get(client, name)
    return image and NodeImage(image.id, name, _version(client, image))


def _get(client: Any, name: str) -> Any:
    with engine.answering():
        try:
            return client.images.get(name)
        except engine.NotFoundError:
            return None


def _version(client: Any, image: Any) -> str:
    """The version in the image's label or, if it was built in another way, of its server."""
    if labelled := (image.labels or {}).get(VERSION_LABEL):
        return str(labelled)
    with engine.answering():
        try:
            said = client.containers.run(
                image.id, ["postgres", "--version"], entrypoint=[], remove=True, network_mode="none"
            ).decode()
        except engine.ContainerError as error:
            said = str(error)
    version = version_in(said)
    if version is None:
        raise RuntimeUnavailableError(
            f"The image {image.tags or image.id} has no PostgreSQL that runs: {said.strip()}"
        )
    return version


def ensure_image(client: Any, binaries: Binaries | None = None) -> NodeImage:
    """The node image, made from `binaries` (2 to 4 s) if it is missing or was made from others.

    An image that was built with the Dockerfile is used as it is. Raises RuntimeUnavailableError with advice
    if the image is missing and can't be made here.
    """
    name = image_name(binaries.major if binaries else MAJOR)
    image = _get(client, name)
    native = engine.is_native(client) and shutil.which("ldd") is not None
    if image and (not native or BUILD_LABEL not in (image.labels or {})):
        return NodeImage(image.id, name, _version(client, image))
    if not native:
        raise RuntimeUnavailableError(
            f"The image {name} is missing, and this machine's files cannot make one. "
            f"Build it with `docker build -t {name} docker/postgres`."
        )
    binaries = binaries or find_binaries()
    name = image_name(binaries.major)
    return _made(client, name, binaries)


def ensure_other(client: Any, version: str) -> NodeImage:
    """The image of a version that the lab doesn't come with, made as by `ensure_image`.

    It also has the lab's own PostgreSQL, if that is an earlier version. Raises RuntimeUnavailableError.
    """
    if not (engine.is_native(client) and shutil.which("ldd")):
        name = image_name(int(version.partition(".")[0]))
        image = _get(client, name)
        if image is None:
            raise RuntimeUnavailableError(
                f"The image {name} is missing, and this machine's files cannot make one. Build it with "
                f"`docker build -t {name} --build-arg MAJOR={name.partition(':')[2]} docker/postgres`."
            )
        return NodeImage(image.id, name, _version(client, image))
    binaries, own = binaries_of(version), find_binaries()
    earlier = own if own.major < binaries.major else None
    return _made(client, f"{REPOSITORY}:{binaries.version}", binaries, earlier)


def _made(client: Any, name: str, binaries: Binaries, earlier: Binaries | None = None) -> NodeImage:
    """The image of these binaries, made now unless the engine has it."""
    image, build = _get(client, name), _build(binaries, earlier)
    made = image is None or image.labels.get(BUILD_LABEL) != build
    if made:
        _make(client, binaries, name, build, earlier)
        image = _get(client, name)
    if image is None:
        raise RuntimeUnavailableError(
            f"The engine took the image {name} and does not have it. {engine.ADVICE}"
        )
    return NodeImage(image.id, name, binaries.version, made, (str(earlier.major),) if earlier else ())


def earlier_programs(version: str) -> str:
    """The folder in an image with an earlier version's programs."""
    return f"/{PREFIX}-{version.partition('.')[0]}/bin"


def _build(binaries: Binaries, earlier: Binaries | None = None) -> str:
    """Identifies an image's content: when that changes, the image is made again."""
    trees = [fingerprint(each.folder.parent) for each in (binaries, earlier) if each is not None]
    contents = " ".join((*trees, *PROGRAMS, *_TEXTS.values()))
    return hashlib.sha256(contents.encode()).hexdigest()[:12]


def _make(client: Any, binaries: Binaries, name: str, build: str, earlier: Binaries | None = None) -> None:
    repository, _, tag = name.partition(":")
    changes = [
        f"ENV PATH={_PATH}",
        "ENV LC_ALL=C",
        f"LABEL {VERSION_LABEL}={binaries.version}",
        f"LABEL {BUILD_LABEL}={build}",
        'CMD ["postgres", "--version"]',
    ]
    if binaries.environment:
        changes.append(f"ENV LD_LIBRARY_PATH=/{PREFIX}/lib")
    with tempfile.NamedTemporaryFile(suffix=".tar") as file:
        try:
            with tarfile.open(fileobj=file, mode="w") as archive:
                _pack(archive, binaries)
                if earlier is not None:
                    inside = earlier_programs(earlier.version).strip("/").removesuffix("/bin")
                    archive.add(earlier.folder.parent, inside, filter=_plain)
                for zones in {_zones(each) for each in (binaries, earlier) if each is not None}:
                    if zones.is_dir():
                        archive.add(zones, str(zones).lstrip("/"), filter=_zone)
            file.flush()
        except OSError as error:
            raise RuntimeUnavailableError(f"The image {name} could not be packed ({error}).") from error
        with engine.answering():
            try:
                client.api.import_image(src=file.name, repository=repository, tag=tag, changes=changes)
            except engine.RefusedError as error:
                raise RuntimeUnavailableError(
                    f"The engine refused the image {name}: {engine.reason(error)}."
                ) from error


def _pack(archive: tarfile.TarFile, binaries: Binaries) -> None:
    """Put PostgreSQL, the programs, all their libraries and accounts into the archive."""
    tree = binaries.folder.parent
    archive.add(tree, PREFIX, filter=_plain)
    programs = {
        f"usr/bin/{name}": Path(found).resolve() for name in PROGRAMS if (found := shutil.which(name))
    }
    for inside, program in programs.items():
        archive.add(program, inside, filter=_plain)
    objects = [*binaries.folder.iterdir(), *(tree / "lib").rglob("*.so*"), *programs.values()]
    for library in _libraries(objects, tree, binaries):
        # A library beside a wheel's package wouldn't be found under its original path.
        system = library.parts[1].startswith("lib") or library.parts[1:3] in {
            ("usr", "lib"),
            ("usr", "lib64"),
        }
        inside = str(library).lstrip("/") if system else f"{PREFIX}/lib/{library.name}"
        archive.add(library.resolve(), inside, filter=_plain)
    link = tarfile.TarInfo("bin")
    link.type, link.linkname = tarfile.SYMTYPE, "usr/bin"
    archive.addfile(link)
    for folder, mode in (("tmp", 0o1777), ("etc", 0o755), ("run", 0o755)):
        entry = tarfile.TarInfo(folder)
        entry.type, entry.mode = tarfile.DIRTYPE, mode
        archive.addfile(entry)
    for path, text in _TEXTS.items():
        entry = tarfile.TarInfo(path)
        entry.size, entry.mode = len(text), 0o755 if text.startswith("#!") else 0o644
        archive.addfile(entry, io.BytesIO(text.encode()))
    with tempfile.TemporaryDirectory() as folder:
        locales.unpack(Path(folder))
        archive.add(folder, "usr/lib/locale", filter=_plain)


def _zones(binaries: Binaries) -> Path:
    """The folder of time zones whose path is in these programs."""
    said = ""
    with suppress(OSError):  # Debian's has no pg_config, and the system's time zones
        command = [str(binaries.folder / "pg_config"), "--configure"]
        said = subprocess.run(command, capture_output=True, text=True, check=False).stdout
    found = re.search(r"--with-system-tzdata=([^']+)'", said)
    return Path(found[1] if found else "/usr/share/zoneinfo")


def _libraries(objects: Iterable[Path], tree: Path, binaries: Binaries) -> list[Path]:
    """The system libraries that these programs and libraries need, including the loader."""
    files = [str(path) for path in objects if path.is_file() and not path.is_symlink()]
    done = subprocess.run(
        ["ldd", *files],
        env={"PATH": "/usr/bin:/bin", "LC_ALL": "C", **binaries.environment},
        capture_output=True,
        text=True,
        check=False,  # it also returns 1 if one of the files is a script
    )
    found = {Path(match[1]) for match in map(_LIBRARY.search, done.stdout.splitlines()) if match}
    return sorted(path for path in found if not path.is_relative_to(tree) and path.exists())


def _plain(entry: tarfile.TarInfo) -> tarfile.TarInfo:
    """Make a file root's, and readable by everyone."""
    entry.uid = entry.gid = 0
    entry.uname = entry.gname = "root"
    entry.mode = (entry.mode & ~0o022) | (0o555 if entry.isdir() or entry.mode & 0o100 else 0o444)
    return entry


def _zone(entry: tarfile.TarInfo) -> tarfile.TarInfo | None:
    if re.search(r"zoneinfo/(posix|right)(/|$)", entry.name):
        return None
    return _plain(entry)


def main() -> int:
    """Make the image and print one line about it; used to prepare machines for tests."""
    try:
        client = engine.connect()
        try:
            image = ensure_image(client)
        finally:
            client.close()
    except RuntimeUnavailableError as error:
        sys.stdout.write(f"{error}\n")
        return 1
    verb = "made" if image.made else "has"
    sys.stdout.write(f"{verb} the image {image.name} with PostgreSQL {image.version}\n")
    return 0


if __name__ == "__main__":
    sys.exit(main())
