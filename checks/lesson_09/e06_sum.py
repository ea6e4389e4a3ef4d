from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView
from aurora_lab.models.billing import bill
from aurora_lab.models.price_book import price_book

from ..looks import amounts, cluster_of, writer_of
from .looks import CLUSTER, MILLION, MONTH, RIGHT, advising, dollars, io_price, price, stands_for

LARGE, XLARGE = "db.r6g.large", "db.r6g.xlarge"
HALF_A_DOLLAR = 0.5
AGAIN = "Run `used = quantities()` again, then your cell."


def _sum(
    compute: str = 'used["db.r6g.large"] * LARGE + used["db.r6g.xlarge"] * XLARGE',
    storage: str = 'used["volume"] * STORAGE',
    ios: str = '(used["page reads"] + used["log writes"]) * IO',
) -> str:
    return f'mine = {{"compute": {compute}, "storage": {storage}, "I/O": {ios}}}\n'


@exercise(
    "09.6",
    "Add it up, before you look",
    hints=[
        "Multiply each quantity by its price. Which prices are for one, and which are for a million?",
        "`used` has five quantities. Two are instance hours, each with its own price. Two are I/Os, both priced at "
        "`IO`.",
        "Nearly all of it:\n"
        "mine = {\n"
        '    "compute": used["db.r6g.large"] * LARGE + used["db.r6g.xlarge"] * ...,\n'
        '    "storage": used["volume"] * ...,\n'
        '    "I/O": (used["page reads"] + used[...]) * IO,\n'
        "}",
    ],
    wrong={
        "one-class": Wrong(
            _sum(compute='used["db.r6g.large"] * LARGE'),
            "The short test from 09.1 is on the bill, too: the hours of `db.r6g.xlarge`, at its own price.",
        ),
        "one-price": Wrong(
            _sum(compute='(used["db.r6g.large"] + used["db.r6g.xlarge"]) * LARGE'),
            "An `xlarge` is twice as large as a `large`, and has a price of its own: it's at the top of the lesson.",
        ),
        "counted-twice": Wrong(
            _sum(compute='2 * used["db.r6g.large"] * LARGE + used["db.r6g.xlarge"] * XLARGE'),
            "That counts `db.r6g.large` twice. Its hours in `used` are already those of the writer and the reader "
            "together.",
        ),
        "six-copies": Wrong(
            _sum(storage='6 * used["volume"] * STORAGE'),
            "Storage keeps six copies, but you pay for one. The price already includes the copies.",
        ),
        "a-month-each": Wrong(
            _sum(storage='used["volume"] * STORAGE * MONTH'),
            "`volume` is already in GB-months, the unit that the price is for. Leave out the 730 hours.",
        ),
        "a-million-each": Wrong(
            _sum(ios='(used["page reads"] + used["log writes"]) * 0.20'),
            "You billed each I/O as if it were a million. `IO` is the price of one.",
        ),
        "reads-only": Wrong(
            _sum(ios='used["page reads"] * IO'),
            "That's only one kind of I/O. Page reads and log writes both count, at the same price: add them up.",
        ),
    },
    variables=("used", "mine"),
    prediction=Prediction(
        "abc",
        "a",
        "Instances cost the same every hour, whatever they do. Two `db.r6g.large` cost 0.52 dollars an hour [8.16]. At "
        "0.20 per million [8.4], that buys about 700 I/Os a second, around the clock.",
        tempting="**c**. You've spent an hour counting I/Os, so they must be important.",
        ask="What's the first thing you'd look at on a bill that's too high?",
        question="An Aurora cluster has two `db.r6g.large`, 50 GB of data, and 200 million I/Os a month. "
        "What's the largest part of the bill?",
    ),
)
def check_sum(region: RegionView, evidence: Evidence) -> Passed:
    """The parts of the bill, from quantities that the region has counted."""
    writer_of(cluster_of(region, CLUSTER))
    with advising(AGAIN):
        used = amounts(evidence, "used", LARGE, XLARGE, "volume", "page reads", "log writes")
    metered = region.metered_usage(CLUSTER)
    assert metered is not None, "its writer is there"
    now = {
        line.what: float(line.quantity) for line in bill(price_book(), metered.usage, 0, metered.end).lines
    }
    for name, quantity in used.items():
        counted = now.get(name, 0.0) * (MILLION if name.endswith(("reads", "writes")) else 1)
        # Whoever skipped 09.1 has no hours of the larger class.
        if not (0 < quantity <= counted * 1.05 or quantity == counted == 0):
            raise Mistake(
                "other-quantity",
                f"`used[{name!r}]` is {quantity:g}, but the lab counted {counted:g}.",
                "The quantities that the lab counted.",
                AGAIN,
            )
    mine = amounts(evidence, "mine", "compute", "storage", "I/O")
    one, other, ios = price(f"instance.{LARGE}"), price(f"instance.{XLARGE}"), io_price()
    right = {
        "compute": used[LARGE] * one + used[XLARGE] * other,
        "storage": used["volume"] * price("storage.standard"),
        "I/O": (used["page reads"] + used["log writes"]) * ios,
    }
    slips = {
        "compute": {
            "one-class": used[LARGE] * one,
            "one-price": (used[LARGE] + used[XLARGE]) * one,
            "counted-twice": right["compute"] + used[LARGE] * one,
        },
        "storage": {"six-copies": 6 * right["storage"], "a-month-each": MONTH * right["storage"]},
        "I/O": {"a-million-each": right["I/O"] * MILLION, "reads-only": used["page reads"] * ios},
    }
    if not any(mine.values()):
        raise Mistake(
            "all-zero",
            "Every part of `mine` is 0.",
            "Each quantity times its price.",
            "The bill is small, but it isn't 0. If you round, keep the cents.",
        )
    for part, amount in right.items():
        rounded_away = mine[part] == 0 and amount < HALF_A_DOLLAR and part != "compute"
        if not rounded_away and (found := stands_for(mine[part], amount, slips[part])) != RIGHT:
            raise Mistake(
                found,
                f"`mine[{part!r}]` is {dollars(mine[part])}.",
                "Each quantity times its price.",
                "Compute this part again from `used` and the prices at the top of the lesson.",
            )
    whole = sum(right.values())
    return Passed(", ".join(f"{part} {amount / whole:.1%}" for part, amount in right.items()) + ".")
