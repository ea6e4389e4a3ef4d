"""How the parameters of RDS for PostgreSQL differ from Aurora's: `rds.toml`.

An RDS DB instance has no cluster, so its DB parameter group has all parameters. It also writes to its own
disk, so it has the parameters for checkpoints and log that Aurora's storage makes useless.
"""

from __future__ import annotations

import tomllib
from collections.abc import Mapping
from pathlib import Path
from types import MappingProxyType
from typing import Any, Final

_TABLES: Final[Mapping[str, Any]] = tomllib.loads(
    Path(__file__).with_name("rds.toml").read_text(encoding="utf-8")
)

ALSO_LISTED: Final = frozenset[str](_TABLES["also_listed"])
AURORAS_OWN: Final = frozenset[str](_TABLES["auroras_own"])
NOT_MODIFIABLE: Final = frozenset[str](_TABLES["not_modifiable"])
MODIFIABLE: Final = frozenset[str](_TABLES["modifiable"])
WITHOUT_DEFAULT: Final = frozenset[str](_TABLES["without_default"])
APPLIED_WHEN_SET: Final = frozenset[str](_TABLES["applied_when_set"])
SYSTEM_DEFAULTS: Final[Mapping[str, str]] = MappingProxyType(_TABLES["system_defaults"])
ALLOWED_VALUES: Final[Mapping[str, str]] = MappingProxyType(_TABLES["allowed_values"])


def has(name: str) -> bool:
    """Whether RDS has a parameter that is AWS's own."""
    return name not in AURORAS_OWN and not name.startswith("apg_")
