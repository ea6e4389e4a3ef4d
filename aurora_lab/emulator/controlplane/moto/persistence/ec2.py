"""Stores VPCs, subnets, route tables and network ACLs. `ec2_gateways.py` has what routes lead to."""

from functools import partial
from types import SimpleNamespace
from typing import Any, Final

from moto.ec2.models import dhcp_options, network_acls, route_tables, subnets, vpcs

from aurora_lab.emulator.controlplane.moto.persistence.ec2_gateways import (
    GATEWAY_TYPES,
    INTERFACE_TYPE,
    PREFIX_LIST,
    tagged_type,
)
from aurora_lab.emulator.controlplane.moto.persistence.ec2_security_groups import SECURITY_GROUP_TYPE
from aurora_lab.emulator.controlplane.moto.persistence.fields import read_fields, write_fields
from aurora_lab.emulator.controlplane.moto.persistence.other_resources import with_other_resources
from aurora_lab.emulator.controlplane.moto.persistence.records import Changes, Persister, RecordPersister
from aurora_lab.emulator.controlplane.security_groups.deletion_guards import install_deletion_guards
from aurora_lab.emulator.controlplane.security_groups.ec2 import store_network_summaries
from aurora_lab.emulator.controlplane.security_groups.vpc_summaries import (
    SUBNET_RECORD,
    VPC_RECORD,
    add_rule_to_new_default_groups,
)
from aurora_lab.emulator.controlplane.simple_resources.subnets import (
    DEFAULT_SECURITY_GROUP,
    DELETED_EC2_RESOURCE,
    EC2_SECURITY_GROUP,
)
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind

VPC_FIELDS: Final = {
    "VpcId": "id",
    "CidrBlock": "cidr_block",
    "IsDefault": "is_default",
    "InstanceTenancy": "instance_tenancy",
    "EnableDnsSupport": "enable_dns_support",
    "EnableDnsHostnames": "enable_dns_hostnames",
    "EnableNetworkAddressUsageMetrics": "enable_network_address_usage_metrics",
}
SUBNET_FIELDS: Final = {
    "SubnetId": "id",
    "VpcId": "vpc_id",
    "CidrBlock": "cidr_block",
    "DefaultForAz": "default_for_az",
    "MapPublicIpOnLaunch": "map_public_ip_on_launch",
    "AssignIpv6AddressOnCreation": "assign_ipv6_address_on_creation",
    "Ipv6Native": "ipv6_native",
    "PrivateDnsNameOptionsOnLaunch": "private_dns_name_options_on_launch",
}
ROUTE_TABLE_FIELDS: Final = {
    "RouteTableId": "id",
    "VpcId": "vpc_id",
    "MainAssociationId": "main_association_id",
}
ROUTE_TARGETS: Final = {
    "GatewayId": "gateway",
    "NatGatewayId": "nat_gateway",
    "EgressOnlyInternetGatewayId": "egress_only_igw",
    "NetworkInterfaceId": "interface",
    "InstanceId": "instance",
    "TransitGatewayId": "transit_gateway",
    "VpcPeeringConnectionId": "vpc_pcx",
    "CarrierGatewayId": "carrier_gateway",
    "DestinationPrefixListId": "destination_prefix_list",
}
ACL_ENTRY_FIELDS: Final = {
    "RuleNumber": "rule_number",
    "Protocol": "protocol",
    "RuleAction": "rule_action",
    "Egress": "egress",
    "CidrBlock": "cidr_block",
    "Ipv6CidrBlock": "ipv6_cidr_block",
    "IcmpCode": "icmp_code",
    "IcmpType": "icmp_type",
    "FromPort": "port_range_from",
    "ToPort": "port_range_to",
}
DHCP_OPTIONS: Final = (
    "domain-name-servers",
    "domain-name",
    "ntp-servers",
    "netbios-name-servers",
    "netbios-node-type",
)


def open_persister(region: RegionState, backend: Any, _app: Any) -> Persister:
    install_deletion_guards(region, backend)
    if DEFAULT_SECURITY_GROUP in region.store.view(EC2_SECURITY_GROUP):
        del backend.groups[backend.default_vpc.id][DEFAULT_SECURITY_GROUP]
    # AWS's prefix lists are stored at EC2's first use, and the default VPC with them. From then on, the records
    # replace moto's defaults, whose ids are random and which the user may have changed or deleted.
    default_vpc_id = backend.default_vpc.id
    if region.store.all(PREFIX_LIST):
        for defaults in (
            backend.vpcs,
            backend.subnets,
            backend.route_tables,
            backend.network_acls,
            backend.internet_gateways,
            backend.managed_prefix_lists,
        ):
            defaults.clear()
    persister = RecordPersister(
        region,
        backend,
        RECORD_TYPES,
        prepare=partial(add_rule_to_new_default_groups, region, backend),
        on_save=partial(_inform_rds, region, backend),
    )
    # A default VPC that couldn't be restored still has its record, and keeps its groups.
    if default_vpc_id not in backend.vpcs and default_vpc_id not in region.store.view(VPC_RECORD):
        backend.groups.pop(default_vpc_id, None)
    for interface in backend.enis.values():  # A subnet would hand out these addresses again.
        if interface.instance:
            interface.subnet._subnet_ips[interface.private_ip_address] = interface.instance
    persister.flush()
    return persister


