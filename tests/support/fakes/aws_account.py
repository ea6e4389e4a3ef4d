"""An in-process AWS account with injectable faults. It implements just enough of RDS to test resource cleanup."""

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
HOME_REGION, OTHER_REGION, DISABLED_REGION = "us-east-1", "eu-west-1", "me-south-1"
DEFAULT_VPC = "vpc-0default"


def make_client_error(
    code: str, operation: str = "DescribeDBClusters", status: int = 400, message: str = "No."
) -> ClientError:
    """Return the exception that boto3 raises for an AWS error response."""
    response: Any = {
        "Error": {"Code": code, "Message": message},
        "ResponseMetadata": {"HTTPStatusCode": status},
    }
    return ClientError(response, operation)


def lesson_tags(learner: str = "", lesson: str = "05") -> list[dict[str, str]]:
    """Return the tags of a lesson's resources. Without `learner`, return the tags that earlier releases wrote."""
    values = {"made-by": "aurora-lab", "lesson": lesson} | ({"learner": learner} if learner else {})
    return [{"Key": key, "Value": value} for key, value in values.items()]


class FakeRds:
    """RDS in one Region. Deletion is immediate, and a cluster can be deleted only after its instances."""

    def __init__(self, region: str) -> None:
        self.region = region
        self.resources: dict[ResourceKind, list[dict[str, Any]]] = defaultdict(list)
        self.faults: dict[str, list[Exception]] = defaultdict(list)
        """For each operation, the exceptions that its next calls raise, one for each call."""
        self.denied: set[str] = set()
        """Operations that fail with AccessDenied."""
        self.calls: list[str] = []
        self.default_group_vpc = ""
        """The VPC of the DB subnet group `default`, if that exists."""
        self.meta = SimpleNamespace(events=SimpleNamespace(register=lambda *_: None))

    def add(self, kind: ResourceKind, name: str, tag_list: list[dict[str, str]], **more: Any) -> None:
        arn = f"arn:aws:rds:{self.region}:{ACCOUNT}:{kind.title.replace(' ', '-')}:{name}"
        self.resources[kind].append({kind.id_field: name, kind.arn_field: arn, "TagList": tag_list, **more})

    def add_cluster(self, name: str, learner: str = "", lesson: str = "05") -> None:
        tag_list = lesson_tags(learner, lesson)
        member = {"DBInstanceIdentifier": f"{name}-1", "IsClusterWriter": True}
        self.add(CLUSTER, name, tag_list, Status="available", DBClusterMembers=[member])
        size = {"DBInstanceClass": "db.t4g.medium", "Engine": "aurora-postgresql"}
        status = {"DBInstanceStatus": "available", "DBClusterIdentifier": name}
        self.add(INSTANCE, f"{name}-1", tag_list, **size, **status)

    def resource_names(self) -> set[str]:
        return {str(item[kind.id_field]) for kind, items in self.resources.items() for item in items}

    def describe_db_subnet_groups(self, **_params: Any) -> dict[str, Any]:
        if not self.default_group_vpc:
            raise make_client_error("DBSubnetGroupNotFoundFault", "DescribeDBSubnetGroups")
        return {"DBSubnetGroups": [{"VpcId": self.default_group_vpc}]}

    def describe_db_clusters(self, **_params: Any) -> dict[str, Any]:
        self._record_and_maybe_fail("describe_db_clusters")
        return {"DBClusters": self.resources[CLUSTER]}

    def describe_db_instances(self, **_params: Any) -> dict[str, Any]:
        self._record_and_maybe_fail("describe_db_instances")
        return {"DBInstances": self.resources[INSTANCE]}

    def describe_events(self, **_params: Any) -> dict[str, Any]:
        return {"Events": []}

    def get_paginator(self, operation: str) -> Any:
        """Return a paginator. Only describe operations have one."""
        kind = next(kind for kind in RESOURCE_KINDS if kind.describe_operation == operation)

        def paginate(**_params: Any) -> Iterator[dict[str, Any]]:
            self._record_and_maybe_fail(operation)
            yield {kind.list_field: [dict(item) for item in self.resources[kind]]}

        return SimpleNamespace(paginate=paginate)

    def __getattr__(self, operation: str) -> Callable[..., None]:
        kind = next(
            (kind for kind in RESOURCE_KINDS if operation in (kind.delete_operation, kind.modify_operation)),
            None,
        )
        if kind is None:
            raise AttributeError(operation)

        def unprotect(**params: Any) -> None:
            self._record_and_maybe_fail(operation)
            (item,) = [item for item in self.resources[kind] if item[kind.id_field] == params[kind.id_field]]
            item["DeletionProtection"] = params["DeletionProtection"]

        def delete(**params: Any) -> None:
            self._record_and_maybe_fail(operation)
            name = params[kind.id_field]
            members = [item for item in self.resources[INSTANCE] if item.get("DBClusterIdentifier") == name]
            if kind is CLUSTER and members:
                raise make_client_error("InvalidDBClusterStateFault", "DeleteDBCluster")
            if any(
                item[kind.id_field] == name and item.get("DeletionProtection")
                for item in self.resources[kind]
            ):
                raise make_client_error("InvalidParameterCombination", operation)
            self.resources[kind] = [item for item in self.resources[kind] if item[kind.id_field] != name]
            for cluster in self.resources[CLUSTER] if kind is INSTANCE else ():
                remaining = [
                    member for member in cluster["DBClusterMembers"] if member[INSTANCE.id_field] != name
                ]
                cluster["DBClusterMembers"] = remaining

        return delete if operation == kind.delete_operation else unprotect

    def _record_and_maybe_fail(self, operation: str) -> None:
        self.calls.append(operation)
        if operation in self.denied:
            raise make_client_error("AccessDenied", operation)
        if self.faults[operation]:
            raise self.faults[operation].pop(0)


