from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names, read_number
from .common import latest_logins

TOKEN_LIFETIME_SECONDS = 9.0
"""15 minutes (FACTS 7.44) on a lab clock that runs 100 times faster than real time."""


def _login_code(setup: str, password: str, user: str = "reporter") -> str:
    return f"""
{setup}
def login():
    return {{"host": WRITER, "user": "{user}", "password": {password}}}

reports = clients.log_in_twice(login, "reports", meanwhile=twenty_minutes)
"""


@exercise(
    "14.6",
    "Handle token expiration",
    needs=(),
    hints=[
        "When is the token created, and when is it used?",
        '`rds.generate_db_auth_token(WRITER, PORT, "reporter")` creates a new token. Call it inside `login()`.',
        "Fill in the blank:\n"
        "def login():\n"
        "    token = ...\n"
        '    return {"host": WRITER, "user": "reporter", "password": token}',
    ],
    wrong={
        "refused": Wrong(
            _login_code("", "TOKEN"),
            "The answer cell prints the error. A token is only valid for 15 minutes, and for one user on one host "
            "and port. Create it inside `login()`, for `reporter` on `WRITER` and `PORT`.",
        ),
        "only-the-first": Wrong(
            _login_code('fresh = rds.generate_db_auth_token(WRITER, PORT, "reporter")', "fresh"),
            "A token expires after 15 minutes. Create it inside `login()`, so that every connection gets a new one.",
        ),
        "other-user": Wrong(
            _login_code("", 'os.environ["PGPASSWORD"]', "florist"),
            "A password doesn't expire, but it has to be stored somewhere. Log in as `reporter`, with a token.",
        ),
    },
    variables=("reports",),
    prediction=Prediction(
        "abc",
        "b",
        "A token is only checked when you connect. After 15 minutes, it can't open a new session, but existing "
        "sessions stay open [7.44].",
        tempting='**c**. "It expires" sounds as if the session would end.',
        ask="When did your program last open a connection, and could it open one now?",
        question="A client logged in with an IAM token. 20 minutes later, it runs a query on that connection, and "
        "opens a second connection with the same token. What happens?",
    ),
)
def check_fresh_auth_token(region: RegionView, evidence: Evidence) -> Passed:
    """Check that `reporter` connected twice, further apart than the lifetime of an auth token."""
    expected = "Two connections by `reporter`, 20 minutes apart."
    logins = latest_logins(region, "reports")[: int(read_number(evidence, "reports"))]
    if not logins:
        raise Mistake("refused", "No connection succeeded.", expected)
    if any(login.user != "reporter" for login in logins):
        raise Mistake(
            "other-user",
            f"The client logged in as {format_names({login.user for login in logins})}.",
            expected,
        )
    if len(logins) < 2:
        raise Mistake(
            "only-the-first", "The first connection worked, and the second one was refused.", expected
        )
    seconds_apart = (logins[1].opened_at - logins[0].opened_at).total_seconds()
    if seconds_apart < TOKEN_LIFETIME_SECONDS:
        raise Mistake(
            "too-soon",
            f"The two connections were only {seconds_apart:.1f} s apart.",
            expected,
            "Any token works for 15 minutes. Keep `meanwhile=twenty_minutes` in the last line.",
        )
    return Passed("`reporter` connected twice, 20 minutes apart, although a token lasts only 15.")
