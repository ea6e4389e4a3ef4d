"""Builds and parses the host names of a region's endpoints.

All endpoints of one account in one region share one opaque label, the customer DNS identifier (FACTS 3.5).
The label's prefix depends on the kind of endpoint (FACTS 3.1 to 3.4):

    NAME.cluster-ID.REGION.rds.amazonaws.com          writer endpoint of the cluster NAME
    NAME.cluster-ro-ID.REGION.rds.amazonaws.com       reader endpoint of the cluster NAME
    NAME.cluster-custom-ID.REGION.rds.amazonaws.com   custom endpoint NAME
    NAME.ID.REGION.rds.amazonaws.com                  instance NAME

An Aurora DSQL cluster has one name, based on its identifier: IDENTIFIER.dsql.REGION.on.aws (FACTS 10.1).
"""

import re
from enum import StrEnum
from typing import NamedTuple

RDS_DOMAIN = "rds.amazonaws.com"
DSQL_DOMAIN = "on.aws"

# The identifier has no hyphen, so its label's prefix is unambiguous.
_HOST_PATTERN = re.compile(
    r"(?P<name>[a-z0-9-]+)\.(?P<prefix>cluster-(?:ro-|custom-)?)?(?P<dns_id>[a-z0-9]+)"
    r"\.(?P<region>[a-z0-9-]+)\." + re.escape(RDS_DOMAIN)
)


class EndpointKind(StrEnum):
    WRITER = "writer"
    READER = "reader"
    CUSTOM = "custom"
    INSTANCE = "instance"


LABEL_PREFIXES = {
    EndpointKind.WRITER: "cluster-",
    EndpointKind.READER: "cluster-ro-",
    EndpointKind.CUSTOM: "cluster-custom-",
    EndpointKind.INSTANCE: "",
}
"""The text that precedes the DNS identifier in a host name, for each kind of endpoint."""


class HostName(NamedTuple):
    """The parts of an endpoint's host name. `name` identifies the cluster, custom endpoint or instance."""

    kind: EndpointKind
    name: str
    dns_id: str
    region: str


def cluster_endpoint(name: str, dns_id: str, region: str) -> str:
    """Return the host name of the cluster's writer endpoint (FACTS 3.1)."""
    return _format_host(EndpointKind.WRITER, name, dns_id, region)


def reader_endpoint(name: str, dns_id: str, region: str) -> str:
    """Return the host name of the cluster's reader endpoint (FACTS 3.2)."""
    return _format_host(EndpointKind.READER, name, dns_id, region)


def custom_endpoint(name: str, dns_id: str, region: str) -> str:
    """Return the host name of the custom endpoint `name` (FACTS 3.4)."""
    return _format_host(EndpointKind.CUSTOM, name, dns_id, region)


def instance_endpoint(name: str, dns_id: str, region: str) -> str:
    """Return the instance's host name, which doesn't change with its role (FACTS 3.3)."""
    return _format_host(EndpointKind.INSTANCE, name, dns_id, region)


def global_endpoint(name: str, dns_id: str) -> str:
    """Return the host name of a global database's writer, which is the same in every Region (FACTS 3.6)."""
    return normalize_host(f"{name}.global-{dns_id}.global.{RDS_DOMAIN}")


def proxy_endpoint(name: str, dns_id: str, region: str, *, additional: bool = False) -> str:
    """Return the host name of an RDS proxy's default endpoint, or of the `additional` endpoint `name`."""
    return normalize_host(f"{name}{'.endpoint' if additional else ''}.proxy-{dns_id}.{region}.{RDS_DOMAIN}")


def dsql_domain(region: str) -> str:
    """Return the domain of a Region's DSQL clusters."""
    return f"dsql.{region}.{DSQL_DOMAIN}"


def dsql_endpoint(identifier: str, region: str) -> str:
    return normalize_host(f"{identifier}.{dsql_domain(region)}")


def normalize_host(host: str) -> str:
    """Return the host name in lower case and without a trailing dot."""
    return host.lower().removesuffix(".")


def is_aws_database_host(host: str) -> bool:
    """Return whether a host name is in the domain of RDS or DSQL. The endpoint needn't exist."""
    return normalize_host(host).endswith((f".{RDS_DOMAIN}", f".{DSQL_DOMAIN}"))


def parse_host_name(host: str) -> HostName | None:
    """Split an endpoint's host name into its parts, ignoring case. Return None for any other name."""
    match = _HOST_PATTERN.fullmatch(normalize_host(host))
    if match is None:
        return None
    prefix = match["prefix"] or ""
    kind = next(kind for kind, known in LABEL_PREFIXES.items() if known == prefix)
    return HostName(kind, match["name"], match["dns_id"], match["region"])


def _format_host(kind: EndpointKind, name: str, dns_id: str, region: str) -> str:
    return normalize_host(f"{name}.{LABEL_PREFIXES[kind]}{dns_id}.{region}.{RDS_DOMAIN}")
