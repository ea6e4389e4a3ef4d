"""Stores what a VPC's routes lead to: gateways, endpoints, prefix lists, and their interfaces and addresses."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

from moto.ec2.models import (
    elastic_ip_addresses,
    elastic_network_interfaces,
    internet_gateways,
    managed_prefixes,
    nat_gateways,
    vpcs,
)

from aurora_lab.common.patching import patched
from aurora_lab.emulator.controlplane.moto.persistence.fields import (
    dump_time,
    load_time,
    read_fields,
    write_fields,
)
from aurora_lab.emulator.controlplane.moto.persistence.records import RecordType
from aurora_lab.emulator.controlplane.store import Document, Kind

PREFIX_LIST: Final = Kind[Document]("ec2:PrefixList")

EGRESS_GATEWAY_FIELDS: Final = {"EgressOnlyInternetGatewayId": "id", "VpcId": "vpc_id", "State": "state"}
PREFIX_LIST_FIELDS: Final = {
    "PrefixListId": "id",
    "PrefixListArn": "prefix_list_arn",
    "PrefixListName": "prefix_list_name",
    "AddressFamily": "address_family",
    "MaxEntries": "max_entries",
    "OwnerId": "resource_owner_id",
    "State": "state",
    "Version": "version",
}
INTERFACE_FIELDS: Final = {
    "NetworkInterfaceId": "id",
    "Description": "description",
    "InterfaceType": "interface_type",
    "MacAddress": "mac_address",
    "PrivateDnsName": "private_dns_name",
    "PrivateIpAddress": "private_ip_address",
    "PrivateIpAddresses": "private_ip_addresses",
    "Ipv6Addresses": "ipv6_addresses",
    "PublicIp": "public_ip",
    "SourceDestCheck": "source_dest_check",
}
ADDRESS_FIELDS: Final = {
    "PublicIp": "public_ip",
    "AllocationId": "allocation_id",
    "AssociationId": "association_id",
    "Domain": "domain",
}
NAT_GATEWAY_FIELDS: Final = {
    "NatGatewayId": "id",
    "SubnetId": "subnet_id",
    "VpcId": "vpc_id",
    "State": "state",
    "ConnectivityType": "connectivity_type",
    "PrivateIp": "private_ip",
}
NAT_ADDRESS_KEYS: Final = {
    "AllocationId": "allocationId",
    "AssociationId": "associationId",
    "NetworkInterfaceId": "networkInterfaceId",
    "PrivateIp": "privateIp",
    "PublicIp": "publicIp",
}
ENDPOINT_FIELDS: Final = {
    "VpcEndpointId": "id",
    "VpcId": "vpc_id",
    "ServiceName": "service_name",
    "VpcEndpointType": "vpc_endpoint_type",
    "State": "state",
    "PolicyDocument": "policy_document",
    "RouteTableIds": "route_table_ids",
    "SubnetIds": "subnet_ids",
    "NetworkInterfaceIds": "network_interface_ids",
    "SecurityGroupIds": "security_group_ids",
    "PrivateDnsEnabled": "private_dns_enabled",
    "PrefixListId": "destination_prefix_list_id",
}
DNS_ENTRY_KEYS: Final = {"DnsName": "dns_name", "HostedZoneId": "hosted_zone_id"}


def tagged_type(
    name: str,
    handles: Sequence[str],
    collect: Callable[[Any], Mapping[str, Any]],
    dump: Callable[[Any], Document],
    load: Callable[[Any, Document], None],
) -> RecordType:
    """Return the record type of an EC2 resource. It adds the tags, which moto keeps apart from the resource."""

    def dump_with_tags(backend: Any, model: Any) -> Document:
        return {**dump(model), "Tags": backend.tags.get(model.id, {})}

    def load_with_tags(backend: Any, record: Document) -> None:
        tags = record["Tags"]
        load(backend, record)
        if tags:
            backend.tags[record.get("AllocationId") or record[handles[0]]] = tags

    return RecordType(Kind(f"ec2:{name}"), handles, collect, dump_with_tags, load_with_tags)


def _dump_internet_gateway(gateway: Any) -> Document:
    return {"InternetGatewayId": gateway.id, "VpcId": gateway.vpc and gateway.vpc.id}


def _load_internet_gateway(backend: Any, record: Document) -> None:
    gateway = internet_gateways.InternetGateway(backend)
    gateway.id = record["InternetGatewayId"]
    gateway.vpc = backend.vpcs.get(record["VpcId"])
    backend.internet_gateways[gateway.id] = gateway


def _load_egress_gateway(backend: Any, record: Document) -> None:
    gateway = internet_gateways.EgressOnlyInternetGateway(backend, record["VpcId"])
    write_fields(gateway, record, EGRESS_GATEWAY_FIELDS)
    backend.egress_only_internet_gateways[gateway.id] = gateway


def _dump_prefix_list(prefix_list: Any) -> Document:
    versions = [{"Version": version, "Entries": entries} for version, entries in prefix_list.entries.items()]
    return {**read_fields(prefix_list, PREFIX_LIST_FIELDS), "Versions": versions}


def _load_prefix_list(backend: Any, record: Document) -> None:
    prefix_list = managed_prefixes.ManagedPrefixList(backend, backend.region_name)
    write_fields(prefix_list, record, PREFIX_LIST_FIELDS)
    prefix_list.entries = {item["Version"]: item["Entries"] for item in record["Versions"]}
    backend.managed_prefix_lists[prefix_list.id] = prefix_list


def _collect_interfaces(backend: Any) -> dict[str, Any]:
    # An instance's interfaces are stored with it, and moto lets a subnet be deleted before its interfaces.
    return {
        name: interface
        for name, interface in backend.enis.items()
        if interface.instance is None
        and any(interface.subnet.id in zone for zone in backend.subnets.values())
    }


def _dump_interface(interface: Any) -> Document:
    vars(interface).setdefault("private_dns_name", None)  # Older versions of moto may leave it unset.
    return {
        **read_fields(interface, INTERFACE_FIELDS),
        "SubnetId": interface.subnet.id,
        "GroupIds": [group.id for group in interface.group_set],
    }


def _load_interface(backend: Any, record: Document) -> None:
    interface = elastic_network_interfaces.NetworkInterface(
        backend, record["SubnetId"], record["PrivateIpAddress"], group_ids=record["GroupIds"]
    )
    write_fields(interface, record, INTERFACE_FIELDS)
    backend.enis[interface.id] = interface


def _dump_address(address: Any) -> Document:
    return {**read_fields(address, ADDRESS_FIELDS), "NetworkInterfaceId": address.eni and address.eni.id}


def _load_address(backend: Any, record: Document) -> None:
    address = elastic_ip_addresses.ElasticAddress(backend, record["Domain"])
    write_fields(address, record, ADDRESS_FIELDS)
    address.id = address.allocation_id
    address.eni = backend.enis.get(record["NetworkInterfaceId"])
    address.instance = address.eni and address.eni.instance
    if address.eni is None:
        address.association_id = None
    backend.addresses.append(address)


def _dump_nat_gateway(gateway: Any) -> Document:
    return {
        **read_fields(gateway, NAT_GATEWAY_FIELDS),
        "CreateTime": dump_time(gateway._created_at),
        "Addresses": [
            {field: item[key] for field, key in NAT_ADDRESS_KEYS.items() if key in item}
            for item in gateway.address_set
        ],
    }


def _load_nat_gateway(backend: Any, record: Document) -> None:
    interface = backend.enis.get(record["Addresses"][0]["NetworkInterfaceId"])
    # The constructor would create another interface, and a deleted gateway's subnet may be gone.
    with patched(nat_gateways.NatGateway, "__init__", lambda *_arguments: None):
        gateway: Any = nat_gateways.NatGateway(backend, record["SubnetId"], "")
    write_fields(gateway, record, NAT_GATEWAY_FIELDS)
    gateway.ec2_backend = backend
    gateway._eni = interface
    gateway._created_at = load_time(record["CreateTime"])
    gateway.address_set = [
        {NAT_ADDRESS_KEYS[field]: value for field, value in item.items()} for item in record["Addresses"]
    ]
    backend.nat_gateways[gateway.id] = gateway


def _dump_endpoint(endpoint: Any) -> Document:
    return {
        **read_fields(endpoint, ENDPOINT_FIELDS),
        "CreationTimestamp": dump_time(endpoint.creation_timestamp),
        "DnsEntries": [
            {field: item[key] for field, key in DNS_ENTRY_KEYS.items()} for item in endpoint.dns_entries or ()
        ],
    }


def _load_endpoint(backend: Any, record: Document) -> None:
    endpoint = vpcs.VPCEndPoint(
        backend, record["VpcEndpointId"], record["VpcId"], record["ServiceName"], None, None, []
    )
    write_fields(endpoint, record, ENDPOINT_FIELDS)
    endpoint.creation_timestamp = load_time(record["CreationTimestamp"])
    endpoint.dns_entries = [
        {key: item[field] for field, key in DNS_ENTRY_KEYS.items()} for item in record["DnsEntries"]
    ]
    backend.vpc_end_points[endpoint.id] = endpoint


INTERFACE_TYPE: Final = tagged_type(
    "NetworkInterface", ("NetworkInterfaceId",), _collect_interfaces, _dump_interface, _load_interface
)
GATEWAY_TYPES: Final = (
    tagged_type(
        "InternetGateway",
        ("InternetGatewayId",),
        lambda ec2: ec2.internet_gateways,
        _dump_internet_gateway,
        _load_internet_gateway,
    ),
    tagged_type(
        "EgressOnlyInternetGateway",
        ("EgressOnlyInternetGatewayId",),
        lambda ec2: ec2.egress_only_internet_gateways,
        lambda gateway: read_fields(gateway, EGRESS_GATEWAY_FIELDS),
        _load_egress_gateway,
    ),
    tagged_type(
        "PrefixList",
        ("PrefixListId",),
        lambda ec2: ec2.managed_prefix_lists,
        _dump_prefix_list,
        _load_prefix_list,
    ),
    tagged_type(
        "Address",
        ("PublicIp", "AllocationId", "AssociationId", "NetworkInterfaceId"),
        lambda ec2: {address.public_ip: address for address in ec2.addresses},
        _dump_address,
        _load_address,
    ),
    tagged_type(
        "NatGateway", ("NatGatewayId",), lambda ec2: ec2.nat_gateways, _dump_nat_gateway, _load_nat_gateway
    ),
    tagged_type(
        "VpcEndpoint", ("VpcEndpointId",), lambda ec2: ec2.vpc_end_points, _dump_endpoint, _load_endpoint
    ),
)
