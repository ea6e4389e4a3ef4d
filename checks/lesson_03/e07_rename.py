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
time.sleep(lab.dns_ttl())  # until the old name leads nowhere
"""
_DELETE_SALE = """
!psql -q -h "$WRITER" -c "delete from sold where id = 100"
"""
_UNDO_RENAME = """
sold = own_name("tickets-3")
with psycopg.connect(host=sold) as box_office:
    box_office.execute("delete from sold where id = 100")
rds.modify_db_cluster(
    DBClusterIdentifier="boxoffice", NewDBClusterIdentifier="tickets", ApplyImmediately=True
)
rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier="tickets")
"""


@exercise(
    "03.7",
    "Rename it",
    hints=[
        "The old name in `$WRITER` doesn't update itself: someone has to ask the API again.",
        '`describe_db_clusters(DBClusterIdentifier="boxoffice")` returns the cluster, and its `Endpoint` is the new '
        "name.",
        "Nearly all of it:\n"
        'rds.modify_db_cluster(DBClusterIdentifier="tickets", NewDBClusterIdentifier=..., ApplyImmediately=True)\n'
        'cluster = rds.describe_db_clusters(DBClusterIdentifier="boxoffice")["DBClusters"][0]\n'
        'os.environ["WRITER"] = cluster[...]\n'
        'sell(100, os.environ["WRITER"])',
    ],
    wrong={
        "no-new-name": Wrong(
            'sell(100, os.environ["WRITER"])\n',
            "Rename it with `rds.modify_db_cluster`. Without `ApplyImmediately=True`, the new name waits for the "
            "maintenance window. (Have you already sold ticket 100? Delete it, and sell it under the new name.)",
            _DELETE_SALE,
        ),
        "not-sold": Wrong(
            _RENAME_CLUSTER + 'sell(100, os.environ["WRITER"])\n',
            "The cluster has its new name, but `$WRITER` still holds the old one, which leads nowhere. Ask the API "
            "for the new `Endpoint`. (Was the sale refused with 25006? Then `PGOPTIONS` from 03.6 is still set: `del "
            "os.environ['PGOPTIONS']`.)",
            _UNDO_RENAME,
        ),
        "by-another-name": Wrong(
            _RENAME_CLUSTER + 'sell(100, own_name("tickets-3"))\n',
            "The instance's own name hasn't changed, so it still works, but only until the next failover. "
            "Delete ticket 100, and sell it through the cluster's new endpoint.",
            _UNDO_RENAME,
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "A cluster's endpoints contain its name. Rename the cluster, and they change [3.22].",
        tempting="**c**. The strange part in the middle of the name looks like the real identity.",
        ask="In how many places is your database's address written down?",
    ),
)
def check_rename(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the cluster was renamed, and that ticket 100 was sold through its new writer endpoint."""
    cluster = region.cluster(NEW_NAME)
    if cluster is None and (
        current_name := region.find_renamed_cluster(CLUSTER) or region.find_renamed_cluster(NEW_NAME)
    ):
        raise Mistake(
            "renamed",
            f"The cluster is called `{current_name}` now.",
            f"The name `{NEW_NAME}`.",
            f'Rename it once more, with `DBClusterIdentifier="{current_name}"`.',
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
        )
    writer = require_writer(cluster)
    sale = find_sale(region, cluster, writer, 100)
    if sale is None:
        raise Mistake("not-sold", "Ticket 100 hasn't been sold.", "Ticket 100, sold through the new name.")
    if not count_connections(region, cluster["Endpoint"]) or sale.host not in (None, cluster["Endpoint"]):
        raise Mistake(
            "by-another-name",
            f"Ticket 100 has been sold, but not through {cluster['Endpoint']}.",
            "A sale through the new writer endpoint.",
        )
    return Passed(
        f"{cluster['Endpoint']} led to {sale.sold_by}, which sold ticket 100. The instance kept its name."
    )
