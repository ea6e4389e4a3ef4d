# ---
# jupyter:
#   jupytext:
#     formats: ipynb,py:percent
#   aurora_lab:
#     lesson: "03"
#     title: Cluster and endpoints
#     minutes: 55
#     objectives:
#       - read an Aurora host name, and know where it leads today and after a failover
#       - spread connections over readers, and know why queries don't spread on their own
#       - give each client the endpoint it needs, or its own group of instances
#       - know when a name with `-ro` in it can write, and how to prevent that
#     when_late: Skip 03.5 and 03.7. Nothing else needs them.
#   kernelspec:
#     display_name: Python 3 (ipykernel)
#     language: python
#     name: python3
# ---

# %% [markdown]
# ## Names that lead to instances
#
# A theater sells tickets. Its cluster has a writer and two readers, and clients reach them through **endpoints**: host
# names.
#
# | endpoint | host name | leads to |
# |---|---|---|
# | cluster, or writer | `tickets.cluster-ID.us-west-2.rds.amazonaws.com` | whichever instance is the writer now [3.1] |
# | reader | `tickets.cluster-ro-ID.…` | one of the readers [3.2] |
# | instance | `tickets-1.ID.…` | this instance, whatever its role [3.3] |
# | custom | `NAME.cluster-custom-ID.…` | a group you choose [3.4] |
#
# `ID` is the same for all your endpoints in one account and Region [3.5].

# %%
import os
import time
from concurrent.futures import ThreadPoolExecutor

import boto3
import psycopg

from aurora_lab import lab

os.environ.update(PGUSER="clerk", PGPASSWORD="front-row-7", PGDATABASE="tickets")
rds = boto3.client("rds")
rds.create_db_cluster(
    DBClusterIdentifier="tickets",
    Engine="aurora-postgresql",
    DatabaseName="tickets",
    MasterUsername="clerk",
    MasterUserPassword="front-row-7",
)
tickets = lab.cluster("tickets")
add, remove = tickets.add, tickets.remove
for number, zone in enumerate(("us-west-2a", "us-west-2b", "us-west-2c"), start=1):
    add(f"tickets-{number}", zone)
lab.map()


# %%
def own_name(instance):
    """The instance endpoint."""
    found = rds.describe_db_instances(DBInstanceIdentifier=instance)["DBInstances"]
    return found[0]["Endpoint"]["Address"]


own_name("tickets-1")

# %% [markdown]
# ## 1 · Read a name
#
# **Predict.** Nobody has created a custom endpoint. How many of this cluster's host names can you connect to?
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

# %% [markdown]
# ### 03.1 Three names, three mistakes
#
# A colleague builds the names himself. `label` is right: it's the ending they all share. Run the cell, compare the
# names with the table at the top, and fix all three, so that each leads where its key says.

# %% exercise="03.1"
label = own_name("tickets-1").partition(".")[2]
hosts = {
    "writer": f"tickets.{label}",
    "reader": f"tickets-ro.cluster-{label}",
    "tickets-2": f"tickets-2.cluster-{label}",
}
### BEGIN SOLUTION
hosts = {
    "writer": f"tickets.cluster-{label}",
    "reader": f"tickets.cluster-ro-{label}",
    "tickets-2": f"tickets-2.{label}",
}
### END SOLUTION
for key, host in hosts.items():
    try:
        with psycopg.connect(host=host) as session:
            who = session.execute("select aurora_db_instance_identifier()").fetchone()
        print(key, "→", *who)
    except psycopg.Error as error:
        print(key, "→", str(error).strip())

# %% check="03.1"
lab.check("03.1")

# %% [markdown]
# In a real program, ask the API for the names instead of building them. They're in `Endpoint` and `ReaderEndpoint`.
#
# ## 2 · Which name stays right?
#
# Each ticket records who sold it, and when. The box office connects to the writer by its instance name, which is in the
# settings. It works:

# %%
cluster = rds.describe_db_clusters(DBClusterIdentifier="tickets")["DBClusters"][0]
os.environ.update(WRITER=cluster["Endpoint"], READER=cluster["ReaderEndpoint"])
os.environ["TABLE"] = """create table sold (id integer primary key,
  sold_by text default aurora_db_instance_identifier(),
  at timestamptz default clock_timestamp())"""
