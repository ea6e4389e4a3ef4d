"""The region against behavior that AWS recorded on real accounts, on real servers."""

from collections.abc import Iterator

import pytest

from support.api.recorded import Case, Replay, read_cases
from support.live.cluster import ClusterFactory
from support.live.region import LocalRegion, start_local_region

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def region(mysql_cluster_factory: ClusterFactory) -> Iterator[LocalRegion]:  # noqa: ARG001 - it skips where there is no MySQL
    with start_local_region(scale=10.0) as local_region:
        yield local_region


@pytest.fixture(scope="module")
def logins(region: LocalRegion) -> dict[str, str]:
    """As in the sources, the clusters' security group admits nobody: the Data API doesn't pass through it."""
    replay = Replay(region.boto_client)
    replay.run("ec2:CreateSecurityGroup GroupName: closed, Description: d => $closed = GroupId")
    logins = {}
    for name, engine in ("pg", "aurora-postgresql"), ("my", "aurora-mysql"):
        replay.run(
            f"CreateDBCluster {name} Engine: {engine}, DatabaseName: shop, EnableHttpEndpoint: true, $serverless, "
            "VpcSecurityGroupIds: [$closed], MasterUserPassword: null, ManageMasterUserPassword: true "
            "=> $login = MasterUserSecret.SecretArn"
        )
        replay.run(f"CreateDBInstance {name} $member, Engine: {engine}, DBClusterIdentifier: {name}")
        logins[name] = (
            f"resourceArn: {replay.values['arn']}:cluster:{name}, secretArn: '{replay.values['login']}'"
        )
        logins[f"on_{name}"] = f"{logins[name]}, database: shop"
    assert not replay.differences
    return logins


@pytest.mark.parametrize("case", read_cases("live"), ids=lambda case: case.sources[0])
def test_region_behaves_as_recorded(case: Case, region: LocalRegion, logins: dict[str, str]) -> None:
    Replay(region.boto_client, **logins).check(case)
