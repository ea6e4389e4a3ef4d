"""Aurora PostgreSQL's data about its parameters, beyond what PostgreSQL itself knows of them: `aurora.toml`."""

from __future__ import annotations

import tomllib
from collections.abc import Mapping
from pathlib import Path
from types import MappingProxyType
from typing import Any, Final

CLUSTER: Final = frozenset({"cluster"})
BOTH: Final = frozenset({"cluster", "instance"})

_TABLES: Final[Mapping[str, Any]] = tomllib.loads(
    Path(__file__).with_name("aurora.toml").read_text(encoding="utf-8")
)


def _values(table: str, **more: str) -> Mapping[str, str]:
    return MappingProxyType({**_TABLES[table], **more})


LISTED_SERVER_LEVEL: Final = frozenset[str](_TABLES["listed_server_level"])
UNLISTED_CATEGORIES: Final = tuple[str, ...](_TABLES["unlisted_categories"])
LISTED_ALL_THE_SAME: Final = frozenset[str](_TABLES["listed_all_the_same"])
LISTED_TEXTS: Final = frozenset[str](_TABLES["listed_texts"])
UNLISTED_SESSION_LEVEL: Final = frozenset[str](_TABLES["unlisted_session_level"])
CLUSTER_ONLY: Final = frozenset[str](_TABLES["cluster_only"])
CLUSTER_ONLY_PREFIXES: Final = tuple[str, ...](_TABLES["cluster_only_prefixes"])
NOT_MODIFIABLE: Final = frozenset[str](_TABLES["not_modifiable"])
KEPT_BY_THE_LAB: Final = frozenset[str](_TABLES["kept_by_the_lab"])
CIPHERS: Final = _values("ciphers")
SYSTEM_DEFAULTS: Final = _values("system_defaults")
ENGINE_DEFAULTS: Final = _values("engine_defaults")
ALLOWED_VALUES: Final = _values("allowed_values", ssl_ciphers=",".join(CIPHERS))
LISTS: Final = frozenset[str](_TABLES["lists"])
NEVER_APPLIED: Final = frozenset[str](_TABLES["never_applied"])
OBEYED_BY_AURORA_ALONE: Final = frozenset[str](_TABLES["obeyed_by_aurora_alone"])
APPLIED_WHEN_SET: Final = frozenset[str](_TABLES["applied_when_set"])
LAB_LIMITS: Final[Mapping[str, int]] = MappingProxyType(_TABLES["lab_limits"])
