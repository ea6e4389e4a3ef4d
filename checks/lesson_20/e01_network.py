from aurora_lab.course.exercises import Evidence, Mistake, Passed, Wrong, exercise
from aurora_lab.course.region_view import RegionView
from aurora_lab.course.scenarios.lesson_20 import NEW_GROUPS, PRIVATE_SUBNETS

from ..common import format_names
from .common import find_security_group, require_old_instance


def _create_subnet_group(*names: str) -> str:
    return f"""
ids = [subnets[name] for name in {names}]
rds.create_db_subnet_group(DBSubnetGroupName="shop-aurora", DBSubnetGroupDescription="Aurora", SubnetIds=ids)
"""


@exercise(
    "20.1",
    "Create the cluster's network",
    hints=[
        "Aurora may place an instance in any subnet of the group. Which of them would expose it?",
        "List the subnets without a route to the internet. The security group needs `VpcId=vpc_id`.",
        'The first call gets `SubnetIds=[subnets["net-2"], ...]`. The second is '
        '`ec2.create_security_group(GroupName="shop-aurora", Description="Aurora", VpcId=vpc_id)`.',
    ],
    wrong={
        "no-subnet-group": Wrong(
            _create_subnet_group("net-2"),
            "If your call ended with an error, read its last line. A DB subnet group needs the IDs of subnets in at "
            "least two AZs [19.6].",
        ),
        "public-subnet": Wrong(
            _create_subnet_group(*PRIVATE_SUBNETS, "net-5"),
            "Aurora may place an instance in any subnet of the group, so one route to the internet is enough to expose "
            "it [19.15].",
        ),
        "no-security-group": Wrong(
            _create_subnet_group(*PRIVATE_SUBNETS),
            "The DB subnet group is done. Add `ec2.create_security_group` with `VpcId=vpc_id`.",
        ),
        "other-vpc": Wrong(
            _create_subnet_group(*PRIVATE_SUBNETS)
            + 'group = ec2.create_security_group(GroupName="shop-aurora", Description="Aurora")\n',
            "A cluster can only use a security group from its own VPC [3.31]. Add `VpcId=vpc_id`.",
        ),
    },
    variables=("subnets",),
)
def check_network(region: RegionView, evidence: Evidence) -> Passed:
    """Check that both groups exist in the shop's VPC, and that the subnets are the private ones."""
    private_group = require_old_instance(region)["DBSubnetGroup"]
    vpc_id = private_group["VpcId"]
    subnet_group = region.subnet_group(NEW_GROUPS)
    expected = f"A DB subnet group `{NEW_GROUPS}` in the shop's VPC, {vpc_id}."
    if subnet_group is None:
        raise Mistake("no-subnet-group", f"There is no DB subnet group `{NEW_GROUPS}`.", expected)
    if subnet_group["VpcId"] != vpc_id:
        raise Mistake(
            "other-subnets",
            f"The DB subnet group's subnets are in {subnet_group['VpcId']}.",
            expected,
            "Choose among the subnets in the task's table.",
        )
    private = {subnet["SubnetIdentifier"] for subnet in private_group["Subnets"]}
    chosen = {
        item["SubnetIdentifier"]: item["SubnetAvailabilityZone"]["Name"] for item in subnet_group["Subnets"]
    }
    ids = evidence.get("subnets")
    labels = {str(subnet_id): label for label, subnet_id in ids.items()} if isinstance(ids, dict) else {}
    if public := [
        f"{labels.get(name, name)} in {zone}" for name, zone in chosen.items() if name not in private
    ]:
        raise Mistake(
            "public-subnet",
            f"The DB subnet group includes {format_names(public)}.",
            "Only those of the shop's subnets that have no route to the internet.",
        )
    group = find_security_group(region)
    if group is None:
        expected = f"A security group `{NEW_GROUPS}` in the shop's VPC, {vpc_id}."
        if others := region.security_groups(NEW_GROUPS):
            raise Mistake("other-vpc", f"The security group's `VpcId` is `{others[0]['VpcId']}`.", expected)
        raise Mistake("no-security-group", f"There is no security group `{NEW_GROUPS}`.", expected)
    zones = sorted(set(chosen.values()))
    return Passed(
        f"The DB subnet group covers {' and '.join(zones)}. The security group is {group['GroupId']}."
    )
