"""An AWS account in this process: RDS in several Regions as far as a removal sees it, with faults on order."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator
from functools import partial
from types import SimpleNamespace
from typing import Any

import boto3
from botocore.exceptions import ClientError

from aurora_lab.course.real_aws.api import RealAws
from aurora_lab.course.real_aws.resource_kinds import CLUSTER, INSTANCE, RESOURCE_KINDS, ResourceKind

ACCOUNT = "123456789012"
ADA, BOB = (f"arn:aws:iam::{ACCOUNT}:user/{name}" for name in ("ada", "bob"))
HOME, AWAY, OFF = "us-east-1", "eu-west-1", "me-south-1"
"""The account's own Region, another one, and one that is not enabled."""
VPC = "vpc-0default"


def refusal(
    code: str, operation: str = "DescribeDBClusters", status: int = 400, message: str = "No."
) -> ClientError:
    """What a client raises for AWS's answer."""
    answer: Any = {
        "Error": {"Code": code, "Message": message},
        "ResponseMetadata": {"HTTPStatusCode": status},
    }
    return ClientError(answer, operation)


def tags(person: str = "", lesson: str = "05") -> list[dict[str, str]]:
    """The tags of a lesson; without a person, as an earlier release wrote them."""
    found = {"made-by": "aurora-lab", "lesson": lesson} | ({"learner": person} if person else {})
    return [{"Key": key, "Value": value} for key, value in found.items()]


class FakeRds:
    """RDS in one Region. What is deleted is gone at once; a cluster goes after its instances."""

    def __init__(self, region: str) -> None:
        self.region = region
        self.things: dict[ResourceKind, list[dict[str, Any]]] = defaultdict(list)
        self.faults: dict[str, list[Exception]] = defaultdict(list)
        """What the next calls of an operation raise, one each."""
        self.denied: set[str] = set()
        """Operations that the caller may not do."""
        self.calls: list[str] = []
        self.default_group_vpc = ""
        """The VPC of the DB subnet group `default`, if that exists."""
        self.meta = SimpleNamespace(events=SimpleNamespace(register=lambda *_: None))

    def add(self, kind: ResourceKind, name: str, tag_list: list[dict[str, str]], **more: Any) -> None:
        arn = f"arn:aws:rds:{self.region}:{ACCOUNT}:{kind.title.replace(' ', '-')}:{name}"
        self.things[kind].append({kind.id_field: name, kind.arn_field: arn, "TagList": tag_list, **more})

    def cluster(self, name: str, person: str = "", lesson: str = "05") -> None:
        mine = tags(person, lesson)
        member = {"DBInstanceIdentifier": f"{name}-1", "IsClusterWriter": True}
        self.add(CLUSTER, name, mine, Status="available", DBClusterMembers=[member])
        size = {"DBInstanceClass": "db.t4g.medium", "Engine": "aurora-postgresql"}
        status = {"DBInstanceStatus": "available", "DBClusterIdentifier": name}
        self.add(INSTANCE, f"{name}-1", mine, **size, **status)

    def names(self) -> set[str]:
        return {str(item[kind.id_field]) for kind, items in self.things.items() for item in items}

    def describe_db_subnet_groups(self, **_asked: Any) -> dict[str, Any]:
        if not self.default_group_vpc:
            raise refusal("DBSubnetGroupNotFoundFault", "DescribeDBSubnetGroups")
        return {"DBSubnetGroups": [{"VpcId": self.default_group_vpc}]}

    def describe_db_clusters(self, **_asked: Any) -> dict[str, Any]:
        self._called("describe_db_clusters")
        return {"DBClusters": self.things[CLUSTER]}

    def describe_db_instances(self, **_asked: Any) -> dict[str, Any]:
        self._called("describe_db_instances")
        return {"DBInstances": self.things[INSTANCE]}

    def describe_events(self, **_asked: Any) -> dict[str, Any]:
        return {"Events": []}

    def get_paginator(self, operation: str) -> Any:
        """Only describing calls have one."""
        kind = next(kind for kind in RESOURCE_KINDS if kind.describe_operation == operation)

        def paginate(**_asked: Any) -> Iterator[dict[str, Any]]:
            self._called(operation)
            yield {kind.list_field: [dict(item) for item in self.things[kind]]}

        return SimpleNamespace(paginate=paginate)

    def __getattr__(self, operation: str) -> Callable[..., None]:
        kind = next(
            (kind for kind in RESOURCE_KINDS if operation in (kind.delete_operation, kind.modify_operation)),
            None,
        )
        if kind is None:
            raise AttributeError(operation)

        def unprotect(**asked: Any) -> None:
            self._called(operation)
            (item,) = [item for item in self.things[kind] if item[kind.id_field] == asked[kind.id_field]]
            item["DeletionProtection"] = asked["DeletionProtection"]

        def delete(**asked: Any) -> None:
            self._called(operation)
            name = asked[kind.id_field]
            members = [item for item in self.things[INSTANCE] if item.get("DBClusterIdentifier") == name]
            if kind is CLUSTER and members:
                raise refusal("InvalidDBClusterStateFault", "DeleteDBCluster")
            if any(
                item[kind.id_field] == name and item.get("DeletionProtection") for item in self.things[kind]
            ):
                raise refusal("InvalidParameterCombination", operation)
            self.things[kind] = [item for item in self.things[kind] if item[kind.id_field] != name]
            for cluster in self.things[CLUSTER] if kind is INSTANCE else ():
                left = [member for member in cluster["DBClusterMembers"] if member[INSTANCE.id_field] != name]
                cluster["DBClusterMembers"] = left

        return delete if operation == kind.delete_operation else unprotect

    def _called(self, operation: str) -> None:
        self.calls.append(operation)
        if operation in self.denied:
            raise refusal("AccessDenied", operation)
        if self.faults[operation]:
            raise self.faults[operation].pop(0)


