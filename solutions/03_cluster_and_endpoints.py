# ---
# jupyter:
#   jupytext:
#     formats: ipynb,py:percent
#   aurora_lab:
#     lesson: "03"
#     title: Cluster and endpoints
#     minutes: 25
#     objectives:
#       - read an Aurora host name, and say where it points before and after a failover
#       - explain what a reader does with a write, and with a read right after one
#       - choose the endpoint for an application's settings
#     when_late: Skip the optional sections. Nothing else depends on them.
#   kernelspec:
#     display_name: Python 3 (ipykernel)
#     language: python
#     name: python3
# ---

# %% [markdown] picture="03_four_endpoints.png"
# ## Four kinds of endpoints
#
# ![The cluster endpoint points to the writer, an instance endpoint to one instance, the reader endpoint to any reader,
# and a custom endpoint to a group that you choose](attachment:03_four_endpoints.png)
#
# A theater sells tickets. Its cluster, `tickets`, has a writer and two readers. Clients reach them through
# **endpoints**, which are host names:
#
# | endpoint | points to |
# |---|---|
# | cluster endpoint (the console's "writer endpoint") | the current writer [3.1] |
# | reader endpoint | one of the readers [3.2] |
# | instance endpoint | one instance, whatever its role [3.3] |
# | custom endpoint | a group that you choose [3.4] |

# %% [markdown] tags=["instructor"]
# | exercise | 03.1 | 03.2 | 03.3 | 03.4 | 03.5 | 03.6 | 03.7 | 03.8 |
# |---|---|---|---|---|---|---|---|---|
# | minutes | 7 | 7 | 8 | 9 | 7 | 8 | 7 | 7 |
#
# The core is 03.1, 03.2 and 03.8. The others are optional, and aren't part of the 25 minutes.

# %%
import os
import time
from concurrent.futures import ThreadPoolExecutor

import boto3
import psycopg

from aurora_lab import lab
from aurora_lab.course.scenarios.lesson_03 import BoxOfficeScenario, print_bars

# The login that all SQL in this notebook uses.
os.environ.update(PGUSER="clerk", PGPASSWORD="front-row-7", PGDATABASE="tickets")
rds = boto3.client("rds")
tickets = lab.cluster("tickets")
tickets.create()
tickets.add_instance("tickets-1", "us-west-2a")
tickets.add_instance("tickets-2", "us-west-2b")
tickets.add_instance("tickets-3", "us-west-2c", tier=0)  # first choice in a failover
lab.map()

# %% [markdown]
# ## 1 · Read a host name
#
# **Predict.** The cluster has three instances and no custom endpoints. How many host names can you connect to?
#
# - **a** 1
# - **b** 2
# - **c** 5

# %% predict="03.1"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("03.1", choice)

# %%
WHICH_INSTANCE = "select aurora_db_instance_identifier()"


def instance_endpoint(name):
    response = rds.describe_db_instances(DBInstanceIdentifier=name)
    return response["DBInstances"][0]["Endpoint"]["Address"]


cluster_endpoint = tickets.describe()["Endpoint"]
reader_endpoint = tickets.describe()["ReaderEndpoint"]
names = [instance_endpoint(name) for name in tickets.instances()]
print(*sorted([*names, cluster_endpoint, reader_endpoint]), sep="\n")
suffix = instance_endpoint("tickets-1").removeprefix("tickets-1.")
lab.reveal("03.1")

# %% [markdown]
# ### 03.1 Choose three host names
#
# Three programs need a host name from this list. The first must always reach the writer, and the second any reader.
# The third troubleshoots `tickets-2`. Paste each name between its quotes. The cell shows which instance answers today.

