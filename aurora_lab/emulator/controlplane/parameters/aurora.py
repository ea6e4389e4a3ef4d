"""Loads `aurora.toml`, which describes how Aurora PostgreSQL's parameters differ from PostgreSQL's."""

import tomllib
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

CLUSTER_LEVEL: Final = frozenset({"cluster"})
BOTH_LEVELS: Final = frozenset({"cluster", "instance"})

_TABLES: Final[Mapping[str, Any]] = tomllib.loads(
    Path(__file__).with_name("aurora.toml").read_text(encoding="utf-8")
)


def _names(table: str) -> frozenset[str]:
    return frozenset(_TABLES[table])


LISTED_SERVER_LEVEL: Final = _names("listed_server_level")
UNLISTED_CATEGORIES: Final = tuple[str, ...](_TABLES["unlisted_categories"])
LISTED_DESPITE_CATEGORY: Final = _names("listed_all_the_same")
LISTED_STRINGS: Final = _names("listed_texts")
UNLISTED_SESSION_LEVEL: Final = _names("unlisted_session_level")
CLUSTER_ONLY: Final = _names("cluster_only")
CLUSTER_ONLY_PREFIXES: Final = tuple[str, ...](_TABLES["cluster_only_prefixes"])
NOT_MODIFIABLE: Final = _names("not_modifiable")
RESERVED_BY_LAB: Final = _names("kept_by_the_lab")
LIST_PARAMETERS: Final = _names("lists")
HOST_DEPENDENT: Final = _names("host_dependent")
APPLIED_VALUES: Final[Mapping[str, str]] = _TABLES["applied_values"]
EFFECTIVE_ONLY_ON_AURORA: Final = _names("obeyed_by_aurora_alone")
APPLIED_WHEN_SET: Final = _names("applied_when_set")
LAB_MAXIMUMS: Final[Mapping[str, int]] = frozendict(_TABLES["lab_limits"])


def _read_only_table(table: str, **extra: str) -> Mapping[str, str]:
    return frozendict({**_TABLES[table], **extra})


CIPHERS: Final = _read_only_table("ciphers")
SYSTEM_DEFAULTS: Final = _read_only_table("system_defaults")
ENGINE_DEFAULTS: Final = _read_only_table("engine_defaults")
ALLOWED_VALUES: Final = _read_only_table("allowed_values", ssl_ciphers=",".join(CIPHERS))
