"""Tests the environment variables that point shells, kernels and programs at the region."""

import os
import sys
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from aurora_lab.common.environment import AWS_REDIRECT_VARIABLES, Audience
from aurora_lab.common.home import DUMMY_KEY, Home, RegionInfo
from aurora_lab.emulator.client.environment import (
    SAVED_VARIABLE,
    SECRET_PREFIXES,
    activation_change,
    deactivation_change,
    is_lab_environment,
    notebook_change,
    offline_change,
    program_folders,
    user_environment,
)
from support import marks

pytestmark = marks.isolated_cli

HOME = Home(Path("/somewhere/home"))
INFO = RegionInfo(1, 4566, "127.0.0.1", 5499, "token", "us-west-2", "embedded")
TOOLS = Path("/somewhere/postgresql/bin")

NAMES = [
    *AWS_REDIRECT_VARIABLES[:4],
    "PGHOST",
    "PGPORT",
    "PGPASSWORD",
    "AWS_ACCESS_KEY_ID",
    "AWS_REGION",
    "AWS_ENDPOINT_URL_RDS",
    "AURORA_LAB_HOME",
    "HTTPS_PROXY",
    "NO_PROXY",
    "NODE_EXTRA_CA_CERTS",
    "LANG",
]
environments = st.dictionaries(
    st.sampled_from(NAMES), st.text("aB0/:=;,$%!~'\"\\ \t\né☃\U0001f600", max_size=8), max_size=8
)
paths = st.lists(st.sampled_from(["/usr/bin", "/bin", "/opt/a b/bin", str(TOOLS)]), unique=True)


def test_activation_points_at_region_and_removes_conflicting_variables() -> None:
    before = {
        "PATH": "/usr/bin",
        "AWS_PROFILE": "work",
        "AWS_ENDPOINT_URL_RDS": "https://rds.example",
        "PGSERVICE": "production",
        "PGSSLSNI": "0",
        "LANG": "C",
    }
    after = activation_change(HOME, INFO, TOOLS, before).apply(before)
    assert after["AWS_ENDPOINT_URL"] == "http://127.0.0.1:4566"
    assert after["AWS_ACCESS_KEY_ID"] == DUMMY_KEY
    assert (after["PGHOSTADDR"], after["PGPORT"]) == ("127.0.0.1", "5499")
    assert after["LANG"] == "C"
    assert not {"AWS_PROFILE", "AWS_ENDPOINT_URL_RDS", "PGSERVICE", "PGSSLSNI"} & set(after)
    assert after["PATH"].split(os.pathsep) == [str(HOME.programs_folder), *program_folders(TOOLS), "/usr/bin"]


@pytest.mark.extended
@given(environments, paths)
def test_deactivation_restores_original_environment(before: dict[str, str], path: list[str]) -> None:
    before = {**before, "PATH": os.pathsep.join(path)}
    activated = activation_change(HOME, INFO, TOOLS, before).apply(before)
    twice = activation_change(HOME, INFO, TOOLS, activated).apply(activated)
    for environment in (activated, twice):
        assert deactivation_change(HOME, TOOLS, environment).apply(environment) == before


@pytest.mark.extended
@given(environments)
def test_deactivation_outside_lab_shell_changes_nothing(before: dict[str, str]) -> None:
    before = {**before, "PATH": "/usr/bin", "AWS_ACCESS_KEY_ID": "AKIDREAL"}
    assert not is_lab_environment(before)
    assert deactivation_change(HOME, TOOLS, before).apply(before) == before


def test_deactivation_removes_path_entry_added_by_uv_run() -> None:
    scripts = program_folders(None)[0]
    before = {"PATH": os.pathsep.join([scripts, "/usr/bin"]), "UV": "/usr/bin/uv"}
    activated = activation_change(HOME, INFO, TOOLS, before).apply(before)
    assert deactivation_change(HOME, TOOLS, activated).apply(activated)["PATH"] == "/usr/bin"
    activated["PATH"] = os.pathsep.join([scripts, activated["PATH"]])
    assert deactivation_change(HOME, TOOLS, activated).apply(activated)["PATH"] == "/usr/bin"


def test_activation_adds_loopback_to_no_proxy_only_if_proxy_is_set() -> None:
    before = {"PATH": "/usr/bin", "https_proxy": "http://proxy:3128", "NO_PROXY": "intra.example"}
    after = activation_change(HOME, INFO, TOOLS, before).apply(before)
    assert after["NO_PROXY"] == after["no_proxy"] == "intra.example,127.0.0.1,localhost"
    assert "NO_PROXY" not in activation_change(HOME, INFO, TOOLS, {"PATH": "/usr/bin"}).values


