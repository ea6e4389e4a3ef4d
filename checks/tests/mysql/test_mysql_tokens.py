"""IAM database authentication on Aurora MySQL: a user of AWSAuthenticationPlugin signs in with a token."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from typing import Any

import pymysql
import pytest

from aurora_lab.emulator.client.client import endpoint_socket_addresses
from aurora_lab.emulator.runtime.mysql.versions import DEFAULT_VERSION
from support import marks
from support.live.mysql_cluster import require_mysql_runtime
from support.live.region import MASTER_USERNAME, PASSWORD, LocalRegion, start_local_region
from support.waiting import eventually

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="the plugin is for Linux")
WHO = "SELECT CURRENT_USER(), @@innodb_read_only"


@pytest.fixture(
    scope="module",
    params=[
        DEFAULT_VERSION,
        pytest.param("8.0.mysql_aurora.3.05.2", marks=pytest.mark.ci("Aurora MySQL version 3")),
    ],
)
def region(request: pytest.FixtureRequest) -> Iterator[LocalRegion]:
    require_mysql_runtime(request.param)
    with start_local_region(scale=3.0) as found:
        named = {"DBClusterIdentifier": "shop", "Engine": "aurora-mysql"}
        login = {"MasterUsername": MASTER_USERNAME, "MasterUserPassword": PASSWORD}
        found.rds.create_db_cluster(
            **named, **login, EngineVersion=request.param, EnableIAMDatabaseAuthentication=True
        )
        for name in ("shop-1", "shop-2"):
            found.rds.create_db_instance(**named, DBInstanceIdentifier=name, DBInstanceClass="db.r6g.large")
        found.wait_available("shop", 120)
        ask(
            found,
            MASTER_USERNAME,
            PASSWORD,
            "CREATE USER jane IDENTIFIED WITH AWSAuthenticationPlugin AS 'RDS'",
        )
        yield found


def token(region: LocalRegion, user: str = "jane", host: str = "") -> str:
    return str(
        region.rds.generate_db_auth_token(host or region.describe_cluster("shop")["Endpoint"], 3306, user)
    )


def ask(region: LocalRegion, user: str, password: str, sql: str = WHO, endpoint: str = "Endpoint") -> Any:
    """The first row; None if the login is denied."""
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


def test_a_token_lets_its_user_in_at_writer_and_reader(region: LocalRegion) -> None:
    assert ask(region, "jane", token(region)) == ("jane@%", 0)
    of_reader = token(region, host=region.describe_cluster("shop")["ReaderEndpoint"])
    eventually(
        lambda: ask(region, "jane", of_reader, endpoint="ReaderEndpoint") == ("jane@%", 1),
        "the reader knows her",
    )


def test_nothing_else_does_and_the_log_says_why(region: LocalRegion) -> None:
    wrong = {
        "not with a password": PASSWORD,
        "is for the user john": token(region, "john"),
        "is for the host other.example.com": token(region, host="other.example.com"),
        "signature does not match": token(region, "john").replace("john", "jane"),
    }
    assert [ask(region, "jane", each) for each in ("", *wrong.values())] == [None] * 5
    assert ask(region, MASTER_USERNAME, token(region, MASTER_USERNAME)) is None
    log = region.rds.download_db_log_file_portion(
        DBInstanceIdentifier=region.writer_id("shop"), LogFileName="error/mysql-error-running.log"
    )["LogFileData"]
    assert [words for words in wrong if words not in log] == []


@marks.mysql
def test_it_is_switched_off_and_on_and_outlives_the_region(region: LocalRegion) -> None:
    for enabled in (False, True):
        region.rds.modify_db_cluster(
            DBClusterIdentifier="shop", EnableIAMDatabaseAuthentication=enabled, ApplyImmediately=True
        )
        region.wait_available("shop")
        assert bool(ask(region, "jane", token(region))) is enabled
    region.kill()
    region.start()
    region.wait_available("shop")
    assert ask(region, "jane", token(region)) == ("jane@%", 0)
