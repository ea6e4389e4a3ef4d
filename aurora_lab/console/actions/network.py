"""A database's VPC, subnet group and security groups: the fields, the calls that create them, and inbound rules."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from aurora_lab.console import catalog
from aurora_lab.console.actions.base import Outcome, Submit, Target
from aurora_lab.console.actions.settings import Undo
from aurora_lab.console.aws import Aws
from aurora_lab.console.context import database_url
from aurora_lab.console.databases import Database
from aurora_lab.console.errors import NotFoundError
from aurora_lab.console.fields import Checkboxes, Choice, Number, Radio, Select, Text, choices
from aurora_lab.console.forms import Form
from aurora_lab.console.steps import Document, Variable
from aurora_lab.emulator.client import client

CLIENT_CIDR = "172.31.0.10/32"
"""The address that the region's security groups see for programs on this machine."""
DEFAULT_GROUP = "default"
"""The name of the default subnet group, and of each VPC's default security group."""
NEW = "+new"
"""The choice that creates a resource. No name or id can start with a plus sign."""
NEW_VPC_CIDR = "10.0.0.0/16"
NEW_SUBNET_CIDR = "10.0.{}.0/24"


@dataclass(frozen=True, slots=True)
class Network:
    subnet_group: str = DEFAULT_GROUP
    security_groups: Sequence[str] = ()

    @property
    def params(self) -> Document:
        """The parameters that differ from the API's defaults."""
        params: Document = (
            {} if self.subnet_group == DEFAULT_GROUP else {"DBSubnetGroupName": self.subnet_group}
        )
        return params | ({"VpcSecurityGroupIds": list(self.security_groups)} if self.security_groups else {})


CreateNetwork = Callable[[Undo, str, int], Network]
"""Creates what is missing, given the database's identifier and port."""


def add_network(form: Form, aws: Aws, engine: str) -> CreateNetwork:
    subnet_groups = {
        group["DBSubnetGroupName"]: group for group in aws.read_all("rds", "describe_db_subnet_groups")
    }
    default_vpc = subnet_groups[DEFAULT_GROUP]["VpcId"]
    other_vpcs = sorted({group["VpcId"] for group in subnet_groups.values()} - {default_vpc})
    vpcs = [Choice(default_vpc, "Default VPC"), *choices(*other_vpcs), Choice(NEW, "Create new VPC")]
    vpc = form.add(Select("vpc", "Virtual private cloud (VPC)", vpcs, is_editable_later=False))
    options = choices(*(name for name, group in subnet_groups.items() if group["VpcId"] == vpc))
    if vpc in (default_vpc, NEW):
        options.append(Choice(NEW, "Create new DB subnet group"))
    subnet_group = form.add(
        Select("subnet_group", "DB subnet group", options, DEFAULT_GROUP, is_editable_later=False)
    )

    modes = [
        Choice("existing", "Choose existing", "Use security groups that the VPC already has."),
        Choice(NEW, "Create new", "A new group lets in this machine on the database's port."),
    ]
    mode = form.add(
        Radio("security_group_mode", "VPC security group (firewall)", modes[1:] if vpc == NEW else modes)
    )
    existing = {} if mode == NEW else read_security_groups(aws, vpc)
    if mode == NEW:
        if not form.add(Text("security_group_name", "New VPC security group name")):
            form.reject("security_group_name", "Enter a name.")
    elif not form.add(
        Checkboxes("security_groups", "Existing VPC security groups", choices(*existing), [DEFAULT_GROUP])
    ):
        form.reject("security_groups", "Choose at least one.")

    def create(undo: Undo, identifier: str, port: int) -> Network:
        vpc_id: str | None = None
        subnets = [subnet["SubnetIdentifier"] for subnet in subnet_groups[DEFAULT_GROUP]["Subnets"]]
        if vpc == NEW:
            vpc_id, subnets = _create_vpc(aws, undo, engine)
            if form.params("instance").get("PubliclyAccessible"):
                _make_vpc_public(aws, undo, vpc_id)
        elif vpc != default_vpc:
            vpc_id = _capture_vpc_id(aws, subnet_group)
        name = _create_subnet_group(aws, undo, identifier, subnets) if subnet_group == NEW else subnet_group
        if mode == NEW:
            return Network(name, [_create_security_group(form, aws, undo, vpc_id, port)])
        if vpc == default_vpc and form.value("security_groups") == [DEFAULT_GROUP]:
            return Network(name)
        return Network(name, capture_group_ids(aws, form.value("security_groups"), vpc_id or default_vpc))

    return create


