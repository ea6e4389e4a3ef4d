from collections import Counter

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise, need
from aurora_lab.course.region_view import RegionView

from ..common import (
    count_connections,
    format_counts,
    format_names,
    read_names,
    require_cluster,
    require_writer,
)
from .common import CLUSTER

MIN_CONNECTIONS = 10

_INSTANCE_QUERY = "select aurora_db_instance_identifier()"
_TEN_WRITER_CONNECTIONS = f'for i in $(seq 10); do psql -h "$WRITER" -Atc "{_INSTANCE_QUERY}"; done'
_MANY_QUERIES_ONE_SESSION = "seq 60 | sed 's/.*/select aurora_db_instance_identifier();/' | psql -At -h"


def _capture_answers_code(writer_command: str, reader_command: str) -> str:
    return f"from_writer = !{writer_command}\nfrom_reader = !{reader_command}"


@exercise(
    "05.6",
    "Count who answers",
    cell_seconds=180,  # a learner who pauses for AWS's DNS TTL of 5 s, 16 times for each endpoint, needs 160 s
    hints=[
        "Each call of `who_answers` is one new connection. A loop can make sixteen.",
        "In the loop, `append` each answer to its list. For the reader endpoint, sleep before the next one.",
        "Nearly all of it:\n"
        "for _ in range(16):\n"
        '    from_writer.append(who_answers(os.environ["WRITER"]))\n'
        "    ...the same with the other list and the other name...\n"
        "    time.sleep(...)",
    ],
    wrong={
        "too-few": Wrong(
            'from_writer = [who_answers(os.environ["WRITER"])]\n'
            'from_reader = [who_answers(os.environ["READER"])]\n',
            "One answer tells you nothing about how the others are spread.",
        ),
        "lists-in-a-list": Wrong(
            """
for _ in range(10):
    answer = !psql -h "$READER" -Atc "select aurora_db_instance_identifier()"
    from_reader.append(answer)
""",
            "`!command` gives you a list of lines, even if there's only one. Add its lines to yours with "
            "`from_reader += answer`.",
        ),
        "not-the-reader-endpoint": Wrong(
            _capture_answers_code(_TEN_WRITER_CONNECTIONS, _TEN_WRITER_CONNECTIONS),
            "As long as there's a reader, the reader endpoint never leads to the writer. Did the loop use `$WRITER`?",
        ),
        "queries-not-connections": Wrong(
            _capture_answers_code(
                f'{_MANY_QUERIES_ONE_SESSION} "$WRITER"', f'{_MANY_QUERIES_ONE_SESSION} "$READER"'
            ),
            "That was many queries in one session. A session stays where it is: the endpoint balances connections, "
            "not queries [3.9]. Start psql again for each answer.",
        ),
    },
    variables=["from_writer", "from_reader"],
    prediction=Prediction(
        "abc",
        "b",
        "While a DNS answer is cached, every new connection goes where it points. A session never moves [3.9] "
        "[3.16].",
        tempting='**a**. "Load balancing" sounds like taking turns.',
        ask="How would you spread ten connections evenly, if DNS won't do it for you?",
        question="A cluster has two readers. You open ten sessions through the reader endpoint, one right "
        "after the other. Which reader answers them?",
    ),
)
def check_connections(region: RegionView, evidence: Evidence) -> Passed:
    """Check that each endpoint answered at least ten new connections, and that both readers answered."""
    for name in ("from_writer", "from_reader"):
        value = need(evidence, name)
        if isinstance(value, list) and any(isinstance(item, list) for item in value):
            raise Mistake("lists-in-a-list", f"`{name}` is a list of lists.", "A list of instance names.")
    from_writer, from_reader = (
        Counter(read_names(evidence, name)) for name in ("from_writer", "from_reader")
    )
    cluster = require_cluster(region, CLUSTER)
    writer = require_writer(cluster)
    readers = set(region.instances(CLUSTER)) - {writer}
    for name, counts in (("from_writer", from_writer), ("from_reader", from_reader)):
        if counts.total() < MIN_CONNECTIONS:
            raise Mistake(
                "too-few",
                f"Answers in `{name}`: {counts.total()}.",
                f"At least {MIN_CONNECTIONS} from each endpoint.",
            )
        if unknown_names := set(counts) - {writer, *readers}:
            raise Mistake(
                "not-names", f"`{name}` holds {format_names(unknown_names)}.", "Only instance names."
            )
    if set(from_writer) != {writer}:
        raise Mistake(
            "not-the-writer-endpoint",
            f"`from_writer` holds {format_counts(from_writer)}.",
            f"Only {writer}: the writer endpoint leads nowhere else.",
        )
    if writer in from_reader:
        raise Mistake(
            "not-the-reader-endpoint",
            f"`from_reader` holds {format_counts(from_reader)}.",
            f"Only readers: {format_names(readers)}.",
        )
    reader_connections = count_connections(region, cluster["ReaderEndpoint"])
    if any(from_reader[name] > reader_connections[name] for name in from_reader):
        raise Mistake(
            "queries-not-connections",
            f"`from_reader` holds {format_counts(from_reader)}, but only this many connections came through the reader "
            f"endpoint: {format_counts(reader_connections)}.",
            "A new connection for each answer.",
        )
    if from_writer[writer] > count_connections(region, cluster["Endpoint"])[writer]:
        raise Mistake(
            "queries-not-connections",
            "The writer endpoint had fewer connections than there are answers in `from_writer`.",
            "A new connection for each answer.",
        )
    if set(from_reader) != readers:
        raise Mistake(
            "one-answer-of-dns",
            f"`from_reader` holds {format_counts(from_reader)}.",
            f"Both readers: {format_names(readers)}.",
            "Either all your connections used the same DNS answer, or all the answers came from one session. Open "
            "a new connection for each answer, and sleep for `DNS_TTL` seconds in between.",
        )
    return Passed(
        f"Writer endpoint: {format_counts(from_writer)}. Reader endpoint: {format_counts(from_reader)}."
    )
