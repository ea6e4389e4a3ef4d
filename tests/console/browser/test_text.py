"""Tests that names, descriptions and tags stay text, in the page and in the shown code when it runs."""

from urllib.parse import quote

import pytest
from playwright.sync_api import expect

from support.console.awkward_text import AWKWARD_TEXT, MARKER, assert_not_executed, assert_not_markup
from support.console.page import ConsolePage
from support.console.regions import create_cluster
from support.console.replay import Recorder

pytestmark = [pytest.mark.browser, pytest.mark.slow]

AWKWARD_TAGS = {"file://notes.txt": "fileb://notes.txt", "--debug": "-a=b c@=d", "größe": "", "007": "true"}
"""RDS refuses quotes and brackets in tags. These are allowed, but mean something to the AWS CLI."""


def test_descriptions_names_and_values_stay_text(recorder: Recorder) -> None:
    with recorder.record_and_replay(create_cluster) as console:
        console.navigate("Parameter groups")
        console.follow("Create parameter group")
        console.fill({"Parameter group name": "odd", "Description": AWKWARD_TEXT})
        state = console.perform("create-parameter-group", "Create")
        assert state["DBClusterParameterGroups"]["odd"]["Description"] == AWKWARD_TEXT
        assert_not_markup(console)

        console.page.get_by_role("searchbox").fill("search_path")
        console.follow("Edit search_path")
        value = f'"$user", "<b id={MARKER}>$(touch {MARKER})"'
        console.fill({"Value": value})
        console.perform("edit-parameter", "Save changes")
        console.expect_row("search_path", value)
        console.navigate("Parameter groups")
        console.expect_row("odd", AWKWARD_TEXT)

        name = f"""<b id="{MARKER}">it's $(touch {MARKER})"""
        console.choose_action("shop", "Add replica auto scaling")
        console.fill({"Policy name": name, "Minimum capacity": "0"})
        assert list(console.perform("auto-scaling", "Add policy")["ScalingPolicies"]) == [name]
        expect(console.banner).to_contain_text(f"Saved the auto scaling policy {name}.")
        assert_not_markup(console)
        console.follow(f"Delete {name}")
        expect(console.page.get_by_role("heading", level=1)).to_contain_text(name)
        console.perform("delete-auto-scaling", "Delete")

        console.navigate("Code history")
        assert_not_markup(console)
    assert_not_executed(recorder.runner)


def test_tags_stay_text(recorder: Recorder) -> None:
    with recorder.record_and_replay(create_cluster) as console:
        console.open_database("shop", "Tags")
        console.follow("Manage tags")
        console.fill({"Key 1": AWKWARD_TEXT})
        console.press("Save changes")
        expect(console.error).to_contain_text("AddTagsToResource failed")
        expect(console.field("Key 1")).to_have_value(AWKWARD_TEXT)
        assert_not_markup(console)

        for number, (key, value) in enumerate(AWKWARD_TAGS.items(), 1):
            console.fill({f"Key {number}": key, f"Value {number}": value})
        tags = console.perform("manage-tags", "Save changes")["DBClusters"]["shop"]["TagList"]
        assert {tag["Key"]: tag["Value"] for tag in tags} == AWKWARD_TAGS
        console.expect_row("--debug", AWKWARD_TAGS["--debug"])

        # One at a time, because the CLI treats a list with a single item like a string.
        for remaining in reversed(range(len(AWKWARD_TAGS))):
            console.follow("Manage tags")
            console.fill({"Key 1": ""})
            assert (
                len(console.perform("manage-tags", "Save changes")["DBClusters"]["shop"]["TagList"])
                == remaining
            )


def test_refused_name_filter_and_address_stay_text(console: ConsolePage) -> None:
    console.follow("Create with express configuration")
    console.fill({"DB cluster identifier": AWKWARD_TEXT})
    console.press("Create database")
    expect(console.error).to_contain_text("CreateDBCluster failed")
    expect(console.field("DB cluster identifier")).to_have_value(AWKWARD_TEXT)
    assert_not_markup(console)

    console.navigate("Events")
    events_url = console.page.url
    console.page.goto(f"{events_url}?q={quote(AWKWARD_TEXT)}")
    expect(console.page.get_by_role("searchbox")).to_have_value(AWKWARD_TEXT)
    assert_not_markup(console)

    console.page.goto(events_url.replace("/events", f"/actions/delete?cluster={quote(AWKWARD_TEXT)}"))
    expect(console.page.get_by_role("main")).to_contain_text(f"There is no DB cluster {AWKWARD_TEXT}")
    assert_not_markup(console)
