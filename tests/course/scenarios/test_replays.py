"""Tests `lab.replay`."""

from aurora_lab.course.scenarios import replays


def test_replay_repeats_only_the_latest_trials(fakes):
    fakes.patch(replays, "_latest_replay", [])
    replays.replay_trial(7)
    assert fakes.printed() == ["There's nothing to replay yet. Run the answer cell first."]
    earlier, latest = [], []
    replays.register_replay(earlier.append)
    replays.register_replay(latest.append)
    replays.replay_trial(7)
    assert (earlier, latest) == ([], [7])


def test_only_consecutive_repeats_are_counted():
    assert replays.format_steps(["Cut.", "Sent.", "Sent.", "Cut."]) == "Cut.\nSent. (2 times)\nCut."
