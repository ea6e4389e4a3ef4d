"""Tests of parsing ARNs, and of resolving an identifier or ARN to a resource name."""

from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.state.arns import Arn, parse_arn, resolve_resource_name

REGION: Any = SimpleNamespace(name="us-west-2", account="123456789012")
LOCAL_PREFIX = "arn:aws:rds:us-west-2:123456789012:"


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (f"{LOCAL_PREFIX}cluster:Shop", Arn("aws", "rds", "us-west-2", "123456789012", "cluster", "Shop")),
        (
            f"{LOCAL_PREFIX}cluster-snapshot:rds:shop-2026",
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
def test_parse_arn_returns_fields_or_none_for_non_arn(text: str, expected: Arn | None) -> None:
    assert parse_arn(text) == expected


@pytest.mark.parametrize(
    ("identifier", "name"),
    [
        ("Shop", "shop"),
        (f"{LOCAL_PREFIX}cluster:Shop", "shop"),
        ("rds:shop-2026", "rds:shop-2026"),
        ("arn:aws:rds:eu-west-1:123456789012:cluster:shop", ""),
        ("arn:aws:rds:us-west-2:999999999999:cluster:shop", ""),
        ("arn:aws-cn:rds:us-west-2:123456789012:cluster:shop", ""),
        (f"{LOCAL_PREFIX}db:shop", ""),
        (f"{LOCAL_PREFIX}cluster-snapshot:shop", ""),
    ],
)
def test_identifier_or_local_arn_resolves_to_name_and_foreign_arn_to_empty(
    identifier: str, name: str
) -> None:
    assert resolve_resource_name(REGION, "cluster", identifier) == name


def test_global_cluster_arn_resolves_only_without_region() -> None:
    assert (
        resolve_resource_name(REGION, "global-cluster", "arn:aws:rds::123456789012:global-cluster:world")
        == "world"
    )
    assert resolve_resource_name(REGION, "global-cluster", f"{LOCAL_PREFIX}global-cluster:world") == ""
