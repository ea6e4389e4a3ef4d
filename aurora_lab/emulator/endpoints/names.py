"""The host names of a region's endpoints: how to make them, and how to read them.

All endpoints of one account in one region share one opaque label, the customer DNS identifier (FACTS 3.5).
The label's prefix depends on the kind of endpoint (FACTS 3.1 to 3.4):

    NAME.cluster-ID.REGION.rds.amazonaws.com          writer endpoint of the cluster NAME
    NAME.cluster-ro-ID.REGION.rds.amazonaws.com       reader endpoint of the cluster NAME
    NAME.cluster-custom-ID.REGION.rds.amazonaws.com   custom endpoint NAME
    NAME.ID.REGION.rds.amazonaws.com                  instance NAME

A cluster of Aurora DSQL has one name, made of its identifier: IDENTIFIER.dsql.REGION.on.aws (FACTS 10.1).
"""

from __future__ import annotations

import re
from enum import StrEnum
from typing import NamedTuple

DOMAIN = "rds.amazonaws.com"
DSQL_DOMAIN = "on.aws"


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
"""The prefix of the DNS identifier in its label, for each kind."""

# The identifier has no hyphen, so its label's prefix is unambiguous.
_HOST = re.compile(
    r"(?P<name>[a-z0-9-]+)\.(?P<prefix>cluster-(?:ro-|custom-)?)?(?P<dns_id>[a-z0-9]+)"
    r"\.(?P<region>[a-z0-9-]+)\." + re.escape(DOMAIN)
)


class HostName(NamedTuple):
    """The parts of a host name. `name`: the cluster, the custom endpoint or the instance."""

    kind: EndpointKind
    name: str
    dns_id: str
    region: str


def cluster_endpoint(name: str, dns_id: str, region: str) -> str:
    """The writer endpoint of the cluster `name` (FACTS 3.1)."""
    return _host(EndpointKind.WRITER, name, dns_id, region)


def reader_endpoint(name: str, dns_id: str, region: str) -> str:
    """The reader endpoint of the cluster `name` (FACTS 3.2)."""
    return _host(EndpointKind.READER, name, dns_id, region)


def custom_endpoint(name: str, dns_id: str, region: str) -> str:
    """The custom endpoint `name` (FACTS 3.4)."""
    return _host(EndpointKind.CUSTOM, name, dns_id, region)


def instance_endpoint(name: str, dns_id: str, region: str) -> str:
    """The endpoint of the instance `name`; it stays when the instance changes its role (FACTS 3.3)."""
    return _host(EndpointKind.INSTANCE, name, dns_id, region)


def global_endpoint(name: str, dns_id: str) -> str:
    """The writer endpoint of the global database `name`, in whichever Region its writer is (FACTS 3.6)."""
    return normal(f"{name}.global-{dns_id}.global.{DOMAIN}")


def proxy_endpoint(name: str, dns_id: str, region: str, *, own: bool = False) -> str:
    """An endpoint of an RDS proxy: its default one or, with `own`, the further endpoint `name`."""
    return normal(f"{name}{'.endpoint' if own else ''}.proxy-{dns_id}.{region}.{DOMAIN}")


def dsql_domain(region: str) -> str:
    """The end of the names of a region's DSQL clusters."""
    return f"dsql.{region}.{DSQL_DOMAIN}"


def dsql_endpoint(identifier: str, region: str) -> str:
    return normal(f"{identifier}.{dsql_domain(region)}")


def normal(host: str) -> str:
    """A host name as the region writes it: lower case, without the dot of a fully qualified name."""
    return host.lower().removesuffix(".")


def is_aurora(host: str) -> bool:
    """Whether a host name is in the domains of AWS's databases, whatever it leads to."""
    return normal(host).endswith((f".{DOMAIN}", f".{DSQL_DOMAIN}"))


def parse(host: str) -> HostName | None:
    """The parts of an endpoint's host name, in any case; None if it isn't one."""
    match = _HOST.fullmatch(normal(host))
    if match is None:
        return None
    prefix = match["prefix"] or ""
    kind = next(kind for kind, known in LABEL_PREFIXES.items() if known == prefix)
    return HostName(kind, match["name"], match["dns_id"], match["region"])


def _host(kind: EndpointKind, name: str, dns_id: str, region: str) -> str:
    return normal(f"{name}.{LABEL_PREFIXES[kind]}{dns_id}.{region}.{DOMAIN}")
