"""Tests `aurora-lab bill` on plan files: its table, JSON and SVG output, and its errors."""

import json
import re
from pathlib import Path
from types import SimpleNamespace
from xml.etree import ElementTree

import pytest

from aurora_lab.course.views import cluster_bill
from support import marks
from support.fakes.lab_api import RunCli, StubLabApi
from support.fakes.script import patch_imports

pytestmark = marks.isolated_cli

TWO_INSTANCE_PLAN = """
[cluster]
storage_gb = 150
page_reads = 1_000_000_000
instances = [ { class = "db.r6g.2xlarge", count = 2 } ]
"""


@pytest.fixture
def plan(tmp_path: Path) -> Path:
    """The plan of FACTS 8.38, with a billion page reads."""
    file = tmp_path / "plan.toml"
    file.write_text(TWO_INSTANCE_PLAN)
    return file


def error_line(stderr: str) -> str:
    (line,) = stderr.splitlines()
    assert line.startswith("aurora-lab: ")
    return str(line)


def test_plan_table_shows_lines_total_and_break_even(run_cli: RunCli, plan: Path) -> None:
    output = run_cli("bill", "--config", str(plan)).stdout
    assert re.search(
        r"db\.r6g\.2xlarge \(2 instances\) +1,460\.00 +hour +\$1\.038 +\$1,515\.48 +\[8\.16\]", output
    )
    assert re.search(r"page reads +1,000\.00 +million I/Os +\$0\.20 +\$200\.00 +\[8\.4\]", output)
    assert re.search(r"total +\$1,730\.48", output)
    assert re.search(r"compute +█+\S* +87\.6%", output)
    assert "Both cost the same at 2.36 billion I/Os (900 a second), when I/O is 23.6%" in output
    assert "Largest extra cost: provisioned compute." in output
    assert "Here Standard is cheaper, by $272.81." in output
    assert "On-demand prices for us-east-1, without tax, as of 2026-03…09, 2026-07-28." in output


def test_plan_json_has_lines_total_and_break_even(run_cli: RunCli, plan: Path) -> None:
    report = json.loads(run_cli("bill", "--config", str(plan), "--json").stdout)
    (bill,) = report["bills"]
    assert (bill["total"], bill["hours"]) == ("1730.48", 730.0)
    assert sum(float(line["amount"]) for line in bill["lines"]) == pytest.approx(1730.48)
    assert [(line["fact"], line["unit"]) for line in bill["lines"]] == [
        ("8.16", "hour"),
        ("8.1", "GB-month"),
        ("8.4", "million I/Os"),
    ]
    assert report["break_even"]["io_spend"] == "472.81"
    assert report["break_even"]["driver"] == "provisioned compute"
    assert report["break_even"]["io_optimized"] == "2003.29"


def test_plot_writes_svg_with_total_and_break_even(run_cli: RunCli, plan: Path, tmp_path: Path) -> None:
    file = tmp_path / "bill.svg"
    assert f"Saved the plot to {file}" in run_cli("bill", "--config", str(plan), "--plot", str(file)).stdout
    labels = [element.text for element in ElementTree.parse(file).iter() if element.text]
    assert {
        "$1,730.48",
        "Standard",
        "I/O-Optimized",
        "same cost at 2.36 billion I/Os",
        "yours: 1 billion",
    } <= set(labels)


def test_example_plan_can_be_priced(run_cli: RunCli, tmp_path: Path) -> None:
    file = tmp_path / "example.toml"
    file.write_text(run_cli("bill", "--example").stdout)
    output = run_cli("bill", "--config", str(file)).stdout
    assert "Side by side" in output
    assert re.search(r"rds +█+\S* +\$363\.00", output)
    assert "note  [8.3] AWS's price list says $0.16 per ACU-hour, but other AWS sources say $0.156" in output


def test_tiny_total_is_rounded_to_cents(run_cli: RunCli, tmp_path: Path) -> None:
    file = tmp_path / "plan.toml"
    file.write_text("hours = 0.1\n[cluster]\nserverless = [ { acu = 0.5 } ]")
    output = run_cli("bill", "--config", str(file)).stdout
    assert "6.0 min" in output
    assert re.search(r"total +\$0\.01\b", output)


