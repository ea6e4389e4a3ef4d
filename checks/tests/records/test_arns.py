"""What an identifier or an ARN names in a Region."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.state.arns import Arn, parse_arn, resolve_resource_name

REGION: Any = SimpleNamespace(name="us-west-2", account="123456789012")
OWN = "arn:aws:rds:us-west-2:123456789012:"


@pytest.mark.parametrize(
    ("text", "parts"),
    [
        (f"{OWN}cluster:Shop", Arn("aws", "rds", "us-west-2", "123456789012", "cluster", "Shop")),
        (
            f"{OWN}cluster-snapshot:rds:shop-2026",
            Arn("aws", "rds", "us-west-2", "123456789012", "cluster-snapshot", "rds:shop-2026"),
        ),
        (
            "arn:aws:dsql:us-west-2:123456789012:cluster/abc",
            Arn("aws", "dsql", "us-west-2", "123456789012", "cluster", "abc"),
        ),
        ("shop", None),
        ("rds:shop-2026-12-20", None),
        ("arn:aws:rds", None),
    ],
)
def test_the_parts_of_an_arn(text: str, parts: Arn | None) -> None:
    assert parse_arn(text) == parts


@pytest.mark.parametrize(
    ("given", "name"),
    [
        ("Shop", "shop"),
        (f"{OWN}cluster:Shop", "shop"),
        ("rds:shop-2026", "rds:shop-2026"),
        ("arn:aws:rds:eu-west-1:123456789012:cluster:shop", ""),
        ("arn:aws:rds:us-west-2:999999999999:cluster:shop", ""),
        ("arn:aws-cn:rds:us-west-2:123456789012:cluster:shop", ""),
        (f"{OWN}db:shop", ""),
        (f"{OWN}cluster-snapshot:shop", ""),
    ],
)
def test_what_it_names_here(given: str, name: str) -> None:
    assert resolve_resource_name(REGION, "cluster", given) == name


def test_a_global_databases_arn_has_no_region() -> None:
    assert (
        resolve_resource_name(REGION, "global-cluster", "arn:aws:rds::123456789012:global-cluster:world")
        == "world"
    )
    assert resolve_resource_name(REGION, "global-cluster", f"{OWN}global-cluster:world") == ""
