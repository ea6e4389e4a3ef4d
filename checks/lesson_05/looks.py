from aurora_lab.course.exercises import Mistake
from aurora_lab.course.region_view import Login, RegionView, SqlError

CLUSTER = "library"
LOGIN = Login("librarian", "quiet-please-5", "library")


def require_available(status: str, what: str) -> None:
    if status != "available":
        raise Mistake(
            "not-available",
            f"The status of {what} is {status}.",
            "It's available.",
            "Wait for it, then check again.",
        )


def writers_of(region: RegionView, instance: str, title: str) -> list[str]:
    """Which instances wrote the books of this title."""
    query = "select written_by from books where lower(trim(title)) = lower(%s)"
    return [str(by) for (by,) in region.sql(instance, query, title, database=LOGIN.database)]


def ask(region: RegionView, host: str, query: str) -> str:
    try:
        return str(region.query(host, query, LOGIN)[0][0])
    except SqlError as error:
        if error.sqlstate in ("28P01", "28000"):
            raise Mistake(
                "other-password",
                f"The login {LOGIN.user} with the lesson's password was refused.",
                "A cluster whose master password is `$PGPASSWORD`.",
                "Set it: `aws rds modify-db-cluster --db-cluster-identifier library --master-user-password ...`",
            ) from error
        raise


# What wrong answers are made of.
NOT_LIBRARY_1 = """
rds.delete_db_instance(DBInstanceIdentifier="library-1")
rds.get_waiter("db_instance_deleted").wait(DBInstanceIdentifier="library-1")
"""


def instances(*made: tuple[str, str], size: str = "db.r6g.large") -> str:
    return f"""
for name, zone in {made!r}:
    rds.create_db_instance(
        DBInstanceIdentifier=name,
        DBClusterIdentifier="library",
        Engine="aurora-postgresql",
        DBInstanceClass="{size}",
        AvailabilityZone=zone,
    )
for name, zone in {made!r}:
    rds.get_waiter("db_instance_available").wait(DBInstanceIdentifier=name)
"""


def without(*gone: str) -> str:
    return f"""
for name in {gone!r}:
    rds.delete_db_instance(DBInstanceIdentifier=name)
for name in {gone!r}:
    rds.get_waiter("db_instance_deleted").wait(DBInstanceIdentifier=name)
"""


def psql(sql: str, options: str = "") -> str:
    return f"%%bash\npsql -q -h \"$WRITER\" {options} <<'SQL'\n{sql}\nSQL\n"


def reports_endpoint(kind: str, members: str) -> str:
    return f"""
rds.create_db_cluster_endpoint(
    DBClusterIdentifier="library", DBClusterEndpointIdentifier="library-reports",
    EndpointType="{kind}", {members},
)
"""


NO_ENDPOINT = 'rds.delete_db_cluster_endpoint(DBClusterEndpointIdentifier="library-reports")'
