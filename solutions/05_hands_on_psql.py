# ---
# jupyter:
#   jupytext:
#     formats: ipynb,py:percent
#   aurora_lab:
#     lesson: "05"
#     title: Hands-on with psql
#     minutes: 55
#     objectives:
#       - create and delete an Aurora PostgreSQL cluster with the AWS CLI
#       - connect with psql over an encrypted connection
#       - add readers, and find out which instance each endpoint points to
#       - fail over, and make a program survive it
#     when_late: Skip the optional sections. Nothing else depends on them.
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
# You build a library's database with the two command-line tools that you'd use at work: the **AWS CLI** (`aws`) manages
# the cluster, and **psql** runs SQL.
#
# A cell that starts with `%%bash` holds shell commands, exactly as you'd type them in a terminal. There's one rule for
# variables: **the lesson sets them in Python with `os.environ`, and you use them as `"$NAME"`.** A variable that you
# set in a `%%bash` cell lasts only for that cell.
#
# Run the next cell. It sets the login, which psql reads from these variables.

# %% [markdown] tags=["instructor"]
# | exercise | 05.1 | 05.2 | 05.3 | 05.4 | 05.5 | 05.6 | 05.7 | 05.8 | 05.9 | 05.10 | 05.11 |
# |---|---|---|---|---|---|---|---|---|---|---|---|
# | minutes | 7 | 5 | 8 | 5 | 5 | 7 | 5 | 6 | 6 | 4 | 10 |
#
# 05.5 to 05.7 and 05.9 are optional, and aren't part of the 55 minutes.
#
# The most common mistake is a missing backslash at the end of a line, or a space after it.

# %%
import os

import boto3

from aurora_lab import lab

os.environ.update(PGUSER="librarian", PGPASSWORD="quiet-please-5", PGDATABASE="library")
rds = boto3.client("rds")  # only needed if you'd rather answer in Python
lab.map()

# %% [markdown]
# ## 1 · A cluster and its writer
#
# **Predict.** A new cluster has no instance yet. Does it already have endpoints?
#
# - **a** yes, one for the writer and one for the readers
# - **b** only one, for the writer
# - **c** no, not until it has an instance

# %% predict="05.1"
choice = "?"
### BEGIN SOLUTION
choice = "a"
### END SOLUTION
lab.predict("05.1", choice)

# %% [markdown]
# ### 05.1 Create the cluster
#
# Copy these commands below `%%bash`, and replace each `...`. Name both the cluster and its database `library`. A `\` at
# the end of a line continues the command on the next line. Don't put a space after it.
#
# ```sh
# aws rds create-db-cluster --db-cluster-identifier ... \
#   --engine aurora-postgresql --database-name ... \
#   --master-username "$PGUSER" --master-user-password "$PGPASSWORD"
# aws rds wait db-cluster-available --db-cluster-identifier library
# ```
#
# The first command returns at once, and prints the new cluster as JSON. The second one waits until the cluster is
# ready.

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
# The `--query` option picks fields from that JSON:

# %% language="bash"
# aws rds describe-db-clusters --db-cluster-identifier library \
#   --query "DBClusters[0].[Endpoint, ReaderEndpoint, DBClusterMembers]"

# %% [markdown]
# **Predict.** You add the first instance. Which role does it get?
#
# - **a** reader, until you make it the writer
# - **b** writer
# - **c** none, until there's a second instance

# %% predict="05.2"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("05.2", choice)

# %% [markdown]
# ### 05.2 Add an instance
#
# Create `library-1` in the Availability Zone (AZ) `us-west-2a`.
#
# ```sh
# aws rds create-db-instance --db-instance-identifier ... --availability-zone ... \
#   --db-cluster-identifier library --engine aurora-postgresql \
#   --db-instance-class db.r6g.large --query DBInstance.DBInstanceStatus
# aws rds wait db-instance-available --db-instance-identifier ...
# ```

# %% exercise="05.2" language="bash"
# ### BEGIN SOLUTION
# aws rds create-db-instance --db-instance-identifier library-1 \
#   --availability-zone us-west-2a --db-cluster-identifier library \
#   --engine aurora-postgresql --db-instance-class db.r6g.large \
#   --query DBInstance.DBInstanceStatus
# aws rds wait db-instance-available --db-instance-identifier library-1
# ### END SOLUTION

