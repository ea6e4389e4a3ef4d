"""A browser on a JupyterLab of the test's own, and a machine without a way out."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Page

from support.browser_session import browser_page, chromium, opened_lab
from support.no_way_out import no_way_out


@pytest.fixture
def page() -> Iterator[Page]:
    """A browser that shows lesson 05, with a home and a workspace of the test's own."""
    chromium()
    with opened_lab() as address, browser_page(address) as page:
        yield page


@pytest.fixture
def sealed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Nothing leaves this machine, nor is it tried; and the user's own record of AWS accounts is not touched."""
    monkeypatch.setattr("aurora_lab.course.real_aws.ledger.ledger_dir", lambda: tmp_path / "ledger")
    with no_way_out() as tried:
        yield
    assert tried == []
