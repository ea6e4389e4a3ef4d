# ---
# jupyter:
#   jupytext:
#     formats: ipynb,py:percent
#   aurora_lab:
#     lesson: "06"
#     title: Serverless v2
#     minutes: 60
#     objectives:
#       - choose a range of ACUs, and understand the errors when one is refused
#       - say how fast capacity grows, and read it from CloudWatch
#       - say what depends on the maximum, which readers follow the writer, and what that costs
#       - say when a cluster pauses, what wakes it, what keeps it awake, and how patient a client must be
#       - calculate the bill as an area, and know when provisioned is cheaper
#     when_late: Skip 06.3 and 06.6. Nothing else needs them.
#   kernelspec:
#     display_name: Python 3 (ipykernel)
#     language: python
#     name: python3
# ---

# %% [markdown] picture="06_the_curve.png"
# ## Pay for the curve
#
# ![Capacity over a day: zero while paused, up at once when load arrives, down in steps, never above the maximum; the
# area below is what is billed](attachment:06_the_curve.png)
#
# A ferry sells tickets. Most of the day, nobody buys one; half an hour before it leaves, everyone does. An ordinary
# instance class has one size, day and night. An instance with the class `db.serverless` is as large as its load
# requires. Its capacity is measured in **ACUs** (Aurora capacity units), each with about 2 GiB of memory and matching
# CPU [5.1].
#
# AWS now calls it "Aurora serverless" [13.17]; in the API, it's `ServerlessV2`.

# %%
import os
import time
from datetime import UTC, datetime
from itertools import pairwise

import boto3
import matplotlib.pyplot as plt
import psycopg

from aurora_lab import lab

os.environ.update(PGUSER="purser", PGPASSWORD="gang-way-16", PGDATABASE="ferry")
rds = boto3.client("rds")
ferry = lab.cluster("ferry")  # the lab's tools for this cluster
settle, curve, calm = ferry.settle, ferry.curve, ferry.calm
diary, until_asleep = ferry.diary, ferry.until_asleep
lab.clock(50)  # the last cells set it back
MINUTE = lab.minute()
print("Here, one AWS minute takes", MINUTE, "seconds.")

# %% [markdown]
# ## 1 · The range
#
# You set a minimum and a maximum capacity for the **cluster**, and each of its serverless instances moves within that
# range on its own [5.1]. `try_range` tries to create a cluster, and prints the error if there is one.


# %%
def try_range(name, **scaling):
    try:
        made = rds.create_db_cluster(
            DBClusterIdentifier=name,
            Engine="aurora-postgresql",
            DatabaseName="ferry",
            MasterUsername="purser",
            MasterUserPassword="gang-way-16",
            ServerlessV2ScalingConfiguration=scaling,
        )["DBCluster"]
        print("created:", made["ServerlessV2ScalingConfiguration"], made["EngineMode"])
        rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier=name)
    except rds.exceptions.ClientError as error:
        print("refused:", error.response["Error"]["Message"])


try_range("ferry", MinCapacity=0.3, MaxCapacity=8)
try_range("ferry", MinCapacity=0.5, MaxCapacity=0.5)
try_range("ferry", MinCapacity=8, MaxCapacity=4)

# %% [markdown]
# **Predict.** Next, you try `MinCapacity=0.5, MaxCapacity=32, SecondsUntilAutoPause=600`. What happens?
#
# - **a** it's created, and will pause after 10 minutes without work
# - **b** it's created, and the pause is ignored
# - **c** it's refused

# %% predict="06.1"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("06.1", choice)

# %% [markdown]
# ### 06.1 Choose a range
#
# 1. Try that range, with the name `ferry`, and read the result.
# 2. Create the cluster `ferry` so that it **never pauses**, is **as small as possible** when nobody needs it, and can
#    grow to **32 GiB** of memory.
#
# If you already created one with another range, delete it, and wait until it's gone:
# `rds.delete_db_cluster(DBClusterIdentifier="ferry", SkipFinalSnapshot=True)`, and then
# `rds.get_waiter("db_cluster_deleted").wait(DBClusterIdentifier="ferry")`.

# %% exercise="06.1"
### BEGIN SOLUTION
try_range("ferry", MinCapacity=0.5, MaxCapacity=32, SecondsUntilAutoPause=600)
try_range("ferry", MinCapacity=0.5, MaxCapacity=16)
### END SOLUTION

