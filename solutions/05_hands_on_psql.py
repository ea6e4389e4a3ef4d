# ---
# jupyter:
#   jupytext:
#     formats: ipynb,py:percent
#   aurora_lab:
#     lesson: "05"
#     title: Hands-on with psql
#     minutes: 60
#     objectives:
#       - create an Aurora PostgreSQL cluster and its instances, with the AWS CLI and with boto3
#       - connect with psql, and know what `verify-full` checks
#       - add readers, and know which instance answers behind each endpoint
#       - say from experience what a failover changes for a client, and what it doesn't
#     when_late: Stop after 05.8, and go on to part 8, "Clean up".
#   kernelspec:
#     display_name: Python 3 (ipykernel)
#     language: python
#     name: python3
# ---

# %% [markdown] picture="05_goal.png"
# ## What you'll build
#
# ![A cluster: a writer, two readers, three endpoints, one volume](attachment:05_goal.png)
#
# An Aurora cluster is one **cluster volume**, which holds the data, plus **DB instances**, which run the queries: one
# writer and up to 15 readers [1.1]. You create the volume and the instances with separate calls.
#
# Everything runs in the **lab**: a Region on this machine that answers the way AWS does. You use the real AWS CLI,
# boto3, and psql, in this notebook or in a terminal (File > New > Terminal). A number like [1.1] is a source: it's a
# row in the fact table.
#
# The first cell sets the login that your cluster will use.

# %% [markdown] tags=["instructor"]
# | exercise | 05.1 | 05.2 | 05.3 | 05.4 | 05.5 | 05.6 | 05.7 | 05.8 | 05.9 | 05.10 |
# |---|---|---|---|---|---|---|---|---|---|---|
# | minutes | 7 | 6 | 6 | 6 | 4 | 7 | 7 | 8 | 5 | 4 |

# %%
import os
import time

import boto3
import psycopg

from aurora_lab import lab

os.environ.update(PGUSER="librarian", PGPASSWORD="quiet-please-5", PGDATABASE="library")
rds = boto3.client("rds")
lab.map()

# %% [markdown]
# (Parts of 05.1 to 05.5 will look familiar from lessons 00 and 01. Try those from memory: that's how they stick.)
#
# ### 05.1 Create the cluster
#
# Use the AWS CLI: `aws rds create-db-cluster`, and then `aws rds wait db-cluster-available --db-cluster-identifier
# library`.
#
# | what | value |
# |---|---|
# | identifier | `library` |
# | engine | `aurora-postgresql` |
# | database name | `library` |
# | master user name | `$PGUSER` |
# | master user password | `$PGPASSWORD` |
#
# **Predict** first. Once the cluster is `available`, it still won't have an instance. Will it have endpoints, the host
# names that clients connect to?
#
# - **a** yes, for the writer and for readers
# - **b** only one, for the writer
# - **c** none, until there's an instance

# %% predict="05.1"
choice = "?"
### BEGIN SOLUTION
choice = "a"
### END SOLUTION
lab.predict("05.1", choice)

# %% exercise="05.1" language="bash"
# ### BEGIN SOLUTION
# aws rds create-db-cluster --db-cluster-identifier library \
#   --engine aurora-postgresql --database-name library \
#   --master-username "$PGUSER" --master-user-password "$PGPASSWORD" \
#   --query "DBCluster.[DBClusterIdentifier, Status]" --output text
# aws rds wait db-cluster-available --db-cluster-identifier library
# ### END SOLUTION

# %% check="05.1"
lab.check("05.1")

# %% [markdown]
# Now ask the same API from Python. Look for the host names, and for the list of members.

# %%
cluster = rds.describe_db_clusters(DBClusterIdentifier="library")["DBClusters"][0]
for name in ("Status", "Engine", "Endpoint", "ReaderEndpoint", "DBClusterMembers"):
    print(f"{name:17} {cluster[name]}")
lab.map()

# %% [markdown]
# The cluster already has two endpoints: the **cluster endpoint** leads to the writer [3.1], and the **reader endpoint**
# has `-ro` in it [3.2]. The label after `cluster-` and `cluster-ro-` is the same for all your endpoints in one account
# and Region [3.5]. There's a volume, but nothing to run a query [1.26].
#
# ## 1 · The first instance
#
# **Predict.** You add the first DB instance. Which role does it get?
#
# - **a** reader, until you promote it
# - **b** writer
# - **c** none, until there's a second one

# %% predict="05.2"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("05.2", choice)