class FakeAccount:
    """An account with two Regions that are enabled and one that is not."""

    def __init__(self, arn: str = ADA, plan: str = "PAID", number: str = ACCOUNT) -> None:
        self.regions = {name: FakeRds(name) for name in (HOME, AWAY, OFF)}
        self.regions[OFF].get_paginator = _off  # type: ignore[method-assign]
        self.home, self.away = self.regions[HOME], self.regions[AWAY]
        self.arn = arn
        self.plan = plan
        self.switched_on: list[str] = []
        """Regions that not everybody has."""
        self.said: list[str] = []
        self.number = number
        self.default_subnets: list[str] | None = [f"{HOME}a", f"{HOME}b"]
        """Their Availability Zones; None without a default VPC."""
        self.denied: set[str] = set()
        """IAM actions that the caller's policies don't allow."""
        self.conditional: set[str] = set()
        """IAM actions that are allowed under a condition that the simulator has no value for."""
        self.simulated: list[dict[str, Any]] = []
        self.secrets: Any = SimpleNamespace(
            get_secret_value=partial(self._absent, "secretsmanager:GetSecretValue"),
            rotate_secret=partial(self._absent, "secretsmanager:RotateSecret"),
        )

    def open(self, arn: str = "", session: Any = None, **settings: Any) -> RealAws:
        """The account as one of its users has it."""
        session = session or boto3.Session("key", "secret", region_name=HOME)
        account = RealAws(session, say=self.said.append, regions=tuple(self.regions), **settings)
        caller = {"Account": self.number, "Arn": arn or self.arn}
        others = {
            "sts": SimpleNamespace(get_caller_identity=lambda: caller),
            "ec2": SimpleNamespace(
                describe_regions=self._regions, describe_vpcs=self._vpcs, describe_subnets=self._subnets
            ),
            "iam": SimpleNamespace(simulate_principal_policy=self._simulate, get_role=self._role),
            "kms": SimpleNamespace(describe_key=partial(self._absent, "kms:DescribeKey")),
            "rds-data": SimpleNamespace(execute_statement=partial(self._absent, "rds-data:ExecuteStatement")),
            "secretsmanager": self.secrets,
            "freetier": SimpleNamespace(get_account_plan_state=self._plan_state),
        }

        def client(service: str, region: str | None = None) -> Any:
            return others.get(service) or self.regions[region or HOME]

        account.__dict__["_client"] = client
        return account

    def _regions(self, **_asked: Any) -> dict[str, Any]:
        return {"Regions": [{"RegionName": name} for name in self.switched_on]}

    def _authorize(self, action: str) -> None:
        if action in self.denied:
            raise refusal("AccessDeniedException", action.partition(":")[2])

    def _absent(self, action: str, **_asked: Any) -> None:
        self._authorize(action)
        raise refusal("ResourceNotFoundException", action.partition(":")[2])

    def _vpcs(self, **_asked: Any) -> dict[str, Any]:
        self._authorize("ec2:DescribeVpcs")
        return {"Vpcs": [] if self.default_subnets is None else [{"VpcId": VPC}]}

    def _subnets(self, **_asked: Any) -> dict[str, Any]:
        zones = self.default_subnets or []
        return {"Subnets": [{"AvailabilityZone": zone, "DefaultForAz": True} for zone in zones]}

    def _role(self, **asked: Any) -> dict[str, Any]:
        self._authorize("iam:GetRole")
        return {"Role": {"Arn": f"arn:aws:iam::{self.number}:role/path/{asked['RoleName']}"}}

    def _simulate(self, **asked: Any) -> dict[str, Any]:
        self._authorize("iam:SimulatePrincipalPolicy")
        self.simulated.append(asked)
        results = [
            {
                "EvalActionName": action,
                "EvalDecision": "implicitDeny" if action in self.denied | self.conditional else "allowed",
                "MissingContextValues": ["aws:MultiFactorAuthPresent"] if action in self.conditional else [],
            }
            for action in asked["ActionNames"]
        ]
        return {"EvaluationResults": results}

    def _plan_state(self) -> dict[str, str]:
        if self.plan not in ("FREE", "PAID"):
            raise refusal(self.plan, "GetAccountPlanState")
        return {"accountPlanType": self.plan}


def _off(_operation: str) -> Any:
    def paginate(**_asked: Any) -> Iterator[dict[str, Any]]:
        raise refusal("InvalidClientTokenId")
        yield {}

    return SimpleNamespace(paginate=paginate)
