"""Tests the fact table: citations, agreement with AWS's API model, cards and `aurora-lab facts`."""

import re
from functools import cache
from typing import Any

import pytest
from botocore.loaders import Loader
from click.testing import CliRunner

from aurora_lab.cli.main import main
from aurora_lab.course.facts import CONFIDENCE_LEVELS, UnknownFactError, load_facts
from support import ROOT

CITATION_PATTERN = re.compile(r"FACTS (\d+\.\d+(?:[–-]\d+\.\d+)?(?:(?:, | and )\d+\.\d+)*)")
FACTS_IN_API_MODEL = [
    # The fact's number, a member of the API model, and how the fact and the model word the same thing.
    ("1.20", "CreateDBCluster.Engine", "`aurora-postgresql`", "aurora-postgresql"),
    ("1.20", "CreateDBCluster.Engine", "`aurora-mysql`", "aurora-mysql"),
    ("1.27", "CreateDBCluster.MasterUsername", "1–16 characters", "1 to 16 letters or numbers"),
    ("1.27", "CreateDBCluster.MasterUserPassword", "8–41", "from 8 to 41 characters"),
    ("3.8", "CreateDBCluster.Port", "PostgreSQL 5432", "Aurora PostgreSQL - 5432"),
    ("3.8", "CreateDBCluster.Port", "MySQL 3306", "Aurora MySQL - 3306"),
    ("3.14", "CreateDBClusterEndpoint.EndpointType", "`READER`, `WRITER`, `ANY`", "READER , WRITER , ANY"),
    ("4.3", "CreateDBCluster.StorageType", "`io1`, `io2` or `gp3`", "Multi-AZ DB clusters - io1 | io2 | gp3"),
    ("4.3", "CreateDBCluster.StorageType", "API default `io1`", "aurora Multi-AZ DB clusters - io1"),
    ("4.11", "CreateDBInstance.PromotionTier", "valid 0–15", "Valid Values: 0 - 15"),
    ("4.11", "CreateDBInstance.PromotionTier", "= **1**", "Default: 1"),
    ("5.1", "ServerlessV2ScalingConfiguration.MaxCapacity", "Steps of **0.5**", "half-step increments"),
    ("5.14", "ServerlessV2ScalingConfiguration.SecondsUntilAutoPause", "300–86,400", "300 seconds"),
    ("5.14", "ServerlessV2ScalingConfiguration.SecondsUntilAutoPause", "300–86,400", "86,400 seconds"),
    (
        "5.14",
        "ServerlessV2ScalingConfiguration.SecondsUntilAutoPause",
        "default 300",
        "default is 300 seconds",
    ),
    ("11.1", "CreateDBCluster.BackupRetentionPeriod", "1–35 days", "from 1 to 35"),
    ("11.1", "CreateDBCluster.BackupRetentionPeriod", "default **1**", "Default: 1"),
    ("11.10", "CreateDBCluster.BacktrackWindow", "259,200 s", "259,200 (72 hours)"),
]


@cache
def rds_model() -> dict[str, Any]:
    service_model: dict[str, Any] = Loader().load_service_model("rds", "service-2")
    return service_model


def member_documentation(member: str) -> str:
    """Return the API model's text for a member of an operation's input or of a shape."""
    owner, name = member.split(".")
    operations, shapes = rds_model()["operations"], rds_model()["shapes"]
    shape = operations[owner]["input"]["shape"] if owner in operations else owner
    text = re.sub(r"<[^>]+>", " ", shapes[shape]["members"][name]["documentation"])
    return " ".join(text.split())


@pytest.mark.parametrize(("number", "member", "fact_text", "api_text"), FACTS_IN_API_MODEL)
def test_fact_agrees_with_api_model(number: str, member: str, fact_text: str, api_text: str) -> None:
    assert fact_text in load_facts().get(number).text
    assert api_text in member_documentation(member)


def test_every_cited_figure_from_api_model_is_compared_with_it() -> None:
    cited = {
        number
        for lesson in (ROOT / "solutions").glob("*.py")
        for number in re.findall(r"\[(\d+\.\d+)\]", lesson.read_text(encoding="utf-8"))
    }
    member_pattern = re.compile(r"API `(\w+\.)?(\w+)`")
    with_figures = set()
    for fact in (load_facts().get(number) for number in cited):
        match = member_pattern.search(fact.source)
        # The fact has a figure, and its source is a member of the model, not an operation.
        if match and re.search(r"(?<![.\w`])\d", fact.text) and match[2] not in rds_model()["operations"]:
            with_figures.add(fact.number)
    assert with_figures <= {number for number, *_ in FACTS_IN_API_MODEL}


