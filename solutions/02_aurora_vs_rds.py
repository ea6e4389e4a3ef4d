# ---
# jupyter:
#   jupytext:
#     formats: ipynb,py:percent
#   aurora_lab:
#     lesson: "02"
#     title: Aurora vs RDS
#     minutes: 60
#     objectives:
#       - tell an RDS standby, an RDS read replica, and an Aurora reader apart by which of them answers
#       - fail over an RDS instance and an Aurora cluster, each with its own call, and measure the gap
#       - know which promotion can lose confirmed rows, and prove it
#       - choose between the two based on measurements
#     when_late: In 02.5, do only the first step, `lab.fault("az", zone, "undo")`. Nothing later needs the rest.
#   kernelspec:
#     display_name: Python 3 (ipykernel)
#     language: python
#     name: python3
# ---

# %% [markdown] picture="02_two_shops.png"
# ## Two shops, side by side
#
# ![Left: three RDS machines, each with its own copy of the data. Right: a writer and two Aurora readers on one
# cluster volume](attachment:02_two_shops.png)
#
# Amazon RDS runs plain PostgreSQL for you: one **primary**, with its own disk [4.6]. Aurora puts several instances on
# one shared volume [1.1].
#
# In this lesson, the same shop runs on both. You do the same things to each, and write down what's different. By
# the end, you'll know what to put in place of the question marks in the picture.
#
# The Aurora shop comes first: a cluster, with two instances in two availability zones (AZs).

# %%
import os
from collections import Counter
from functools import partial

import boto3
import psycopg

from aurora_lab import lab

os.environ.update(PGUSER="baker", PGPASSWORD="fresh-bread-1", PGDATABASE="shop")
LOGIN = {"MasterUsername": "baker", "MasterUserPassword": "fresh-bread-1"}
rds = boto3.client("rds")
aurora = lab.cluster("aurora-shop")
add = partial(aurora.add, size="db.r6g.large")
rds.create_db_cluster(
    DBClusterIdentifier="aurora-shop",
    Engine="aurora-postgresql",
    DatabaseName="shop",
    **LOGIN,
)
add("aurora-1", "us-west-2a")
add("aurora-2", "us-west-2b")
lab.map()

# %%
# The lab helps with these; `lab.ask??` shows how one works.
wait_for, remove, ask, take_orders = lab.wait_for, lab.remove, lab.ask, lab.take_orders


def instance(name):
    return rds.describe_db_instances(DBInstanceIdentifier=name)["DBInstances"][0]


# %% [markdown]
# ## 1 · The other shop
#
# RDS doesn't start with a cluster: one call creates the database. `MultiAZ=True` adds a second machine in another AZ,
# the **standby**. Every change on the primary is copied to it synchronously [4.1].
#
# **Predict.** Two machines: how many host names do you get?
#
# - **a** one
# - **b** two, one for each machine
# - **c** two: one for writes, one for reads

# %% predict="02.1"
choice = "?"
### BEGIN SOLUTION
choice = "a"
### END SOLUTION
lab.predict("02.1", choice)

# %% [markdown]
# ### 02.1 Create it
#
# 1. Create the DB instance `rds-shop`: engine `postgres`, class `db.r6g.large`, `AllocatedStorage` 20 (GiB),
#    `DBName` `shop`, **with a standby**, and the login from above (`**LOGIN`). Wait for it: `wait_for("rds-shop")`.
# 2. Store the AZ of its standby in `standby`: you'll find it in what `instance("rds-shop")` returns.
#
# In boto3, step 1 is `rds.create_db_instance(..., MultiAZ=True)`; in the CLI, `create-db-instance --multi-az`.

# %% [markdown]
# **Or do step 1 in the console**, as in lesson 19. Click **Console** in the toolbar, and then **Create database**.
# Switch the engine type from Aurora to **PostgreSQL**, and see which fields change. Choose **Dev/Test** and **Create a
# standby instance**, and fill in the values above, with the user `baker` and the password `fresh-bread-1`. The
# database's name is under **Additional configuration**.
#
# After you submit the form, click the answer cell, then **Show as code** and **Insert into notebook**. Write step 2
# below the inserted code.

