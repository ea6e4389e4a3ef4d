from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import count_connections, format_names, parse_string, read_dict, require_cluster
from .common import CLUSTER, instance_endpoint

_WRITER_HOST = "tickets.cluster-{suffix}"
_READER_HOST = "tickets.cluster-ro-{suffix}"
_INSTANCE_HOST = "tickets-2.{suffix}"


def _connect_to_hosts_code(writer: str, reader: str, instance: str) -> str:
    return f"""
hosts = {{"writer": f"{writer}", "reader": f"{reader}", "tickets-2": f"{instance}"}}
for host in hosts.values():
    try:
        print(lab.query(host, WHICH_INSTANCE, retry=False))
    except psycopg.Error as error:
        print(error)
"""


@exercise(
    "03.1",
    "Fix three host names",
    hints=[
        "Compare the part between the first dot and the suffix. It tells you the kind of endpoint.",
        "`cluster-` and `cluster-ro-` go right before the suffix. An instance endpoint has neither.",
        "Almost the whole answer:\n"
        '"writer": f"tickets.cluster-{suffix}",\n'
        '"reader": f"tickets.cluster-...",\n'
        '"tickets-2": f"tickets-2...."',
    ],
    wrong={
        "writer-name": Wrong(
            _connect_to_hosts_code("tickets.{suffix}", _READER_HOST, _INSTANCE_HOST),
            "`tickets.SUFFIX` would be an instance named tickets. "
            "The cluster endpoint has `cluster-` right before the suffix.",
        ),
        "reader-name": Wrong(
            _connect_to_hosts_code(_WRITER_HOST, "tickets-ro.cluster-{suffix}", _INSTANCE_HOST),
            "The reader endpoint has `cluster-ro-` right before the suffix. With just `cluster-`, it's a cluster "
            "endpoint: `tickets-ro.cluster-SUFFIX` would belong to a cluster named tickets-ro.",
        ),
        "ro-twice": Wrong(
            _connect_to_hosts_code(_WRITER_HOST, "tickets-ro.cluster-ro-{suffix}", _INSTANCE_HOST),
            "`cluster-ro-` is in the right place. But the part before the first dot is the cluster's name, and no "
            "cluster is named tickets-ro.",
        ),
        "not-the-role": Wrong(
            _connect_to_hosts_code("tickets-1.{suffix}", _READER_HOST, _INSTANCE_HOST),
            "That's an instance endpoint: it points to the same instance, whatever its role. A name that "
            "always points to the writer, or to a reader, begins with the cluster's name: see the table at the top.",
        ),
        "instance-name": Wrong(
            _connect_to_hosts_code(_WRITER_HOST, _READER_HOST, "tickets-2.cluster-{suffix}"),
            "An instance endpoint has no `cluster-` in it. "
            "`tickets-2.cluster-SUFFIX` would be the cluster endpoint of a "
            "cluster named tickets-2.",
        ),
    },
    variables=("hosts",),
    prediction=Prediction(
        "abc",
        "c",
        "The cluster endpoint [3.1], the reader endpoint [3.2], and one instance endpoint for each of the three "
        "instances [3.3].",
        tempting="**b**. Every tutorial shows the cluster and reader endpoints, but few mention instance endpoints.",
        ask="Which of the five names is in your application's configuration?",
        question="A cluster has a writer and two readers, and nobody has created a custom endpoint. How many "
        "host names can you connect to?",
    ),
)
def check_endpoint_names(region: RegionView, evidence: Evidence) -> Passed:
    """Check that `hosts` has the three host names that the API reports, and that each was connected to."""
    cluster = require_cluster(region, CLUSTER)
    hosts = read_dict(evidence, "hosts", "writer", "reader", "tickets-2")
    expected_hosts = {
        "writer": cluster["Endpoint"],
        "reader": cluster["ReaderEndpoint"],
        "tickets-2": instance_endpoint(region, "tickets-2"),
    }
    for key, host in expected_hosts.items():
        answer = parse_string(hosts[key], f'hosts["{key}"]').lower()
        if answer != host:
            kind = "instance" if key == "tickets-2" else key
            wrong_prefixes = {
                "writer": f"{CLUSTER}.",
                "reader": f"{CLUSTER}-ro.",
                "instance": "tickets-2.cluster-",
            }
            if kind != "instance" and answer in {
                instance_endpoint(region, name) for name in region.instances(CLUSTER)
            }:
                mistake_name = "not-the-role"
            elif kind == "reader" and answer == host.replace(CLUSTER, f"{CLUSTER}-ro", 1):
                mistake_name = "ro-twice"
            else:
                mistake_name = f"{kind}-name" if answer.startswith(wrong_prefixes[kind]) else "other-name"
            raise Mistake(
                mistake_name,
                f'`hosts["{key}"]` is {answer or "empty"}.',
                f"The {'cluster' if kind == 'writer' else kind} "
                f"endpoint{' of tickets-2' if kind == 'instance' else ''}.",
                "Compare it with the table at the top, part by part.",
            )
    since = cluster["ClusterCreateTime"]
    unused_hosts = [host for host in expected_hosts.values() if not count_connections(region, host, since)]
    if unused_hosts:
        raise Mistake(
            "not-tried",
            f"Nobody has connected to {unused_hosts[0]}.",
            "A connection to each of the three.",
            "The lower half of the cell does that. Run the whole cell.",
        )
    seen = [
        f"{key} points to {format_names(count_connections(region, host, since))}"
        for key, host in expected_hosts.items()
    ]
    return Passed(f"{'; '.join(seen)}.")