# !psql -h "$WRITER" -c "$TABLE"


def sell(number, host):
    """Sell one ticket through a host name, and print who sold it."""
    statement = "insert into sold (id) values (%s) returning sold_by"
    try:
        with psycopg.connect(host=host) as box_office:
            by = box_office.execute(statement, [number]).fetchone()[0]
        print(f"ticket {number}: sold by {by}")
    except psycopg.Error as error:
        print(f"ticket {number}: {error.sqlstate or ''} {error}")


host = own_name("tickets-1")
sell(1, host)

# %% [markdown]
# **Predict.** After a failover, `tickets-2` is the writer. Where does the name in the settings lead now?
#
# - **a** to `tickets-2`
# - **b** to `tickets-1`, which is now a reader
# - **c** nowhere

# %% predict="03.2"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("03.2", choice)

# %% [markdown]
# ### 03.2 Break it, and repair it
#
# 1. Fail over to `tickets-2`: `rds.failover_db_cluster`, with `TargetDBInstanceIdentifier`. Then run
#    `tickets.settle()`: `tickets-1` has to restart, and `settle` waits until the cluster and all its instances are
#    available.
# 2. Sell ticket 2 with the old setting, `sell(2, host)`, and read the error.
# 3. Put a better name into `host`, one that will still be right after the next failover. Sell ticket 3.

# %% exercise="03.2"
### BEGIN SOLUTION
rds.failover_db_cluster(
    DBClusterIdentifier="tickets",
    TargetDBInstanceIdentifier="tickets-2",
)
rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier="tickets")
rds.get_waiter("db_instance_available").wait(DBInstanceIdentifier="tickets-1")
sell(2, host)
host = os.environ["WRITER"]
time.sleep(lab.dns_ttl())
sell(3, host)
### END SOLUTION
lab.map()

# %% check="03.2"
lab.check("03.2")

# %% [markdown] tags=["instructor"]
# **03.2, 7 minutes.** Two surprises can get in the way. Right after the failover, the old writer is restarting, so
# ticket 2 fails with a broken connection instead of 25006. And while an old DNS answer is still cached, the writer
# endpoint can lead to the old writer, so ticket 3 gets 25006. A program on AWS sees both. The answer is the same: wait,
# and sell again.

# %% [markdown]
# `25006` is PostgreSQL's code for a write in a read-only transaction: the old name now leads to a reader. If ticket 3
# failed too, your machine was still using an old DNS answer: each one is good for 5 seconds [3.16], or `lab.dns_ttl()`
# seconds here. A name says where to connect **next**. An open connection never moves [3.19].
#
# ## 3 · Connections, not queries
#
# When a website starts, it opens a pool of 20 connections through the reader endpoint, all at once, and keeps them
# open. Two readers are behind that name.
#
# **Predict.** How do the 20 connections spread out?
#
# - **a** 10 and 10
# - **b** most or all on one reader
# - **c** according to how busy each reader is

# %% predict="03.3"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("03.3", choice)

# %%
WHO = "select aurora_db_instance_identifier()"


def show(names):
    """A bar for each instance that has answered."""
    for name in sorted(set(names)):
        bar = "█" * round(40 * names.count(name) / len(names))
        print(f"{name:10} {bar} {names.count(name)}")


def connect(_):
    return psycopg.connect(host=os.environ["READER"])


with ThreadPoolExecutor(20) as threads:  # all at once
    pool = list(threads.map(connect, range(20)))
show([connection.execute(WHO).fetchone()[0] for connection in pool])
for connection in pool:
    connection.close()

# %% [markdown]
# The reader endpoint balances **connections** [3.9] through DNS: each answer is one reader, chosen at random [3.10].
# Everyone who connects while an answer is still good goes to the same reader, and all their queries run there. (Did you
# see both readers? Then an answer expired partway through: here, it's good for `lab.dns_ttl()` seconds.)
#
# ### 03.3 One pool, both readers
#
# This time, the cell opens one connection after another, and waits `pause` seconds after each. Choose `pause` so that
# every connection gets a new DNS answer, no matter how fast your machine is. (In the lab, an answer is good for
# `lab.dns_ttl()` seconds, not for 5.) The cell then runs 5 queries on each connection. Of these 100 queries, each
# reader should answer at least 15.