# %% check="06.1"
lab.check("06.1")

# %% [markdown]
# To pause, a cluster needs a minimum of 0 [5.14].
#
# `try_range` also printed the engine mode, `provisioned`. The mode `serverless` was version 1, which is gone [5.1]
# [5.23]. What makes an instance serverless is its **class**:


# %%
def add(name, tier=1):
    """Create a serverless instance. If it's already there, change its tier."""
    if name in ferry.instances():
        about = {"DBInstanceIdentifier": name, "PromotionTier": tier}
        rds.modify_db_instance(**about, ApplyImmediately=True)
    else:
        ferry.add(name, size="db.serverless", tier=tier)
    settle()


# This does nothing if you've solved 06.1.
ferry.create(ServerlessV2ScalingConfiguration={"MinCapacity": 0.5, "MaxCapacity": 16})
add("ferry-1")
cluster = rds.describe_db_clusters(DBClusterIdentifier="ferry")["DBClusters"][0]
WRITER, READER = cluster["Endpoint"], cluster["ReaderEndpoint"]
lab.map()

# %% [markdown]
# ## 2 · A rush
#
# `rush` sends two passengers who query the database as hard as they can, until an instance has grown. `calm` waits
# until it's small again. `curve` asks CloudWatch for the capacity since a given time, and returns pairs: the seconds
# since then, on your own clock, and the ACUs.

# %%
ferry.ask("""create table if not exists
  rush (began timestamptz, ended timestamptz, asked text)""")


def rush(host=None, seconds=5):
    """Send passengers to the writer, or to another host. Returns the time they arrived."""
    began = ferry.busy(host or WRITER, seconds)
    ferry.ask("insert into rush values (%s, clock_timestamp(), %s)", began, host or WRITER)
    return began


# %% [markdown]
# **Predict.** The instance has 0.5 ACUs, the minimum. Now a load arrives that needs several times as much. When does it
# get the capacity?
#
# - **a** within a second, while the queries run
# - **b** in steps of 0.5, over minutes: that's the price of a low minimum
# - **c** when the running queries have finished

# %% predict="06.2"
choice = "?"
### BEGIN SOLUTION
choice = "a"
### END SOLUTION
lab.predict("06.2", choice)

# %% [markdown]
# ### 06.2 Measure it
#
# 1. `began = rush()`, then `calm("ferry-1")`.
# 2. `peak`: the highest ACU value that `curve("ferry-1", began)` shows.
# 3. `share`: what the metric `ACUUtilization` must have been at that peak, in percent. Decide **before** you look: is
#    it a share of what the instance has, or of what it's allowed to have? The last lines plot the curve and print the
#    metric.

# %% exercise="06.2"
began = peak = share = ...
### BEGIN SOLUTION
began = rush()
calm("ferry-1")
peak = max(acus for _, acus in curve("ferry-1", began))
share = 100 * peak / 16
### END SOLUTION
if began is not ...:
    ferry.draw(began, "ferry-1")
    print("peak", peak, "share", share)
    shares = [used for _, used in curve("ferry-1", began, metric="ACUUtilization")]
    print("ACUUtilization was at most", max(shares))

# %% check="06.2"
lab.check("06.2")

# %% [markdown]
# Capacity goes up at once [5.5], in place, and comes down gradually [5.6]. `ACUUtilization` is a share of the
# **maximum** [5.21]: 100 % means the instance has everything the range allows.
#
# "A low minimum means a slow ramp" was good advice until August 2026. A serverless cluster has a **platform version**,
# and new clusters get the newest [5.4]. On versions 3 and 4, scaling up now starts with up to 16 ACUs within a second
# [5.5]. On older ones, the step depends on the current capacity [5.6].

# %% [markdown]
# ## 3 · What doesn't scale
#
# The number of connections an instance accepts is set when it starts. It depends on the **maximum** [5.11]:
#
# | maximum, ACUs | 1 | 4 | 8 | 16 | 32 and above |
# |---|---|---|---|---|---|
# | `max_connections` | 189 | 823 | 1,669 | 3,360 | 5,000 |


# %%
def limit():
    with psycopg.connect(host=WRITER) as desk:
        return int(desk.execute("show max_connections").fetchone()[0])


