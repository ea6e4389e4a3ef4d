"""Builds the container image for servers from local files in seconds, or uses one built by the Dockerfile.

The image has the PostgreSQL binaries, the few programs that a server calls (a shell, `cp`), and their libraries.
Nothing is ever pulled, so no registry is needed.
"""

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
lazy import tarfile

from aurora_lab.emulator.runtime import container_engine, locales
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.binaries import (
    Binaries,
    find_binaries,
    parse_version_output,
    tree_fingerprint,
)
from aurora_lab.emulator.runtime.versions import ensure_binaries

REPOSITORY = "aurora-lab/postgres"
DEFAULT_MAJOR = 17
VERSION_LABEL = "aurora-lab.postgresql"
BUILD_LABEL = "aurora-lab.build"
INSTALL_PREFIX = "opt/postgresql"
UTILITIES = (
    *("sh", "env", "id", "test", "true", "false", "sleep", "timeout", "date"),
    *("cat", "cp", "mv", "rm", "ls", "mkdir", "df", "du", "gzip"),
    *("grep", "head", "sed", "tail", "tr"),
)
"""A shell, the programs that archive and restore commands need, and a few tools for learners to explore with."""
_PATH = f"/{INSTALL_PREFIX}/bin:/usr/local/bin:/usr/bin:/bin"
_LDD_LINE = re.compile(r"(?:=>\s+)?(/\S+)\s+\(0x")
_GENERATED_FILES = {
    "etc/passwd": "root:x:0:0:root:/:/bin/sh\nnobody:x:65534:65534:nobody:/:/bin/sh\n",
    "etc/group": "root:x:0:\nnobody:x:65534:\n",
    "etc/nsswitch.conf": "passwd: files\ngroup: files\nhosts: files dns\n",
    f"{INSTALL_PREFIX}/bin/locale": locales.LOCALE_SCRIPT,
}


@dataclass(frozen=True, slots=True)
class NodeImage:
    """The node image: the container image in which servers and tools run."""

    identifier: str
    """The image ID (`sha256:…`). An image that is referenced by ID is never pulled."""
    name: str
    version: str
    """PostgreSQL's version, such as `17.10`."""
    newly_built: bool = False
    older_majors: tuple[str, ...] = ()
    """The older major versions whose binaries the image also has, for upgrades."""


def image_name(major: int = DEFAULT_MAJOR) -> str:
    return f"{REPOSITORY}:{major}"


def find_image(client: Any, name: str) -> NodeImage | None:
    """Return the named image if the engine has it. Raises RuntimeUnavailableError."""
    image = _get_docker_image(client, name)
    return image and NodeImage(image.id, name, _read_postgres_version(client, image))


def _get_docker_image(client: Any, name: str) -> Any:
    with container_engine.translate_errors():
        try:
            return client.images.get(name)
        except container_engine.NotFoundError:
            return None


def _read_postgres_version(client: Any, image: Any) -> str:
    """Return the version from the image's label, or by running its server if it has no label."""
    if label := (image.labels or {}).get(VERSION_LABEL):
        return str(label)
    with container_engine.translate_errors():
        try:
            output = client.containers.run(
                image.id, ["postgres", "--version"], entrypoint=[], remove=True, network_mode="none"
            ).decode()
        except container_engine.ContainerError as error:
            output = str(error)
    version = parse_version_output(output)
    if version is None:
        raise RuntimeUnavailableError(
            f"The image {image.tags or image.id} has no working PostgreSQL: {output.strip()}"
        )
    return version


def ensure_image(client: Any) -> NodeImage:
    """Return the node image, and build it (2 to 4 s) if it is missing or was built from other binaries.

    An image that was built with the Dockerfile is used as it is. Raises RuntimeUnavailableError with advice if the
    image is missing and can't be built here.
    """
    name = image_name()
    image = _get_docker_image(client, name)
    native = container_engine.matches_local_platform(client) and shutil.which("ldd") is not None
    if image and (not native or BUILD_LABEL not in (image.labels or {})):
        return NodeImage(image.id, name, _read_postgres_version(client, image))
    if not native:
        raise RuntimeUnavailableError(
            f"The image {name} is missing, and can't be built from this machine's files. "
            f"Build it with `docker build -t {name} docker/postgres`."
        )
    binaries = find_binaries()
    return _build_if_outdated(client, image_name(binaries.major), binaries)


