"""What the checks of several lessons look at, and how they say it."""

from __future__ import annotations

import ast
import json
import math
import re
from collections import Counter
from collections.abc import Callable, Iterable
from contextlib import suppress
from datetime import datetime, timedelta
from typing import Any

from aurora_lab.course.exercises import Evidence, Mistake, Passed, need
from aurora_lab.course.region_view import Document, RegionView, SqlError

DRILL = "drill"
"""The database of the newest `%%drill`."""
ON_ITS_WAY = timedelta(seconds=0.5)
"""A program that does several things at once may end between two of them."""


def cluster_of(region: RegionView, name: str, explanation: str = "") -> Document:
    """A cluster that is there. Raises Mistake `no-cluster`, `renamed`."""
    cluster = region.cluster(name)
    if cluster is not None:
        return cluster
    if new := region.find_renamed_cluster(name):
        raise Mistake(
            "renamed",
            f"The cluster `{name}` is called `{new}` now.",
            f"The cluster `{name}`: this exercise looks for it by that name.",
            "Don't create another one. To work on this exercise, give the cluster its name back: "
            f'`rds.modify_db_cluster(DBClusterIdentifier="{new}", NewDBClusterIdentifier="{name}", '
            "ApplyImmediately=True)`.",
        )
    raise Mistake(
        "no-cluster",
        f"There is no DB cluster `{name}` in the region.",
        f"The cluster `{name}`.",
        explanation or "A cell above creates it. Run that cell, and read the last line it prints.",
    )


def available(cluster: Document) -> Document:
    """The same cluster. Raises Mistake `not-available` where something is being done to it."""
    if cluster["Status"] != "available":
        raise Mistake(
            "not-available",
            f"`{cluster['DBClusterIdentifier']}` is {cluster['Status']}.",
            "It is available.",
            "Wait until `lab.map()` shows it as available, then check again.",
        )
    return cluster


def writer_of(cluster: Document) -> str:
    """The instance that writes. Raises Mistake `not-available`, `no-instance`."""
    # A cluster that's still being restored needs an instance all the same.
    members = cluster["DBClusterMembers"] and available(cluster)["DBClusterMembers"]
    for member in members:
        if member["IsClusterWriter"]:
            return str(member["DBInstanceIdentifier"])
    raise Mistake(
        "no-instance",
        f"`{cluster['DBClusterIdentifier']}` has no DB instance, so nothing can answer.",
        "A writer instance.",
        "A cell above creates one. Run that cell, and read the last line it prints.",
    )


def running_writer(region: RegionView, cluster: Document) -> str:
    """The instance that writes, and runs. Raises Mistake `not-available`, `no-instance`."""
    writer = writer_of(cluster)
    found = region.instance(writer)
    status = found["DBInstanceStatus"] if found else "gone"
    if status != "available":
        raise Mistake(
            "not-available",
            f"The writer, `{writer}`, is {status}.",
            "It is available.",
            "Is an AZ still down? `lab.map()` shows it, and `lab.fault` brings it back. If none is, "
            "wait a moment, then check again.",
        )
    return writer


def rows_of(
    region: RegionView, instance: str, database: str, query: str, *parameters: Any
) -> list[tuple[Any, ...]]:
    """Rows of a query on an instance. Raises Mistake `no-table` where the lesson's tables are not there."""
    try:
        return region.sql(instance, query, *parameters, database=database)
    except SqlError as error:
        if error.sqlstate not in ("42P01", "3D000"):
            raise
        raise Mistake(
            "no-table",
            f"`{instance}` says: {error}.",
            "The tables of the lesson.",
            "Run the cells above that create them.",
        ) from error


def led_to(region: RegionView, host: str, since: datetime | None = None) -> Counter[str]:
    """How many connections to a host name the router led to each instance, since a moment."""
    return Counter(item.instance for item in region.connections(host) if since is None or item.at >= since)


def names(found: Iterable[str]) -> str:
    """Names as a sentence has them."""
    return ", ".join(sorted(found)) or "none"