# %% exercise="03.1"
hosts = {
    "writer": "?",
    "reader": "?",
    "tickets-2": "?",
}
### BEGIN SOLUTION
hosts = {
    "writer": f"tickets.cluster-{suffix}",
    "reader": f"tickets.cluster-ro-{suffix}",
    "tickets-2": f"tickets-2.{suffix}",
}
### END SOLUTION
for key, host in hosts.items():
    try:
        print(key, "→", lab.query(host, WHICH_INSTANCE, retry=False)[0][0])
    except psycopg.Error as error:
        print(key, "→", error)

# %% check="03.1"
lab.check("03.1")

# %% [markdown] explains="03.1"
# `cluster-` marks the cluster endpoint, and `cluster-ro-` the read-only one. The rest is the same for all your
# endpoints in one account and Region [3.5].

# %% [markdown]
# ## 2 · A failover at the box office
#
# The next cell creates a table, and sells the first ticket. `host` is the box office's setting. Whoever set it up saw
# that it worked, and went home.

# %%
lab.query(
    cluster_endpoint,
    """create table if not exists sold (
      id integer primary key,
      sold_by text default aurora_db_instance_identifier(),
      at timestamptz default clock_timestamp())""",
)


def sell(number, host):
    sql = "insert into sold values (%s) returning sold_by"
    try:
        rows = lab.query(host, sql, number, retry=False)
        print(f"Ticket {number} was sold by {rows[0][0]}.")
    except psycopg.Error as error:
        print(f"Ticket {number} failed: {error}")


host = f"tickets-1.{suffix}"
sell(1, host)

# %% [markdown]
# **Predict.** After a failover, `tickets-2` is the writer. What happens to the next write?
#
# - **a** it succeeds, on `tickets-2`
# - **b** it fails, and so does every later one
# - **c** it fails, but a retry succeeds

# %% predict="03.2"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("03.2", choice)

# %%
rds.failover_db_cluster(
    DBClusterIdentifier="tickets",
    TargetDBInstanceIdentifier="tickets-2",
)
while tickets.writer() == "tickets-1":  # on AWS, the status may not change at once
    time.sleep(1)
tickets.wait_until_available()
sell(2, host)

# %%
lab.map()

# %% [markdown] tags=["result"]
# The cluster is healthy, but the box office can't sell. Use the error and the map to find out why.

# %% [markdown]
# ### 03.2 Sell the next ticket
#
# Get ticket 3 sold, in a way that also works after the next failover.

# %% exercise="03.2"
### BEGIN SOLUTION
host = cluster_endpoint
### END SOLUTION
sell(3, host)

# %% check="03.2"
lab.check("03.2")

# %% [markdown] tags=["instructor"]
# **03.2.** The given cell waits for the new writer [4.23]. Without that, a sale can fail to connect, or reach the old
# writer through a cached DNS answer. Applications on AWS see both errors, and have to retry.

# %% [markdown] explains="03.2"
# `host` was the instance endpoint of `tickets-1`. It stayed with that instance, which is now a reader, and a reader
# refuses every write [7.12]. If you see "read-only transaction" in an error, check which instance you're connected to.

# %% [markdown]
# ## Optional: connections, not queries
#
# Endpoints work through **DNS**, the system that translates host names to IP addresses. A DNS answer may be cached for
# its time to live (**TTL**). For Aurora, that's 5 seconds [3.16]. The lab's TTL is shorter: `lab.dns_ttl()` returns it.
#
# The theater's website uses a **connection pool**, a set of connections that it keeps open and reuses. At startup, it
# opens 20 connections to the reader endpoint, all at once.
#
# **Predict.** How are these 20 connections spread over the two readers?
#
# - **a** 10 on each
# - **b** most or all on one reader
# - **c** according to each reader's load

# %% predict="03.3"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("03.3", choice)


# %%
def connect(host):
    return psycopg.connect(host=host)  # unlike lab.query, this keeps the connection open


with ThreadPoolExecutor(20) as threads:  # 20 connections at once
    pool = list(threads.map(connect, [reader_endpoint] * 20))
print_bars([session.execute(WHICH_INSTANCE).fetchone()[0] for session in pool])
for session in pool:
    session.close()
lab.reveal("03.3")

