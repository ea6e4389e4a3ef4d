# ---
# jupyter:
#   jupytext:
#     formats: ipynb,py:percent
#   aurora_lab:
#     lesson: "01"
#     title: What Aurora is
#     minutes: 60
#     objectives:
#       - explain what problem Aurora solves, and prove it with a crash that loses nothing
#       - tell compute from storage in a cluster, and take one away without the other
#       - say who can write, who can read, and who takes over when the writer dies
#       - say what Serverless v2, Global Database, and DSQL are for
#     when_late: Skip 01.2 and 01.3. Nothing later needs them. 01.8 and 01.9 are extra, on top of the 60 minutes.
#   kernelspec:
#     display_name: Python 3 (ipykernel)
#     language: python
#     name: python3
# ---

# %% [markdown] picture="01_two_ways.png"
# ## What is the problem?
#
# ![Left: a primary and a standby, each with its own copy of the data. Right: a writer and two readers on one cluster
# volume](attachment:01_two_ways.png)
#
# A bakery keeps its orders in a database. On the left is the classic setup: the machine that runs the queries also
# holds the data. A second machine needs a second copy, which someone has to create and keep up to date.
#
# On the right is Aurora. In this lesson, you'll take it apart piece by piece and see what's left.
#
# Start with a cluster that has one instance, in the availability zone (AZ) `us-west-2a`.

# %%
import os
from functools import partial

import boto3
import psycopg

from aurora_lab import lab

os.environ.update(PGUSER="baker", PGPASSWORD="fresh-bread-1", PGDATABASE="bakery")
rds = boto3.client("rds")
bakery = lab.cluster("bakery")
add, remove, instances = bakery.add, bakery.remove, bakery.instances
rds.create_db_cluster(
    DBClusterIdentifier="bakery",
    Engine="aurora-postgresql",
    DatabaseName="bakery",
    MasterUsername="baker",
    MasterUserPassword="fresh-bread-1",
)
add("bakery-1", "us-west-2a")
lab.map()

# %% [markdown]
# `add` and `remove` make the calls you know from lesson 00, and `instances()` lists all instances by name.
#
# Now open the shop. Each order records when it came in and which instance took it. `take_orders` is the cash register:
# it inserts one order at a time, and moves on only when the database has confirmed it. If it loses the connection, it
# reconnects and sends the same order again.
#
# In a line that starts with `!`, `$TABLE` is the value of `os.environ["TABLE"]`. Put long statements of your own into
# `os.environ`, too: a line that uses `$WRITER` can't use Python variables as well.

# %%
cluster = rds.describe_db_clusters(DBClusterIdentifier="bakery")["DBClusters"][0]
os.environ.update(WRITER=cluster["Endpoint"], READER=cluster["ReaderEndpoint"])
os.environ["TABLE"] = """create table orders (
  id integer primary key,
  at timestamptz default clock_timestamp(),
  taken_by text default aurora_db_instance_identifier())"""
# !psql -h "$WRITER" -c "$TABLE"
take_orders = partial(lab.take_orders, os.environ["WRITER"])
opened = take_orders(1, 20)

# %% [markdown]
# ## 1 · Pull the plug
#
# **Predict.** While orders are coming in, the server behind your only instance is killed: no warning, no clean
# shutdown. How many *confirmed* orders are missing afterward?
#
# - **a** all of them: it was the only copy
# - **b** the last second's worth, which hadn't reached the disk
# - **c** none

# %% predict="01.1"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("01.1", choice)

# %% [markdown]
# ### 01.1 Crash, and count
#
# 1. Take orders 1 to 200, and kill `bakery-1` halfway through: `take_orders(..., ..., fault="instance bakery-1")`.
#    Store what it returns, the longest wait in seconds, in `wait`.
# 2. Count in SQL how many of these 200 are *not* in the table. Store what psql prints in `missing`, as in lesson 00:
#    `missing = !psql ...`, with `-At` to get just the value.

