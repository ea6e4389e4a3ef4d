"""Shell environments and AWS profiles of a learner, for tests of the code that uses real accounts."""

import os
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.common.home import DUMMY_KEY, DUMMY_SECRET, Home, RegionInfo
from support.environment import OFFLINE

REAL_KEY = "LEARNERSKEY"
DEAD_ENDPOINT_URL = "http://127.0.0.1:9"
"""Nothing listens there, so a request to it fails visibly."""

CONFIG = f"""
[profile mine]
region = eu-west-1
endpoint_url = {DEAD_ENDPOINT_URL}
[profile role]
role_arn = arn:aws:iam::123456789012:role/learner
source_profile = mine
[profile bare]
region = eu-west-1
[profile dummy]
region = eu-west-1
"""
CREDENTIALS = f"""
[mine]
aws_access_key_id = {REAL_KEY}
aws_secret_access_key = real
[dummy]
aws_access_key_id = {DUMMY_KEY}
aws_secret_access_key = {DUMMY_SECRET}
"""


def write_profiles(folder: Path) -> str:
    """Write the files that `aws configure` leaves in ~/.aws, and return the folder's path."""
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "config").write_text(CONFIG)
    (folder / "credentials").write_text(CREDENTIALS)
    return str(folder)


def patch_plain_shell(patch: pytest.MonkeyPatch, home: Path) -> None:
    """Set HOME, and remove AWS settings and proxy variables from the environment."""
    for name in list(os.environ):
        if name.startswith("AWS_") or name.lower().endswith("_proxy") or name == "AURORA_LAB_SAVED":
            patch.delenv(name)
    for name, value in OFFLINE.items():
        patch.setenv(name, value)
    patch.setenv("HOME", str(home))
    patch.setenv("AWS_MAX_ATTEMPTS", "1")


def patch_lab_shell(patch: pytest.MonkeyPatch, home: Path) -> None:
    """Set the environment that a plain shell has after `eval "$(aurora-lab env)"`."""
    patch_plain_shell(patch, home)
    info = RegionInfo(1, 9, "127.0.0.1", 5432, "", "us-west-2", "embedded")
    for name, value in Home(home / "lab").environment(info).items():
        patch.setenv(name, value)
    patch.setenv("AWS_ENDPOINT_URL_RDS", DEAD_ENDPOINT_URL)
    patch.setenv("AWS_ENDPOINT_URL_STS", DEAD_ENDPOINT_URL)


def fake_gethostbyname(rds: Any) -> Callable[[str], str]:
    """Return a resolver that answers with a private address for each instance, as AWS's DNS does."""

    def resolve(host: str) -> str:
        name, _, rest = host.partition(".")
        if rest.startswith("cluster-"):
            members = rds.describe_db_clusters(DBClusterIdentifier=name)["DBClusters"][0]["DBClusterMembers"]
            name = next(member["DBInstanceIdentifier"] for member in members if member["IsClusterWriter"])
        return f"10.0.0.{sum(name.encode()) % 250}"

    return resolve
