import re

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise, need
from aurora_lab.course.region_view import RegionView

from ..looks import holds, led_to, names
from .looks import CLUSTER, the_school

NAME, READ_ONLY = "aurora_server_id", "innodb_read_only"

_REMOVE = 'school.remove("school-b")'


def _add(zone: str = "us-west-2b") -> str:
    return f'school.add("school-b", "{zone}")\nschool.settle()\n'


def _ask(host: str = "READER", what: str = "@@aurora_server_id, @@innodb_read_only", how: str = "-t") -> str:
    return f'query = "select {what}"\nsaid = !mysql -h "${host}" -u teacher {how} -e "select {what}"\n'


@exercise(
    "18.4",
    "Add a reader",
    needs=("18.1",),
    hints=[
        "You add a reader just as you added the writer: every instance after the first is a reader.",
        '`school.add("school-b", "us-west-2b")`. Keep it in the cell, under its `if`: a grader starts without a '
        "reader. You select a variable like a column, and need no `from`.",
        "Nearly all of it:\n"
        'query = "select @@aurora_server_id, ..."\n'
        'if "school-b" not in school.instances():\n'
        '    school.add("school-b", "us-west-2b")',
    ],
    wrong={
        "no-reader": Wrong(
            _ask(),
            "Without a reader, even the reader endpoint leads to the writer. Add `school-b` with `school.add`.",
        ),
        "not-asked": Wrong(
            _add() + 'said = ["@@aurora_server_id @@innodb_read_only", "school-b 1"]',
            "A program only knows the reader endpoint, not the instances behind it. Let `mysql` ask, through "
            "`$READER`.",
            _REMOVE,
        ),
        "same-az": Wrong(
            _add("us-west-2a") + _ask(),
            "If that AZ fails, there's nobody left to take over [4.16]. Remove the reader with `school.remove`, "
            "which takes its name, and add it in another AZ.",
            _REMOVE,
        ),
        "other-variable": Wrong(
            _add() + _ask(what="@@aurora_server_id, @@read_only", how="-N"),
            "On Aurora, `@@aurora_server_id` is the instance's name, and `@@innodb_read_only` says whether it's a "
            "reader [12.23]. Select just these two.",
            _REMOVE,
        ),
        "the-writer": Wrong(
            _add() + _ask("WRITER"),
            "Did you connect to `$WRITER`? Or did you ask before DNS knew about the new reader? Ask again through "
            "`$READER`, without adding another one.",
            _REMOVE,
        ),
    },
    variables=["said", "query"],
    prediction=Prediction(
        "abc",
        "c",
        "Aurora's readers don't use the binlog at all [12.3].",
        tempting="**b**. In MySQL, there's no replication without it.",
        ask="A big `UPDATE` takes ten minutes on the source. How long does it take on a MySQL replica, and here?",
        question="The binlog of an Aurora MySQL cluster is off. You ask for a reader. What happens?",
    ),
)
def check_reader(region: RegionView, evidence: Evidence) -> Passed:
    """A reader in another AZ has said, through the reader endpoint, that it only reads."""
    cluster, writer = the_school(region)
    zones = {name: item["AvailabilityZone"] for name, item in region.instances(CLUSTER).items()}
    readers = zones.keys() - {writer}
    if not readers:
        raise Mistake("no-reader", f"{writer} is the only instance.", "A writer and a reader.")
    if len(set(zones.values())) == 1:
        raise Mistake("same-az", f"{names(zones)} are in {zones[writer]}.", "A reader in another AZ.")
    value = need(evidence, "said")
    text = re.sub(r"\\[nt]|\b1\.? row", " ", str(value))  # the 1 that counts mysql's rows is no value
    words = re.findall(r"[\w-]+", text)
    expected = "The reader's name, and its `@@innodb_read_only`."
    if "ERROR" in words:
        why = "`mysql` answered with an error. The cell above prints all of it: what does it complain about?"
        raise Mistake("error", holds("said", value), expected, why)
    named = readers.intersection(words)
    if writer in words and not named:
        raise Mistake("the-writer", f"The answer came from {writer}, the writer.", expected)
    missing = READ_ONLY if named else NAME
    # Under `-N` or an alias, the output doesn't say which variable a value is from.
    asked = variables_in(text)
    if asked <= {NAME}:
        asked |= variables_in(str(evidence.get("query") or ""))
    if missing not in asked and (others := asked - {NAME, READ_ONLY}):
        seen = f"You asked for {names(f'`@@{name}`' for name in others)}, but not for `@@{missing}`."
        raise Mistake("other-variable", seen, expected)
    if not named or not {"1", "ON"}.intersection(words):
        raise Mistake(
            "other-output",
            holds("said", value),
            expected,
            "Select both values, and store all that `mysql` prints in `said`.",
        )
    if READ_ONLY not in asked:
        raise Mistake(
            "unnamed",
            f"Neither `query` nor a column name in `said` mentions `@@{READ_ONLY}`.",
            expected,
            "Many variables are 1, so the value alone doesn't show which one you asked for. Put your SQL in `query`.",
        )
    reader = min(named)
    if not led_to(region, cluster["ReaderEndpoint"])[reader]:
        seen = f"`said` names {reader}, but no connection has reached it through the reader endpoint."
        raise Mistake("not-asked", seen, "A query through `$READER`.")
    return Passed(f"{reader} is a reader in {zones[reader]}, and it answered through the reader endpoint.")


def variables_in(text: str) -> set[str]:
    """The server variables that a `select` or `show variables` names, or its output."""
    text = text.lower()
    selected = re.findall(r"@@(?:\w+\.)?(\w+)", text)
    shown = re.findall(r"\b\w*read_only\b", text) if re.search("variable_name|variables", text) else []
    return {*selected, *shown}
