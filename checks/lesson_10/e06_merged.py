from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import require_cluster
from .common import format_seats, query_cluster, require_oregon_up, require_outage_failover

RESTORED_CLUSTER = "saturday"
EXPECTED_LETTERS = "In `sorry`: each seat that was sold again, with its old fan, and nothing else."

_START_OVER_ADVICE = "Undo this try with `start_over()`."
_DELETE_ROWS_ADVICE = "First delete the rows that this try has added to `sales`."
_EXPLANATIONS = {
    "new-codes": (
        "The printed ticket won't open the door. If an insert leaves out `code`, the database makes up a new one, so "
        "copy the codes, too.",
        _DELETE_ROWS_ADVICE,
    ),
    "taken-away": (
        "Whoever bought after the failover has paid, too, and is at the door with a valid ticket. Did a `delete`, an "
        "`update` or a `do update` give such a seat to its old owner? Leave the taken seats alone.",
        "Give the seats back with an `update`: the cells of 10.4 and of part 5 printed who bought each one.",
    ),
    "other-seats": (
        "The printed ticket names one seat. Did you use `sell`? That takes the next free one. Copy the old rows as "
        "they are.",
        _DELETE_ROWS_ADVICE,
    ),
    "other-columns": (
        "Does your insert list `seat`, `fan` and `code`, in the same order as its values? It fills its columns in "
        "order, whatever a `select` calls them.",
        _DELETE_ROWS_ADVICE,
    ),
}
"""For each mistake, its explanation and how to undo it by hand.

Notebooks of earlier releases have no `start_over`, so they need the second text.
"""

_RESTORE_SALES = "insert into sales select * from old_sales on conflict do nothing"
_FROM_RESOLD_SEATS = "from old_sales old join sales using (seat) where old.fan <> sales.fan"


def _explanation_with_advice(mistake_name: str) -> str:
    return f"{_EXPLANATIONS[mistake_name][0]} {_START_OVER_ADVICE}"


def _run_statements_code(*statements: str) -> str:
    return "start_over()\n" + "".join(f'ask(WORLD, "{statement}")\n' for statement in statements)