# %% [markdown] tags=["result"]
# Each DNS answer names one reader, chosen at random [3.10]. All connections that use that answer go to the same reader,
# and stay there. So the reader endpoint balances **connections, not queries** [3.9]. (If you saw both readers, the
# answer expired while the pool was connecting.)

# %% [markdown]
# ### 03.3 Time the pool's connections
#
# This cell opens the connections one at a time, and then runs five queries on each. Set `pause`, in seconds, so that
# every connection gets a new DNS answer. Each reader should get at least 15 of the 100 queries.

# %% exercise="03.3"
pause = 0
### BEGIN SOLUTION
pause = lab.dns_ttl()
### END SOLUTION
pool = []
for _ in range(20):
    pool.append(connect(reader_endpoint))
    time.sleep(pause)
answers = []
for session in pool:
    for _ in range(5):
        answers.append(session.execute(WHICH_INSTANCE).fetchone()[0])
    session.close()
print_bars(answers)

# %% check="03.3"
lab.check("03.3")

# %% [markdown] explains="03.3"
# In a real pool, set a maximum connection lifetime of a few minutes instead. As connections are replaced, they spread
# over all readers, including new ones.

# %% [markdown]
# ## Optional: custom endpoints
#
# The monthly report slows down every other client on its reader, so it should have `tickets-3` to itself. The website
# should use all the other readers, **including any that you add later**.
#
# A custom endpoint has either a **static list** of members, or an **exclusion list** of instances to leave out [3.15].

# %% [markdown]
# **Predict.** The report's endpoint has `tickets-3` on a static list. The website's endpoint has it on an exclusion
# list. You add the reader `tickets-4`. Which endpoint uses it?
#
# - **a** both
# - **b** only the website's
# - **c** neither

# %% predict="03.4"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("03.4", choice)


# %%
def custom_endpoint(name):
    response = rds.describe_db_cluster_endpoints(DBClusterEndpointIdentifier=name)
    if not response["DBClusterEndpoints"]:
        raise LookupError(f"There's no custom endpoint named {name}.")
    return response["DBClusterEndpoints"][0]["Endpoint"]


def sample_endpoint(*names, times=12):
    """Connect several times, each with a new DNS answer, and show which instances reply."""
    print(f"Waiting for {times} new DNS answers ...")
    replies = {name: [] for name in names}
    for _ in range(times):
        for name in names:
            replies[name].append(lab.query(custom_endpoint(name), WHICH_INSTANCE)[0][0])
        time.sleep(lab.dns_ttl())
    for name in names:
        print(f"{name}:")
        print_bars(replies[name])


# %% [markdown]
# ### 03.4 Separate the report from the website
#
# 1. Create the custom endpoint `report` with the code below.
# 2. Create `website` in the same way, but with `ExcludedMembers` instead of `StaticMembers`.
# 3. Add the reader `tickets-4` in `us-west-2a`, with `tickets.add_instance`.
#
# ```python
# rds.create_db_cluster_endpoint(
#     DBClusterIdentifier="tickets",
#     DBClusterEndpointIdentifier=...,
#     EndpointType="READER",
#     StaticMembers=[...],
# )
# ```
#
# The cell's last line tests both endpoints, which takes about 7 seconds.

# %% exercise="03.4"
### BEGIN SOLUTION
rds.create_db_cluster_endpoint(
    DBClusterIdentifier="tickets",
    DBClusterEndpointIdentifier="report",
    EndpointType="READER",
    StaticMembers=["tickets-3"],
)
rds.create_db_cluster_endpoint(
    DBClusterIdentifier="tickets",
    DBClusterEndpointIdentifier="website",
    EndpointType="READER",
    ExcludedMembers=["tickets-3"],
)
tickets.add_instance("tickets-4", "us-west-2a")
### END SOLUTION
sample_endpoint("report", "website")

# %% check="03.4"
lab.check("03.4")