# %% [markdown]
# ### 05.2 Add an instance
#
# This time, use boto3. `rds.create_db_instance(...)` creates it, and
# `rds.get_waiter("db_instance_available").wait(DBInstanceIdentifier=...)` waits for it.
#
# | what | value |
# |---|---|
# | instance identifier | `library-1` |
# | cluster identifier | `library` |
# | engine | `aurora-postgresql` |
# | instance class | `db.r6g.large` |
# | availability zone | `us-west-2a` |

# %% exercise="05.2"
### BEGIN SOLUTION
rds.create_db_instance(
    DBInstanceIdentifier="library-1",
    DBClusterIdentifier="library",
    Engine="aurora-postgresql",
    DBInstanceClass="db.r6g.large",
    AvailabilityZone="us-west-2a",
)
rds.get_waiter("db_instance_available").wait(DBInstanceIdentifier="library-1")
### END SOLUTION
lab.map()

# %% check="05.2"
lab.check("05.2")

# %% [markdown]
# ## 2 · psql
#
# The next cell puts the two host names into this notebook's environment, and says hello. `aurora_version()` is the
# version of Aurora, not of PostgreSQL [7.33]. In psql, `-h` is the host, `-c` is what to run, and `-x` puts each column
# on its own line.
#
# Do you prefer a terminal? Paste in the line that the cell prints. Then `psql -h "$WRITER"` gives you a prompt. End
# each statement with a semicolon: if the prompt turns from `=>` into `->`, psql is still waiting for one. `\dt` lists
# the tables, `\d books` describes one, and `\q` leaves.

# %%
cluster = rds.describe_db_clusters(DBClusterIdentifier="library")["DBClusters"][0]
os.environ["WRITER"] = cluster["Endpoint"]
os.environ["READER"] = cluster["ReaderEndpoint"]
names = ("PGUSER", "PGPASSWORD", "PGDATABASE", "WRITER", "READER")
print("export", *(f"{name}={os.environ[name]}" for name in names))
# !psql -h "$WRITER" -x -c "select aurora_db_instance_identifier(), aurora_version()"

# %% [markdown]
# You didn't have to mention encryption, because the lab sets `PGSSLMODE=verify-full`. With that, psql insists on
# three things: encryption, a certificate signed by a trusted authority, and one issued for exactly the host name that
# you asked for [3.28].
#
# **Predict.** The next cell connects with `sslmode=disable`. What happens?
#
# - **a** it connects, without encryption
# - **b** it's refused
# - **c** it connects, and the server encrypts anyway

# %% predict="05.3"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("05.3", choice)

# %%
# !psql "host=$WRITER sslmode=disable" -c "select 1"
# !psql "host=$WRITER sslmode=verify-full" \
#   -c "select ssl, version, cipher from pg_stat_ssl where pid = pg_backend_pid()"

# %% [markdown]
# ### 05.3 A table with rows
#
# Connect through the writer endpoint, and create the table `books` in the database `library`:
#
# | column | what |
# |---|---|
# | `id` | integer, `generated always as identity`, primary key |
# | `title` | text |
# | `year` | integer |
# | `written_by` | text, default `aurora_db_instance_identifier()` |
#
# Then insert at least three books. Leave `written_by` out: its default records which instance wrote the row. You'll
# need that later.

# %% exercise="05.3" language="bash"
# ### BEGIN SOLUTION
# psql -h "$WRITER" <<'SQL'
# create table books (
#   id integer generated always as identity primary key,
#   title text not null,
#   year integer,
#   written_by text default aurora_db_instance_identifier()
# );
# insert into books (title, year)
#   values ('Momo', 1973), ('Dune', 1965), ('Ficciones', 1944);
# select * from books;
# SQL
# ### END SOLUTION

# %% check="05.3"
lab.check("05.3")

# %% [markdown]
# ## 3 · Readers
#
# **Predict.** Imagine 100 GB in `books`. On AWS, you add a reader. What has to be copied to it before it can serve?
#
# - **a** 100 GB
# - **b** only the latest changes
# - **c** nothing

# %% predict="05.4"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("05.4", choice)

# %% [markdown]
# ### 05.4 Add two readers
#
# Add `library-2` and `library-3` to the cluster, with the same class, and wait for both. Put each one in its own AZ,
# not the writer's. AWS recommends at least one reader of the same class in another AZ [4.16].
#
# Use the AWS CLI or boto3, whichever you like.

