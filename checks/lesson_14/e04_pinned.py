from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names
from .common import DATABASE, MASTER_USER, query_writer

TIME_ZONE = "Europe/Dublin"
MAX_BACKENDS = 10
OLD_CONNECTIONS_ADVICE = (
    "A new setting only applies to new connections, and the proxy still had old ones. It closes those it hasn't used "
    "for a while: wait half a minute, and run your answer cell again."
)

_SET_TIME_ZONE = "\"set timezone to 'Europe/Dublin'\""
_DELETE_VISITS = "florist.ask(\"delete from visits where name = 'shared'\")"


@exercise(
    "14.4",
    "Make it worth the money",
    leaves="""
florist.ask("insert into visits (name) values ('shared')")
""",
    hints=[
        "The log names the reason and the statement. Who else could run that statement, once for each database "
        "connection?",
        "`InitQuery` takes the statement as it is. Then `START` can be empty.",
        "Nearly all of it:\n"
        "rds.modify_db_proxy_target_group(\n"
        '    DBProxyName="florist", TargetGroupName="default",\n'
        '    ConnectionPoolConfig={"InitQuery": "set ..."})\n'
        'START = ""',
    ],
    wrong={
        "not-shared": Wrong(
            f'START = {_SET_TIME_ZONE}\nflorist.visit(PROXY, START, "shared")\n',
            "Each program still has a connection of its own. The newest line in the proxy's log names the statement. "
            "Once the proxy sets the time zone itself, `START` can be empty.",
            _DELETE_VISITS,
        ),
        "no-zone": Wrong(
            'START = ""\nflorist.visit(PROXY, START, "shared")\n',
            "The programs share connections, but they've lost their time zone. Have the proxy set it, in its "
            "initialization query.",
            _DELETE_VISITS,
        ),
        "not-through-the-proxy": Wrong(
            'START = ""\nflorist.visit(WRITER, START, "shared")\n',
            "Without the proxy, nobody shares anything. The proxy's host name is in `PROXY`.",
            _DELETE_VISITS,
        ),
    },
    prediction=Prediction(
        "abc",
        "c",
        "Each program runs a `set` first. From then on, the proxy can't give its connection to anyone else [7.42].",
        tempting="**b**. That's what the proxy was bought for.",
        ask="Which statement does your framework run on every new connection?",
    ),
)
def check_proxy_shares_connections(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the twenty clients shared at most ten connections through the proxy, with the right time zone."""
    rows = query_writer(
        region,
        "select count(distinct client), count(distinct backend), array_agg(distinct zone), min(host) from visits "
        "where name = 'shared'",
    )
    clients, backends, zones, host = rows[0]
    if not clients:
        raise Mistake(
            "no-visit",
            "There are no rows from a visit named `shared`.",
            '`florist.visit(PROXY, START, "shared")`.',
            "Run your answer cell, and read what it prints. If every program ends with the same error, look for a typo "
            "in the proxy's initialization query.",
        )
    if ".proxy-" not in str(host):
        raise Mistake(
            "not-through-the-proxy", f"The programs connected to {host}.", "They connect to `PROXY`."
        )
    if backends > MAX_BACKENDS:
        raise Mistake(
            "not-shared",
            f"{clients} programs used {backends} database connections.",
            f"{MAX_BACKENDS} or fewer.",
        )
    if TIME_ZONE not in zones and _has_default_time_zone(region):
        raise Mistake(
            "old-sessions",
            f"The programs' time zone was {format_names(map(str, zones))}.",
            f"{TIME_ZONE}.",
            OLD_CONNECTIONS_ADVICE,
        )
    if TIME_ZONE not in zones:
        raise Mistake(
            "no-zone",
            f"The programs' time zone was {format_names(map(str, zones))}.",
            f"{TIME_ZONE}, for each of them.",
        )
    if len(zones) > 1:
        raise Mistake(
            "two-zones",
            f"Some of the programs' sessions had another time zone: {format_names(map(str, zones))}.",
            f"{TIME_ZONE}, for each of them.",
            OLD_CONNECTIONS_ADVICE,
        )
    return Passed(f"{clients} programs shared {backends} database connections, all in {TIME_ZONE}.")


def _has_default_time_zone(region: RegionView) -> bool:
    """Return whether a time zone is configured for the shop's role or database."""
    query = """select count(*) from pg_db_role_setting
      where strpos(lower(setconfig::text), 'timezone') > 0 and (setrole = to_regrole(%s)
        or setdatabase = (select oid from pg_database where datname = %s) and setrole = 0)"""
    return bool(query_writer(region, query, MASTER_USER, DATABASE)[0][0])
