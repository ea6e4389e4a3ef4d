"""The layout of a cluster's folder, and its state files.

    topology.json              the writer and the readers; every server reads it
    storage.json               the storage nodes and their LSNs; every server reads it
    global.json                the progress of a global database's Regions; every server reads it
    router                     the address that the servers resolve endpoints to (see `runtime/shims/resolver.c`)
    injections/                faults that were requested in SQL (see `controlplane/clusters/injections.py`)
    volume/nodes/              the storage nodes' copies of the WAL (see `storage_nodes.py`)
    volume/seed                the data directory, while there is no instance
    volume/upgraded            the next major version's data directory, until it is the volume (see `upgrading.py`)
    volume/birth.json          the bootstrap record: the volume's template, and the master user to create
    volume/writer.json         the writer, and the instance that is being promoted
    volume/limits.json         the writer's LIMIT_PARAMETERS ("limits"); a reader's must not be lower
    volume/fork.json           fingerprints of a clone's pages at its creation (see `volume_size.py`)
    volume/restarting.json     readers that are being restarted for higher limits
    volume/boot.json           the boot id at which the data directories were written (see `power_cut.py`)
    secrets/                   certificate, key, password file for libpq
    instances/NAME             the data directory of an instance
    instances/NAME.log         its server log
    instances/NAME.d/          identity, parameters.conf, record.json

Restartability rests on one rule: **a data directory under its final name is complete; one with `.new-` in its
name is left over from an interrupted attempt.** A temporary name is used only once, because an orphaned tool
may still write there. All other files are replaced by rename.
"""

import json
import secrets
from collections.abc import Mapping, Sequence
from dataclasses import asdict, astuple, dataclass, field, replace
from pathlib import Path
from typing import Any

from aurora_lab.emulator.dataplane.configuration import DEFAULT_LIMITS, format_json, max_limits
from aurora_lab.emulator.dataplane.types import InstanceSpec, MasterUser
from aurora_lab.emulator.runtime.base import Runtime

STANDBY_SIGNAL = "standby.signal"
"""This file makes a server a standby. PostgreSQL removes it when a promotion is final."""

STORAGE_SERVER_PREFIX = "storage-"
"""The name prefix of a secondary cluster's storage server; see `global_plane.py`."""
UPGRADE_LOGS_DIR = "upgrade_logs"
"""The folder for the logs of upgrades, inside an instance's state folder."""


def is_storage_server(name: str) -> bool:
    """Return whether a server represents a secondary cluster's storage, which its readers stream from."""
    return name.lower().startswith(STORAGE_SERVER_PREFIX)


@dataclass(frozen=True, slots=True)
class WriterState:
    """The writer's name, and the name of the instance that is being promoted to replace it, if any.

    `successor` is set before a promotion's first step, and cleared after its last.
    """

    writer: str | None = None
    successor: str | None = None


@dataclass(frozen=True, slots=True)
class BootstrapRecord:
    """The template of a volume, and the objects that its first writer still has to create."""

    template: Path
    """The data directory that the volume was copied from."""
    first_segment: str
    """The WAL segment in which a copy of the template resumes. Empty if no reader may be copied from the template."""
    master: MasterUser | None = None
    """The master user to create. None once it exists in the database."""
    database: str | None = None
    """The initial database to create. None once it exists."""
    replication_password: str | None = field(default=None, repr=False)
    """The replication password to set. None once it is set in the database."""


@dataclass(frozen=True, slots=True)
class WriterLimits:
    """The current writer's LIMIT_PARAMETERS, and the highest values that any writer has had."""

    current: Mapping[str, int]
    highest: Mapping[str, int]


@dataclass(frozen=True, slots=True)
class InstanceRecord:
    """The stored state of an instance, as of its last start or change of parameters."""

    spec: InstanceSpec
    limits: Mapping[str, int] = field(default_factory=dict)
    """The values of LIMIT_PARAMETERS that its server was started with."""
    last_good_parameters: Mapping[str, str] = field(default_factory=dict)
    """The parameters of its last successful start."""


def read_writer_id(folder: Path) -> str | None:
    """Return the resource id of the writer of the cluster in `folder`."""
    writer: str | None = read_json(folder / "volume" / "writer.json").get("writer")
    return writer


def volume_major_version(folder: Path) -> str | None:
    """Return the PostgreSQL major version of the volume in a cluster's folder, or None if there is none."""
    writer = read_writer_id(folder) or "none"
    volume = folder / "volume"
    for data in (
        volume / "upgraded",
        volume / "seed",
        folder / "instances" / writer,
        *folder.glob("instances/*"),
    ):
        if version := read_pg_version(data):
            return version
    return None


def read_pg_version(data: Path) -> str:
    """Return a data directory's major version; empty if PG_VERSION is missing, or torn by a power cut."""
    file = data / "PG_VERSION"
    version = file.read_text(encoding="ascii", errors="replace").strip() if file.is_file() else ""
    return version if version.isdecimal() and len(version) > 1 else ""