# %% exercise="01.1"
wait, missing = ..., ...
### BEGIN SOLUTION
wait = take_orders(1, 200, fault="instance bakery-1")
# missing = !psql -h "$WRITER" -Atc "select 200 - count(*) from orders where id <= 200"
### END SOLUTION
print("waited", wait, "seconds; missing:", missing)

# %% check="01.1"
lab.check("01.1")

# %% [markdown] tags=["instructor"]
# **01.1, 8 minutes.** Ask for a show of hands before anyone runs it: most people say b. If someone objects that any
# PostgreSQL survives a `kill`, they're right, and 01.4 is for them: there, the whole instance goes away. Save the word
# "quorum" for lesson 04.

# %% [markdown]
# By the time the database confirms an order, that order is in the cluster volume: on storage nodes in more than one AZ
# [1.4]. Nothing was stored only on the machine that crashed.
#
# ## 2 · Two engines
#
# `psycopg` and `psql` are ordinary PostgreSQL tools. They know nothing about Aurora.

# %%
# !psql -h "$WRITER" -c "select substr(version(), 1, 16) as version, aurora_version()"

# %% [markdown]
# Aurora is MySQL-compatible **and** PostgreSQL-compatible. A colleague has a script that creates a table of customers.
# It was written for MySQL.
#
# **Predict.** What does your cluster do with it?
#
# - **a** it runs: Aurora understands both
# - **b** a syntax error: this cluster only speaks PostgreSQL
# - **c** it is translated, with a warning

# %% predict="01.2"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("01.2", choice)

# %% [markdown]
# ### 01.2 Find the mistakes
#
# Run the script as it is, read what psql says, and fix it. When you're done, the table `customers` should number its
# rows automatically in the column `id`, and Ada and Grace should be in it.

# %% exercise="01.2"
os.environ["SCRIPT"] = """
create table `customers` (id int auto_increment primary key, name varchar(40));
insert into `customers` (name) values ('Ada'), ('Grace');
"""
### BEGIN SOLUTION
os.environ["SCRIPT"] = """
create table customers (
  id integer generated always as identity primary key, name varchar(40));
insert into customers (name) values ('Ada'), ('Grace');
"""
### END SOLUTION
# !psql -h "$WRITER" -c "$SCRIPT"

# %% check="01.2"
lab.check("01.2")

# %% [markdown]
# ## 3 · What you don't have to do
#
# In 01.1, the server came back. Who started it? The instance's event log knows.

# %%
found = rds.describe_events(SourceType="db-instance", SourceIdentifier="bakery-1")
for event in found["Events"]:
    print(event["Date"].strftime("%H:%M:%S"), event["Message"])
cluster = rds.describe_db_clusters(DBClusterIdentifier="bakery")["DBClusters"][0]
for name in ("BackupRetentionPeriod", "LatestRestorableTime", "PreferredMaintenanceWindow"):
    print(f"{name:27} {cluster[name]}")

# %% [markdown]
# You didn't ask for any of this. That's what **managed** means: a crashed instance is restarted [4.14], and backups are
# made all the time, so you can go back to any second up to `LatestRestorableTime` [11.2]. Lesson 12 is about backups.
#
# **Predict.** The owner wants to save money. Can she turn backups off by setting the retention to 0 days?
#
# - **a** yes
# - **b** no
# - **c** yes, once there is a reader

# %% predict="01.3"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("01.3", choice)

# %%
# !aws rds modify-db-cluster --db-cluster-identifier bakery --backup-retention-period 0

# %% [markdown]
# ### 01.3 Change what you can change
#
# The owner ends up wanting the opposite: to be able to go back **seven days**. And AWS should do its maintenance on
# **Mondays** from 3 to 4 a.m. (UTC), when the shop is closed. Both are cluster settings, so you can change them with
# one call to `rds.modify_db_cluster` (or `aws rds modify-db-cluster`).

