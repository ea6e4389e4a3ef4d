from __future__ import annotations

import os
import sys
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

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
from aurora_lab.emulator.controlplane.home import DUMMY_KEY, Home, RegionInfo
from aurora_lab.emulator.runtime.environment import AWS_REDIRECT_VARIABLES, Audience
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


def test_the_environment_leads_to_the_region_and_only_there() -> None:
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


@given(environments, paths)
def test_the_way_back_brings_what_was_there(before: dict[str, str], path: list[str]) -> None:
    before = {**before, "PATH": os.pathsep.join(path)}
    there = activation_change(HOME, INFO, TOOLS, before).apply(before)
    twice = activation_change(HOME, INFO, TOOLS, there).apply(there)
    for entered in (there, twice):
        assert deactivation_change(HOME, TOOLS, entered).apply(entered) == before


@given(environments)
def test_outside_the_way_back_changes_nothing(before: dict[str, str]) -> None:
    before = {**before, "PATH": "/usr/bin", "AWS_ACCESS_KEY_ID": "AKIDREAL"}
    assert not is_lab_environment(before)
    assert deactivation_change(HOME, TOOLS, before).apply(before) == before


def test_what_uv_run_put_on_the_path_is_not_taken_for_the_shells_own() -> None:
    scripts = program_folders(None)[0]
    before = {"PATH": os.pathsep.join([scripts, "/usr/bin"]), "UV": "/usr/bin/uv"}
    there = activation_change(HOME, INFO, TOOLS, before).apply(before)
    assert deactivation_change(HOME, TOOLS, there).apply(there)["PATH"] == "/usr/bin"
    there["PATH"] = os.pathsep.join([scripts, there["PATH"]])
    assert deactivation_change(HOME, TOOLS, there).apply(there)["PATH"] == "/usr/bin"


def test_no_proxy_stands_between_a_client_and_the_region() -> None:
    before = {"PATH": "/usr/bin", "https_proxy": "http://proxy:3128", "NO_PROXY": "intra.example"}
    after = activation_change(HOME, INFO, TOOLS, before).apply(before)
    assert after["NO_PROXY"] == after["no_proxy"] == "intra.example,127.0.0.1,localhost"
    assert "NO_PROXY" not in activation_change(HOME, INFO, TOOLS, {"PATH": "/usr/bin"}).values


def test_node_trusts_the_region_and_whom_it_trusted_before() -> None:
    name, ours, theirs = "NODE_EXTRA_CA_CERTS", str(HOME.ca_file), "/etc/ssl/company.pem"
    for before, after in [({}, ours), ({name: "/aws/global-bundle.pem"}, ours), ({name: theirs}, theirs)]:
        assert activation_change(HOME, INFO, TOOLS, before).apply(before)[name] == after


def test_a_kernel_never_gets_the_keys_of_a_real_account() -> None:
    before = {"PATH": "/usr/bin", "AWS_ACCESS_KEY_ID": "AKIDREAL", "AWS_SECRET_ACCESS_KEY": "s3cret"}
    after = activation_change(HOME, INFO, TOOLS, before, save_secrets=False).apply(before)
    assert "AKIDREAL" not in str(after)
    assert "s3cret" not in str(after)


def test_what_is_remembered_survives_damage() -> None:
    before = {"PATH": "/usr/bin", SAVED_VARIABLE: "{not json", "AWS_REGION": "us-west-2"}
    assert "AWS_REGION" not in deactivation_change(HOME, TOOLS, before).apply(before)


@pytest.mark.parametrize(
    ("audience", "kept"),
    [
        (Audience.NOTEBOOK, set()),
        (Audience.SHELL, {"AWS_DEFAULT_OUTPUT", "PGTZ", "PSQLRC"}),
        (Audience.PROGRAM, {"AWS_DEFAULT_OUTPUT", "PGTZ", "PSQLRC", "PGOPTIONS", "PGTARGETSESSIONATTRS"}),
    ],
)
def test_each_audience_keeps_its_own_part_of_the_users_settings(audience: Audience, kept: set[str]) -> None:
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
    assert {name for name in names if after.get(name) == "mine"} == kept


@given(environments, paths)
def test_a_credential_helper_gets_the_users_environment_without_keys(
    before: dict[str, str], path: list[str]
) -> None:
    before = {**before, "PATH": os.pathsep.join(path)}
    guarded = offline_change(before).apply(before)
    kernel = activation_change(
        HOME, INFO, TOOLS, guarded, save_secrets=False, audience=Audience.NOTEBOOK
    ).apply(guarded)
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
    ids=["only on the PATH", "before conda's base", "activated before connecting", "uvx", "uv run"],
)
def test_a_program_gets_the_users_python(variables: dict[str, str], path: list[str], first: str) -> None:
    lab = program_folders(None)[0]
    before = {**variables, "PATH": os.pathsep.join(path).replace("LAB", lab)}
    folders = (
        activation_change(HOME, INFO, TOOLS, before, audience=Audience.PROGRAM)
        .values["PATH"]
        .split(os.pathsep)
    )
    assert folders[:2] == [str(HOME.programs_folder), first.replace("LAB", lab)]
    assert str(TOOLS) in folders