def give(minimum, maximum):
    scaling = {"MinCapacity": minimum, "MaxCapacity": maximum}
    rds.modify_db_cluster(
        DBClusterIdentifier="ferry",
        ServerlessV2ScalingConfiguration=scaling,
        ApplyImmediately=True,
    )
    settle()


def reboot():
    rds.reboot_db_instance(DBInstanceIdentifier="ferry-1")
    settle()


# %% [markdown]
# **Predict.** A new application will open up to 4,500 connections. You raise the maximum to 32 with `give(0.5, 32)`,
# and then you reboot. What does `limit()` say?
#
# - **a** 5,000
# - **b** 2,000
# - **c** 3,360

# %% predict="06.3"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("06.3", choice)

# %% [markdown]
# ### 06.3 Forty-five hundred connections
#
# Find the smallest range where `limit()` is at least 4,500: the smallest maximum from the table, and the smallest
# minimum that works with it. Use `give`, `reboot`, and `limit`.
#
# Look at `limit()` after every step, not just at the end.

# %% exercise="06.3"
### BEGIN SOLUTION
give(0.5, 32)
reboot()
print(limit(), "with a minimum of 0.5")
give(1, 32)
print(limit(), "with 1, before the reboot")
reboot()
### END SOLUTION
print("max_connections:", limit())

# %% check="06.3"
lab.check("06.3")

# %% [markdown]
# There are two traps. With a minimum of 0 or 0.5, the limit is capped at 2,000. And the limit is static: it doesn't
# change until you reboot [5.11]. The higher minimum also has a price: at 1 instead of 0.5, every quiet hour costs twice
# as much.
#
# Now go back to the small range.

# %%
give(0.5, 16)
reboot()
print("max_connections:", limit())

# %% [markdown]
# ## 4 · Readers that follow
#
# You're adding two readers. `ferry-2` keeps the API's default, tier 1 [4.11]; `ferry-3` will get tier 15. (The tier
# says who takes over from the writer: the lowest number goes first.) Then passengers rush to the **writer**. Nobody
# queries the readers.
#
# **Predict.** Which instances grow?
#
# - **a** only `ferry-1`: each instance scales with its own load
# - **b** all three: the range belongs to the cluster
# - **c** `ferry-1` and `ferry-2`

# %% predict="06.4"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("06.4", choice)

# %%
FLEET = ("ferry-1", "ferry-2", "ferry-3")
for name in FLEET[1:]:
    add(name)
calm(*FLEET)  # a new instance has work to do

# %% [markdown]
# ### 06.4 Who follows whom?
#
# 1. Both readers have tier 1 now. Use `add("ferry-3", tier=15)` to change `ferry-3`.
# 2. Send a rush to the writer, and store its start time in `began`. Then `calm` all three.
# 3. `peaks`: a dictionary with the highest ACU value of each of the three since then.

# %% exercise="06.4"
peaks = {}
### BEGIN SOLUTION
add("ferry-3", tier=15)
began = rush()
calm(*FLEET)
peaks = {name: max(acus for _, acus in curve(name, began)) for name in FLEET}
### END SOLUTION
if peaks:
    ferry.draw(began, *FLEET)
print(peaks)

# %% check="06.4"
lab.check("06.4")

# %% [markdown]
# A reader in tier 0 or 1 has to be able to take over at once, so it's always at least as large as the writer [5.8]. The
# default tier is 1, so if you add a reader without thinking about it, you pay twice [5.9]. A reader in tiers 2 to 15
# follows its own load. It's cheaper, but if it's promoted, it has to grow first.

# %% [markdown] tags=["instructor"]
# **06.4, 6 minutes.** Ask who would put all readers in tier 15, and what that means for lesson 08: after a failover,
# the new writer starts small. On platform versions 3 and 4, that matters less [5.5].

# %% [markdown]
# ## 5 · Asleep
#
# With a minimum of 0, an instance that nobody is connected to is **paused**, after 300 seconds unless you choose
# another time [5.14]. While it's paused, its capacity is 0, and so is its price. You still pay for the volume [5.16].
#
# `diary` shows what the event log says about pausing, and `until_asleep` waits until the instances have paused.

# %% [markdown]
# **Predict.** Everything is asleep. Someone tries to log in as `purser` with a **wrong password**. What happens?
#
# - **a** it's refused at once, and everything stays asleep
# - **b** the client waits until an instance has resumed, and is then refused
# - **c** the connection times out: a paused instance can't check a password