# %% exercise="03.3"
pause = 0
### BEGIN SOLUTION
pause = lab.dns_ttl()
### END SOLUTION
pool = []
for _ in range(20):
    pool.append(psycopg.connect(host=os.environ["READER"]))
    time.sleep(pause)
answers = [session.execute(WHO).fetchone()[0] for session in pool for _ in range(5)]
show(answers)
for connection in pool:
    connection.close()

# %% check="03.3"
lab.check("03.3")

# %% [markdown]
# A real pool doesn't have to wait when it starts. It closes each connection after a few minutes and opens a new one, so
# the connections spread out on their own, even to a reader that was added later.
#
# ## 4 · Your own groups
#
# The theater's monthly report reads everything, and slows down anyone who shares a reader with it. It should have
# `tickets-3` to itself. The website should have all the other readers, **including the ones you add next year**.


# %%
def host_of(endpoint):
    """The host name of a custom endpoint."""
    found = rds.describe_db_cluster_endpoints(DBClusterEndpointIdentifier=endpoint)
    return found["DBClusterEndpoints"][0]["Endpoint"]


def visit(host, times=12):
    """Connect again and again, each time with a fresh DNS answer, and show who answers."""
    names = []
    for _ in range(times):
        names += lab.ask(host, WHO)[0]
        time.sleep(lab.dns_ttl())
    show(names)


# %% [markdown]
# A custom endpoint has a type and one list: a list of members or a list of exceptions, never both [3.15].
#
# **Predict.** The website's endpoint has a list of exceptions, `["tickets-3"]`. The report's endpoint has a list of
# members, `["tickets-3"]`. You add the reader `tickets-4`. Which of the two leads to it?
#
# - **a** both
# - **b** the website's
# - **c** neither, until you add it

# %% predict="03.4"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("03.4", choice)

# %% [markdown]
# ### 03.4 Report and website
#
# 1. Create the custom endpoints `report` and `website`, both with the type `READER` and with the lists above:
#    `rds.create_db_cluster_endpoint`, with `StaticMembers` or `ExcludedMembers`.
# 2. Add the reader `tickets-4` in `us-west-2a`. The last lines of the cell then visit both endpoints, 12 times each,
#    and wait for a new DNS answer every time. That takes about 15 seconds.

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
add("tickets-4", "us-west-2a")
### END SOLUTION
for name in ("report", "website"):
    print(name)
    visit(host_of(name))

# %% check="03.4"
lab.check("03.4")

# %%
lab.map()

# %% [markdown]
# ## 5 · The report's reader is promoted
#
# One night, the writer `tickets-2` dies, and `tickets-3` happens to be the one that takes over.
#
# **Predict.** The report starts. Its endpoint has the type `READER` and a single member, `tickets-3`. Where does it
# lead?
#
# - **a** to `tickets-3`, alongside all the writes
# - **b** not to `tickets-3`: it's not a reader anymore
# - **c** to the other readers

# %% predict="03.5"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("03.5", choice)

# %%
rds.failover_db_cluster(
    DBClusterIdentifier="tickets",
    TargetDBInstanceIdentifier="tickets-3",
)
tickets.settle()
time.sleep(lab.dns_ttl())
os.environ["REPORT"] = host_of("report")
# !psql -h "$REPORT" -c "select count(*) from sold"

# %% [markdown]
# ### 03.5 Repair the report
#
# Change both endpoints (`rds.modify_db_cluster_endpoint`) so that
#
# - the report runs again, on a reader, and has a second instance of its own, in case that reader gets promoted, too;
# - the website never shares an instance with it, and still gets every reader you add.

# %% exercise="03.5"
### BEGIN SOLUTION
group = ["tickets-2", "tickets-3"]
rds.modify_db_cluster_endpoint(DBClusterEndpointIdentifier="report", StaticMembers=group)
rds.modify_db_cluster_endpoint(
    DBClusterEndpointIdentifier="website", ExcludedMembers=["tickets-2", "tickets-3"]
)
### END SOLUTION
# !psql -h "$REPORT" -c "select aurora_db_instance_identifier(), count(*) from sold"
lab.map()