@exercise(
    "10.6",
    "Make it right",
    leaves="""
lab.fault("region", "us-west-2", "undo")
oregon.settle()
""",
    hints=[
        "Both statements are `insert into ... select ... from old_sales`. The first has to skip the seats that are "
        "taken.",
        "`on conflict (seat) do nothing` skips them. For the letters, join `old_sales` and `sales` on the seat, and "
        "keep the rows whose fans differ.",
        "Nearly all of it:\n"
        'ask(WORLD, "insert into sales select * from old_sales on conflict ...")\n'
        'ask(WORLD, """insert into sorry select seat, old.fan\n'
        '  from old_sales old join sales using (seat) where ...""")',
    ],
    wrong={
        "new-codes": Wrong(
            _run_statements_code(
                "insert into sales (seat, fan) select seat, fan from old_sales on conflict do nothing"
            ),
            _explanation_with_advice("new-codes"),
        ),
        "taken-away": Wrong(
            _run_statements_code(
                _RESTORE_SALES.replace(
                    "do nothing", "(seat) do update set fan = excluded.fan, code = excluded.code"
                )
            ),
            _explanation_with_advice("taken-away"),
        ),
        "other-seats": Wrong(
            "start_over()\nfor fan in lost.values():\n    sell(WORLD, fan)\n",
            _explanation_with_advice("other-seats"),
        ),
        "other-columns": Wrong(
            _run_statements_code(
                "insert into sales (seat, fan, code) select seat, code, fan from old_sales on conflict do nothing"
            ),
            _explanation_with_advice("other-columns"),
        ),
        "nobody-told": Wrong(
            _run_statements_code(_RESTORE_SALES),
            "The sales are right. But the fans who lost their seats for good will find out at the door: put each seat "
            "and its old fan into `sorry`.",
        ),
        "other-letters": Wrong(
            _run_statements_code(
                _RESTORE_SALES, f"insert into sorry select seat, sales.fan {_FROM_RESOLD_SEATS}"
            ),
            "A letter goes to the fan who had the seat on Saturday, and only if someone else has it now. Which rows "
            "does your statement select, and from which table does it take the fan? Empty `sorry` before the next try.",
            "start_over()\n",
        ),
    },
    prediction=Prediction(
        "abc",
        "c",
        "The old primary is rebuilt as a copy of the new one. You get a snapshot of its old volume [9.10].",
        tempting="**a**. Oregon is back and has the sales, so it should send them.",
        ask="Who would have to call whom, if the seats have been sold again?",
        question="After a failover to another Region, Ireland writes, and the last sales are missing there. "
        "The volume in Oregon had them all, and Oregon is back. Where are the lost ones now?",
    ),
)
def check_merged_sales(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that each old sale is restored with its code, or, if its seat was resold, has a letter of apology."""
    require_oregon_up(region)
    require_outage_failover(region)
    require_cluster(region, RESTORED_CLUSTER, "A cell above the exercise restores it from the snapshot.")
    old_sales, current_sales = (
        {
            seat: (fan, code)
            for seat, fan, code in query_cluster(region, name, "select seat, fan, code from sales")
        }
        for name in (RESTORED_CLUSTER, "ireland")
    )
    letters = set(query_cluster(region, "ireland", "select seat, fan from sorry"))
    before_merge = _sales_before_merge(region)

    def build_mistake(name: str, seen: str, expected: str) -> Mistake:
        if before_merge is None:
            return Mistake(f"{name}-by-hand", seen, expected, " ".join(_EXPLANATIONS[name]))
        return Mistake(name, seen, expected)

    resold = {
        seat: fan
        for seat, (fan, _) in old_sales.items()
        if seat in current_sales and current_sales[seat][0] != fan
    }
    for seat, fan in sorted((before_merge or {}).items()):
        if (
            seat in old_sales
            and old_sales[seat][0] != fan
            and (seat not in current_sales or current_sales[seat][0] != fan)
        ):
            seen = f"{fan} bought seat {seat} after the failover, and doesn't have it anymore."
            raise build_mistake("taken-away", seen, "New owners keep their seats.")
    if before_merge is None and not resold:
        raise build_mistake(
            "taken-away", "None of Saturday's seats has a new owner.", "New owners keep their seats."
        )
    displaced_fans = {
        fan for seat, (fan, code) in old_sales.items() if current_sales.get(seat) != (fan, code)
    }
    for seat, fan in sorted(resold.items()):
        seen = f"Seat {seat} belonged to {fan}. Now its `fan` is {current_sales[seat][0]!r}."
        if current_sales[seat][0] in displaced_fans:
            raise build_mistake("other-seats", seen, "Each fan has the seat that's on their ticket.")
        if current_sales[seat][0] in (None, str(seat), old_sales[seat][1]):
            raise build_mistake("other-columns", seen, "Seat, fan and code, just as before.")
    if missing := old_sales.keys() - current_sales.keys():
        raise Mistake(
            "empty-seats",
            f"{len(missing)} seats that were sold on Saturday are free in the shop: {format_seats(missing)}.",
            "Everyone whose seat was still free has it back.",
            "Insert the old rows whose seats `sales` doesn't have. If your cell ended with an error, fix that first: "
            "one taken seat is enough to stop a whole `insert`.",
        )
    if changed_codes := [
        seat for seat in old_sales if seat not in resold and current_sales[seat] != old_sales[seat]
    ]:
        raise build_mistake(
            "new-codes",
            f"{len(changed_codes)} tickets have a different code than the printed one: seats "
            f"{format_seats(changed_codes)}.",
            "Seat, fan and code, just as before.",
        )
    if wrong_letters := letters - resold.items():
        seat, fan = min(wrong_letters, key=str)
        owners = (
            f" That seat belonged to {old_sales[seat][0]}, and now {current_sales[seat][0]} has it."
            if seat in resold
            else " That seat wasn't sold twice."
        )
        raise Mistake(
            "other-letters", f"`sorry` has a letter to {fan!r} about seat {seat}.{owners}", EXPECTED_LETTERS
        )
    if len(letters) < len(resold):
        raise Mistake(
            "nobody-told",
            f"{len(resold)} seats have new owners, and `sorry` has {len(letters)} of them.",
            EXPECTED_LETTERS,
        )
    return Passed(
        f"All {len(old_sales)} old sales are accounted for: {len(resold)} fans get a letter, and the others get "
        "their seats."
    )


def _sales_before_merge(region: RegionView) -> dict[int, str] | None:
    """Return the fan of each seat as it was before the learner's first attempt, from the table `sunday`.

    Return None for a notebook of an earlier release, which doesn't create that table.
    """
    if query_cluster(region, "ireland", "select to_regclass('sunday')::text") == [(None,)]:
        return None
    return dict(query_cluster(region, "ireland", "select seat, fan from sunday"))