def read_security_groups(aws: Aws, vpc_id: str) -> dict[str, Document]:
    """Return a VPC's security groups by name."""
    filters = [{"Name": "vpc-id", "Values": [vpc_id]}]
    groups = aws.read_all("ec2", "describe_security_groups", Filters=filters)
    return {group["GroupName"]: group for group in groups}


def capture_group_ids(aws: Aws, names: Sequence[str], vpc_id: str) -> list[str]:
    """Look up security groups by name in the shown code, because their ids differ from region to region."""
    return [
        aws.capture(
            "security_group_id" if len(names) == 1 else f"security_group_id_{number}",
            ("SecurityGroups", 0, "GroupId"),
            "ec2",
            "describe_security_groups",
            Filters=[{"Name": "group-name", "Values": [name]}, {"Name": "vpc-id", "Values": [vpc_id]}],
        )
        for number, name in enumerate(names, 1)
    ]


def read_subnet_group(aws: Aws, document: Document) -> Document:
    """Return the subnet group of a cluster or an instance."""
    group = document.get("DBSubnetGroup") or DEFAULT_GROUP
    if isinstance(group, dict):
        return group
    return aws.read_all("rds", "describe_db_subnet_groups", DBSubnetGroupName=group)[0]


def blocked_reasons(aws: Aws, database: Database) -> list[str]:
    """Return the region's explanations of which inbound rule a database lacks. AWS has no API for this."""
    reasons = client.read_lab_api(aws.connection.info, "closed", region=aws.region)["instances"]
    instances = database.document.get("DBClusterMembers", [database.document])
    own_reasons = [reasons.get(item.get("DBInstanceIdentifier")) for item in instances]
    return list(dict.fromkeys(filter(None, own_reasons)))


def vpc_reference(aws: Aws, subnet_group: Document) -> str:
    """Return the group's VPC id, as a variable unless it is the default VPC."""
    name = subnet_group["DBSubnetGroupName"]
    return str(subnet_group["VpcId"]) if name == DEFAULT_GROUP else _capture_vpc_id(aws, name)


def add_inbound_rule(form: Form, aws: Aws, target: Target) -> Submit:
    database = target.database("cluster", "instance")
    subnet_group = read_subnet_group(aws, database.document)
    name = target.name("group")
    form.heading("Add inbound rule", "Add rule", f"Let TCP connections in through the security group {name}.")
    port = form.add(Number("port", "Port", database.port or 5432))
    source = form.add(
        Text("source", "Source", CLIENT_CIDR, help=f"A CIDR block. This machine is {CLIENT_CIDR}.")
    )

    def submit() -> Outcome:
        (group_id,) = capture_group_ids(aws, [name], vpc_reference(aws, subnet_group))
        permission = _tcp_permission(port, IpRanges=[{"CidrIp": source}])
        aws.call("ec2", "authorize_security_group_ingress", GroupId=group_id, IpPermissions=[permission])
        return Outcome(f"Added an inbound rule to {name}.", database_url(database))

    return submit


def remove_inbound_rule(form: Form, aws: Aws, target: Target) -> Submit:
    database = target.database("cluster", "instance")
    subnet_group = read_subnet_group(aws, database.document)
    name = target.name("group")
    groups = read_security_groups(aws, subnet_group["VpcId"])
    rules = inbound_rules(groups[name]) if name in groups else []
    rule = next((rule for rule in rules if rule.key == target.name("rule")), None)
    if rule is None:
        raise NotFoundError(f"The security group {name} has no such rule.")
    form.heading(
        "Remove inbound rule", "Remove rule", f"Clients that only this rule of {name} lets in will time out."
    )
    form.is_destructive = True
    form.table(("Protocol", "Ports", "Source"), [(rule.protocol, rule.ports, rule.source)])

    def submit() -> Outcome:
        source_names = [other for other, group in groups.items() if group["GroupId"] == rule.source]
        group_ids = capture_group_ids(
            aws, list(dict.fromkeys([name, *source_names])), vpc_reference(aws, subnet_group)
        )
        permission = rule.permission | (
            {"UserIdGroupPairs": [{"GroupId": group_ids[-1]}]} if source_names else {}
        )
        aws.call("ec2", "revoke_security_group_ingress", GroupId=group_ids[0], IpPermissions=[permission])
        return Outcome(f"Removed an inbound rule from {name}.", database_url(database))

    return submit


