from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from fractions import Fraction
from typing import Any

from aurora_lab.course.exercises import Evidence, Mistake, need
from aurora_lab.course.region_view import RegionView
from aurora_lab.models.money import format_money
from aurora_lab.models.plan import read_plan
from aurora_lab.models.price_book import price_book
from aurora_lab.models.usage import ClusterUsage

from ..looks import as_number, cluster_of, rows_of, writer_of

CLUSTER = "parcels"
DATABASE = "parcels"
MONTH = 730
"""Hours."""
MONTH_SECONDS = MONTH * 3600
MILLION = 1_000_000
NEAR = 0.01
"""How far off an amount may be, as a share: learners round."""
PLACES = 15
"""As many as a float has."""
RIGHT, OTHER = "right", "other-amount"
PAIR = 2
"""Page reads and log writes, as `billed` returns them."""
SMALL_BYTES = 8_000_000
"""The loaded table has three times as much."""


def price(item: str) -> float:
    """Dollars, of the price book's unit."""
    return float(price_book().get(item).price)


def io_price() -> float:
    """Dollars of one I/O."""
    return price("io.standard") / MILLION


def near(found: float, right: float, share: float = NEAR) -> bool:
    """Whether two amounts are the same, but for rounding."""
    return abs(found - right) <= share * max(abs(right), 1e-12)


def rounded(found: float, amount: float) -> bool:
    """Whether a number is this amount, rounded or cut off after the places that it shows. 0 says nothing, and isn't."""
    places = next((places for places in range(PLACES) if round(found, places) == found), PLACES)
    step = 10.0**-places
    return found != 0 and -step / 2 <= amount - found < step


def stands_for(found: float, right: float, slips: Mapping[str, float]) -> str:
    """What a number stands for: RIGHT, the name of a slip, or OTHER.

    A slip can be within NEAR of the right amount, as a forgotten ten minutes on a long bill. So the nearer one counts.
    """
    if rounded(found, right):
        return RIGHT
    known = {RIGHT: right, **slips}
    fitting = [name for name, amount in known.items() if near(found, amount) or rounded(found, amount)]
    return min(fitting, key=lambda name: abs(found - known[name]), default=OTHER)


def dollars(amount: float) -> str:
    """As `$1,234.50`; below a dollar with six places."""
    return format_money(Fraction(amount), fine=abs(amount) < 1)


def metered(evidence: Evidence, name: str) -> float:
    """One of the two numbers that `billed` returns. Raises Mistake."""
    value = need(evidence, name)
    if isinstance(value, list | tuple) and len(value) == PAIR:
        raise Mistake(
            "not-a-number",
            f"`{name}` holds {str(value)[:100]}, which is two numbers.",
            "One of them.",
            "`billed` returns page reads and log writes, in that order: `reads, writes = billed(...)`.",
        )
    return as_number(value, name)


@contextmanager
def advising(how: str) -> Iterator[None]:
    """Inside, a card about the form of a list or dictionary also says how to get the right one."""
    try:
        yield
    except Mistake as mistake:
        if mistake.name in ("not-numbers", "not-a-dictionary"):
            mistake.explanation = f"{mistake.explanation} {how}".strip()
        raise


def rows(region: RegionView, query: str) -> list[tuple[Any, ...]]:
    """Rows of a query on the writer."""
    return rows_of(region, writer_of(cluster_of(region, CLUSTER)), DATABASE, query)


def indexes(region: RegionView) -> dict[str, str]:
    """The indexes of the table `parcel`: what each is on, by its name."""
    found = rows(region, "select indexname, indexdef from pg_indexes where tablename = 'parcel'")
    return {str(name): str(made).partition(" USING ")[2] for name, made in found}


def rebuilt(region: RegionView) -> bool:
    """Whether 09.5 has made a new table by now, without the indexes of the exercises before it."""
    ((size,),) = rows(region, "select pg_relation_size('parcel')")
    return bool(size < SMALL_BYTES)


def too_small(seen: str) -> Mistake:
    """The card for a measurement that can't be repeated, now that the table is `rebuilt`."""
    return Mistake(
        "too-small",
        f"{seen} The table is small by now.",
        "Measurements on a table that doesn't fit in the cache.",
        "Load it again with `billed(*LOAD)`, and run this section from its beginning.",
    )


def cluster(text: str) -> ClusterUsage:
    usage = read_plan(f"[cluster]\n{text}\n").cluster
    assert usage is not None
    return usage