# %% exercise="02.1"
standby = ...
### BEGIN SOLUTION
rds.create_db_instance(
    DBInstanceIdentifier="rds-shop",
    Engine="postgres",
    DBInstanceClass="db.r6g.large",
    AllocatedStorage=20,
    DBName="shop",
    MultiAZ=True,
    **LOGIN,
)
wait_for("rds-shop")
standby = instance("rds-shop")["SecondaryAvailabilityZone"]
### END SOLUTION
print("The standby is in", standby)

# %% check="02.1"
lab.check("02.1")

# %% [markdown]
# You had to say how many GiB you want: RDS storage belongs to the instance, and you provision it. Aurora never asked:
# its volume is billed by usage [4.6].
#
# Now create the same table in both. (`ask(host, query)` returns a query's rows.)

# %%
SHOP = instance("rds-shop")["Endpoint"]["Address"]
cluster = aurora.about()
AURORA, READERS = cluster["Endpoint"], cluster["ReaderEndpoint"]
TABLE = """create table if not exists orders (
  id integer primary key, at timestamptz default clock_timestamp())"""
for host in (SHOP, AURORA):
    ask(host, TABLE)
    print(host)

# %% [markdown] tags=["instructor"]
# **02.1, 7 minutes.** Keep the picture on the screen, and fill in its question marks as you go: standby "no reads",
# replica "reads", Aurora's readers "read, and take over". Anyone who's done lesson 01 won't have to type much here.

# %% [markdown]
# ## 2 · Who answers?
#
# `answers` connects to a name 20 times, and counts what kind of server answers.


# %%
def answers(host, times=20):
    query = "show transaction_read_only"
    kinds = {"off": "one that writes", "on": "one that only reads"}
    return Counter(kinds[ask(host, query)[0][0]] for _ in range(times))


print("rds-shop:", answers(SHOP))
print("its copies:", ask(SHOP, "select state, sync_state from pg_stat_replication"))

# %% [markdown]
# One copy, `sync`: that's the standby, and it has every order. You won't see it in this view on AWS: there, a layer
# below PostgreSQL copies the disk [4.20].
#
# RDS has another kind of machine: the **read replica** [4.5].
#
# **Predict.** You're about to give rds-shop one. That makes three machines: primary, standby, replica. How many of them
# answer reads?
#
# - **a** 3
# - **b** 2
# - **c** 1

# %% predict="02.2"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("02.2", choice)

# %% [markdown]
# ### 02.2 Measure it
#
# 1. Create the read replica `rds-copy` of `rds-shop`, in the AZ `us-west-2c`, and wait for it.
# 2. Call `answers` with the host names of rds-shop (`SHOP`), rds-copy, and Aurora's writer and readers (`AURORA`,
#    `READERS`). An instance's host name is `instance(name)["Endpoint"]["Address"]`.
# 3. How many machines in each shop answer reads, including the one that writes? Store the numbers in `rds_machines` and
#    `aurora_machines`.
#
# | | CLI | boto3 |
# |---|---|---|
# | RDS | `create-db-instance-read-replica` | `rds.create_db_instance_read_replica` |
# | Aurora, for comparison | `create-db-instance` | `rds.create_db_instance(...)`, which `add` calls |
#
# For a replica, you also name the source: `SourceDBInstanceIdentifier`. In the console, select each shop, and
# compare their **Actions**: **Create read replica** for RDS, **Add reader** for Aurora.

# %% exercise="02.2"
rds_machines, aurora_machines = ..., ...
### BEGIN SOLUTION
replica = rds.create_db_instance_read_replica(
    DBInstanceIdentifier="rds-copy",
    SourceDBInstanceIdentifier="rds-shop",
    AvailabilityZone="us-west-2c",
)
wait_for("rds-copy")
print("the primary:", answers(SHOP))
print("rds-copy:", answers(instance("rds-copy")["Endpoint"]["Address"]))
print("aurora-shop:", answers(AURORA), "readers:", answers(READERS))
rds_machines, aurora_machines = 2, 2
### END SOLUTION
print("RDS:", rds_machines, "Aurora:", aurora_machines)

