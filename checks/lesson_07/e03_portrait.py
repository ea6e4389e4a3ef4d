from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..looks import alone, mapping, names, words
from .looks import BY_HAND, own, the_readers

_PORTRAIT = """
one = readers()[max(readers(), key=lambda name: readers()[name]["PromotionTier"])]
portrait = {"class": one["DBInstanceClass"], "tier": one["PromotionTier"], "tag": one["TagList"][0]["Key"]}
"""
_OWN = 'own = [name for name in readers() if name.startswith("application-autoscaling-")]\n'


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
            "own = list(readers())\n" + _PORTRAIT,
            "Those are all the readers. You added two of them by hand, and they have neither the prefix nor the tag.",
        ),
        "by-hand": Wrong(
            'own = ["rail-2", "rail-3"]\n' + _PORTRAIT,
            "Those are the two that you added. The others have names that nobody would choose.",
        ),
        "other-portrait": Wrong(
            _OWN
            + 'portrait = {"class": "db.t4g.medium", "tier": 1, "tag": "application-autoscaling:resourceId"}\n',
            "That describes your own readers, with the class you gave them and the default tier. Look at one that "
            "auto scaling added: it's like the writer, and its tier is the last one.",
        ),
        "other-tag": Wrong(
            _OWN + _PORTRAIT.replace('["TagList"][0]["Key"]', '["TagList"]'),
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
def check_portrait(region: RegionView, evidence: Evidence) -> Passed:
    """The names of the readers that were made, and their class, tier and tag."""
    readers = the_readers(region)
    found = own(readers)
    told = set(words(evidence, "own"))
    if not found:
        raise Mistake(
            "none-made",
            f"The cluster's readers: {names(readers)}.",
            "Readers that auto scaling added.",
            "Solve 07.2 first.",
        )
    if told == set(readers):
        raise Mistake(
            "all-readers", f"`own` names all {len(told)} readers.", "Only the ones that auto scaling added."
        )
    if told == BY_HAND:
        raise Mistake("by-hand", f"`own` is {names(told)}.", "The ones that auto scaling added.")
    if told != set(found):
        raise Mistake(
            "other-names",
            f"`own` is {names(told)}.",
            f"{len(found)} names, exactly as in `readers()`.",
            "Use the keys of `readers()`, unchanged.",
        )
    one = readers[found[0]]
    wanted = {
        "class": one["DBInstanceClass"],
        "tier": one["PromotionTier"],
        "tag": one["TagList"][0]["Key"],
    }
    portrait = mapping(evidence, "portrait")
    expected = "The class, the tier, and the key of the tag of a reader that auto scaling added."
    seen = f"`portrait` is {str(portrait)[:120]}."
    if set(portrait) != set(wanted):
        raise Mistake("no-portrait", seen, expected, 'Write it as `{"class": ..., "tier": ..., "tag": ...}`.')
    if any(str(alone(portrait[key])) != str(wanted[key]) for key in ("class", "tier")):
        raise Mistake("other-portrait", seen, expected)
    if alone(portrait["tag"]) != wanted["tag"]:
        raise Mistake("other-tag", seen, expected)
    return Passed(
        f"{len(found)} readers with class {wanted['class']}, tier {wanted['tier']}, and the tag {wanted['tag']}."
    )
