"""Runs checks on their recorded solutions with one value moved to a limit of the exercise, and just beyond it."""

from collections.abc import Callable, Iterator
from typing import Any

import pytest

from aurora_lab.course.region_view import SqlError
from support.course.recordings import SOLUTION, load_case
from support.course.replay import assert_card_is_complete, replay_edited

pytestmark = pytest.mark.extended

Change = Callable[[str, Any], tuple[dict[str, Any], dict[str, Any]]]
"""Takes an exercise and a value, and returns the edits of responses and of variables that put the value in place."""


def variable(name: str, **others: Any) -> Change:
    return lambda _exercise, value: ({}, {name: value, **others})


def variables(*names: str) -> Change:
    return lambda _exercise, values: ({}, dict(zip(names, values, strict=True)))


def entry(name: str, key: str) -> Change:
    """Of a variable that is a dictionary."""
    return lambda exercise, value: ({}, {name: {**load_case(exercise, SOLUTION).evidence[name], key: value}})


def split_entry(name: str, key: str) -> Change:
    """Turn the solution's string into a list. The value is the separator."""

    def change(exercise: str, separator: str) -> tuple[dict[str, Any], dict[str, Any]]:
        text = load_case(exercise, SOLUTION).evidence[name][key]
        return entry(name, key)(exercise, text.split(separator))

    return change


def scaled(name: str) -> Change:
    """Multiply a variable that is a number, or a list of numbers."""

    def change(exercise: str, factor: float) -> tuple[dict[str, Any], dict[str, Any]]:
        value = load_case(exercise, SOLUTION).evidence[name]
        return {}, {name: [item * factor for item in value] if isinstance(value, list) else value * factor}

    return change


def plan_with(old: str, name: str = "plan") -> Change:
    def change(exercise: str, new: str) -> tuple[dict[str, Any], dict[str, Any]]:
        plan = load_case(exercise, SOLUTION).evidence[name]
        assert old in plan
        return {}, {name: plan.replace(old, new)}

    return change


def edit(call: str, function: Callable[[Any, Any], Any], **evidence: Any) -> Change:
    """`function` takes the recorded response and the value."""
    return lambda _exercise, value: ({call: lambda recorded: function(recorded, value)}, evidence)


def response(call: str) -> Change:
    return edit(call, lambda _, value: value)


def cell(query: str, column: int = 0) -> Change:
    """Of the query's first row."""
    return edit(query, lambda rows, value: [(*rows[0][:column], value, *rows[0][column + 1 :]), *rows[1:]])


def first_rows(query: str) -> Change:
    return edit(query, lambda rows, count: rows[:count])


def field(call: str, name: str) -> Change:
    return edit(call, lambda document, value: {**document, name: value})


def field_of_all(call: str, name: str) -> Change:
    def change(documents: Any, value: Any) -> Any:
        if isinstance(documents, dict):
            return {key: {**item, name: value} for key, item in documents.items()}
        return [{**item, name: value} for item in documents]

    return edit(call, change)


def capacity(name: str) -> Change:
    scaling = "ServerlessV2ScalingConfiguration"
    return edit("cluster(", lambda cluster, acus: {**cluster, scaling: {**cluster[scaling], name: acus}})


def without(call: str) -> Change:
    """Leave out the items whose names contain the value."""
    return edit(call, lambda items, text: {name: item for name, item in items.items() if text not in name})


def tracking(name: str) -> Change:
    key = "TargetTrackingScalingPolicyConfiguration"
    return edit(
        "scaling_policies(",
        lambda policies, value: {
            n: {**item, key: {**item[key], name: value}} for n, item in policies.items()
        },
    )


def cases(exercise: str, change: Change, **values_by_verdict: list[Any]) -> Iterator[Any]:
    """The keywords are `passes`, or the names of mistakes with underscores."""
    for name, values in values_by_verdict.items():
        verdict = "" if name == "passes" else name.replace("_", "-")
        for value in values:
            yield pytest.param(exercise, change, value, verdict, id=f"{exercise}-{name}-{value!r:.40}")


def flat_capacity(histories: list[Any], acus: float) -> list[Any]:
    return [{**item, "points": [{**item["points"][0], "acus": acus}]} for item in histories]


def report_after(rows: list[Any], seconds: float) -> list[Any]:
    *earlier, (number, bike, _, writer) = sorted(rows)
    return [*earlier, (number, bike, earlier[-1][2] + seconds, writer)]


def logins_apart(rows: list[Any], seconds: float) -> list[Any]:
    second, first = rows
    return [(*second[:2], first[2] + seconds), first]


