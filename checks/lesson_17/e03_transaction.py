from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names, require_available_writer
from .common import query_writer, require_auction_cluster

LOTS = 10


def _bidding_code(bid_session: str, catalog_session: str) -> str:
    return f"""
def bid(lot, bidder, price):
    with {bid_session} as session:
        highest = session.scalar(select(func.max(bids.c.price)).where(bids.c.lot == lot))
        if price <= (highest or 0):
            return False
        session.execute(insert(bids).values(lot=lot, bidder=bidder, price=price))
        session.commit()
        return True


def catalog():
    with {catalog_session} as session:
        return session.execute(NEXT).all()


hammer.rivals(bid, catalog)
"""


@exercise(
    "17.3",
    "Decide once",
    hints=[
        "Which of the two functions decides something?",
        "In `bid`, `Routed()` sends the `select` to a reader and the `insert` to the writer. Use a session there that "
        "connects only to the writer.",
        "Nearly all of it: `bid` begins with `with Session(ON_WRITER) as session:`, and `catalog` can stay as it is.",
    ],
    wrong={
        "taken": Wrong(
            _bidding_code("Routed()", "Session(ON_READERS)"),
            "Does `bid` still compare with what a reader says? There, Ann's bid hasn't arrived yet. The `select` and "
            "the `insert` both belong on the writer.",
        ),
        "catalog-from-the-writer": Wrong(
            _bidding_code("Session(ON_WRITER)", "Session(ON_WRITER)"),
            "The bids are right, but now the catalog comes from the writer, too. Nobody decides anything based on the "
            "catalog: leave it to the readers.",
        ),
        "refused": Wrong(
            _bidding_code("Session(ON_WRITER)", "Session(ON_READERS)").replace(
                "price <= (highest or 0)", "highest != 0"
            ),
            "Ann's bids were the highest, so they should be stored. Does `bid` still compare as before, and still "
            "`commit()`? Only its session has to change.",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "The reader doesn't have Ann's bid yet, so Bo's looks like the first one.",
        tempting="**a**. The code says so. But its two statements run on two servers.",
        ask="Does your framework send reads to a replica by itself? What does it do inside a transaction?",
        question="A bid is taken only if it's higher than all the others, which the program looks up on a "
        "reader. Ann bids 100. Right after that, Bo bids 90. What happens to Bo's bid?",
    ),
)
def check_bids_use_writer(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that each of the latest ten lots accepted only the higher bid, and that a reader served the catalog."""
    lots = [int(lot) for (lot,) in query_writer(region, "select lot from rounds ")]
    bids = query_writer(region, "select lot, bidder from bids where lot = any(%s)", lots)
    ann_lots, bo_lots = ({lot for lot, bidder in bids if bidder == name} for name in ("Ann", "Bo"))
    seen = f"Of {len(lots)} bids each, {len(ann_lots)} of Ann's and {len(bo_lots)} of Bo's were taken."
    if len(lots) < LOTS:
        raise Mistake(
            "no-bids",
            f"Bids were made on {len(lots)} lots.",
            f"On {LOTS}, by `hammer.rivals(bid, catalog)`.",
            "Run your answer cell. If it ends with an error, fix that first. Does the error say "
            "`read-only`? `bid` writes, and only the writer accepts writes.",
        )
    if bo_lots:
        raise Mistake("taken", seen, "None of Bo's: they were always lower.")
    if len(ann_lots) < len(lots):
        raise Mistake("refused", seen, "All of Ann's: they were always the highest.")
    writer = require_available_writer(region, require_auction_cluster(region))
    catalog_instances = {
        str(instance)
        for (instance,) in query_writer(region, "select by from pages where evening = 'catalog'")
    }
    if writer in catalog_instances:
        raise Mistake(
            "catalog-from-the-writer",
            f"{seen} The catalog came from {format_names(catalog_instances)}.",
            "The catalog comes from a reader.",
        )
    if (
        not catalog_instances
        & region.instances(require_auction_cluster(region)["DBClusterIdentifier"]).keys()
    ):
        raise Mistake(
            "no-catalog",
            f"{seen} But `catalog` didn't return the name of the instance that answered.",
            "Rows that end with the instance's name, as before.",
            "Does `catalog` still return the rows of `NEXT`, as they are?",
        )
    return Passed(f"{seen} The catalog came from {format_names(catalog_instances)}.")