# %% predict="06.5"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("06.5", choice)

# %% [markdown]
# ### 06.5 Put it to sleep, and knock
#
# 1. Let the cluster pause: `give(0, 16)`, and `until_asleep(*FLEET)`.
# 2. Create a snapshot of `ferry`: `rds.create_db_cluster_snapshot`, with `DBClusterIdentifier`, and with `"night"` as
#    the `DBClusterSnapshotIdentifier`. Does that wake anything up?
# 3. `said = knock("wrong")`, and `diary(*FLEET)`.


# %%
knocks = {}  # when you knocked, and the answer


def knock(password="gang-way-16"):
    """Connect to the writer endpoint. Returns its answer."""
    begun, answer = datetime.now(UTC), "welcome"
    try:
        psycopg.connect(host=WRITER, password=password).close()
    except psycopg.Error as error:
        answer = str(error).splitlines()[0].split("FATAL: ")[-1].strip()
    print(f"after {(datetime.now(UTC) - begun).total_seconds():.1f} s: {answer}")
    knocks[begun.isoformat()] = answer
    return answer


# %% exercise="06.5"
said = ...
### BEGIN SOLUTION
give(0, 16)
until_asleep(*FLEET)
rds.create_db_cluster_snapshot(
    DBClusterSnapshotIdentifier="night",
    DBClusterIdentifier="ferry",
)
said = knock("wrong")
diary(*FLEET)
### END SOLUTION

# %% check="06.5"
lab.check("06.5")

# %% [markdown]
# Any connection attempt wakes a paused instance, even with a wrong password, because only the instance itself can say
# no [5.17]. So a monitor that "only checks the connection" keeps a cluster awake. A snapshot doesn't wake it [5.17].
#
# Who woke up? The writer and its tier 1 reader, together. `ferry-3` didn't: a reader in tiers 2 to 15 can stay paused
# on its own. Waking **that one** would wake the writer first [5.19].
#
# ## 6 · Sleepless
#
# The ferry has three programs. Read them.


# %%
def website():
    with psycopg.connect(host=WRITER, application_name="website") as session:
        return session.execute("select count(*) from rush").fetchone()


class Tills:
    """The tills keep one connection, so that the next ticket is sold quickly."""

    def __init__(self):
        about = {"application_name": "tills", "autocommit": True}
        self.session = psycopg.connect(host=WRITER, **about)
        self.session.execute("select 1")

    def close(self):
        self.session.close()


def report():
    with psycopg.connect(host=WRITER, application_name="report") as session:
        return session.execute("select max(ended) from rush").fetchone()


tills = Tills()
print(website(), report())

# %% [markdown]
# **Predict.** It's evening. All three have run their last query, and nobody needs the database anymore. When does
# `ferry-1` pause?
#
# - **a** 5 minutes after the last query
# - **b** never
# - **c** after 5 minutes, and the tills' connection is cut

# %% predict="06.6"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("06.6", choice)

# %%
time.sleep(8 * MINUTE)
diary("ferry-1")
SESSIONS = """select application_name, state, query from pg_stat_activity
  where backend_type = 'client backend' and usename = 'purser'"""
with psycopg.connect(host=WRITER, application_name="me") as desk:
    print(*desk.execute(SESSIONS), sep="\n")

# %% [markdown]
# ### 06.6 Let it sleep
#
# Eight minutes have passed, and `ferry-1` is still awake.
#
# 1. `culprit`: the program that keeps it awake: `"website"`, `"tills"` or `"report"`.
# 2. Close its connection, and wait until `ferry-1` is asleep. Don't change the pause delay.

# %% exercise="06.6"
culprit = ...
### BEGIN SOLUTION
culprit = "tills"
tills.close()
until_asleep("ferry-1")
### END SOLUTION

# %% check="06.6"
lab.check("06.6")

# %% [markdown]
# An open connection counts, even if it's idle. So do RDS Proxy (AWS's connection pool between clients and the cluster),
# logical replication, membership in a global database (lesson 10), and zero-ETL (a copy for analytics that AWS keeps up
# to date) [5.18]. A connection pool that keeps idle connections is a bad fit for a cluster that's supposed to pause.
#
# ## 7 · The first client of the morning
#
# On AWS, it takes about 15 seconds to resume, and 30 or more after a pause of over 24 hours [5.15]. The first client
# has to wait that long, if it can. `hang_up` doesn't wait: it knocks, and leaves as soon as `ferry-1` starts to resume.
# You don't need to read its code.