# %% check="05.2"
lab.check("05.2")

# %% [markdown]
# ## 2 · Connect with psql
#
# The next cell stores the two endpoints in the variables `WRITER` and `READER`. `DNS_TTL` is the number of seconds
# for which your computer caches an endpoint's address.

# %%
cluster = lab.cluster("library").describe()
os.environ.update(WRITER=cluster["Endpoint"], READER=cluster["ReaderEndpoint"])
os.environ.update(DNS_TTL=str(lab.dns_ttl()))

# %% [markdown]
# In psql, `-h` names the host, and `-c` runs one statement. Connections are encrypted with **TLS**, also called SSL.
# The lab sets psql's `sslmode` to `verify-full`, so psql also checks that the server's certificate is trusted and
# matches the host name [3.28]. Use that mode at work too.
#
# **Predict.** The first command below turns encryption off. What happens?
#
# - **a** it connects without encryption
# - **b** the connection is rejected
# - **c** it connects, and the server encrypts anyway

# %% predict="05.3"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("05.3", choice)

# %% language="bash"
# psql "host=$WRITER sslmode=disable" -c "select 1"
# psql -h "$WRITER" -c "select ssl, version from pg_stat_ssl where pid = pg_backend_pid()"

# %%
lab.reveal("05.3")

# %% [markdown]
# In the error, `pg_hba.conf` is PostgreSQL's list of who may connect, and how. The second command connected normally,
# and asked whether its connection is encrypted: `t` means true.
#
# ### 05.3 Create a table and insert rows
#
# To run several statements, put them between `<<'SQL'` and `SQL`. Create this table, and insert at least three books,
# such as `('Emma', 1815)`. `written_by` defaults to an Aurora function that returns the name of the current
# instance.
#
# ```sh
# psql -h "$WRITER" <<'SQL'
# create table if not exists books (
#   id integer generated always as identity primary key,
#   title text,
#   year integer,
#   written_by text default aurora_db_instance_identifier()
# );
# insert into books (title, year) values ...;
# select * from books;
# SQL
# ```

# %% exercise="05.3" language="bash"
# ### BEGIN SOLUTION
# psql -h "$WRITER" <<'SQL'
# create table if not exists books (
#   id integer generated always as identity primary key,
#   title text,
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
# ## 3 · Add readers
#
# **Predict.** Suppose that `books` held 100 GB. When you add a reader, how much data has to be copied to it?
#
# - **a** all 100 GB
# - **b** only the latest changes
# - **c** none

# %% predict="05.4"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("05.4", choice)

# %% [markdown]
# ### 05.4 Add two readers
#
# Use the commands from 05.2 to add `library-2` in `us-west-2b`, and `library-3` in `us-west-2c`. Wait for both.

# %% exercise="05.4" language="bash"
# ### BEGIN SOLUTION
# aws rds create-db-instance --db-instance-identifier library-2 \
#   --availability-zone us-west-2b --db-cluster-identifier library \
#   --engine aurora-postgresql --db-instance-class db.r6g.large \
#   --query DBInstance.DBInstanceStatus
# aws rds create-db-instance --db-instance-identifier library-3 \
#   --availability-zone us-west-2c --db-cluster-identifier library \
#   --engine aurora-postgresql --db-instance-class db.r6g.large \
#   --query DBInstance.DBInstanceStatus
# aws rds wait db-instance-available --db-instance-identifier library-2
# aws rds wait db-instance-available --db-instance-identifier library-3
# ### END SOLUTION

# %% check="05.4"
lab.check("05.4")

# %% [markdown]
# Which instance answers on the reader endpoint? This command runs two queries on one connection, so both go to the same
# reader. The `-At` option prints only the values.

# %% language="bash"
# psql -h "$READER" -At -c "select aurora_db_instance_identifier()" \
#   -c "select aurora_db_instance_identifier()"

# %% [markdown]
# ## Optional: write to a reader
#
# **Predict.** You send an `insert` through the reader endpoint. What happens?
#
# - **a** the reader forwards it to the writer
# - **b** you get an error
# - **c** it works, and only this reader has the row

# %% predict="05.5"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("05.5", choice)

