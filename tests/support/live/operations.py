"""What each operation does to each kind of database.

`tests/harness/torture/test_operations_live.py` runs every cell while a client writes.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field

OPERATIONS = {
    "password": "sign in with a password",
    "secret": "sign in with a managed password",
    "token": "sign in with an auth token",
    "proxy": "connect through a proxy",
    "failover": "fail over",
    "reboot": "reboot",
    "stop": "stop and start",
    "snapshot": "restore a snapshot",
    "point_in_time": "restore to a point in time",
    "key": "disable and enable its KMS key",
    "kill": "`kill -9` of the region",
    "drill": "`drill --cluster`",
    "delete": "delete with a final snapshot",
}
"""In the order in which the test runs them."""


@dataclass(frozen=True, slots=True)
class Refusal:
    """An operation that fails at once."""

    message: str
    """A part of the error message, or "" if there is no request to make."""
    reason: str
    is_lab_limit: bool = False
    """Whether the operation works on AWS, or is the lab's own."""


@dataclass(frozen=True, slots=True)
class DatabaseKind:
    title: str
    engine: str
    works: str
    """The operations that lose no acknowledged row, separated by spaces."""
    refused: Mapping[str, Refusal] = field(default_factory=dict)


def _lab_limit(message: str, reason: str) -> Refusal:
    return Refusal(message, reason, is_lab_limit=True)


_ALL_FOR_A_CLUSTER = (
    "password secret token proxy failover reboot stop snapshot point_in_time key kill drill delete"
)
"""Written out, so that a new operation needs a decision for these kinds, too."""
_DRILL_NEEDS_AURORA = _lab_limit("Aurora clusters", "The drill's incidents are those of Aurora clusters.")
_DRILL_NEEDS_WRITER = _lab_limit("has no writer", "The drill needs a writer.")
_PROMOTE_FIRST = _lab_limit("Promote it first", "Promote it first.")
_SECONDARY_HAS_NO_BACKUP = _lab_limit("secondary", "A secondary cluster has no backup of its own.")
_ONLY_TOKENS = "It accepts only auth tokens."

KINDS = {
    "postgresql": DatabaseKind("Aurora PostgreSQL", "aurora-postgresql", _ALL_FOR_A_CLUSTER),
    "mysql": DatabaseKind(
        "Aurora MySQL",
        "aurora-mysql",
        "password secret token failover reboot stop snapshot point_in_time key kill drill delete",
        {"proxy": _lab_limit("This local region", "Proxies speak only PostgreSQL's protocol.")},
    ),
    "serverless": DatabaseKind("Serverless v2", "aurora-postgresql", _ALL_FOR_A_CLUSTER),
    "express": DatabaseKind(
        "express configuration",
        "aurora-postgresql",
        "token failover reboot stop snapshot point_in_time kill drill delete",
        {
            "password": Refusal("token", _ONLY_TOKENS),
            "secret": Refusal("only IAM database authentication", _ONLY_TOKENS),
            "proxy": Refusal("VPC", "It is in no VPC."),
            "key": Refusal("", "AWS owns its key."),
        },
    ),
    "restored": DatabaseKind("restored cluster", "aurora-postgresql", _ALL_FOR_A_CLUSTER),
    "clone": DatabaseKind("clone", "aurora-postgresql", _ALL_FOR_A_CLUSTER),
    "secondary": DatabaseKind(
        "global secondary",
        "aurora-postgresql",
        "password token proxy reboot key kill",
        {
            "secret": Refusal("primary's password", "A member of a global database can't have one."),
            "failover": Refusal(
                "no writer", "It has no writer. Switch over or fail over the global database."
            ),
            "stop": Refusal("global cluster", "It belongs to a global database."),
            "snapshot": _SECONDARY_HAS_NO_BACKUP,
            "point_in_time": _SECONDARY_HAS_NO_BACKUP,
            "drill": _DRILL_NEEDS_WRITER,
            "delete": Refusal("global cluster", "Remove it from the global database first."),
        },
    ),
    "aurora_replica": DatabaseKind(
        "Aurora read replica",
        "aurora-postgresql",
        "password token reboot key kill",
        dict.fromkeys(
            ("secret", "proxy", "failover", "stop", "snapshot", "point_in_time", "delete"), _PROMOTE_FIRST
        )
        | {"drill": _DRILL_NEEDS_WRITER},
    ),
    "promoted_replica": DatabaseKind("promoted Aurora read replica", "aurora-postgresql", _ALL_FOR_A_CLUSTER),
    "rds": DatabaseKind(
        "Multi-AZ RDS instance",
        "postgres",
        "password secret token proxy failover reboot stop snapshot point_in_time key kill delete",
        {"drill": _DRILL_NEEDS_AURORA},
    ),
    "rds_replica": DatabaseKind(
        "RDS read replica",
        "postgres",
        "password token proxy reboot snapshot key kill",
        {
            "secret": Refusal("source's password", "A replica has its source's password."),
            "failover": Refusal("not configured for either MultiAZ", "It has no standby."),
            "stop": Refusal("read replica", "A replica can't be stopped."),
            "point_in_time": _lab_limit("backup", "It has no automated backups."),
            "drill": _DRILL_NEEDS_AURORA,
            "delete": Refusal("replica instance", "A replica has no final snapshot."),
        },
    ),
    "dsql": DatabaseKind(
        "Aurora DSQL",
        "dsql",
        "token point_in_time kill delete",
        {
            "password": Refusal("not an authentication token", _ONLY_TOKENS),
            "secret": Refusal("", _ONLY_TOKENS),
            **dict.fromkeys(("proxy", "failover", "reboot", "stop"), Refusal("", "It has no instances.")),
            "snapshot": _lab_limit("", "Its snapshots need AWS Backup."),
            "key": _lab_limit("AWS owned key", "It always has the AWS owned key."),
            "drill": _DRILL_NEEDS_AURORA,
        },
    ),
}
