"""The console stays in the Region that the user has chosen."""

import re

import pytest

from support.console_client import ConsoleClient
from support.fakes.region import OTHER_REGION, FakeRegion, open_other_region


@pytest.mark.extended
def test_pages_of_a_second_region_show_its_databases_and_link_only_to_it(
    console_client: ConsoleClient, fake_lab: FakeRegion
) -> None:
    fake_lab.create_cluster("near")
    open_other_region(fake_lab).create_cluster("far")
    databases = console_client.get(f"/{OTHER_REGION}/")
    assert [row[1] for row in databases.rows("#tree")] == ["far", "far-1"]
    form = console_client.get(f"/{OTHER_REGION}/actions/create-parameter-group")
    for page in (databases, databases.follow("far"), databases.follow("far-1"), form):
        assert page.status == 200
        links = [str(link["href"]) for link in page.soup.select("main a[href], .side-nav a[href]")]
        regions = {name for link in links for name in re.findall(r"^/([a-z]+-[a-z]+-\d)/", link)}
        assert regions == {OTHER_REGION}, page.url
