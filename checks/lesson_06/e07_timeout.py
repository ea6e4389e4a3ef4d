from datetime import UTC, datetime

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import SECONDS_UNIT, read_number, read_string, require_available, require_cluster
from .common import CLUSTER, WRITER, completed_resumes

TIMEOUT_CHOICES = (5, 10, 20, 60)
RESUME_SECONDS, DEEP_RESUME_SECONDS = 15, 30
"""How long a resume takes normally, and after a pause of more than a day (FACTS 5.15)."""


@exercise(
    "06.7",
    "How patient must a client be?",
    cell_seconds=180,  # a learner who waits two real minutes needs 120 s
    leaves="",
    hints=[
        "You need two numbers from the text: how long it takes to resume, and how long after a weekend.",
        "After more than 24 hours, it takes 30 seconds or more, so the setting must be above 30. `hang_up` needs "
        "`await`.",
        "Nearly all of it:\n"
        'until_asleep("ferry-1")\n'
        "moment = await hang_up()\n"
        "time.sleep(2 * MINUTE)\n"
        'diary("ferry-1")\n'
        "knock()\n"
        "timeout = ...  # the first of SETTINGS above 30",
    ],
    wrong={
        "less-than-a-resume": Wrong(
            "timeout = 10\nmoment = datetime.now(UTC).isoformat()\n",
            "It takes about 15 seconds to resume. Whenever this client finds the cluster paused, it gives up, and "
            "only gets in on a later attempt.",
        ),
        "not-on-monday": Wrong(
            "timeout = 20\nmoment = datetime.now(UTC).isoformat()\n",
            "That's enough after one night. After more than 24 hours, the sleep is deeper, and it takes 30 seconds "
            "or more to resume.",
        ),
        "nobody-hung-up": Wrong(
            "timeout = 60\nmoment = datetime.now(UTC).isoformat()\n",
            'The setting is right. Was the instance asleep when you hung up? Run `until_asleep("ferry-1")`, then '
            "`moment = await hang_up()`, and wait two AWS minutes.",
        ),
    },
    variables=("moment", "timeout"),
    prediction=Prediction(
        "abc",
        "b",
        "The attempt woke it [5.17]. It resumes whether or not the client is still waiting.",
        tempting="**a**. In a store, nobody serves you once you've left the line.",
        ask="What's the longest your own clients wait for a connection?",
        question="A serverless cluster is paused. A client connects, and gives up after 10 seconds. Nobody "
        "else knocks. Is the cluster awake two minutes later?",
    ),
)
def check_connect_timeout(region: RegionView, evidence: Evidence) -> Passed:
    """Check that the writer resumed for a client that gave up, and that `timeout` is long enough.

    The timeout must cover a resume after a pause of more than a day.
    """
    require_available(require_cluster(region, CLUSTER))
    timeout = read_number(evidence, "timeout", SECONDS_UNIT)
    seen = f"`timeout` is {timeout:g} seconds."
    if timeout not in TIMEOUT_CHOICES:
        raise Mistake(
            "no-setting",
            seen,
            "One of `SETTINGS`.",
            f"Which of {', '.join(map(str, TIMEOUT_CHOICES))} is the smallest that's long enough?",
        )
    if timeout < RESUME_SECONDS:
        raise Mistake("less-than-a-resume", seen, "A first attempt that gets through on Monday.")
    if timeout <= DEEP_RESUME_SECONDS:
        raise Mistake("not-on-monday", seen, "A first attempt that gets through on Monday.")
    attempt_at = _read_attempt_time(evidence)
    resumes = [resume for resume in completed_resumes(region, WRITER) if resume.was_triggered_at(attempt_at)]
    if not resumes:
        raise Mistake(
            "nobody-hung-up",
            f"`{WRITER}` hasn't resumed for a knock at `moment`.",
            "It resumes, even though the client has left.",
        )
    resume_seconds = (resumes[0].completed_at - resumes[0].started_at).total_seconds()
    return Passed(
        f"`{WRITER}` was asleep when you knocked, and resumed in {resume_seconds:.1f} s. Of the four settings, "
        f"only {timeout:g} seconds allows for the {DEEP_RESUME_SECONDS} or more that a resume takes after a day asleep."
    )


def _read_attempt_time(evidence: Evidence) -> datetime:
    value = read_string(evidence, "moment")
    try:
        return datetime.fromisoformat(str(value)).astimezone(UTC)
    except ValueError:
        raise Mistake(
            "no-moment",
            f"`moment` holds {str(value)[:100]}.",
            "The value that `hang_up` returns.",
            "Write `moment = await hang_up()`, with `await`.",
        ) from None
