# ---
# jupyter:
#   jupytext:
#     formats: ipynb,py:percent
#   aurora_lab:
#     lesson: "15"
#     title: Upgrades
#     minutes: 60
#     objectives:
#       - measure how long an upgrade stops the clients, and decide when that's acceptable
#       - rehearse a major upgrade on a clone, and find what stops it and what it slows down
#       - upgrade a cluster that's in use with a blue/green deployment, and recover from someone's ALTER TABLE
#     when_late: Skip 15.6. Nothing else depends on it.
#   kernelspec:
#     display_name: Python 3 (ipykernel)
#     language: python
#     name: python3
# ---

# %% [markdown] picture="15_three_ways.png"
# ## The belts can't wait
#
# ![Three upgrades on a timeline: a minor one, a major one in place, and a major one with a blue/green deployment, where
# a copy is upgraded meanwhile. In each, there's a gap between the old version and the new one: how long do the belts
# stand still?](attachment:15_three_ways.png)
#
# A parcel depot in Portland, Oregon, works at night. Every parcel on a belt is scanned, and every scan is a row in
# Aurora. Without the database, the belts stand still.
#
# Now its cluster needs a newer version of PostgreSQL. There are three ways to get there, and you'll measure them all.
# The first cell creates the cluster, with two weeks' worth of parcels.

# %%
import os
import re

import boto3
import psycopg

from aurora_lab import lab

os.environ.update(PGUSER="sorter", PGPASSWORD="all-night-15", PGDATABASE="depot")
rds = boto3.client("rds")
depot = lab.cluster("depot")  # the lab's tools for this cluster

found = rds.describe_db_engine_versions(Engine="aurora-postgresql")
for version in found["DBEngineVersions"]:
    targets = [target["EngineVersion"] for target in version["ValidUpgradeTarget"]]
    print(version["EngineVersion"], "can be upgraded to:", *targets or ["nothing yet"])
OLD, MINOR, *_, MAJOR = [version["EngineVersion"] for version in found["DBEngineVersions"]]

depot.create(EngineVersion=OLD)
depot.add("depot-1")
depot.open_depot()
lab.map()

# %% [markdown]
# ## 1 · A minor one, by accident
#
# In `17.10`, 17 is the **major** version, and 10 the **minor** one. A minor upgrade fixes bugs, and leaves the data
# files as they are [16.1].
#
# Last week, a colleague asked for one: "Some night will do." Without `ApplyImmediately`, Aurora waits for the cluster's
# weekly **maintenance window**. Nobody has ever set that, so AWS picked half an hour at random, while Oregon sleeps
# [16.17].
#
# (The next cell makes the lab download that version of PostgreSQL, and you'll need one more later. Each takes a few
# seconds and a network connection, just once.)

# %%
rds.modify_db_cluster(DBClusterIdentifier="depot", EngineVersion=MINOR)
cluster = depot.about()
print("Waiting:", cluster["PendingModifiedValues"])
print("The window:", cluster["PreferredMaintenanceWindow"], "UTC")

# %% [markdown]
# **Predict.** It's the middle of the night in Portland. The belts are running, and the window opens. What do the
# scanners notice?
#
# - **a** nothing: the data files don't change
# - **b** every connection breaks, and for a moment nobody answers
# - **c** until the window closes, they can read but not write

# %% predict="15.1"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("15.1", choice)

# %%
# `scan` keeps a belt running while something happens.
# You don't have to stay up: `open_window` opens the window now.
tonight = depot.scan("tonight", depot.open_window)
depot.show(minor=tonight)
print(f"The belt stopped for {tonight.gap} s.\n{tonight}")
print("Version:", depot.about()["EngineVersion"])

# %% [markdown]
# In the plot, dots are scans, and crosses are errors. The writer restarted with the new version. On AWS, that
# typically means 20 to 30 seconds of downtime [16.18]. Aurora tries to keep connections open through a minor upgrade,
# but can't always [16.2]. The lab doesn't try.
#
# Your colleague is pleased, and has already asked for the next version. This time, it's a major one:

