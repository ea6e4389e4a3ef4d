"""The versions of PostgreSQL that a Region's servers run: the default one, and others side by side with it."""

from __future__ import annotations

import logging
import threading
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from time import monotonic
from typing import Any

from aurora_lab.emulator.dataplane.template import PostgreSqlTemplate
from aurora_lab.emulator.runtime.base import Runtime, RuntimeUnavailableError
from aurora_lab.emulator.runtime.versions import offered_versions

RETRY_SECONDS = 60.0
"""The time after which the lab tries again to get a version that was unavailable."""

log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True, eq=False)
class Catalogue:
    """A version of an engine and, if it is PostgreSQL's, the parameters."""

    engine_version: str
    """As `17.10`."""
    settings: list[dict[str, Any]]
    """The rows of `pg_settings`; empty for MySQL, whose parameters are in a table of the lab's."""

    @property
    def major(self) -> str:
        """As `17`."""
        return self.engine_version.split(".", maxsplit=1)[0]


class Version:
    """One version: the runtime for its servers, and the templates for their volumes."""

    def __init__(self, runtime: Runtime, template: PostgreSqlTemplate) -> None:
        self.runtime = runtime
        self.template = template

    @property
    def version(self) -> str:
        """As `17.10`."""
        return self.runtime.version()

    @cached_property
    def catalogue(self) -> Catalogue:
        """The version and its parameters. If there is no template yet, it is made now."""
        return Catalogue(self.version, self.template.settings())


class Engines:
    """The versions that a lab has. Safe to share between threads."""

    def __init__(self, runtime: Runtime, template: PostgreSqlTemplate) -> None:
        """`runtime` and `template` are those of the version that new clusters get by default."""
        self.default = Version(runtime, template)
        self._others: dict[str, Version] = {}
        self._not_before: dict[str, float] = {}
        self._lock = threading.Lock()

    def versions(self) -> Sequence[str]:
        """The versions of PostgreSQL that clusters can have, the oldest first."""
        return offered_versions(self.default.version)

    def latest(self, major: str) -> str | None:
        """PostgreSQL's version for a cluster that asks only for a major one; None if there is none."""
        if major == self.default.catalogue.major:
            return self.default.version
        return next((each for each in reversed(self.versions()) if each.split(".")[0] == major), None)

    def of(self, version: str) -> Version:
        """The engine that runs servers of a version: of the same one, or of a later minor version.

        If it is not on this machine, it is installed now. Raises RuntimeUnavailableError.
        """
        if version == self.default.version:
            return self.default
        if (found := self._others.get(version)) is not None:
            return found  # Without the lock: another thread may hold it while it installs a version.
        with self._lock:
            if version not in self._others:
                runtime = self.default.runtime.for_version(version)
                self._others[version] = Version(
                    runtime, PostgreSqlTemplate(runtime, self.default.template.folder)
                )
            return self._others[version]

    def of_or_default(self, version: str) -> Version:
        """Like `of`; if that fails, the default engine, whose servers then say what is missing.

        The version is tried again after a while, not each time: without a network, that takes seconds.
        """
        if monotonic() < self._not_before.get(version, 0.0):
            return self.default
        try:
            return self.of(version)
        except RuntimeUnavailableError as error:
            log.warning("PostgreSQL %s cannot be run now: %s", version, error)
            self._not_before[version] = monotonic() + RETRY_SECONDS
            return self.default