class ClusterLayout:
    """The paths and state files of one cluster. Instance names are resource ids in lower case."""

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
        self.boot_file = self.volume / "boot.json"

    def data_dir(self, name: str) -> Path:
        return self.instances / name

    def server_log(self, name: str) -> Path:
        return self.instances / f"{name}.log"

    def state_dir(self, name: str) -> Path:
        """Return the folder with an instance's state files."""
        return self.instances / f"{name}.d"

    def parameters_file(self, name: str) -> Path:
        return self.state_dir(name) / "parameters.conf"

    def temp_path(self, final: Path) -> Path:
        """Return a unique path for a data directory that is not complete yet."""
        return final.with_name(f"{final.name}.new-{secrets.token_hex(6)}")

    def stale_files(self, final: Path) -> list[Path]:
        """Return the leftovers of interrupted attempts to create `final`."""
        return list(final.parent.glob(f"{final.name}.new-*"))

    def all_stale_files(self) -> list[Path]:
        """Return the leftovers of all interrupted attempts."""
        return [*self.volume.glob("*.new-*"), *self.instances.glob("*.new-*")]

    def is_standby(self, name: str) -> bool:
        """Return whether a data directory hasn't been promoted since it was copied or rewound."""
        return (self.data_dir(name) / STANDBY_SIGNAL).exists()

    def create_folders(self) -> None:
        for folder in (self.folder, self.volume, self.instances, self.secrets):
            self._runtime.make_folder(folder)

    # State files.

    def writer_state(self) -> WriterState:
        stored = read_json(self.volume / "writer.json")
        return WriterState(stored.get("writer"), stored.get("successor"))

    def set_writer_state(self, state: WriterState) -> None:
        self._write_json(self.volume / "writer.json", asdict(state))

    def bootstrap_record(self) -> BootstrapRecord | None:
        stored = read_json(self.volume / "birth.json")
        if not stored:
            return None
        master = MasterUser(*stored["master"]) if stored["master"] is not None else None
        return BootstrapRecord(
            Path(stored["template"]), stored["first_log"], master, stored["database"], stored["replication"]
        )

    def set_bootstrap_record(self, bootstrap: BootstrapRecord) -> None:
        master = astuple(bootstrap.master) if bootstrap.master is not None else None
        self._write_json(
            self.volume / "birth.json",
            {
                "template": str(bootstrap.template),
                "first_log": bootstrap.first_segment,
                "master": master,
                "database": bootstrap.database,
                "replication": bootstrap.replication_password,
            },
        )

    def clone_fingerprint(self) -> dict[str, str] | None:
        """Return the page fingerprints from when the volume was cloned, or None if it isn't a clone."""
        return read_json(self.volume / "fork.json") or None

    def set_clone_fingerprint(self, fingerprint: Mapping[str, str]) -> None:
        self._write_json(self.volume / "fork.json", dict(fingerprint))

    def writer_limits(self) -> WriterLimits:
        stored = read_json(self.volume / "limits.json")
        return WriterLimits(
            {**DEFAULT_LIMITS, **stored.get("now", {})}, {**DEFAULT_LIMITS, **stored.get("ever", {})}
        )

    def record_writer_limits(self, writer: str) -> None:
        """Record the limits that the writer has started with, because readers need at least the same values."""
        record = self.instance_record(writer)
        if record is not None and record.limits:
            self.set_writer_limits(record.limits)

    def set_writer_limits(self, current: Mapping[str, int]) -> None:
        """Record the writer's current limits.

        After a change, readers are no longer copied from the template, because they would replay both the old and the
        new limits. PostgreSQL pauses a standby at limits above its own, even if later WAL lowers them.
        """
        bootstrap = self.bootstrap_record()
        previous = read_json(self.volume / "limits.json").get("now", current)
        if bootstrap is not None and dict(previous) != dict(current):
            self.set_bootstrap_record(replace(bootstrap, first_segment=""))
        highest = max_limits(self.writer_limits().highest, current)
        self._write_json(self.volume / "limits.json", {"now": dict(current), "ever": highest})

    def restarting_readers(self) -> list[str]:
        """Return the readers that are being restarted. Any of them that is stopped must be started again."""
        return [str(name) for name in read_json(self.volume / "restarting.json").get("readers", [])]

    def set_restarting_readers(self, names: Sequence[str]) -> None:
        """Record the readers that are about to be restarted. Pass an empty list when all are done."""
        self._write_json(self.volume / "restarting.json", {"readers": list(names)})

    def instance_record(self, name: str) -> InstanceRecord | None:
        stored = read_json(self.state_dir(name) / "record.json")
        if not stored:
            return None
        spec = InstanceSpec(
            stored["identifier"], stored["resource_id"], int(stored["port"]), stored["parameters"]
        )
        return InstanceRecord(spec, stored["limits"], stored["good"])

    def set_instance_record(self, record: InstanceRecord) -> None:
        """Store an instance's record, and the identifier that its server reports."""
        spec = record.spec
        self._runtime.make_folder(self.state_dir(spec.name))
        # No line break, because aurora_db_instance_identifier() returns the file's content.
        self._runtime.write(self.state_dir(spec.name) / "identity", spec.identifier)
        self._write_json(
            self.state_dir(spec.name) / "record.json",
            {
                "identifier": spec.identifier,
                "resource_id": spec.resource_id,
                "port": spec.port,
                "parameters": dict(spec.parameters),
                "limits": dict(record.limits),
                "good": dict(record.last_good_parameters),
            },
        )

    def instance_names(self) -> list[str]:
        return sorted(path.parent.name[:-2] for path in self.instances.glob("*.d/record.json"))

    def _write_json(self, path: Path, value: object) -> None:
        self._runtime.write(path, format_json(value), flush=True)


def read_json(path: Path) -> dict[str, Any]:
    """Return the object in a JSON file, or an empty one if the file is missing."""
    try:
        stored: dict[str, Any] = json.loads(path.read_text(encoding="utf-8"))
    except FileNotFoundError:
        return {}
    return stored
