"""Tests that the reference and `aurora-lab api` list exactly what the emulator doesn't support."""

import re
from pathlib import Path

import pytest
from click.testing import CliRunner

import aurora_lab
from aurora_lab.cli.main import main
from aurora_lab.emulator.controlplane.api_coverage import action_support
from aurora_lab.emulator.controlplane.interfaces import PROVIDERS
from aurora_lab.emulator.runtime import rdsutils, shims

REFERENCE = Path(aurora_lab.__file__).parents[1] / "docs" / "reference"


def test_differences_page_lists_exactly_the_unsupported_rds_actions() -> None:
    page = (REFERENCE / "differences" / "rds-api.md").read_text(encoding="utf-8")
    table = next(block for block in page.split("\n\n") if "`FromS3`" in block)
    stems = [
        name
        for row in re.findall(r"^\| [^|`]+ \| (`.+) \|$", table, re.MULTILINE)
        for name in re.findall(r"`(\w+)`", row)
    ]
    # All Describe actions are supported, if only with an empty list.
    support = {
        name: is_supported
        for name, is_supported in action_support("rds").items()
        if not name.startswith("Describe")
    }
    listed = {
        name for stem in stems for name in support if name == stem or (stem not in support and stem in name)
    }
    assert listed == {name for name, is_supported in support.items() if not is_supported}
    assert [stem for stem in stems if not any(stem in name for name in listed)] == []


def test_reference_lists_exactly_the_rejected_extensions() -> None:
    page = (REFERENCE / "differences" / "aurora-postgresql.md").read_text(encoding="utf-8")
    source = Path(rdsutils.__file__).with_name("rdsutils.c").read_text(encoding="utf-8")
    refused = set(re.findall(r'"([\w-]+)"', source.split("elsewhere[] = {")[1].split("};")[0]))
    listed = re.findall(r"`([\w-]+)`", page.split("PostgreSQL does not have:")[1].split("\n\n")[0])
    assert set(listed) | {"uuid-ossp", "vector"} == refused == set(shims.AURORA_EXTENSIONS)


@pytest.mark.parametrize(
    "spelling", ["CreateDBCluster", "create-db-cluster", "create_db_cluster", "createdbcluster"]
)
def test_api_command_accepts_action_name_in_any_case_style(spelling: str) -> None:
    result = CliRunner().invoke(main, ["api", spelling])
    assert result.exit_code == 0
    assert result.output.startswith("CreateDBCluster, for Aurora\n")
    assert "EnableGlobalWriteForwarding, EnableLocalWriteForwarding: readers do not forward" in result.output


def test_api_command_lists_db_parameters_without_effect() -> None:
    output = CliRunner().invoke(main, ["api", "modify-db-parameter-group"]).output
    listed = set(re.findall(r"[\w.]+", output.split("have no effect here:")[1]))
    assert {"rds.adaptive_autovacuum", "max_stack_depth"} <= listed
    assert not {"rds.force_ssl", "log_destination", "server_audit_events", "work_mem"} & listed


def test_api_command_lists_every_unsupported_action() -> None:
    words = set(re.findall(r"\w+", CliRunner().invoke(main, ["api"]).output))
    for service in PROVIDERS:
        assert {name for name, is_supported in action_support(service).items() if not is_supported} <= words


def test_api_command_distinguishes_unsupported_from_misspelled_action() -> None:
    for action, message in (
        ("CreateIntegration", "CreateIntegration is not offered by this local region."),
        ("CreateDBCustomer", "Did you mean CreateDBCluster?"),
    ):
        result = CliRunner().invoke(main, ["api", action])
        assert result.exit_code != 0
        assert message in result.output