@dataclass(frozen=True, slots=True)
class InboundRule:
    """One source of one of a security group's permissions."""

    source: str
    permission: Document

    @property
    def protocol(self) -> str:
        return "All" if self.permission["IpProtocol"] == "-1" else str(self.permission["IpProtocol"]).upper()

    @property
    def ports(self) -> str:
        first = self.permission.get("FromPort", -1)
        last = self.permission.get("ToPort", -1)
        return "All" if first == -1 else str(first) if first == last else f"{first}–{last}"

    @property
    def key(self) -> str:
        return f"{self.protocol} {self.ports} {self.source}"


def inbound_rules(group: Document) -> list[InboundRule]:
    source_keys = {
        "IpRanges": "CidrIp",
        "Ipv6Ranges": "CidrIpv6",
        "UserIdGroupPairs": "GroupId",
        "PrefixListIds": "PrefixListId",
    }
    rules = []
    for permission in group["IpPermissions"]:
        traffic = {
            name: permission[name] for name in ("IpProtocol", "FromPort", "ToPort") if name in permission
        }
        for list_name, key in source_keys.items():
            sources = [source[key] for source in permission.get(list_name, ())]
            rules += [InboundRule(source, {**traffic, list_name: [{key: source}]}) for source in sources]
    return rules


def _capture_vpc_id(aws: Aws, subnet_group: str) -> Variable:
    path = ("DBSubnetGroups", 0, "VpcId")
    return aws.capture("vpc_id", path, "rds", "describe_db_subnet_groups", DBSubnetGroupName=subnet_group)


def _create_vpc(aws: Aws, undo: Undo, engine: str) -> tuple[str, list[str]]:
    """Create a VPC with a subnet in each zone. Return their ids."""
    vpc_id = aws.capture("vpc_id", ("Vpc", "VpcId"), "ec2", "create_vpc", CidrBlock=NEW_VPC_CIDR)
    undo("ec2", "delete_vpc", VpcId=vpc_id)
    subnet_ids: list[str] = []
    for number, zone in enumerate(catalog.availability_zones(aws, engine), 1):
        params = {"VpcId": vpc_id, "CidrBlock": NEW_SUBNET_CIDR.format(number), "AvailabilityZone": zone}
        subnet_ids.append(
            aws.capture(f"subnet_id_{number}", ("Subnet", "SubnetId"), "ec2", "create_subnet", **params)
        )
        undo("ec2", "delete_subnet", SubnetId=subnet_ids[-1])
    return vpc_id, subnet_ids


def _make_vpc_public(aws: Aws, undo: Undo, vpc_id: str) -> None:
    """Give a VPC the internet gateway and the DNS hostnames that a publicly accessible instance needs."""
    gateway_id = aws.capture(
        "gateway_id", ("InternetGateway", "InternetGatewayId"), "ec2", "create_internet_gateway"
    )
    undo("ec2", "delete_internet_gateway", InternetGatewayId=gateway_id)
    aws.call("ec2", "attach_internet_gateway", InternetGatewayId=gateway_id, VpcId=vpc_id)
    undo("ec2", "detach_internet_gateway", InternetGatewayId=gateway_id, VpcId=vpc_id)
    aws.call("ec2", "modify_vpc_attribute", VpcId=vpc_id, EnableDnsHostnames={"Value": True})


def _create_subnet_group(aws: Aws, undo: Undo, identifier: str, subnet_ids: list[str]) -> str:
    name = f"{identifier}-subnets".lower()
    aws.call(
        "rds",
        "create_db_subnet_group",
        DBSubnetGroupName=name,
        DBSubnetGroupDescription="Created by the console",
        SubnetIds=subnet_ids,
    )
    undo("rds", "delete_db_subnet_group", DBSubnetGroupName=name)
    return name


def _create_security_group(form: Form, aws: Aws, undo: Undo, vpc_id: str | None, port: int) -> Variable:
    params = {"GroupName": form.value("security_group_name"), "Description": "Created by the console"}
    params |= {"VpcId": vpc_id} if vpc_id else {}
    group_id = aws.capture("security_group_id", ("GroupId",), "ec2", "create_security_group", **params)
    undo("ec2", "delete_security_group", GroupId=group_id)
    sources: Document = {"IpRanges": [{"CidrIp": CLIENT_CIDR}]}
    if form.value("proxy"):  # the proxy gets the same group, and has to reach the database
        sources["UserIdGroupPairs"] = [{"GroupId": group_id}]
    permissions = [_tcp_permission(port, **sources)]
    aws.call("ec2", "authorize_security_group_ingress", GroupId=group_id, IpPermissions=permissions)
    return group_id


def _tcp_permission(port: float, **sources: list[Document]) -> Document:
    return {"IpProtocol": "tcp", "FromPort": port, "ToPort": port, **sources}
