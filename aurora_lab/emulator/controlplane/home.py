"""The home folder of a region: where its files are, and how a client finds the region that runs on it."""

from __future__ import annotations

import errno
import hashlib
import hmac
import json
import os
import re
import sys
from contextlib import suppress
from dataclasses import asdict, dataclass
from pathlib import Path

import platformdirs

DEFAULT_REGION = "us-west-2"
"""Not us-east-1: an AWS CLI that is not the lab's own (see `aws_cli.py`) may call real AWS there."""

ACCOUNT = "123456789012"
DUMMY_KEY = "AURORALABDUMMYKEY"
DUMMY_SECRET = "aurora-lab-dummy-secret"

TOKEN_HEADER = "X-Aurora-Lab-Token"
"""Carries the region's token in calls to the lab interface that change something."""

PRIVATE = re.compile(
    r"region\..+|regions|guests|programs|progress\.txt|course|jupyter|cli\.log|update\.lock|notices\.txt"
)
"""The home's entries that are closed to other users of the machine."""
SHOWN = re.compile(r"data|certificates|aws-config|lost\+found")
"""The home's other entries: servers' files, with their own owner and mode, and files without secrets."""


MEMORY = Path("/dev/shm")
"""Linux's memory-backed disk, where there is one."""


@dataclass(frozen=True, slots=True)
class RegionInfo:
    """What the running region publishes in `region.json`, for clients."""

    pid: int
    http_port: int
    """The port of the AWS API, and of the lab's own interface under `/_lab/`."""
    address: str
    """The loopback address on which the endpoint router listens."""
    port: int
    """The router's port: 5432 if that was free."""
    token: str
    """Needed by calls under `/_lab/` that change something."""
    region: str
    runtime: str
    fault_key: str = ""
    """Allows its holder to cause faults and to set the global lag, and nothing else: graded notebooks have it
    instead of the token."""

    @property
    def url(self) -> str:
        """The endpoint URL for AWS clients."""
        return f"http://127.0.0.1:{self.http_port}"


def fault_key(token: str) -> str:
    """A region's key for causing faults, derived from its token."""
    return hmac.new(token.encode(), b"fault", hashlib.sha256).hexdigest()


def default_home() -> Path:
    """`$AURORA_LAB_HOME`, or the user's data folder (root: a folder that the servers' user can reach)."""
    if given := os.environ.get("AURORA_LAB_HOME"):
        return Path(given).expanduser().absolute()
    if sys.platform != "win32" and os.geteuid() == 0:
        return Path("/var/lib/aurora-lab/home")
    return Path(platformdirs.user_data_dir("aurora-lab"))


