"""The files of a cluster, and what is in them.

    topology.json              the writer and the readers; every server reads it
    storage.json               the storage nodes and their log positions; every server reads it
    global.json                the progress of a global database's Regions; every server reads it
    injections/                faults that were asked for in SQL (see `controlplane/clusters/injections.py`)
    volume/nodes/              the storage nodes' copies of the log (see `storage_nodes.py`)
    volume/seed                the data directory, while there is no instance
    volume/upgraded            the data directory of the next major version, until it is the volume (see `upgrading.py`)
    volume/birth.json          what the volume was made from, and its master user until the user exists
    volume/writer.json         the writer, and the instance that is being promoted
    volume/limits.json         the limits that a reader must not fall below
    volume/fork.json           fingerprints of a clone's pages when it was made (see `volume.py`)
    volume/restarting.json     readers that are being restarted for higher limits
    volume/boot.json           the machine's boot that wrote the data directories (see `power_cut.py`)
    secrets/                   certificate, key, password file for libpq
    instances/NAME             the data directory of an instance
    instances/NAME.log         its log
    instances/NAME.d/          identity, parameters.conf, record.json

The rule of restartability: **a data directory under its final name is complete; one with `.new-` in its name
is left over from an interrupted attempt.** Such a name is used only once, because a tool that outlives its
caller goes on writing there. All other files are replaced by rename.
"""

from __future__ import annotations

import json
import os
import secrets
import shutil
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from secrets import token_hex
from typing import Any

from aurora_lab.emulator.dataplane.configuration import BUILT_IN_LIMITS, as_json
from aurora_lab.emulator.dataplane.types import InstanceSpec, Master
from aurora_lab.emulator.runtime.base import Runtime

STANDBY_SIGNAL = "standby.signal"
"""Its presence makes a server a standby. PostgreSQL removes it when a promotion is final."""

STORAGE = "storage-"
"""The name prefix of a server that stands for a secondary cluster's storage; see `global_plane.py`."""


def is_storage(name: str) -> bool:
    """Whether a server stands for a secondary cluster's storage, which readers follow like a writer."""
    return name.lower().startswith(STORAGE)


@dataclass(frozen=True, slots=True)
class Writership:
    """The writer. `successor` is set before the first step of a promotion and cleared after its last."""

    writer: str | None = None
    successor: str | None = None


@dataclass(frozen=True, slots=True)
class Birth:
    """What a volume was made from, and what its first writer still has to create."""

    template: Path
    """The data directory that it is a copy of."""
    first_log: str
    """The log file with which a copy of the template continues; empty if no reader may be made from one."""
    master: Master | None = None
    """The master user, until it exists in the database."""
    database: str | None = None
    """The first database, until it exists."""
    replication: str | None = field(default=None, repr=False)
    """The readers' password, until it is set."""


@dataclass(frozen=True, slots=True)
class Limits:
    """LIMITS as the writer has them now, and the highest that any writer ever had."""

    now: Mapping[str, int] = field(default_factory=lambda: dict(BUILT_IN_LIMITS))
    ever: Mapping[str, int] = field(default_factory=lambda: dict(BUILT_IN_LIMITS))


@dataclass(frozen=True, slots=True)
class StartedInstance:
    """An instance as it was last started or applied."""

    spec: InstanceSpec
    limits: Mapping[str, int] = field(default_factory=dict)
    """The values of LIMITS that its server was started with."""
    good: Mapping[str, str] = field(default_factory=dict)
    """Parameters that a server of this instance has started with."""


def writer_in(folder: Path) -> str | None:
    """The writer of the cluster in this folder, by its resource id."""
    writer: str | None = _read(folder / "volume" / "writer.json").get("writer")
    return writer


def data_version(folder: Path) -> str | None:
    """The PostgreSQL major version of the volume in a cluster's folder; None if there is no volume yet."""
    writer = writer_in(folder) or "none"
    volume = folder / "volume"
    for data in (
        volume / "upgraded",
        volume / "seed",
        folder / "instances" / writer,
        *folder.glob("instances/*"),
    ):
        if found := version_of(data):
            return found
    return None


