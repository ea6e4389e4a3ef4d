"""Tests the site's page of the fact table."""

import re

import pytest

from aurora_lab.course.facts import load_facts
from aurora_lab.manual.site import facts as facts_page
from aurora_lab.manual.site.facts import insert_fact_table
from support import ROOT
from support.fakes.script import patch_imports

pytestmark = pytest.mark.extended


def test_every_fact_has_one_anchor_with_its_text_and_source() -> None:
    page = insert_fact_table((ROOT / "docs/reference/facts.md").read_text(encoding="utf-8"))
    items = re.findall(r'^- <a id="fact-(\d+)-(\d+)"></a>(.+)$', page, re.MULTILINE)
    facts = load_facts().rows
    assert [f"{section}.{number}" for section, number, _ in items] == list(facts)
    for (_, _, text), fact in zip(items, facts.values(), strict=True):
        assert all(part in text for part in (fact.text, fact.source, fact.date, fact.confidence)), fact.number


def test_tables_and_numbered_lists_become_lists_and_other_blocks_stay(tmp_path, monkeypatch) -> None:
    source = [
        *("# Facts", "", "## 3. Tea", "", "Two lines", "of prose.", "---"),
        "| # | Fact | Note | Source key | Evidence | Date | Conf |",
        "|---|---|---|---|---|---|---|",
        "| 3.1 | It is hot. | Very. | POT | Felt. | 2026-03 | high |",
        "| 3.2 | It is green. | | | | | |",
        *("", "| Key | Source | Read |", "|---|---|---|", "| POT | The pot | today |"),
        *("", "## 4. Open", "", "1. Milk?", "2. Sugar?"),
    ]
    (tmp_path / "facts.md").write_text("\n".join(source))
    patch_imports(monkeypatch, facts_page, FACTS_FILE=tmp_path / "facts.md")
    page = insert_fact_table(f"Above\n{facts_page.TABLE_MARKER}\nA link")
    assert [line for line in page.splitlines(keepends=True) if line.strip()] == [
        f"{line}\n"
        for line in (
            *("Above", "## 3. Tea", "Two lines", "of prose."),
            '- <a id="fact-3-1"></a>**3.1** It is hot. — Very.<br>'
            "*Source:* POT · *Evidence:* Felt. · *Date:* 2026-03 · *Confidence:* high",
            '- <a id="fact-3-2"></a>**3.2** It is green.',
            "- **POT**: The pot<br>*Read:* today",
            "## 4. Open",
            '- <a id="fact-4-1"></a>**4.1** Milk?',
            '- <a id="fact-4-2"></a>**4.2** Sugar?',
        )
    ]
