"""Gives each learner on one server a Unix user, and their home to that user. All of it runs as root."""

import hashlib
import pwd
import shutil
import subprocess
import threading
from collections import defaultdict
from contextlib import suppress
from pathlib import Path

from aurora_lab.common.home import Home
from aurora_lab.common.learner_folders import HOME_FOLDER_NAME

ACCOUNT_PREFIX = "aurora-learner-"
_USERADD_LOCK = threading.Lock()
"""`useradd` sleeps for a second whenever another one holds its lock."""


def ensure_account(home: Path) -> pwd.struct_passwd:
    """Return the user who owns `home`, and create either if it is missing. Raises OSError.

    The learner must have no processes. A home that has another owner is taken over.
    """
    name = ACCOUNT_PREFIX + hashlib.sha256(bytes(home)).hexdigest()[:12]
    with _USERADD_LOCK:
        try:
            account = pwd.getpwnam(name)
        except KeyError:
            options = ("--system", "--user-group", "--shell=/usr/sbin/nologin")
            run_tool("/usr/sbin/useradd", *options, f"--home-dir={home}".replace(":", "_"), name)
            account = pwd.getpwnam(name)
    if home.is_symlink():
        raise OSError(f"{home} is a symbolic link. Your teacher has to put the folder itself there.")
    home.mkdir(parents=True, exist_ok=True)
    if home.stat().st_uid != account.pw_uid:
        staging = home.with_name(f".{name}")
        _fetch_roots_clusters(Home(home / HOME_FOLDER_NAME), staging)
        _copy_shared_files(home, staging)
        home.chmod(0o700)
        # It follows no link, and changes a folder after its content. So if it is killed, all of this runs again.
        run_tool("chown", "-RP", f"{name}:", home)
    return account


def run_tool(*command: str | Path) -> str:
    """Return a program's output. Raise OSError with its message if it fails."""
    result = subprocess.run(command, capture_output=True, text=True, errors="replace", check=False)
    if result.returncode:
        raise OSError(result.stderr.strip())
    return result.stdout.strip()


def _fetch_roots_clusters(region: Home, staging: Path) -> None:
    """A region that root has run keeps its servers' files outside its home."""
    inside, _, outside = region.data_locations
    if outside.exists() and not region.folder.is_symlink():
        with suppress(OSError):
            inside.rmdir()
        if not inside.exists(follow_symlinks=False):
            _replace_with_copy(inside, outside, staging)
            shutil.rmtree(outside)


def _copy_shared_files(home: Path, staging: Path) -> None:
    """Whoever owned a file with a hard link outside the home could change the teacher's original, or a classmate's."""
    names = defaultdict(list)
    for parent, _, files in home.walk():
        for path in map(parent.joinpath, files):
            info = path.lstat()
            names[info.st_ino, info.st_nlink].append(path)
    for (_, link_count), paths in names.items():
        for path in paths if len(paths) < link_count else ():
            _replace_with_copy(path, path, staging)


def _replace_with_copy(target: Path, source: Path, staging: Path) -> None:
    run_tool("rm", "-rf", staging)
    run_tool("cp", "-a", source, staging)
    staging.rename(target)
