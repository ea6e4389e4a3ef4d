"""A region's home folder: the paths of its files, and the information that clients need to find the region."""

import errno
import hashlib
import hmac
import json
import os
import sys
from contextlib import suppress
from dataclasses import asdict, dataclass
from pathlib import Path

import platformdirs

from aurora_lab.common.atomic_write import write_atomically
from aurora_lab.common.home_layout import LOCK_FILE, STATE_FILE, find_conflicts, inspect_home

DEFAULT_REGION = "us-west-2"
"""Not us-east-1: in that Region, an AWS CLI that isn't the lab's own (see `aws_cli.py`) may send requests to real
AWS.
"""

ACCOUNT = "123456789012"
DUMMY_KEY = "AURORALABDUMMYKEY"
DUMMY_SECRET = "aurora-lab-dummy-secret"

TOKEN_HEADER = "X-Aurora-Lab-Token"
"""The HTTP header that carries the region's token in lab API calls that change something."""

APP_ID_VARIABLE = "AWS_SDK_UA_APP_ID"
"""The AWS CLI, Terraform and all SDKs send its value in their user agent."""
LESSON_APP_ID_PREFIX = "aurora-lab-lesson-"
"""This prefix and a lesson's number form the application id that marks the lesson's requests."""

PUBLIC_ENTRIES = ("data", "certificates", "aws-config")
"""Entries that stay accessible to other users. Server files have their own owner and mode; the rest has no secrets."""

SHARED_MEMORY_DIR = Path("/dev/shm")
"""Linux's memory-backed file system. It may not exist."""


@dataclass(frozen=True, slots=True)
class RegionInfo:
    """The connection details that a running region publishes in `region.json`."""

    pid: int
    http_port: int
    """The port of the AWS API, and of the lab API under `/_lab/`."""
    address: str
    """The loopback address on which the endpoint router listens."""
    port: int
    """The router's port: 5432 if that was free."""
    token: str
    """Required by calls under `/_lab/` that change something."""
    region: str
    runtime: str
    fault_key: str = ""
    """Authorizes only injecting faults and setting the global lag. Graded notebooks get it instead of the token."""

    @property
    def url(self) -> str:
        """The endpoint URL for AWS clients."""
        return f"http://127.0.0.1:{self.http_port}"


def derive_fault_key(token: str) -> str:
    """Return the key that authorizes fault injection, derived from the region's token."""
    return hmac.new(token.encode(), b"fault", hashlib.sha256).hexdigest()


def derive_undo_key(token: str) -> str:
    """Return the key that also authorizes savepoints. A solved notebook gets it as its `fault_key` under `--prove`."""
    return hmac.new(token.encode(), b"undo", hashlib.sha256).hexdigest()


def default_home() -> Path:
    """Return `$AURORA_LAB_HOME`, or else the user's data folder.

    When root runs the lab, the database servers run as another user, so return a folder that this user can reach.
    """
    if configured := os.environ.get("AURORA_LAB_HOME"):
        return Path(configured).expanduser().absolute()
    if sys.platform != "win32" and os.geteuid() == 0:
        return Path("/var/lib/aurora-lab/home")
    return Path(platformdirs.user_data_dir("aurora-lab"))


