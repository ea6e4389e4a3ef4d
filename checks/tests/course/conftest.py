"""Fixtures for a browser on a temporary JupyterLab, and for blocking the network."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Page

from support.course.browser import open_browser_page, require_chromium, serve_lesson
from support.network_guard import block_network


@pytest.fixture
def lesson_page() -> Iterator[Page]:
    """A browser page that shows lesson 05, with a temporary home and workspace."""
    require_chromium()
    with serve_lesson() as url, open_browser_page(url) as page:
        yield page


@pytest.fixture
def no_network(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Fail the test if it tries to reach another machine. Also keep it away from the user's record of AWS accounts."""
    monkeypatch.setattr("aurora_lab.course.real_aws.ledger.ledger_dir", lambda: tmp_path / "ledger")
    with block_network() as blocked_hosts:
        yield
    assert blocked_hosts == []