# %% [markdown]
# ### 05.5 Try to insert on a reader
#
# Through `"$READER"`, insert the book `Ulysses` (1922). Put the title in single quotes. The `-v VERBOSITY=verbose`
# option makes psql show error codes.
#
# ```sh
# psql -h ... -v VERBOSITY=verbose -c "insert into books (title, year) values (...)"
# ```

# %% exercise="05.5" language="bash"
# ### BEGIN SOLUTION
# psql -h "$READER" -v VERBOSITY=verbose \
#   -c "insert into books (title, year) values ('Ulysses', 1922)"
# ### END SOLUTION
# echo "psql's exit code: $?"  # 0 means success

# %% check="05.5"
lab.check("05.5")

# %% [markdown]
# Remember the code `25006`: it means that the transaction is read-only. Unless a program requested that, it's probably
# connected to a reader.

# %% [markdown]
# ## Optional: many connections
#
# **Predict.** You open many connections to the reader endpoint, one right after the other. Which reader answers?
#
# - **a** the two readers take turns
# - **b** the same reader, several times in a row
# - **c** each connection moves between the readers

# %% predict="05.6"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("05.6", choice)

# %% [markdown]
# ### 05.6 Count the connections per instance
#
# Each psql command opens a new connection. This loop opens 16:
#
# ```sh
# for i in $(seq 16); do
#   psql -h "$READER" -At -c "select aurora_db_instance_identifier()"
# done
# ```
#
# 1. Run it, and look at the order of the names.
# 2. Add a second loop for `"$WRITER"`.
#
# Are you curious what makes the name change? Add the line `sleep "$DNS_TTL"` above the first `done`, so that the cached
# address expires each time.

# %% exercise="05.6" language="bash"
# ### BEGIN SOLUTION
# for i in $(seq 16); do
#   psql -h "$READER" -At -c "select aurora_db_instance_identifier()"
#   sleep "$DNS_TTL"
# done | sort | uniq -c
# for i in $(seq 16); do
#   psql -h "$WRITER" -At -c "select aurora_db_instance_identifier()"
# done | sort | uniq -c
# ### END SOLUTION

# %% check="05.6"
lab.check("05.6")

# %% [markdown]
# The reader endpoint balances **connections, not queries** [3.9]. It uses **DNS**, the system that translates a host
# name to an address: each lookup returns one reader, at random [3.10]. Your computer reuses that address for 5 seconds,
# its **TTL** (time to live) [3.16]. The lab's clock runs faster, so `$DNS_TTL` is shorter.

# %% [markdown]
# ## Optional: a custom endpoint
#
# A monthly report shouldn't slow down every reader. A **custom endpoint** points to instances that you choose. You list
# either its members (`--static-members`) or the exceptions (`--excluded-members`) [3.15].
#
# ### 05.7 Create a custom endpoint
#
# Create the endpoint `library-reports`. It must point only to `library-3`, even if you add readers later. The
# last `...` stands for one of those two options, followed by an instance's name.
#
# ```sh
# aws rds create-db-cluster-endpoint --db-cluster-identifier library \
#   --db-cluster-endpoint-identifier ... --endpoint-type READER ...
# ```

# %% exercise="05.7" language="bash"
# ### BEGIN SOLUTION
# aws rds create-db-cluster-endpoint --db-cluster-identifier library \
#   --db-cluster-endpoint-identifier library-reports --endpoint-type READER \
#   --static-members library-3 --query Endpoint
# ### END SOLUTION

# %% check="05.7"
lab.check("05.7")

# %% [markdown]
# ## 4 · Fail over
#
# If you don't name a target, Aurora promotes the reader with the lowest **tier** [4.9]. The next cell makes that
# `library-3`.

# %%
rds.modify_db_instance(
    DBInstanceIdentifier="library-3",
    PromotionTier=0,
    ApplyImmediately=True,
)
lab.wait_until_available("library-3")
lab.map()

# %% [markdown]
# **Predict.** A program writes through the cluster endpoint. What does it have to change after a failover?
#
# - **a** the host name
# - **b** nothing, but it has to reconnect
# - **c** nothing at all: its open connection moves too

# %% predict="05.8"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("05.8", choice)

