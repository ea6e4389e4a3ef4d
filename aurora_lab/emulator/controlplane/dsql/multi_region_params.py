"""Validates the parameter `multiRegionProperties`: a DSQL cluster's peers and witness (FACTS 10.35)."""

from collections.abc import Iterable

from aurora_lab.emulator.controlplane.dsql.documents import DsqlCluster, linked_cluster_arns
from aurora_lab.emulator.controlplane.dsql.errors import SERVICE, cluster_not_found_error, validation_error
from aurora_lab.emulator.controlplane.dsql.multi_region import (
    CLUSTERS_WITH_WITNESS,
    CLUSTERS_WITHOUT_WITNESS,
    find_cluster_by_arn,
)
from aurora_lab.emulator.controlplane.schema.shapes import MultiRegionProperties
from aurora_lab.emulator.controlplane.state.arns import parse_arn
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document

AMERICAN_REGIONS = frozenset({"us-east-1", "us-east-2", "us-west-2", "ca-central-1", "ca-west-1"})
ASIAN_REGIONS = frozenset(
    {"ap-east-1", "ap-south-1", "ap-northeast-3", "ap-northeast-2", "ap-southeast-1", "ap-northeast-1"}
)
EUROPEAN_REGIONS = frozenset(
    {"eu-central-1", "eu-west-1", "eu-west-2", "eu-west-3", "eu-south-2", "eu-north-1"}
)
LINKABLE_REGIONS = AMERICAN_REGIONS | ASIAN_REGIONS | EUROPEAN_REGIONS
"""The Regions that linked clusters and their witness can be in (FACTS 10.36)."""


def multi_region_properties_for_create(
    region: RegionState, arn: str, params: Document
) -> MultiRegionProperties | None:
    """Return a new cluster's peers and witness, or None for a single-Region cluster. Raises AwsError."""
    enabled, witness, peer_arns = _unpack_properties(params)
    if enabled is False:
        if witness or peer_arns:
            raise validation_error(
                "witnessRegion and clusters must be omitted when multiRegionEnabled is false."
            )
        return None
    return _build_properties(region, arn, witness, peer_arns)


def multi_region_properties_for_update(
    region: RegionState, cluster: DsqlCluster, params: Document
) -> MultiRegionProperties:
    """Return the updated peers and witness of a cluster that is PENDING_SETUP. Raises AwsError."""
    if cluster["status"] != "PENDING_SETUP":
        raise validation_error("Peers and witness can only be set while a cluster is PENDING_SETUP.")
    enabled, witness, peer_arns = _unpack_properties(params)
    if enabled is False:
        raise validation_error("A multi-Region cluster can't be changed to a single-Region cluster.")
    current_witness = cluster["multiRegionProperties"].get("witnessRegion")
    if witness and not current_witness:
        raise validation_error(
            "This cluster was created without a witness Region, so it must be linked with two peer clusters "
            "instead."
        )
    return _build_properties(
        region,
        cluster["arn"],
        witness or current_witness,
        linked_cluster_arns(cluster) if peer_arns is None else peer_arns,
    )


def _unpack_properties(params: Document) -> tuple[bool | None, str | None, list[str] | None]:
    if not params:
        raise validation_error("multiRegionProperties needs witnessRegion, clusters or multiRegionEnabled.")
    return params.get("multiRegionEnabled"), params.get("witnessRegion"), params.get("clusters")


def _build_properties(
    region: RegionState, arn: str, witness: str | None, peer_arns: Iterable[str] | None
) -> MultiRegionProperties:
    peers = [peer for peer in dict.fromkeys(peer_arns or ()) if peer != arn]
    max_peers = (CLUSTERS_WITH_WITNESS if witness else CLUSTERS_WITHOUT_WITNESS) - 1
    if len(peers) > max_peers:
        raise validation_error(
            f"{'With' if witness else 'Without'} a witness Region, a cluster's number of peers can be at most "
            f"{max_peers}."
        )
    region_names = [
        region.name,
        *(_validate_peer(region, peer, witness) for peer in peers),
        *([witness] if witness else []),
    ]
    if len(set(region_names)) < len(region_names):
        raise validation_error(
            f"Each cluster and the witness need a Region of their own, not {', '.join(region_names)}."
        )
    if unsupported_regions := [name for name in region_names if name not in LINKABLE_REGIONS]:
        raise validation_error(f"There are no multi-Region clusters in {', '.join(unsupported_regions)}.")
    properties: MultiRegionProperties = {"clusters": [arn, *peers]}
    return {"witnessRegion": witness, **properties} if witness else properties


def _validate_peer(region: RegionState, arn: str, witness: str | None) -> str:
    """Return a peer's Region. Raise AwsError unless the peer is PENDING_SETUP and has this witness."""
    parsed = parse_arn(arn)
    _, peer = find_cluster_by_arn(region, arn)
    expected = (SERVICE, region.account, "cluster")
    if parsed is None or peer is None or (parsed.service, parsed.account, parsed.kind) != expected:
        raise cluster_not_found_error(arn)
    if peer["status"] != "PENDING_SETUP":
        raise validation_error(
            f"Cluster {arn} is {peer['status']}: only a cluster that is PENDING_SETUP can be linked."
        )
    if peer["multiRegionProperties"].get("witnessRegion") != witness:
        raise validation_error(
            f"Cluster {arn} has a different witness Region setting. Linked clusters must all use the same one."
        )
    return parsed.region
