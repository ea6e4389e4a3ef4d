"""The engines of this region. A further one has a folder in `cluster/`, its answers in a file here, and a line."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from aurora_lab.emulator.controlplane.engines.engine import Engine
from aurora_lab.emulator.controlplane.engines.mysql import AuroraMySql
from aurora_lab.emulator.controlplane.engines.postgresql import AuroraPostgreSql, PostgreSql

ENGINES: Final[Mapping[str, Engine]] = {
    engine.name: engine
    for engine in (
        AuroraPostgreSql(),  # the first one: programs that take the API's first version get PostgreSQL
        PostgreSql(),
        AuroraMySql(),
    )
}
"""By AWS's name."""
AURORA: Final = tuple(name for name, engine in ENGINES.items() if engine.of_aurora)
"""The engines that clusters can have."""


def engine_of(item: str | Mapping[str, Any]) -> Engine:
    """The engine of a stored document, or Aurora's engine with this version: the engines' numbers differ."""
    if isinstance(item, str):
        return next(engine for engine in ENGINES.values() if engine.has(item))
    return ENGINES[item["Engine"]]


def engines_with(version: str) -> list[Engine]:
    """The engines that have this version: Aurora's first."""
    return [engine for engine in ENGINES.values() if engine.has(version)]


def engine_of_family(name: str) -> Engine:
    """The engine of a parameter group family, as `aurora-mysql8.4`."""
    return ENGINES[name.rstrip("0123456789.")]
