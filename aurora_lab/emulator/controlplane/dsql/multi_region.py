"""Multi-Region DSQL clusters: linked clusters that form one database (FACTS 10.32, 10.35).

Each Region has a cluster with an endpoint. All endpoints resolve to one PostgreSQL server, so a commit in one Region
is visible in the others at once, and the first of two conflicting commits wins in any Region.

    PENDING_SETUP     until the clusters list each other as peers   → CREATING, all together
    PENDING_DELETE    until each of them has been deleted           → DELETING, all together

When Regions fail, the other Regions' endpoints stay available as long as they form a majority, counting the witness.
"""

from aurora_lab.emulator.controlplane.dsql.documents import (
    DSQL_CLUSTER,
    DsqlCluster,
    linked_cluster_arns,
    server_owner_arn,
)
from aurora_lab.emulator.controlplane.state.arns import parse_arn
from aurora_lab.emulator.controlplane.state.outages import failed_regions, isolated_regions
from aurora_lab.emulator.controlplane.state.region_state import RegionState

# The number of linked clusters, with and without a witness Region (FACTS 10.35).
CLUSTERS_WITH_WITNESS = 2
CLUSTERS_WITHOUT_WITNESS = 3


def find_cluster_by_arn(region: RegionState, arn: str) -> tuple[RegionState | None, DsqlCluster | None]:
    """Return the Region and the cluster that an ARN names. Both are None if that Region isn't open yet."""
    parsed = parse_arn(arn)
    cluster_region = region.regions.get(parsed.region) if parsed is not None else None
    if parsed is None or cluster_region is None:
        return None, None
    return cluster_region, cluster_region.store.get(DSQL_CLUSTER, parsed.name)


def find_server_owner(region: RegionState, cluster: DsqlCluster) -> tuple[RegionState, DsqlCluster] | None:
    """Return the Region and the cluster whose server stores this cluster's data.

    Return None while the lab is still opening its Regions.
    """
    owner_region, owner = find_cluster_by_arn(region, server_owner_arn(cluster))
    return None if owner_region is None or owner is None else (owner_region, owner)


def unavailable_reason(region: RegionState, cluster: DsqlCluster) -> str:
    """Return why a cluster's endpoint is unavailable, as a clause for a message, or "" if it is available."""
    first_region = region.regions.first
    down_regions = set(failed_regions(first_region))
    cut_off_regions = set(isolated_regions(first_region))
    if region.name in down_regions:
        return f"the Region {region.name} is down, until `aurora-lab fault region {region.name} --undo`"
    if len(linked_cluster_arns(cluster)) > 1:
        if region.name in cut_off_regions:
            return (
                f"the Region {region.name} is cut off from the cluster's other Regions, until "
                f"`aurora-lab fault network {region.name} --undo`"
            )
        region_names = linked_region_names(cluster)
        if 2 * len(region_names - down_regions - cut_off_regions) <= len(region_names):
            return "most of the cluster's Regions can't be reached"
    if cluster["status"] not in ("ACTIVE", "UPDATING"):
        return f"cluster {cluster['identifier']} is {cluster['status']}"
    return ""


def linked_region_names(cluster: DsqlCluster) -> set[str]:
    """Return the Regions of a cluster, its peers and its witness."""
    witness = cluster.get("multiRegionProperties", {}).get("witnessRegion")
    names = {parsed.region for arn in linked_cluster_arns(cluster) if (parsed := parse_arn(arn)) is not None}
    return names | ({witness} if witness else set())


def next_linked_status(region: RegionState, cluster: DsqlCluster) -> str | None:
    """Return the status that follows PENDING_SETUP or PENDING_DELETE, or None if a peer isn't ready."""
    lookups = [find_cluster_by_arn(region, arn) for arn in linked_cluster_arns(cluster)]
    first_region = region.regions.first
    if any(peer_region is None for peer_region, _ in lookups) or linked_region_names(cluster) & {
        *failed_regions(first_region),
        *isolated_regions(first_region),
    }:
        return None
    peers = [peer for _, peer in lookups]
    if cluster["status"] == "PENDING_DELETE":
        all_deleted = all(peer is None or peer["status"] in ("PENDING_DELETE", "DELETING") for peer in peers)
        return "DELETING" if all_deleted else None
    if cluster["status"] == "PENDING_SETUP":
        return "CREATING" if _is_link_confirmed(cluster, peers) else None
    return None


def _is_link_confirmed(cluster: DsqlCluster, peers: list[DsqlCluster | None]) -> bool:
    """Return whether all clusters list each other and the same witness."""
    witness = cluster["multiRegionProperties"].get("witnessRegion")
    arns = set(linked_cluster_arns(cluster))
    return len(arns) == (CLUSTERS_WITH_WITNESS if witness else CLUSTERS_WITHOUT_WITNESS) and all(
        peer is not None
        and peer["status"] != "DELETING"
        and set(linked_cluster_arns(peer)) == arns
        and peer["multiRegionProperties"].get("witnessRegion") == witness
        for peer in peers
    )
