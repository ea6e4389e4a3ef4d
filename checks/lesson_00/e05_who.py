from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise, need_lines
from aurora_lab.course.region_view import RegionView

from ..common import describe_variable, require_cluster, require_writer
from .common import CLUSTER


@exercise(
    "00.5",
    "Ask it",
    hints=[
        "You've run psql before. This time, its output goes into a variable.",
        '`-h "$WRITER"` is the host, and `-c "..."` is the statement. `-At` leaves out the table\'s borders.',
        'Almost the whole answer: `who = !psql -h "$WRITER" -Atc "select aurora_db_..."`',
    ],
    wrong={
        "the-cluster": Wrong(
            'who = "first"',
            "A cluster doesn't answer queries; an instance does. The function tells you which one.",
        ),
        "the-host": Wrong(
            'who = os.environ["WRITER"]',
            "That's the host name that you connected to. The function tells you which instance answered.",
        ),
        "more-than-the-name": Wrong(
            'who = !psql -h "$WRITER" -c "select aurora_db_instance_identifier()"',
            "The name is in there, along with the heading that psql prints. `-At` prints just the value.",
        ),
    },
    variables=("who",),
    prediction=Prediction(
        "abc",
        "b",
        "The function returns the name of the DB instance that answers, whatever name you used to get there.",
        tempting="**c**. You typed that name, so it feels like the thing you're talking to.",
        ask="Why would a program want to know which machine is behind a name?",
        question="The cluster `first` has one instance, `first-1`. You connect to its writer endpoint, and "
        "call the function that says which instance you're connected to. What does it say?",
    ),
)
def check_instance_identifier(region: RegionView, evidence: Evidence) -> Passed:
    """Check that `who` holds the identifier of the instance behind the writer endpoint."""
    cluster = require_cluster(region, CLUSTER)
    match evidence.get("who"):
        case [[str(name)]]:  # rows as a driver returns them
            lines = [name]
        case _:
            lines = need_lines(evidence, "who")
    expected = "One line: the name that the function returns."
    if lines == [writer := require_writer(cluster)]:
        return Passed(f"{writer} answered, through the writer endpoint.")
    if lines == [CLUSTER]:
        raise Mistake("the-cluster", f"`who` is {CLUSTER}, which is the cluster.", expected)
    if lines == [cluster["Endpoint"]]:
        raise Mistake("the-host", "`who` is the host name that you connected to.", expected)
    if writer in lines and lines[0] == "aurora_db_instance_identifier":
        raise Mistake("more-than-the-name", describe_variable("who", " / ".join(lines)), expected)
    raise Mistake(
        "something-else",
        describe_variable("who", " / ".join(lines)),
        expected,
        "If that's an error, read what it says. Otherwise, does psql run the query, and does `who` keep only what "
        "the function returns?",
    )
