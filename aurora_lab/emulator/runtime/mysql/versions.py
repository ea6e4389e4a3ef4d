"""The versions of Aurora MySQL that a region offers, and the MySQL that runs each.

The API's name ends with Aurora's own version (FACTS 12.16). Since 8.4, that is also MySQL's. Before, 3.05
was compatible with MySQL 8.0.32, for example. conda-forge's newest MySQL 8.4 is 8.4.2, so that runs Aurora's 8.4.7.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from pathlib import Path

DEFAULT = "8.4.mysql_aurora.8.4.7"
EARLIER = "8.4.mysql_aurora.8.4.2"
"""The default of earlier releases of the lab, which AWS never had. It keeps the parameters' defaults that it had."""
SERVERS: Mapping[str, str] = {"8.0.mysql_aurora.3.05.2": "8.0.32", EARLIER: "8.4.2", DEFAULT: "8.4.2"}
"""The offered versions, the oldest first, and their servers."""
LENIENT = "lenient"
"""A file beside a volume's data: nobody has to be told that its default `sql_mode` isn't strict."""


def made_lenient(data: Path) -> bool:
    """Whether a data directory is of a release with Aurora's `sql_mode`. The same release added this table."""
    return (data / "mysql" / "rds_configuration.ibd").exists()


def major(version: str) -> str:
    """As `8.4`."""
    return ".".join(version.split(".")[:2])


def own_version(version: str) -> str:
    """Aurora's own version, as `3.05.2` or `8.4.7`, which SQL shows."""
    return version.rpartition("mysql_aurora.")[2]


def number(version: str) -> tuple[int, ...]:
    """A version in a comparable form."""
    return tuple(int(part) for part in re.findall(r"\d+", version))
