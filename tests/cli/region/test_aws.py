"""Tests `aurora-lab aws`, the only commands that use a real AWS account, with the network blocked."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import boto3
import click.testing
import pytest
from botocore.stub import Stubber

from aurora_lab.cli.region import aws as commands
from aurora_lab.course.real_aws.api import RealAws
from support import marks
from support.course.aws_environment import patch_lab_shell, patch_plain_shell, write_profiles
from support.fakes.lab_api import RunCli
from support.network_guard import block_network

pytestmark = marks.isolated_cli

LESSON = "%%real_aws 05 | 1 Aurora db.t4g.medium\nmake()"


@pytest.fixture(autouse=True)
def blocked_hosts() -> Iterator[list[str]]:
    """The remote hosts that the test tried to reach. All attempts are blocked."""
    with block_network() as hosts:
        yield hosts


@pytest.fixture(autouse=True)
def lesson(course: Path) -> None:
    """Add a `%%real_aws` cell to lesson 05. Lesson 07 has none."""
    path = course / "05_hands_on_psql.ipynb"
    notebook = json.loads(path.read_text())
    notebook["cells"].append({"cell_type": "code", "id": "aws", "metadata": {}, "source": LESSON})
    path.write_text(json.dumps(notebook))


@pytest.fixture
def shell(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A shell without AWS settings."""
    patch_plain_shell(monkeypatch, tmp_path)
    return tmp_path


def error_message(result: click.testing.Result) -> str:
    assert result.exit_code != 0
    (line,) = result.stderr.splitlines()
    assert line.startswith("aurora-lab: ")
    return line.removeprefix("aurora-lab: ")


@pytest.mark.parametrize("in_lab_shell", [True, False], ids=["lab shell", "plain shell"])
@pytest.mark.parametrize(
    "command", [("check",), ("plan", "05"), ("prices",), ("teardown",), ("teardown", "05", "--yes")]
)
def test_missing_credentials_exit_3_without_network_access(
    command: tuple[str, ...], in_lab_shell: bool, run_cli: RunCli, tmp_path: Path, blocked_hosts: list[str]
) -> None:
    with pytest.MonkeyPatch.context() as patch:
        (patch_lab_shell if in_lab_shell else patch_plain_shell)(patch, tmp_path)
        result = run_cli("aws", *command)
    assert result.exit_code == commands.EXIT_NO_CREDENTIALS == 3
    assert (
        "default" in error_message(result)
        if in_lab_shell
        else "There are no AWS credentials" in error_message(result)
    )
    assert blocked_hosts == []


def test_help_documents_exit_codes(run_cli: RunCli) -> None:
    assert "3 no credentials" in " ".join(run_cli("aws", "--help").output.split())


def test_check_ignores_configured_endpoints_and_contacts_only_sts(
    run_cli: RunCli, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, blocked_hosts: list[str]
) -> None:
    # Both the lab shell and the profile set an endpoint. Neither may be used.
    patch_lab_shell(monkeypatch, tmp_path)
    write_profiles(tmp_path / ".aws")
    result = run_cli("aws", "check", "--profile", "mine")
    assert result.exit_code == 1
    assert "AWS could not be reached" in error_message(result)
    assert set(blocked_hosts) == {"sts.eu-west-1.amazonaws.com"}


def test_other_commands_create_no_aws_client(
    run_cli: RunCli, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, blocked_hosts: list[str]
) -> None:
    patch_plain_shell(monkeypatch, tmp_path)
    write_profiles(tmp_path / ".aws")
    monkeypatch.setenv("AWS_PROFILE", "mine")
    monkeypatch.setattr(boto3.Session, "client", lambda *_args, **_kwargs: pytest.fail("a client was made"))
    for command in ("status", "progress", "facts", "env"):
        run_cli(command)
    assert blocked_hosts == []


@pytest.mark.usefixtures("shell")
def test_plan_prints_price_before_failing_for_missing_credentials(run_cli: RunCli) -> None:
    result = run_cli("aws", "plan", "5")
    assert result.exit_code == 3
    assert (
        "1 x Aurora db.t4g.medium: $0.073 an hour (price of us-east-1: [8.13], 2026-03-28)" in result.stdout
    )
    assert (
        "$0.07 an hour, or $53 a month, until you delete it with `aurora-lab aws teardown 05" in result.stdout
    )
    assert "[8.13] db.t4g.medium / .large" in result.stdout