# %% [markdown]
# ### 05.8 Fail over, and write again
#
# Make `library-2` the writer instead, and insert the book `After the failover` (2026) through the cluster endpoint. The
# `sleep` waits for the cached address to expire. The SQL is in double quotes, so put the title in single quotes.
#
# ```sh
# aws rds failover-db-cluster --db-cluster-identifier library \
#   --target-db-instance-identifier ... --query DBCluster.Status
# aws rds wait db-cluster-available --db-cluster-identifier library
# sleep "$DNS_TTL"
# psql -h ... -c "insert into books (title, year) values (...)"
# ```

# %% exercise="05.8" language="bash"
# ### BEGIN SOLUTION
# aws rds failover-db-cluster --db-cluster-identifier library \
#   --target-db-instance-identifier library-2 --query DBCluster.Status
# aws rds wait db-cluster-available --db-cluster-identifier library
# sleep "$DNS_TTL"
# psql -h "$WRITER" -c "insert into books (title, year) values ('After the failover', 2026)"
# ### END SOLUTION

# %% check="05.8"
lab.check("05.8")

# %% language="bash"
# psql -h "$WRITER" -c "select title, written_by from books order by id"

# %% [markdown]
# The host name is the same, a different instance wrote the last row, and no row is missing. The old writer is now a
# reader [3.13].

# %% [markdown]
# ## Optional: no readers left
#
# **Predict.** You delete both readers. Then you insert a row through the **reader** endpoint. What happens?
#
# - **a** you can't connect
# - **b** you get the same error as before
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
# Delete the readers, `library-1` and `library-3`, with this loop. Put a space between the names, not a comma. Then
# insert the book `Through the reader endpoint` through `"$READER"`. The `&&` skips the wait if the deletion fails.
#
# ```sh
# for name in ... ...; do
#   aws rds delete-db-instance --db-instance-identifier "$name" \
#     --query DBInstance.DBInstanceStatus &&
#   aws rds wait db-instance-deleted --db-instance-identifier "$name"
# done
# sleep "$DNS_TTL"
# ```

# %% exercise="05.9" language="bash"
# ### BEGIN SOLUTION
# aws rds wait db-instance-available --db-instance-identifier library-1
# for name in library-1 library-3; do
#   aws rds delete-db-instance --db-instance-identifier "$name" \
#     --query DBInstance.DBInstanceStatus &&
#   aws rds wait db-instance-deleted --db-instance-identifier "$name"
# done
# sleep "$DNS_TTL"
# psql -h "$READER" \
#   -c "insert into books (title, year) values ('Through the reader endpoint', 2026)"
# ### END SOLUTION

# %% check="05.9"
lab.check("05.9")

# %% [markdown]
# So the reader endpoint doesn't protect you from writes. If a program must never write, give it a database user without
# write privileges.

# %% [markdown]
# ## 5 · Delete the cluster
#
# ### 05.10 Delete everything
#
# These commands delete any readers, then the writer, and then the cluster. Fill in the names of the writer and the
# cluster. The `&&` skips a wait if the deletion fails.
#
# ```sh
# readers=$(aws rds describe-db-clusters --db-cluster-identifier library --output text \
#   --query 'DBClusters[0].DBClusterMembers[?!IsClusterWriter].DBInstanceIdentifier')
# for name in $(echo "$readers") ...; do
#   aws rds delete-db-instance --db-instance-identifier "$name" \
#     --query DBInstance.DBInstanceStatus &&
#   aws rds wait db-instance-deleted --db-instance-identifier "$name"
# done
# aws rds delete-db-cluster --db-cluster-identifier ... --skip-final-snapshot \
#   --query DBCluster.Status &&
# aws rds wait db-cluster-deleted --db-cluster-identifier library
# ```
#
# **Don't use `--skip-final-snapshot` in production.** Use `--final-db-snapshot-identifier NAME` instead.

# %% exercise="05.10" language="bash"
# ### BEGIN SOLUTION
# readers=$(aws rds describe-db-clusters --db-cluster-identifier library --output text \
#   --query 'DBClusters[0].DBClusterMembers[?!IsClusterWriter].DBInstanceIdentifier')
# for name in $readers library-2; do
#   aws rds delete-db-instance --db-instance-identifier "$name" \
#     --query DBInstance.DBInstanceStatus &&
#   aws rds wait db-instance-deleted --db-instance-identifier "$name"
# done
# aws rds delete-db-cluster --db-cluster-identifier library --skip-final-snapshot \
#   --query DBCluster.Status &&
# aws rds wait db-cluster-deleted --db-cluster-identifier library
# ### END SOLUTION

