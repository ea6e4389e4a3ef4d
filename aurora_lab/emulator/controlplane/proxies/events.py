"""The RDS events about proxies (UG `rds-proxy.events`)."""

from aurora_lab.emulator.controlplane.schema.documents import Proxy
from aurora_lab.emulator.controlplane.state.region_state import RegionState

PROXY_CREATED = "creation", "RDS-EVENT-0203", "RDS created DB proxy {name}."
PROXY_MODIFIED = "configuration change", "RDS-EVENT-0204", "RDS modified DB proxy {name}."
PROXY_DELETED = "deletion", "RDS-EVENT-0205", "RDS deleted DB proxy {name}."
ENDPOINT_CREATED = "creation", "RDS-EVENT-0206", "RDS created endpoint {other} for DB proxy {name}."
ENDPOINT_MODIFIED = (
    "configuration change",
    "RDS-EVENT-0207",
    "RDS modified endpoint {other} of DB Proxy {name}.",
)
ENDPOINT_DELETED = "deletion", "RDS-EVENT-0208", "RDS deleted endpoint {other} for DB proxy {name}."
INSTANCE_ADDED = (
    "configuration change",
    "RDS-EVENT-0213",
    "RDS detected the addition of the DB instance and automatically added it to the target group of the DB proxy "
    "{name}.",
)
INSTANCE_REMOVED = (
    "configuration change",
    "RDS-EVENT-0214",
    "RDS detected deletion of DB instance {other} and automatically removed it from target group default of DB proxy "
    "{name}.",
)
CLUSTER_REMOVED = (
    "configuration change",
    "RDS-EVENT-0215",
    "RDS detected deletion of DB cluster {other} and automatically removed it from target group default of DB proxy "
    "{name}.",
)
ENDPOINT_EVENTS = ENDPOINT_CREATED, ENDPOINT_MODIFIED, ENDPOINT_DELETED


def emit_proxy_event(
    region: RegionState, proxy: Proxy, event: tuple[str, str, str], resource_name: str = ""
) -> None:
    """Add an event to RDS's event log. `resource_name` is the endpoint or database in its message."""
    category, event_id, message = event
    name = proxy["DBProxyName"]
    document = {
        "SourceIdentifier": resource_name if event in ENDPOINT_EVENTS else name,
        "SourceType": "db-proxy",
        "Message": message.format(name=name, other=resource_name),
        "EventCategories": [category],
        "SourceArn": region.arn("db-proxy", name),
        "_lab": {"event_id": event_id},
    }
    region.store.add_event(region.now(), document)