@pytest.mark.usefixtures("shell")
@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (("plan", "05", "--budget", "0.1"), "would cost $0.15 in 2 h, more than the budget of $0.10"),
        (("plan", "05", "--hours", "48"), "more than the budget of $3.00"),
        (("plan", "05", "--budget", "nan"), "more than the budget"),
        (("plan", "05", "--hours", "0"), "--hours"),
        (("plan", "07"), "Lesson 07 has no cells for a real AWS account."),
        (("plan", "99"), "lesson 99 has no notebook"),
        (("plan", "library"), "'library' is not a lesson"),
        (("teardown", "library"), "'library' is not a lesson"),
        (("check", "--region", "us-west2"), "did you mean 'us-west-2'?"),
        (("check", "--profile", "nobody"), "nobody"),
        (("check", "--on-lab"), "The region is not running."),
        (("prices", "--on-lab"), "The lab's region has no price list"),
    ],
)
def test_invalid_options_fail_without_network_access(
    arguments: tuple[str, ...], message: str, run_cli: RunCli, blocked_hosts: list[str]
) -> None:
    assert message in error_message(run_cli("aws", *arguments))
    assert blocked_hosts == []


@pytest.fixture
def sts_stub(monkeypatch: pytest.MonkeyPatch) -> Iterator[Stubber]:
    """Stubs the commands' STS client."""
    account = RealAws(boto3.Session("key", "secret", region_name="us-east-1"))
    sts = boto3.client("sts", "us-east-1", aws_access_key_id="key", aws_secret_access_key="secret")
    account.__dict__["_client"] = lambda _service: sts

    def open_account(_options: object, **_settings: Any) -> RealAws:
        return account

    monkeypatch.setattr(commands, "open_account", open_account)
    with Stubber(sts) as stub:
        yield stub


@pytest.mark.parametrize(
    ("code", "exit_code", "message"),
    [
        ("ExpiredToken", 3, "Your AWS credentials have expired"),
        ("InvalidClientTokenId", 3, "AWS does not accept these credentials"),
        ("AccessDenied", 1, "Your AWS user isn't allowed to call GetCallerIdentity"),
    ],
)
def test_sts_errors_print_one_line_and_set_exit_code(
    code: str, exit_code: int, message: str, run_cli: RunCli, sts_stub: Stubber
) -> None:
    sts_stub.add_client_error("get_caller_identity", code)
    result = run_cli("aws", "check")
    assert result.exit_code == exit_code
    assert message in error_message(result)


def stub_pricing(monkeypatch: pytest.MonkeyPatch) -> Stubber:
    """Stub the command's Price List client."""
    account = RealAws(boto3.Session("key", "secret", region_name="us-east-1"))
    client = boto3.client("pricing", "us-east-1", aws_access_key_id="key", aws_secret_access_key="secret")
    account.__dict__["_client"] = {"pricing": client}.__getitem__
    monkeypatch.setattr(commands, "open_account", lambda _options: account)
    return Stubber(client)


def test_prices_prints_price_book_that_bill_accepts(
    run_cli: RunCli, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    attributes = {"usagetype": "Aurora:ServerlessV2Usage", "databaseEngine": "Aurora PostgreSQL"}
    dimension = {"unit": "ACU-Hr", "beginRange": "0", "pricePerUnit": {"USD": "0.2000000000"}}
    product = {
        "product": {"attributes": attributes},
        "terms": {"OnDemand": {"term": {"priceDimensions": {"rate": dimension}}}},
        "publicationDate": "2026-12-01T00:00:00Z",
    }
    params = {
        "ServiceCode": "AmazonRDS",
        "Filters": [{"Type": "TERM_MATCH", "Field": "regionCode", "Value": "us-east-1"}],
    }
    with stub_pricing(monkeypatch) as stub:
        stub.add_response("get_products", {"PriceList": [], "NextToken": "more"}, params)
        stub.add_response(
            "get_products", {"PriceList": [json.dumps(product)]}, {**params, "NextToken": "more"}
        )
        result = run_cli("aws", "prices")
        stub.assert_no_pending_responses()
    assert result.exit_code == 0
    book, plan = tmp_path / "prices.toml", tmp_path / "plan.toml"
    book.write_text(result.stdout)
    plan.write_text("[cluster]\nserverless = [ { acu = 0.5 } ]")
    (bill,) = json.loads(run_cli("bill", "--config", str(plan), "--prices", str(book), "--json").stdout)[
        "bills"
    ]
    assert (bill["total"], bill["lines"][0]["date"]) == ("73.00", "2026-12-01")


@pytest.mark.parametrize("products", [[], ["{"]])
def test_empty_or_malformed_price_list_prints_one_line_error(
    products: list[str], run_cli: RunCli, monkeypatch: pytest.MonkeyPatch
) -> None:
    with stub_pricing(monkeypatch) as stub:
        stub.add_response("get_products", {"PriceList": products})
        result = run_cli("aws", "prices")
    assert "price list" in error_message(result)