# %% check="03.5"
lab.check("03.5")

# %% [markdown]
# Anyone who connected before you changed the lists stays connected: changing the members doesn't close any connections
# [3.15].
#
# ## 6 · Is `-ro` read-only?
#
# It's summer, the theater is closed, and the owner removes all readers. A job that everyone has forgotten about still
# runs every night, through the reader endpoint: "nothing can go wrong there".

# %%
remove("tickets-1", "tickets-2", "tickets-4")
time.sleep(lab.dns_ttl())
os.environ["KEPT"] = "create table kept (like sold, since timestamptz)"
os.environ["KEEP"] = "truncate kept; insert into kept select *, clock_timestamp() from sold"
os.environ["JOB"] = "delete from kept"
# !psql -q -h "$WRITER" -c "$KEPT" -c "$KEEP"

# %% [markdown]
# **Predict.** The table `kept` is a copy of `sold`. The job runs `delete from kept`, and it connects through `$READER`.
# What happens?
#
# - **a** no connection: there's no reader behind the name
# - **b** it's refused, as always
# - **c** the rows are gone

# %% predict="03.6"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("03.6", choice)

# %%
# !psql -h "$READER" -c "$JOB"
# !psql -h "$READER" -At -c "show transaction_read_only"

# %% [markdown]
# ### 03.6 Make the job harmless
#
# The first line of the cell brings the rows back. You write the second: run the job through `$READER` again, but make
# **PostgreSQL itself** refuse to write, no matter which instance is behind the name. Store what psql prints in `job`
# (`job = !psql …` keeps errors, too).
#
# With the setting `default_transaction_read_only=on`, a session is read-only from the start. psql takes settings from
# the variable `PGOPTIONS`, in the form `"-c name=value"`, quotes included. Set it for this one command, in front of
# `psql`: everyone else still has to be able to write.

# %% exercise="03.6"
# !psql -q -h "$WRITER" -c "$KEEP"
job = []
### BEGIN SOLUTION
# job = !PGOPTIONS="-c default_transaction_read_only=on" psql -h "$READER" -c "$JOB"
### END SOLUTION
print(*job, sep="\n")
for_others = os.environ.get("PGOPTIONS", "")  # what the next command would get

# %% check="03.6"
lab.check("03.6")

# %% [markdown]
# ## 7 · A new name for the theater
#
# **Predict.** You're renaming the cluster to `boxoffice`. Your programs use the cluster's endpoints.
# What happens to those names?
#
# - **a** there are new ones, and the old ones still work
# - **b** there are new ones, and the old ones are gone
# - **c** they stay the same

# %% predict="03.7"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("03.7", choice)

# %% [markdown]
# ### 03.7 Rename it
#
# 1. Rename the cluster: `rds.modify_db_cluster`, with `NewDBClusterIdentifier` and `ApplyImmediately=True`.
# 2. Try to sell ticket 100 through `$WRITER`, unchanged. What does the error say?
# 3. Ask the API for the new endpoint, put it into `$WRITER`, and sell ticket 100.

# %% exercise="03.7"
### BEGIN SOLUTION
rds.modify_db_cluster(
    DBClusterIdentifier="tickets",
    NewDBClusterIdentifier="boxoffice",
    ApplyImmediately=True,
)
rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier="boxoffice")
time.sleep(lab.dns_ttl())
sell(100, os.environ["WRITER"])
cluster = rds.describe_db_clusters(DBClusterIdentifier="boxoffice")["DBClusters"][0]
os.environ["WRITER"] = cluster["Endpoint"]
sell(100, os.environ["WRITER"])
### END SOLUTION

# %% check="03.7"
lab.check("03.7")

# %% [markdown] tags=["instructor"]
# **After 03.7.** Ask the room: which of today's names would you put in a program? The cluster endpoint and the reader
# endpoint, read from the API or from a single place in the settings. A custom endpoint, if certain clients have to stay
# apart. An instance endpoint only to look at one particular instance.