class FakeAccount:
    """An account with two enabled Regions and a disabled one."""

    def __init__(self, arn: str = ADA, plan: str = "PAID", account_id: str = ACCOUNT) -> None:
        self.regions = {name: FakeRds(name) for name in (HOME_REGION, OTHER_REGION, DISABLED_REGION)}
        self.regions[DISABLED_REGION].get_paginator = _disabled_region_paginator  # type: ignore[method-assign]
        self.home, self.away = self.regions[HOME_REGION], self.regions[OTHER_REGION]
        self.arn = arn
        self.plan = plan
        self.opt_in_regions: list[str] = []
        """Opt-in Regions that this account has enabled."""
        self.printed: list[str] = []
        self.account_id = account_id
        self.default_subnets: list[str] | None = [f"{HOME_REGION}a", f"{HOME_REGION}b"]
        """The Availability Zones of the default subnets, or None if there is no default VPC."""
        self.denied: set[str] = set()
        """IAM actions that the caller's policies don't allow."""
        self.conditional: set[str] = set()
        """IAM actions that are allowed under a condition for which the policy simulator has no value."""
        self.simulation_requests: list[dict[str, Any]] = []
        self.secrets: Any = SimpleNamespace(
            get_secret_value=partial(self._raise_not_found, "secretsmanager:GetSecretValue"),
            rotate_secret=partial(self._raise_not_found, "secretsmanager:RotateSecret"),
        )

    def open(self, arn: str = "", session: Any = None, **settings: Any) -> RealAws:
        """Return a `RealAws` for one user of this account."""
        session = session or boto3.Session("key", "secret", region_name=HOME_REGION)
        account = RealAws(session, print_line=self.printed.append, regions=tuple(self.regions), **settings)
        caller = {"Account": self.account_id, "Arn": arn or self.arn}
        clients = {
            "sts": SimpleNamespace(get_caller_identity=lambda: caller),
            "ec2": SimpleNamespace(
                describe_regions=self._describe_regions,
                describe_availability_zones=partial(self._authorize, "ec2:DescribeAvailabilityZones"),
                describe_vpcs=self._describe_vpcs,
                describe_subnets=self._describe_subnets,
            ),
            "iam": SimpleNamespace(
                simulate_principal_policy=self._simulate_principal_policy, get_role=self._get_role
            ),
            "kms": SimpleNamespace(describe_key=partial(self._raise_not_found, "kms:DescribeKey")),
            "rds-data": SimpleNamespace(
                execute_statement=partial(self._raise_not_found, "rds-data:ExecuteStatement")
            ),
            "secretsmanager": self.secrets,
            "freetier": SimpleNamespace(get_account_plan_state=self._get_account_plan_state),
        }

        def client(service: str, region: str | None = None) -> Any:
            return clients.get(service) or self.regions[region or HOME_REGION]

        account.__dict__["_client"] = client
        return account

    def _describe_regions(self, **_params: Any) -> dict[str, Any]:
        return {"Regions": [{"RegionName": name} for name in self.opt_in_regions]}

    def _authorize(self, action: str) -> None:
        if action in self.denied:
            raise make_client_error("AccessDeniedException", action.partition(":")[2])

    def _raise_not_found(self, action: str, **_params: Any) -> None:
        self._authorize(action)
        raise make_client_error("ResourceNotFoundException", action.partition(":")[2])

    def _describe_vpcs(self, **_params: Any) -> dict[str, Any]:
        self._authorize("ec2:DescribeVpcs")
        return {"Vpcs": [] if self.default_subnets is None else [{"VpcId": DEFAULT_VPC}]}

    def _describe_subnets(self, **_params: Any) -> dict[str, Any]:
        zones = self.default_subnets or []
        return {"Subnets": [{"AvailabilityZone": zone, "DefaultForAz": True} for zone in zones]}

    def _get_role(self, **params: Any) -> dict[str, Any]:
        self._authorize("iam:GetRole")
        return {"Role": {"Arn": f"arn:aws:iam::{self.account_id}:role/path/{params['RoleName']}"}}

    def _simulate_principal_policy(self, **params: Any) -> dict[str, Any]:
        self._authorize("iam:SimulatePrincipalPolicy")
        self.simulation_requests.append(params)
        results = [
            {
                "EvalActionName": action,
                "EvalDecision": "implicitDeny" if action in self.denied | self.conditional else "allowed",
                "MissingContextValues": ["aws:MultiFactorAuthPresent"] if action in self.conditional else [],
            }
            for action in params["ActionNames"]
        ]
        return {"EvaluationResults": results}

    def _get_account_plan_state(self) -> dict[str, str]:
        if self.plan not in ("FREE", "PAID"):
            raise make_client_error(self.plan, "GetAccountPlanState")
        return {"accountPlanType": self.plan}


def _disabled_region_paginator(_operation: str) -> Any:
    def paginate(**_params: Any) -> Iterator[dict[str, Any]]:
        raise make_client_error("InvalidClientTokenId")
        yield {}

    return SimpleNamespace(paginate=paginate)
