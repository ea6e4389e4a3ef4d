from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import count_connections, require_writer
from .common import CLUSTER, find_sale

NEW_NAME = "boxoffice"

_RENAME_CLUSTER = """
rds.modify_db_cluster(
    DBClusterIdentifier="tickets", NewDBClusterIdentifier="boxoffice", ApplyImmediately=True
)
rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier="boxoffice")
time.sleep(lab.dns_ttl())  # until the old DNS answer has expired
"""


@exercise(
    "03.7",
    "Rename the cluster",
    hints=[
        "The variable `cluster_endpoint` keeps the old name. After the rename, you have to get it from the API again.",
        '`lab.cluster("boxoffice").describe()` returns a dictionary. The new name is under the key `"Endpoint"`.',
        "Almost the whole answer:\n"
        'rds.modify_db_cluster(DBClusterIdentifier="tickets", NewDBClusterIdentifier=..., ApplyImmediately=True)\n'
        'lab.cluster("boxoffice").wait_until_available()\n'
        'new_endpoint = lab.cluster("boxoffice").describe()[...]\n'
        "sell(100, new_endpoint)",
    ],
    wrong={
        "no-new-name": Wrong(
            "sell(100, cluster_endpoint)\n",
            "Rename it with `rds.modify_db_cluster`. Without `ApplyImmediately=True`, the new name waits for the "
            "maintenance window. If your cell ended with an error, read the message.",
        ),
        "not-sold": Wrong(
            _RENAME_CLUSTER + "sell(100, cluster_endpoint)\n",
            "After the rename, get the cluster's new `Endpoint` from the API, and sell ticket 100 through it.",
        ),
        "by-another-name": Wrong(
            _RENAME_CLUSTER + 'sell(100, instance_endpoint("tickets-3"))\n',
            "The instance endpoint hasn't changed, so it still works, but only until the next failover. Sell ticket "
            "100 through the cluster's new endpoint instead.",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "A cluster's endpoints contain its name. Rename the cluster, and they change [3.22].",
        tempting="**c**. The random part of the host name looks like the cluster's permanent id.",
        ask="In how many places is your database's host name hard-coded?",
    ),
)
def check_rename(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the cluster was renamed, and that ticket 100 was sold through its new cluster endpoint."""
    cluster = region.cluster(NEW_NAME)
    if cluster is None and (
        current_name := region.find_renamed_cluster(CLUSTER) or region.find_renamed_cluster(NEW_NAME)
    ):
        raise Mistake(
            "renamed",
            f"The cluster is called `{current_name}` now.",
            f"The name `{NEW_NAME}`.",
            f'Use `NewDBClusterIdentifier="{NEW_NAME}"`.',
        )
    if cluster is None:
        raise Mistake(
            "no-new-name",
            f"There's no cluster `{NEW_NAME}`.",
            f"This lesson's cluster, renamed to `{NEW_NAME}`.",
        )
    if region.cluster(CLUSTER) is not None:
        raise Mistake(
            "another-cluster",
            f"There are two clusters, `{CLUSTER}` and `{NEW_NAME}`.",
            "One cluster, renamed.",
            "Don't create a cluster. Rename the old one with `rds.modify_db_cluster`.",
        )
    writer = require_writer(cluster)
    sale = find_sale(region, cluster, writer, 100)
    if sale is None:
        raise Mistake("not-sold", "Ticket 100 hasn't been sold.", "Ticket 100, sold through the new name.")
    if not count_connections(region, cluster["Endpoint"]) or sale.host not in (None, cluster["Endpoint"]):
        raise Mistake(
            "by-another-name",
            f"Ticket 100 has been sold, but not through {cluster['Endpoint']}.",
            "A sale through the new cluster endpoint.",
        )
    return Passed(
        f"{cluster['Endpoint']} pointed to {sale.sold_by}, which sold ticket 100. The instance kept its name."
    )