def version_of(data: Path) -> str:
    """A data directory's major version; empty if PG_VERSION is missing, or torn by a power cut."""
    file = data / "PG_VERSION"
    said = file.read_text(encoding="ascii", errors="replace").strip() if file.is_file() else ""
    return said if said.isdecimal() and len(said) > 1 else ""


class Layout:
    """The paths of one cluster and the small files at them. Names are resource ids in lower case."""

    def __init__(self, runtime: Runtime, folder: Path) -> None:
        self._runtime = runtime
        self.folder = folder.resolve()
        self.volume = self.folder / "volume"
        self.seed = self.volume / "seed"
        self.upgraded = self.volume / "upgraded"
        self.instances = self.folder / "instances"
        self.secrets = self.folder / "secrets"
        self.certificate = self.secrets / "server.crt"
        self.key = self.secrets / "server.key"
        self.passfile = self.secrets / "passfile"
        self.topology = self.folder / "topology.json"
        self.injections = self.folder / "injections"
        self.boot = self.volume / "boot.json"

    def data(self, name: str) -> Path:
        return self.instances / name

    def log(self, name: str) -> Path:
        return self.instances / f"{name}.log"

    def side(self, name: str) -> Path:
        """The folder with an instance's own small files."""
        return self.instances / f"{name}.d"

    def parameters(self, name: str) -> Path:
        return self.side(name) / "parameters.conf"

    def new(self, final: Path) -> Path:
        """A name, never used before, for a data directory that is not complete yet."""
        return final.with_name(f"{final.name}.new-{secrets.token_hex(6)}")

    def rubbish(self, final: Path) -> list[Path]:
        """Leftovers of interrupted attempts at making `final`."""
        return list(final.parent.glob(f"{final.name}.new-*"))

    def all_rubbish(self) -> list[Path]:
        """Leftovers of all interrupted attempts."""
        return [*self.volume.glob("*.new-*"), *self.instances.glob("*.new-*")]

    def is_standby(self, name: str) -> bool:
        """Whether an instance's data directory has never been a writer's since it was made or rewound."""
        return (self.data(name) / STANDBY_SIGNAL).exists()

    def make(self) -> None:
        for folder in (self.folder, self.volume, self.instances, self.secrets):
            self._runtime.make_folder(folder)

    # Small files.

    def writership(self) -> Writership:
        found = _read(self.volume / "writer.json")
        return Writership(found.get("writer"), found.get("successor"))

    def set_writership(self, writership: Writership) -> None:
        text = as_json({"writer": writership.writer, "successor": writership.successor})
        self._runtime.write(self.volume / "writer.json", text, flush=True)

    def birth(self) -> Birth | None:
        found = _read(self.volume / "birth.json")
        if not found:
            return None
        master = Master(*found["master"]) if found["master"] is not None else None
        return Birth(
            Path(found["template"]), found["first_log"], master, found["database"], found["replication"]
        )

    def set_birth(self, birth: Birth) -> None:
        master = [birth.master.username, birth.master.password] if birth.master is not None else None
        text = as_json(
            {
                "template": str(birth.template),
                "first_log": birth.first_log,
                "master": master,
                "database": birth.database,
                "replication": birth.replication,
            }
        )
        self._runtime.write(self.volume / "birth.json", text, flush=True)

    def fork(self) -> dict[str, str] | None:
        """The fingerprint of a clone when it was made, for `pages.Pages`; None if the volume is no clone."""
        return _read(self.volume / "fork.json") or None

    def set_fork(self, fingerprint: Mapping[str, str]) -> None:
        self._runtime.write(self.volume / "fork.json", as_json(dict(fingerprint)), flush=True)

    def limits(self) -> Limits:
        found = _read(self.volume / "limits.json")
        return Limits(
            {**BUILT_IN_LIMITS, **found.get("now", {})}, {**BUILT_IN_LIMITS, **found.get("ever", {})}
        )

    def set_limits(self, now: Mapping[str, int]) -> None:
        """Record the limits that the writer has now.

        After a change, the log has the old and the new limits, and no reader may be made that has to replay
        both: PostgreSQL pauses a standby at limits higher than its own, even if the log lowers them later.
        """
        birth, before = self.birth(), _read(self.volume / "limits.json").get("now", now)
        if birth is not None and dict(before) != dict(now):
            self.set_birth(replace(birth, first_log=""))
        ever = {name: max(value, now[name]) for name, value in self.limits().ever.items()}
        text = as_json({"now": dict(now), "ever": ever})
        self._runtime.write(self.volume / "limits.json", text, flush=True)

    def restarting(self) -> list[str]:
        """Readers that are being restarted: one that is found stopped must be started."""
        return [str(name) for name in _read(self.volume / "restarting.json").get("readers", [])]

    def set_restarting(self, names: Sequence[str]) -> None:
        """Record the readers that are about to be restarted; an empty list when all have been."""
        text = as_json({"readers": list(names)})
        self._runtime.write(self.volume / "restarting.json", text, flush=True)

    def record(self, name: str) -> StartedInstance | None:
        found = _read(self.side(name) / "record.json")
        if not found:
            return None
        spec = InstanceSpec(
            found["identifier"], found["resource_id"], int(found["port"]), found["parameters"]
        )
        return StartedInstance(spec, found["limits"], found["good"])

    def set_record(self, record: StartedInstance) -> None:
        """Record an instance, and the identifier that its server answers."""
        spec = record.spec
        self._runtime.make_folder(self.side(spec.name))
        # Without a line break: the file is the answer of aurora_db_instance_identifier().
        self._runtime.write(self.side(spec.name) / "identity", spec.identifier)
        text = as_json(
            {
                "identifier": spec.identifier,
                "resource_id": spec.resource_id,
                "port": spec.port,
                "parameters": dict(spec.parameters),
                "limits": dict(record.limits),
                "good": dict(record.good),
            }
        )
        self._runtime.write(self.side(spec.name) / "record.json", text, flush=True)

    def names(self) -> list[str]:
        return sorted(path.parent.name[:-2] for path in self.instances.glob("*.d/record.json"))