# %% check="02.2"
lab.check("02.2")

# %% [markdown]
# RDS: three machines, three copies of the data, and two that answer. Aurora: two machines, and both answer. Take
# another look at the copies of rds-shop, and give Aurora a third machine, too.

# %%
COPY = instance("rds-copy")["Endpoint"]["Address"]
print("its copies:", ask(SHOP, "select state, sync_state from pg_stat_replication"))
add("aurora-3", "us-west-2c")
lab.map()

# %% [markdown]
# `sync` is the standby. `async` is the read replica: no commit waits for it [4.5].
#
# On AWS, `aurora-3` wouldn't have copied anything: a reader needs no copy of the data [4.7]. The lab can't show that:
# here, each reader copies the pages first. So don't compare how long `rds-copy` and `aurora-3` took.
#
# RDS and Aurora both support up to 15 readers [4.5] [1.1].

# %% [markdown]
# ## 3 · Fail over
#
# `take_orders(host, first, last)` is the cash register. It takes orders one at a time, and resends any that didn't go
# through. The fourth argument can be a function, which it calls halfway through. To make one, write `partial(f, x)`:
# that's the call `f(x)`, saved for later.
#
# **Predict.** rds-shop has a standby that serves nobody, and a replica that serves reads. The primary fails. Who takes
# over?
#
# - **a** the replica: it's already up and working
# - **b** the standby
# - **c** whichever has received more data

# %% predict="02.3"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("02.3", choice)

# %% [markdown]
# ### 02.3 Find the mistakes
#
# A colleague wants to fail both shops over while they're selling. Run her script as it is: there's no failover, and the
# errors say why. Fix `fail_rds` and `fail_aurora`, and run it again. Both shops should take orders 101 to 200, and both
# should fail over halfway through.
#
# | | CLI | boto3 |
# |---|---|---|
# | RDS Multi-AZ | `reboot-db-instance --force-failover` | `rds.reboot_db_instance(..., ForceFailover=True)` |
# | Aurora | `failover-db-cluster` | `rds.failover_db_cluster(DBClusterIdentifier=...)` |
#
# In the console, that's **Reboot** with failover for RDS, and **Failover** on an Aurora instance. The script empties
# both tables first, so you can run it as often as you like.

# %% exercise="02.3"
fail_rds = partial(rds.failover_db_cluster, DBClusterIdentifier="rds-shop")
fail_aurora = partial(
    rds.reboot_db_instance,
    DBInstanceIdentifier="aurora-1",
    ForceFailover=True,
)
### BEGIN SOLUTION
fail_rds = partial(
    rds.reboot_db_instance,
    DBInstanceIdentifier="rds-shop",
    ForceFailover=True,
)
fail_aurora = partial(rds.failover_db_cluster, DBClusterIdentifier="aurora-shop")
### END SOLUTION
for host in (SHOP, AURORA):
    ask(host, "delete from orders")
rds_gap = take_orders(SHOP, 101, 200, fail_rds)
aurora_gap = take_orders(AURORA, 101, 200, fail_aurora)
print("RDS:", rds_gap, "s; Aurora:", aurora_gap, "s")

# %% check="02.3"
lab.check("02.3")

# %% [markdown]
# What do the event logs call these failovers? And what changed about rds-shop? (`standby` still says where its
# standby was.)

# %%
wait_for("rds-shop", "aurora-1", "aurora-2")
for kind, name in (("db-instance", "rds-shop"), ("db-cluster", "aurora-shop")):
    for event in rds.describe_events(SourceType=kind, SourceIdentifier=name)["Events"]:
        print(name, event["Date"].strftime("%H:%M:%S"), event["Message"])
print(instance("rds-shop")["Endpoint"]["Address"], instance("rds-shop")["AvailabilityZone"])
print("the standby was in", standby)