def ensure_sandbox_image(client: Any) -> NodeImage:
    """Like `ensure_image`, but build it under another name. The node image is only for those who ask for it."""
    if _get_docker_image(client, image_name()) or not shutil.which("ldd"):
        return ensure_image(client)
    return _build_if_outdated(client, f"{REPOSITORY}:sandbox", find_binaries())


def ensure_image_for_version(client: Any, version: str) -> NodeImage:
    """Like `ensure_image`, for a version other than the default.

    The image also gets the default version's binaries if they are older. Raises RuntimeUnavailableError.
    """
    if not (container_engine.matches_local_platform(client) and shutil.which("ldd")):
        name = image_name(int(version.partition(".")[0]))
        image = find_image(client, name)
        if image is None:
            raise RuntimeUnavailableError(
                f"The image {name} is missing, and can't be built from this machine's files. Build it with "
                f"`docker build -t {name} --build-arg MAJOR={name.partition(':')[2]} docker/postgres`."
            )
        return image
    binaries = ensure_binaries(version)
    default = find_binaries()
    older = default if default.major < binaries.major else None
    return _build_if_outdated(client, f"{REPOSITORY}:{binaries.version}", binaries, older)


def _build_if_outdated(
    client: Any, name: str, binaries: Binaries, older: Binaries | None = None
) -> NodeImage:
    """Return the image for these binaries, and build it unless the engine has a current one."""
    image = _get_docker_image(client, name)
    digest = _content_digest(binaries, older)
    outdated = image is None or image.labels.get(BUILD_LABEL) != digest
    if outdated:
        _build_image(client, binaries, name, digest, older)
        image = _get_docker_image(client, name)
    if image is None:
        raise RuntimeUnavailableError(
            f"The engine accepted the image {name}, but can't find it now. {container_engine.ENGINE_ADVICE}"
        )
    return NodeImage(image.id, name, binaries.version, outdated, (str(older.major),) if older else ())


def old_bindir(version: str) -> str:
    """Return the folder inside the image that has an older version's binaries."""
    return f"/{INSTALL_PREFIX}-{version.partition('.')[0]}/bin"


def _content_digest(binaries: Binaries, older: Binaries | None = None) -> str:
    """Return a digest of an image's content. The image is rebuilt when it changes."""
    trees = [tree_fingerprint(build.folder.parent) for build in (binaries, older) if build is not None]
    contents = " ".join((*trees, *UTILITIES, *_GENERATED_FILES.values()))
    return hashlib.sha256(contents.encode()).hexdigest()[:12]


def _build_image(
    client: Any, binaries: Binaries, name: str, digest: str, older: Binaries | None = None
) -> None:
    repository, _, tag = name.partition(":")
    changes = [
        f"ENV PATH={_PATH}",
        "ENV LC_ALL=C",
        f"LABEL {VERSION_LABEL}={binaries.version}",
        f"LABEL {BUILD_LABEL}={digest}",
        'CMD ["postgres", "--version"]',
    ]
    if binaries.environment:
        changes.append(f"ENV LD_LIBRARY_PATH=/{INSTALL_PREFIX}/lib")
    with tempfile.NamedTemporaryFile(suffix=".tar") as file:
        try:
            with tarfile.open(fileobj=file, mode="w") as archive:
                _write_root_filesystem(archive, binaries)
                if older is not None:
                    image_path = old_bindir(older.version).strip("/").removesuffix("/bin")
                    archive.add(older.folder.parent, image_path, filter=_normalize_permissions)
                for zoneinfo in {_zoneinfo_folder(build) for build in (binaries, older) if build is not None}:
                    if zoneinfo.is_dir():
                        archive.add(zoneinfo, str(zoneinfo).lstrip("/"), filter=_filter_zoneinfo)
            file.flush()
        except OSError as error:
            raise RuntimeUnavailableError(
                f"The archive for the image {name} could not be created ({error})."
            ) from error
        with container_engine.translate_errors():
            try:
                client.api.import_image(src=file.name, repository=repository, tag=tag, changes=changes)
            except container_engine.APIError as error:
                raise RuntimeUnavailableError(
                    f"The engine refused the image {name}: {container_engine.api_error_message(error)}."
                ) from error