# %% check="05.10"
lab.check("05.10")

# %% [markdown]
# ## 6 · Your program meets a failover
#
# One test is left, on a new cluster with a writer and a reader. Until now, the lab's helpers and psql have opened new
# connections for you. A real program keeps its connection open.

# %%
webshop = lab.cluster("webshop")
webshop.create()
webshop.add_instance("webshop-1", "us-west-2a")
webshop.add_instance("webshop-2", "us-west-2b")

# %% [markdown]
# **Predict.** A program connects to the cluster endpoint with psycopg, and stores one order after another. What does it
# do when the cluster fails over?
#
# - **a** it pauses, and then continues on the new writer
# - **b** it exits with an error
# - **c** it keeps running, but loses a few orders

# %% predict="05.11"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("05.11", choice)

# %% [markdown]
# ### 05.11 Survive a failover
#
# The line `%%drill` runs the program below it, fails the cluster over, and reports what happened. (Ignore "not
# checked": the check looks at every order.)
#
# 1. Run the cell as it is, and read how the program ends.
# 2. Make it reconnect and retry. Replace the `while` loop with this one, fill in the blanks from the original program,
#    and run it again.
#
# ```python
#     while True:
#         try:
#             if session.closed:
#                 session = ...  # with autocommit, as before
#             ...  # store the order
#             ...  # only then go on to the next number
#         except psycopg.Error:
#             session.close()
#         time.sleep(0.05)
# ```

# %% exercise="05.11"
# %%drill webshop failover
import time

import psycopg

INSERT = "insert into orders values (%s) on conflict do nothing"


def take_orders(session):
    number = 1
    while True:
        session.execute(INSERT, [number])
        number += 1
        time.sleep(0.05)


### BEGIN SOLUTION
def take_orders(session):
    number = 1
    while True:
        try:
            if session.closed:
                session = psycopg.connect(autocommit=True)
            session.execute(INSERT, [number])
            number += 1
        except psycopg.Error:
            session.close()
        time.sleep(0.05)


### END SOLUTION
session = psycopg.connect(autocommit=True)  # the drill sets the host: the cluster endpoint
session.execute("create table orders (number integer primary key)")
take_orders(session)

# %% check="05.11"
lab.check("05.11")

# %% [markdown] tags=["instructor"]
# **05.11.** Have everyone run the unchanged program first. Afterward, ask why it closes the connection after any error:
# a cached DNS answer can send it to the old writer, which is now a reader and refuses the insert.

# %% [markdown]
# Aurora moves the endpoint, but reconnecting is your program's job. After an error, it can't tell whether the order was
# stored. The primary key and `on conflict do nothing` make it safe to send that order again.
#
# Run the next cell, and press **Step through the failover** to see what your program went through.

# %%
lab.map("webshop")

# %% [markdown]
# That button is above the map. When you've seen the steps, delete this cluster, too.

# %%
webshop.delete()
lab.progress()

# %% [markdown]
# ## You can stop here
#
# That's the end of the first path. You built a cluster, failed it over, and made a program survive that.
#
# **[Open the home page](Home.md)** to see what you did, and what to take next. The rest of this page is
# optional, or for reference.

# %% [markdown]
# ## Summary
#
# - You create the cluster first, and then its instances. The first instance is the writer.
# - The cluster endpoint points to the writer. After a failover, your program has to reconnect and retry.
# - The reader endpoint spreads connections, not queries, over the readers.
# - Delete the instances before the cluster. In production, keep a final snapshot.

# %% [markdown]
# ## Optional: the same on AWS
#
# The next cells use a real AWS account, and cost money. To turn them on, remove the `#` in the first one, and enter a
# profile from your `~/.aws` folder. They're in Python, so that the rest of the notebook stays in the lab.
#
# `aurora-lab aws plan 05 --profile my-profile` shows what they create and cost, and checks your permissions and default
# network [8.47]. Everything is tagged `made-by=aurora-lab`. The last cell lists these resources, and deletes them when
# you run it again. You can also run `aurora-lab aws teardown 05 --profile my-profile --region us-east-1`.

# %% tags=["real-aws"]
# lab.use_real_aws("my-profile")

# %% tags=["real-aws"]
# %%real_aws 05 | 1 Aurora db.t4g.medium | or express
import secrets