# %% [markdown]
# In RDS, the **instance** failed over, from one machine to another under the same name. Its line "Multi-AZ instance
# failover completed." is `RDS-EVENT-0049` [4.19]; Aurora has no such event [7.2]. In Aurora, the **cluster** failed
# over, to an instance that has its own name and was already serving reads.
#
# The gap here was measured on a laptop: nothing had to be detected, and DNS is quick. It doesn't tell you which is
# faster. On AWS, RDS Multi-AZ typically takes 60 to 120 s [4.2]; Aurora with a reader usually takes under 60 s, often
# under 30 [4.8]. (The RDS figure is less certain: run `aurora-lab facts 4.2` in a terminal to see why.)

# %% [markdown] tags=["instructor"]
# **02.3, 9 minutes.** Don't let the room rank the two gaps: on a laptop they're noise, and on containers Aurora's is
# often the longer one. What matters is what moves: in RDS, a name moves between two machines; in Aurora, a role moves
# between two instances that both serve.

# %% [markdown]
# ## 4 · Which promotion loses rows?
#
# The owner reads: "a read replica is a copy in another AZ". So why pay for a standby as well? She turns it off.
#
# `evening()` does that. It also puts both writers in the same AZ, so that one fault hits both. To start this part over,
# call it again: it repairs whatever is broken.


# %%
def evening():
    """Repair everything, turn the standby off, and put both writers in one AZ."""
    lab.mend()
    for name in ("rds-shop", "aurora-1", "aurora-2", "aurora-3"):
        ask(instance(name)["Endpoint"]["Address"], "select 1")  # until it's back
        wait_for(name)
    off = {"MultiAZ": False, "ApplyImmediately": True}
    rds.modify_db_instance(**off, DBInstanceIdentifier="rds-shop")
    wait_for("rds-shop")
    zone = instance("rds-shop")["AvailabilityZone"]
    aurora.fail_over("aurora-1" if zone == "us-west-2a" else "aurora-2")
    for host in (SHOP, AURORA):
        ask(host, "delete from orders where id > 300")
    if "ReadReplicaSourceDBInstanceIdentifier" not in instance("rds-copy"):
        remove("rds-copy")  # it was promoted
        rds.create_db_instance_read_replica(**REPLICA)
    wait_for("rds-copy")
    print("Both shops write in", zone)
    return zone


# %%
REPLICA = {
    "DBInstanceIdentifier": "rds-copy",
    "SourceDBInstanceIdentifier": "rds-shop",
    "AvailabilityZone": "us-west-2c",
}
zone = evening()

# %% [markdown]
# That night, two AZs fail, one after the other. First `us-west-2c` fails, with `rds-copy` and `aurora-3` in it. Both
# shops take 100 more orders, all confirmed. Then the writers' AZ fails. Then `us-west-2c` comes back, and `rds-copy`
# and `aurora-3` get promoted.
#
# **Predict.** How many of the 100 confirmed orders are missing afterward, in rds-copy and in Aurora?
#
# - **a** 0 and 0
# - **b** 100 and 0
# - **c** 100 and 100

# %% predict="02.4"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("02.4", choice)

# %% [markdown]
# `missing` counts the orders a database lacks.


# %%
def missing(host, first, last):
    query = "select %s - count(*) from orders where id between %s and %s"
    try:
        return ask(host, query, last - first + 1, first, last)[0][0]
    except psycopg.Error as error:
        return print("Nobody answers. Did you skip a step?", error)


# %% [markdown]
# ### 02.4 The night
#
# 1. `lab.fault("az", "us-west-2c")`
# 2. Take orders 301 to 400 in both shops (`SHOP`, `AURORA`).
# 3. `lab.fault("az", zone)`
# 4. `lab.fault("az", "us-west-2c", "undo")`
# 5. Aurora promotes a reader on its own. RDS doesn't: promote `rds-copy` yourself, with
#    `rds.promote_read_replica(DBInstanceIdentifier=...)` (CLI: `promote-read-replica`; in the console, it's one of the
#    replica's actions). Wait for it: `wait_for("rds-copy")`.
# 6. Store `missing(...)` for these orders in `rds_lost` (ask `COPY`) and `aurora_lost` (ask `AURORA`).

