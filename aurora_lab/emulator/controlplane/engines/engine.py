"""What the region asks an engine. `known.py` lists them, and finds the one of a stored document."""

from __future__ import annotations

import re
from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from pathlib import Path
from pkgutil import resolve_name
from typing import TYPE_CHECKING, Any, ClassVar

from aurora_lab.emulator.controlplane.api.errors import invalid_parameter_combination, invalid_parameter_value
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError

if TYPE_CHECKING:
    from aurora_lab.emulator.controlplane.engines.versions import Catalogue, Engines
    from aurora_lab.emulator.dataplane.plane import ClusterPlane
    from aurora_lab.emulator.dataplane.wal_archive import BackupArchive
    from aurora_lab.emulator.runtime.base import Runtime

Lifecycle = tuple[str, str, str | None]
"""Release, end of standard support, and end of Extended Support, if AWS has said when."""


class Engine(ABC):
    """One database engine. It has no state; `Engines` has the versions that are on this machine."""

    # Names and words.

    name: ClassVar[str]
    """As `aurora-mysql`."""
    product: ClassVar[str]
    """Its name in a sentence."""
    title: ClassVar[str]
    """The API's `DBEngineDescription`."""
    client: ClassVar[str]
    """The program, and the lab's command, that connects to it by hand."""
    license: ClassVar[str]
    character_set: ClassVar[tuple[str, str]]
    """The default one, and its description."""
    lifecycles: ClassVar[Mapping[str, Lifecycle]]
    """By major version."""
    of_aurora: ClassVar[bool] = True
    """Whether its instances are in clusters."""

    # Databases and connections.

    port: ClassVar[int | None] = None
    """The port of a new cluster; None for the region's own."""
    greets: ClassVar[bool] = False
    """Whether a server speaks first, so that a client can't say in time which endpoint it wants."""
    first_database: ClassVar[str]
    """The database of a cluster that was made without one."""
    longest_database: ClassVar[int] = 63
    reserved_users: ClassVar[frozenset[str]]
    reserved_databases: ClassVar[frozenset[str]]
    reserved_prefixes: ClassVar[tuple[str, ...]] = ()
    """How no user's name may begin."""
    options_only: ClassVar[bool] = False
    """Whether a server only gets the parameters that users have set, which a table of the lab's describes."""

    # What it doesn't do.

    never: ClassVar[Mapping[str, str]] = {}
    """What AWS doesn't have for this engine: its words, by the request's parameter."""
    lacks: ClassVar[Mapping[str, str]] = {}
    """What AWS has and this region lacks: the reason, by the request's parameter or by what is asked for."""

    # Logs and sessions.

    log_types: ClassVar[tuple[str, ...]]
    """API `CreateDBCluster.EnableCloudwatchLogsExports`."""
    log_entry: ClassVar[re.Pattern[bytes]]
    """Matches the beginning of an entry, with its time as the first group."""
    log_stream: ClassVar[str] = "{}"
    """The name of an instance's stream in CloudWatch Logs."""
    active_sessions: ClassVar[str]
    """The query for a sample of Performance Insights: event, type of event, statement, user, host, database,
    application, type of session.
    """
    waits: ClassVar[Mapping[tuple[str, str], tuple[str, str]]] = {}
    """AWS's names for events that a server here reports under others."""

    # Versions.

    @abstractmethod
    def has(self, version: str) -> bool:
        """Whether a version is one of this engine's."""

    @abstractmethod
    def major(self, version: str) -> str:
        """As `17` or `8.4`."""

    @abstractmethod
    def versions(self, engines: Engines) -> Sequence[str]:
        """The versions that instances can have, the oldest first."""

    @abstractmethod
    def latest(self, engines: Engines, version: str | None) -> str | None:
        """The offered version for a major one, or the default for None."""

    def installed(self, engines: Engines, version: str | None) -> str:
        """The full version for a request. Raises InvalidParameterCombination if the region can't run it."""
        found = self.latest(engines, version) or version
        if found is None or found not in (offered := self.versions(engines)):
            raise invalid_parameter_combination(
                f"Cannot find version {version} for {self.name}. This local region has {', '.join(offered)}."
            )
        try:
            return self._install(engines, found)
        except RuntimeUnavailableError as error:
            raise invalid_parameter_combination(str(error)) from error

    @abstractmethod
    def _install(self, engines: Engines, version: str) -> str:
        """Install an offered version, unless its first server does; returns the one that runs its data."""

    @abstractmethod
    def present(self, engines: Engines, version: str) -> str:
        """The minor version that data of a version have now: an update of the lab may bring a later one."""

    @abstractmethod
    def catalogue(self, engines: Engines, version: str) -> Catalogue:
        """A version and its parameters."""

    @abstractmethod
    def describe(self, version: str) -> str:
        """The API's `DBEngineVersionDescription`."""

    @abstractmethod
    def capacity(self, version: str) -> dict[str, Any]:
        """The range of ACUs that a version has."""

    def check_capacity(self, version: str, scaling: Mapping[str, float]) -> None:  # noqa: B027 - needn't be stricter
        """Check a range that AWS has for some version. Raises InvalidParameterValue."""

    # Servers.

    plane_kind: ClassVar[str]
    """The class of its data plane, as `module:class`: most programs need no servers, or not of this engine."""
    archive_kind: ClassVar[str] = "aurora_lab.emulator.dataplane.wal_archive:BackupArchive"
    """The class of its backups."""
    upgrade_kind: ClassVar[str] = "aurora_lab.emulator.controlplane.clusters.steps:Upgrade"
    """The class that upgrades its volumes."""
    data_api_kind: ClassVar[str] = "aurora_lab.emulator.controlplane.data_api.postgresql:PostgreSqlSession"
    """The class of the Data API's connections to its servers."""

    @abstractmethod
    def template(self, engines: Engines, version: str, folder: Path) -> Any:
        """The template for the volume in `folder`, with the runtime for its servers."""

    def plane(
        self, engines: Engines, version: str, folder: Path, backup: Path, secrets: tuple[Path, Path, str]
    ) -> ClusterPlane:
        """The servers of a cluster or an instance. `secrets`: certificate, key, and the administrator's password."""
        template, kind = self.template(engines, version, folder), resolve_name(self.plane_kind)
        made: ClusterPlane = kind(template.runtime, folder, template, *secrets, backup)
        return made

    def archive(self, runtime: Runtime, folder: Path) -> BackupArchive:
        """The backup of a deleted cluster."""
        made: BackupArchive = resolve_name(self.archive_kind)(runtime, folder)
        return made

    def crashed_on_request(self, folder: Path) -> bool:  # noqa: ARG002 - PostgreSQL restarts by itself then
        """Whether a query has ended the writer of the cluster in this folder, after which AWS doesn't fail over."""
        return False

    def log(self, folder: Path, server: str) -> Path:
        """The log of a server, by its resource id, in its cluster's folder."""
        return folder / "instances" / f"{server}.log"

    @abstractmethod
    def log_files(self, log: Path) -> Mapping[str, Path] | None:
        """The log files of the server with this log, by their names in RDS; None if RDS divides it into hours."""

    @abstractmethod
    def exports(self, log: Path) -> Mapping[str, Path]:
        """The log files that there are for CloudWatch Logs, by their type."""

    # What all engines check alike.

    def check(self, asked: Mapping[str, Any]) -> None:
        """Check a request for a cluster or an instance. Raises InvalidParameterCombination."""
        for name, words in self.never.items():
            if asked.get(name):
                raise invalid_parameter_combination(words)
        for name in self.lacks:
            if asked.get(name):
                self.require(name)

    def require(self, feature: str, what: str = "") -> None:
        """Check that the region has something for this engine; `what` names it in the message, as at its beginning.

        Raises InvalidParameterCombination.
        """
        if reason := self.lacks.get(feature):
            raise invalid_parameter_combination(
                f"{what or feature} is not offered by this local region for {self.name}: {reason}."
            )

    def check_log_types(self, version: str, names: Sequence[str]) -> None:
        """Check the types of logs to export. Raises InvalidParameterCombination."""
        if unknown := [name for name in names if name not in self.log_types]:
            listed = ", ".join(f"'{name}'" for name in unknown)
            raise invalid_parameter_combination(
                f"You cannot use the log types {listed} with engine version {self.name} {version}. "
                "For supported log types, see the documentation."
            )

    def check_username(self, name: str) -> None:
        """Raises InvalidParameterValue. The API model has 1–16 characters; the guide allows 1–63 (FACTS 1.27)."""
        if not re.fullmatch(r"[A-Za-z][A-Za-z0-9_]{0,15}", name):
            raise invalid_parameter_value(
                f"Invalid master user name {name}: 1 to 16 letters, digits and underscores, a letter first."
            )
        if name.lower() in self.reserved_users or name.lower().startswith(self.reserved_prefixes):
            raise invalid_parameter_value(
                f"MasterUsername {name} cannot be used as it is a reserved word used by the engine"
            )

    def check_database(self, name: str) -> None:
        """Raises InvalidParameterValue."""
        if len(name) > self.longest_database or not re.fullmatch(r"[A-Za-z][A-Za-z0-9_]*", name):
            raise invalid_parameter_value(
                "DatabaseName must begin with a letter and contain only alphanumeric characters, at most "
                f"{self.longest_database}: {name}"
            )
        if name.lower() in self.reserved_databases:
            raise invalid_parameter_value(f"Database name {name} cannot be used. It is a reserved word.")
