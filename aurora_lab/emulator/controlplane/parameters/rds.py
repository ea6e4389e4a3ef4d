"""Loads `rds.toml`, which describes how the parameters of RDS for PostgreSQL differ from Aurora's.

An RDS instance has no cluster, so its DB parameter group has all parameters. It writes to its own disk, so it also
has the checkpoint and WAL parameters that Aurora's storage makes unnecessary.
"""

import tomllib
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

_TABLES: Final[Mapping[str, Any]] = tomllib.loads(
    Path(__file__).with_name("rds.toml").read_text(encoding="utf-8")
)

ALSO_LISTED: Final = frozenset[str](_TABLES["also_listed"])
AURORA_ONLY: Final = frozenset[str](_TABLES["auroras_own"])
NOT_MODIFIABLE: Final = frozenset[str](_TABLES["not_modifiable"])
MODIFIABLE: Final = frozenset[str](_TABLES["modifiable"])
WITHOUT_DEFAULT: Final = frozenset[str](_TABLES["without_default"])
APPLIED_WHEN_SET: Final = frozenset[str](_TABLES["applied_when_set"])
SYSTEM_DEFAULTS: Final[Mapping[str, str]] = frozendict(_TABLES["system_defaults"])
ALLOWED_VALUES: Final[Mapping[str, str]] = frozendict(_TABLES["allowed_values"])


def has_aws_parameter(name: str) -> bool:
    """Return whether one of the parameters that AWS adds to PostgreSQL also exists on RDS."""
    return name not in AURORA_ONLY and not name.startswith("apg_")