real, mine = lab.aws.rds, lab.aws.name  # a unique name in this account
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
# ## Commands to use at work
#
# Set `PGUSER` and `PGPASSWORD` first. On AWS, psql also needs network access to the cluster, and AWS's certificate file
# in `PGSSLROOTCERT` [3.24].
#
# Create a cluster with a writer and a reader. This leaves out the network, deletion protection and alarms: see "Before
# production" in the manual.
#
# ```sh
# aws rds create-db-cluster --db-cluster-identifier library --engine aurora-postgresql \
#   --database-name library --master-username "$PGUSER" --master-user-password "$PGPASSWORD"
# aws rds wait db-cluster-available --db-cluster-identifier library
# for name in library-1 library-2; do
#   aws rds create-db-instance --db-instance-identifier "$name" --db-cluster-identifier library \
#     --engine aurora-postgresql --db-instance-class db.r6g.large
#   aws rds wait db-instance-available --db-instance-identifier "$name"
# done
# ```
#
# Connect to the writer:
#
# ```sh
# WRITER=$(aws rds describe-db-clusters --db-cluster-identifier library \
#   --query "DBClusters[0].Endpoint" --output text)
# psql "host=$WRITER dbname=library sslmode=verify-full" -c "select aurora_db_instance_identifier()"
# ```
#
# Fail over. This drops the writer's connections, and stops writes for a moment.
#
# ```sh
# aws rds failover-db-cluster --db-cluster-identifier library --target-db-instance-identifier library-2
# aws rds wait db-cluster-available --db-cluster-identifier library
# ```
#
# Delete everything, but keep a final snapshot:
#
# ```sh
# for name in library-1 library-2; do
#   aws rds wait db-instance-available --db-instance-identifier "$name"
#   aws rds delete-db-instance --db-instance-identifier "$name"
#   aws rds wait db-instance-deleted --db-instance-identifier "$name"
# done
# aws rds delete-db-cluster --db-cluster-identifier library --final-db-snapshot-identifier library-final
# ```

# %% [markdown]
# ## Real versus simulated
#
# | real here | simulated here | only on AWS |
# |---|---|---|
# | AWS CLI, boto3, psql, PostgreSQL, TLS with `verify-full` | the RDS API | machines, networks, bills |
# <!-- held by test_aws_cli_creates_cluster_fails_over_and_registers_scalable_target, test_psql_connects_with_verify_full_and_channel_binding | test_unknown_cluster_name_or_foreign_arn_returns_not_found -->
# | readers show the writer's rows, and reject writes | a new reader first copies the data; on AWS it does not [4.7] | one volume, shared by all instances |
# <!-- held by test_readers_stream_writer_rows_and_reject_writes | test_start_reader_discards_incomplete_copy -->
# | a reader takes over, and no committed row is lost | it takes a second; on AWS often under 30 s [4.8] | a failover between data centers |
# <!-- held by test_reconnecting_client_loses_no_acknowledged_write_when_writer_is_killed | test_reconnecting_client_loses_no_acknowledged_write_when_writer_is_killed -->
# | which instance each endpoint points to | DNS: all clients share one cache, which expires faster | real DNS servers |
# <!-- held by test_endpoint_name_routes_to_its_instance | test_connections_within_ttl_reach_same_instance, test_to_real_seconds_divides_by_scale -->
# | `sslmode=disable` is rejected | the lab enforces this; on AWS, the `rds.force_ssl` parameter does [3.27] | AWS's certificate authorities [3.23] |
# <!-- held by test_sslmode_disable_is_refused_but_allow_and_prefer_connect | test_sslmode_disable_is_refused_but_allow_and_prefer_connect, test_force_ssl_off_allows_unencrypted_connections -->

# %% [markdown]
# ## What next?
#
# Will you use Aurora at work? Then these four lessons are worth your time:
#
# | question | lesson |
# |---|---|
# | Can an instance grow and shrink with its load? | [06 Serverless v2](06_serverless_v2.ipynb) |
# | Can AWS add readers when you need them? | [07 Auto-scaling readers](07_auto_scaling_readers.ipynb) |
# | What does a failover do to your application? | [08 Failover behavior](08_failover_behaviour.ipynb) |
# | What will it cost? | [09 The cost model](09_the_cost_model.ipynb) |
