from datetime import datetime

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import read_dict, read_number_dict, require_available, require_cluster
from .common import (
    ABSOLUTE_TOLERANCE,
    CLUSTER,
    FOLLOWING_READER,
    INDEPENDENT_READER,
    WRITER,
    capacity_points,
    latest_rush,
    peak_acus,
    reject_curve_point,
    require_instance,
)

FLEET = (WRITER, FOLLOWING_READER, INDEPENDENT_READER)

_ADD_TIER_15_READER = 'add("ferry-3", tier=15)\n'
_GUESS_PEAKS = 'peaks = {"ferry-1": 6, "ferry-2": 6, "ferry-3": 0.5}\n'


@exercise(
    "06.4",
    "Who follows whom?",
    leaves="""
for name, tier in (("ferry-2", 1), ("ferry-3", 15)):
    add(name, tier)
""",
    hints=[
        "`add` can also change the tier of an existing instance. Run `calm` after the rush: CloudWatch is a minute "
        "behind.",
        "`rush()` queries the writer. `peaks` is a dictionary with three entries: `{name: ... for name in FLEET}`, "
        "each like `peak` in 06.2.",
        "Nearly all of it:\n"
        'add("ferry-3", tier=...)\n'
        "began = rush()\n"
        "calm(*FLEET)\n"
        "peaks = {name: max(acus for _, acus in curve(name, ...)) for name in FLEET}",
    ],
    wrong={
        "both-follow": Wrong(
            'add("ferry-3")\n' + _GUESS_PEAKS,
            "In tier 0 or 1, the default, both readers follow the writer, and the bill is three times as high. "
            '`add("ferry-3", tier=15)` changes that.',
        ),
        "no-new-rush": Wrong(
            _ADD_TIER_15_READER + _GUESS_PEAKS,
            (
                "The readers can only follow a rush that starts after they've been added. Send in the passengers: "
                "`began = rush()`."
            ),
        ),
        "nobody-follows": Wrong(
            'add("ferry-2", tier=15)\nadd("ferry-3", tier=15)\n' + _GUESS_PEAKS,
            "Now no reader follows the writer. That's cheap, but after a failover, the new writer starts small. Keep "
            "`ferry-2` at the default tier, 1.",
            'add("ferry-2", tier=1)',
        ),
        "asked-the-readers": Wrong(
            _ADD_TIER_15_READER + "began = rush(READER, seconds=1)\n" + _GUESS_PEAKS,
            "These passengers went to a reader, so it grew because of its own load. Send them only to the writer: "
            "`rush()`.",
            "calm(*FLEET)",
        ),
        "rush-before-the-change": Wrong(
            'add("ferry-3", tier=1)\nbegan = rush(seconds=1)\n' + _ADD_TIER_15_READER + _GUESS_PEAKS,
            "The tiers are right now, but the curves still show what the old ones did. Run `calm(*FLEET)`, then send "
            "a new rush: `began = rush()`.",
            "calm(*FLEET)",
        ),
    },
    variables=("peaks",),
    prediction=Prediction(
        "abc",
        "c",
        "A reader in tier 0 or 1 is always at least as large as the writer; one in tiers 2 to 15 follows its own "
        "load [5.8]. The default is 1 [5.9].",
        tempting="**a**. Each instance has its own load, so it should have its own size.",
        ask="What should a reader be able to do one second after the writer fails?",
        question="A serverless cluster has the writer `ferry-1` and two readers: `ferry-2` in tier 1, and "
        "`ferry-3` in tier 15. (The tier says who takes over from the writer: the lowest number goes first.) A "
        "load arrives at the **writer**, and nobody queries the readers. Which instances grow?",
    ),
)
def check_reader_scaling(region: RegionView, evidence: Evidence) -> Passed:
    """Check that only one reader scaled with the writer during a rush, and that `peaks` is right."""
    cluster = require_available(require_cluster(region, CLUSTER))
    instances = {name: require_instance(region, name) for name in FLEET}
    tiers = {name: int(document["PromotionTier"]) for name, document in instances.items()}
    seen = (
        f"`{FOLLOWING_READER}` has tier {tiers[FOLLOWING_READER]}, and `{INDEPENDENT_READER}` has tier "
        f"{tiers[INDEPENDENT_READER]}."
    )
    if tiers[INDEPENDENT_READER] < 2 <= tiers[FOLLOWING_READER]:
        raise Mistake(
            "swapped",
            seen,
            f"Tier 1 for `{FOLLOWING_READER}`, and tier 15 for `{INDEPENDENT_READER}`.",
            f'Swap them: `add("{FOLLOWING_READER}", tier=1)`, and `add("{INDEPENDENT_READER}", tier=15)`.',
        )
    if tiers[INDEPENDENT_READER] < 2:
        raise Mistake("both-follow", seen, f"Tier 15 for `{INDEPENDENT_READER}`.")
    if tiers[FOLLOWING_READER] > 1:
        raise Mistake("nobody-follows", seen, f"The default tier for `{FOLLOWING_READER}`.")
    rush, last_created_at = (
        latest_rush(region),
        max(document["InstanceCreateTime"] for document in instances.values()).timestamp(),
    )
    if rush is None or rush.started_at < last_created_at:
        raise Mistake(
            "no-new-rush", "There hasn't been a rush since the readers were added.", "A rush to the writer."
        )
    if rush.host not in (cluster["Endpoint"], instances[WRITER]["Endpoint"]["Address"]):
        reader_hosts = (
            cluster["ReaderEndpoint"],
            *(instances[name]["Endpoint"]["Address"] for name in FLEET[1:]),
        )
        raise Mistake(
            "asked-the-readers" if rush.host in reader_hosts else "other-host",
            f"The latest rush went to {rush.host}.",
            "A rush to the writer.",
            "`rush` takes a host name. Without one, it uses the writer endpoint: `began = rush()`.",
        )
    actual_peaks = {name: peak_acus(region, name, rush.started_at) for name in FLEET}
    seen = ", ".join(f"{name} {actual_peak:g}" for name, actual_peak in actual_peaks.items())
    if not actual_peaks[INDEPENDENT_READER] < actual_peaks[WRITER] <= actual_peaks[FOLLOWING_READER]:
        raise _inconclusive_rush_mistake(region, rush.started_at, f"Since the latest rush: {seen}.")
    for name, peak in read_dict(evidence, "peaks", *FLEET).items():
        reject_curve_point(f'peaks["{name}"]', peak)
    peaks = read_number_dict(evidence, "peaks", *FLEET)
    mismatched = [name for name in FLEET if abs(peaks[name] - actual_peaks[name]) > ABSOLUTE_TOLERANCE]
    if mismatched:
        raise Mistake(
            "other-peaks",
            f"`peaks` has {peaks[mismatched[0]]:g} for `{mismatched[0]}`. Since the latest rush: {seen}.",
            "The highest ACU value of each since the rush began.",
            (
                "Did you take `max` of the (time, ACUs) pairs? That finds the latest one, so extract the ACUs first: "
                "`max(acus for _, acus in curve(name, began))`. If you did that: is `began` from the latest rush, "
                "and did `calm(*FLEET)` run before you read the curves?"
            ),
        )
    usage = {name: _billed_acu_seconds(region, name, rush.started_at, rush.ended_at + 5) for name in FLEET}
    billed = ", ".join(f"{name} {value / 3600:.2f}" for name, value in usage.items())
    return Passed(f"Peaks: {seen} ACUs. Billed: {billed} ACU-hours.")


