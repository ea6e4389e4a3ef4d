"""Tests that the glossary's page is read whole, for the links in notebooks."""

from pathlib import Path

from aurora_lab.course.glossary import SPELLINGS, load_terms
from aurora_lab.course.places import CoursePaths, find_places


def test_each_heading_becomes_term_with_plain_definition() -> None:
    terms = {term.name: term for term in load_terms(find_places())}
    assert len(terms) == find_places().glossary.read_text(encoding="utf-8").count("\n### ")
    assert all(term.definition and "](" not in term.definition for term in terms.values())
    assert terms["Writer endpoint"].definition == "Another name for the cluster endpoint."
    assert SPELLINGS.keys() <= terms.keys()
    assert [terms[name].spellings for name in ("Page cache", "S3", "RDS Proxy")] == [
        ("page cache",),
        ("S3",),
        ("RDS Proxy",),
    ]


def test_course_without_glossary_has_our_terms(tmp_path: Path) -> None:
    assert load_terms(CoursePaths(tmp_path)) == load_terms(find_places()) != []
