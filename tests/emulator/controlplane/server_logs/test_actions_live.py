"""Tests that a real server's log is available through the RDS API and CloudWatch Logs."""

from typing import Any

import psycopg
import pytest

from support.live.region import LocalRegion, eventually, expect_aws_error

pytestmark = pytest.mark.extended


def test_sql_errors_appear_in_log_files_and_once_in_cloudwatch(region: LocalRegion) -> None:
    rds = region.rds
    cluster = region.create_cluster(EnableCloudwatchLogsExports=["postgresql"])
    instance = region.writer_id(cluster)
    host = region.describe_cluster(cluster)["Endpoint"]
    for number in range(3):
        with pytest.raises(psycopg.errors.UndefinedTable):
            region.query(host, f"select * from nowhere_{number}")

    def download_log() -> str:
        files = rds.describe_db_log_files(DBInstanceIdentifier=instance)["DescribeDBLogFiles"]
        pages: Any = rds.get_paginator("download_db_log_file_portion")
        return "".join(
            page["LogFileData"] or ""
            for file in files
            for page in pages.paginate(
                DBInstanceIdentifier=instance, LogFileName=file["LogFileName"], Marker="0", NumberOfLines=4
            )
        )

    # The server logs an error after sending it to the client.
    eventually(
        lambda: 'relation "nowhere_2" does not exist' in download_log(), "the last error is in the log"
    )
    (*_, newest) = rds.describe_db_log_files(DBInstanceIdentifier=instance)["DescribeDBLogFiles"]
    tail = rds.download_db_log_file_portion(
        DBInstanceIdentifier=instance, LogFileName=newest["LogFileName"], NumberOfLines=2
    )
    assert download_log().endswith(tail["LogFileData"])
    assert len(tail["LogFileData"].splitlines()) == 2
    assert not tail["AdditionalDataPending"]
    unmatched_filter = {"DBInstanceIdentifier": instance, "FilenameContains": "1999"}
    assert rds.describe_db_log_files(**unmatched_filter)["DescribeDBLogFiles"] == []
    expect_aws_error(
        rds.download_db_log_file_portion,
        "DBLogFileNotFoundFault",
        DBInstanceIdentifier=instance,
        LogFileName="error/other",
    )

    group = f"/aws/rds/cluster/{cluster}/postgresql"
    for _ in range(2):  # repeated requests must not duplicate entries
        events = region.boto_client("logs").filter_log_events(
            logGroupName=group, logStreamNames=[f"{instance}.0"], filterPattern="nowhere_1"
        )["events"]
        assert len([item for item in events if "does not exist" in item["message"]]) == 1