@pytest.mark.extended
def test_every_citation_in_code_refers_to_existing_fact() -> None:
    files = [
        *ROOT.glob("aurora_lab/**/*.py"),
        *ROOT.glob("aurora_lab/**/*.sql"),
        *ROOT.glob("checks/lesson_*/*.py"),
    ]
    count = 0
    for file in files:
        for group in CITATION_PATTERN.findall(file.read_text(encoding="utf-8")):
            for number in re.findall(r"\d+\.\d+", group):
                count += 1
                load_facts().get(number)
    assert count > 100, "the pattern matches citations"


def test_every_fact_has_text_section_and_valid_confidence() -> None:
    table = load_facts()
    assert len(table.rows) > 300
    for fact in table.rows.values():
        assert fact.text, fact
        assert fact.section, fact
        assert fact.confidence in {"", *CONFIDENCE_LEVELS} or fact.confidence[0] in CONFIDENCE_LEVELS, fact


def test_facts_command_prints_fact_with_expanded_source() -> None:
    output = CliRunner().invoke(main, ["facts", "4.9"], prog_name="aurora-lab").stdout
    assert output.startswith("• Promotion tiers 0 (highest)")
    assert "\n  [4.9] " in output
    assert "lowest tier number" in output
    assert "source:     UG+ `Concepts.AuroraHighAvailability`" in output
    assert "Amazon Aurora User Guide" in output
    assert "2026-12" in output


def test_fact_card_shows_text_and_collapses_source() -> None:
    fact = load_facts().get("8.16")
    visible, collapsed = fact.to_card(load_facts().abbreviations)._repr_html_().split("<details")
    assert "•</span> db.r6g.large" in visible
    assert "8.16" not in visible
    summary, source = collapsed.split("</summary>")
    assert f"[8.16] {fact.section}" in summary
    assert fact.source.split()[0] in source


def test_facts_command_searches_by_words_and_lists_sections() -> None:
    runner = CliRunner()
    output = runner.invoke(main, ["facts", "Reader", "endpoint", "QUERIES"], prog_name="aurora-lab").stdout
    assert "3.9" in output
    assert "Endpoints, DNS, TLS" in runner.invoke(main, ["facts"], prog_name="aurora-lab").stdout


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (["3.99"], "There is no fact 3.99: section 3 has 3.1 to 3.34."),
        (["99.1"], "There is no fact 99.1: the sections are 1 to 21."),
        (["3"], "'3' is not the number of a fact. Write it as 3.11."),
        (["no", "such", "wörds"], "No fact has all of these words: no such wörds."),
    ],
)
def test_facts_command_fails_with_message_for_unknown_fact(words: list[str], message: str) -> None:
    result = CliRunner().invoke(main, ["facts", *words], prog_name="aurora-lab")
    assert result.exit_code == 1
    assert message in result.stderr


def test_get_accepts_bracketed_number_and_rejects_malformed_one() -> None:
    assert load_facts().get("[3.9]").number == "3.9"
    with pytest.raises(UnknownFactError, match="Write it as"):
        load_facts().get("3.9.1")


def test_fact_cards_contain_no_markdown_emphasis() -> None:
    table = load_facts()
    cards = [fact.to_card(table.abbreviations) for fact in table.rows.values()]
    values = [value for card in cards for _, value in (*card.rows, *card.collapsed_rows)]
    assert [text for text in values if "**" in text or " *" in text] == []


@pytest.mark.parametrize("date", ["2026-01-01", "2026-01"])
def test_facts_older_than_lists_stale_facts_oldest_first(date) -> None:
    result = CliRunner().invoke(main, ["facts", "--older-than", date, "quorum"])
    assert result.exit_code == 0
    *rows, last = result.output.splitlines()
    days = [row[:10].replace("no date", "").strip() for row in rows]
    old = [fact.last_checked for fact in load_facts().search("quorum") if fact.last_checked < "2026-01-01"]
    assert days == sorted(old)
    assert days
    assert last.startswith(
        f"{len(rows)} of {len(load_facts().search('quorum'))} were last verified before 2026-01-01"
    )
    assert load_facts().get("5.5").last_checked == "2026-09-30"
    assert load_facts().get("1.4").last_checked == "2018-01-01"
