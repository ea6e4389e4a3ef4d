"""Runs axe-core on the console's pages."""

from urllib.parse import parse_qs, urlsplit

import pytest
from playwright.sync_api import expect

from aurora_lab.common.home import Home
from aurora_lab.console.actions.registry import ACTIONS
from aurora_lab.console.app import create_app
from aurora_lab.console.host import Host
from aurora_lab.testing.temporary_region import aws_client
from support.console.accessibility import find_violations
from support.console.page import ConsolePage
from support.console.regions import create_cluster, create_rds_instance
from support.console.state import describe_state, wait_for_stable_state

pytestmark = [pytest.mark.browser, pytest.mark.slow]

CHECKED_ON_REAL_SERVERS = {"logs.show", "query.editor", "switch-over", "remove-from-global", "delete-backup"}
"""The files that end in `_live.py` run axe-core on these."""
NOT_PAGES = {"static", "start", "logs.download", "details.charts", "details.security_groups"}
"""Files, redirects, and parts that other pages load."""


def create_one_of_everything(home: Home) -> None:
    rds, scaling = aws_client(home), aws_client(home, "application-autoscaling")
    cluster = {"DBClusterIdentifier": "shop"}
    create_cluster(
        home, instances=2, EnableIAMDatabaseAuthentication=True, Tags=[{"Key": "team", "Value": "web"}]
    )
    rds.create_db_cluster_endpoint(**cluster, DBClusterEndpointIdentifier="reports", EndpointType="ANY")
    rds.create_db_cluster_snapshot(**cluster, DBClusterSnapshotIdentifier="friday")
    rds.create_db_cluster_parameter_group(
        DBClusterParameterGroupName="tuned", DBParameterGroupFamily="aurora-postgresql17", Description="Tuned"
    )
    target = {
        "ServiceNamespace": "rds",
        "ResourceId": "cluster:shop",
        "ScalableDimension": "rds:cluster:ReadReplicaCount",
    }
    scaling.register_scalable_target(**target, MinCapacity=1, MaxCapacity=1)
    metric = {"PredefinedMetricType": "RDSReaderAverageCPUUtilization"}
    scaling.put_scaling_policy(
        **target,
        PolicyName="readers",
        PolicyType="TargetTrackingScaling",
        TargetTrackingScalingPolicyConfiguration={"TargetValue": 60, "PredefinedMetricSpecification": metric},
    )
    create_rds_instance(home)
    rds.create_db_instance_read_replica(DBInstanceIdentifier="replica", SourceDBInstanceIdentifier="plain")
    create_rds_instance(home, "unused")
    rds.stop_db_instance(DBInstanceIdentifier="unused")
    wait_for_stable_state(lambda: describe_state(home))


@pytest.mark.timeout(900)
def test_axe_finds_nothing_serious_on_any_linked_page(console: ConsolePage) -> None:
    page, findings = console.page, find_violations(console.page)
    console.follow("Create database")
    console.fill({"Dev/Test": True, "Auto generate a password": True, "Create an RDS Proxy": True})
    console.fill({"DB subnet group": "Create new DB subnet group"})
    console.submit("Create database")
    console.banner.get_by_text("View credential details").click()
    findings += find_violations(page)
    create_one_of_everything(console.home)

    app = create_app(console.home.info, Host(lambda _request: None))
    routes = app.url_map.bind("")

    def page_kind(url: str) -> tuple[str, ...]:
        """Return what tells pages apart, other than the name of the resource."""
        endpoint, values = routes.match(urlsplit(url).path)
        query = parse_qs(urlsplit(url).query)
        subject = [values.get("kind", ""), *query.keys() & {"cluster", "instance"}]
        return values.get("action", endpoint), *subject, *query.get("tab", ()), *query.get("method", ())

    region_url = page.url.removesuffix("databases")
    queue, visited_urls, checked = [page.url], {page.url}, set()
    while queue:
        page.goto(queue.pop(0))
        expect(page.get_by_text("Loading the")).to_have_count(0)
        if (kind := page_kind(page.url)) not in checked:
            checked.add(kind)
            page.locator("details.panel, #actions").evaluate_all(
                "items => items.forEach(item => item.open = true)"
            )
            findings += find_violations(page)
        for url in page.locator("a[href]:not([href^='#'])").evaluate_all(
            "links => links.map(link => link.href)"
        ):
            if url.startswith(region_url) and url not in visited_urls:
                is_known = page_kind(url) in checked | set(map(page_kind, queue))
                # Each database and group has its own links, but one form of each kind is enough.
                if not is_known or not urlsplit(url).query or "shop?tab=" in url:
                    visited_urls.add(url)
                    queue.append(url)
    assert findings == []
    expected = {*app.view_functions, *ACTIONS} - {"forms.action"} - NOT_PAGES - CHECKED_ON_REAL_SERVERS
    assert expected - {kind[0] for kind in checked} == set()


def test_axe_finds_nothing_serious_in_menus_errors_and_summaries(console: ConsolePage) -> None:
    page, findings = console.page, []
    console.follow("Create database")
    for method in ("Express configuration", "Easy create"):
        console.fill({method: True})
        findings += find_violations(page)
    console.fill({"Master password": "one", "Confirm master password": "another"})
    console.press("Create database")
    expect(console.error).to_be_visible()
    findings += find_violations(page)

    create_cluster(console.home)
    console.select("shop")
    for menu in ("#actions-menu", "#region-menu"):
        page.locator(menu).click()
        findings += find_violations(page)
    page.keyboard.press("Escape")
    console.follow("Modify")
    console.fill({"Retention period (days)": "9"})
    console.press("Continue")
    findings += find_violations(page)
    console.submit("Modify cluster")
    console.navigate("Code history")
    findings += find_violations(page)

    console.choose_action("shop", "Restore to point in time")
    console.fill({"Custom date and time": True})
    findings += find_violations(page)
    page.goto(page.url.replace("cluster=shop", "cluster=missing"))
    expect(page.get_by_role("heading", name="Not found")).to_be_visible()
    assert findings + find_violations(page) == []


def test_axe_reports_a_field_without_a_label_and_faint_text_in_the_dark_theme(console: ConsolePage) -> None:
    """Shows that the other tests can fail."""
    console.navigate("Code history")
    console.page.get_by_role("main").evaluate("main => main.append(document.createElement('input'))")
    console.page.get_by_role("heading", level=1).evaluate("heading => heading.style.color = '#333'")
    findings = find_violations(console.page)
    assert sum(": label:" in finding for finding in findings) == 2
    assert [", dark," in finding for finding in findings if ": color-contrast:" in finding] == [True]
