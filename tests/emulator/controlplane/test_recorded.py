"""The region against behavior that AWS recorded on real accounts, on fake servers."""

from collections import Counter
from pathlib import Path

import pytest
from botocore.exceptions import ClientError
from botocore.hooks import HierarchicalEmitter

from aurora_lab.course.display.error_advice import describe_error
from aurora_lab.emulator.client import aws_cli
from support.api.recorded import Case, Replay, read_cases
from support.fakes.served_region import start_served_region

pytestmark = pytest.mark.extended

CASES = read_cases("clusters", "instances", "parameters", "other_resources")


@pytest.mark.parametrize("case", [case for case in CASES if case.lines], ids=lambda case: case.sources[0])
def test_region_behaves_as_recorded(case: Case, tmp_path: Path) -> None:
    with start_served_region(tmp_path) as served:
        Replay(served.boto_client, served.region.stop_controllers).check(case)


def test_manual_has_the_counts_of_the_tables() -> None:
    counts = Counter(case.mark for case in (*CASES, *read_cases("live")) for _ in case.sources)
    page = Path(__file__).parents[3] / "docs/reference/differences/index.md"
    assert (
        f"| {counts['agrees']} of {counts.total()} | {counts['lacks']} need a missing feature, {counts['wording']} "
        f"differ in wording, and {counts['differs']} differ as"
    ) in page.read_text(encoding="utf-8")


def test_advice_reaches_the_card_and_the_cli_but_is_not_in_the_message(tmp_path, monkeypatch, capsys) -> None:
    with start_served_region(tmp_path) as served:
        served.region.create_cluster("shop")
        with pytest.raises(ClientError) as caught:
            served.rds.delete_db_cluster(DBClusterIdentifier="shop", SkipFinalSnapshot=True)
    advice = "Delete the cluster's instances first."
    assert advice not in str(caught.value)
    assert describe_error(caught.value, "", ()).endswith(advice)
    monkeypatch.setattr(aws_cli.atexit, "register", lambda function, *args: function(*args))
    events = HierarchicalEmitter()
    aws_cli.awscli_initialize(events)
    events.emit("after-call.rds.DeleteDBCluster", parsed=caught.value.response)
    assert capsys.readouterr().err == f"The lab's advice: {advice}\n"