# %% exercise="01.3"
### BEGIN SOLUTION
rds.modify_db_cluster(
    DBClusterIdentifier="bakery",
    BackupRetentionPeriod=7,
    PreferredMaintenanceWindow="Mon:03:00-Mon:04:00",
)
### END SOLUTION
cluster = rds.describe_db_clusters(DBClusterIdentifier="bakery")["DBClusters"][0]
print(cluster["BackupRetentionPeriod"], "day(s);", cluster["PreferredMaintenanceWindow"])

# %% check="01.3"
lab.check("01.3")

# %% [markdown]
# ## 4 · Take the computer away
#
# A crash is one thing. Next, you'll delete `bakery-1`, your only instance, altogether.
#
# **Predict.** Where will the 200 orders be then?
#
# - **a** gone with the instance
# - **b** in last night's backup, waiting to be restored
# - **c** where they are now; it's just that nobody can read them

# %% predict="01.4"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("01.4", choice)

# %% [markdown]
# ### 01.4 Another computer
#
# 1. Delete `bakery-1`, and wait until it's gone. What's left? To see the map in the middle of a cell, use
#    `print(lab.map())`.
# 2. Create `bakery-2` in the AZ `us-west-2b`.
# 3. Count the orders through `$WRITER`.
#
# Use `remove("...")` and `add("...", "...")`.

# %% exercise="01.4"
### BEGIN SOLUTION
remove("bakery-1")
print(lab.map())
add("bakery-2", "us-west-2b")
# !psql -h "$WRITER" -c "select taken_by, count(*) from orders group by 1"
### END SOLUTION

# %% check="01.4"
lab.check("01.4")

# %%
lab.map()

# %% [markdown] tags=["instructor"]
# **01.4, 6 minutes.** This is the heart of the lesson. Have them explain what `taken_by` and `bakery-2` mean together:
# an instance that has never seen an order reads 200 that another one took. If you're running late, skip 01.6.

# %% [markdown]
# **Storage and compute are separate.** `bakery-2` is in another AZ, and nobody gave it a copy or a backup. It simply
# opened the volume that belongs to the cluster [1.1].
#
# ## 5 · How many copies?
#
# The volume is kept on **storage nodes**, and each of them has a copy of the log of all changes. On AWS, you never see
# them. In the lab, you can count them.
#
# **Predict.** You're about to add two readers. How many copies are there with one instance, and how many with three?
#
# - **a** 1, then 3
# - **b** 6, then 6
# - **c** 6, then 18

# %% predict="01.5"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("01.5", choice)

# %% [markdown]
# Each row is a storage node with its copy, and `scl` says how far that copy reaches.

# %%
# !psql -h "$WRITER" -c "select * from aurora_lab_storage_nodes()"

# %% [markdown]
# ### 01.5 Measure it
#
# 1. Count the copies with SQL, and store what psql prints in `before`.
# 2. Add two readers: `bakery-3` in `us-west-2c`, and `bakery-4` in `us-west-2a`.
# 3. Count again, and store the result in `after`.
#
# If you run the cell again later, leave out the lines that add readers: they're already there.

# %% exercise="01.5"
before, after = ..., ...
### BEGIN SOLUTION
os.environ["COUNT"] = "select count(*) from aurora_lab_storage_nodes()"
# before = !psql -h "$WRITER" -Atc "$COUNT"
add("bakery-3", "us-west-2c")
add("bakery-4", "us-west-2a")
# after = !psql -h "$WRITER" -Atc "$COUNT"
### END SOLUTION
print("copies before:", before, "after:", after)
lab.map()

# %% check="01.5"
lab.check("01.5")