# %% exercise="05.4" language="bash"
# ### BEGIN SOLUTION
# add() {
#   aws rds create-db-instance --db-instance-identifier "$1" --availability-zone "$2" \
#     --db-cluster-identifier library --engine aurora-postgresql \
#     --db-instance-class db.r6g.large \
#     --query "DBInstance.[DBInstanceIdentifier, DBInstanceStatus]" --output text
# }
# add library-2 us-west-2b
# add library-3 us-west-2c
# aws rds wait db-instance-available --db-instance-identifier library-2
# aws rds wait db-instance-available --db-instance-identifier library-3
# ### END SOLUTION

# %% check="05.4"
lab.check("05.4")

# %%
# !psql -h "$READER" -c "select aurora_db_instance_identifier(), count(*) from books"
lab.map()

# %% [markdown]
# ## 4 · A reader says no
#
# **Predict.** You send an `INSERT` through the reader endpoint. What happens?
#
# - **a** the reader passes it on to the writer
# - **b** an error
# - **c** it works, and only this reader has the row

# %% predict="05.5"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("05.5", choice)

# %% [markdown]
# ### 05.5 Get refused
#
# In **one** psql call through the reader endpoint, first ask which instance you're on, then insert a book. Store what
# psql prints, errors and all, in the variable `refusal`. The check wants to see the error code.
#
# Useful: you can use `-c` twice, `-At` prints just the values, and `-v VERBOSITY=verbose` adds error codes. And
# `refusal = !command` stores the lines that a command prints.

# %% exercise="05.5"
refusal = []
### BEGIN SOLUTION
# refusal = !psql -h "$READER" -At -v VERBOSITY=verbose \
#   -c "select aurora_db_instance_identifier()" \
#   -c "insert into books (title, year) values ('Ulysses', 1922)"
### END SOLUTION
print(*refusal, sep="\n")

# %% check="05.5"
lab.check("05.5")

# %% [markdown]
# ## 5 · Which instance answers?
#
# The next cell runs three statements in one session through the reader endpoint. Then it opens ten sessions, one right
# after the other.
#
# **Predict.** Which reader answers the ten sessions?
#
# - **a** the two readers alternate
# - **b** the same reader several times in a row
# - **c** each session moves between the readers

# %% predict="05.6"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("05.6", choice)

# %% language="bash"
# ask="select aurora_db_instance_identifier()"
# echo "one session:  " $(psql -h "$READER" -At -c "$ask" -c "$ask" -c "$ask")
# echo "ten sessions: " $(for i in $(seq 10); do psql -h "$READER" -Atc "$ask"; done)

# %% [markdown]
# The reader endpoint balances **connections, not queries** [3.9]. It does so through DNS: each lookup returns the
# address of one reader, chosen at random [3.10]. Your machine keeps each answer for 5 seconds [3.16] before it
# asks again.
#
# ### 05.6 Count who answers
#
# Make at least ten **new connections** to each endpoint, and record who answers in `from_writer` and `from_reader`, two
# lists of instance names. `who_answers(host)` makes one connection, and returns the name of the instance that answers.
# Between connections to the reader endpoint, wait until the DNS answer expires, so that both readers show up:
# `time.sleep(DNS_TTL)`. (The lab speeds this up.)

# %%
DNS_TTL = lab.dns_ttl()
os.environ["DNS_TTL"] = str(DNS_TTL)  # for the terminal's `sleep`


def who_answers(host):
    """Open a new connection, and ask which instance it leads to."""
    with psycopg.connect(host=host) as session:
        return session.execute("select aurora_db_instance_identifier()").fetchone()[0]


print("Here, a DNS answer is good for", DNS_TTL, "seconds.")
print("The writer endpoint leads to", who_answers(os.environ["WRITER"]))

# %% exercise="05.6"
from_writer, from_reader = [], []
### BEGIN SOLUTION
for _ in range(16):
    from_writer.append(who_answers(os.environ["WRITER"]))
    from_reader.append(who_answers(os.environ["READER"]))
    time.sleep(DNS_TTL)
### END SOLUTION
print("writer endpoint:", *from_writer)
print("reader endpoint:", *from_reader)

# %% check="05.6"
lab.check("05.6")

# %% [markdown]
# ## If you have time: your own endpoint
#
# (If you don't, skip to part 6.) A monthly report shouldn't slow the other readers down. A **custom endpoint** leads to
# a group of instances you choose, with a list of either members (`StaticMembers`) or exceptions (`ExcludedMembers`),
# never both [3.15].
#
# ### 05.7 A custom endpoint
#
# Create the custom endpoint `library-reports` with the type `READER`. It should lead to `library-3` and nothing else,
# even if you add readers later. The call is `create-db-cluster-endpoint`, or `rds.create_db_cluster_endpoint`.

