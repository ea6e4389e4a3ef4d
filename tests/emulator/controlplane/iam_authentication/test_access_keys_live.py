"""Auth tokens that are signed with the access key of an IAM user."""

import boto3
import pytest

from support.live.dsql import DsqlCluster
from support.live.region import MASTER_USERNAME, unique_name


@pytest.mark.slow
@pytest.mark.parametrize("service", ["rds", "dsql"])
def test_token_needs_an_active_key_and_its_secret(region, service):
    iam, user = region.boto_client("iam"), {"UserName": unique_name("u")}
    iam.create_user(**user)
    key = iam.create_access_key(**user)["AccessKey"]
    if service == "rds":
        options = {"EnableIAMDatabaseAuthentication": True}
        host = region.describe_cluster(region.create_cluster(**options))["Endpoint"]
        region.query(host, f"GRANT rds_iam TO {MASTER_USERNAME}")
    else:
        host = DsqlCluster(region).host

    def sign_in(secret=key["SecretAccessKey"]):
        api = boto3.client(
            service, region.info.region, aws_access_key_id=key["AccessKeyId"], aws_secret_access_key=secret
        )
        if service == "rds":
            return region.connection_error(
                host, password=api.generate_db_auth_token(host, region.info.port, MASTER_USERNAME)
            )
        token = api.generate_db_connect_admin_auth_token(host, region.info.region)
        return region.connection_error(host, user="admin", password=token)

    assert sign_in() == ""
    assert "signature does not match" in sign_in("wrong")
    iam.update_access_key(**user, AccessKeyId=key["AccessKeyId"], Status="Inactive")
    assert "deleted or inactive" in sign_in()
    iam.delete_access_key(**user, AccessKeyId=key["AccessKeyId"])
    assert "deleted or inactive" in sign_in()