# %% [markdown]
# ## Clean up

# %%
last = rds.describe_db_instances(DBInstanceIdentifier="tickets-3")["DBInstances"][0]
house = last["DBClusterIdentifier"]  # boxoffice, if you have renamed it
found = rds.describe_db_cluster_endpoints(DBClusterIdentifier=house)
for item in found["DBClusterEndpoints"]:
    if item["EndpointType"] == "CUSTOM":
        name = item["DBClusterEndpointIdentifier"]
        rds.delete_db_cluster_endpoint(DBClusterEndpointIdentifier=name)
lab.cluster(house).delete()
lab.progress()

# %% [markdown]
# ## Optional: the same on AWS
#
# The next cells use a real AWS account and cost money. They do nothing until you tell them to: remove the `#` in the
# first one, and name a profile from your `~/.aws` folder. The rest of the notebook stays in the lab.
#
# `aurora-lab aws plan 03 --profile my-profile` shows what they create and cost, and checks your permissions and default
# VPC [8.47]. Everything is tagged `made-by=aurora-lab`. The last cell lists what's yours; run it again to delete it.
# Without this notebook, run `aurora-lab aws teardown 03 --profile my-profile --region us-east-1`, with your profile
# and Region.
#
# Here's what the lab couldn't show you: how real DNS answers, and when its answers change.

# %% tags=["real-aws"]
# lab.use_real_aws("my-profile")

# %% tags=["real-aws"]
# %%real_aws 03 | 2 Aurora db.t4g.medium
import secrets

real, mine = lab.aws.rds, lab.aws.name  # a name that nobody else has in this account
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
# Ask DNS where the names lead, and the API which instance is the writer. The addresses belong to the account's private
# network: you just look at them, and don't connect. (Some home routers block answers like these. Then the cell prints
# `no answer`.)

# %% tags=["real-aws"]
# %%real_aws
import socket


def address(host):
    """What DNS answers."""
    try:
        return socket.gethostbyname(host)
    except OSError:
        return "no answer"


cluster = real.describe_db_clusters(DBClusterIdentifier=mine)["DBClusters"][0]
for member in cluster["DBClusterMembers"]:
    name = member["DBInstanceIdentifier"]
    found = real.describe_db_instances(DBInstanceIdentifier=name)["DBInstances"][0]
    print(address(found["Endpoint"]["Address"]), name, "writes:", member["IsClusterWriter"])
print(address(cluster["Endpoint"]), "the cluster endpoint")
print(address(cluster["ReaderEndpoint"]), "the reader endpoint")

# %% [markdown]
# Then fail over, and see how long the old answer lasts. The fact table says typically under 30 s [3.18].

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
# ## What was real
#
# | real here | simulated here | only on AWS |
# |---|---|---|
# | which instance each name leads to, and what it refuses | DNS: the lab answers the queries, with the same answer for every client on this machine | resolvers along the way, with caches of their own |
# <!-- held by test_writer_endpoint_reaches_writer_and_reader_endpoint_all_readers, test_reader_endpoint_resolves_to_writer_without_readers | test_connections_within_ttl_reach_same_instance -->
# | an old DNS answer that's still in use after a change | its 5 seconds [3.16] pass faster | a failover that changes DNS in under 30 s [3.18] |
# <!-- held by test_answer_is_cached_until_ttl_expires | test_to_real_seconds_divides_by_scale -->
# | custom endpoints, their types and lists | they're available immediately | more than 5 per cluster, if you ask for them [3.15] |
# <!-- held by test_custom_endpoints_follow_member_lists_failover_and_deletion | test_custom_endpoints_follow_member_lists_failover_and_deletion -->
# | TLS to each of these names | the certificate authority | AWS's own [3.23] |
# <!-- held by test_server_certificate_matches_every_endpoint_kind_but_no_other_domain | test_ca_name_constraints_permit_only_aws_and_loopback -->

# %% [markdown]
# ## One more question
#
# All these names lead to instances, and behind all the instances is one volume. In lesson 01, you saw its six storage
# nodes. How many of them can fail before a sale has to wait? And before a read does? In lesson 04, you'll take them
# away, one by one.