def _inform_rds(region: RegionState, backend: Any, changes: Changes) -> None:
    for (kind, name), (_, record) in changes.items():
        if kind == EC2_SECURITY_GROUP:
            region.publish_changes()
        if record is None and kind in (EC2_SECURITY_GROUP, SUBNET_RECORD, VPC_RECORD):
            # RDS accepts made-up subnets and, before EC2 is loaded, the default group. Deleted ones it refuses.
            region.store.put(DELETED_EC2_RESOURCE, name, {"Id": name})
    store_network_summaries(region, backend)


def _dump_dhcp_options(options: Any) -> Document:
    return {"DhcpOptionsId": options.id, "Options": {name: options._options[name] for name in DHCP_OPTIONS}}


def _load_dhcp_options(backend: Any, record: Document) -> None:
    options = dhcp_options.DHCPOptionsSet(backend, *(record["Options"][name] for name in DHCP_OPTIONS))
    options.id = record["DhcpOptionsId"]
    backend.dhcp_options_sets[options.id] = options


def _dump_vpc(vpc: Any) -> Document:
    return {
        **read_fields(vpc, VPC_FIELDS),
        "DhcpOptionsId": vpc.dhcp_options and vpc.dhcp_options.id,
        "CidrBlockAssociations": [
            {
                "AssociationId": item["association_id"],
                "CidrBlock": item["cidr_block"],
                "State": item["cidr_block_state"]["state"],
                "NetworkBorderGroup": item.get("ipv6_cidr_block_network_border_group"),
            }
            for item in vpc._cidr_block_association_set.values()
        ],
    }


def _load_vpc(backend: Any, record: Document) -> None:
    vpc = vpcs.VPC(backend, record["VpcId"], record["CidrBlock"], record["IsDefault"])
    write_fields(vpc, record, VPC_FIELDS)
    vpc._cidr_block_association_set = {
        item["AssociationId"]: _load_cidr_block(item) for item in record["CidrBlockAssociations"]
    }
    if options := backend.dhcp_options_sets.get(record["DhcpOptionsId"]):
        backend.associate_dhcp_options(options, vpc)
    backend.vpcs[vpc.id] = vpc
    if vpc.is_default:
        backend.default_vpc = vpc


def _load_cidr_block(item: Document) -> Document:
    ipv6 = {"ipv6_pool": "Amazon", "ipv6_cidr_block_network_border_group": item["NetworkBorderGroup"]}
    return {
        "association_id": item["AssociationId"],
        "cidr_block": item["CidrBlock"],
        "cidr_block_state": {"state": item["State"], "StatusMessage": None},
        **(ipv6 if ":" in item["CidrBlock"] else {}),
    }


def _collect_subnets(backend: Any) -> dict[str, Any]:
    return {name: subnet for zone in backend.subnets.values() for name, subnet in zone.items()}


def _dump_subnet(subnet: Any) -> Document:
    return {
        **read_fields(subnet, SUBNET_FIELDS),
        "AvailabilityZone": subnet.availability_zone,
        "Ipv6CidrBlockAssociations": [
            {
                "AssociationId": item["associationId"],
                "Ipv6CidrBlock": item["ipv6CidrBlock"],
                "State": item["ipv6CidrBlockState"]["State"],
            }
            for item in subnet.ipv6_cidr_block_associations.values()
        ],
    }


def _load_subnet(backend: Any, record: Document) -> None:
    zone = next(
        zone for zones in backend.zones.values() for zone in zones if zone.name == record["AvailabilityZone"]
    )
    ipv6 = record["Ipv6CidrBlockAssociations"]
    ipv6_block: Any = ipv6[0]["Ipv6CidrBlock"] if ipv6 else None
    subnet: Any = subnets.Subnet(
        backend, record["SubnetId"], record["VpcId"], record["CidrBlock"], ipv6_block, zone, False, False
    )
    write_fields(subnet, record, SUBNET_FIELDS)
    subnet.ipv6_cidr_block_associations = {
        item["AssociationId"]: {
            "associationId": item["AssociationId"],
            "ipv6CidrBlock": item["Ipv6CidrBlock"],
            "ipv6CidrBlockState": {"State": item["State"]},
        }
        for item in ipv6
    }
    backend.subnets[zone.name][subnet.id] = subnet