# %% [markdown]
# ## Optional: the report's reader is promoted
#
# This section needs the custom endpoints from 03.4.
#
# **Predict.** The report's `READER` endpoint has one member, `tickets-3`. A failover makes `tickets-3` the
# writer. What happens when the report connects?
#
# - **a** it runs on `tickets-3`, alongside all the writes
# - **b** it can't connect
# - **c** it runs on another reader

# %% predict="03.5"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("03.5", choice)

# %%
tickets.fail_over("tickets-3")
time.sleep(lab.dns_ttl())
report_endpoint = custom_endpoint("report")
try:
    print(lab.query(report_endpoint, WHICH_INSTANCE, retry=False))
except psycopg.Error as error:
    print(error)
lab.reveal("03.5")

# %% [markdown]
# ### 03.5 Change the member lists

# %% [markdown] tags=["result"]
# Change both lists with `rds.modify_db_cluster_endpoint(DBClusterEndpointIdentifier=..., ...)`:
#
# - The report needs two members, so that it still has a reader if one is promoted.
# - The website must not share an instance with the report, and should still get every new reader.

# %% exercise="03.5"
### BEGIN SOLUTION
group = ["tickets-2", "tickets-3"]
rds.modify_db_cluster_endpoint(DBClusterEndpointIdentifier="report", StaticMembers=group)
rds.modify_db_cluster_endpoint(DBClusterEndpointIdentifier="website", ExcludedMembers=group)
### END SOLUTION
time.sleep(lab.dns_ttl())
lab.query(report_endpoint, WHICH_INSTANCE, retry=False)

# %% check="03.5"
lab.check("03.5")

# %% [markdown] explains="03.5"
# Changing a list affects only new connections. Open ones stay where they are [3.15]. The console creates only endpoints
# of the type `ANY`, which keep a promoted member [3.14].

# %% [markdown]
# ## Optional: is the reader endpoint read-only?
#
# The theater closes for the summer, and the owner deletes all readers. A forgotten job still runs every night, and
# tries to empty the table `kept`, an archive of sales. It uses the reader endpoint, so it has always failed.

# %%
for name in tickets.readers():
    tickets.delete_instances(name)
time.sleep(lab.dns_ttl())
FILL_ARCHIVE = "truncate kept; insert into kept select *, clock_timestamp() from sold"
lab.query(cluster_endpoint, "create table kept (like sold, since timestamptz)")
lab.query(cluster_endpoint, FILL_ARCHIVE)

# %% [markdown]
# **Predict.** The cluster has no readers. The job runs `delete from kept` through the reader endpoint. What happens?
#
# - **a** the connection fails
# - **b** the `delete` is rejected, as usual
# - **c** the rows are deleted

# %% predict="03.6"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("03.6", choice)

# %%
print(lab.query(reader_endpoint, "delete from kept", retry=False))
lab.reveal("03.6")

# %% [markdown]
# ### 03.6 Configure the job's session

# %% [markdown] tags=["result"]
# The next cell restores the rows, and runs the job again. Make **PostgreSQL itself** reject the job's writes, whichever
# instance it reaches. Other clients must still be able to write.
#
# The connection parameter `options` applies settings to one session, in the form `"-c name=value"`. The setting that
# you need is `default_transaction_read_only`, which can be `on` or `off`.

# %% exercise="03.6"
options = ""
### BEGIN SOLUTION
options = "-c default_transaction_read_only=on"
### END SOLUTION
lab.query(cluster_endpoint, FILL_ARCHIVE)
try:
    with psycopg.connect(host=reader_endpoint, options=options) as session:
        job = session.execute("delete from kept").statusmessage
except psycopg.Error as error:
    job = str(error)
print(job)

# %% check="03.6"
lab.check("03.6")

# %% [markdown] explains="03.6"
# This setting prevents accidents, but a session can turn it off. To enforce read-only access, use a database user that
# has only the `select` privilege. The reader endpoint may also point to the writer briefly after a failover [3.12].

