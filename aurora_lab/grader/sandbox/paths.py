"""Which of this machine's files a sandbox shows: system programs, Python and this package, but not the course."""

import sys
import sysconfig
from collections.abc import Collection, Iterable, Iterator
from functools import cache
from pathlib import Path

import aurora_lab
from aurora_lab.course.places import find_places
from aurora_lab.emulator.client import launchers
lazy from aurora_lab.course.kernel.kernel_connection import find_psql_folder

SYSTEM_PATH = "/usr/local/bin:/usr/bin:/bin"
SYSTEM_FOLDERS = ("/usr", "/bin", "/sbin", "/lib", "/lib32", "/lib64", "/libx32")
ETC_FILES = (
    *(
        "passwd",
        "group",
        "nsswitch.conf",
        "hosts",
        "localtime",
        "ssl/certs",
        "ssl/openssl.cnf",
        "alternatives",
    ),
    *("ld.so.cache", "ld.so.conf", "ld.so.conf.d", "mime.types", "services", "protocols", "os-release"),
)
"""The entries of /etc that a kernel needs."""
LAB_AWS_CLI = Path(sysconfig.get_path("scripts")) / "aws"
PACKAGE = Path(aurora_lab.__file__).parent


def visible_paths(*further: Path) -> list[Path]:
    """Return the real paths that a kernel may read, and the symbolic links on the way to them.

    uv reaches its Python through a linked folder, and a home may be a link, too.
    """
    paths = _with_links([*_needed_paths(), *further])
    hidden = hidden_folders()
    return [path for path in paths if not _is_shown(path, paths, hidden)]


def hidden_folders() -> list[Path]:
    """Return the private folders that lie inside a visible one, as a checkout in /usr/src does."""
    course = PACKAGE / "_course"
    private = [course / "checks", course / "solutions", PACKAGE.parent, Path.home()]
    private += {find_places().root} - {course}
    # `python -m` in a clone imports the clone, although its environment may have the solutions installed.
    private.append(Path(sysconfig.get_path("purelib"), "aurora_lab/_course/solutions"))
    needed = _with_links(_needed_paths())
    folders = {folder.resolve() for folder in private if folder.is_dir()}.difference(needed)
    return sorted(folder for folder in folders if _is_shown(folder, needed, folders))


def links_to(paths: Iterable[Path]) -> list[Path]:
    """Return the symbolic links on the way to these paths."""
    return [link for path in paths for link in _follow(path)]


def find_system_aws_cli() -> str | None:
    """Return the system's version 2 of the AWS CLI, if a kernel can see it."""
    program = launchers.find_aws_cli({"PATH": SYSTEM_PATH})
    return (
        program if program and _is_shown(Path(program).resolve(), visible_paths(), hidden_folders()) else None
    )


def _needed_paths() -> list[Path]:
    paths = [*map(Path, SYSTEM_FOLDERS), *(Path("/etc", name) for name in ETC_FILES)]
    paths += [
        *map(Path, (sys.base_prefix, sys.prefix, sysconfig.get_path("purelib"), sys.executable)),
        PACKAGE,
    ]
    return [*paths, *_postgres_paths()]


@cache  # Finding them starts a process.
def _postgres_paths() -> tuple[Path, ...]:
    return (folder, folder.resolve().parent) if (folder := find_psql_folder()) else ()


def _with_links(paths: Iterable[Path]) -> list[Path]:
    existing = [path for path in paths if path.exists()]
    return list(dict.fromkeys([*(path.resolve() for path in existing), *links_to(existing)]))


def _follow(path: Path) -> Iterator[Path]:
    current = Path("/")
    for part in path.absolute().parts[1:]:
        if (current / part).is_symlink():
            yield current / part
            yield from _follow(current / (current / part).readlink())
        current = (current / part).resolve()


def _is_shown(path: Path, visible: Collection[Path], hidden: Collection[Path]) -> bool:
    """Return whether the nearest of these folders above `path` is a visible one."""
    return next(
        (folder in visible for folder in path.parents if folder in visible or folder in hidden), False
    )
