"""Tests what `aurora-lab fault` and `aurora-lab lag` send and print."""

import pytest

from support import marks

pytestmark = marks.isolated_cli


@pytest.mark.parametrize("word", ["kill", "pause", "cut", "destroy", "undo"])
def test_action_may_be_a_word_an_option_or_both(run_cli, region, word):
    for action in ([word], [f"--{word}"], [word, f"--{word}"]):
        assert run_cli("fault", "storage-node", "a1", *action, "--cluster=shop").exit_code == 0
    body = {"kind": "storage-node", "name": "a1", "action": word, "cluster": "shop"}
    assert region.calls == [("fault", body)] * 3


def test_two_different_actions_are_refused(run_cli, region):
    assert run_cli("fault", "az", "a", "kill", "--undo").stderr == "aurora-lab: Which one: kill or --undo?\n"
    assert region.calls == []


@pytest.mark.parametrize(
    ("arguments", "line_count", "undo"),
    [
        ("az a --undo", 1, None),
        ("instance shop-1", 2, None),
        ("instance shop-1 --pause", 3, "instance shop-1"),
        (
            "storage-node a1 --region eu-west-1 --cluster shop",
            3,
            "storage-node a1 --cluster shop --region eu-west-1",
        ),
    ],
)
@pytest.mark.usefixtures("region")
def test_only_a_lasting_fault_says_how_to_undo_it(run_cli, arguments, line_count, undo):
    lines = run_cli("fault", *arguments.split()).stdout.splitlines()
    assert len(lines) == line_count
    assert f" {arguments.split()[1]} " in lines[0]
    assert lines[2:] == ([f"Bring it back with `aurora-lab fault {undo} --undo`."] if undo else [])


def test_global_lag_is_shown_and_set_without_the_readers_default(run_cli, region):
    assert run_cli("lag", "0", "--global").stdout == (
        "From now on a commit arrives in another Region 0 ms after it was made.\n"
    )
    region.status["global_lag_ms"] = 800
    assert (
        run_cli("lag", "--global").stdout == "A commit arrives in another Region 800 ms after it was made.\n"
    )
