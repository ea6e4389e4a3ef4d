import re

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Wrong, exercise
from aurora_lab.course.region_view import RegionView, SqlError

from ..common import require_available_writer, require_logs
from .common import TRIAL, bash_cell, psql_with_token, query_with_token, require_trial

_CREATE = "create table if not exists visits (at timestamptz default now())"
_STORE = f"{_CREATE}; insert into visits default values"
_REFUSED_LOGIN = re.compile(r'authentication failed for user "([^"]*)"')
_EXPECTED = "A table `visits` with a row."


@exercise(
    "05.13",
    "Connect with a token",
    needs=("05.12",),
    hints=[
        "One gap is the user that the token is for, and the other is psql's password. Which user does psql log in as, "
        "and where is the token?",
        "The second command stores the token in the variable `TOKEN`. The shell needs a `$` to use its value.",
        'Use `--username postgres`. To get the value of the variable `TOKEN`, write `"$TOKEN"`.',
    ],
    wrong={
        "login-refused": Wrong(
            bash_cell(psql_with_token("Endpoint", _STORE, password="TOKEN")),
            'Make the token with `--username postgres`, and pass its value with `PGPASSWORD="$TOKEN"`, including the '
            "`$`. psql's output says what was wrong with it.",
        ),
        "other-user": Wrong(
            bash_cell(psql_with_token("Endpoint", _STORE).replace(" -U postgres", "")),
            "An express cluster has only the user `postgres`. Give psql `-U postgres`.",
        ),
        "no-visit": Wrong(
            bash_cell(psql_with_token("Endpoint", _CREATE)),
            "Your login works. Add the insert as a second `-c`, and read what psql prints.",
        ),
    },
)
def check_token_login(region: RegionView, _evidence: Evidence) -> Passed:
    writer = require_available_writer(region, require_trial(region))
    try:
        ((count,),) = query_with_token(region, region.instances(TRIAL)[writer], "select count(*) from visits")
    except SqlError as error:
        if error.sqlstate != "42P01":
            raise
        if users := _REFUSED_LOGIN.findall("\n".join(require_logs(region, writer))):
            name = "login-refused" if users[-1] == "postgres" else "other-user"
            raise Mistake(name, f"The writer refused a login as `{users[-1]}`.", _EXPECTED) from error
        raise Mistake(
            "no-table",
            "There is no table `visits`.",
            _EXPECTED,
            "Read your cell's output. The first command that fails stops the others.",
        ) from error
    if not count:
        raise Mistake("no-visit", "The table `visits` is empty.", _EXPECTED)
    return Passed(f"You logged in to `{writer}` without a password, and stored a row in `visits`.")
