"""The registry of engines. docs/contributing/architecture.md lists what a new one needs."""

from collections.abc import Mapping
from typing import Any, Final

from aurora_lab.emulator.controlplane.engines.engine import Engine
from aurora_lab.emulator.controlplane.engines.mysql import AuroraMySql
from aurora_lab.emulator.controlplane.engines.postgresql import AuroraPostgreSql, RdsPostgreSql

ENGINES: Final[Mapping[str, Engine]] = {
    engine.name: engine
    for engine in (
        AuroraPostgreSql(),  # Keep this first, so that programs that pick the API's first version get PostgreSQL.
        RdsPostgreSql(),
        AuroraMySql(),
    )
}
"""The engines by AWS's name."""
AURORA_ENGINE_NAMES: Final = tuple(name for name, engine in ENGINES.items() if engine.is_aurora)


def get_engine(document_or_version: str | Mapping[str, Any]) -> Engine:
    """Return the engine of a document, or the Aurora engine that has the given version.

    A version alone is enough, because the version numbers of Aurora PostgreSQL and Aurora MySQL don't overlap.
    """
    if isinstance(document_or_version, str):
        return next(engine for engine in ENGINES.values() if engine.owns_version(document_or_version))
    return ENGINES[document_or_version["Engine"]]


def engines_with_version(version: str) -> list[Engine]:
    """Return the engines that have this version, Aurora first."""
    return [engine for engine in ENGINES.values() if engine.owns_version(version)]


def get_engine_by_family(family: str) -> Engine:
    """Return the engine of a parameter group family, such as `aurora-mysql8.4`."""
    return ENGINES[family.rstrip("0123456789.")]
