from ipaddress import IPv4Network

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import Document, RegionView
from aurora_lab.course.scenarios.lesson_20 import TRIAL_CLUSTER, VPC_RANGE

from ..common import require_available_writer, require_cluster
from .common import is_blocked

EVERYWHERE = "0.0.0.0/0"


def _rule(explanation: str, port: str = "port", source: str = VPC_RANGE, from_port: str = "") -> Wrong:
    ports = f"FromPort={from_port or port}, ToPort={port}"
    arguments = f'GroupId=group_id, IpProtocol="tcp", {ports}, CidrIp="{source}"'
    return Wrong(
        f"ec2.authorize_security_group_ingress({arguments})",
        explanation,
    )


@exercise(
    "20.2",
    "Reach the cluster",
    hints=[
        "A timeout means that nothing answered. What stands between a client and the server? Look at `IpPermissions` "
        "in `ec2.describe_security_groups(GroupIds=[group_id])`.",
        "The security group needs an inbound rule, with a port range and the CIDR block that clients connect from:\n"
        "ec2.authorize_security_group_ingress(\n"
        '    GroupId=group_id, IpProtocol="tcp", FromPort=..., ToPort=..., CidrIp=...)',
        'Set both `FromPort` and `ToPort` to `port`. The VPC\'s CIDR block is `CidrIp="10.20.0.0/16"`.',
    ],
    wrong={
        "other-port": _rule(
            "Set both `FromPort` and `ToPort` to the database's port, which is in the variable `port`.",
            port="3306",
        ),
        "other-source": _rule(
            "`CidrIp` specifies where clients connect from. The shop is in the VPC, so use the VPC's CIDR block.",
            source="192.168.0.0/16",
        ),
        "open-to-all": _rule(
            "That allows every address that can reach the cluster. Allow only the VPC's CIDR block.",
            source=EVERYWHERE,
        ),
        "too-many-ports": _rule(
            "The shop needs only one port. Set both `FromPort` and `ToPort` to `port`.",
            from_port="0",
        ),
        "too-many-addresses": _rule(
            "That also allows addresses outside the VPC. Allow only the VPC's CIDR block.",
            source="10.0.0.0/8",
        ),
    },
    prediction=Prediction(
        "abc",
        "c",
        "A new security group allows no inbound connections, not even from its own VPC [19.4]. It drops the packets, "
        "so the client gets no answer.",
        tempting="**a**. People think of the VPC as a trusted network.",
        ask="Which error would prove that the network is fine?",
        question="A client connects to a cluster whose security group is new. What happens?",
    ),
)
def check_rule(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the cluster's security groups let the shop in, but not everybody."""
    cluster = require_cluster(region, TRIAL_CLUSTER)
    require_available_writer(region, cluster)
    port = cluster["Port"]
    group_ids = [group["VpcSecurityGroupId"] for group in cluster["VpcSecurityGroups"]]
    groups = [group for group in region.security_groups_by_id(group_ids) if group["IpPermissions"]]
    rules = [rule for group in groups for rule in group["IpPermissions"]]
    expected = "Only the database's port is open, and only to the shop's VPC."
    if not rules:
        raise Mistake(
            "no-rule",
            f"The shop still can't reach `{TRIAL_CLUSTER}`.",
            expected,
            "Go through the parts of the cluster's network. Which of them could drop a packet?",
        )
    seen = " ".join(
        f"`{group['GroupName']}` allows {'; '.join(map(_describe, group['IpPermissions']))}."
        for group in groups
    )
    on_port = [rule for rule in rules if _covers(rule, port)]
    if not on_port:
        raise Mistake("other-port", seen, expected)
    if any(EVERYWHERE in _sources(rule) for rule in on_port):
        raise Mistake("open-to-all", seen, expected)
    if is_blocked(region, cluster):
        raise Mistake("other-source", seen, expected)
    if any((rule.get("FromPort"), rule.get("ToPort")) != (port, port) for rule in rules):
        raise Mistake("too-many-ports", seen, expected)
    allowed = [IPv4Network(item["CidrIp"], strict=False) for rule in rules for item in rule["IpRanges"]]
    if not all(network.subnet_of(IPv4Network(VPC_RANGE)) for network in allowed):
        raise Mistake("too-many-addresses", seen, expected)
    return Passed(f"{seen} The shop can reach `{TRIAL_CLUSTER}`.")


def _covers(rule: Document, port: int) -> bool:
    protocol = rule["IpProtocol"]
    return bool(protocol == "-1" or (protocol == "tcp" and rule["FromPort"] <= port <= rule["ToPort"]))


def _sources(rule: Document) -> list[str]:
    return [
        *(item["CidrIp"] for item in rule["IpRanges"]),
        *(item["GroupId"] for item in rule["UserIdGroupPairs"]),
    ]


def _describe(rule: Document) -> str:
    ports = "-".join(dict.fromkeys(str(rule.get(end)) for end in ("FromPort", "ToPort")))
    traffic = "all traffic" if rule["IpProtocol"] == "-1" else f"{rule['IpProtocol'].upper()} port {ports}"
    return f"{traffic} from {', '.join(_sources(rule)) or 'no IPv4 address'}"
