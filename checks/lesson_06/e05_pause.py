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
    set_range_code,
)

_ALLOW_PAUSE = set_range_code(0, 16)
_WAIT = "app.wait_until_paused()\n"
_WRONG_LOGIN = 'login_result = try_login("wrong")\n'
_RIGHT_LOGIN = 'login_result = try_login("gang-way-16")\n'
_RETRY_ADVICE = 'In your answer, put `app.wait_until_paused()` before `login_result = try_login("wrong")`.'


@exercise(
    "06.5",
    "Find out what resumes a cluster",
    hints=[
        "Follow the steps in order. Any connection before the pause restarts the five-minute timer.",
        'Copy the code from step 1, and use `"MinCapacity": 0` and `"MaxCapacity": 16`.',
        "After changing the range:\n"
        "app.wait_until_paused()\n"
        "rds.create_db_cluster_snapshot(...)\n"
        'login_result = try_login("...")',
    ],
    wrong={
        "never-pauses": Wrong(
            _WRONG_LOGIN,
            "With a minimum above 0, the cluster never pauses. Set the minimum to 0 with `modify_db_cluster`.",
        ),
        "skipped-login": Wrong(
            _ALLOW_PAUSE + _WAIT + 'login_result = "password authentication failed"\n',
            'The cluster stays paused until a client connects. Add `login_result = try_login("wrong")`.',
        ),
        "let-in": Wrong(
            _ALLOW_PAUSE + _WAIT + _RIGHT_LOGIN, 'That was the right password. Pass `"wrong"` to `try_login`.'
        ),
        "already-awake": Wrong(
            _ALLOW_PAUSE + _WAIT + _RIGHT_LOGIN + _WRONG_LOGIN,
            f"The wrong password has to be the first attempt after the pause. {_RETRY_ADVICE}",
        ),
        "no-snapshot": Wrong(
            _ALLOW_PAUSE + _WAIT + _WRONG_LOGIN,
            "Step 2 is missing. Add `app.wait_until_paused()`, and take the snapshot while the cluster is paused.",
        ),
        "snapshot-awake": Wrong(
            _ALLOW_PAUSE
            + 'rds.create_db_cluster_snapshot(DBClusterIdentifier="ferry", DBClusterSnapshotIdentifier="night")\n'
            + _WAIT
            + _WRONG_LOGIN,
            "That doesn't show whether a snapshot resumes the cluster. Run `app.wait_until_paused()`, and only then "
            "take the snapshot.",
        ),
    },
    variables=("login_result", "login_attempts"),
    prediction=Prediction(
        "abc",
        "b",
        "Any connection attempt resumes the instance [5.17], because only the instance can check the password.",
        tempting="**a**. People assume that something in front of the instance checks the password.",
        ask="What connects to your databases at night, apart from users?",
        question="A serverless cluster is paused. A client tries to log in with a **wrong password**. What happens?",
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
        expected = "The writer pauses, and then a client resumes it."
        if is_paused(region, WRITER):
            raise Mistake("skipped-login", f"`{WRITER}` is paused.", expected)
        raise Mistake(
            "not-asleep-yet",
            f"`{WRITER}` hasn't paused and resumed yet.",
            expected,
            _RETRY_ADVICE,
        )
    if not any(_was_resumed_by_client(region, cluster, item) for item in resumes):
        raise Mistake(
            "woken-by-a-change",
            f"`{WRITER}` has resumed, but not because of a connection to the cluster endpoint.",
            "A client that resumes it through the cluster endpoint.",
            f"Other endpoints and many configuration changes resume it, too [5.17]. {_RETRY_ADVICE}",
        )
    reply = str(need(evidence, "login_result"))
    if "password authentication failed" not in reply:
        seen, expected = f"`login_result` is {reply[:200]!r}.", "The error for a wrong password."
        if reply in ("connected", "welcome"):
            raise Mistake("let-in", seen, expected)
        raise Mistake("other-answer", seen, expected, 'Store what `try_login("wrong")` returns.')
    resume = _find_triggered_resume(reply, evidence, resumes)
    # Ignore snapshots of an earlier cluster with the same name.
    snapshot_times = [
        item["SnapshotCreateTime"]
        for item in region.snapshots().values()
        if item["ClusterCreateTime"] == cluster["ClusterCreateTime"]
    ]
    if not snapshot_times:
        raise Mistake("no-snapshot", "There's no snapshot of this cluster.", "One taken while it was paused.")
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
            f"`{WRITER}` was running when you took the snapshot.",
            "One taken while it was paused.",
        )
    if resume is None:
        return Passed(f"`{WRITER}` was paused, and a client resumed it. The login failed: {reply}.")
    resume_seconds = (resume.completed_at - resume.started_at).total_seconds()
    return Passed(f"`{WRITER}` took {resume_seconds:.1f} s to resume. Only then did the login fail: {reply}.")


def _find_triggered_resume(reply: str, evidence: Evidence, resumes: list[Resume]) -> Resume | None:
    """Return the latest resume triggered by a login attempt that got this reply. Raise Mistake `already-awake`.

    Return None if the notebook didn't record the reply, because it came from another client.
    """
    attempts = read_dict(evidence, "login_attempts") if evidence.get("login_attempts") else {}
    attempt_times = [datetime.fromisoformat(at) for at, answer in attempts.items() if answer == reply]
    triggered = [resume for resume in resumes if any(map(resume.was_triggered_at, attempt_times))]
    if attempt_times and not triggered:
        raise Mistake(
            "already-awake",
            f"`{WRITER}` wasn't paused when you tried the wrong password.",
            "A login with a wrong password while the writer is paused.",
        )
    return triggered[-1] if triggered else None


def _was_resumed_by_client(region: RegionView, cluster: Document, resume: Resume) -> bool:
    """Return whether a client connected to the cluster endpoint between the pause and the start of the resume."""
    slack = timedelta(seconds=1)
    connection_times = [connection.at for connection in region.connections(cluster["Endpoint"])]
    return any(resume.pause_started_at <= at <= resume.started_at + slack for at in connection_times)