# %% exercise="05.7"
### BEGIN SOLUTION
rds.create_db_cluster_endpoint(
    DBClusterIdentifier="library",
    DBClusterEndpointIdentifier="library-reports",
    EndpointType="READER",
    StaticMembers=["library-3"],
)
### END SOLUTION
found = rds.describe_db_cluster_endpoints(DBClusterIdentifier="library")
for endpoint in found["DBClusterEndpoints"]:
    print(endpoint["EndpointType"], endpoint["Endpoint"])

# %% check="05.7"
lab.check("05.7")

# %% [markdown]
# ## 6 · Failover
#
# You're about to make `library-2` the writer.
#
# **Predict.** Afterward, what has to change in a program that writes through the writer endpoint?
#
# - **a** the host name
# - **b** nothing, but it has to reconnect
# - **c** nothing at all: its open connection moves, too

# %% predict="05.8"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("05.8", choice)

# %% [markdown]
# ### 05.8 Fail over, and write again
#
# 1. Fail over to `library-2` with `aws rds failover-db-cluster`.
# 2. Wait until the cluster is available again.
# 3. Through `$WRITER`, the same name as before, insert a book titled `After the failover`.
#
# If the insert is refused, look at the error. You've seen it before. What could be up to 5 seconds out of date?

# %% exercise="05.8" language="bash"
# ### BEGIN SOLUTION
# aws rds failover-db-cluster --db-cluster-identifier library \
#   --target-db-instance-identifier library-2 --query DBCluster.Status --output text
# aws rds wait db-cluster-available --db-cluster-identifier library
# sleep "$DNS_TTL"
# psql -h "$WRITER" -c "insert into books (title, year) values ('After the failover', 2026)"
# ### END SOLUTION

# %% check="05.8"
lab.check("05.8")

# %%
# !psql -h "$WRITER" -c "select title, written_by from books order by id"
found = rds.describe_events(SourceType="db-cluster", SourceIdentifier="library")
for event in found["Events"]:
    print(event["Message"])
lab.map()

# %% [markdown]
# The name is the same, there's a different instance behind it, and no row is missing. Every connection to the old
# writer was cut; DNS never moves an open connection [3.19]. The old writer came back as a reader [3.13].
#
# ## 7 · No readers left
#
# **Predict.** You delete both readers, so only the writer is left. Then you insert a row through the **reader**
# endpoint. What happens?
#
# - **a** no connection: there's nothing behind the name
# - **b** it's refused, as before
# - **c** it works

# %% predict="05.9"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("05.9", choice)

# %% [markdown]
# ### 05.9 Write through the reader endpoint
#
# 1. Delete the two readers, `library-1` and `library-3`. Wait until they're gone.
# 2. Through `$READER`, insert a book titled `Through the reader endpoint`.

# %% exercise="05.9"
### BEGIN SOLUTION
for name in ("library-1", "library-3"):
    rds.get_waiter("db_instance_available").wait(DBInstanceIdentifier=name)
    rds.delete_db_instance(DBInstanceIdentifier=name)
for name in ("library-1", "library-3"):
    rds.get_waiter("db_instance_deleted").wait(DBInstanceIdentifier=name)
# !sleep "$DNS_TTL"
# !psql -h "$READER" \
#   -c "insert into books (title, year) values ('Through the reader endpoint', 2026)"
### END SOLUTION

# %% check="05.9"
lab.check("05.9")

# %% [markdown]
# So `-ro` in a name is no guarantee. A program that must not write has to check: `show transaction_read_only` says `on`
# on a reader [7.12].

# %%
# !psql -h "$READER" -Atc "show transaction_read_only"
lab.map()

# %% [markdown]
# ## 8 · Clean up
#
# On AWS, each of the three `db.r6g.large` instances costs $0.26 an hour, day and night (us-east-1, 2026-03 price)
# [8.16].
#
# ### 05.10 Remove everything
#
# Delete everything: the custom endpoint, if you made one, the instances, and the cluster, without a final snapshot.
# Find out which order works: the API's answers are clear, and a refused call doesn't break anything.