# %% [markdown]
# The number of copies does not depend on the number of instances [1.2]. Neither does the storage bill: you pay for one
# of the six copies, $0.10 per GB per month (us-east-1, 2026-07) [8.1].
#
# ## 6 · One writer, many readers
#
# Three instances, one volume. A colleague wants to sell three times as much bread, so his script sends each order to
# the next instance in line. And since every instance can read, his 30 customers all read through the first name he was
# given: `$WRITER`.
#
# **Predict.** How many of his 30 orders are stored?
#
# - **a** 30: the readers pass theirs on to the writer
# - **b** 10
# - **c** 30, but each instance shows its own 10

# %% predict="01.6"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("01.6", choice)

# %% [markdown]
# ### 01.6 Fix his script
#
# Run it as it is. Then change its first two lines so that all 30 orders are stored, and readers serve all 30 customers.
# It should still work tomorrow, after an instance has been replaced. `to_write` stays a list of host names, and
# `to_read` a single host name.

# %% exercise="01.6"
to_write = [item["Endpoint"]["Address"] for item in instances().values()]
to_read = os.environ["WRITER"]
### BEGIN SOLUTION
to_write = [os.environ["WRITER"]]
to_read = os.environ["READER"]
### END SOLUTION
TAKE = "insert into orders values (%s) on conflict do nothing"
refused = []
for number in range(301, 331):
    try:
        with psycopg.connect(host=to_write[number % len(to_write)]) as shop:
            shop.execute(TAKE, [number])
    except psycopg.Error as error:
        refused.append(error)
answered = []
for _ in range(30):
    with psycopg.connect(host=to_read) as guest:
        answered += guest.execute("select aurora_db_instance_identifier()").fetchone()
print("stored:", 30 - len(refused), *refused[:1])
print("read from:", {name: answered.count(name) for name in answered})

# %% check="01.6"
lab.check("01.6")

# %% [markdown]
# A cluster has one writer and up to 15 readers [1.1]. More readers can serve more reads, but writes always go to one
# instance. That's the price of simplicity: a single writer decides the order of all changes, so nobody has to vote on
# it [2.20].
#
# ## 7 · The writer dies again
#
# This time, there are readers. They follow the writer **asynchronously** [1.3], and the next cell shows how far behind
# they are. In its query, the session ID `MASTER_SESSION_ID` marks the writer, which has no lag [7.31]. While nobody is
# writing, the readers have next to none.

# %%
os.environ["LAG"] = """select server_id, session_id = 'MASTER_SESSION_ID' as writer,
  replica_lag_in_msec from aurora_replica_status()"""
# !psql -h "$WRITER" -c "$LAG"

# %% [markdown]
# **Predict.** Say the writer dies, and a reader that's 20 ms behind is **promoted**: it becomes the new writer. What
# happens to the orders that were confirmed in those 20 ms?
#
# - **a** lost: the reader never had them
# - **b** they're there
# - **c** they're back once the old writer is repaired

# %% predict="01.7"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("01.7", choice)

# %% [markdown]
# ### 01.7 Measure the gap
#
# 1. Write down a guess: for how many seconds will nobody be able to take an order?
# 2. Store the writer's name in `who`. Ask for `aurora_db_instance_identifier()` through `$WRITER`.
# 3. Take orders 501 to 700, and kill that instance halfway through. (`!` returns a list of lines, so the name is
#    `who[0]`.) Store the longest wait in `gap`.
# 4. Count how many of these 200 are missing, with SQL, and store what psql prints in `missing`.

# %% exercise="01.7"
who, gap, missing = ..., ..., ...
### BEGIN SOLUTION
# who = !psql -h "$WRITER" -Atc "select aurora_db_instance_identifier()"
gap = take_orders(501, 700, fault=f"instance {who[0]}")
os.environ["MISSING"] = "select 200 - count(*) from orders where id between 501 and 700"
# missing = !psql -h "$WRITER" -Atc "$MISSING"
### END SOLUTION
print("gap:", gap, "seconds; missing:", missing)
# !psql -h "$WRITER" -c "select taken_by, count(*) from orders where id > 500 group by 1"
lab.map()