# %% exercise="02.4"
rds_lost, aurora_lost = ..., ...
### BEGIN SOLUTION
lab.fault("az", "us-west-2c")
take_orders(SHOP, 301, 400)
take_orders(AURORA, 301, 400)
lab.fault("az", zone)
lab.fault("az", "us-west-2c", "undo")  # the first AZ is back
rds.promote_read_replica(DBInstanceIdentifier="rds-copy")
wait_for("rds-copy")
rds_lost = missing(COPY, 301, 400)
aurora_lost = missing(AURORA, 301, 400)
### END SOLUTION
print("missing in rds-copy:", rds_lost, "missing in Aurora:", aurora_lost)

# %% check="02.4"
lab.check("02.4")

# %% [markdown]
# `rds-copy` was promoted with whatever had reached its own disk. In Aurora, the orders were on storage nodes in several
# AZs before they were confirmed [1.3]. The promoted reader has that volume, no matter what it had seen before [4.7].
# (With two AZs out, it had to wait for more storage nodes. Lesson 04 tells you how many.)
#
# With its standby, rds-shop would have failed over and lost nothing: that copy is synchronous [4.1]. A read replica is
# for reading. It's not a standby [4.7].

# %% [markdown] tags=["instructor"]
# **02.4, 9 minutes.** This is the heart of the lesson. Be fair to RDS: with Multi-AZ, it would have lost nothing. The
# rows were lost because someone took a replica for a standby. Ask what 100 confirmed orders are worth, and what the
# standby costs.

# %% [markdown]
# ## 5 · The morning
#
# Meanwhile, the register keeps selling, on `rds-copy`. By morning, the failed AZ is ready to come back, and rds-shop
# with it.

# %%
zone = instance("rds-shop")["AvailabilityZone"]  # it's still out
take_orders(COPY, 401, 410)
print("rds-copy lacks", missing(COPY, 301, 410), "of orders 301 to 410")

# %% [markdown]
# **Predict.** What does rds-shop do when it's back?
#
# - **a** it sends the 100 orders to rds-copy
# - **b** it now follows rds-copy, as a replica
# - **c** neither: they're two separate databases

# %% predict="02.5"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("02.5", choice)

# %% [markdown]
# ### 02.5 Repair it
#
# 1. Bring the AZ back: `lab.fault("az", zone, "undo")`. Wait for `rds-shop`, and ask both databases how many of orders
#    301 to 410 they're missing.
# 2. The shop is `rds-copy` now. Copy the 100 lost orders into it, each with the time (`at`) when it was really taken.
#    Leave rds-shop as it is: it's the evidence.
#
# `ask` returns rows, and it accepts values: `ask(host, "insert into orders values (%s, %s)", 1, at)`.

# %% exercise="02.5"
### BEGIN SOLUTION
lab.fault("az", zone, "undo")
wait_for("rds-shop")
print("rds-shop lacks", missing(SHOP, 301, 410), "rds-copy lacks", missing(COPY, 301, 410))
for row in ask(SHOP, "select id, at from orders where id between 301 and 400"):
    ask(COPY, "insert into orders values (%s, %s)", *row)
### END SOLUTION
print("rds-copy lacks", missing(COPY, 301, 410))

# %% check="02.5"
lab.check("02.5")

# %% [markdown]
# You were lucky here: no order number was used twice. And Aurora? Nothing to repair. Its old writer came back on its
# own, as a reader of the same volume.

# %%
wait_for("aurora-1", "aurora-2", "aurora-3")
print("Aurora lacks", missing(READERS, 301, 400))
lab.map("aurora-shop")

# %% [markdown]
# ## 6 · Choose, and prove it
#
# Here's what the owner wants:
#
# - to pay for **two machines**, not three
# - reports that run on the second one, all day
# - a shop that keeps selling **on its own** when the writer's AZ fails, without losing an order
#
# **Predict.** Which of these gives her all three?
#
# - **a** RDS with a standby
# - **b** RDS with a read replica
# - **c** Aurora with a reader

# %% predict="02.6"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("02.6", choice)

# %% [markdown]
# ### 02.6 Prove it
#
# You've seen that the standby answers no reads, and what a promoted replica loses. Now test the third option:
#
# 1. Remove one of Aurora's readers: `remove("...")`. The map shows which instances are readers.
# 2. Run 20 reports on the other: `reports = answers(READERS)`.
# 3. Take orders 601 to 800 through `AURORA`. Halfway through, make the **writer's** AZ fail: `partial(lab.fault, "az",
#    ...)`. Store the longest wait in `gap`.
# 4. Bring that AZ back.

