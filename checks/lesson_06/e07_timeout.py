from datetime import UTC, datetime

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Pending, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import SECONDS_UNIT, read_number, read_string, require_available, require_cluster
from .common import CLUSTER, WRITER, completed_resumes

TIMEOUT_CHOICES = (5, 10, 20, 60)
# How long a resume takes normally, and after a pause of more than a day (FACTS 5.15).
RESUME_SECONDS = 15
DEEP_RESUME_SECONDS = 30


@exercise(
    "06.7",
    "Choose a timeout",
    cell_seconds=180,  # a learner who waits two real minutes needs 120 s
    hints=[
        "Reread the first paragraph of this part.",
        "A weekend is longer than 24 hours. How long does resuming take after that?",
        "It takes 30 seconds or more, so `timeout` is the first of the four values above 30.",
    ],
    wrong={
        "less-than-a-resume": Wrong(
            "timeout = 10\n",
            "Resuming takes about 15 seconds even after a short pause, so the first attempt would time out.",
        ),
        "not-on-monday": Wrong(
            "timeout = 20\n",
            "That's enough after one night. After more than 24 hours, resuming takes 30 seconds or more.",
        ),
        "no-setting": Wrong(
            "timeout = 30\n", "Which of 5, 10, 20 and 60 is the smallest that's long enough?"
        ),
    },
    variables=("moment", "timeout"),
    prediction=Prediction(
        "abc",
        "b",
        "The attempt triggers the resume [5.17], which continues after the client has given up.",
        tempting="**a**. People expect the request to end with the connection.",
        ask="Which connection timeout do your own clients use?",
        question="A client connects to a paused serverless cluster, and times out after 10 seconds. Is the cluster "
        "running two minutes later?",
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
        raise Mistake("no-setting", seen, "One of the four values in the task.")
    if timeout < RESUME_SECONDS:
        raise Mistake("less-than-a-resume", seen, "A timeout that is long enough after an idle weekend.")
    if timeout <= DEEP_RESUME_SECONDS:
        raise Mistake("not-on-monday", seen, "A timeout that is long enough after an idle weekend.")
    attempt_at = _read_attempt_time(evidence)
    resumes = [resume for resume in completed_resumes(region, WRITER) if resume.was_triggered_at(attempt_at)]
    if not resumes:
        # On a busy machine, the resume may still be in progress.
        raise Pending(
            "skipped-attempt",
            f"`{WRITER}` hasn't resumed for a connection attempt at `moment`.",
            "It resumes, even though the client has given up.",
            "The timeout is right. Run the cell with `app.connect_and_give_up()`, and let it finish.",
        )
    resume_seconds = (resumes[0].completed_at - resumes[0].started_at).total_seconds()
    return Passed(
        f"`{WRITER}` resumed in {resume_seconds:.1f} s, although the client gave up. A timeout of {timeout:g} seconds "
        f"allows for the {DEEP_RESUME_SECONDS} or more that AWS needs after a long pause."
    )


def _read_attempt_time(evidence: Evidence) -> datetime:
    value = read_string(evidence, "moment")
    try:
        return datetime.fromisoformat(str(value)).astimezone(UTC)
    except ValueError:
        raise Mistake(
            "no-moment",
            f"`moment` holds {str(value)[:100]}.",
            "The value that `connect_and_give_up` returns.",
            "Run `moment = app.connect_and_give_up()`.",
        ) from None