# %% [markdown]
# ## Optional: rename the cluster
#
# **Predict.** You rename the cluster to `boxoffice`. What happens to its cluster and reader endpoints?
#
# - **a** it gets new ones, and the old ones still work
# - **b** it gets new ones, and the old ones stop working
# - **c** they stay the same

# %% predict="03.7"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("03.7", choice)

# %% [markdown]
# ### 03.7 Rename the cluster
#
# 1. Call `rds.modify_db_cluster` with `DBClusterIdentifier`, `NewDBClusterIdentifier` and `ApplyImmediately=True`.
# 2. Wait for it: `lab.cluster("boxoffice").wait_until_available()`. Then let the DNS answer expire:
#    `time.sleep(lab.dns_ttl())`.
# 3. Try `sell(100, cluster_endpoint)`.
# 4. Look up `"Endpoint"` in `lab.cluster("boxoffice").describe()`, and sell ticket 100 through it.

# %% exercise="03.7"
### BEGIN SOLUTION
rds.modify_db_cluster(
    DBClusterIdentifier="tickets",
    NewDBClusterIdentifier="boxoffice",
    ApplyImmediately=True,
)
lab.cluster("boxoffice").wait_until_available()
time.sleep(lab.dns_ttl())
sell(100, cluster_endpoint)
new_endpoint = lab.cluster("boxoffice").describe()["Endpoint"]
sell(100, new_endpoint)
### END SOLUTION

# %% check="03.7"
lab.check("03.7")

# %% [markdown] explains="03.7"
# On AWS, you then have to stop and start the cluster for TLS to work with the new names [3.22]. The next part gives the
# cluster its old name back, and adds a reader.

# %% [markdown]
# ## 3 · Read what you just wrote
#
# The box office sells seats through the cluster endpoint. After each sale, its web page reads the number of free seats
# through the reader endpoint. `set_up()` creates the table `seats`, with 500 free ones.


# %%
box_office = BoxOfficeScenario(tickets)
box_office.set_up()


def sell_seats(write_host, read_host):
    with (
        psycopg.connect(host=write_host, autocommit=True) as office,
        psycopg.connect(host=read_host, autocommit=True) as page,
    ):
        for _ in range(10):
            sale = office.execute("update seats set free = free - 1 returning free")
            free = sale.fetchone()[0]
            shown = page.execute("select free from seats").fetchone()[0]
            print(f"{free} seats are free. The page shows {shown}.")
            box_office.record_page(shown, free)  # for your results


# %% [markdown]
# **Predict.** The writer and the readers share one volume. What does the page show right after a sale is committed?
#
# - **a** always the new number
# - **b** often an older number
# - **c** an error, because the row is locked

# %% predict="03.8"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("03.8", choice)

# %%
sell_seats(cluster_endpoint, reader_endpoint)
lab.reveal("03.8")

# %% [markdown] tags=["result"]
# That's a **stale read**. The delay is called **replica lag**. It's too short for a person to notice, but not for a
# program. (If all ten numbers match, your computer was busy. Run the cell again.)

# %% [markdown]
# ### 03.8 Choose the page's endpoints
#
# A colleague wants to write and read through the same endpoint. Run her cell, and read the error. Then correct it,
# so that the page shows the number from the latest sale, even after a failover.
#
# Twenty screens in the lobby show the same number, and refresh it every second. Choose their host, too. They must not
# slow down the sales.

# %% exercise="03.8"
write_host = reader_endpoint
read_host = reader_endpoint
lobby_host = ...
### BEGIN SOLUTION
write_host = cluster_endpoint
read_host = cluster_endpoint
lobby_host = reader_endpoint
### END SOLUTION
sell_seats(write_host, read_host)

# %% check="03.8"
lab.check("03.8")

# %% [markdown] explains="03.8"
# Use the reader endpoint for reads that can be a moment behind, such as those of the lobby's screens. Lesson 17 has more ways to avoid stale
# reads.