def test_activation_sets_node_ca_unless_user_has_custom_one() -> None:
    name, region_ca, company_ca = "NODE_EXTRA_CA_CERTS", str(HOME.ca_file), "/etc/ssl/company.pem"
    for before, after in [
        ({}, region_ca),
        ({name: "/aws/global-bundle.pem"}, region_ca),
        ({name: company_ca}, company_ca),
    ]:
        assert activation_change(HOME, INFO, TOOLS, before).apply(before)[name] == after


def test_activation_without_save_secrets_drops_real_aws_keys() -> None:
    before = {"PATH": "/usr/bin", "AWS_ACCESS_KEY_ID": "AKIDREAL", "AWS_SECRET_ACCESS_KEY": "s3cret"}
    after = activation_change(HOME, INFO, TOOLS, before, save_secrets=False).apply(before)
    assert "AKIDREAL" not in str(after)
    assert "s3cret" not in str(after)


def test_deactivation_tolerates_corrupt_saved_variables() -> None:
    before = {"PATH": "/usr/bin", SAVED_VARIABLE: "{not json", "AWS_REGION": "us-west-2"}
    assert "AWS_REGION" not in deactivation_change(HOME, TOOLS, before).apply(before)


@pytest.mark.parametrize(
    ("audience", "preserved"),
    [
        (Audience.NOTEBOOK, set()),
        (Audience.SHELL, {"AWS_DEFAULT_OUTPUT", "PGTZ", "PSQLRC"}),
        (Audience.PROGRAM, {"AWS_DEFAULT_OUTPUT", "PGTZ", "PSQLRC", "PGOPTIONS", "PGTARGETSESSIONATTRS"}),
    ],
)
def test_preserved_user_variables_depend_on_audience(audience: Audience, preserved: set[str]) -> None:
    names = (
        "AWS_PROFILE",
        "PGHOST",
        "AWS_DEFAULT_OUTPUT",
        "PGTZ",
        "PSQLRC",
        "PGOPTIONS",
        "PGTARGETSESSIONATTRS",
    )
    before = dict.fromkeys(names, "mine")
    after = activation_change(HOME, INFO, TOOLS, before, audience=audience).apply(before)
    assert {name for name in names if after.get(name) == "mine"} == preserved


@given(environments, paths)
def test_user_environment_restores_all_variables_except_secrets(
    before: dict[str, str], path: list[str]
) -> None:
    before = {**before, "PATH": os.pathsep.join(path)}
    offline = offline_change(before).apply(before)
    kernel = activation_change(
        HOME, INFO, TOOLS, offline, save_secrets=False, audience=Audience.NOTEBOOK
    ).apply(offline)
    kernel = notebook_change(kernel).apply(kernel)
    assert user_environment(kernel) == {
        name: value for name, value in before.items() if not name.startswith(SECRET_PREFIXES)
    }


@pytest.mark.parametrize(
    ("variables", "path", "first"),
    [
        ({}, ["/project/bin", "LAB", "/usr/bin"], "/project/bin"),
        ({"CONDA_PREFIX": "/conda"}, ["/project/bin", "/conda/bin"], "/project/bin"),
        ({"VIRTUAL_ENV": "/project"}, ["LAB", "/project/bin"], "/project/bin"),
        ({"UV": "/usr/bin/uv"}, ["LAB", "/usr/bin"], "/usr/bin"),
        ({"UV": "/usr/bin/uv", "VIRTUAL_ENV": sys.prefix}, ["LAB", "/usr/bin"], "LAB"),
    ],
    ids=[
        "user's Python is only on the PATH",
        "user's Python precedes conda's base",
        "user's virtual environment is active",
        "uvx",
        "uv run",
    ],
)
def test_program_path_puts_users_python_first(variables: dict[str, str], path: list[str], first: str) -> None:
    lab = program_folders(None)[0]
    before = {**variables, "PATH": os.pathsep.join(path).replace("LAB", lab)}
    folders = (
        activation_change(HOME, INFO, TOOLS, before, audience=Audience.PROGRAM)
        .values["PATH"]
        .split(os.pathsep)
    )
    assert folders[:2] == [str(HOME.programs_folder), first.replace("LAB", lab)]
    assert str(TOOLS) in folders