def _read(path: Path) -> dict[str, Any]:
    """The object in a JSON file; empty where there is no file."""
    try:
        found: dict[str, Any] = json.loads(path.read_text(encoding="utf-8"))
    except FileNotFoundError:
        return {}
    return found


# Files that share their content with others: hard links, and copies where there are none.
#
# Disks of cameras and many network drives have no hard links, and others limit their number per file.


def link_tree(source: Path, target: Path) -> None:
    """Make `target`, which must not exist, a folder of hard links to the files of another."""
    for folder, _, names in os.walk(source):
        here = target / Path(folder).relative_to(source)
        here.mkdir(mode=0o700, parents=True)
        state = Path(folder).stat()
        if (mode := state.st_mode & 0o777) != 0o700:
            here.chmod(mode)
        own(here, state)
        for name in names:
            link(Path(folder) / name, here / name)


def link(source: Path, target: Path) -> None:
    """A hard link or, where the file system gives none, a copy."""
    try:
        os.link(source, target)
    except (FileNotFoundError, FileExistsError):
        raise
    except OSError:
        # The error code differs by file system. If something else is wrong, the copy fails, too.
        copy_file(source, target)


def copy_file(source: Path, target: Path) -> None:
    """Copy a file, flushed; it gets its name when it is complete."""
    state = source.stat()
    making = target.with_name(f".{target.name}.new-{token_hex(4)}")
    try:
        making.touch(mode=0o600)
        with source.open("rb") as read, making.open("wb") as written:
            shutil.copyfileobj(read, written, 1 << 20)
            written.flush()
            os.fsync(written.fileno())
        own(making, state)
        making.replace(target)
    except BaseException:
        making.unlink(missing_ok=True)
        raise


def own(path: Path, state: os.stat_result) -> None:
    """Give a file the owner in `state` if this process is root and the owner differs."""
    has = path.stat()
    if os.geteuid() == 0 and (has.st_uid, has.st_gid) != (state.st_uid, state.st_gid):
        os.chown(path, state.st_uid, state.st_gid)
