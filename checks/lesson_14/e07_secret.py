from datetime import datetime

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names, read_number
from .common import CLUSTER, MASTER_USER, latest_logins, require_shop_cluster

_RETURN_CURRENT_LOGIN = 'return {"host": WRITER, "user": "florist", "password": read_secret()["password"]}'


def _login_code(setup: str, body: str, meanwhile: str = "rotate_password") -> str:
    return f"""
{setup}
def checkout_login():
    {body}

sales = clients.log_in_twice(checkout_login, "checkout", meanwhile={meanwhile})
"""


@exercise(
    "14.7",
    "Survive a rotation",
    needs=("14.6",),
    hints=[
        "`cached` keeps the value that the secret had when the cell started.",
        "`read_secret()` returns the current value. Call it inside the function.",
        "Fill in the blank:\n"
        "def checkout_login():\n"
        "    current = ...\n"
        '    return {"host": WRITER, "user": current["username"], "password": current["password"]}',
    ],
    wrong={
        "second-refused": Wrong(
            _login_code(
                "cached = read_secret()",
                'return {"host": WRITER, "user": cached["username"], "password": cached["password"]}',
            ),
            "After a rotation, only the new password works. Call `read_secret()` inside your function, so that it "
            "runs for every connection.",
        ),
        "none-worked": Wrong(
            _login_code(
                "",
                'return {"host": WRITER, "user": "florist", "password": "fresh-tulips-14"}',
            ),
            "The answer cell prints the error. Your function has to return `host`, `user` and `password`. Only "
            "`read_secret()` has the current password: the proxy's secret and `PGPASSWORD` still have the old one.",
        ),
        "same-password": Wrong(
            _login_code("", _RETURN_CURRENT_LOGIN, "lambda: None"),
            "Without a rotation, any client works. Keep `meanwhile=rotate_password` in the last line.",
        ),
        "not-the-master": Wrong(
            _login_code(
                "",
                'token = rds.generate_db_auth_token(WRITER, PORT, "reporter")\n'
                '    return {"host": WRITER, "user": "reporter", "password": token}',
            ),
            "This client has to log in as the master user, whose password is in the secret.",
        ),
    },
    variables=("sales",),
    prediction=Prediction(
        "abc",
        "b",
        "A password is only checked when you connect. Open connections keep working, so it can take days until the "
        "program uses the old password again.",
        tempting="**a**. People expect a password change to end existing sessions.",
        ask="Where in your system could an old password be cached right now?",
        question="A program reads its password from Secrets Manager once, when it starts, and opens a few "
        "connections. Later, RDS rotates the password. When does the program notice?",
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
    logins = latest_logins(region, "checkout")[: int(read_number(evidence, "sales"))]
    if not logins:
        raise Mistake("none-worked", "No connection succeeded.", expected)
    if any(login.user != MASTER_USER for login in logins):
        raise Mistake(
            "not-the-master",
            f"The client logged in as {format_names({login.user for login in logins})}.",
            expected,
        )
    if len(logins) < 2:
        raise Mistake("second-refused", "The first connection worked, and the second one failed.", expected)
    if not any(
        logins[0].opened_at < changed_at < logins[1].opened_at
        for changed_at in _password_change_times(region)
    ):
        raise Mistake("same-password", "The password didn't change between the two connections.", expected)
    return Passed("RDS rotated the password, and the client connected before and after.")


def _password_change_times(region: RegionView) -> list[datetime]:
    """Return the times at which the master user's password changed."""
    return [
        event["Date"] for event in region.events(CLUSTER) if event["Message"] == "Reset master credentials."
    ]