# %% exercise="02.6"
ask(AURORA, "delete from orders where id > 600")  # so that you can try again
reports, gap = ..., ...
### BEGIN SOLUTION
writer = ask(AURORA, "select aurora_db_instance_identifier()")[0][0]
away = instance(writer)["AvailabilityZone"]
remove(next(name for name in ("aurora-1", "aurora-2", "aurora-3") if name != writer))
reports = answers(READERS)
gap = take_orders(AURORA, 601, 800, partial(lab.fault, "az", away))
lab.fault("az", away, "undo")
### END SOLUTION
print("reports:", reports, "gap:", gap, "s; missing:", missing(AURORA, 601, 800))

# %% check="02.6"
lab.check("02.6")

# %% [markdown]
# | | RDS standby | RDS read replica | Aurora reader | you saw it in |
# |---|---|---|---|---|
# | data | a copy, synchronous [4.1] | a copy, asynchronous [4.5] | the volume [4.7] | 02.2 |
# | reads | none [4.1] | yes [4.5] | yes [4.7] | 02.2 |
# | takes over | yes [4.2] | only if you promote it | yes [4.7] | 02.3, 02.4 |
# | rows lost | none | whatever it hasn't received | none [4.7] | 02.3, 02.4, 02.6 |

# %% [markdown]
# One Aurora reader does the work of a standby and a read replica. So in Aurora, you get availability and read capacity
# together. RDS Multi-AZ doubles the bill for instances and for storage; in Aurora, you pay for a second instance
# [4.17].

# %% [markdown]
# ## 7 · A third option
#
# Like Aurora, a **Multi-AZ DB cluster** is created with `CreateDBCluster`. Is it Aurora? No, it's an RDS product [4.4].
# It has a writer and two readable standbys, and a commit waits for at least one of them [4.3]. A failover typically
# takes under 35 s [4.3]. You pay for the storage three times [4.17].
#
# The engine tells you what you have: `postgres` is RDS, `aurora-postgresql` is Aurora [1.20]. This lab doesn't have
# Multi-AZ DB clusters, and says so:

# %%
# !aws rds create-db-cluster --db-cluster-identifier third-shop --engine postgres \
#   --db-cluster-instance-class db.r6g.large --allocated-storage 100 \
#   --master-username baker --master-user-password "$PGPASSWORD"

# %% [markdown]
# ## Clean up
#
# RDS: delete each instance. Aurora: delete the instances, then the cluster.

# %%
lab.mend()
for item in rds.describe_db_instances()["DBInstances"]:
    if item["DBInstanceIdentifier"] in ("rds-shop", "rds-copy"):
        remove(item["DBInstanceIdentifier"])
aurora.delete()
lab.progress()

# %% [markdown]
# ## Optional: the same on AWS
#
# The next cells use a real AWS account and cost money. They do nothing until you tell them to: remove the `#` in the
# first one, and name a profile from your `~/.aws` folder. The rest of the notebook stays in the lab.
#
# `aurora-lab aws plan 02 --profile my-profile` shows what they create and cost, and checks your permissions and default
# VPC [8.47]. Everything is tagged `made-by=aurora-lab`. The last cell lists what's yours; run it again to delete it.
# Without this notebook, run `aurora-lab aws teardown 02 --profile my-profile --region us-east-1`, with your profile
# and Region.
#
# Here's what the lab couldn't tell you: how long does each failover take on real machines?

# %% tags=["real-aws"]
# lab.use_real_aws("my-profile")

# %% tags=["real-aws"]
# %%real_aws 02 | 1 RDS Multi-AZ db.t4g.medium 20 GB | 2 Aurora db.t4g.medium
import secrets
import time

