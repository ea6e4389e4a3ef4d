from aurora_lab.course.exercises import Evidence, Mistake, Passed, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from .common import CLUSTER, query_writer, require_shop_cluster

_ENABLE_DATA_API = 'arn = florist.describe()["DBClusterArn"]\nrds.enable_http_endpoint(ResourceArn=arn)\n'
_INSERT = "insert into orders (number) values (2000)"


@exercise(
    "14.8",
    "Use the Data API",
    needs=("14.7",),
    hints=[
        "Two calls to two services: `rds` turns it on, and `rds-data` runs the SQL.",
        "`resourceArn` is the cluster's ARN. `secretArn` is the secret that holds the login: `SECRET`.",
        "Fill in the blanks:\n"
        "rds.enable_http_endpoint(ResourceArn=arn)\n"
        "data_api.execute_statement(\n"
        '    resourceArn=arn, secretArn=SECRET, database="flowers", sql="insert into ...")',
    ],
    wrong={
        "no-order": Wrong(
            _ENABLE_DATA_API,
            "The Data API is on. After you turn it on, call `execute_statement`. If you started a transaction, also "
            "call `commit_transaction`.",
        ),
        "by-connection": Wrong(
            _ENABLE_DATA_API
            + f"""
with psycopg.connect(host=WRITER, user="florist", password=read_secret()["password"]) as session:
    session.execute("{_INSERT}")
""",
            ("That was an ordinary database connection. Send the order with `execute_statement`."),
        ),
        "not-enabled": Wrong(
            f"""
boto3.client("rds-data").execute_statement(
    resourceArn=florist.describe()["DBClusterArn"], secretArn=SECRET, database="flowers", sql="{_INSERT}")
""",
            "The Data API is off by default. Turn it on with `rds.enable_http_endpoint(ResourceArn=...)`.",
        ),
    },
)
def check_data_api_order(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that order 2000 was inserted through the Data API."""
    if not require_shop_cluster(region).get("HttpEndpointEnabled"):
        raise Mistake("not-enabled", f"The Data API of `{CLUSTER}` is turned off.", "The Data API is on.")
    rows = query_writer(region, "select program, taken_by from orders where number = 2000")
    if not rows:
        raise Mistake("no-order", "There's no order number 2000.", "Order 2000, sent through the Data API.")
    program, writer = rows[0]
    if program != "rds-data-api":
        raise Mistake(
            "by-connection",
            "Order 2000 came through a database connection.",
            "An order sent through the Data API.",
        )
    return Passed(f"Order 2000 arrived over HTTPS, and {writer} stored it.")
