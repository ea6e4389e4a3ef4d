"""Tests the site's page of the fact table."""

import re

from aurora_lab.cli.authoring.site.facts import insert_fact_table
from aurora_lab.course.facts import load_facts
from support import ROOT


def test_every_fact_has_one_anchor_with_its_text_and_source() -> None:
    page = insert_fact_table((ROOT / "docs/reference/facts.md").read_text(encoding="utf-8"))
    items = re.findall(r'^- <a id="fact-(\d+)-(\d+)"></a>(.+)$', page, re.MULTILINE)
    facts = load_facts().rows
    assert [f"{section}.{number}" for section, number, _ in items] == list(facts)
    for (_, _, text), fact in zip(items, facts.values(), strict=True):
        assert all(part in text for part in (fact.text, fact.source, fact.date, fact.confidence)), fact.number
