"""Tests the program that measures a failover through the AWS Advanced Python Wrapper."""

import pytest

from aurora_lab.common.environment import PYTHON_COMMAND
from support.commands import run_command


@pytest.mark.slow
def test_program_fails_over_and_prints_only_the_downtime(live_bench):
    cluster = live_bench.create_cluster(2)
    writer, _ = cluster.writer_and_readers()
    arguments = [str(live_bench.home.folder), cluster.name, "planned"]
    result = run_command(
        [*PYTHON_COMMAND, "-m", "aurora_lab.harness.bench.aws_driver", *arguments], timeout=280
    )
    assert result.returncode == 0, result.stderr
    assert float(result.stdout) > 0
    assert cluster.writer_and_readers()[1] == [writer]
