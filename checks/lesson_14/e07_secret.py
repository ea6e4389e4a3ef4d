from datetime import datetime

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names, read_number
from .common import CLUSTER, MASTER_USER, latest_logins, require_shop_cluster

_DELETE_LOGINS = """
with psycopg.connect(host=WRITER, user="florist", password=read_secret()["password"]) as session:
    session.execute("delete from logins where name = 'till'")
"""
_RETURN_CURRENT_LOGIN = 'return {"host": WRITER, "user": "florist", "password": read_secret()["password"]}'


def _till_code(setup: str, body: str, meanwhile: str = "new_password") -> str:
    return f"""
{setup}
def till():
    {body}

sales = florist.again(till, "till", meanwhile={meanwhile})
"""


@exercise(
    "14.7",
    "Nobody notices",
    hints=[
        "`MORNING` holds the secret's value from this morning.",
        "`read_secret()` returns the current value. Call it where you need it.",
        "Nearly all of it:\n"
        "def till():\n"
        "    now = ...\n"
        '    return {"host": WRITER, "user": now["username"], "password": now["password"]}',
    ],
    wrong={
        "refused-at-noon": Wrong(
            _till_code(
                "MORNING = read_secret()",
                'return {"host": WRITER, "user": MORNING["username"], "password": MORNING["password"]}',
            ),
            "The till reads the secret once, and remembers it for too long. Call `read_secret()` inside `till()`.",
            _DELETE_LOGINS,
        ),
        "same-password": Wrong(
            _till_code("", _RETURN_CURRENT_LOGIN, "lambda: None"),
            "As long as the password stays the same, any till works. Let `florist.again` change it in between: "
            "`meanwhile=new_password`.",
            _DELETE_LOGINS,
        ),
        "not-the-master": Wrong(
            _till_code(
                "",
                'token = rds.generate_db_auth_token(WRITER, PORT, "reporter")\n'
                '    return {"host": WRITER, "user": "reporter", "password": token}',
            ),
            "A token works, too, but this till signs in as the user whose password is in the secret.",
            _DELETE_LOGINS,
        ),
    },
    variables=("sales",),
    prediction=Prediction(
        "abc",
        "b",
        "A password is only checked when you connect. Open connections stay open, so it can be days before somebody "
        "uses the old password again, and is refused.",
        tempting="**a**. If the password changes, whoever uses the old one must notice. But nobody uses it until they "
        "connect.",
        ask="Where could an old password be lying around in your system, waiting for the next restart?",
        question="A program reads its password from AWS Secrets Manager when it starts, in the morning, and "
        "opens a few connections. At noon, RDS changes the password. When does the program notice?",
    ),
)
def check_secret_rotation(region: RegionView, evidence: Evidence) -> Passed:
    """Check that the master user connected before and after a password rotation."""
    expected = "A connection before the password changes, and one after."
    if "MasterUserSecret" not in require_shop_cluster(region):
        raise Mistake(
            "not-managed",
            f"The password of `{CLUSTER}` isn't in Secrets Manager.",
            "RDS manages the password.",
            "Run the cells above the exercise, from the beginning of this part.",
        )
    logins = latest_logins(region, "till")[: int(read_number(evidence, "sales"))]
    if not logins:
        raise Mistake(
            "none-worked",
            "The till's first connection was refused.",
            expected,
            "The cell prints why. `read_secret()` returns the current login: a `username` and a `password`. psycopg "
            "calls the first one `user`.",
        )
    if any(login.user != MASTER_USER for login in logins):
        raise Mistake(
            "not-the-master",
            f"The till signed in as {format_names({login.user for login in logins})}.",
            expected,
        )
    if len(logins) < 2:
        raise Mistake(
            "refused-at-noon", "The till connected, but not after its password had changed.", expected
        )
    if not any(
        logins[0].opened_at < changed_at < logins[1].opened_at
        for changed_at in _password_change_times(region)
    ):
        raise Mistake("same-password", "The password didn't change between the two connections.", expected)
    return Passed("RDS changed the password, and the till connected before and after.")


def _password_change_times(region: RegionView) -> list[datetime]:
    """Return the times at which the master user's password changed."""
    return [
        event["Date"] for event in region.events(CLUSTER) if event["Message"] == "Reset master credentials."
    ]
