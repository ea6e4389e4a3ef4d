"""Version 2 of the AWS CLI as a notebook calls it: in a terminal, where it could wait for a key, and by a learner whose
own settings lead to AWS."""

from __future__ import annotations

import json
import shlex
from collections.abc import Callable
from datetime import datetime
from pathlib import Path

import pexpect  # type: ignore[import-untyped]
import pytest

from aurora_lab.emulator.client.environment import activation_change
from aurora_lab.emulator.client.launchers import configure_shell_clients
from support.live.region import MASTER_USERNAME, PASSWORD, LocalRegion, unique_name

Type = Callable[[str], str]


@pytest.fixture
def typed(region: LocalRegion, tmp_path: Path, aws_cli_v2: str) -> Type:
    """Runs a command in a connected terminal; what it prints."""
    settings = tmp_path / ".aws" / "config"
    settings.parent.mkdir()
    settings.write_text(
        "[default]\nregion = us-east-1\noutput = table\ncli_pager = less\ncli_auto_prompt = on\n"
    )
    before = {
        "PATH": f"/usr/bin:/bin:{Path(aws_cli_v2).parent}",
        "HOME": str(tmp_path),
        "LANG": "C.UTF-8",
        "TERM": "xterm",
        "AWS_PROFILE": "work",
        "AWS_PAGER": "less",
        "AWS_CLI_AUTO_PROMPT": "on",
    }
    configure_shell_clients(region.home, region.info, before)
    shell = activation_change(region.home, region.info, None, before).apply(before)

    def run(command: str) -> str:
        said, code = pexpect.run(
            f"/bin/sh -c {shlex.quote(command)}", env=shell, timeout=90, withexitstatus=True, encoding="utf-8"
        )
        return f"{said}exit {code}"

    return run


@pytest.mark.ci("version 2 of the AWS CLI")
def test_version_2_of_the_aws_cli_works_and_waits_for_no_key(typed: Type) -> None:
    name = unique_name("two")
    assert "aws-cli/2." in typed("aws --version")
    assert "123456789012" in typed("aws sts get-caller-identity --query Account --output text")
    made = typed(
        f"aws rds create-db-cluster --db-cluster-identifier {name} --engine aurora-postgresql "
        f"--master-username {MASTER_USERNAME} --master-user-password {PASSWORD} --query DBCluster.Status --output text"
    )
    assert made == "creating\r\nexit 0"
    assert typed(f"aws rds wait db-cluster-available --db-cluster-identifier {name}") == "exit 0"
    shown, _, code = typed(f"aws rds describe-db-clusters --db-cluster-identifier {name}").rpartition("exit ")
    (cluster,) = json.loads(shown)["DBClusters"]
    assert (cluster["Status"], code) == ("available", "0")
    assert datetime.fromisoformat(cluster["ClusterCreateTime"]).tzinfo is not None
    refused = typed(f"aws rds modify-db-cluster --db-cluster-identifier {name} --backup-retention-period 0")
    assert "An error occurred (InvalidParameterValue)" in refused
    assert refused.endswith("exit 254")
    deleted = typed(f"aws rds delete-db-cluster --db-cluster-identifier {name} --skip-final-snapshot")
    assert deleted.endswith("exit 0")
