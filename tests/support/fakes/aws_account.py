"""A real AWS account as `lab.aws` sees it: IAM policies, a plan, and resources to clean up in several Regions."""

from collections import defaultdict
from functools import partial
from typing import Any

import boto3
from botocore import xform_name

from aurora_lab.course.real_aws.api import RealAws
from aurora_lab.course.real_aws.resource_kinds import (
    CLUSTER,
    GROUP_KINDS,
    INSTANCE,
    RESOURCE_KINDS,
    ResourceKind,
)
from support.fakes.aws import FakeAws, aws_error

ACCOUNT = "123456789012"
ADA, BOB = (f"arn:aws:iam::{ACCOUNT}:user/{name}" for name in ("ada", "bob"))
HOME_REGION, OTHER_REGION, DISABLED_REGION = "us-east-1", "eu-west-1", "me-south-1"
DEFAULT_VPC = "vpc-0default"


def lesson_tags(learner: str = "", lesson: str = "05") -> list[dict[str, str]]:
    """Return the tags of a lesson's resources. Without `learner`, they name no owner."""
    values = {"made-by": "aurora-lab", "lesson": lesson} | ({"learner": learner} if learner else {})
    return [{"Key": key, "Value": value} for key, value in values.items()]


class RdsResources(FakeAws):
    """RDS in one Region. Deletion is immediate, and a cluster can be deleted only after its instances."""

    def __init__(self, region: str) -> None:
        super().__init__()
        self.region = region
        self.resources: dict[ResourceKind, list[dict[str, Any]]] = defaultdict(list)
        self.faults: dict[str, list[Exception]] = defaultdict(list)
        """For each operation, the exceptions that its next calls raise, one for each call."""
        self.denied: set[str] = set()
        """Operations that fail with AccessDenied."""
        self.default_group_vpc = ""
        """The VPC of the DB subnet group `default`, if that exists."""
        self.answers = {"describe_events": {"Events": []}, "list_tags_for_resource": self._list_tags}
        for kind in RESOURCE_KINDS:
            self.answers[kind.describe_operation] = partial(self._describe, kind)
            self.answers[kind.delete_operation] = partial(self._delete, kind)
        for kind in (CLUSTER, INSTANCE):
            self.answers[kind.modify_operation] = partial(self._modify, kind)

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

    def respond(self, operation: str, params: dict[str, Any]) -> Any:
        if operation in self.denied:
            raise aws_error("AccessDenied")
        if self.faults[operation]:
            raise self.faults[operation].pop(0)
        if params.get("DBSubnetGroupName") != "default":
            return super().respond(operation, params)
        if not self.default_group_vpc:
            raise aws_error("DBSubnetGroupNotFoundFault")
        return {"DBSubnetGroups": [{"VpcId": self.default_group_vpc}]}

    def _describe(self, kind: ResourceKind, **_params: Any) -> dict[str, Any]:
        items = self.resources[kind]
        if kind in GROUP_KINDS:  # Only ListTagsForResource returns their tags.
            items = [{name: value for name, value in item.items() if name != "TagList"} for item in items]
        return {kind.list_field: items}

    def _list_tags(self, ResourceName: str) -> dict[str, Any]:
        (item,) = (
            item
            for kind, items in self.resources.items()
            for item in items
            if item[kind.arn_field] == ResourceName
        )
        return {"TagList": item["TagList"]}

    def _find(self, kind: ResourceKind, params: dict[str, Any]) -> dict[str, Any]:
        (item,) = (item for item in self.resources[kind] if item[kind.id_field] == params[kind.id_field])
        return item

    def _modify(self, kind: ResourceKind, **params: Any) -> None:
        self._find(kind, params)["DeletionProtection"] = params["DeletionProtection"]

    def _delete(self, kind: ResourceKind, **params: Any) -> None:
        item, name = self._find(kind, params), params[kind.id_field]
        if item.get("DeletionProtection"):
            raise aws_error("InvalidParameterCombination")
        if kind is CLUSTER and any(
            each.get("DBClusterIdentifier") == name for each in self.resources[INSTANCE]
        ):
            raise aws_error("InvalidDBClusterStateFault")
        self.resources[kind].remove(item)
        for cluster in self.resources[CLUSTER] if kind is INSTANCE else ():
            members = cluster["DBClusterMembers"]
            members[:] = [member for member in members if member[INSTANCE.id_field] != name]


class FakeAccount(FakeAws):
    """An account with two enabled Regions and a disabled one. It answers for all services except RDS."""

    def __init__(self, arn: str = ADA, plan: str = "PAID", account_id: str = ACCOUNT) -> None:
        super().__init__()
        self.regions = {name: RdsResources(name) for name in (HOME_REGION, OTHER_REGION, DISABLED_REGION)}
        disabled = self.regions[DISABLED_REGION]
        disabled.answers = dict.fromkeys(disabled.answers, aws_error("InvalidClientTokenId"))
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
        self.answers = {
            "describe_regions": lambda **_: {
                "Regions": [
                    {"RegionName": name} for name in (HOME_REGION, OTHER_REGION, *self.opt_in_regions)
                ]
            },
            "describe_availability_zones": {},
            "describe_vpcs": lambda **_: {
                "Vpcs": [] if self.default_subnets is None else [{"VpcId": DEFAULT_VPC}]
            },
            "describe_subnets": self._describe_subnets,
            "get_role": lambda RoleName: {"Role": {"Arn": f"arn:aws:iam::{account_id}:role/path/{RoleName}"}},
            "simulate_principal_policy": self._simulate_principal_policy,
            "get_account_plan_state": lambda: (
                {"accountPlanType": self.plan} if self.plan in ("FREE", "PAID") else aws_error(self.plan)
            ),
        }
        for operation in ("get_secret_value", "rotate_secret", "describe_key", "execute_statement"):
            self.answers[operation] = aws_error("ResourceNotFoundException")

    def open(self, arn: str = "", session: Any = None, **settings: Any) -> RealAws:
        """Return a `RealAws` for one user of this account."""
        caller = FakeAws()
        caller.answers["get_caller_identity"] = {"Account": self.account_id, "Arn": arn or self.arn}

        def client(service: str, region_name: str | None = None, **_options: Any) -> Any:
            if service == "rds":
                return self.regions[region_name or HOME_REGION].client(service, region_name)
            return (caller if service == "sts" else self).client(service, region_name)

        session = session or boto3.Session("key", "secret", region_name=HOME_REGION)
        session.client = client
        return RealAws(session, print_line=self.printed.append, regions=tuple(self.regions), **settings)

    def respond(self, operation: str, params: dict[str, Any]) -> Any:
        if any(xform_name(action.partition(":")[2]) == operation for action in self.denied):
            raise aws_error("AccessDeniedException")
        return super().respond(operation, params)

    def _describe_subnets(self, **_params: Any) -> dict[str, Any]:
        zones = self.default_subnets or []
        return {"Subnets": [{"AvailabilityZone": zone, "DefaultForAz": True} for zone in zones]}

    def _simulate_principal_policy(self, **params: Any) -> dict[str, Any]:
        results = [
            {
                "EvalActionName": action,
                "EvalDecision": "implicitDeny" if action in self.denied | self.conditional else "allowed",
                "MissingContextValues": ["aws:MultiFactorAuthPresent"] if action in self.conditional else [],
            }
            for action in params["ActionNames"]
        ]
        return {"EvaluationResults": results}
