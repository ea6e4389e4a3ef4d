from aurora_lab.course.exercises import Evidence, Mistake, Passed, Wrong, exercise
from aurora_lab.course.region_view import RegionView
from aurora_lab.course.scenarios.lesson_20 import NEW_GROUPS

from .common import find_security_group, require_old_instance

_CREATE_SUBNET_GROUP = """
rds.create_db_subnet_group(
    DBSubnetGroupName="shop-aurora", DBSubnetGroupDescription="Aurora", SubnetIds=subnet_ids
)
"""


@exercise(
    "20.1",
    "Create the cluster's network",
    hints=[
        "You need two calls: one to `rds`, and one to `ec2`. Copy them from the task.",
        "Names and descriptions are strings in quotes. `subnet_ids` and `vpc_id` are variables, without quotes.",
        'The second call is `ec2.create_security_group(GroupName="shop-aurora", Description="Aurora", VpcId=vpc_id)`.',
    ],
    wrong={
        "no-subnet-group": Wrong(
            _CREATE_SUBNET_GROUP.replace("=subnet_ids", "=subnet_ids[:1]"),
            "Create it with all of `subnet_ids`. A DB subnet group needs subnets in at least two AZs [19.6].",
        ),
        "no-security-group": Wrong(
            _CREATE_SUBNET_GROUP,
            "The DB subnet group is done. Add `ec2.create_security_group` with `VpcId=vpc_id`.",
        ),
        "other-vpc": Wrong(
            f'{_CREATE_SUBNET_GROUP}group = ec2.create_security_group(GroupName="shop-aurora", Description="Aurora")\n',
            "A cluster can only use a security group from its own VPC [3.31]. Add `VpcId=vpc_id`.",
        ),
    },
)
def check_network(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that both groups exist in the shop's VPC."""
    vpc_id = require_old_instance(region)["DBSubnetGroup"]["VpcId"]
    subnet_group = region.subnet_group(NEW_GROUPS)
    expected = f"A DB subnet group `{NEW_GROUPS}` in the shop's VPC, {vpc_id}."
    if subnet_group is None:
        raise Mistake("no-subnet-group", f"There is no DB subnet group `{NEW_GROUPS}`.", expected)
    if subnet_group["VpcId"] != vpc_id:
        raise Mistake(
            "other-subnets",
            f"The DB subnet group's subnets are in {subnet_group['VpcId']}.",
            expected,
            "Create it with `SubnetIds=subnet_ids`.",
        )
    group = find_security_group(region)
    if group is None:
        expected = f"A security group `{NEW_GROUPS}` in the shop's VPC, {vpc_id}."
        if others := region.security_groups(NEW_GROUPS):
            raise Mistake("other-vpc", f"The security group's `VpcId` is `{others[0]['VpcId']}`.", expected)
        raise Mistake("no-security-group", f"There is no security group `{NEW_GROUPS}`.", expected)
    zones = sorted({subnet["SubnetAvailabilityZone"]["Name"] for subnet in subnet_group["Subnets"]})
    return Passed(
        f"The DB subnet group covers {' and '.join(zones)}. The security group is {group['GroupId']}."
    )
