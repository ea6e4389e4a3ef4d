"""Tests what `aurora-lab aws` prints and removes in a fake account, with the network blocked."""

import json

import pytest

from aurora_lab.cli.region import aws as commands
from aurora_lab.course.real_aws.api import RealAws
from aurora_lab.course.real_aws.free_plan import FREE_PLAN_EXPLANATION
from aurora_lab.course.real_aws.preflight import PreflightFindings
from support import marks
from support.course.aws_environment import patch_plain_shell
from support.fakes.aws_account import ACCOUNT, ADA, FakeAccount
from support.fakes.script import patch_imports
from support.network_guard import block_network

pytestmark = marks.isolated_cli

CHECKED = "Checked: the cells can run with this network and your permissions."


@pytest.fixture(autouse=True)
def account(monkeypatch, tmp_path, course):
    """The account of every session. `opened` has what the last command asked for."""
    account = FakeAccount()

    def open_account(session, print_line, **settings):
        print_line("opened")
        account.opened = (session, settings)
        return account.open()

    source = "%%real_aws 05 | 1 Aurora db.t4g.medium | or express\nmake()"
    notebook = json.loads((path := course / "05_hands_on_psql.ipynb").read_text())
    notebook["cells"].append({"cell_type": "code", "id": "aws", "metadata": {}, "source": source})
    path.write_text(json.dumps(notebook))
    patch_plain_shell(monkeypatch, tmp_path)
    patch_imports(monkeypatch, commands, open_aws_session=lambda profile, region: (profile, region))
    patch_imports(monkeypatch, commands, RealAws=open_account, emulated_account=open_account)
    monkeypatch.setattr(
        RealAws, "engine_version", lambda _, engine: {"aurora-postgresql": "17.9", "postgres": "18.1"}[engine]
    )
    with block_network():
        yield account


def test_check_of_an_empty_account_searches_all_regions(run_cli, account):
    lines = run_cli("aws", "check").stdout.splitlines()
    assert account.opened == ((None, None), {"regions": None, "is_profile_explicit": False})
    assert lines[1].partition("; profile")[0] == f"Account {ACCOUNT}, as {ADA}; Region us-east-1"
    assert lines[-3:-1] == [
        "aurora-postgresql: the current default version is 17.9",
        "postgres: the current default version is 18.1",
    ]
    assert lines[-1] == CHECKED


def test_plan_on_the_lab_says_so_and_prints_versions_and_tags(run_cli, account, region):
    result = run_cli("aws", "plan", "5", "--on-lab", "--hours=1", "--budget=2")
    assert result.exit_code == 0, result.output
    info, settings = account.opened
    assert (info.url, settings) == (region.url, {"hours": 1, "budget": 2})
    for text in (
        "`aurora-lab aws teardown 05 --on-lab`",
        "Region us-east-1 (the local lab, not AWS)",
        "\nCurrent engine versions: aurora-postgresql 17.9\nTags: made-by=aurora-lab, lesson=05, ",
        f"\n{CHECKED}\nNothing was created.",
    ):
        assert text in result.stdout
    assert "**" not in result.stdout


def test_plan_on_the_free_plan_explains_it_and_lists_only_this_lessons_resources(run_cli, account):
    account.plan = "FREE"
    account.home.add_cluster("left-over", lesson="05")
    account.home.add_cluster("elsewhere", lesson="07")
    output = run_cli("aws", "plan", "05", "--profile=mine", "--region=us-east-1").stdout
    assert account.opened == (
        ("mine", "us-east-1"),
        {"regions": ("us-east-1",), "is_profile_explicit": True, "hours": 2, "budget": 3},
    )
    explained, _, rest = output.partition(FREE_PLAN_EXPLANATION)
    assert "teardown 05 --profile mine" in explained
    assert "an hour" in rest.partition("Current engine versions")[0]
    assert ("left-over" in rest, "elsewhere" in rest) == (True, False)


@pytest.mark.parametrize(
    ("errors", "stderr"), [([], ""), (["No VPC.", "No permission."], "aurora-lab: No VPC. No permission.\n")]
)
def test_warnings_replace_the_all_clear_and_only_errors_fail(run_cli, monkeypatch, errors, stderr):
    findings = PreflightFindings(errors=errors, warnings=["Can't tell."])
    monkeypatch.setattr(RealAws, "run_preflight", lambda *_: findings)
    result = run_cli("aws", "check")
    assert (result.stdout.splitlines()[-1], result.stderr) == ("Can't tell.", stderr)


def test_teardown_of_a_lesson_removes_unowned_resources_only_after_asking(run_cli, account):
    account.home.add_cluster("unowned", lesson="05")
    account.home.add_cluster("elsewhere", lesson="07")
    before = account.home.resource_names()
    result = run_cli("aws", "teardown", "5", "--unnamed", input="n\n")
    assert "Delete your resources and those without an owner, without a snapshot?" in result.output
    assert (result.exit_code, account.home.resource_names()) == (1, before)
    assert "'123' is not a lesson" in run_cli("aws", "teardown", "123").stderr
