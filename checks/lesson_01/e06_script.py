from collections import Counter

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import Document, RegionView

from ..looks import cluster_of, holds, led_to, names, running_writer, tally, word, words
from .looks import CLUSTER, orders, psql, span

SCRIPTS_ORDERS = (301, 330)
GUESTS = 30
RUN_IT = "Did the script stop early? Run its whole cell again, and read what it prints."


def _spread(to_write: str, to_read: str) -> str:
    return f"""
to_write, to_read = {to_write}, {to_read}
TAKE = "insert into orders values (%s) on conflict do nothing"
for number in range(301, 331):
    try:
        with psycopg.connect(host=to_write[number % len(to_write)]) as shop:
            shop.execute(TAKE, [number])
    except psycopg.Error as error:
        print(error)
for _ in range(30):
    with psycopg.connect(host=to_read) as guest:
        guest.execute("select count(*) from orders").fetchone()
"""


_W, _R = 'os.environ["WRITER"]', 'os.environ["READER"]'
_NO_30 = psql("delete from orders where id between 301 and 330")


@exercise(
    "01.6",
    "Fix his script",
    hints=[
        "Which names always lead to the right instance, whichever one that is today?",
        "A cluster has two endpoints: one leads to the writer, the other to the readers. They're in `$WRITER` "
        "and `$READER`.",
        'Almost the whole answer: `to_write = [os.environ["..."]]` and `to_read = os.environ["..."]`. '
        "Keep the brackets: it's a list.",
    ],
    wrong={
        "some-refused": Wrong(
            _spread('[item["Endpoint"]["Address"] for item in instances().values()]', _R),
            "Readers rejected the orders that went to them, and his script swallows the errors. Only the writer "
            "takes orders, so send all of them to the writer endpoint.",
            _NO_30,
        ),
        "none-stored": Wrong(
            _spread(f"[{_R}]", _R),
            "The reader endpoint leads to readers, and readers can't write. Send the orders to the writer endpoint.",
        ),
        "readers-this-time": Wrong(
            _spread(f"[{_W}]", _R) + _spread(f"[{_R}]", _R),
            "This time, the readers refused every order: the reader endpoint leads to them, and they can't write. Send "
            "the orders to the writer endpoint.",
            _NO_30,
        ),
        "one-writer-by-name": Wrong(
            _spread('[instances()["bakery-2"]["Endpoint"]["Address"]]', _R),
            "An instance's own name always leads to that instance, even when it's gone or has become a reader. "
            "The writer endpoint always leads to the current writer. Run the script again with that.",
            _NO_30,
        ),
        "read-from-the-writer": Wrong(
            _spread(f"[{_W}]", 'instances()["bakery-3"]["Endpoint"]["Address"]') + _spread(f"[{_W}]", _W),
            "The orders are safe, but the customers are still getting in the writer's way while two readers have "
            "nothing to do. Have the customers read through the reader endpoint.",
            _NO_30,
        ),
        "one-reader-by-name": Wrong(
            _spread(f"[{_W}]", 'instances()["bakery-3"]["Endpoint"]["Address"]'),
            "An instance's own name always leads to that instance, even when it's gone or has become the writer. "
            "The reader endpoint leads to whatever readers there are.",
            _NO_30,
        ),
    },
    variables=("to_write", "to_read"),
    prediction=Prediction(
        "abc",
        "b",
        "Only the writer accepts writes. The two readers reject them, and a rejected order isn't "
        "stored anywhere.",
        tempting="**c**. If each instance had its own storage, that's exactly what you'd get.",
        ask="What would two readers that both accept writes do with the same order?",
        question="A cluster has a writer and two readers. A script sends 30 orders, each to the next instance "
        "in line. How many are stored?",
    ),
)
def check_script(region: RegionView, evidence: Evidence) -> Passed:
    """All orders of the script are stored, and its guests were led to readers by the reader endpoint.

    The orders may be those of an earlier run, so what counts is the names that the script has now, and how many
    connections it has just made to them.
    """
    cluster = cluster_of(region, CLUSTER)
    to_write, to_read = words(evidence, "to_write"), word(evidence, "to_read")
    if isinstance(evidence["to_write"], str) or not isinstance(evidence["to_read"], str):
        raise Mistake(
            "not-a-list",
            f"{holds('to_write', evidence['to_write'])} {holds('to_read', evidence['to_read'])}",
            "A list of host names, and a single host name.",
            "The script needs brackets around what `to_write` holds, and none around `to_read`.",
        )
    writer = running_writer(region, cluster)
    first, last = SCRIPTS_ORDERS
    found = orders(region, writer, first, last)
    if len(found) < last - first + 1:
        kind = "none-stored" if not found else "some-refused"
        raise Mistake(
            kind, f"Of orders {first} to {last}, {len(found)} are stored.", f"All {last - first + 1}."
        )
    since = span(found)[0]
    # The connection that brought the first order came before it.
    hosts = {str(name).lower() for name in to_write}
    if hosts == {cluster["ReaderEndpoint"]}:
        raise Mistake(
            "readers-this-time",
            "The orders are there from an earlier run. Now the script sends them to the reader endpoint.",
            "Each order through the writer endpoint.",
        )
    if hosts != {cluster["Endpoint"]}:
        raise Mistake(
            "one-writer-by-name",
            f"All orders are stored, but the script sends them to {names(map(str, to_write))}.",
            "Each order through the writer endpoint.",
        )
    if (sent := led_to(region, cluster["Endpoint"], since).total()) < last - first:
        raise Mistake(
            "not-run",
            f"All orders are stored, but only {sent} connections came through the writer endpoint.",
            "Each order through the writer endpoint.",
            RUN_IT,
        )
    for_readers = {
        item["Endpoint"]
        for item in region.endpoints(CLUSTER)
        if "READER" in (item["EndpointType"], item.get("CustomEndpointType"))
    }
    visits = [visit.instance for visit in region.connections(to_read.lower()) if visit.at >= since]
    led = Counter(visits[-GUESTS:])
    if to_read.lower() not in for_readers:
        raise _not_by_the_endpoint(region, cluster, to_read.lower())
    if led.total() < GUESTS:
        raise Mistake(
            "not-run",
            f"All orders are stored, but only {led.total()} connections came through the reader endpoint.",
            f"{GUESTS} customers, through the reader endpoint.",
            RUN_IT,
        )
    if led[writer] == led.total():
        raise Mistake(
            "no-reader-left", f"The reader endpoint led to {writer}, the writer.", "A cluster with readers."
        )
    return Passed(
        f"{writer} took all {len(found)} orders. The reader endpoint led its customers to readers: {tally(led)}."
    )


def _not_by_the_endpoint(region: RegionView, cluster: Document, to_read: str) -> Mistake:
    """Where the guests go who don't come by the reader endpoint."""
    expected = f"{GUESTS} customers, through the reader endpoint."
    if to_read == cluster["Endpoint"]:
        return Mistake(
            "read-from-the-writer",
            "All orders are stored, but the customers read through the writer endpoint.",
            expected,
        )
    for name, item in region.instances(CLUSTER).items():
        if item["Endpoint"]["Address"] == to_read:
            return Mistake(
                "one-reader-by-name", f"All customers go to {name}, through its own name.", expected
            )
    return Mistake(
        "other-name",
        f"All orders are stored, but `to_read` is {to_read[:80]}.",
        expected,
        'The reader endpoint\'s name is in `$READER`: `os.environ["READER"]`.',
    )
