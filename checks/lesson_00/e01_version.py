import re

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise, need
from aurora_lab.course.region_view import RegionView

from ..common import describe_variable

ENGINE = "aurora-postgresql"


@exercise(
    "00.1",
    "Give an answer",
    hints=[
        "The cell above printed a list of versions. Each is two numbers with a dot between them. Pick any one.",
        "A string needs quotes. The three dots `...` are just a placeholder.",
        'Write `version = "17.X"`, and replace the X to match a version in the list.',
    ],
    wrong={
        "only-major": Wrong(
            'version = "17"',
            "That's just the major version. The API uses the full version, including the part after the dot.",
        ),
        "a-number": Wrong(
            "version = 17.1",
            "As numbers, 17.10 and 17.1 would be the same. A version is a string, so put it in quotes.",
        ),
        "a-list": Wrong(
            'version = [item["EngineVersion"] for item in response["DBEngineVersions"]]',
            "You need one version, not a list of them. Pick one: `[0]` is the first.",
        ),
        "no-version": Wrong(
            'version = "aurora-postgresql"',
            "That's the name of the engine. You want the version, which comes right after it.",
        ),
        "more-than-the-version": Wrong(
            'version = response["DBEngineVersions"][0]["EngineVersion"] + " available"',
            "The string contains more than the version. Keep only the two numbers and the dot between them.",
        ),
    },
    variables=("version",),
    prediction=Prediction(
        "abc",
        "b",
        "The requests go to 127.0.0.1, the computer that runs this notebook. You don't need an AWS account.",
        tempting="**a**. boto3 is AWS's library, so people expect it to call AWS.",
        ask="How would you find out where a script at work sends its requests?",
        question="In one of this lab's notebooks, you ask Amazon RDS which versions of Aurora PostgreSQL it offers. "
        "Who answers?",
    ),
)
def check_version(region: RegionView, evidence: Evidence) -> Passed:
    """Check that `version` is a version of Aurora PostgreSQL that the API offers."""
    version = need(evidence, "version")
    offered = region.engine_versions(ENGINE)
    expected = f"A string: a version of {ENGINE} that the API offers."
    if isinstance(version, list):
        raise Mistake("a-list", describe_variable("version", version), expected)
    if isinstance(version, dict):
        raise Mistake(
            "a-dictionary",
            describe_variable("version", version),
            expected,
            'That\'s a dictionary. The cell above shows where the version is: in each item, under `"EngineVersion"`.',
        )
    if not isinstance(version, str):
        raise Mistake("a-number", f"`version` is {version}, which is not a string.", expected)
    if version.strip() in offered:
        return Passed(f"The API offers {ENGINE} {version.strip()}.")
    if version.strip() in {item.partition(".")[0] for item in offered}:
        raise Mistake("only-major", f"`version` is {version!r}.", expected)
    if set(re.findall(r"\d+(?:\.\d+)+", version)) & set(offered):
        raise Mistake("more-than-the-version", f"`version` is {version!r}.", expected)
    if version.strip() == ENGINE:
        raise Mistake("no-version", f"`version` is {version!r}.", expected)
    raise Mistake(
        "other-version",
        f"`version` is {version!r}.",
        expected,
        "Run the cell above and copy one of the versions it prints.",
    )
