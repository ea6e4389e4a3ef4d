import re

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise, need
from aurora_lab.course.region_view import RegionView

from ..common import count_connections, describe_variable, format_names
from .common import CLUSTER, require_cluster_and_writer

SERVER_ID_VARIABLE, READ_ONLY_VARIABLE = "aurora_server_id", "innodb_read_only"

_REMOVE_READER = 'school.remove("school-b")'


def _add_reader_code(zone: str = "us-west-2b") -> str:
    return f'school.add("school-b", "{zone}")\nschool.settle()\n'


def _query_variables_code(
    host: str = "READER", columns: str = "@@aurora_server_id, @@innodb_read_only", options: str = "-t"
) -> str:
    return (
        f'query = "select {columns}"\nsaid = !mysql -h "${host}" -u teacher {options} -e "select {columns}"\n'
    )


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
            _query_variables_code(),
            "Without a reader, even the reader endpoint leads to the writer. Add `school-b` with `school.add`.",
        ),
        "not-asked": Wrong(
            _add_reader_code() + 'said = ["@@aurora_server_id @@innodb_read_only", "school-b 1"]',
            (
                "A program only knows the reader endpoint, not the instances behind it. Run the query with `mysql`, "
                "through `$READER`."
            ),
            _REMOVE_READER,
        ),
        "same-az": Wrong(
            _add_reader_code("us-west-2a") + _query_variables_code(),
            "If that AZ fails, there's nobody left to take over [4.16]. Remove the reader with `school.remove`, "
            "which takes its name, and add it in another AZ.",
            _REMOVE_READER,
        ),
        "other-variable": Wrong(
            _add_reader_code()
            + _query_variables_code(columns="@@aurora_server_id, @@read_only", options="-N"),
            "On Aurora, `@@aurora_server_id` is the instance's name, and `@@innodb_read_only` says whether it's a "
            "reader [12.23]. Select just these two.",
            _REMOVE_READER,
        ),
        "the-writer": Wrong(
            _add_reader_code() + _query_variables_code("WRITER"),
            "Did you connect to `$WRITER`? Or did you ask before DNS included the new reader? Ask again through "
            "`$READER`, without adding another reader.",
            _REMOVE_READER,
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
def check_mysql_reader(region: RegionView, evidence: Evidence) -> Passed:
    """Check that a reader in another AZ reported itself as read-only through the reader endpoint."""
    cluster, writer = require_cluster_and_writer(region)
    zones = {name: item["AvailabilityZone"] for name, item in region.instances(CLUSTER).items()}
    readers = zones.keys() - {writer}
    if not readers:
        raise Mistake("no-reader", f"{writer} is the only instance.", "A writer and a reader.")
    if len(set(zones.values())) == 1:
        raise Mistake("same-az", f"{format_names(zones)} are in {zones[writer]}.", "A reader in another AZ.")
    value = need(evidence, "said")
    text = re.sub(r"\\[nt]|\b1\.? row", " ", str(value))  # Drop the 1 of mysql's row count: it isn't a value.
    tokens = re.findall(r"[\w-]+", text)
    expected = "The reader's name, and its `@@innodb_read_only`."
    if "ERROR" in tokens:
        explanation = (
            "`mysql` answered with an error. The cell above prints all of it: what does it complain about?"
        )
        raise Mistake("error", describe_variable("said", value), expected, explanation)
    named_readers = readers.intersection(tokens)
    if writer in tokens and not named_readers:
        raise Mistake("the-writer", f"The answer came from {writer}, the writer.", expected)
    missing = READ_ONLY_VARIABLE if named_readers else SERVER_ID_VARIABLE
    # With `-N` or an alias, the output doesn't name the variables, so look at the query too.
    queried = _extract_server_variables(text)
    if queried <= {SERVER_ID_VARIABLE}:
        queried |= _extract_server_variables(str(evidence.get("query") or ""))
    if missing not in queried and (other_variables := queried - {SERVER_ID_VARIABLE, READ_ONLY_VARIABLE}):
        seen = f"You asked for {format_names(f'`@@{name}`' for name in other_variables)}, but not for `@@{missing}`."
        raise Mistake("other-variable", seen, expected)
    if not named_readers or not {"1", "ON"}.intersection(tokens):
        raise Mistake(
            "other-output",
            describe_variable("said", value),
            expected,
            "Select both values, and store all that `mysql` prints in `said`.",
        )
    if READ_ONLY_VARIABLE not in queried:
        raise Mistake(
            "unnamed",
            f"Neither `query` nor a column name in `said` mentions `@@{READ_ONLY_VARIABLE}`.",
            expected,
            "Many variables are 1, so the value alone doesn't show which one you asked for. Put your SQL in `query`.",
        )
    reader = min(named_readers)
    if not count_connections(region, cluster["ReaderEndpoint"])[reader]:
        seen = f"`said` names {reader}, but no connection has reached it through the reader endpoint."
        raise Mistake("not-asked", seen, "A query through `$READER`.")
    return Passed(f"{reader} is a reader in {zones[reader]}, and it answered through the reader endpoint.")


def _extract_server_variables(text: str) -> set[str]:
    """Return the server variables that a `select` or `show variables` statement, or its output, names."""
    text = text.lower()
    selected = re.findall(r"@@(?:\w+\.)?(\w+)", text)
    listed = re.findall(r"\b\w*read_only\b", text) if re.search("variable_name|variables", text) else []
    return {*selected, *listed}