# %% check="01.7"
lab.check("01.7")

# %% [markdown] tags=["instructor"]
# **01.7, 7 minutes.** Write the room's guesses on the board before step 2. On AWS, the gap is often under 30 s [4.8].
# Here it's about a second, because nothing has to be detected over a network. Have someone explain why the reader's lag
# doesn't matter: it's the lag of a cache, and the log is in the volume.

# %% [markdown]
# The only thing that lags in a reader is its page cache [1.15]. The log of every confirmed order is in the volume, and
# the promoted reader has the volume [2.40]. Here, it took over within seconds. On AWS, that usually takes under 60 s,
# often under 30 [4.8].

# %% [markdown]
# ## Hosted, or built for the cloud?
#
# | hosted: PostgreSQL with a standby (RDS Multi-AZ) | Aurora | you saw it in |
# |---|---|---|
# | each machine has its own storage [4.6] | one volume across three AZs [1.2] | 01.4 |
# | a second machine means a second copy of the data [4.17] | a second instance needs no copy [4.7] | 01.5 |
# | the standby serves no reads [4.1] | a reader serves reads, and takes over [4.7] | 01.6, 01.7 |
# | you provision storage up front [4.6] | you pay for what you use [4.6] | 01.5 |
#
# The SQL, the drivers, and the errors are still PostgreSQL's. What changed is underneath.

# %% [markdown]
# Three more names that you'll hear:
#
# | variant | what it is | lesson |
# |---|---|---|
# | Serverless v2 ("Aurora serverless") | an instance class: `db.serverless` [5.1] | 06 |
# | Global Database | one primary Region, and up to 10 that only read [9.1]; storage copies the data there, usually within a second [9.2] | 10 |
# | Aurora DSQL | a separate, PostgreSQL-compatible service with no single writer [10.1] [10.8] | 11 |
#
# That's the lesson. The next two exercises are extra; lessons 02 and 06 come back to both topics. If you skip them, go
# on to "Clean up".

# %% [markdown]
# ## If you have time: as cheap as possible
#
# On AWS, you pay for each instance, and the second costs as much as the first [4.17]. The owner wants the **fewest**
# instances that keep the shop selling when a whole AZ fails at night.
#
# **Predict.** How many is that?
#
# - **a** 1: Aurora restarts it in another AZ
# - **b** 2, in two AZs
# - **c** 3, one in each AZ

# %% predict="01.8"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("01.8", choice)

# %% [markdown]
# ### 01.8 Prove it
#
# 1. Remove whatever she can do without, and store the writer's name in `who`, as in 01.7.
# 2. Take orders 801 to 1000. Halfway through, make the **writer's** AZ fail, with the fault `"az us-west-2a"` or
#    whichever AZ it's in. Store the longest wait in `gap`.
# 3. Bring that AZ back: `lab.fault("az", "us-west-2a", "undo")`.
#
# The next cell lists which instance is in which AZ, and its map shows which one is the writer.

# %%
for name, item in instances().items():
    print(name, item["AvailabilityZone"])
lab.map()

# %% exercise="01.8"
who, gap = ..., ...
### BEGIN SOLUTION
zones = {name: item["AvailabilityZone"] for name, item in instances().items()}
# who = !psql -h "$WRITER" -Atc "select aurora_db_instance_identifier()"
remove(next(name for name in zones if name != who[0]))
gap = take_orders(801, 1000, fault=f"az {zones[who[0]]}")
lab.fault("az", zones[who[0]], "undo")
### END SOLUTION
print("gap:", gap, "seconds")
# !psql -h "$WRITER" -c "select taken_by, count(*) from orders where id > 800 group by 1"

# %% check="01.8"
lab.check("01.8")

