"""IAM database authentication on Aurora MySQL: a user of AWSAuthenticationPlugin logs in with an auth token."""

import sys
from collections.abc import Iterator
from typing import Any

import pymysql
import pytest

from aurora_lab.emulator.client.client import endpoint_socket_addresses
from aurora_lab.emulator.runtime.mysql.versions import DEFAULT_VERSION
from support.live.mysql_cluster import require_mysql_runtime
from support.live.region import MASTER_USERNAME, PASSWORD, LocalRegion, start_local_region
from support.waiting import eventually

pytestmark = [
    pytest.mark.extended,
    pytest.mark.skipif(sys.platform != "linux", reason="the plugin is for Linux"),
]
IDENTITY_SQL = "SELECT CURRENT_USER(), @@innodb_read_only"


@pytest.fixture(
    scope="module",
    params=[
        DEFAULT_VERSION,
        pytest.param("8.0.mysql_aurora.3.05.2", marks=pytest.mark.slow),
    ],
)
def region(request: pytest.FixtureRequest) -> Iterator[LocalRegion]:
    require_mysql_runtime(request.param)
    with start_local_region(scale=3.0) as local_region:
        cluster_params = {"DBClusterIdentifier": "shop", "Engine": "aurora-mysql"}
        login = {"MasterUsername": MASTER_USERNAME, "MasterUserPassword": PASSWORD}
        local_region.rds.create_db_cluster(
            **cluster_params, **login, EngineVersion=request.param, EnableIAMDatabaseAuthentication=True
        )
        for name in ("shop-1", "shop-2"):
            local_region.rds.create_db_instance(
                **cluster_params, DBInstanceIdentifier=name, DBInstanceClass="db.r6g.large"
            )
        local_region.wait_available("shop", 120)
        query_as(
            local_region,
            MASTER_USERNAME,
            PASSWORD,
            "CREATE USER jane IDENTIFIED WITH AWSAuthenticationPlugin AS 'RDS'",
        )
        yield local_region


def auth_token(region: LocalRegion, user: str = "jane", host: str = "") -> str:
    cluster = region.describe_cluster("shop")
    return str(region.rds.generate_db_auth_token(host or cluster["Endpoint"], cluster["Port"], user))


def query_as(
    region: LocalRegion, user: str, password: str, sql: str = IDENTITY_SQL, endpoint: str = "Endpoint"
) -> Any:
    """Return the first row, or None if the login is denied."""
    host, port = endpoint_socket_addresses(region.home)[region.describe_cluster("shop")[endpoint]]
    try:
        connection = pymysql.connect(host=host, port=port, user=user, password=password)
    except pymysql.err.OperationalError as error:
        if error.args[0] != 1045:
            raise
        return None
    with connection, connection.cursor() as cursor:
        cursor.execute(sql)
        return cursor.fetchone()


def test_auth_token_logs_user_in_on_writer_and_reader(region: LocalRegion) -> None:
    assert query_as(region, "jane", auth_token(region)) == ("jane@%", 0)
    reader_token = auth_token(region, host=region.describe_cluster("shop")["ReaderEndpoint"])
    eventually(
        lambda: query_as(region, "jane", reader_token, endpoint="ReaderEndpoint") == ("jane@%", 1),
        "the reader has the user",
    )


def test_password_or_invalid_token_is_denied_and_reason_is_logged(region: LocalRegion) -> None:
    credentials_by_reason = {
        "not with a password": PASSWORD,
        "is for the user john": auth_token(region, "john"),
        "is for the host other.example.com": auth_token(region, host="other.example.com"),
        "signature does not match": auth_token(region, "john").replace("john", "jane"),
    }
    assert [query_as(region, "jane", each) for each in ("", *credentials_by_reason.values())] == [None] * 5
    assert query_as(region, MASTER_USERNAME, auth_token(region, MASTER_USERNAME)) is None
    server_log = region.rds.download_db_log_file_portion(
        DBInstanceIdentifier=region.writer_id("shop"), LogFileName="error/mysql-error-running.log"
    )["LogFileData"]
    assert [words for words in credentials_by_reason if words not in server_log] == []


@pytest.mark.slow
def test_iam_authentication_can_be_toggled_and_survives_region_restart(region: LocalRegion) -> None:
    for enabled in (False, True):
        region.rds.modify_db_cluster(
            DBClusterIdentifier="shop", EnableIAMDatabaseAuthentication=enabled, ApplyImmediately=True
        )
        region.wait_available("shop")
        assert bool(query_as(region, "jane", auth_token(region))) is enabled
    region.kill()
    region.start()
    region.wait_available("shop")
    assert query_as(region, "jane", auth_token(region)) == ("jane@%", 0)
