from typing import Any

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise, need
from aurora_lab.course.region_view import RegionView

from ..looks import meant
from .looks import failovers

MULTI_AZ = frozenset({"0013", "0049", "0050", "0051", "0065"})


def _story(line: str) -> str:
    return f"""
story = []
for _, message in log("toll", "db-cluster"):
    {line}
"""


@exercise(
    "08.3",
    "Read the log",
    hints=[
        "Which lines in the cluster's log say that something started? There's one for each failover.",
        "Take each line that starts with `Started`: `same AZ` means 0072, `cross AZ` means 0073, and the last word, "
        "without its period, is the new writer.",
        "Nearly all of it:\n"
        'for _, message in log("toll", "db-cluster"):\n'
        '    if message.startswith("Started"):\n'
        '        number = "0072" if ... in message else "0073"\n'
        '        story.append((number, message.split()[-1].rstrip(".")))',
    ],
    wrong={
        "end-not-start": Wrong(
            _story(
                'if message.startswith("Completed"):\n        story.append(("0071", message.split()[-1].rstrip(".")))'
            ),
            "0071 is how every failover ends. It doesn't say whether the failover crossed AZs. The ID of its start "
            "does.",
        ),
        "other-az": Wrong(
            _story(
                'if message.startswith("Started"):\n        story.append(("0073", message.split()[-1].rstrip(".")))'
            ),
            "Not all of them went to another AZ: toll-1 and toll-3 are in the same one. Read the word before `AZ`.",
        ),
        "of-multi-az": Wrong(
            _story(
                'if message.startswith("Completed"):\n        story.append(("0049", message.split()[-1].rstrip(".")))'
            ),
            "IDs like 0049 belong to RDS Multi-AZ, and Aurora never sends them [4.19] [7.2]. Use the IDs in the table "
            "above.",
        ),
        "restarts": Wrong(
            _story("pass")
            + """
for name in members():
    for _, message in log(name, "db-instance"):
        if "restarted" in message:
            story.append(("0006", name))
""",
            "An instance that restarts is either an old writer or a reader that died, and neither is a failover. "
            "Failovers are in the cluster's log.",
        ),
    },
    variables=("story",),
    prediction=Prediction(
        "abc",
        "b",
        "0071 is Aurora's [7.1]. 0049 means the same for RDS Multi-AZ, and Aurora never sends it [7.2]. 0006 is any "
        "restart [7.3].",
        tempting="**a**. It's in older articles, and it says exactly what you want. But it belongs to another product.",
        ask="How would you test an alert for something that happens once a year?",
        question='Three events: RDS-EVENT-0049 says "Multi-AZ instance failover completed", 0071 says '
        '"Completed failover to DB instance", and 0006 says "DB instance restarted". You want an alert when an '
        "Aurora failover is **done**. Which one do you watch for?",
    ),
)
def check_log(region: RegionView, evidence: Evidence) -> Passed:
    """Each failover of the log, with the id of its start and the new writer."""
    told = _pairs(meant(need(evidence, "story")))
    found = failovers(region)
    wanted = [("0072" if item.same_az else "0073", item.to) for item in found]
    ids = {number for number, _ in told}
    seen = f"`story` has {len(told)} pairs; the log has {len(wanted)} failovers."
    if not told:
        raise Mistake(
            "no-story", "`story` is empty.", f"{len(wanted)} pairs.", "Add a pair for each failover."
        )
    if ids & MULTI_AZ:
        raise Mistake("of-multi-az", f"IDs in `story`: {', '.join(sorted(ids))}.", "Aurora's IDs.")
    if ids & {"0006", "0004", "0385"}:
        raise Mistake("restarts", f"IDs in `story`: {', '.join(sorted(ids))}.", "Only failovers.")
    if "0071" in ids:
        raise Mistake("end-not-start", seen, "The ID of the event that started each failover.")
    if told != wanted and [to for _, to in told] == [to for _, to in wanted]:
        wrong_one = next(item for item, right in zip(told, wanted, strict=True) if item != right)
        raise Mistake(
            "other-az",
            f"The new writers are right, but {wrong_one} isn't.",
            "The same AZ or another one, as the log says.",
        )
    if told != wanted and told == wanted[: len(told)]:
        raise Mistake(
            "not-all",
            seen,
            "All failovers until now.",
            "Yours are right, but more came after them. Run your answer cell again, then check right away.",
        )
    if told != wanted:
        raise Mistake(
            "other-story",
            f"{seen} Yours starts with {told[0]}.",
            f"All failovers, oldest first. The first is {wanted[0]}." if wanted else "A failover in the log.",
            "Take every line that starts with `Started`, in order. Names have no period at the end.",
        )
    same = sum(item.same_az for item in found)
    return Passed(f"{len(found)} failovers, {same} of them within an AZ.")


def _pairs(story: Any) -> list[tuple[str, str]]:
    """The learner's pairs, ids without the words around them. Raises Mistake."""
    if isinstance(story, list):
        story = [list(item.values()) if isinstance(item, dict) else item for item in story]
    if not isinstance(story, list) or not all(isinstance(item, list) and len(item) == 2 for item in story):
        raise Mistake(
            "not-pairs",
            f"`story` is {str(story)[:100]}.",
            'A list of pairs, like ("0073", "toll-2").',
            "One pair for each failover: the ID, then the new writer.",
        )
    return [(str(number).removeprefix("RDS-EVENT-").zfill(4), str(to)) for number, to in story]
