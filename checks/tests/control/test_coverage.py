"""What is said to be missing is what is missing: in the README, and by the command `api`."""

from __future__ import annotations

import re
from pathlib import Path

import pytest
from click.testing import CliRunner

import aurora_lab
from aurora_lab.cli.main import main
from aurora_lab.emulator.controlplane.api_coverage import action_support
from aurora_lab.emulator.controlplane.interfaces import PROVIDERS
from aurora_lab.emulator.runtime import rdsutils

PACKAGE = Path(aurora_lab.__file__).parent
MISSING = (
    PACKAGE.joinpath("README.md")
    .read_text(encoding="utf-8")
    .split("### What is not there")[1]
    .split("\n## ")[0]
)


def test_the_readme_names_what_rds_has_and_the_region_has_not() -> None:
    stems = [
        name
        for row in re.findall(r"^\| [^|`]+ \| (`.+) \|$", MISSING, re.MULTILINE)
        for name in re.findall(r"`(\w+)`", row)
    ]
    # Lists are there, and empty.
    here = {
        name: is_here for name, is_here in action_support("rds").items() if not name.startswith("Describe")
    }
    named = {name for stem in stems for name in here if name == stem or (stem not in here and stem in name)}
    assert named == {name for name, is_here in here.items() if not is_here}
    assert [stem for stem in stems if not any(stem in name for name in named)] == []


def test_the_readme_names_the_extensions_that_are_refused() -> None:
    source = Path(rdsutils.__file__).with_name("rdsutils.c").read_text(encoding="utf-8")
    refused = set(re.findall(r'"([\w-]+)"', source.split("elsewhere[] = {")[1].split("};")[0]))
    listed = re.findall(r"`([\w-]+)`", MISSING.split("does not have:")[1].split("\n\n")[0])
    assert set(listed) | {"uuid-ossp", "vector"} == refused


@pytest.mark.parametrize(
    "written", ["CreateDBCluster", "create-db-cluster", "create_db_cluster", "createdbcluster"]
)
def test_an_action_is_found_however_it_is_written(written: str) -> None:
    result = CliRunner().invoke(main, ["api", written])
    assert result.exit_code == 0
    assert result.output.startswith("CreateDBCluster, for Aurora\n")
    assert "EnableGlobalWriteForwarding, EnableLocalWriteForwarding: readers do not forward" in result.output


def test_parameters_that_no_server_obeys_are_named() -> None:
    output = CliRunner().invoke(main, ["api", "modify-db-parameter-group"]).output
    named = set(re.findall(r"[\w.]+", output.split("have no effect here:")[1]))
    assert {"rds.adaptive_autovacuum", "wal_buffers"} <= named
    assert not {"rds.force_ssl", "log_destination", "server_audit_events", "work_mem"} & named


def test_the_list_has_each_action_that_is_not_here() -> None:
    words = set(re.findall(r"\w+", CliRunner().invoke(main, ["api"]).output))
    for service in PROVIDERS:
        assert {name for name, is_here in action_support(service).items() if not is_here} <= words


def test_an_action_that_is_not_here_is_told_from_one_that_never_was() -> None:
    for action, sentence in (
        ("CreateIntegration", "CreateIntegration is not offered by this local region."),
        ("CreateDBCustomer", "Did you mean CreateDBCluster?"),
    ):
        result = CliRunner().invoke(main, ["api", action])
        assert result.exit_code != 0
        assert sentence in result.output