def _dump_route_table(table: Any) -> Document:
    return {
        **read_fields(table, ROUTE_TABLE_FIELDS),
        "Associations": [
            {"AssociationId": name, "TargetId": target} for name, target in table._associations.items()
        ],
        "Routes": [_dump_route(route) for route in table.routes],
    }


def _dump_route(route: Any) -> Document:
    return {
        "DestinationCidrBlock": route.destination_cidr_block,
        "DestinationIpv6CidrBlock": route.destination_ipv6_cidr_block,
        "Local": route.local,
        "VpcEndpointId": route.vpc_endpoint_id,
        **{field: target.id for field, target in read_fields(route, ROUTE_TARGETS).items() if target},
    }


def _load_route_table(backend: Any, record: Document) -> None:
    table = route_tables.RouteTable(backend, record["RouteTableId"], record["VpcId"])
    write_fields(table, record, ROUTE_TABLE_FIELDS)
    table._associations = {item["AssociationId"]: item["TargetId"] for item in record["Associations"]}
    for item in record["Routes"]:
        # A route outlives its target, and moto reads only the target's id.
        targets: Document = {
            attribute: SimpleNamespace(id=item[field])
            for field, attribute in ROUTE_TARGETS.items()
            if field in item
        }
        route = route_tables.Route(
            table,
            item["DestinationCidrBlock"],
            item["DestinationIpv6CidrBlock"],
            local=item["Local"],
            vpc_endpoint_id=item["VpcEndpointId"],
            **targets,
        )
        table._routes[route.id] = route
    backend.route_tables[table.id] = table


def _dump_acl(acl: Any) -> Document:
    return {
        "NetworkAclId": acl.id,
        "VpcId": acl.vpc_id,
        "IsDefault": acl.default,
        "Entries": [read_fields(entry, ACL_ENTRY_FIELDS) for entry in acl.network_acl_entries],
        "Associations": [
            {"AssociationId": name, "SubnetId": item.subnet_id} for name, item in acl._associations.items()
        ],
    }


def _load_acl(backend: Any, record: Document) -> None:
    acl = network_acls.NetworkAcl(backend, record["NetworkAclId"], record["VpcId"], record["IsDefault"])
    acl.network_acl_entries = [
        network_acls.NetworkAclEntry(
            backend, acl.id, **{attribute: item[field] for field, attribute in ACL_ENTRY_FIELDS.items()}
        )
        for item in record["Entries"]
    ]
    for item in record["Associations"]:
        name = item["AssociationId"]
        acl._associations[name] = network_acls.NetworkAclAssociation(backend, name, item["SubnetId"], acl.id)
    backend.network_acls[acl.id] = acl


_NETWORK_TYPES: Final = (
    SECURITY_GROUP_TYPE,
    tagged_type(
        "DhcpOptions",
        ("DhcpOptionsId",),
        lambda ec2: ec2.dhcp_options_sets,
        _dump_dhcp_options,
        _load_dhcp_options,
    ),
    tagged_type("Vpc", ("VpcId", "AssociationId"), lambda ec2: ec2.vpcs, _dump_vpc, _load_vpc),
    tagged_type(
        "Subnet", ("SubnetId", "VpcId", "AssociationId"), _collect_subnets, _dump_subnet, _load_subnet
    ),
    INTERFACE_TYPE,
)
RECORD_TYPES: Final = (
    *with_other_resources(
        _NETWORK_TYPES,
        Kind("ec2:Other"),
        """attachments carrier_gateways configurations customer_gateways default_kms_key_id ebs_encryption_by_default
        fleets flow_logs hosts iam_instance_profile_associations key_pairs launch_template_insert_order
        launch_template_name_to_ids launch_templates reservations spot_fleet_requests spot_instance_requests
        traffic_mirror_filters traffic_mirror_sessions traffic_mirror_targets transit_gateway_associations
        transit_gateway_attachments transit_gateway_propagations transit_gateways transit_gateways_route_tables
        volumes vpc_pcxs vpn_connections vpn_gateways""",
        shared="enis tagger tags",
    ),
    *GATEWAY_TYPES,
    tagged_type(
        "RouteTable",
        ("RouteTableId", "VpcId", "AssociationId", "MainAssociationId", "GatewayId"),
        lambda ec2: ec2.route_tables,
        _dump_route_table,
        _load_route_table,
    ),
    tagged_type(
        "NetworkAcl",
        ("NetworkAclId", "VpcId", "AssociationId", "SubnetId"),
        lambda ec2: ec2.network_acls,
        _dump_acl,
        _load_acl,
    ),
)