def tally(count: Counter[str]) -> str:
    """What was counted, as a sentence has it."""
    return ", ".join(f"{many} × {name}" for name, many in sorted(count.items())) or "nothing"


def moment(seconds: Any) -> datetime:
    """A moment that a database gave as seconds since 1970."""
    return datetime.fromtimestamp(float(seconds)).astimezone()


def deleted_at(region: RegionView, *instances: str) -> datetime | None:
    """When the last of these instances was gone, by the event log; None where none ever was."""
    moments = [
        event["Date"]
        for name in instances
        for event in region.events(name, "db-instance")
        if event["Message"] == "DB instance deleted."
    ]
    return max(moments, default=None)


def deleted_cluster(region: RegionView, name: str) -> bool:
    """Whether there was a cluster of this name, by the event log, and it was deleted."""
    return any(event["Message"].startswith("DB cluster deleted") for event in region.events(name))


def each_time(ask: Callable[[str], list[tuple[Any, ...]]], count: str) -> str:
    """How often a function held while its connections broke, as a sentence. Empty if an earlier notebook didn't try.

    `count` is a query for the rows of the trial `t`. Raises Mistake `not-each-time`.
    """
    if ask("select to_regclass('trials')::text") == [(None,)]:
        return ""
    found = ask(
        f"select seed, ended is not null, ({count}) from trials t "
        "where run = (select max(run) from trials) order by number"
    )
    held, tried = (
        sum(ended and rows == 1 for seed, ended, rows in found if seed),
        sum(bool(row[0]) for row in found),
    )
    for seed, ended, rows in found:
        if not ended or rows != 1:
            raise Mistake(
                "not-each-time",
                f"Connections broke at random moments, and {held} of {tried} trials held. "
                f"Seed {seed} {f'left {rows} rows' if ended else 'never ended'}: see `lab.replay({seed})`.",
                "One row each time, wherever the connection breaks.",
                "After an error, nobody knows whether the row is there. Send it again until there's an answer, in a "
                "way that never stores it twice.",
            )
    return f"It held {held} of {held} times when a connection broke at a random moment." if held else ""


def through_the_drill(region: RegionView, first_line: str, table: str) -> Passed:
    """The program that came through this `%%drill` last stored each number in the table once, up to its end.

    Raises Mistake `no-drill`, `never-wrote`, `no-numbers`, `stopped`, `missing`, `twice`, `not-each-time`.
    """
    _, name, *_ = first_line.split()
    found = _written(region, first_line, table)
    (first, *_), (last, *_) = found[0], found[-1]
    moved = [
        event["Date"]
        for event in region.events(name)
        if event["Message"].startswith("Completed failover") and event["Date"] > first
    ]
    after = sum(at > moved[0] for at, _, _ in found) if moved else 0
    if not after:
        raise Mistake(
            "stopped",
            f"The program wrote to `{table}` {len(found)} times, and nothing after the "
            f"{'failover' if moved else 'first incident'}.",
            "It goes on.",
        )
    stored: Counter[int] = Counter()
    for _, operation, number in found:
        stored[number] += {"INSERT": 1, "DELETE": -1}.get(operation, 0)
    until = max((number for at, _, number in found if at < last - ON_ITS_WAY), default=0)
    missing = [number for number in range(min(stored), until) if stored[number] < 1]
    twice = [number for number, count in stored.items() if count > 1]
    seen = f"The program wrote to `{table}` {len(found)} times, {after} of them after the failover."
    if missing:
        raise Mistake("missing", f"{seen} Number {missing[0]} isn't there.", "Each number, once.")
    if twice:
        raise Mistake("twice", f"{seen} Number {twice[0]} is there twice.", "Each number, once.")
    if unlucky := _stopped_by(region, name):
        raise Mistake(
            "not-each-time",
            f"{seen} Then connections broke at random moments, and seed {unlucky} was too much for it: see "
            f"`lab.replay({unlucky})`.",
            "It goes on, wherever a connection breaks.",
            "After an error, the next try can fail, too. Keep trying until there's an answer.",
        )
    return Passed(f"{seen} Each number is there once.")