def pages(*seconds: float, writer: int = 0) -> list[tuple[bool, str, float]]:
    """The first `writer` pages of 17.2 come from the writer."""
    return [(True, "hammer-1" if index < writer else "hammer-2", time) for index, time in enumerate(seconds)]


NO_TABLE, DENIED = SqlError("42P01", "no table"), SqlError("42501", "denied")
QUICK = 5 * [0.05]
CASES = [
    # The forms in which any check accepts a number.
    *cases(
        "12.4",
        variable("nightly"),
        passes=[
            "1533",
            "$1,533.00",
            "1533 dollars",
            "USD 1533",
            [1533],
            [[1533]],
            {"a": 1533},
            "[1533]",
            "(1533,)",
        ],
        not_a_number=["15,33", "0,153", "1533 euros", "...", "an error", [1533, 1], float("nan"), 10**400],
    ),
    *cases(
        "07.3", variable("auto_scaled_names"), not_names=[[["a", "b"], ["c", "d"]]], other_names=[["rail-2"]]
    ),
    *cases(
        "14.1", variable("where"), passes=[["florist-1"], '"florist-1"'], not_text=[["a", "b"]], no_name=["a"]
    ),
    *cases(
        "09.9",
        variable("savings"),
        passes=["{'A': 11497.5, 'B': 1168, 'C': 963.6, 'D': 100}"],
        not_a_dictionary=[{"A": 11497.5, "B": 1168, "C": 963.6}, 5],
    ),
    # Lesson 04. The PGCL is the fourth highest SCL, which is 18,256,312 in the recording.
    *cases("04.4", variable("mine"), passes=[18_256_296, 18_256_328], other_moment=[18_256_295, 18_256_329]),
    *cases("04.4", variable("others"), other_rule=[[90, 30, 10], [0, 0, 0]]),
    *cases("04.5", variable("vcls"), other_vcl=[[104, 9, 2]]),
    *cases("04.5", variable("vdls"), other_vdl=[[1000, 30, 4]]),
    *cases("04.6", variable("kept"), not_candidates=[5, [[6, 4]]], other_candidates=[[], [[6, 4, 3]]]),
    *cases("04.7", variable("segment"), other_size=[100, 1000], no_size=[11], the_smallest=[1]),
    *cases("04.7", variable("seconds"), passes=["1 s", 2.5], other_time=[0.5, 3.5]),
    *cases(
        "04.8", variable("faster"), passes=[34.5, 35.8], other_ratio=[0, 34.3, 35.9], upside_down=[1 / 35]
    ),
    *cases("04.8", variable("most"), one_too_many=[47], other_most=[0, 45, 48]),
    *cases("04.9", variable("dollars"), other_price=[9.99, 10.01, 60.01], three_times=[30], six_times=[60]),
    *cases("04.9", variable("after"), passes=[43.2, 73.1], too_early=[43.0], more_than_that=[73.2]),
    *cases("04.9", response("from history"), not_loaded=[[(None,)], NO_TABLE], database_refused=[DENIED]),
    # Lesson 06. The recorded peak is 11.5 of 16 ACUs.
    *cases("06.1", capacity("MinCapacity"), may_pause=[0], not_the_smallest=[1]),
    *cases("06.1", capacity("MaxCapacity"), other_maximum=[15.5, 16.5], gib_for_acus=[32]),
    *cases("06.1", field("cluster(", "ServerlessV2ScalingConfiguration"), no_range=[None]),
    *cases("06.2", variable("peak"), other_rush=[11.4, 11.6], not_the_highest=[0.5], passes=["11.5 ACUs"]),
    *cases("06.2", variable("share"), passes=[71, "72 %"], other_share=[70.8, 72.9, 99], not_percent=[0.72]),
    *cases("06.2", edit("capacity(", flat_capacity), not_grown=[0.5], other_rush=[1]),
    *cases("06.2", response("capacity("), not_grown=[[]]),
    *cases("06.2", response("instance("), no_instance=[None]),
    *cases("06.3", capacity("MaxCapacity"), maximum_too_small=[31.5], maximum_too_large=[32.5]),
    *cases("06.3", capacity("MinCapacity"), capped=[0.5], passes=[1], minimum_too_large=[1.5]),
    *cases("06.3", cell("max_connections"), passes=[4500], not_rebooted=[4499]),
    *cases("06.4", field('instance("ferry-3")', "PromotionTier"), passes=[2, 15], both_follow=[1]),
    *cases("06.4", field('instance("ferry-2")', "PromotionTier"), passes=[0, 1], nobody_follows=[2]),
    *cases("06.4", entry("peaks", "ferry-2"), other_peaks=[11.4, 32]),
    *cases("06.4", variable("tier"), passes=[2, 14], no_such_tier=[-1, 2.5], no_answer=[None]),
    *cases("06.5", capacity("MinCapacity"), never_pauses=[0.5]),
    *cases("06.5", response("connections("), woken_by_a_change=[[]]),
    *cases("06.6", capacity("SecondsUntilAutoPause"), minimum_above_0=[None], other_wait=[301]),
    *cases(
        "06.6",
        variable("culprit"),
        passes=["the Kiosk"],
        no_program=["kiosk, report"],
        other_program=["report"],
    ),
    *cases("06.7", variable("timeout"), less_than_a_resume=[5, 10], not_on_monday=[20], no_setting=[30, 61]),
    *cases("06.7", variable("moment"), no_moment=["noon"]),
    # 16 GiB of cache need 12 ACUs, the peak of 20 needs 26, and $5,400 pay for 30.8 in each of two instances.
    *cases("06.9", capacity("MinCapacity"), cache_too_small=[11.5], passes=[12], minimum_too_large=[12.5]),
    *cases("06.9", capacity("MaxCapacity"), no_headroom=[25.5], passes=[26, 30.5], over_budget=[31]),
    *cases("06.10", variable("provisioned"), passes=[1475, 1560], other_provisioned=[1465, 1565]),
    # Lesson 07.
    *cases("07.1", field("scalable_target(", "MaxCapacity"), other_range=[5, 7]),
    *cases("07.1", response("scaling_policies("), no_policy=[{}]),
    *cases("07.1", tracking("TargetValue"), no_headroom=[2.1], too_much_headroom=[1.9]),
    *cases("07.1", edit("connections(", lambda items, count: items[:1] * count), passes=[8], no_load=[7]),
    *cases(
        "07.1", edit("instances(", lambda found, name: {**found, name: found["rail-1"]}), a_reader=["rail-2"]
    ),
    *cases("07.1", without("instances("), no_instance=["rail-1"]),
    *cases("07.2", without("instances("), not_by_hand=["rail-3"], not_yet=["autoscaling"]),
    *cases("07.2", cell('sql("rail-1"'), passes=[1], still_at_the_writer=[2]),
    *cases("07.3", without("instances("), none_made=["autoscaling"]),
    *cases("07.3", variable("reader_settings"), no_portrait=[{"class": "db.t4g.large"}]),
    *cases("07.3", entry("reader_settings", "tier"), passes=["15"], other_portrait=[14]),
    *cases(
        "07.4",
        variable("high"),
        minutes_first=[[3, 2]],
        in_seconds=[[2, 180]],
        other_pair=[[2.01, 3], [2, 4]],
    ),
    *cases("07.4", variable("low_of_70"), passes=["63 %"], other_share=[62.9, 63.1], not_in_percent=[0.63]),
    *cases("07.5", without("instances("), none_made=["autoscaling"]),
    *cases("07.5", cell('sql("rail-1"'), at_the_writer=[1]),
    *cases("07.5", cell('sql("rail-2"'), fewer=[0], passes=[1]),
    *cases("07.5", response('sql("rail-2"'), no_answer_from_it=[DENIED]),
    *cases("07.5", entry("renewal", "appended"), other_pool=[False]),
    *cases("07.5", entry("renewal", "closed"), all_at_once=[[0, 1]], not_oldest=[[1]], not_closed=[[]]),
    *cases("07.5", variable("max_lifetime"), passes=[120, 300], short_lifetime=[119], long_lifetime=[301]),
    *cases("07.6", tracking("ScaleOutCooldown"), load_without_cooldown=[35_999, None]),
    *cases("07.6", response("dns_ttl("), too_far_apart=[1e-9]),
    *cases("07.7", without("instances("), yours_are_gone=["rail-3"]),
    *cases("07.7", field("scalable_target(", "MinCapacity"), passes=[1, 2], still_held=[3]),
    *cases("07.8", field("scalable_target(", "MaxCapacity"), other_range=[2, 4]),
    *cases("07.8", tracking("TargetValue"), a_fraction=[0.99], other_target=[1, 59, 61]),
    # Lesson 08.
    *cases("08.1", response("events("), no_failover=[[]]),
    *cases(
        "08.3",
        variable("story"),
        not_all=[[["RDS-EVENT-0072", "toll-3"]], [[72, "toll-3"]]],
        other_story=[[["0072", "toll-1"]]],
        not_pairs=["0072", [["0072"]]],
        of_multi_az=[[[number, "toll-1"]] for number in ("0013", "0049", "0050", "0051", "0065")],
        restarts=[[[number, "toll-1"]] for number in ("0004", "0006", "0385")],
    ),
    *cases("08.4", entry("settings", "dns_cache_seconds"), passes=[1, None], still_remembers=[1.5]),
    *cases("08.4", entry("settings", "connect_timeout"), passes=[1, "5"], no_time_limit=[0, 6, None]),
    *cases(
        "08.4",
        entry("settings", "tcp_user_timeout"),
        passes=[1000, 10_000],
        not_milliseconds=[1, 999],
        no_user_timeout=[0, 10_001],
    ),
    *cases("08.4", entry("settings", "keepalives_idle"), passes=[10], no_keepalives=[0, 11]),
    *cases("08.4", entry("settings", "keepalives_interval"), passes=[10], no_keepalives=[0, 11]),
    *cases("08.4", entry("settings", "keepalives"), passes=[1], keepalives_off=[0]),
    *cases(
        "08.4",
        entry("settings", "target_session_attrs"),
        passes=["primary"],
        any_session=["any", "read-only", "standby", "prefer-standby"],
        misspelled_value=["readwrite"],
    ),
    *cases("08.4", split_entry("settings", "host"), a_list=[","]),
    *cases("08.5", first_rows("from passage"), no_cars=[0], stopped=[58], car_lost=[59]),
    *cases(
        "08.5",
        edit("from passage", lambda rows, by: [(*row[:2], by) for row in rows]),
        no_failover=["toll-1"],
    ),
    *cases(
        "08.6",
        variable("stored"),
        passes=[
            [[601, "at the gate"], [602, "later"], [604, "at the gate"]],
            [[601, True], [603, 0], [604, 1]],
        ],
        other_answer=[[601], [601, 602, 604], [[601, "at the gate"], [604, "later"]]],
    ),
    *cases("08.7", response("events("), not_broken=[[]]),
    *cases("08.8", response("events("), no_outage=[[]]),
    # Lesson 09.
    *cases(
        "09.1", variable("minutes"), passes=[10.1, "10 minutes"], its_life=[0.5, 9.7], other_minutes=[0, 10.3]
    ),
    *cases("09.2", first_rows("'single'"), no_scans=[299]),
    *cases("09.2", variable("single"), not_the_writes=[269], other_amount=[270]),
    *cases("09.2", variable("batch"), not_the_writes=[3, 270], other_amount=[4, 269]),
    *cases(
        "09.3",
        variable("before"),
        measured_too_late=[99],
        other_amount=[100, 3055],
        more_than_there_is=[3056],
    ),
    *cases("09.3", variable("after", before=2004), other_amount=[200], not_after=[201]),
    *cases(
        "09.3",
        variable("saved", before=2004, after=0),
        passes=[10_330, 10_740],
        other_amount=[10_310, 10_750],
    ),
    *cases(
        "09.4",
        variable("with_index"),
        passes=[[180, 20]],
        dropped_first=[[179, 20]],
        not_the_arrivals=[[180, 19]],
    ),
    *cases(
        "09.4",
        variable("without_index", with_index=[526, 692]),
        passes=[[175, 46]],
        measured_too_early=[[176, 46]],
    ),
    *cases(
        "09.4",
        edit("pg_indexes", lambda rows, name: [r for r in rows if r[0] != name]),
        no_key=["parcel_pkey"],
    ),
    *cases("09.5", cell("filter (where delivered)", 0), nothing_deleted=[1]),
    *cases("09.5", cell("filter (where delivered)", 1), lost_parcels=[4999], copied_twice=[5001]),
    *cases("09.5", cell("filter (where delivered)", 2), passes=[8_000_000]),
    *cases("09.5", cell("count(distinct id)"), changed_parcels=[4999]),
    *cases("09.5", cell("order by 2 desc", 1), passes=[8_000_000], old_table_kept=[8_000_001]),
    *cases("09.6", entry("used", "db.r6g.xlarge"), other_quantity=[0, 0.18]),
    *cases("09.7", variable("shares"), passes=[[0.24, 0.52, 0.25]], other_share=[[0.24, 0.52, 0.3125]]),
    *cases(
        "09.8", variable("totals"), other_totals=[[189.8, 489.6, 515.98, 970], [180, 489.6, 515.98, 942.5]]
    ),
    *cases("09.10", variable("plan"), no_plan=[5, "", "[cluster"]),
    *cases("09.10", plan_with("backup_retention_days = 7"), left_out=["backup_retention_days = 6"]),
    *cases("09.10", plan_with("count = 2"), one_instance=["count = 1"], dearer=["count = 3"]),
    *cases("09.10", variable("storage_saving"), passes=[242, 256], other_difference=[240, 257]),
    *cases("09.11", cell("from visit"), passes=[200], same_parcels=[199]),
    *cases("09.11", variable("reads"), other_ios=[2.4, 11.1], other_amount=[2.5, 11]),
    *cases("09.11", variable("writes"), other_ios=[0.8, 2.1], other_amount=[2], passes=[0.9]),
    *cases("09.11", variables("reads", "writes"), not_divided=[(111, 21)], other_ios=[(110, 21), (111, 20)]),
    *cases("09.13", variable("portal"), no_plan=[5, ""]),
    # Lesson 10. Four seats were sold twice.
    *cases("10.1", field("global_cluster(", "GlobalClusterMembers"), no_source=[[]]),
    *cases("10.3", response("group by fan"), no_offices=[[]], one_closed=[[("bend", 1)], [("cork", 1)]]),
    *cases("10.3", cell("and at between"), passes=[1], closed_abroad=[0]),
    *cases("10.4", field("global_cluster(", "Status"), on_the_way=["failing-over"]),
    *cases("10.5", variable("receipts"), nothing_was_lost=[{"1": "Jack"}], not_receipts=[{"one": "Jack"}]),
    *cases("10.6", first_rows("from sorry"), nobody_told=[0, 1, 3], passes=[4]),
    *cases("10.7", variable("headless"), passes=[129, 131], other_headless=[128.9, 131.1]),
    *cases("10.7", variable("full"), passes=[318.9, 320.7], other_price=[318.7, 320.9], one_hour=[130.26]),
    # Lesson 11. A sale costs 0.05875 DPUs.
    *cases(
        "11.1", response("count(distinct number)"), other_seats=[[(49, 1, 50)], [(50, 0, 49)], [(50, 1, 51)]]
    ),
    *cases("11.1", response("dsql_clusters("), no_shop=[{}]),
    *cases("11.1", response("count(distinct number)"), database_refused=[DENIED]),
    *cases("11.2", response("dsql_transactions("), forgotten=[[]]),
    *cases("11.3", first_rows("where buyer is not null"), other_books=[23]),
    *cases("11.3", first_rows("customer, seat from payment"), empty_handed=[23]),
    *cases(
        "11.3",
        edit("from trial", lambda rows, lost: [r for r in rows if r[0] != lost]),
        not_each_time=["trial 1", "trial 20"],
    ),
    *cases("11.4", response("sum(total)"), many_rows=[[(24, 2, 24)]], skipped_sales=[[(23, 1, 23)]]),
    *cases("11.4", cell("coalesce(shown, 0)", 1), constant=[19, 24]),
    *cases("11.5", response("from guard"), no_guards=[[]]),
    *cases(
        "11.6",
        response("from customer"),
        some_missing=[[(9999, 9999, 9999)]],
        gaps=[[(9999, 9999, 10_000)]],
        other_people=[[(10_000, 9999, 10_000)], [(10_001, 10_000, 10_001)]],
    ),
    *cases("11.7", variable("dpus"), passes=[0.058, 0.0616], other_dpus=[0.0618, 0.05], milliseconds=[5.05]),
    *cases("11.7", variable("sales"), passes=[385e6, 423e6], other_sales=[383e6, 425e6]),
    # Lesson 12. A snapshot costs $4.20, and one more or less is accepted.
    *cases("12.1", first_rows('from loans"'), too_early=[59]),
    *cases("12.1", response("to_regclass"), too_early=[[(False,)], NO_TABLE]),
    *cases("12.2", first_rows("number, extract"), new_ones_lost=[0]),
    *cases("12.4", variable("nightly"), passes=[364 * 4.2, 366 * 4.2], other_price=[363 * 4.2, 367 * 4.2]),
    *cases("12.4", variable("monthly"), passes=[11 * 4.2, 13 * 4.2], other_price=[10 * 4.2, 14 * 4.2]),
    *cases("12.4", variable("monthly"), one_snapshot=[4.2], a_year=[12 * 12 * 4.2]),
    *cases("12.5", response('sql("library-try-1"'), other_books=[[(1999, 1999)], [(2000, 2001)]]),
    *cases("12.5", variable("changed"), not_measured_apart=[0.5], constant=[10.2, 25]),
    *cases("12.5", cell("pg_table_size"), too_much=[8.0], passes=[9.0]),
    *cases("12.6", first_rows("from loans"), fewer_loans=[79], passes=[80]),
    *cases(
        "12.6", variable("key"), other_key=["arn:aws:kms:us-west-2:123456789012:key/other"], passes=[None]
    ),
    *cases("12.6", response("to_regclass"), not_restored=[[(False,)]]),
    *cases("12.8", field_of_all("branches(", "TtlSeconds"), other_life=[3, 259_199, 259_201], a_day=[86_400]),
    *cases("12.9", response("count(distinct title)"), twice=[[(16, 15)]], missing_titles=[[(14, 14)]]),
    *cases("12.9", cell("count(distinct book)"), other_data=[79], passes=[81]),
    # Lesson 13.
    *cases(
        "13.2", entry("cheapest", "payroll"), no_setup=["dsql"], too_expensive=["provisioned", "serverless"]
    ),
    *cases("13.3", variable("plan"), no_plan=[""]),
    *cases("13.3", plan_with("storage_gb = 1000"), left_out=["storage_gb = 998"]),
    *cases("13.3", plan_with("page_reads = 100_000_000"), left_out=["page_reads = 99_000_000"]),
    *cases("13.3", plan_with("log_writes = 105_000_000"), left_out=["log_writes = 104_000_000"]),
    *cases("13.3", plan_with("days = 7"), one_day=["days = 6"], passes=["days = 8"]),
    *cases(
        "13.3",
        plan_with("[7, 4], [9, 1]"),
        too_small=["[7, 3.5], [9, 1]", "[8, 4], [9, 1]", "[7, 4], [8, 1]"],
    ),
    *cases("13.3", plan_with("[16, 4], [19, 1]"), too_small=["[16, 4], [18, 1]"], too_many_acus=["[16, 4]"]),
    *cases("13.4", capacity("MaxCapacity"), small=[3.5], passes=[4]),
    *cases("13.4", capacity("MinCapacity"), high_minimum=[1.5], passes=[0.5, 1]),
    *cases("13.4", field("cluster(", "BackupRetentionPeriod"), default_retention=[6], passes=[7, 35]),
    *cases("13.4", field_of_all("instances(", "DBInstanceStatus"), not_available=["creating"]),
    *cases("13.5", edit("taken_by from report", report_after), passes=[59.9], too_long=[60.1]),
    *cases("13.5", response("from ride"), no_ride=[[]]),
    *cases("13.5", response("taken_by from past"), passes=[NO_TABLE]),
    *cases("13.6", response("from diary order by at"), no_night=[[]]),
    *cases("13.7", scaled("each"), passes=[0.96, 1.04], other_writes=[0.93, 1.07]),
    *cases("13.7", scaled("month"), passes=[0.9985, 1.0015], other_price=[0.997, 1.003]),
    # Lesson 14.
    *cases("14.1", scaled("stuck"), none_counted=[0], other_number=[0.7, 1.4]),
    *cases("14.2", cell("moved_to", 3), some_lost=[1, 41], all_lost=[0]),
    *cases("14.2", response("moved_to"), no_rush=[[]]),
    *cases("14.4", cell("from visits", 0), no_visit=[0], skipped_clients=[19]),
    *cases("14.4", cell("from visits", 1), passes=[10], not_shared=[11]),
    *cases("14.5", entry("alive", "through"), dropped=[4]),
    *cases("14.5", response("select direct, proxied"), too_few=[[], [(0, 5), (4, 0)], [(0, 4), (5, 0)]]),
    *cases("14.5", cell("to_regclass"), too_few=[True]),
    *cases("14.6", edit("from logins", logins_apart), passes=[9.001], too_soon=[8.999]),
    *cases(
        "14.7",
        edit("cluster(", lambda item, name: {k: item[k] for k in item.keys() - {name}}),
        not_managed=["MasterUserSecret"],
    ),
    # Lesson 15. The weekend is from Saturday 18:00 to Monday 06:00, eight hours behind UTC.
    *cases(
        "15.2",
        cell("from nightly", 1),
        passes=["public.count_parcels()"],
        jobs_lost=["count_parcel", "16384"],
    ),
    *cases("15.3", field("cluster(", "EngineVersion"), not_upgraded=["17.10"]),
    *cases(
        "15.4",
        field_of_all("blue_green_deployments(", "Status"),
        not_ready=["PROVISIONING", "DELETING", "SWITCHOVER_IN_PROGRESS"],
        passes=["SWITCHOVER_FAILED"],
    ),
    *cases("15.4", field('cluster("depot-green', "EngineVersion"), same_version=["17.10"]),
    *cases("15.4", response('cluster("depot-old1")'), passes=[{"Status": "available"}]),
    *cases(
        "15.6",
        field("cluster(", "PreferredMaintenanceWindow"),
        passes=["sun:02:00-sun:02:30", "sun:23:45-mon:00:15", "mon:13:30-mon:14:00"],
        working_day=["sun:01:59-sun:02:29", "mon:13:31-mon:14:01", "wed:10:00-wed:10:30"],
    ),
    *cases(
        "15.6",
        edit("cluster(", lambda item, new: {**item, **new}),
        right_now=[{"Status": "upgrading", "PreferredMaintenanceWindow": "wed:10:00-wed:10:30"}],
    ),
    # Lesson 16.
    *cases("16.1", cell("ended_by from incidents"), other_incident=[2]),
    *cases("16.1", cell('"till"'), closed=[0], passes=[1]),
    *cases(
        "16.1",
        variable("cause_1"),
        passes=["the voucher, cpu"],
        not_named=["CPU", ["CPU", "?"], ["a", "b", "c"]],
    ),
    *cases("16.3", cell("wait_event_type = 'Lock'"), passes=[2], still_in_line=[3]),
    *cases(
        "16.4",
        response("count(distinct number)"),
        passes=[[(200, 200, 10, 200)]],
        still_single=[[(200, 200, 11, 200)]],
        lost=[[(200, 200, 2, 201)]],
        twice=[[(200, 199, 2, 199)]],
    ),
    *cases("16.5", cell("from queues"), passes=[2.5], queued_again=[2.6]),
    *cases("16.5", cell('"migration"'), still_queuing=[1]),
    *cases(
        "16.8", field("alarm(", "Threshold"), passes=[9e6, 10 * 2**20, 11e6], other_threshold=[8.9e6, 11.1e6]
    ),
    *cases("16.8", field("alarm(", "StateValue"), not_fired=["OK", "INSUFFICIENT_DATA"]),
    *cases("16.8", field("alarm(", "ActionsEnabled"), no_action=[False]),
    *cases(
        "16.8",
        field("alarm(", "Dimensions"),
        one_instance=[[{"Name": "DBInstanceIdentifier", "Value": "pizza-1"}]],
    ),
    *cases("16.8", field_of_all("event_subscriptions(", "Enabled"), no_subscription=[False]),
    *cases(
        "16.8",
        variable("pages"),
        not_paged=[["DB instance restarted."], ["Completed failover to DB instance: pizza-1."]],
    ),
    *cases("16.9", cell("datfrozenxid", 1), passes=[99_999], not_frozen=[100_000]),
    # Lesson 17. The last five bidders of 17.2 meet a reader that lags.
    *cases(
        "17.2",
        response("from pages"),
        passes=[pages(*QUICK, *5 * [1.5]), pages(*QUICK, *5 * [0.04]), pages(*10 * [0.18], writer=5)],
        too_slow=[pages(*QUICK, 1.51, *4 * [1.0])],
        no_wait=[pages(*QUICK, *5 * [0.039])],
        everybody_waits=[pages(*10 * [0.19])],
        all_from_the_writer=[pages(*10 * [0.18], writer=6)],
        never_there=[pages(*10 * [0.19], writer=6)],
        no_evening=[[]],
    ),
    *cases("17.3", first_rows("from rounds"), no_bids=[9]),
    *cases(
        "17.3",
        edit("from bids", lambda rows, index: rows[:index] + rows[index + 1 :]),
        refused=[0],
        constant=[1],
    ),
    *cases("17.4", cell("n_dead_tup"), passes=[2500], not_yet=[2501]),
    *cases("17.5", response("select ended, host"), no_report=[[]]),
    # Lesson 18.
    *cases("18.1", field("cluster(", "BacktrackWindow"), short_window=[86_399], passes=[86_400, 259_200]),
    *cases("18.1", response("can_log_in"), other_password=[False]),
    *cases("18.2", field("cluster(", "Engine"), other_engine=["aurora-postgresql"]),
    *cases("18.2", first_rows("from school.students"), no_rows=[3]),
    *cases("18.2", first_rows("from school.grades"), no_rows=[7]),
    *cases("18.2", response("from school.averages"), database_refused=[DENIED]),
    *cases("18.3", cell("@@global.sql_mode"), passes=["STRICT_ALL_TABLES", "traditional"]),
    *cases("18.5", response("school.outcomes"), no_exam=[[]]),
    *cases("18.6", first_rows("from school.grades"), changed_since=[8]),
    *cases("18.7", cell("binlog retention"), too_short=[None, "71"], passes=["72", "168"]),
    # Lesson 20.
    *cases("20.1", response("instance("), no_shop=[None]),
    *cases("20.1", field("subnet_group(", "VpcId"), other_subnets=["vpc-other"]),
    *cases("20.3", cell("count(*) from orders"), passes=[400_000], no_rows=[399_999]),
    *cases("20.3", cell("pg_indexes"), passes=[1], no_indexes=[0]),
    *cases("20.4", response("rolcanlogin"), no_role=[[]]),
    *cases("20.5", cell("count(*) from gift_cards"), cards_lost=[99]),
    *cases("20.5", field_of_all("instances(", "DBInstanceStatus"), not_available=["creating"]),
    *cases(
        "20.7", entry("missing", "trial"), other_count=[1, 10_000], negative=[-1], not_counted=[[400_001]]
    ),
    # Lesson 21. The program had confirmed at most 598 orders.
    *cases("21.2", variable("resource_id"), shop_not_open=[None], replaced=["cluster-OTHER"]),
    *cases("21.2", variable("zones_plan"), no_plan=[None]),
    *cases(
        "21.2",
        response("from orders"),
        passes=[[(599, 599)]],
        orders_lost=[[(598, 599)], [(1, 1)], NO_TABLE],
        database_refused=[DENIED],
    ),
    *cases("21.5", field("cluster(", "EngineVersion"), not_upgraded=["17.10"]),
    # Miscalculations that a check recognizes, and that are no known wrong answer.
    *cases("08.3", variable("story"), no_story=[[]], restarts=[[[code, "a"]] for code in (4, 6, 385)]),
    *cases(
        "08.3",
        variable("story"),
        of_multi_az=[[[f"RDS-EVENT-00{code}", "a"]] for code in (13, 49, 50, 51, 65)],
    ),
    *cases("09.1", variable("minutes"), in_hours=[1 / 6], its_life=[0.5, 9], other_minutes=[0, 11]),
    *cases("09.2", entry("month", "batch"), one_second=[1e-6], each_parcel=[788.4], a_million_each=[2628000]),
    *cases("09.3", variable("saved", before=2004, after=0), once_a_second=[1053.3]),
    *cases("09.3", variable("before", after=None), stopped_halfway=[99]),
    *cases("09.6", entry("costs", "compute"), one_class=[3.6278], one_price=[3.6711], counted_twice=[7.342]),
    *cases("09.6", entry("costs", "storage"), six_copies=[3.116e-4], a_month_each=[0.037917], passes=[0]),
    *cases("09.6", entry("costs", "I/O"), a_million_each=[11536], reads_only=[0.006487], passes=[0]),
    *cases("09.7", scaled("break_even_points"), in_millions=[1e-6], in_dollars=[2e-7], other_crossing=[1.03]),
    *cases("09.11", scaled("ios"), peak_rate=[2.5], unweighted_rate=[1.375], reads_only=[0.84]),
    *cases("09.12", entry("standard", "compute"), one_instance=[189.8]),
    *cases("09.12", entry("standard", "backup"), no_snapshots=[25.2], all_snapshots=[1537.2]),
    *cases(
        "09.12",
        entry("standard", "backup"),
        incremental_snapshots=[75.6],
        no_changes=[1008],
        free_copy=[1050],
    ),
    *cases("09.12", entry("optimized", "storage"), standard_price=[80]),
    *cases("09.12", entry("optimized", "compute"), standard_price=[379.6]),
    *cases("10.5", variable("lost"), not_all=[{"1": "nobody"}], not_receipts=[{"a": "b"}]),
    *cases("10.7", variables("full", "headless"), a_year=[(3837.6, 1560)], swapped=[(130, 319.8)]),
    *cases(
        "10.7",
        variables("full", "headless"),
        one_hour=[(130.26, 130)],
        only_the_instance=[(189.8, 0), (319.8, 0)],
    ),
    # States of the region that no answer leaves behind.
    *cases("07.5", response('sql("rail-2"'), fewer=[[(0,)]], no_answer_from_it=[DENIED]),
    *cases(
        "08.8",
        edit("from payment", lambda rows, name: [(at, name) for at, _ in rows]),
        writer_elsewhere=["toll-4"],
    ),
    *cases("10.1", field_of_all("instances(", "DBInstanceStatus"), not_available=["creating"]),
    *cases("10.6", first_rows("from sorry"), nobody_told=[3]),
    *cases(
        "12.2",
        edit('"select number, extract', lambda rows, n: [r for r in rows if r[0] > n]),
        too_few=[1, 59],
    ),
    *cases("12.3", response('cluster("library-friday")'), still_there=[{"Status": "available"}]),
    *cases("12.9", field_of_all("branches(", "Status"), deleting=["deleting"], not_available=["creating"]),
    *cases("13.4", field("cluster(", "DatabaseName"), other_setting=["other"]),
    *cases("13.4", field("cluster(", "MasterUsername"), other_setting=["other"]),
    *cases("17.2", response("from pages"), no_rows=[[(False, None, 0.1)]], no_evening=[[]]),
    *cases("17.3", response("'catalog'"), no_catalog=[[], [("other",)]]),
]


@pytest.mark.parametrize(("exercise", "change", "value", "expected"), CASES)
def test_verdict(exercise: str, change: Change, value: Any, expected: str) -> None:
    edits, evidence = change(exercise, value)
    verdict = replay_edited(exercise, edits, **evidence)
    assert verdict.name == expected, verdict
    assert_card_is_complete(verdict)