def _write_root_filesystem(archive: tarfile.TarFile, binaries: Binaries) -> None:
    """Add PostgreSQL, the utilities, their libraries and the user accounts to the archive."""
    tree = binaries.folder.parent
    archive.add(tree, INSTALL_PREFIX, filter=_normalize_permissions)
    programs = {
        f"usr/bin/{name}": Path(location).resolve() for name in UTILITIES if (location := shutil.which(name))
    }
    for image_path, program in programs.items():
        archive.add(program, image_path, filter=_normalize_permissions)
    objects = [*binaries.folder.iterdir(), *(tree / "lib").rglob("*.so*"), *programs.values()]
    for library in _find_shared_libraries(objects, tree, binaries):
        # A library that is bundled with a wheel wouldn't be found under its original path.
        is_system_library = library.parts[1].startswith("lib") or library.parts[1:3] in {
            ("usr", "lib"),
            ("usr", "lib64"),
        }
        image_path = str(library).lstrip("/") if is_system_library else f"{INSTALL_PREFIX}/lib/{library.name}"
        archive.add(library.resolve(), image_path, filter=_normalize_permissions)
    link = tarfile.TarInfo("bin")
    link.type = tarfile.SYMTYPE
    link.linkname = "usr/bin"
    archive.addfile(link)
    for folder, mode in (("tmp", 0o1777), ("etc", 0o755), ("run", 0o755)):
        entry = tarfile.TarInfo(folder)
        entry.type = tarfile.DIRTYPE
        entry.mode = mode
        archive.addfile(entry)
    for path, text in _GENERATED_FILES.items():
        entry = tarfile.TarInfo(path)
        entry.size = len(text)
        entry.mode = 0o755 if text.startswith("#!") else 0o644
        archive.addfile(entry, io.BytesIO(text.encode()))
    with tempfile.TemporaryDirectory() as folder:
        locales.unpack_bundled_locale(Path(folder))
        archive.add(folder, "usr/lib/locale", filter=_normalize_permissions)


def _zoneinfo_folder(binaries: Binaries) -> Path:
    """Return the time zone folder that the binaries were configured with."""
    output = ""
    with suppress(OSError):  # Debian's build has no pg_config, and uses the system's time zones
        command = [str(binaries.folder / "pg_config"), "--configure"]
        output = subprocess.run(command, capture_output=True, text=True, check=False).stdout
    match = re.search(r"--with-system-tzdata=([^']+)'", output)
    return Path(match[1] if match else "/usr/share/zoneinfo")


def _find_shared_libraries(objects: Iterable[Path], tree: Path, binaries: Binaries) -> list[Path]:
    """Return the system libraries that `objects` need, including the dynamic loader."""
    files = [str(path) for path in objects if path.is_file() and not path.is_symlink()]
    result = subprocess.run(
        ["ldd", *files],
        env={"PATH": "/usr/bin:/bin", "LC_ALL": "C", **binaries.environment},
        capture_output=True,
        text=True,
        check=False,  # it also returns 1 if one of the files is a script
    )
    libraries = {Path(match[1]) for match in map(_LDD_LINE.search, result.stdout.splitlines()) if match}
    return sorted(path for path in libraries if not path.is_relative_to(tree) and path.exists())


def _normalize_permissions(entry: tarfile.TarInfo) -> tarfile.TarInfo:
    """Make an entry root-owned and world-readable."""
    entry.uid = entry.gid = 0
    entry.uname = entry.gname = "root"
    entry.mode = (entry.mode & ~0o022) | (0o555 if entry.isdir() or entry.mode & 0o100 else 0o444)
    return entry


def _filter_zoneinfo(entry: tarfile.TarInfo) -> tarfile.TarInfo | None:
    if re.search(r"zoneinfo/(posix|right)(/|$)", entry.name):
        return None
    return _normalize_permissions(entry)


def main() -> int:
    """Build the image and print a summary line. This prepares machines for tests."""
    try:
        client = container_engine.connect()
        try:
            image = ensure_image(client)
        finally:
            client.close()
    except RuntimeUnavailableError as error:
        sys.stdout.write(f"{error}\n")
        return 1
    verb = "built" if image.newly_built else "found"
    sys.stdout.write(f"{verb} the image {image.name} with PostgreSQL {image.version}\n")
    return 0


if __name__ == "__main__":
    sys.exit(main())
