"""AWS CLI v2 in a terminal, for a user whose settings select another Region, a pager and auto-prompt."""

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

RunCommand = Callable[[str], str]


@pytest.fixture
def run_in_terminal(region: LocalRegion, tmp_path: Path, aws_cli_v2: str) -> RunCommand:
    """Return a function that runs a command in an activated terminal, and returns its output and exit code."""
    config_file = tmp_path / ".aws" / "config"
    config_file.parent.mkdir()
    config_file.write_text(
        "[default]\nregion = us-east-1\noutput = table\ncli_pager = less\ncli_auto_prompt = on\n"
    )
    user_environment = {
        "PATH": f"/usr/bin:/bin:{Path(aws_cli_v2).parent}",
        "HOME": str(tmp_path),
        "LANG": "C.UTF-8",
        "TERM": "xterm",
        "AWS_PROFILE": "work",
        "AWS_PAGER": "less",
        "AWS_CLI_AUTO_PROMPT": "on",
    }
    configure_shell_clients(region.home, region.info, user_environment)
    shell = activation_change(region.home, region.info, None, user_environment).apply(user_environment)

    def run(command: str) -> str:
        output, code = pexpect.run(
            f"/bin/sh -c {shlex.quote(command)}", env=shell, timeout=90, withexitstatus=True, encoding="utf-8"
        )
        return f"{output}exit {code}"

    return run


@pytest.mark.slow
def test_aws_cli_v2_manages_cluster_without_pager_or_prompt(run_in_terminal: RunCommand) -> None:
    name = unique_name("two")
    assert "aws-cli/2." in run_in_terminal("aws --version")
    assert "123456789012" in run_in_terminal("aws sts get-caller-identity --query Account --output text")
    create_output = run_in_terminal(
        f"aws rds create-db-cluster --db-cluster-identifier {name} --engine aurora-postgresql "
        f"--master-username {MASTER_USERNAME} --master-user-password {PASSWORD} --query DBCluster.Status --output text"
    )
    assert create_output == "creating\r\nexit 0"
    assert run_in_terminal(f"aws rds wait db-cluster-available --db-cluster-identifier {name}") == "exit 0"
    describe_output, _, code = run_in_terminal(
        f"aws rds describe-db-clusters --db-cluster-identifier {name}"
    ).rpartition("exit ")
    (cluster,) = json.loads(describe_output)["DBClusters"]
    assert (cluster["Status"], code) == ("available", "0")
    assert datetime.fromisoformat(cluster["ClusterCreateTime"]).tzinfo is not None
    error_output = run_in_terminal(
        f"aws rds modify-db-cluster --db-cluster-identifier {name} --backup-retention-period 0"
    )
    assert "An error occurred (InvalidParameterValue)" in error_output
    assert error_output.endswith("exit 254")
    delete_output = run_in_terminal(
        f"aws rds delete-db-cluster --db-cluster-identifier {name} --skip-final-snapshot"
    )
    assert delete_output.endswith("exit 0")