def _stopped_by(region: RegionView, name: str) -> int | None:
    """The seed of the random cut that the program of the newest drill didn't get over, or None."""
    writer = running_writer(region, cluster_of(region, name))
    if region.sql(writer, "select to_regclass('trials')::text", database=DRILL) == [(None,)]:
        return None  # a drill without such cuts
    found = region.sql(writer, "select min(seed) from trials where ended is null", database=DRILL)
    return None if found[0][0] is None else int(found[0][0])


def _written(region: RegionView, first_line: str, table: str) -> list[tuple[datetime, str, int]]:
    """When the program wrote, what it did, and to which number. Raises Mistake."""
    _, name, *incidents = first_line.split()
    notes = "_".join(["notes", *incidents]).replace("-", "_")
    query = f"""select extract(epoch from at)::float8, operation, coalesce(after, before) ->> 'number'
      from {notes} where place = %s order by at"""
    try:
        found = region.sql(running_writer(region, cluster_of(region, name)), query, table, database=DRILL)
    except SqlError as error:
        if error.sqlstate not in ("42P01", "3D000"):
            raise
        raise Mistake(
            "no-drill",
            f"No program has been through `{first_line}`, or another drill came after it.",
            "Your program goes through this drill.",
            "Leave the first line of the answer cell as it was, and run the cell.",
        ) from error
    if not found:
        raise Mistake(
            "never-wrote",
            f"The program stored nothing in a table `{table}`.",
            f"It keeps writing to `{table}`.",
            "Read what your answer cell printed: the drill shows the program's last lines.",
        )
    try:
        return [(moment(at), str(operation), int(number)) for at, operation, number in found]
    except (TypeError, ValueError):
        raise Mistake(
            "no-numbers",
            f"Some rows in `{table}` have no `number`.",
            "The number from the program's loop, in a column `number`.",
            "You may add columns to the table, but keep this one.",
        ) from None


# Values as people type them, and as psql, a driver or the AWS CLI hands them over.
#
# What is meant is read. Where that would take a guess, the card shows the value, and says which form is expected.

NUMBER = re.compile(r"[-+]?(\d{1,3}(,\d{3})+|[\d_]+|(?=\.\d))(\.\d*)?(e[-+]?\d+)?", re.IGNORECASE)
IN_SECONDS, IN_MINUTES = "s|secs?|seconds?", "mins?|minutes?"
SHOWN = 100
"""Characters of a value that a card shows."""


def number(evidence: Evidence, name: str, unit: str = "") -> float:
    """A number that the notebook holds, with or without its `unit`, a pattern. Raises Mistake `not-a-number`."""
    value = need(evidence, name)
    found = re.fullmatch(rf"([\d.,]+) *(?:{unit})", str(alone(value)), re.IGNORECASE) if unit else None
    return as_number(found[1] if found else value, name)


def as_number(value: Any, name: str) -> float:
    """A number as people write it, `"$1,234.50"` too, or alone in a row. Raises Mistake `not-a-number`."""
    found = alone(value)
    if isinstance(found, str):
        found = re.sub(r"^(\$|USD)|(\$|USD|dollars)$", "", found).strip()
        # "0,125" is no thousand, whatever "1,125" may be.
        if NUMBER.fullmatch(found) and not found.startswith("0,"):
            with suppress(ValueError):
                return float(found.replace(",", ""))
    elif isinstance(found, int) or (isinstance(found, float) and not math.isnan(found)):
        with suppress(OverflowError):
            return float(found)
    if not isinstance(found, str):
        why = "Which one of these do you mean?" if found and isinstance(found, list | tuple | dict) else ""
    elif re.fullmatch(r"-?\d+,\d+", found):
        why = "Write it with a decimal point, not a comma."
    elif re.fullmatch(r"\D{0,10}\d[\d.,]*\D{0,20}", found):
        why = "Give the number alone, without a unit or other words."
    else:
        why = (
            "Is there still a `...` in the answer cell?" if "..." in found else "That's text. Is it an error?"
        )
    raise Mistake("not-a-number", holds(name, value), "One number.", why)


