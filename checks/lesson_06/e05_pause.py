from datetime import datetime, timedelta

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise, need
from aurora_lab.course.region_view import Document, RegionView

from ..common import read_dict, require_available, require_cluster
from .common import (
    CLUSTER,
    PAUSING_EVENT,
    WRITER,
    Resume,
    capacity_range,
    completed_resumes,
    instance_events,
    is_paused,
    require_instance,
)


@exercise(
    "06.5",
    "Put it to sleep, and knock",
    leaves="""
give(0, 16)
""",
    hints=[
        (
            "Set the range, wait for the pause, take the snapshot, and then knock. Any connection in between starts "
            "the five minutes over."
        ),
        "A minimum of 0 lets it pause. `until_asleep(*FLEET)` returns when all three are paused.",
        "Nearly all of it:\n"
        "give(0, 16)\n"
        "until_asleep(*FLEET)\n"
        '... the snapshot "night"\n'
        'said = knock("...")\n'
        "diary(*FLEET)",
    ],
    wrong={
        "never-pauses": Wrong(
            'said = knock("wrong")\n',
            "With a minimum above 0, it never pauses, so there's nothing to wake. Run `give(0, 16)`, and wait.",
        ),
        "nobody-knocked": Wrong(
            'give(0, 16)\nuntil_asleep(*FLEET)\nsaid = "?"\n',
            "It will stay asleep until someone connects. Knock at the writer endpoint with a wrong password.",
        ),
        "let-in": Wrong(
            "until_asleep(*FLEET)\nsaid = knock()\n",
            "That was the right password. Does a wrong one wake it, too? Wait until everything is asleep, and try it.",
        ),
        "already-awake": Wrong(
            'until_asleep(*FLEET)\nknock()\nsaid = knock("wrong")\n',
            (
                "The cluster was already awake, so this doesn't show whether a wrong password wakes it. Run "
                '`until_asleep(*FLEET)`, and let `said = knock("wrong")` be the first connection after that.'
            ),
        ),
        "no-snapshot": Wrong(
            'until_asleep(*FLEET)\nsaid = knock("wrong")\n',
            "You've seen what wakes it. Now see what doesn't: wait until everything is asleep, and take the snapshot "
            "from step 2 before you knock.",
        ),
        "snapshot-awake": Wrong(
            'knock()\nrds.create_db_cluster_snapshot(DBClusterIdentifier="ferry", '
            'DBClusterSnapshotIdentifier="night")\n'
            'until_asleep(*FLEET)\nsaid = knock("wrong")\n',
            (
                "The cluster was awake, so you can't tell whether a snapshot wakes it. Wait until everything is "
                "asleep, and take another one. It needs a new name."
            ),
            'rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier="night")',
        ),
    },
    variables=("said", "knocks"),
    prediction=Prediction(
        "abc",
        "b",
        "Any connection attempt wakes it, even with a wrong password [5.17]: only the instance can check that.",
        tempting="**a**. A wrong password is no reason to wake anyone. But who knows that it's wrong?",
        ask="What else knocks on a database at night, without wanting anything?",
        question="A serverless cluster is paused. Someone tries to log in with a **wrong password**. What "
        "happens?",
    ),
)
def check_pause_and_resume(region: RegionView, evidence: Evidence) -> Passed:
    """Check that the writer paused, and that a client with a wrong password resumed it.

    A snapshot must have been taken during a pause.
    """
    cluster = require_available(require_cluster(region, CLUSTER))
    min_acus, _ = capacity_range(cluster)
    require_instance(region, WRITER)
    if min_acus > 0:
        raise Mistake("never-pauses", f"The minimum is {min_acus:g} ACUs.", "A cluster that can pause.")
    resumes = completed_resumes(region, WRITER)
    if not resumes:
        expected = "The writer pauses, and then someone wakes it."
        if is_paused(region, WRITER):
            raise Mistake("nobody-knocked", f"`{WRITER}` is paused.", expected)
        raise Mistake(
            "not-asleep-yet",
            f"`{WRITER}` hasn't slept and woken up yet.",
            expected,
            "Wait with `until_asleep(*FLEET)` before you knock: any connection starts the five minutes over.",
        )
    if not any(_was_resumed_by_client(region, cluster, item) for item in resumes):
        raise Mistake(
            "woken-by-a-change",
            f"`{WRITER}` has resumed, but nobody had tried to connect to the writer endpoint.",
            "A client that wakes it through the writer endpoint, as `knock` does.",
            "Did you connect to another endpoint, or change the cluster? Many changes wake it, too, and then it stays "
            "up for at least 20 minutes [5.17]. Wait until everything is asleep again, and use `knock`.",
        )
    reply = str(need(evidence, "said"))
    if "password authentication failed" not in reply:
        raise Mistake(
            "let-in" if reply == "welcome" else "other-answer",
            f"`said` holds: {reply[:200]}",
            "The answer you get for a wrong password.",
            'Wait until everything is asleep, and keep what `knock` returns: `said = knock("wrong")`.',
        )
    resume = _find_triggered_resume(reply, evidence, resumes)
    # Ignore snapshots of an earlier cluster with the same name.
    snapshot_times = [
        item["SnapshotCreateTime"]
        for item in region.snapshots().values()
        if item["ClusterCreateTime"] == cluster["ClusterCreateTime"]
    ]
    if not snapshot_times:
        raise Mistake("no-snapshot", "There's no snapshot of this cluster.", "One taken while it was asleep.")
    pauses = [(item.pause_started_at, item.started_at) for item in resumes]
    if is_paused(region, WRITER):
        pauses.append(
            (
                max(at for at, text in instance_events(region, WRITER) if text == PAUSING_EVENT),
                max(snapshot_times),
            )
        )
    if not any(since <= at <= until for since, until in pauses for at in snapshot_times):
        raise Mistake(
            "snapshot-awake",
            f"`{WRITER}` was awake when you took the snapshot.",
            "One taken while it was asleep.",
        )
    if resume is None:
        return Passed(
            f"`{WRITER}` was asleep, and a client woke it. A wrong password got the answer: {reply}."
        )
    resume_seconds = (resume.completed_at - resume.started_at).total_seconds()
    return Passed(f"`{WRITER}` was asleep, and took {resume_seconds:.1f} s to resume, just to say: {reply}.")


def _find_triggered_resume(reply: str, evidence: Evidence, resumes: list[Resume]) -> Resume | None:
    """Return the latest resume triggered by a `knock` that got this reply. Raise Mistake `already-awake`.

    Return None if `knock` didn't record the reply, because it came from another client or from a notebook of an
    earlier release.
    """
    knocks = read_dict(evidence, "knocks") if evidence.get("knocks") else {}
    attempt_times = [datetime.fromisoformat(at) for at, answer in knocks.items() if answer == reply]
    triggered = [resume for resume in resumes if any(map(resume.was_triggered_at, attempt_times))]
    if attempt_times and not triggered:
        raise Mistake(
            "already-awake",
            f"`{WRITER}` wasn't asleep when you knocked with a wrong password.",
            "A knock with a wrong password while the writer is asleep.",
        )
    return triggered[-1] if triggered else None


def _was_resumed_by_client(region: RegionView, cluster: Document, resume: Resume) -> bool:
    """Return whether a client connected to the writer endpoint between the pause and the start of the resume."""
    slack = timedelta(seconds=1)
    connection_times = [connection.at for connection in region.connections(cluster["Endpoint"])]
    return any(resume.pause_started_at <= at <= resume.started_at + slack for at in connection_times)