real, mine = lab.aws.rds, lab.aws.name  # a name that nobody else has in this account
OWNER = {"MasterUsername": "baker", "MasterUserPassword": secrets.token_urlsafe(20)}
MACHINE = {"DBInstanceClass": "db.t4g.medium", "PubliclyAccessible": False}
real.create_db_instance(
    DBInstanceIdentifier=f"{mine}-rds",
    Engine="postgres",
    EngineVersion=lab.aws.engine_version("postgres"),
    AllocatedStorage=20,
    StorageType="gp3",
    MultiAZ=True,
    Tags=lab.aws.tags,
    **MACHINE,
    **OWNER,
)

# %% tags=["real-aws"]
# %%real_aws
real.create_db_cluster(
    DBClusterIdentifier=mine,
    Engine="aurora-postgresql",
    EngineVersion=lab.aws.engine_version(),
    Tags=lab.aws.tags,
    **OWNER,
)
for name in (f"{mine}-1", f"{mine}-2"):
    real.create_db_instance(
        DBInstanceIdentifier=name,
        DBClusterIdentifier=mine,
        Engine="aurora-postgresql",
        Tags=lab.aws.tags,
        **MACHINE,
    )
for name in (f"{mine}-1", f"{mine}-2", f"{mine}-rds"):
    real.get_waiter("db_instance_available").wait(DBInstanceIdentifier=name)

# %% [markdown]
# That took a few minutes. Now fail both over, and check the event logs for when each failover started and when it was
# completed. (Nobody can connect from outside, but you don't need a connection to see the events.) Do they match the 60
# to 120 s for RDS [4.2], and the "usually under 60 s" for Aurora [4.8]?

# %% tags=["real-aws"]
# %%real_aws
real.reboot_db_instance(DBInstanceIdentifier=f"{mine}-rds", ForceFailover=True)
real.failover_db_cluster(DBClusterIdentifier=mine)


def failover_events(kind, name):
    """What the log says; waits until it is completed, for ten minutes at most."""
    for _ in range(60):
        found = real.describe_events(SourceType=kind, SourceIdentifier=name, Duration=60)
        events = [event for event in found["Events"] if "failover" in event["Message"]]
        if any("ompleted" in event["Message"] for event in events):
            break
        time.sleep(10)
    return events


for kind, name in (("db-instance", f"{mine}-rds"), ("db-cluster", mine)):
    for event in failover_events(kind, name):
        print(name, event["Date"].strftime("%H:%M:%S"), event["Message"])

# %% tags=["real-aws"]
# %%real_aws
lab.aws.remove_everything()

# %% [markdown]
# ## What was real
#
# | real here | simulated here | only on AWS |
# |---|---|---|
# | a standby that every commit waits for, and nobody can connect to | machines, disks and AZs | EBS disks [4.6] |
# <!-- held by test_commit_waits_for_standby_but_not_for_read_replica, test_standby_is_synchronous_in_other_az_and_has_no_endpoint | test_aurora_and_multi_az_write_during_az_outage_but_single_az_does_not -->
# | a replica that falls behind, and what's lost when it's promoted | an AZ that fails: its servers are killed | how often that happens |
# <!-- held by test_replica_promotion_creates_independent_writable_instance, test_commit_waits_for_standby_but_not_for_read_replica | test_aurora_and_multi_az_write_during_az_outage_but_single_az_does_not -->
# | every commit in Aurora waits for 4 of 6 log copies | a reader has its own pages, and has to copy them first | a reader needs no copy [4.7] |
# <!-- held by test_quorum_commit_survives_az_loss_and_waits_after_third_node_fails | test_start_reader_discards_incomplete_copy -->
# | which call fails over what, and the events | the gaps: don't compare them | 60 to 120 s [4.2]; often under 30 s [4.8] |
# <!-- held by test_forced_failover_keeps_endpoint_and_swaps_primary_and_standby, test_failover_promotes_named_target_and_old_writer_becomes_reader | test_reconnecting_client_loses_no_acknowledged_write_when_writer_is_killed -->
# | | the storage size: recorded only | the bill |
# <!-- held by | test_larger_allocated_storage_needs_no_restart_or_disk_space -->

# %% [markdown]
# ## One more question
#
# In 02.2, you read through Aurora's reader endpoint, and soon there were two readers behind it. Which one answered, and
# who decided that? In lesson 03, you'll take the endpoints apart.