def numbers(evidence: Evidence, name: str, count: int | None = None) -> list[float]:
    """A list of numbers, of so many if `count` says so. Raises Mistake `not-numbers`, `not-a-number`."""
    value = need(evidence, name)
    found = meant(value)
    if isinstance(found, str):
        found = re.split(r"[,;]?\s+|;", found) if re.search(r"[\s;]", found) else found.split(",")
    if not isinstance(found, list | tuple):
        found = [found]
    if count not in (None, len(found)) or any(isinstance(alone(item), list | dict) for item in found):
        raise Mistake("not-numbers", holds(name, value), f"A list of {f'{count} ' if count else ''}numbers.")
    return [as_number(item, f"{name}[{place}]") for place, item in enumerate(found)]


def word(evidence: Evidence, name: str) -> str:
    """One name, code or other piece of text. Raises Mistake `not-text`."""
    return as_word(need(evidence, name), name)


def as_word(value: Any, name: str) -> str:
    """Text without the quotes, blanks or row around it. Raises Mistake `not-text`."""
    found = alone(value)
    if not isinstance(found, str | int | float):
        raise Mistake("not-text", holds(name, value), "One piece of text, in quotes.")
    return str(found)


def words(evidence: Evidence, name: str) -> list[str]:
    """Names that have no blanks in them: in a list, in rows, or all in one string. Raises Mistake `not-names`."""
    value = need(evidence, name)
    found = meant(value)
    items = [alone(item) for item in found] if isinstance(found, list | tuple | dict) else [found]
    if not all(isinstance(item, str | int) for item in items):
        raise Mistake("not-names", holds(name, value), "A list of names.")
    return [each for item in items for each in re.split(r"[,;\s]+", str(item)) if each]


def mapping(evidence: Evidence, name: str, *keys: str) -> dict[str, Any]:
    """A dictionary that has these keys; a list of pairs will do. Raises Mistake `not-a-dictionary`."""
    value = need(evidence, name)
    found = meant(value)
    if isinstance(found, list) and all(isinstance(item, list | tuple) and len(item) == 2 for item in found):
        found = {str(key): item for key, item in found}
    expected = f"A dictionary with the keys {', '.join(map(repr, keys))}." if keys else "A dictionary."
    if not isinstance(found, dict):
        raise Mistake("not-a-dictionary", holds(name, value), expected)
    if missing := [key for key in keys if key not in found]:
        raise Mistake("not-a-dictionary", holds(name, value), expected, f"It has no key {missing[0]!r}.")
    return {str(key): item for key, item in found.items()}


def amounts(evidence: Evidence, name: str, *keys: str) -> dict[str, float]:
    """A dictionary with a number for each of these keys. Raises Mistake `not-a-dictionary`, `not-a-number`."""
    found = mapping(evidence, name, *keys)
    return {key: as_number(found[key], f'{name}["{key}"]') for key in keys}


def meant(value: Any) -> Any:
    """The value, or what it spells: the AWS CLI prints JSON, which `!aws` hands over as a list of lines."""
    lines = isinstance(value, list) and all(isinstance(line, str) for line in value)
    text = "\n".join(value) if lines else value
    if isinstance(text, str) and text.strip().startswith(("[", "{", "(", '"', "'")):
        for read in (json.loads, ast.literal_eval):
            with suppress(ValueError, TypeError, SyntaxError, RecursionError, MemoryError):
                return json.loads(json.dumps(read(text.strip())))
    return value.strip() if isinstance(value, str) else value


def alone(value: Any) -> Any:
    """What is meant, out of the list, row or dictionary in which it is the only thing."""
    value = meant(value)
    while isinstance(value, list | tuple | dict) and len(value) == 1:
        value = meant(next(iter(value.values() if isinstance(value, dict) else value)))
    return value


def holds(name: str, value: Any) -> str:
    """What a card says that it saw in a variable."""
    shown = repr(value)
    return f"`{name}` holds {shown[:SHOWN]}{' …' if len(shown) > SHOWN else '.'}"