# %% [markdown] tags=["instructor"]
# **After 03.8.** Ask which endpoints belong in an application's configuration. Usually it's the cluster endpoint and
# the reader endpoint. Use custom endpoints to isolate workloads, and instance endpoints only for troubleshooting.

# %% [markdown]
# ## Clean up
#
# This cell skips the final snapshot, which you shouldn't do in production.

# %%
tickets.delete()
lab.progress()

# %% [markdown]
# ## Summary
#
# - Send writes to the cluster endpoint. An instance endpoint doesn't follow a failover [3.3].
# - A reader refuses writes [7.12], and lags slightly behind the writer [1.15].
# - To read what you just wrote, use the cluster endpoint. Send other reads to the reader endpoint [3.2].

# %% [markdown]
# **That's the end of this lesson.** Can you build a cluster
# with the tools that you'd use at work? Choose the AWS CLI and psql in [lesson
# 05](05_hands_on_psql.ipynb), or the web console in [lesson 19](19_hands_on_console.ipynb).
#
# The rest of this page is optional, or for reference.

# %% [markdown]
# ## Optional: the same on AWS
#
# The next cells use a real AWS account and cost money. To enable them, remove the `#` in the first one, and enter a
# profile from your `~/.aws` folder. They don't work on AWS's free plan [8.46]. The rest of the notebook stays in the
# lab.
#
# `aurora-lab aws plan 03 --profile my-profile` shows what they cost. The last cell lists what they created, and deletes
# it when you run it again. You can also run `aurora-lab aws teardown 03 --profile my-profile`.
#
# These cells show something that the lab can't: real DNS answers, and how quickly they change.

# %% tags=["real-aws"]
# lab.use_real_aws("my-profile")

# %% tags=["real-aws"]
# %%real_aws 03 | 2 Aurora db.t4g.medium
import secrets

real, mine = lab.aws.rds, lab.aws.name  # a name that is unique in this account
real.create_db_cluster(
    DBClusterIdentifier=mine,
    Engine="aurora-postgresql",
    EngineVersion=lab.aws.engine_version(),
    MasterUsername="clerk",
    MasterUserPassword=secrets.token_urlsafe(20),
    Tags=lab.aws.tags,
)
for name in (f"{mine}-1", f"{mine}-2"):
    real.create_db_instance(
        DBInstanceIdentifier=name,
        DBClusterIdentifier=mine,
        Engine="aurora-postgresql",
        DBInstanceClass="db.t4g.medium",
        PubliclyAccessible=False,
        Tags=lab.aws.tags,
    )
for name in (f"{mine}-1", f"{mine}-2"):
    real.get_waiter("db_instance_available").wait(DBInstanceIdentifier=name)

# %% [markdown]
# Look up each endpoint's IP address. The addresses belong to the account's private network, so the cell doesn't
# connect to them. (Some home routers block DNS responses that contain private addresses. Then the cell prints
# `no answer`.)

# %% tags=["real-aws"]
# %%real_aws
import socket


def address(host):
    try:
        return socket.gethostbyname(host)
    except OSError:
        return "no answer"


cluster = real.describe_db_clusters(DBClusterIdentifier=mine)["DBClusters"][0]
for member in cluster["DBClusterMembers"]:
    name = member["DBInstanceIdentifier"]
    item = real.describe_db_instances(DBInstanceIdentifier=name)["DBInstances"][0]
    print(address(item["Endpoint"]["Address"]), name, "writes:", member["IsClusterWriter"])
print(address(cluster["Endpoint"]), "the cluster endpoint")
print(address(cluster["ReaderEndpoint"]), "the reader endpoint")

# %% [markdown]
# Then fail over, and see how long DNS keeps returning the old address. Typically, it changes in under 30 s [3.18].

# %% tags=["real-aws"]
# %%real_aws
before, since = address(cluster["Endpoint"]), time.monotonic()
real.failover_db_cluster(DBClusterIdentifier=mine)
while address(cluster["Endpoint"]) == before and time.monotonic() - since < 180:
    time.sleep(1)