# %%
import asyncio


async def hang_up():
    """Knock, and leave when it starts to resume. Returns the time you knocked."""
    moment, before = datetime.now(UTC), len(ferry.events("ferry-1"))
    attempt = asyncio.create_task(psycopg.AsyncConnection.connect(host=WRITER))
    while len(ferry.events("ferry-1")) == before and not attempt.done():
        await asyncio.sleep(0.02)
    if attempt.cancel():
        print("gone before it was awake")
    else:
        await attempt.result().close()
        print("it was awake sooner than expected")
    return moment.isoformat()


# %% [markdown]
# **Predict.** The client gives up after 10 seconds, and nobody else knocks. Is the cluster awake two minutes later?
#
# - **a** no: nobody is waiting anymore, so the resume is canceled
# - **b** yes
# - **c** no: after a failed connection, it stays paused until someone starts it

# %% predict="06.7"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("06.7", choice)

# %% [markdown]
# ### 06.7 How patient must a client be?
#
# 1. The instance has to be asleep first: `until_asleep("ferry-1")`. (Did you skip 06.6? Then run `tills.close()` before
#    that.)
# 2. `moment = await hang_up()`. Wait two AWS minutes: `time.sleep(2 * MINUTE)`. Look at the log: `diary("ferry-1")`.
#    Then `knock()`.
# 3. `timeout`: the smallest of the four `SETTINGS` (in seconds, on AWS) that lets the **first** attempt get through on
#    a Monday, after a weekend without passengers.

# %% exercise="06.7"
SETTINGS = (5, 10, 20, 60)
moment = timeout = ...
### BEGIN SOLUTION
until_asleep("ferry-1")
moment = await hang_up()
time.sleep(2 * MINUTE)
diary("ferry-1")
knock()
timeout = 60
### END SOLUTION

# %% check="06.7"
lab.check("06.7")

# %% [markdown]
# Even a client that gives up has woken the cluster, so the next attempt finds it awake. That makes two kinds of good
# clients: patient ones, and ones that try again. In libpq and psycopg, the setting is `connect_timeout`, in seconds.
#
# ## 8 · The bill
#
# You're billed for ACU-hours, by the second [5.21]: the area under the curve. An ACU-hour costs 0.12 dollars
# (us-east-1, 2026-07) [8.3]. A `db.r6g.large` has 16 GiB, as much as 8 ACUs, for 0.26 dollars an hour (2026-07) [5.24].

# %%
DAYS = {  # starting hour: ACUs. The last one ends at hour 24
    "office": [(0, 0.5), (8, 8), (17, 0.5)],
    "night batch": [(0, 0.5), (2, 8), (4, 0.5)],
    "always 2": [(0, 2)],
    "always 2.5": [(0, 2.5)],
    "sleeps": [(0, 0), (10, 8), (16, 0)],
    "ferry": [(0, 0.5), (6, 2), (7, 6), (7.5, 1), (12, 6), (13, 1), (18, 0.5)],
}
figure, panels = plt.subplots(1, 6, figsize=(11, 2), sharey=True, layout="constrained")
for panel, (name, steps) in zip(panels, DAYS.items(), strict=True):
    begins, acus = zip(*[*steps, (24, steps[-1][1])], strict=True)
    panel.fill_between(begins, acus, step="post", alpha=0.6)
    panel.set(title=name, xticks=(0, 12, 24))
panels[0].set_ylabel("ACUs")
plt.show()

# %% [markdown]
# **Predict.** The office needs 8 ACUs from 8 a.m. to 5 p.m., and 0.5 for the other 15 hours. Which is cheaper?
#
# - **a** serverless: for 15 hours a day, it costs next to nothing
# - **b** a `db.r6g.large`, day and night
# - **c** about the same

# %% predict="06.8"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("06.8", choice)

# %% [markdown]
# `acu_hours` computes the area under a day's steps:


# %%
def acu_hours(steps):
    spans = pairwise([*steps, (24, 0)])
    return sum(acus * (until - hour) for (hour, acus), (until, _) in spans)


