"""Runs each lesson's "Commands to use at work" in bash, against an API that is as late as AWS's."""

import os
import re

import jmespath
import pytest

from aurora_lab.authoring.outline import COMMANDS_HEADING
from aurora_lab.course.places import find_places
from aurora_lab.course.real_aws.session import open_lab_session
from aurora_lab.emulator.client.environment import program_folders
from aurora_lab.emulator.runtime.mysql.binaries import default_version, ensure_mysql_binaries
from support.api.delaying_relay import delay_changes
from support.commands import run_command
from support.console.scripts import start_script_runner
from support.course.lesson_sources import load_source
from support.live.rds_instances import create_rds_instance
from support.live.region import MASTER_USERNAME, PASSWORD, start_local_region
from support.shells import REQUIRE_SUCCESS

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]

CLUSTERS = {
    "03": ("tickets", 5),
    "04": ("weather", 1),
    "05": ("library", 2),
    "08": ("toll", 3),
    "09": ("parcels", 1),
    "12": ("library", 1),
    "14": ("florist", 1),
    "16": ("pizza", 1),
    "17": ("hammer", 3),
    "21": ("toyshop", 1),
}
"""The clusters that the commands assume, with their numbers of instances."""
ACTIVATION = f"""
    eval "$(aurora-lab env)"
    export PGUSER={MASTER_USERNAME} PGDATABASE=postgres PGPASSWORD={PASSWORD} MYSQL_PWD={PASSWORD}
    export AWS_ENDPOINT_URL=$RELAY_URL PATH=$FAST_CLI:$PATH
    sleep() {{ command sleep 0.5; }}
"""
PREPARATION = {
    "12": """
        host=$(aws rds describe-db-clusters --query 'DBClusters[0].Endpoint' --output text)
        psql -h "$host" -c 'create table loans as select 1'
        created=$(date -u +%FT%T)
        until [[ ${MOMENT:-} > "${created}Z" ]]; do
          MOMENT=$(aws rds describe-db-clusters --query 'DBClusters[0].LatestRestorableTime' --output text | cut -c-19)Z
        done
    """,
    "18": """
        cat > school.sql <<'SQL'
CREATE TABLE grades (points int, note text);
INSERT INTO grades VALUES (1, 'DEFINER=`kept`@`here`');
/*!50003 CREATE*/ /*!50017 DEFINER=`office`@`%`*/ /*!50003 TRIGGER bonus BEFORE INSERT ON grades FOR EACH ROW
SET NEW.points = NEW.points + 1 */;
SQL
    """,
    "20": """
        VPC=$(aws ec2 describe-vpcs --query 'Vpcs[0].VpcId' --output text)
        APP_GROUP=$(aws ec2 describe-security-groups --query 'SecurityGroups[0].GroupId' --output text)
        OLD=$(aws rds describe-db-instances --query 'DBInstances[0].DBInstanceIdentifier' --output text)
        SUBNET_GROUP=default KEY=alias/aws/rds
    """,
    # Terraform needs the lesson's files. `tests/platforms/test_terraform.py` runs it.
    "21": "terraform() { echo 'will be destroyed'; }",
}
VERIFICATION_18 = """
    mysql -h "$host" -u teacher school -Ne "insert into grades values (1, 'new'); table grades" > rows
    grep -F 'DEFINER=`kept`' rows && grep '^2.new' rows
"""


def list_billed_resources(region):
    """Return the ARNs of what AWS would bill, except what is being deleted."""
    items = []
    for name in (region.info.region, "eu-west-1"):
        rds = open_lab_session(region.info).client("rds", name, endpoint_url=region.info.url)
        items += rds.describe_db_instances()["DBInstances"] + rds.describe_db_clusters()["DBClusters"]
        items += rds.describe_db_cluster_snapshots(SnapshotType="manual")["DBClusterSnapshots"]
        items += rds.describe_db_proxies()["DBProxies"]
    arns = jmespath.search(
        "[?Status != 'deleting'].[DBInstanceArn || DBClusterSnapshotArn || DBClusterArn || DBProxyArn][]",
        items,
    )
    return sorted(arns)


def run_through_relay(script, region, folder):
    with start_script_runner() as runner, delay_changes(region.info.url) as url:
        environment = {
            "PATH": os.pathsep.join([*program_folders(None), "/usr/bin", "/bin"]),
            "HOME": str(folder),
            "AURORA_LAB_HOME": str(region.home.folder),
            "RELAY_URL": url,
            "FAST_CLI": str(runner.folder / "bin"),
        }
        command = ["bash", "--norc", "-eux", "-o", "pipefail", "-c", ACTIVATION + script]
        result = run_command(command, env=environment, cwd=folder, timeout=None)
        assert result.returncode == 0, result.stderr[-2000:]


@pytest.mark.parametrize("number", find_places().lesson_numbers())
def test_commands_for_work_succeed(number, tmp_path):
    """They also delete everything that they create, and that AWS would bill."""
    text = "\n".join(cell.source for cell in load_source(number).cells if cell.kind == "markdown")
    section = text.partition(f"## {COMMANDS_HEADING}\n")[2].partition("\n## ")[0]
    blocks = re.findall(r"^```(?:ba)?sh\n(.*?)^```$", section, re.MULTILINE | re.DOTALL)
    assert blocks
    if number == "18":
        ensure_mysql_binaries(default_version())  # or the shell has no `mysql`
    with start_local_region() as region:
        if number in CLUSTERS:
            name, count = CLUSTERS[number]
            login = {"MasterUsername": MASTER_USERNAME, "MasterUserPassword": PASSWORD}
            region.rds.create_db_cluster(DBClusterIdentifier=name, Engine="aurora-postgresql", **login)
            for index in range(1, count + 1):
                region.add_instance(name, f"{name}-{index}")
        if number == "20":
            create_rds_instance(region)
        if number == "18":
            blocks.insert(-1, VERIFICATION_18)
        given = list_billed_resources(region)
        script = REQUIRE_SUCCESS.join([PREPARATION.get(number, ""), *blocks, ""])
        run_through_relay(script, region, tmp_path)
        assert list_billed_resources(region) == given


def test_waiter_alone_after_failover_is_detected(tmp_path):
    with start_local_region() as region:
        name = region.create_cluster(2)
        script = f"""
            aws rds failover-db-cluster --db-cluster-identifier {name} --target-db-instance-identifier {name}-2 \\
              --query 'DBCluster.[Status, DBClusterMembers[?IsClusterWriter].DBInstanceIdentifier]' --output text > old
            aws rds wait db-cluster-available --db-cluster-identifier {name}
        """
        with pytest.raises(AssertionError, match="FailoverDBCluster had not begun"):
            run_through_relay(script, region, tmp_path)
    assert (tmp_path / "old").read_text().split() == ["available", f"{name}-1"]