class Home:
    """The folder that holds all files of one region, and of the lab's further Regions."""

    def __init__(self, folder: Path, data: Path | None = None) -> None:
        """`data`: the folder for the servers' files of a further Region; see the property `data`."""
        self.folder = folder
        self.region = ""
        """The Region that this home's clients call, such as `eu-west-1`; empty for the lab's first Region."""
        self._data = data

    @property
    def regions(self) -> Path:
        """The folder with a home for each further Region, by its name."""
        return self.folder / "regions"

    @property
    def regions_data(self) -> Path:
        """The folder for the servers' files of the further Regions."""
        return self.data / "regions"

    def of_region(self, name: str) -> Home:
        return Home(self.regions / name, self.regions_data / name)

    @property
    def state(self) -> Path:
        return self.folder / "region.sqlite3"

    @property
    def info_file(self) -> Path:
        """This file is written when the region is ready, and removed when it stops."""
        return self.folder / "region.json"

    @property
    def lock_file(self) -> Path:
        """Locked by the region's process while it runs."""
        return self.folder / "region.lock"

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
    def programs(self) -> Path:
        """The folder that is first on the PATH of lab shells; see `client/launchers.py`."""
        return self.folder / "programs"

    @property
    def guests_file(self) -> Path:
        """The file that lists the users whom the region answers besides its owner; see `api/access_control.py`."""
        return self.folder / "guests"

    def close_to_others(self) -> None:
        """Make the folder, or close it if it was open: other users of this machine can't look inside.

        If other people's files are in it, only the region's own are closed. Raises OSError.
        """
        # Root's servers run as another user, who may pass through to their files, but not list the folder.
        most = 0o711 if sys.platform != "win32" and os.geteuid() == 0 else 0o700
        self.folder.mkdir(mode=most, parents=True, exist_ok=True)
        entries = [entry for entry in self.folder.iterdir() if not entry.is_symlink()]
        for entry in entries:
            if PRIVATE.fullmatch(entry.name):
                _close(entry, 0o700)
        if all(PRIVATE.fullmatch(entry.name) or SHOWN.fullmatch(entry.name) for entry in entries):
            _close(self.folder, most)
        shared = self._places[1].parent
        if self.data.parent == shared:
            # Every user may make folders there, also one of this name, whose contents they could change.
            shared.mkdir(mode=0o755, exist_ok=True)
            if shared.lstat().st_uid != os.geteuid():
                raise PermissionError(errno.EPERM, "it belongs to another user", str(shared))

    @property
    def data(self) -> Path:
        """The folder for the servers' files.

        In the home, unless the servers' user cannot reach that, or the learner asked for memory-backed disk
        with `AURORA_LAB_MEMORY=1` (fast; gone when the machine restarts).
        """
        if self._data is not None:
            return self._data
        own, memory, apart = self._places
        if os.environ.get("AURORA_LAB_MEMORY") == "1" and MEMORY.is_dir():
            return memory
        if sys.platform == "win32" or os.geteuid() != 0:
            return own
        # Files that are elsewhere already stay there, even if the home can be reached later on.
        return apart if not _reachable_by_others(self.folder) or (_used(apart) and not _used(own)) else own

    @property
    def _places(self) -> tuple[Path, Path, Path]:
        """Where the servers' files may be: in the home, in memory, or where root's servers can go."""
        name = hashlib.sha256(str(self.folder.absolute()).encode()).hexdigest()[:12]
        memory = MEMORY / f"aurora-lab-{getattr(os, 'getuid', int)()}" / name
        return self.folder / "data", memory, Path("/var/lib/aurora-lab/data") / name

    def data_elsewhere(self) -> str:
        """What to do if the clusters' files are not where the servers look for them; else empty."""
        _, memory, _ = self._places
        found = next((place for place in self._places if place != self.data and _used(place)), None)
        if self._data is not None or found is None or _used(self.data):
            return ""
        said = f"The files of this region's clusters lie in {found}"
        if found == memory:
            return f"{said}, on memory-backed disk. Start it with AURORA_LAB_MEMORY=1."
        if self.data == memory:
            return f"{said}, and not on memory-backed disk. Start it without AURORA_LAB_MEMORY."
        above = (self.folder, *self.folder.parents)
        closed = " ".join(str(path) for path in above if path.exists() and not _open_to_others(path))
        return (
            f"{said}, and servers, which do not run as root, cannot enter {closed}. Let them in with "
            f"`chmod o+x {closed}`, or move the home to a folder that every user may enter, and name it with --home."
        )

    def info(self) -> RegionInfo | None:
        """What the region last published, or None. The caller has to find out whether it still runs."""
        try:
            return RegionInfo(**json.loads(self.info_file.read_text()))
        except (FileNotFoundError, ValueError, TypeError):
            return None

    def write_info(self, info: RegionInfo) -> None:
        """Publish `info`, readable by this user only (it holds the token)."""
        temporary = self.info_file.with_suffix(".new")
        temporary.touch(mode=0o600)
        temporary.write_text(json.dumps(asdict(info)))
        temporary.replace(self.info_file)

    def environment(self, info: RegionInfo) -> dict[str, str]:
        """The variables that point AWS clients and libpq to the region instead of AWS.

        They always carry dummy keys, so that no command of a learner can reach a real account by mistake.
        """
        empty = str(self.folder / "aws-config")
        return {
            "AURORA_LAB_HOME": str(self.folder),
            "AWS_ENDPOINT_URL": info.url,
            "AWS_ACCESS_KEY_ID": DUMMY_KEY,
            "AWS_SECRET_ACCESS_KEY": DUMMY_SECRET,
            "AWS_REGION": info.region,
            "AWS_DEFAULT_REGION": info.region,
            "AWS_CONFIG_FILE": empty,
            "AWS_SHARED_CREDENTIALS_FILE": empty,
            "AWS_EC2_METADATA_DISABLED": "true",
            # Version 2 of the AWS CLI would wait for a key: a notebook has none.
            "AWS_PAGER": "",
            "AWS_CLI_AUTO_PROMPT": "off",
            "PGHOSTADDR": info.address,
            "PGPORT": str(info.port),
            "PGSSLMODE": "verify-full",
            "PGSSLROOTCERT": str(self.ca_file),
        }

    @property
    def bucket(self) -> Path:
        """The folder for Aurora's own data in S3, outside the account's buckets: backups, snapshots.

        It is on the servers' disk, so that a snapshot consists of links and takes no space of its own.
        """
        return self.data / "s3"


def _close(path: Path, most: int) -> None:
    """Limit a file's or folder's permissions to `most`, if it is ours and the file system has any."""
    with suppress(OSError):
        mode = path.stat().st_mode & 0o7777
        if mode & ~most:
            path.chmod(mode & most)


def _reachable_by_others(folder: Path) -> bool:
    """Whether another user can reach `folder` (as far as it exists)."""
    return all(_open_to_others(path) for path in (folder, *folder.parents) if path.exists())


def _open_to_others(folder: Path) -> bool:
    return bool(folder.stat().st_mode & 0o001)


def _used(data: Path) -> bool:
    """Whether a folder for servers' files has clusters in it."""
    try:
        return any((data / "clusters").iterdir())
    except OSError:
        return False