hours = {name: acu_hours(steps) for name, steps in DAYS.items()}
hours

# %% [markdown]
# ### 06.8 Which days are cheaper?
#
# `cheaper`: the names of the days that cost less with serverless than a `db.r6g.large` costs in 24 hours. Look at the
# pictures first, and guess. Then compare dollars.

# %% exercise="06.8"
cheaper = []
### BEGIN SOLUTION
cheaper = [name for name in DAYS if 0.12 * hours[name] < 0.26 * 24]
### END SOLUTION
print(cheaper)

# %% check="06.8"
lab.check("06.8")

# %% [markdown]
# Per GiB-hour, serverless costs 3.7 times as much as a `db.r6g.large`. So it's cheaper if the **average** stays under
# 27 % of the instance you'd use otherwise: 2.2 of 8 ACUs [5.24]. (That compares memory. If the peak needs a larger
# class, the comparison changes.)
#
# And here's the bill for this cluster's whole life, in **lab hours**: AWS hours, as the lab's clock counts them. Which
# line do you think is the largest?

# %%
lab.bill("ferry")

# %% [markdown]
# When you estimate, remember that CloudWatch averages hide short peaks [5.21]. Half an ACU that never sleeps costs
# 43.80 dollars a month (2026-07), **per instance** [8.58]. With I/O-Optimized storage (lesson 09), an ACU-hour
# costs 0.16 dollars on the price list (2026-07), and 0.156 in other AWS docs [8.3].
#
# ## Clean up

# %%
ferry.delete()
made = rds.describe_db_cluster_snapshots(SnapshotType="manual")["DBClusterSnapshots"]
for snapshot in made:
    if snapshot["DBClusterIdentifier"] == "ferry":
        name = snapshot["DBClusterSnapshotIdentifier"]
        rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier=name)
lab.clock(10)

# %%
lab.progress()

# %% [markdown]
# ## What was real
#
# | real here | simulated here | only on AWS |
# |---|---|---|
# | the ranges that are refused | the wording of some errors | AWS's exact wording |
# <!-- held by test_invalid_serverless_capacity_range_is_rejected | test_invalid_serverless_capacity_range_is_rejected -->
# | CPU, memory, connections: measured | the sizes of the steps | steps that AWS doesn't publish |
# <!-- held by test_capacity_follows_load_and_tier_1_reader_follows_writer, test_required_acus_is_maximum_of_cpu_memory_and_connection_demand | test_scale_up_step_depends_on_platform_version, test_idle_instance_scales_down_in_half_acu_steps_to_minimum -->
# | limits on the containers | without them, an ACU is only a number | `shared_buffers` moves too [5.13] |
# <!-- held by test_resource_limits_apply_only_to_running_containers | test_resource_limits_apply_only_to_running_containers -->
# | `max_connections`, and its reboot | | |
# <!-- held by test_new_capacity_range_applies_at_once_but_max_connections_needs_reboot | -->
# | a paused server is stopped; a client waits | the 5-minute wait and the 15-second resume, sped up | the deeper sleep after a day [5.15] |
# <!-- held by test_idle_instances_pause_and_resume_on_connection | test_idle_instances_pause_and_resume_on_connection, test_to_real_seconds_divides_by_scale -->
# | an open connection keeps it awake | | RDS Proxy, zero-ETL [5.18] |
# <!-- held by test_idle_instances_pause_and_resume_on_connection | -->
# | CloudWatch's metrics | a point each lab minute | real minutes |
# <!-- held by test_capacity_follows_load_and_tier_1_reader_follows_writer | test_cloudwatch_statistics_sum_to_billed_acu_seconds -->
# | ACU-hours, from the curve | one day's prices | the invoice |
# <!-- held by test_acu_seconds_are_additive_over_adjacent_periods, test_bill_command_prints_cluster_bill_as_text_and_json | test_eight_acus_cost_3_7_times_provisioned_instance_with_same_memory -->

# %% [markdown]
# ## One more question
#
# A serverless instance grows up to the cluster's maximum. Then an even bigger rush comes, and nearly all of it is
# **reads**. A larger writer won't help, but a second and a third reader would. Who adds them, how quickly, and do the
# passengers who are already connected notice? That's lesson 07, auto-scaling readers.