# %% exercise="05.10"
### BEGIN SOLUTION
rds.delete_db_cluster_endpoint(DBClusterEndpointIdentifier="library-reports")
rds.delete_db_instance(DBInstanceIdentifier="library-2")
rds.get_waiter("db_instance_deleted").wait(DBInstanceIdentifier="library-2")
rds.delete_db_cluster(DBClusterIdentifier="library", SkipFinalSnapshot=True)
rds.get_waiter("db_cluster_deleted").wait(DBClusterIdentifier="library")
### END SOLUTION
lab.map()

# %% check="05.10"
lab.check("05.10")

# %% [markdown]
# ## Optional: the same on AWS
#
# The next cells use a real AWS account and cost money. They do nothing until you tell them to: remove the `#` in the
# first one, and name a profile from your `~/.aws` folder. The rest of the notebook stays in the lab.
#
# `aurora-lab aws plan 05 --profile my-profile` shows what they create and cost, and checks your permissions and default
# VPC [8.47]. Everything is tagged `made-by=aurora-lab`. The last cell lists what's yours; run it again to delete it.
# Without this notebook, run `aurora-lab aws teardown 05 --profile my-profile --region us-east-1`, with your profile
# and Region.

# %% tags=["real-aws"]
# lab.use_real_aws("my-profile")

# %% tags=["real-aws"]
# %%real_aws 05 | 1 Aurora db.t4g.medium | or express
import secrets

real, mine = lab.aws.rds, lab.aws.name  # a name that nobody else has in this account
library = {"DBClusterIdentifier": mine, "Engine": "aurora-postgresql"}
if lab.aws.express:  # on AWS's free plan one call creates the cluster and its writer [8.46]
    real.create_db_cluster(**library, WithExpressConfiguration=True, Tags=lab.aws.tags)
else:
    real.create_db_cluster(
        **library,
        EngineVersion=lab.aws.engine_version(),
        MasterUsername="librarian",
        MasterUserPassword=secrets.token_urlsafe(20),
        Tags=lab.aws.tags,
    )
    real.create_db_instance(
        **library,
        DBInstanceIdentifier=f"{mine}-1",
        DBInstanceClass="db.t4g.medium",
        PubliclyAccessible=False,
        Tags=lab.aws.tags,
    )

# %% tags=["real-aws"]
# %%real_aws
instances = [{"Name": "db-cluster-id", "Values": [mine]}]
real.get_waiter("db_instance_available").wait(Filters=instances)
found = real.describe_db_clusters(DBClusterIdentifier=mine)
print(found["DBClusters"][0]["Endpoint"])

# %% tags=["real-aws"]
# %%real_aws
lab.aws.remove_everything()

# %% [markdown]
# ## What was real
#
# | real here | simulated here | only on AWS |
# |---|---|---|
# | AWS CLI, boto3, psql, PostgreSQL, TLS with `verify-full` | the RDS API | machines, networks, bills |
# <!-- held by test_aws_cli_creates_cluster_fails_over_and_registers_scalable_target, test_psql_connects_with_verify_full_and_channel_binding | test_unknown_cluster_name_or_foreign_arn_returns_not_found -->
# | readers follow the writer and refuse writes | a new reader first copies the data; on AWS it does not [4.7] | one volume, shared by all instances |
# <!-- held by test_readers_stream_writer_rows_and_reject_writes | test_start_reader_discards_incomplete_copy -->
# | a reader is promoted, no committed row is lost | it takes a second; on AWS often under 30 s [4.8] | a failover from one building to another |
# <!-- held by test_reconnecting_client_loses_no_acknowledged_write_when_writer_is_killed | test_reconnecting_client_loses_no_acknowledged_write_when_writer_is_killed -->
# | who is behind each name | DNS: one answer for all clients, and its 5 s are sped up | real resolvers along the way |
# <!-- held by test_endpoint_name_routes_to_its_instance | test_connections_within_ttl_reach_same_instance, test_to_real_seconds_divides_by_scale -->
# | `sslmode=disable` is refused | by the lab's router; on AWS by `rds.force_ssl` [3.27] | AWS's certificate authorities [3.23] |
# <!-- held by test_sslmode_disable_is_refused_but_allow_and_prefer_connect | test_sslmode_disable_is_refused_but_allow_and_prefer_connect, test_force_ssl_off_allows_unencrypted_connections -->

# %% [markdown]
# ## One more question
#
# You chose `db.r6g.large` three times. At three in the morning, nobody reads anything, and three instances are still
# running at full size. When the report starts, they're too small. What if an instance could grow and shrink on its own,
# and you could tell what that costs? That's Serverless v2, and you'll try it in lesson 06.