def test_prices_option_uses_custom_book_and_reports_missing_price(
    run_cli: RunCli, plan: Path, tmp_path: Path
) -> None:
    book = tmp_path / "prices.toml"
    rows = [
        '{ item = "instance.db.r6g.2xlarge", price = 2, unit = "hour", date = "today" }',
        '{ item = "io-optimized.db.r6g.2xlarge", price = 3, unit = "hour", date = "today" }',
        '{ item = "storage.standard", price = 1, unit = "GB-month", date = "today" }',
        '{ item = "storage.io-optimized", price = 1, unit = "GB-month", date = "today" }',
        '{ item = "io.standard", price = 0.5, unit = "million I/Os", date = "today" }',
    ]
    book.write_text(f'region = "eu-west-1"\nprices = [ {", ".join(rows)} ]')
    output = run_cli("bill", "--config", str(plan), "--prices", str(book)).stdout
    assert re.search(r"total +\$3,570\.00", output)
    assert "prices for eu-west-1" in output
    book.write_text(f'region = "eu-west-1"\nprices = [ {rows[0]} ]')
    result = run_cli("bill", "--config", str(plan), "--prices", str(book))
    assert f"{book} has no price for storage.standard, io.standard." in error_line(result.stderr)


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ([], "Specify exactly one of CLUSTER, --config FILE and --example."),
        (["shop", "--config", "plan.toml"], "Specify exactly one of"),
        (["--config", "plan.toml", "--last", "1"], "--since and --last are for a CLUSTER"),
        (["shop", "--last", "1", "--since", "2026-12-01"], "Give --since or --last, not both."),
        (["shop", "--last", "0"], "Invalid value for '--last'"),
        (["--config", "nowhere.toml"], "There is no file nowhere.toml. Check the path."),
        (["--config", "."], ". is a folder. Specify a TOML file."),
        (["--example", "--plot", "bill.png"], "--plot writes SVG, so the file name must end in .svg."),
        (["shop"], "The region is not running. Start it with `aurora-lab start`."),
        (["shop", "--since", "noon"], "'noon' is not a valid time: write --since as 2026-12-01T10:00:00Z."),
    ],
)
def test_invalid_arguments_print_one_line_error(run_cli: RunCli, arguments: list[str], message: str) -> None:
    result = run_cli("bill", *arguments)
    assert result.exit_code == 1
    assert message in error_line(result.stderr)


def test_plan_file_accepts_bom_and_crlf_but_not_utf16(run_cli: RunCli, plan: Path) -> None:
    text = plan.read_text()
    expected = run_cli("bill", "--config", str(plan)).stdout
    for content in (text.encode("utf-8-sig"), text.replace("\n", "\r\n").encode()):
        plan.write_bytes(content)
        assert run_cli("bill", "--config", str(plan)).stdout == expected
    for encoding in ("utf-16", "utf-16-le"):
        plan.write_bytes(text.encode(encoding))
        assert "is not in UTF-8" in error_line(run_cli("bill", "--config", str(plan)).stderr)


def test_invalid_plan_or_unwritable_plot_prints_one_line_error(
    run_cli: RunCli, plan: Path, tmp_path: Path
) -> None:
    plan.write_text("[cluster]\nstorage_gb = 'many'")
    result = run_cli("bill", "--config", str(plan))
    assert "cluster.storage_gb must be a number from 0 to" in error_line(result.stderr)
    plan.write_bytes(b"\xff\xfe\x00")
    assert "is not in UTF-8" in error_line(run_cli("bill", "--config", str(plan)).stderr)
    plan.write_bytes(b"#" * (1 << 21))
    assert "is larger than 1 MB" in error_line(run_cli("bill", "--config", str(plan)).stderr)
    plan.write_text(TWO_INSTANCE_PLAN)
    result = run_cli("bill", "--config", str(plan), "--plot", str(tmp_path / "no" / "bill.svg"))
    assert "cannot be written (no such file or directory). Choose another file." in error_line(result.stderr)


def test_unknown_cluster_error_lists_known_clusters(run_cli: RunCli, region: StubLabApi) -> None:
    region.answers["ledger"] = {
        "now": "2026-12-01T12:00:00.000Z",
        "scales": [],
        "instances": [],
        "clusters": [{"cluster": "shop", "end": None, "start": ""}],
        "snapshots": [],
    }
    result = run_cli("bill", "nope")
    assert result.exit_code == 1
    assert "The region has never had a cluster nope. Known clusters: shop." in error_line(result.stderr)


