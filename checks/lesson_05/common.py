"""Shared by the checks of lesson 05: queries on the books, and notebook code for wrong answers."""

from aurora_lab.course.exercises import Mistake
from aurora_lab.course.region_view import Login, RegionView, SqlError

CLUSTER = "library"
LOGIN = Login("librarian", "quiet-please-5", "library")

DELETE_FIRST_INSTANCE_CODE = """
rds.delete_db_instance(DBInstanceIdentifier="library-1")
rds.get_waiter("db_instance_deleted").wait(DBInstanceIdentifier="library-1")
"""

DELETE_ENDPOINT_CODE = 'rds.delete_db_cluster_endpoint(DBClusterEndpointIdentifier="library-reports")'


def require_available_status(status: str, subject: str) -> None:
    if status != "available":
        raise Mistake(
            "not-available",
            f"The status of {subject} is {status}.",
            "It's available.",
            "Wait for it, then check again.",
        )


def fetch_book_writers(region: RegionView, instance: str, title: str) -> list[str]:
    """Return the instances that inserted the books with this title."""
    query = "select written_by from books where lower(trim(title)) = lower(%s)"
    return [str(written_by) for (written_by,) in region.sql(instance, query, title, database=LOGIN.database)]


def query_value(region: RegionView, host: str, query: str) -> str:
    """Run a query through `host` with the lesson's login, and return the first value as a string."""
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


def create_instances_code(*names_and_zones: tuple[str, str], instance_class: str = "db.r6g.large") -> str:
    return f"""
for name, zone in {names_and_zones!r}:
    rds.create_db_instance(
        DBInstanceIdentifier=name,
        DBClusterIdentifier="library",
        Engine="aurora-postgresql",
        DBInstanceClass="{instance_class}",
        AvailabilityZone=zone,
    )
for name, zone in {names_and_zones!r}:
    rds.get_waiter("db_instance_available").wait(DBInstanceIdentifier=name)
"""


def delete_instances_code(*names: str) -> str:
    return f"""
for name in {names!r}:
    rds.delete_db_instance(DBInstanceIdentifier=name)
for name in {names!r}:
    rds.get_waiter("db_instance_deleted").wait(DBInstanceIdentifier=name)
"""


def psql_code(sql: str, options: str = "") -> str:
    return f"%%bash\npsql -q -h \"$WRITER\" {options} <<'SQL'\n{sql}\nSQL\n"


def create_endpoint_code(endpoint_type: str, members: str) -> str:
    return f"""
rds.create_db_cluster_endpoint(
    DBClusterIdentifier="library", DBClusterEndpointIdentifier="library-reports",
    EndpointType="{endpoint_type}", {members},
)
"""
