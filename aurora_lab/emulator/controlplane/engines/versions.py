"""The PostgreSQL versions that a Region can run: the default one, and others that are installed on demand."""

import logging
import threading
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from time import monotonic

from aurora_lab.common.type_aliases import Document
from aurora_lab.emulator.dataplane.template import PostgreSqlTemplate
from aurora_lab.emulator.runtime.base import Runtime, RuntimeUnavailableError
from aurora_lab.emulator.runtime.embedded import EmbeddedRuntime
from aurora_lab.emulator.runtime.versions import find_system_binaries, offered_versions

INSTALL_RETRY_SECONDS = 60.0
"""How long to wait before trying again to install an unavailable version."""

log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True, eq=False)
class ParameterCatalogue:
    """An engine version and, for PostgreSQL, the definitions of its parameters."""

    engine_version: str
    """The full version, such as `17.10`."""
    settings: list[Document]
    """The rows of `pg_settings`. Empty for MySQL, whose parameters are described by a table in the lab."""

    @property
    def major(self) -> str:
        """The major version, such as `17`."""
        return self.engine_version.split(".", maxsplit=1)[0]


class InstalledVersion:
    """One installed PostgreSQL version: the runtime for its servers, and the template for their volumes."""

    def __init__(self, runtime: Runtime, template: PostgreSqlTemplate) -> None:
        self.runtime = runtime
        self.template = template

    @property
    def version(self) -> str:
        """The full version, such as `17.10`."""
        return self.runtime.version()

    @cached_property
    def catalogue(self) -> ParameterCatalogue:
        """The parameter catalogue. The first access creates the template if it doesn't exist."""
        return ParameterCatalogue(self.version, self.template.settings())


class VersionManager:
    """Finds and installs PostgreSQL versions. Thread-safe."""

    def __init__(self, runtime: Runtime, template: PostgreSqlTemplate) -> None:
        """Set up the default version for new clusters from its `runtime` and `template`."""
        self.default = InstalledVersion(runtime, template)
        self._installed: dict[str, InstalledVersion] = {}
        self._substitutes: dict[str, str] = {}
        self._retry_at: dict[str, float] = {}
        self._lock = threading.Lock()

    def offered_versions(self) -> Sequence[str]:
        """Return the PostgreSQL versions that clusters can have, oldest first."""
        return offered_versions(self.default.version)

    def latest_minor_version(self, major: str) -> str | None:
        """Return the version for a cluster that requests only a major version, or None if none is offered."""
        if major == self.default.catalogue.major:
            return self.default.version
        return next(
            (version for version in reversed(self.offered_versions()) if version.split(".")[0] == major), None
        )

    def set_substitute(self, version: str, substitute: str) -> None:
        """Run `version` on the binaries of `substitute` from now on, unless it is already in use with others."""
        if version not in self._installed:
            self._substitutes[version] = substitute

    def get_or_install(self, version: str) -> InstalledVersion:
        """Return the installation that runs `version`. Its binaries may be of a later minor version.

        Install it if necessary. Raise RuntimeUnavailableError if that fails.
        """
        version = self._substitutes.get(version, version)
        if version == self.default.version:
            return self.default
        if (installed := self._installed.get(version)) is not None:
            return installed  # Skip the lock, which another thread may hold while it installs a version.
        with self._lock:
            if version not in self._installed:
                runtime, folder = self.default.runtime.for_version(version), self.default.template.folder
                # If the system's PostgreSQL has written this home's data, they may need its ICU, or its lz4.
                if (
                    isinstance(runtime, EmbeddedRuntime)
                    and PostgreSqlTemplate(runtime, folder).has_lost_icu()
                    and (system := find_system_binaries(version))
                ):
                    runtime = EmbeddedRuntime(system[0])
                self._installed[version] = InstalledVersion(runtime, PostgreSqlTemplate(runtime, folder))
            return self._installed[version]

    def get_or_default(self, version: str) -> InstalledVersion:
        """Like `get_or_install`, but fall back to the default version, whose servers then report what is missing.

        A failed installation is retried only after a delay, because each attempt takes seconds without a network.
        """
        if monotonic() < self._retry_at.get(version, 0.0):
            return self.default
        try:
            return self.get_or_install(version)
        except RuntimeUnavailableError as error:
            log.warning("PostgreSQL %s is currently unavailable: %s", version, error)
            self._retry_at[version] = monotonic() + INSTALL_RETRY_SECONDS
            return self.default
