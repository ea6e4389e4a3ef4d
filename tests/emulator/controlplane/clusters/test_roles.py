"""Adding IAM roles to a cluster, and removing them."""

import pytest

ROLE = "arn:aws:iam::123456789012:role/import"
IMPORT = {"DBClusterIdentifier": "shop", "RoleArn": ROLE, "FeatureName": "s3Import"}


@pytest.fixture
def region(fake_region):
    fake_region.create_cluster("shop")
    fake_region.rds("AddRoleToDBCluster", **IMPORT)
    return fake_region


def test_role_is_listed_until_it_is_removed(region):
    roles = region.describe_cluster("shop")["AssociatedRoles"]
    assert roles == [{"RoleArn": ROLE, "Status": "ACTIVE", "FeatureName": "s3Import"}]
    region.rds("RemoveRoleFromDBCluster", **IMPORT)
    assert region.describe_cluster("shop")["AssociatedRoles"] == []


@pytest.mark.extended
@pytest.mark.parametrize(
    ("action", "changes", "code"),
    [
        ("AddRoleToDBCluster", {}, "DBClusterRoleAlreadyExists"),
        ("AddRoleToDBCluster", {"RoleArn": f"{ROLE}2"}, "InvalidParameterValue"),
        ("AddRoleToDBCluster", {"RoleArn": "import", "FeatureName": "Lambda"}, "InvalidParameterValue"),
        ("AddRoleToDBCluster", {"RoleArn": f"{ROLE}2", "FeatureName": ""}, "InvalidParameterValue"),
        ("AddRoleToDBCluster", {"DBClusterIdentifier": "other"}, "DBClusterNotFoundFault"),
        ("RemoveRoleFromDBCluster", {"RoleArn": f"{ROLE}2"}, "DBClusterRoleNotFound"),
        ("RemoveRoleFromDBCluster", {"FeatureName": "Lambda"}, "DBClusterRoleNotFound"),
    ],
)
def test_invalid_request_changes_nothing(region, action, changes, code):
    assert region.rds.expect_error(action, **IMPORT | changes)[0] == code
    assert len(region.describe_cluster("shop")["AssociatedRoles"]) == 1


def test_sixth_role_exceeds_the_quota(region):
    requests = [IMPORT | {"RoleArn": f"{ROLE}{n}", "FeatureName": f"feature{n}"} for n in range(5)]
    for request in requests[:4]:
        region.rds("AddRoleToDBCluster", **request)
    assert region.rds.expect_error("AddRoleToDBCluster", **requests[4])[0] == "DBClusterRoleQuotaExceeded"
