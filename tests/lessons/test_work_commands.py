"""Runs each lesson's "Commands to use at work" in bash, as a reader would paste them."""

from __future__ import annotations

import os
import re

import pytest

from aurora_lab.cli.authoring.outline import COMMANDS_HEADING
from aurora_lab.course.places import find_places
from aurora_lab.emulator.client.environment import program_folders
from support.commands import run_command
from support.course.lesson_sources import load_source
from support.live.rds_instances import create_rds_instance
from support.live.region import MASTER_USERNAME, PASSWORD, start_local_region

pytestmark = [pytest.mark.slow(covers="solutions/"), pytest.mark.timeout(900)]

CLUSTERS = {
    "03": ("tickets", 5),
    "04": ("weather", 1),
    "08": ("toll", 3),
    "09": ("parcels", 1),
    "12": ("library", 1),
    "14": ("florist", 1),
    "16": ("pizza", 1),
    "17": ("hammer", 3),
}
"""The clusters that the commands assume, with their numbers of instances."""
ACTIVATION = f"""
    eval "$(aurora-lab env)"
    export PGUSER={MASTER_USERNAME} PGDATABASE=postgres PGPASSWORD={PASSWORD} MYSQL_PWD={PASSWORD}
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
}
VERIFICATION = {
    "18": """
        mysql -h "$host" -u teacher school -Ne "insert into grades values (1, 'new'); table grades" > rows
        grep -F 'DEFINER=`kept`' rows && grep '^2.new' rows
    """
}
TESTED_WITH_TERRAFORM = "21"
"""Its commands need the lesson's files. `tests/platforms/test_terraform.py` runs Terraform."""


@pytest.mark.parametrize("number", sorted(set(find_places().lesson_numbers()) - {TESTED_WITH_TERRAFORM}))
def test_commands_for_work_succeed(number, tmp_path):
    text = "\n".join(cell.source for cell in load_source(number).cells if cell.kind == "markdown")
    section = text.partition(f"## {COMMANDS_HEADING}\n")[2].partition("\n## ")[0]
    blocks = re.findall(r"^```(?:ba)?sh\n(.*?)^```$", section, re.MULTILINE | re.DOTALL)
    assert blocks
    with start_local_region() as region:
        if number in CLUSTERS:
            name, count = CLUSTERS[number]
            login = {"MasterUsername": MASTER_USERNAME, "MasterUserPassword": PASSWORD}
            region.rds.create_db_cluster(DBClusterIdentifier=name, Engine="aurora-postgresql", **login)
            for index in range(1, count + 1):
                region.add_instance(name, f"{name}-{index}")
        if number == "20":
            create_rds_instance(region)
        script = "\n".join([ACTIVATION, PREPARATION.get(number, ""), *blocks, VERIFICATION.get(number, "")])
        path = os.pathsep.join([*program_folders(None), "/usr/bin", "/bin"])
        environment = {"PATH": path, "HOME": str(tmp_path), "AURORA_LAB_HOME": str(region.home.folder)}
        result = run_command(
            ["bash", "--norc", "-eux", "-o", "pipefail", "-c", script],
            env=environment,
            cwd=tmp_path,
            timeout=None,
        )
    assert result.returncode == 0, result.stderr[-2000:]
