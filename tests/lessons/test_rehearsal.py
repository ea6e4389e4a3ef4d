"""Follows "Your first cluster on AWS" and lesson 05's rehearsal in a learner's own terminal, on a new account.

The AWS CLI is version 2, signed in by `aws login`. All its requests go to the relay.
"""

import os
import re
import shutil
from contextlib import contextmanager

import pytest
from click.testing import CliRunner

from aurora_lab.cli.main import main
from aurora_lab.emulator.client.environment import program_folders
from support.api.new_account import open_new_account, redirect_botocore
from support.aws_cli import find_or_install_aws_cli_v2
from support.course.aws_environment import DEAD_ENDPOINT_URL, patch_plain_shell
from support.course.pasted_blocks import (
    REHEARSAL_HEADING,
    SHELLS,
    open_terminal,
    read_blocks,
    read_markdown,
    read_rehearsal,
)
from support.live.region import PASSWORD, start_local_region

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]

PAGE = "docs/learners/first-cluster.md"
CURL = """#!/bin/sh
case "$*" in
    *checkip*) echo 172.31.0.10 ;;
    *.pem) cp "$LAB_CERTIFICATE" "$3" ;;
esac
"""
PAGER = '#!/bin/sh\ntouch "$HOME/paged"\n'
EMPTY_LISTS = ["[]", "[]", "[]"]


def find_block(blocks, text):
    (block,) = (block for block in blocks if text in block)
    return block


def read_section_blocks(heading):
    section = read_markdown("05").partition(REHEARSAL_HEADING)[2].partition(f"### {heading}")[2]
    return read_blocks(section.partition("\n##")[0])


@pytest.fixture(scope="module")
def aws_cli(tmp_path_factory):
    return find_or_install_aws_cli_v2(tmp_path_factory.mktemp("aws-cli"))


@pytest.fixture
def region():
    with start_local_region() as local_region:
        yield local_region


@pytest.fixture
def account(region, tmp_path):
    with open_new_account(region.info.url) as account:
        account.sign_in(tmp_path)
        yield account


@pytest.fixture
def open_own_terminal(aws_cli, region, account, tmp_path):
    """Opens a terminal, and follows the manual's page in it, except for the sign-in, which needs a browser."""
    lab = region.home.environment(region.info)
    folder = tmp_path / "bin"
    folder.mkdir()
    (folder / "aws").symlink_to(aws_cli)
    path = os.pathsep.join([*program_folders(None), os.environ["PATH"]])
    (folder / "psql").symlink_to(shutil.which("psql", path=path) or pytest.skip("psql is not installed"))
    for name, script in (("curl", CURL), ("less", PAGER)):
        (folder / name).write_text(script)
        (folder / name).chmod(0o755)
    variables = {
        "PATH": f"{folder}:{os.defpath}",
        "AWS_ENDPOINT_URL": account.url,
        "AWS_EC2_METADATA_DISABLED": "true",
        "HTTPS_PROXY": DEAD_ENDPOINT_URL,  # so that a request for AWS itself would fail
        "PGHOSTADDR": lab["PGHOSTADDR"],
        "PSQL_PAGER": "",
        "LAB_CERTIFICATE": lab["PGSSLROOTCERT"],
    }

    @contextmanager
    def open_shell(shell):
        with open_terminal(shell, tmp_path, variables, seconds=180) as terminal:
            for block in read_blocks(read_markdown(PAGE)):
                if not block.startswith(("aws login", "aurora-lab")):
                    succeed(terminal, block)
            succeed(terminal, f"export PGPORT={lab['PGPORT']}")
            yield terminal
        assert not (tmp_path / "paged").exists()

    return open_shell


def succeed(terminal, block):
    status, output = terminal.run(block)
    assert status == 0, output
    return output


def interrupt_and_finish(terminal, account, block, number):
    """Press Ctrl-C in a block's wait with this number, and then run the rest, as the lesson advises."""
    account.hold_wait(number)
    terminal.paste(block)
    assert account.is_holding.wait(180)
    changes = list(account.changes)
    terminal.interrupt()
    account.release.set()
    assert terminal.run("true")[0] == 0
    assert account.changes == changes
    succeed(terminal, block[[match.start() for match in re.finditer("aws rds wait", block)][number] :])


@pytest.mark.parametrize(
    ("shell", "wait"), [("bash", None), ("zsh", 0), ("bash", 0), ("zsh", 1), ("bash", 1)]
)
def test_rehearsal_works_on_the_free_plan_and_stops_at_each_wait(open_own_terminal, account, shell, wait):
    outputs = []
    with open_own_terminal(shell) as terminal:
        for block in read_rehearsal():
            if wait is not None and block.count("aws rds wait") > wait:
                interrupt_and_finish(terminal, account, block, wait)
            else:
                outputs.append(succeed(terminal, block))
            if "--db-instance-identifier trial-reader" in block:
                succeed(terminal, "sleep 1")  # the reader endpoint's TTL
    assert re.search(r"trial-instance-1 +\| +1.*trial-reader +\| +1", "".join(outputs), re.DOTALL)
    assert re.findall(r"\[.*?\]$", outputs[-1], re.MULTILINE) == EMPTY_LISTS
    assert account.budgets[0]["Budget"]["CostTypes"] == {"IncludeCredit": False}


@pytest.mark.parametrize("shell", SHELLS)
def test_cluster_in_a_vpc_needs_the_paid_plan_and_leaves_nothing(open_own_terminal, account, shell):
    prepare, create, connect, delete = read_section_blocks("On a paid plan")
    with open_own_terminal(shell) as terminal:
        succeed(terminal, f"export PGPASSWORD={PASSWORD}\n{prepare}")
        assert "FreeTierRestrictionError" in terminal.run(create)[1]
        account.plan = "PAID"
        interrupt_and_finish(terminal, account, create, 0)
        assert "library-1" in succeed(terminal, connect)
        interrupt_and_finish(terminal, account, delete, 0)
        assert re.findall(r"\[.*?\]$", succeed(terminal, read_rehearsal()[-1]), re.MULTILINE) == EMPTY_LISTS
    assert account.changes[-1] == "DeleteSecurityGroup"


@pytest.mark.usefixtures("no_network")
def test_teardown_finds_a_forgotten_trial_after_the_sign_in_has_expired(
    open_own_terminal, account, tmp_path, monkeypatch
):
    create, _connect, add_reader, *_, delete, lists = read_rehearsal()
    command = find_block(read_section_blocks("Now do it on AWS"), "teardown")
    with open_own_terminal("bash") as terminal:
        succeed(terminal, create)
        succeed(terminal, add_reader)
        account.expire_sign_in(tmp_path)
        status, output = terminal.run(delete)
        assert (status != 0, "aws login" in output, account.changes[-1]) == (True, True, "CreateDBInstance")
        account.sign_in(tmp_path)
        patch_plain_shell(monkeypatch, tmp_path)
        redirect_botocore(monkeypatch, account)
        monkeypatch.setattr("aurora_lab.course.real_aws.api.POLL_SECONDS", 0.2)
        result = CliRunner().invoke(main, command.split()[1:], input="y\n")
        assert result.exit_code == 0, result.output
        assert re.findall(r"\[.*?\]$", succeed(terminal, lists), re.MULTILINE) == EMPTY_LISTS


@pytest.mark.essential
@pytest.mark.parametrize("text", ["AWS_PAGER", "teardown"])
def test_lesson_and_manual_offer_the_same_block(text):
    in_manual = find_block(read_blocks(read_markdown(PAGE)), text)
    assert find_block(read_section_blocks("Now do it on AWS"), text) == in_manual