# %% [markdown]
# ## If you have time: a serverless reader
#
# **Predict.** The annual report needs a powerful reader for one night. What has to move so that you can use Serverless
# v2 for it?
#
# - **a** the data, to a serverless cluster
# - **b** the program, to another API
# - **c** nothing

# %% predict="01.9"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("01.9", choice)

# %% [markdown]
# ### 01.9 A different kind of reader
#
# Capacity is measured in Aurora capacity units (ACUs). One ACU is about 2 GiB of memory, with CPU to match [5.1].
#
# 1. Give the cluster a range of 0.5 to 8 ACUs: `ServerlessV2ScalingConfiguration`, with `MinCapacity` and
#    `MaxCapacity`.
# 2. Add an instance named `bakery-report` with the class `db.serverless`, in any AZ: `add(..., size="db.serverless")`.
# 3. Have it count the orders. Its own host name is `instances()["bakery-report"]["Endpoint"]["Address"]`: put that into
#    `os.environ["REPORT"]`, and psql can use it as `$REPORT`.

# %% exercise="01.9"
### BEGIN SOLUTION
rds.modify_db_cluster(
    DBClusterIdentifier="bakery",
    ServerlessV2ScalingConfiguration={"MinCapacity": 0.5, "MaxCapacity": 8},
)
add("bakery-report", "us-west-2a", size="db.serverless")
os.environ["REPORT"] = instances()["bakery-report"]["Endpoint"]["Address"]
# !psql -h "$REPORT" -c "select taken_by, count(*) from orders group by 1"
### END SOLUTION
lab.map()

# %% check="01.9"
lab.check("01.9")

# %% [markdown]
# Fixed-size and serverless instances run side by side on one volume. Because storage and compute are separate, you can
# pick different compute every day.

# %% [markdown]
# ## Clean up
#
# `bakery.delete()` deletes the instances, then the cluster. What would be left, and still cost you money, if you forgot
# the second step?

# %%
bakery.delete()
lab.progress()

# %% [markdown]
# ## What was real
#
# | real here | simulated here | only on AWS |
# |---|---|---|
# | servers that are killed | the machine around them | a machine |
# <!-- held by test_reconnecting_client_loses_no_acknowledged_write_when_writer_is_killed | test_quorum_commit_survives_az_loss_and_waits_after_third_node_fails -->
# | a commit waits for 4 of 6 log copies | an AZ: two storage nodes and some servers | buildings |
# <!-- held by test_quorum_commit_survives_az_loss_and_waits_after_third_node_fails | test_writer_az_outage_fails_over_and_third_lost_node_blocks_commits -->
# | a promoted reader has every confirmed order | it has its own pages, and has to copy them first | a reader needs no copy [4.7] |
# <!-- held by test_replica_promotion_of_lagging_reader_loses_no_commit | test_start_reader_discards_incomplete_copy -->
# | which instance writes, and what a reader refuses | the gap: a second or two | often under 30 s [4.8] |
# <!-- held by test_writer_endpoint_reaches_writer_and_reader_endpoint_all_readers | test_reconnecting_client_loses_no_acknowledged_write_when_writer_is_killed -->
# | the backup, taken from the storage nodes | it's kept in a folder | S3 [11.1], bills |
# <!-- held by test_storage_nodes_retain_segments_until_wal_archiving_has_copied_them | test_retention_prunes_old_base_backup_its_wal_and_stale_files -->
# | the settings in 01.3 and 01.9 | encryption, ACUs: recorded only | KMS, capacity that moves |
# <!-- held by test_new_cluster_has_endpoints_and_defaults_but_no_instance | test_storage_encrypted_is_reported_but_data_files_stay_plaintext, test_instance_class_changes_neither_cpu_affinity_nor_priority -->

# %% [markdown]
# ## One more question
#
# Amazon RDS is a managed PostgreSQL, too, with a standby in another AZ. It restarts, it backs up, it fails over. So
# what does Aurora do that RDS doesn't? In lesson 02, you'll put both through the same tests, side by side.
