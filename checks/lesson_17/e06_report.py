from aurora_lab.course.exercises import Evidence, Mistake, Passed, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from .looks import LAST, nobody_waited, the_report

GIVEN, ENOUGH = 3000, 10_000
"""Milliseconds: the delay that the lesson begins with, and one that outlasts the report on a busy machine, too."""


def _set(value: str, host: str = "VISITORS") -> str:
    return f"""
setting = {{"ParameterName": "max_standby_streaming_delay", "ApplyMethod": "immediate", "ParameterValue": "{value}"}}
rds.modify_db_parameter_group(DBParameterGroupName="hammer-3", Parameters=[setting])
hammer.report({host})
"""


@exercise(
    "17.6",
    "Let it finish",
    hints=[
        'The setting needs one more entry: `"ParameterValue"`, a string.',
        '30 seconds is `"30000"`. The call is `rds.modify_db_parameter_group(...)`, with the name of the group and a '
        "list of settings.",
        "Nearly all of it:\n"
        'setting["ParameterValue"] = "..."\n'
        'rds.modify_db_parameter_group(DBParameterGroupName="hammer-3", Parameters=[setting])',
    ],
    wrong={
        "canceled": Wrong(
            _set("1000"),
            "The report takes longer than the delay that you've set. It's in milliseconds, and 30000 is the maximum.",
            _set("3000").replace("hammer.report(VISITORS)\n", ""),
        ),
        "not-set": Wrong(
            "hammer.report(VISITORS)\n",
            "Did `rds.modify_db_parameter_group(...)` run without an error, for the group `hammer-3`, and with "
            '`"ApplyMethod": "immediate"`?',
        ),
        "waited": Wrong(
            _set("30000", "READER"),
            "The report is finished, but visitors had to wait for it. Run `hammer.report(VISITORS)` again, with the "
            "custom endpoint from 17.5 in `VISITORS`.",
        ),
    },
)
def check_report(region: RegionView, _evidence: Evidence) -> Passed:
    """The newest report is finished, and nobody waited for it."""
    report = the_report(region)
    ((setting,),) = region.sql(
        LAST, "select setting from pg_settings where name = 'max_standby_streaming_delay'"
    )
    delay, expected = int(setting), "The report finishes, although somebody adds a column."
    if delay == GIVEN:
        raise Mistake("not-set", f"On `{LAST}`, `max_standby_streaming_delay` is still {GIVEN} ms.", expected)
    if not report.finished:
        seen = f"The delay is {delay} ms. The last report was canceled: {report.ended}."
        if delay < ENOUGH:
            raise Mistake("canceled", seen, expected)
        raise Mistake(
            "too-early",
            seen,
            expected,
            "That delay is long enough. Did the report run before it took effect? Run `hammer.report(VISITORS)` again.",
        )
    nobody_waited(report)
    return Passed("The report is finished, although a column was added, and no visitor had to wait.")
