from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names, read_dict, read_names, unwrap_singleton
from .common import MANUAL_READERS, auto_scaled_readers, fetch_readers

_DESCRIBE_READER = """
one = readers()[max(readers(), key=lambda name: readers()[name]["PromotionTier"])]
portrait = {"class": one["DBInstanceClass"], "tier": one["PromotionTier"], "tag": one["TagList"][0]["Key"]}
"""
_LIST_AUTO_SCALED = 'own = [name for name in readers() if name.startswith("application-autoscaling-")]\n'


@exercise(
    "07.3",
    "Tell them apart",
    hints=[
        "What do the readers from auto scaling have in common that yours don't? The cell above prints three things "
        "for each reader.",
        "Their names start with `application-autoscaling-`, and they have a tag. `TagList` is a list of `Key` and "
        "`Value` pairs.",
        "Nearly all of it:\n"
        'own = [name for name in readers() if name.startswith("application-...")]\n'
        "one = readers()[own[0]]\n"
        'portrait = {"class": one["DBInstanceClass"], "tier": one[...], "tag": one["TagList"][0][...]}',
    ],
    wrong={
        "all-readers": Wrong(
            "own = list(readers())\n" + _DESCRIBE_READER,
            "Those are all the readers. You added two of them by hand, and they have neither the prefix nor the tag.",
        ),
        "by-hand": Wrong(
            'own = ["rail-2", "rail-3"]\n' + _DESCRIBE_READER,
            "Those are the two that you added. The others have names that nobody would choose.",
        ),
        "other-portrait": Wrong(
            _LIST_AUTO_SCALED
            + 'portrait = {"class": "db.t4g.medium", "tier": 1, "tag": "application-autoscaling:resourceId"}\n',
            "That describes your own readers, with the class you gave them and the default tier. Look at one that "
            "auto scaling added: it has the writer's class and the last tier.",
        ),
        "other-tag": Wrong(
            _LIST_AUTO_SCALED + _DESCRIBE_READER.replace('["TagList"][0]["Key"]', '["TagList"]'),
            "The class and tier are right. `TagList` is a list of items with a `Key` and a `Value`: take the `Key` "
            "of the only one, unchanged.",
        ),
    },
    variables=("own", "portrait"),
    prediction=Prediction(
        "abc",
        "b",
        "New readers have the writer's class, no matter what the other readers have [6.7].",
        tempting="**a**. New readers should look like the old ones.",
        ask="What happens to your bill if the writer is much larger than the readers?",
        question="The writer is a `db.t4g.large`, and the readers that you've added are `db.t4g.medium`. What "
        "are the ones that auto scaling adds?",
    ),
)
def check_auto_scaled_readers(region: RegionView, evidence: Evidence) -> Passed:
    """Check that the learner named the readers that auto scaling added, and their class, tier and tag."""
    readers = fetch_readers(region)
    auto_scaled = auto_scaled_readers(readers)
    answer = set(read_names(evidence, "own"))
    if not auto_scaled:
        raise Mistake(
            "none-made",
            f"The cluster's readers: {format_names(readers)}.",
            "Readers that auto scaling added.",
            "Solve 07.2 first.",
        )
    if answer == set(readers):
        raise Mistake(
            "all-readers", f"`own` names all {len(answer)} readers.", "Only the ones that auto scaling added."
        )
    if answer == MANUAL_READERS:
        raise Mistake("by-hand", f"`own` is {format_names(answer)}.", "The ones that auto scaling added.")
    if answer != set(auto_scaled):
        raise Mistake(
            "other-names",
            f"`own` is {format_names(answer)}.",
            f"{len(auto_scaled)} names, exactly as in `readers()`.",
            "Use the keys of `readers()`, unchanged.",
        )
    reader = readers[auto_scaled[0]]
    attributes = {
        "class": reader["DBInstanceClass"],
        "tier": reader["PromotionTier"],
        "tag": reader["TagList"][0]["Key"],
    }
    portrait = read_dict(evidence, "portrait")
    expected = "The class, the tier, and the key of the tag of a reader that auto scaling added."
    seen = f"`portrait` is {str(portrait)[:120]}."
    if set(portrait) != set(attributes):
        raise Mistake("no-portrait", seen, expected, 'Write it as `{"class": ..., "tier": ..., "tag": ...}`.')
    if any(str(unwrap_singleton(portrait[key])) != str(attributes[key]) for key in ("class", "tier")):
        raise Mistake("other-portrait", seen, expected)
    if unwrap_singleton(portrait["tag"]) != attributes["tag"]:
        raise Mistake("other-tag", seen, expected)
    return Passed(
        f"{len(auto_scaled)} readers with class {attributes['class']}, tier {attributes['tier']}, and the tag "
        f"{attributes['tag']}."
    )