class Home:
    """The folder that holds all files of one region, including those of the lab's additional Regions."""

    def __init__(self, folder: Path, data: Path | None = None) -> None:
        """For an additional Region, `data` overrides the folder for server files."""
        self.folder = folder
        self.region = ""
        """The Region that this home's clients call, such as `eu-west-1`; empty for the lab's first Region."""
        self._data = data

    @property
    def regions_folder(self) -> Path:
        """The folder that contains the home of each additional Region, by name."""
        return self.folder / "regions"

    @property
    def regions_data_folder(self) -> Path:
        """The folder for the server files of the additional Regions."""
        return self.data / "regions"

    def region_home(self, name: str) -> Home:
        return Home(self.regions_folder / name, self.regions_data_folder / name)

    @property
    def state(self) -> Path:
        """The SQLite state file."""
        return self.folder / STATE_FILE

    @property
    def objects_folder(self) -> Path:
        """The folder with the content of the objects in users' S3 buckets."""
        return self.folder / "region.objects"

    @property
    def info_file(self) -> Path:
        """The file that is written when the region is ready, and removed when it stops."""
        return self.folder / "region.json"

    @property
    def lock_file(self) -> Path:
        """Locked by the region's process while it runs."""
        return self.folder / LOCK_FILE

    @property
    def history(self) -> Path:
        """The SQLite file with connections, metrics and other observations."""
        return self.folder / "region.history"

    @property
    def runtime_file(self) -> Path:
        """Names the runtime that was chosen for the region."""
        return self.folder / "region.runtime"

    @property
    def log(self) -> Path:
        return self.folder / "region.log"

    @property
    def certificates(self) -> Path:
        return self.folder / "certificates"

    @property
    def ca_file(self) -> Path:
        """The CA bundle for clients: what AWS calls the global bundle."""
        return self.certificates / "global-bundle.pem"

    @property
    def programs_folder(self) -> Path:
        """The folder that is first on the PATH of lab shells; see `client/launchers.py`."""
        return self.folder / "programs"

    @property
    def guests_file(self) -> Path:
        """The file that lists the users, other than the owner, who may use the region; see `api/access_control.py`."""
        return self.folder / "guests"

    def ensure_private(self) -> None:
        """Create the folder if necessary, and deny other users of this machine access to it.

        If the folder also holds unrelated files, restrict only the region's files. Raises OSError, also if the region
        would overwrite one of the user's.
        """
        # Under root, servers run as another user, who must be able to traverse the folder but not list it.
        max_mode = 0o711 if sys.platform != "win32" and os.geteuid() == 0 else 0o700
        self.folder.mkdir(mode=max_mode, parents=True, exist_ok=True)
        if conflicts := find_conflicts(self.folder):
            raise FileExistsError(errno.EEXIST, f"the lab would overwrite {conflicts[0]}", str(conflicts[0]))
        if not self.lock_file.exists():  # It marks the folder as a home.
            self.lock_file.touch(mode=0o600)
        inventory = inspect_home(self.folder)
        for entry in (*inventory.own, *inventory.folders):
            if entry.parent == self.folder and entry.name not in PUBLIC_ENTRIES and not entry.is_symlink():
                _restrict_mode(entry, 0o700)
        _restrict_mode(self.guests_file, 0o700)
        if all(
            entry.parent != self.folder or entry.name in (self.guests_file.name, "lost+found")
            for entry in inventory.others
        ):
            _restrict_mode(self.folder, max_mode)
        shared = self.data_locations[1].parent
        if self.data.parent == shared:
            # Any user can create folders in the memory-backed file system. So another user may have created this
            # folder first, and would then be able to alter the files in it.
            shared.mkdir(mode=0o755, exist_ok=True)
            if shared.lstat().st_uid != os.geteuid():
                raise PermissionError(errno.EPERM, "it belongs to another user", str(shared))

    @property
    def data(self) -> Path:
        """The folder for server files.

        It is inside the home, unless the servers' user can't reach that, or `AURORA_LAB_MEMORY=1` selects the
        memory-backed disk (fast, but lost when the machine restarts).
        """
        if self._data is not None:
            return self._data
        in_home, in_memory, system_wide = self.data_locations
        if os.environ.get("AURORA_LAB_MEMORY") == "1" and SHARED_MEMORY_DIR.is_dir():
            return in_memory
        if sys.platform == "win32" or os.geteuid() != 0:
            return in_home
        # Existing files outside the home stay there, even if the home becomes reachable later.
        return (
            system_wide
            if not _is_reachable_by_others(self.folder)
            or (_contains_clusters(system_wide) and not _contains_clusters(in_home))
            else in_home
        )

    @property
    def data_locations(self) -> tuple[Path, Path, Path]:
        """The possible folders for server files: in the home, in memory, and in a system-wide folder.

        The last is for a lab that root runs, whose servers run as another user and may be unable to reach the home.
        """
        name = hashlib.sha256(str(self.folder.absolute()).encode()).hexdigest()[:12]
        memory = SHARED_MEMORY_DIR / f"aurora-lab-{getattr(os, 'getuid', int)()}" / name
        return self.folder / "data", memory, Path("/var/lib/aurora-lab/data") / name

    def misplaced_data_message(self) -> str:
        """Return advice for the user if the clusters' files aren't in `data`, and "" otherwise."""
        _, memory, _ = self.data_locations
        location = next(
            (
                candidate
                for candidate in self.data_locations
                if candidate != self.data and _contains_clusters(candidate)
            ),
            None,
        )
        if self._data is not None or location is None or _contains_clusters(self.data):
            return ""
        prefix = f"The files of this region's clusters are in {location}"
        if location == memory:
            return f"{prefix}, on the memory-backed disk. Start the region with AURORA_LAB_MEMORY=1."
        if self.data == memory:
            return f"{prefix}, not on the memory-backed disk. Start the region without AURORA_LAB_MEMORY."
        ancestors = (self.folder, *self.folder.parents)
        inaccessible = " ".join(
            str(path) for path in ancestors if path.exists() and not _is_traversable_by_others(path)
        )
        return (
            f"{prefix}, but the servers don't run as root and cannot enter {inaccessible}. Grant access with "
            f"`chmod o+x {inaccessible}`, or move the home to a folder that every user can access, and pass it "
            "with --home."
        )

    def info(self) -> RegionInfo | None:
        """Return the contents of `region.json`, or None. The caller must check whether the region is still running."""
        try:
            return RegionInfo(**json.loads(self.info_file.read_text()))
        except FileNotFoundError, ValueError, TypeError:
            return None

    def write_info(self, info: RegionInfo) -> None:
        """Write `region.json`, readable only by this user because it holds the token."""
        write_atomically(self.info_file, json.dumps(asdict(info)), mode=0o600)

    def environment(self, info: RegionInfo) -> dict[str, str]:
        """Return the environment variables that point AWS clients and libpq at the region instead of AWS.

        They always include dummy keys, so that a learner's command can't reach a real account by mistake.
        """
        empty_config = str(self.folder / "aws-config")
        return {
            "AURORA_LAB_HOME": str(self.folder),
            "AWS_ENDPOINT_URL": info.url,
            "AWS_ACCESS_KEY_ID": DUMMY_KEY,
            "AWS_SECRET_ACCESS_KEY": DUMMY_SECRET,
            "AWS_REGION": info.region,
            "AWS_DEFAULT_REGION": info.region,
            "AWS_CONFIG_FILE": empty_config,
            "AWS_SHARED_CREDENTIALS_FILE": empty_config,
            "AWS_EC2_METADATA_DISABLED": "true",
            # AWS CLI version 2 would wait for a key press, which a notebook can't provide.
            "AWS_PAGER": "",
            "AWS_CLI_AUTO_PROMPT": "off",
            "PGHOSTADDR": info.address,
            "PGPORT": str(info.port),
            "PGSSLMODE": "verify-full",
            "PGSSLROOTCERT": str(self.ca_file),
        }

    @property
    def bucket(self) -> Path:
        """The folder that emulates Aurora's internal S3 storage for backups and snapshots.

        It is on the servers' disk, so that a snapshot can consist of hard links and take no extra space.
        """
        return self.data / "s3"


def _restrict_mode(path: Path, max_mode: int) -> None:
    """Clear the permission bits outside `max_mode`, if we own the path and the file system has permissions."""
    with suppress(OSError):
        mode = path.stat().st_mode & 0o7777
        if mode & ~max_mode:
            path.chmod(mode & max_mode)


def _is_reachable_by_others(folder: Path) -> bool:
    """Return whether other users can traverse every existing folder on the path."""
    return all(_is_traversable_by_others(path) for path in (folder, *folder.parents) if path.exists())


def _is_traversable_by_others(folder: Path) -> bool:
    return bool(folder.stat().st_mode & 0o001)


def _contains_clusters(data: Path) -> bool:
    try:
        return any((data / "clusters").iterdir())
    except OSError:
        return False
