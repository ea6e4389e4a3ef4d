"""Tests of AWS managed policies."""

import json

import pytest
from botocore.exceptions import ClientError
from moto.iam.models import iam_backends

from aurora_lab.emulator.controlplane.moto.managed_policies import get_attached_policy
from support.fakes.served_region import RestartableRegion

MONITORING = "arn:aws:iam::aws:policy/service-role/AmazonRDSEnhancedMonitoringRole"


@pytest.mark.extended
def test_only_the_named_policy_is_loaded_until_all_are_listed(restartable: RestartableRegion) -> None:
    iam = restartable.client("iam")
    version = iam.get_policy(PolicyArn=MONITORING)["Policy"]["DefaultVersionId"]
    assert "logs:PutLogEvents" in json.dumps(
        iam.get_policy_version(PolicyArn=MONITORING, VersionId=version), default=str
    )
    assert list(iam_backends[restartable.region.account]["aws"].managed_policies) == [MONITORING]
    policies = iam.get_paginator("list_policies").paginate(Scope="AWS", PathPrefix="/service-role/")
    arns = list(policies.search("Policies[].Arn"))
    assert arns.count(MONITORING) == 1
    assert len(arns) > 100


def test_unknown_policy_is_not_found_and_known_one_is_read_only(restartable: RestartableRegion) -> None:
    iam = restartable.client("iam")
    for arn in (
        f"{MONITORING}s",
        MONITORING.replace("service-role/", ""),
        "arn:aws:iam::aws:policy/Document",
    ):
        with pytest.raises(ClientError, match="NoSuchEntity"):
            iam.get_policy(PolicyArn=arn)
    with pytest.raises(ClientError, match="AccessDenied"):
        iam.delete_policy(PolicyArn=MONITORING)


def test_attachment_outlives_its_catalog_entry(restartable: RestartableRegion) -> None:
    arn = "arn:aws:iam::aws:policy/service-role/Withdrawn"
    assert get_attached_policy(iam_backends[restartable.region.account]["aws"], arn).arn == arn
