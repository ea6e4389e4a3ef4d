from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from .common import format_report_numbers, latest_ride, query_optional_table, recorded_typos, typos_during

TYPO_BIKE = 5
"""The stolen bike. The mistyped `delete` was meant for its reports, but deleted those of all bikes with a lower
number.
"""

_RESTORE = (
    '((typo,),) = bikes.ask("select max(at) from diary")\n'
    "rds.restore_db_cluster_to_point_in_time(\n"
    '    DBClusterIdentifier="bikes-before", SourceDBClusterIdentifier="bikes",\n'
    "    RestoreToTime=typo - timedelta(seconds=1),\n"
    ")\n"
    'before = lab.cluster("bikes-before")\nbefore.add()\n'
)
_COPY_ALL = (
    'for row in before.ask("select * from report"):\n'
    '    bikes.ask("insert into report values (%s, %s, %s, %s, %s)", *row)\n'
)
_RESTART_NIGHT = 'lab.cluster("bikes-before").delete()\nnight()\n'


@exercise(
    "13.6",
    "Undo",
    hints=[
        "The typo spared the reports of some bikes, and new ones have come in from all of them. So what exactly is "
        "missing?",
        "Restore to a second before the typo, as `bikes-before`, and give it an instance with `.add()`. Then copy "
        "over the rows that the typo deleted, and no others.",
        "Nearly all of it:\n"
        "rds.restore_db_cluster_to_point_in_time(\n"
        '    DBClusterIdentifier="bikes-before", SourceDBClusterIdentifier="bikes", RestoreToTime=...)\n'
        'before = lab.cluster("bikes-before")\n'
        "before.add()\n"
        'for row in before.ask("select * from report where ..."):\n'
        '    bikes.ask("insert into report values (%s, %s, %s, %s, %s)", *row)',
    ],
    wrong={
        "rewound": Wrong(
            _RESTORE + 'bikes.ask("truncate report")\n' + _COPY_ALL,
            "Reports that came in after the typo are gone, as they would be with Backtrack. Start "
            'the night over: `lab.cluster("bikes-before").delete()`, then `night()`.',
            _RESTART_NIGHT,
        ),
        "still-missing": Wrong(
            _RESTORE + _COPY_ALL,
            "Reports that the typo deleted are still missing. Does `bikes-before` have them, or is it from after the "
            "typo? And did copying end with an error? It stops at the first row that's already there.",
            _RESTART_NIGHT,
        ),
        "made-up": Wrong(
            'bikes.ask("""insert into report (number, bike)\n'
            "  select n, mod(n, 8) from ride, diary, generate_series(first, last_report) n\n"
            '  where first = (select max(first) from ride) on conflict do nothing""")\n',
            "The numbers are complete, but the times are wrong, and customers' bills depend on them. Delete these "
            "rows, and copy the original ones from the backup.",
            _RESTART_NIGHT,
        ),
        "without-sensors": Wrong(
            _RESTORE
            + 'for row in before.ask("select number, bike, at, taken_by from report where bike < 5"):\n'
            '    bikes.ask("insert into report (number, bike, at, taken_by) values (%s, %s, %s, %s)", *row)\n',
            "Did you leave out `sensors`? Then it got its default, which is new random data. Delete these rows, and "
            "copy all five columns from the backup.",
            _RESTART_NIGHT,
        ),
    },
    copied=lambda region: max(at for at, _ in recorded_typos(region)),
    prediction=Prediction(
        "abc",
        "b",
        "Backtrack rewinds the whole cluster [11.10], including everything written since.",
        tempting='**a**. That\'s what "undo" means in an editor.',
        ask="What would you lose if you rewound your own database by an hour, right now?",
        question="Someone deletes rows from `bikes` by mistake, and new reports keep coming in. Aurora MySQL "
        "has Backtrack, which could rewind the cluster in place. What would happen to the reports that have "
        "come in since the mistake?",
    ),
)
def check_deleted_rows_recovered(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the deleted reports are back unchanged, and that the reports since the typo were kept."""
    typos = recorded_typos(region)
    ride = latest_ride(region, lambda ride: bool(typos_during(typos, ride)))
    if not (ride_typos := typos_during(typos, ride)):
        raise Mistake(
            "no-night",
            "Nobody has made a typo since the bikes went out.",
            "The night from section 6.",
            "Run its cell: `night()`.",
        )
    typo_time, last_before_typo = ride_typos[-1]
    stolen_bike = TYPO_BIKE % 8
    missing = [number for number in ride.missing_numbers if number % 8 != stolen_bike]
    missing_before, missing_after = (
        [number for number in missing if number <= last_before_typo],
        [number for number in missing if number > last_before_typo],
    )
    later_reports = [report for report in ride.reports if report.number > last_before_typo]
    seen = (
        f"{len(ride.reports)} reports, {len(later_reports)} of them since the typo. Missing from before it: "
        f"{format_report_numbers(missing_before)}."
    )
    expected = "All reports, from before and after the typo."
    if missing_after or not later_reports:
        raise Mistake(
            "rewound",
            f"{seen} From after it: {format_report_numbers(missing_after) if later_reports else 'all'}.",
            expected,
        )
    if missing_before:
        raise Mistake("still-missing", seen, expected)
    recreated_numbers = [
        report.number
        for report in ride.reports
        if report.number <= last_before_typo and report.at > typo_time
    ]
    if recreated_numbers:
        raise Mistake(
            "made-up",
            f"{format_report_numbers(recreated_numbers)} of the reports from before the typo have a later time "
            "than the typo.",
            "The original reports.",
        )
    if _has_changed_sensor_data(region, last_before_typo):
        raise Mistake(
            "without-sensors",
            "The reports are back, but their sensor data differs from what it was before the typo.",
            "The original reports, with all of their columns.",
        )
    recovered_count = sum(
        report.bike < TYPO_BIKE for report in ride.reports if report.number <= last_before_typo
    )
    return Passed(
        f"{recovered_count} reports are back, with their original data. {len(later_reports)} have come in since the "
        "typo. Backtrack would have deleted these newer reports."
    )


def _has_changed_sensor_data(region: RegionView, last_before_typo: int) -> bool:
    """Return whether the recovered reports have different sensor data than before the typo.

    Return False if there is nothing to compare: the next ride removes these reports, and notebooks of earlier
    releases store no checksum in the diary.
    """
    query = """select last_report from diary
      where (to_jsonb(diary) ->> 'checksum')::bigint <>
        (select sum(hashtext(sensors)) from report where bike < 5 and number <= last_report)"""
    return any(int(number) == last_before_typo for (number,) in query_optional_table(region, query))
