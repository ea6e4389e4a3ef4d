"""Tests of parameter groups."""

import pytest

from support.console_client import ConsoleClient, Page, text_of

pytestmark = pytest.mark.extended


@pytest.fixture
def group(console_client: ConsoleClient) -> Page:
    values = {"Parameter group name": "tuned", "Description": "<script>alert(1)</script>"}
    return console_client.act("create-parameter-group", values).next_page()


@pytest.mark.parametrize(
    ("name", "method"), [("log_min_duration_statement", "immediate"), ("max_connections", "pending-reboot")]
)
def test_apply_method_follows_from_the_parameter(
    console_client: ConsoleClient, group: Page, name: str, method: str
) -> None:
    result = console_client.get(f"{group.url}q={name}").follow(f"Edit {name}").submit({"Value": 250})
    assert f"ApplyMethod={method}" in result.code()
    page = result.next_page()
    assert page.rows("#parameters")[0][:2] == [name, "250"]
    assert "Modified" not in page.follow(f"Edit {name}").submit({"Value": ""}).next_page().text()


@pytest.mark.usefixtures("group")
def test_description_stays_text_and_only_own_groups_can_be_deleted(console_client: ConsoleClient) -> None:
    page = console_client.get("parameter-groups")
    assert "<script>alert(1)</script>" in page.text()
    assert not page.soup.select("main script")
    assert list(map(text_of, page.soup.select(".row-buttons a"))) == ["Delete tuned"]
    assert "tuned" not in page.follow("Delete tuned").submit().next_page().text()