# %%
rds.modify_db_cluster(
    DBClusterIdentifier="depot",
    EngineVersion=MAJOR,
    AllowMajorVersionUpgrade=True,
)
print(depot.about()["PendingModifiedValues"])

parcels_by_hour = """
  select to_char(at at time zone 'America/Los_Angeles', 'HH24:00'), count(*)
  from parcels group by 1 order by 1"""
print("Parcels by hour, on Portland's clocks:")
for hour, parcels in depot.ask(parcels_by_hour):
    print(hour, "#" * (parcels // 150))

# %% [markdown]
# ### 15.1 Not at night
#
# 1. Call off the major upgrade. There's no "cancel": ask for the version that the cluster **has**, with
#    `ApplyImmediately=True` [16.20].
# 2. Then move the window to an hour when the depot is quiet. `modify_db_cluster` takes it as
#    `PreferredMaintenanceWindow="tue:08:00-tue:08:30"`, in UTC.

# %% exercise="15.1"
### BEGIN SOLUTION
rds.modify_db_cluster(
    DBClusterIdentifier="depot",
    EngineVersion=MINOR,
    ApplyImmediately=True,
)
rds.modify_db_cluster(
    DBClusterIdentifier="depot",
    PreferredMaintenanceWindow="tue:21:00-tue:21:30",
)
### END SOLUTION
cluster = depot.about()
print(cluster.get("PendingModifiedValues"), cluster["PreferredMaintenanceWindow"])

# %% check="15.1"
lab.check("15.1")

# %% [markdown]
# The window matters even if nobody plans anything: by default, Aurora installs minor versions on its own, in that
# window [16.1].
#
# And be careful with `ApplyImmediately` on a DB **instance**: it also applies whatever else has been waiting [16.21].

# %% [markdown] tags=["instructor"]
# **15.1, 12 minutes.** Let everyone look up the maintenance window of a cluster at work, and convert it to local time.
# In most rooms, somebody's is in the middle of the working day.

# %% [markdown]
# ## 2 · A major one, rehearsed
#
# With a major version, PostgreSQL's own tables change. Aurora stops the writer, and runs `pg_upgrade` [16.5]. There's
# no way back, other than to restore a snapshot as a new cluster [16.6]. So AWS recommends a rehearsal on a **clone**
# [16.22]: a copy that shares the original's storage, as in lesson 12. The depot doesn't notice any of it.

# %%
rds.restore_db_cluster_to_point_in_time(
    SourceDBClusterIdentifier="depot",
    DBClusterIdentifier="rehearsal",
    RestoreType="copy-on-write",
    UseLatestRestorableTime=True,
)
rehearsal = lab.cluster("rehearsal")
rehearsal.add("rehearsal-1")


def upgrade():
    rds.modify_db_cluster(
        DBClusterIdentifier="rehearsal",
        EngineVersion=MAJOR,
        AllowMajorVersionUpgrade=True,
        ApplyImmediately=True,
    )


# %% [markdown]
# **Predict.** The clone gets a belt of its own. How long will it stand still, compared with the minor upgrade?
#
# - **a** about as long: it's a restart, too
# - **b** much longer
# - **c** not at all: the old version answers until the new one is ready

# %% predict="15.2"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("15.2", choice)

# %%
first_try = rehearsal.scan("first try", upgrade)
print(f"The belt stopped for {first_try.gap} s.")
print("Version:", rehearsal.about()["EngineVersion"])

# %% [markdown]
# That was quick. Too quick: it's still the old version. Before Aurora stops anything, it checks whether the upgrade can
# work. What it finds is in the writer's log files:

# %%
WRITER = "rehearsal-1"
logs = rds.describe_db_log_files(DBInstanceIdentifier=WRITER, FilenameContains="upgrade")
for file in logs["DescribeDBLogFiles"]:
    print(file["LogFileName"])

# %% [markdown]
# ### 15.2 Why not?
#
# 1. Read the log: `rds.download_db_log_file_portion(DBInstanceIdentifier=WRITER, LogFileName=..., Marker="0")`
#    returns it as `["LogFileData"]`.
# 2. Fix the cause in the clone, with `rehearsal.ask("...")`. The log names a table. The depot's nightly jobs use it to
#    look up what to call, and that still has to work after your fix.
# 3. Keep the cell's last lines: they run the upgrade again.

# %% exercise="15.2"
### BEGIN SOLUTION
log = rds.download_db_log_file_portion(
    DBInstanceIdentifier=WRITER,
    LogFileName=logs["DescribeDBLogFiles"][-1]["LogFileName"],
    Marker="0",
)
print(log["LogFileData"])
rehearsal.ask("alter table nightly alter call type text")
### END SOLUTION
rehearsed = rehearsal.scan("rehearsal", upgrade)
rehearsal.show(minor=tonight, major=rehearsed)
print("Version:", rehearsal.about()["EngineVersion"])

# %% check="15.2"
lab.check("15.2")

# %% [markdown]
# How long a major upgrade takes depends on your own database, so only a rehearsal can tell you. Now you have an answer
# when somebody asks how long the belts will stand still.
#
# Next, the morning report: a query that reads the same rows as ever, now on the upgraded clone.
#
# **Predict.** How long does it take there?
#
# - **a** about as long as in `depot`
# - **b** a little less: newer versions are faster
# - **c** many times as long

# %% predict="15.3"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("15.3", choice)

# %%
REPORT = """select r.city, count(*) from parcels p join routes r on r.code = p.route
  where p.state = 'delivered' and p.size = 'M' and p.at > now() - interval '8 days'
  group by r.city"""


def report(cluster):
    """Each step of the plan: how many rows were expected, and how many came."""
    print(f"{cluster.name}:")
    for (line,) in cluster.ask("explain (analyze, timing off, buffers off) " + REPORT):
        if "actual" in line or "Execution" in line:
            print("  ", re.sub(r"cost=\S+ | width=\d+", "", line))


report(depot)
report(rehearsal)

# %% [markdown]
# Compare the execution times first, and then look at `Seq Scan on parcels`: the optimizer expected one row, and
# thousands came. For a single row, a nested loop is a good plan. For thousands, it's a disaster.
#
# The optimizer relies on **statistics** about each column, and a major upgrade leaves them behind [16.9].
#
# ### 15.3 Fast again
#
# Give the clone its statistics back: for every table, in every database. `select datname from pg_database` lists the
# databases. `rehearsal.ask` is always connected to `depot`. For another one, use
# `psycopg.connect(host=..., dbname=..., autocommit=True)`; the host is `rehearsal.about()["Endpoint"]`.

# %% exercise="15.3"
### BEGIN SOLUTION
for database in ("depot", "customs"):
    host = rehearsal.about()["Endpoint"]
    with psycopg.connect(host=host, dbname=database, autocommit=True) as session:
        session.execute("analyze")
### END SOLUTION
report(rehearsal)

# %% check="15.3"
lab.check("15.3")

# %% [markdown]
# Autovacuum would do it too, but only for tables that change a lot, and the report won't wait. (PostgreSQL 18 itself
# could keep most statistics, but AWS's guide still tells you to create them anew [16.24].)

# %% [markdown] tags=["instructor"]
# **15.3, 8 minutes.** This is how most "the new version is slow" stories end. Ask who'd have looked at the plan, and
# who would've bought a larger instance.

# %% [markdown]
# ## 3 · While the belts run
#
# The rehearsal has told you what to fix, and that the belts would stand still for too long. A **blue/green deployment**
# does the slow part on the side [16.10]:
#
# 1. Aurora copies `depot`, the **blue** cluster, and upgrades the copy, the **green** one.
# 2. Logical replication keeps the green cluster up to date.
# 3. When you say so, the two swap names.

# %% [markdown]
# Can every cluster be blue? At work, check these first:
#
# | does yours have | then |
# |---|---|
# | a master password that RDS manages, as in 14.7 | set one yourself: with a managed one, the deployment is refused [16.25] |
# | tables without a primary key | add one: until the switchover, such a table refuses every `update` and `delete` [16.11] |
# | large objects | find another way: they aren't copied [16.12] |
#
# In `depot`, only `routes` has no primary key, and nobody changes that table. So all you need is logical replication. It's
# turned on in a parameter group, and that takes a reboot [16.11]:

# %%
depot.ask("alter table nightly alter call type text")  # the rehearsal's lesson
reboot = depot.scan("reboot", depot.allow_logical_replication)
print(f"The belt stopped for {reboot.gap} s.")


# %%
def deploy():
    """Create the green cluster. Wait until it's upgraded and follows."""
    rds.create_blue_green_deployment(
        BlueGreenDeploymentName="next-version",
        Source=depot.about()["DBClusterArn"],
        TargetEngineVersion=MAJOR,
        TargetDBClusterParameterGroupName=f"default.aurora-postgresql{MAJOR.split('.')[0]}",
    )
    return depot.deployment("AVAILABLE")


def clusters():
    for cluster in rds.describe_db_clusters()["DBClusters"]:
        print(cluster["DBClusterIdentifier"], cluster["EngineVersion"], cluster["Status"])


deployment = deploy()
clusters()

# %% [markdown]
# The belts are still running, and you could switch over now. But then your colleague releases a new feature, which
# needs a column in `depot`: a photo of each parcel.
#
# **Predict.** What does `alter table` do now?
#
# - **a** it changes both clusters
# - **b** it's refused
# - **c** it works, and makes the deployment useless

# %% predict="15.4"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("15.4", choice)

# %%
depot.ask("alter table parcels add photo text")
deployment = depot.deployment("INVALID_CONFIGURATION")
print(deployment["StatusDetails"])

# %% [markdown]
# ### 15.4 Start over
#
# The feature stays, so the column has to stay. Get a deployment that's `AVAILABLE` again:
#
# - `rds.delete_blue_green_deployment` takes a `BlueGreenDeploymentIdentifier`, which is in `deployment`. With
#   `DeleteTarget=True`, the green cluster goes, too. Otherwise, you'd keep paying for it.
# - `depot.deployment("gone")` waits until that's done.

# %% exercise="15.4"
### BEGIN SOLUTION
rds.delete_blue_green_deployment(
    BlueGreenDeploymentIdentifier=deployment["BlueGreenDeploymentIdentifier"],
    DeleteTarget=True,
)
depot.deployment("gone")
deployment = deploy()
### END SOLUTION

# %% check="15.4"
lab.check("15.4")

# %% [markdown]
# So: no releases until the switchover, or at least no schema changes. Look at your nightly jobs, too. A `refresh
# materialized view` also breaks the deployment, and so does a new partition [16.26].
#
# **Predict.** Everything's ready, and the belts are running. You switch over. What do the scanners notice?
#
# - **a** nothing
# - **b** every connection breaks, but they soon get new ones
# - **c** the same long wait as in the rehearsal

# %% predict="15.5"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("15.5", choice)

# %%
green = lab.cluster(deployment["Target"].split(":")[-1])
print(green.name, green.about()["EngineVersion"])


def switch():
    rds.switchover_blue_green_deployment(
        BlueGreenDeploymentIdentifier=deployment["BlueGreenDeploymentIdentifier"]
    )


# %% [markdown]
# ### 15.5 Switch over
#
# 1. The green cluster has been through a major upgrade. Do for `green` what you did for `rehearsal` in 15.3. It's
#    read-only for now, but it allows that.
# 2. Then switch over while a belt is running: `switched = depot.scan("switchover", ...)`. The function that does it is
#    in the cell above.

# %% exercise="15.5"
switched = []
### BEGIN SOLUTION
for database in ("depot", "customs"):
    host = green.about()["Endpoint"]
    with psycopg.connect(host=host, dbname=database, autocommit=True) as session:
        session.execute("analyze")
switched = depot.scan("switchover", switch)
### END SOLUTION
depot.show(minor=tonight, major=rehearsed, reboot=reboot, switchover=switched)

# %% check="15.5"
lab.check("15.5")

# %% [markdown]
# On AWS, a switchover typically takes under a minute [16.19]. No scan was lost: Aurora waits for the last row before it
# swaps the names [16.14]. The scanners didn't need a new address, either.
#
# So where's the old cluster?

# %%
clusters()

# %% [markdown]
# `depot-old1` is still running, with everything up to the switchover, and still costs money [16.15]. Keep it until you
# trust the new one. But it's no way back: it doesn't have anything that's been scanned since. (Is there a
# `depot-green-` cluster, too? Then `DeleteTarget` was missing in 15.4. Nobody else would've told you.)

# %% [markdown] tags=["instructor"]
# **15.5, 12 minutes.** Compare the rows of the plot, not the seconds. A slow laptop stretches them all. Ask what a
# blue/green deployment costs that isn't in the plot: a second cluster, a reboot, and a week without schema changes.

# %% [markdown]
# ## 4 · Which way?
#
# Your last plot has the times. This is the rest of the bill:
#
# | | the belts stand still | what else it takes |
# |---|---|---|
# | in place | as long as `pg_upgrade` runs | a rehearsal |
# | blue/green | for a moment, twice: reboot and switchover | a rehearsal, a second cluster, no schema changes |
#
# Now the depot in Tacoma wants the same upgrade. It's closed from Saturday, 6 p.m. to Monday, 6 a.m., and its owner
# reads every bill. Its maintenance window is on a Wednesday.

# %%
tacoma = lab.cluster("tacoma")
tacoma.create(EngineVersion=OLD, PreferredMaintenanceWindow="wed:10:00-wed:10:30")
tacoma.add("tacoma-1")

# %% [markdown]
# ### 15.6 Your choice
#
# Arrange the upgrade to `MAJOR` for Tacoma: as cheaply as possible, and without anyone having to wait, or to come in on
# a weekend. (You don't have to wait for it, either. The check looks at the plan.)

# %% exercise="15.6"
### BEGIN SOLUTION
rds.modify_db_cluster(
    DBClusterIdentifier="tacoma",
    EngineVersion=MAJOR,
    AllowMajorVersionUpgrade=True,
    PreferredMaintenanceWindow="sun:20:00-sun:20:30",
)
### END SOLUTION
cluster = tacoma.about()
print(cluster.get("PendingModifiedValues"), cluster["PreferredMaintenanceWindow"])

# %% check="15.6"
lab.check("15.6")

# %% [markdown]
# It's the same request that caused all the trouble in part 1. Now it's the right one, because somebody has thought
# about the window. (And somebody should run `analyze` before Monday, 6 a.m.)
#
# ## What to take away
#
# | before | during | after |
# |---|---|---|
# | look at `PendingModifiedValues` and the window, in your own time zone | measure what clients see | `analyze`, in every database |
# | rehearse on a clone, and read its log | don't change any tables | delete what's left over |
#
# ## Clean up
#
# This also deletes the old cluster, and the snapshot that the rehearsal left behind.

# %%
tacoma.delete()
rehearsal.close_depot()
depot.close_depot()
lab.progress()

# %% [markdown]
# ## What was real
#
# | real here | simulated here | only on AWS |
# |---|---|---|
# | two versions of PostgreSQL, and `pg_upgrade` between them | the depot is tiny, and so are the gaps | 20 to 30 seconds for a minor upgrade [16.18] |
# <!-- held by test_major_upgrade_keeps_data_and_takes_restorable_snapshot | test_scans_record_downtime_of_minor_and_major_upgrades -->
# | what stops an upgrade, and its log | a maintenance window that opens when you like | minor upgrades that nobody asked for [16.1] |
# <!-- held by test_failed_precheck_keeps_version_and_reports_reasons_until_fixed | test_scans_record_downtime_of_minor_and_major_upgrades -->
# | a plan without statistics | statistics are left behind on purpose | zero-downtime patching [16.2] |
# <!-- held by test_scans_record_downtime_of_minor_and_major_upgrades | test_scans_record_downtime_of_minor_and_major_upgrades -->
# | logical replication, and DDL that it doesn't copy | a green cluster that's there in seconds | under a minute for a switchover [16.19] |
# <!-- held by test_switchover_to_next_major_version_under_load_keeps_writes_and_names, test_ddl_on_blue_cluster_invalidates_deployment_and_blocks_switchover | test_deployment_is_awaited_switched_over_and_removed_by_tear_down -->

# %% [markdown]
# ## One more question
#
# The report was slow, and you found out why by reading its plan. But what if everything is slow, and nobody has
# upgraded anything? What is the database waiting for?