def _inconclusive_rush_mistake(region: RegionView, rush_started_at: float, seen: str) -> Mistake:
    """Return the Mistake for a rush in which the readers didn't scale as their tiers imply."""
    expected = f"`{FOLLOWING_READER}` follows the writer, and `{INDEPENDENT_READER}` doesn't."
    (cluster,) = (entry for entry in region.status()["clusters"] if entry["id"] == CLUSTER)
    for entry in cluster["instances"]:
        changed_at = entry["tier_changed_at"]
        if (
            entry["id"] in (FOLLOWING_READER, INDEPENDENT_READER)
            and changed_at
            and datetime.fromisoformat(changed_at).timestamp() > rush_started_at
        ):
            seen = f"{seen} `{entry['id']}` only got its tier after that rush began."
            return Mistake("rush-before-the-change", seen, expected)
    return Mistake(
        "not-calm-before",
        seen,
        expected,
        "Was an instance still large from an earlier load, or still starting up? Run `calm(*FLEET)`, then send a new "
        "rush.",
    )


def _billed_acu_seconds(region: RegionView, name: str, since: float, until: float) -> float:
    """Return an instance's billed usage between two times, in ACUs times seconds of the lab clock."""
    points = capacity_points(region, name)
    ends = [at for at, _, _ in points[1:]] + [until]
    return sum(
        acus * scale * max(0.0, min(end, until) - max(at, since))
        for (at, acus, scale), end in zip(points, ends, strict=True)
    )
