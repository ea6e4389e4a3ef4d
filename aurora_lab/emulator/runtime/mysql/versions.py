"""The Aurora MySQL versions that a region offers, and the MySQL version that runs each.

An engine version in the API ends with Aurora's version number (FACTS 12.16). Since 8.4, that is also MySQL's number.
Before that they differed, and 3.05 was compatible with MySQL 8.0.32, for example. Aurora 8.4.7 runs on MySQL 8.4.2,
the newest 8.4 on conda-forge.
"""

import re
from collections.abc import Mapping

DEFAULT_VERSION = "8.4.mysql_aurora.8.4.7"
VERSION_3 = "8.0.mysql_aurora.3.05.2"
STRICT_VERSION = "8.4.mysql_aurora.8.4.2"
"""A version that only the lab has. It has MySQL's own parameter defaults, such as a strict `sql_mode`."""
MYSQL_VERSIONS: Mapping[str, str] = {
    VERSION_3: "8.0.32",
    STRICT_VERSION: "8.4.2",
    DEFAULT_VERSION: "8.4.2",
}
"""Maps each offered engine version, oldest first, to its MySQL version."""


def major_version(version: str) -> str:
    """Return the major version, such as `8.4`."""
    return ".".join(version.split(".")[:2])


def substitute_version(version: str) -> str | None:
    """Return the offered version that runs an older Aurora MySQL 3. AWS has no 8.4 before the offered one."""
    is_version_3 = re.fullmatch(r"8\.0\.mysql_aurora\.3\.0[1-9]\.[0-9]", version)
    return VERSION_3 if is_version_3 and version < VERSION_3 else None


def server_version(version: str) -> str:
    """Return the MySQL version that runs an engine version."""
    return MYSQL_VERSIONS.get(substitute_version(version) or version, aurora_version_number(version))


def aurora_version_number(version: str) -> str:
    """Return Aurora's version number as SQL shows it, such as `3.05.2` or `8.4.7`."""
    return version.rpartition("mysql_aurora.")[2]


def parse_version(version: str) -> tuple[int, ...]:
    """Return a comparable tuple."""
    return tuple(int(part) for part in re.findall(r"\d+", version))
