"""Tests the order of the site's navigation."""

import pytest

from aurora_lab.manual.site.navigation import build_navigation, search_boost

pytestmark = pytest.mark.extended


def test_new_pages_and_folders_follow_the_known_ones() -> None:
    pages = [
        "a-new-folder/page.md",
        "reference/differences/dsql.md",
        "reference/differences/index.md",
        "reference/commands.md",
        "lessons/20-tea.md",
        "lessons/00-start.md",
        "lessons/index.md",
        "learners/a-new-page.md",
        "learners/getting-started.md",
        "index.md",
    ]
    differences = {
        "Differences from AWS": ["reference/differences/index.md", "reference/differences/dsql.md"]
    }
    assert build_navigation(pages) == [
        "index.md",
        {"Learners": ["learners/getting-started.md", "learners/a-new-page.md"]},
        {"Lessons": ["lessons/index.md", "lessons/00-start.md", "lessons/20-tea.md"]},
        {"Reference": ["reference/commands.md", differences]},
        {"A new folder": ["a-new-folder/page.md"]},
    ]


def test_search_prefers_guides_and_differences_to_contributors_pages_and_those_to_the_reference() -> None:
    pages = ["learners/a/b.md", "reference/differences/dsql.md", "contributing/a/b.md", "reference/lab.md"]
    guide, differences, contributing, reference = map(search_boost, pages)
    assert 1 == guide == differences > contributing > reference > 0