took = time.monotonic() - since
print(f"{before} → {address(cluster['Endpoint'])} after {took:.0f} s")

# %% tags=["real-aws"]
# %%real_aws
lab.aws.remove_everything()

# %% [markdown]
# ## Commands to use at work
#
# These commands assume a cluster `tickets` with the writer `tickets-1`, the readers `tickets-2` to `tickets-5`, and a
# login in `PGUSER`, `PGPASSWORD` and `PGDATABASE`.
#
# List the endpoints, and add two custom ones.
#
# ```sh
# aws rds describe-db-cluster-endpoints --db-cluster-identifier tickets &&
# aws rds create-db-cluster-endpoint --db-cluster-identifier tickets \
#   --db-cluster-endpoint-identifier report --endpoint-type READER \
#   --static-members tickets-2 tickets-3 &&
# aws rds create-db-cluster-endpoint --db-cluster-identifier tickets \
#   --db-cluster-endpoint-identifier website --endpoint-type READER \
#   --excluded-members tickets-2 tickets-3
# ```
#
# Open a read-only session, and see which instance it reaches.
#
# ```sh
# READER=$(aws rds describe-db-clusters --db-cluster-identifier tickets \
#   --query 'DBClusters[0].ReaderEndpoint' --output text)
# PGOPTIONS='-c default_transaction_read_only=on' \
#   psql -h "$READER" -c 'select aurora_db_instance_identifier()'
# ```
#
# Fail over to a specific reader. This drops the writer's connections, and stops writes for a moment.
#
# ```sh
# aws rds failover-db-cluster --db-cluster-identifier tickets \
#   --target-db-instance-identifier tickets-2 &&
# until [ "$(aws rds describe-db-clusters --db-cluster-identifier tickets --output text \
#   --query 'DBClusters[0].DBClusterMembers[?IsClusterWriter].DBInstanceIdentifier')" = tickets-2 ]; do
#   sleep 5
# done &&
# aws rds wait db-cluster-available --db-cluster-identifier tickets
# ```

# %% [markdown]
# ## Real versus simulated
#
# | real here | simulated here | only on AWS |
# |---|---|---|
# | which instance each name points to, and what it rejects | DNS: every client on this computer gets the same answer | several DNS servers, each with its own cache |
# <!-- held by test_writer_endpoint_reaches_writer_and_reader_endpoint_all_readers, test_reader_endpoint_resolves_to_writer_without_readers | test_connections_within_ttl_reach_same_instance -->
# | cached DNS answers after a change | the TTL is shorter than 5 seconds [3.16] | a failover that changes DNS in under 30 s [3.18] |
# <!-- held by test_answer_is_cached_until_ttl_expires | test_to_real_seconds_divides_by_scale -->
# | custom endpoints, their types and lists | they're available immediately | more than 5 per cluster, on request [3.15] |
# <!-- held by test_custom_endpoints_follow_member_lists_failover_and_deletion | test_custom_endpoints_follow_member_lists_failover_and_deletion -->
# | a reader that returns stale rows | the replica lag: a set delay of 20 ms | a lag that varies with the load [1.15] |
# <!-- held by test_aurora_replica_lag_is_what_a_reader_sees | test_replica_lag_setting_delays_commits_on_readers_but_not_promotion -->
# | encrypted connections to each endpoint | the certificate authority | AWS's certificates [3.23] |
# <!-- held by test_server_certificate_matches_every_endpoint_kind_but_no_other_domain | test_ca_name_constraints_permit_only_aws_and_loopback -->

# %% [markdown]
# ## What next?
#
# Ready for more? Go on with [lesson 05](05_hands_on_psql.ipynb) or [lesson 19](19_hands_on_console.ipynb).
#
# If you're taking every lesson, continue with [lesson 04](04_the_storage_layer.ipynb). It shuts down storage nodes
# until writes stop.