@pytest.fixture
def metered_shop(region: StubLabApi, monkeypatch: pytest.MonkeyPatch) -> None:
    """A cluster whose one instance has run for an hour, at two clock scales: 15 lab hours."""
    start = "2026-12-01T11:00:00.000Z"
    cluster = {"id": "1", "cluster": "shop", "start": start, "end": None, "storage": [[start, "aurora"]]}
    span = {"start": start, "end": None, "class": "db.r6g.large"}
    region.answers["ledger"] = {
        "now": "2026-12-01T12:00:00.000Z",
        "scales": [[start, 10.0], ["2026-12-01T11:30:00.000Z", 20.0]],
        "instances": [{"instance": "shop-1", "cluster": "1", "spans": [span]}],
        "clusters": [{**cluster, "retention_days": 1, "engine_version": "17.10", "support": "-disabled"}],
        "snapshots": [],
    }
    cloudwatch = SimpleNamespace(get_metric_statistics=lambda **_: {"Datapoints": []})
    patch_imports(monkeypatch, cluster_bill, create_region_client=lambda *_: cloudwatch)


@pytest.mark.parametrize(
    ("options", "hours"), [([], 15), (["--last=2.5"], 2.5), (["--since=2026-12-01T12:45:00+01:00"], 5)]
)
@pytest.mark.usefixtures("metered_shop")
def test_cluster_is_billed_for_its_lab_hours_with_the_assumptions(
    run_cli: RunCli, tmp_path: Path, options: list[str], hours: float
) -> None:
    plot = tmp_path / "bill.SVG"
    report = json.loads(run_cli("bill", "shop", "--json", f"--plot={plot}", *options).stdout)
    assert [bill["hours"] for bill in report.pop("bills")] == [hours]
    assert report.pop("break_even")["driver"] == "provisioned compute"
    assert report == {
        "cluster": "shop",
        "scales": [10, 20],
        "assumed": [
            "Hours are measured on the lab clock, which runs 10 and 20 times as fast as real time.",
            "The cluster is in the lab's us-west-2. This bill shows what it would cost on AWS, at the prices for "
            "us-east-1.",
        ],
    }
    assert plot.read_text(encoding="utf-8").rstrip().endswith("</svg>")
    output = run_cli("bill", "shop", *options).stdout
    assert "\n".join(report["assumed"]) in output
    assert "Side by side" not in output


def test_plan_json_says_what_was_assumed_as_the_table_does(run_cli: RunCli, plan: Path) -> None:
    report = json.loads(run_cli("bill", "--config", str(plan), "--json").stdout)
    assert report.keys() == {"plan", "notes", "assumed", "bills", "break_even"}
    (assumed,) = report["assumed"]
    assert assumed.startswith("Assumed: ")
    assert assumed in run_cli("bill", "--config", str(plan)).stdout.splitlines()


def test_plan_given_as_a_cluster_or_below_a_file_gets_advice(run_cli: RunCli, plan: Path) -> None:
    assert "use --config plan.TOML." in run_cli("bill", "plan.TOML").stderr
    assert "cannot be read (not a directory)." in run_cli("bill", "--config", str(plan / "below")).stderr


def test_several_plans_are_priced_side_by_side(run_cli: RunCli, plan: Path, monkeypatch) -> None:
    monkeypatch.chdir(plan.parent)
    Path("b.toml").write_text("[cluster]\nserverless = [ { acu = 1 } ]")
    arguments = ["bill", "--config", str(plan), "--config", "b.toml"]
    output = run_cli(*arguments, "--plot", "both.svg").stdout
    assert re.search(r"Side by side\s+plan.toml: plan +█+ +\$1,730.48\s+b.toml: plan +\S+ +\$87.60", output)
    assert output.count("Standard or I/O-Optimized?") == 2
    assert {"$1,730.48", "$87.60"} <= {element.text for element in ElementTree.parse("both.svg").iter()}
    plans = json.loads(run_cli(*arguments, "--json").stdout)["plans"]
    assert [each["bills"][0]["total"] for each in plans] == ["1730.48", "87.60"]
    Path("b.toml").write_text("hours = 24\n[cluster]")
    assert "Give each the same hours." in error_line(run_cli(*arguments).stderr)
