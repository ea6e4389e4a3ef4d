from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names, read_number
from .common import latest_logins

TOKEN_LIFETIME_SECONDS = 9.0
"""15 minutes (FACTS 7.44) on a lab clock that runs 100 times faster than real time."""

_DELETE_LOGINS = "florist.ask(\"delete from logins where name = 'reports'\")\n"


def _login_code(setup: str, password: str, user: str = "reporter") -> str:
    return f"""
{setup}
def login():
    return {{"host": WRITER, "user": "{user}", "password": {password}}}

reports = florist.again(login, "reports", meanwhile=twenty_minutes)
"""


@exercise(
    "14.6",
    "All day long",
    hints=[
        "When is the token created, and when is it used? Only one of the two happens inside `login()`.",
        '`rds.generate_db_auth_token(WRITER, PORT, "reporter")` creates a new one, in no time.',
        "Nearly all of it:\n"
        "def login():\n"
        "    token = ...\n"
        '    return {"host": WRITER, "user": "reporter", "password": token}',
    ],
    wrong={
        "refused": Wrong(
            _login_code("", "TOKEN"),
            "The cell prints why. A token is good for 15 minutes, and for one user on one host: `reporter` on "
            "`WRITER`. Create it inside `login()`.",
            _DELETE_LOGINS,
        ),
        "only-the-first": Wrong(
            _login_code('fresh = rds.generate_db_auth_token(WRITER, PORT, "reporter")', "fresh"),
            "The new token worked for 15 minutes. After that, the program connected again with the same one. Create "
            "it inside `login()`, so that every connection gets its own.",
            _DELETE_LOGINS,
        ),
        "other-user": Wrong(
            _login_code("", 'os.environ["PGPASSWORD"]', "florist"),
            "A password doesn't expire, but then it's stored somewhere, and that's what the reports were supposed to "
            "avoid. Sign in as `reporter`, with a token.",
            _DELETE_LOGINS,
        ),
    },
    variables=("reports",),
    prediction=Prediction(
        "abc",
        "b",
        "A token is only checked when you connect. After 15 minutes, it no longer opens a new session, but the ones "
        "you have stay open [7.44].",
        tempting='**c**. "It expires" sounds as if you\'d be thrown out.',
        ask="When did your program last open a connection, and would it still be able to?",
        question="At 8:00, a program signed in with an IAM token. At 8:20, that connection runs a query, and "
        "the program opens a second one with the same token. What happens?",
    ),
)
def check_fresh_auth_token(region: RegionView, evidence: Evidence) -> Passed:
    """Check that `reporter` connected twice, further apart than the lifetime of an auth token."""
    expected = "Two connections by `reporter`, 20 minutes apart."
    logins = latest_logins(region, "reports")[: int(read_number(evidence, "reports"))]
    if not logins:
        raise Mistake("refused", "The first connection was refused.", expected)
    if any(login.user != "reporter" for login in logins):
        raise Mistake(
            "other-user",
            f"The program signed in as {format_names({login.user for login in logins})}.",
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
            "Within 15 minutes, any token works. Let `florist.again` wait in between: `meanwhile=twenty_minutes`.",
        )
    return Passed("`reporter` connected twice, 20 minutes apart, although a token lasts only 15.")
