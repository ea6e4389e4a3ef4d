# ---
# jupyter:
#   jupytext:
#     formats: ipynb,py:percent
#   aurora_lab:
#     lesson: "10"
#     title: Global Database
#     minutes: 55
#     objectives:
#       - give a cluster a copy in another Region, and know what you can and can't read there
#       - move the writer to another Region without losing a sale, and keep the clients selling
#       - reopen a shop after a whole Region is lost, and name every lost sale
#       - recover lost sales from the old volume without selling a seat twice
#     when_late: Skip 10.2. Nothing else depends on it. 10.7 is extra, beyond the 55 minutes.
#   kernelspec:
#     display_name: Python 3 (ipykernel)
#     language: python
#     name: python3
# ---

# %% [markdown] picture="10_two_shores.png"
# ## One shop, two shores
#
# ![Left: Oregon, a writer and its volume. Right: Ireland, a reader and its volume. An arrow leads from the left
# volume to the right one over the ocean. Fans stand on each side; those in Ireland ask: may we buy
# here?](attachment:10_two_shores.png)
#
# A band from Portland sells its own concert tickets. The database is a cluster in Oregon. Half of the fans live in
# Ireland, where the page is slow. And then someone asks: "What if **all of Oregon** goes down?"
#
# The lab has both Regions: `us-west-2` is Oregon, and `eu-west-1` is Ireland. Each will get a cluster named after it.

# %%
import os
import time
from contextlib import suppress
from functools import partial

import boto3
import psycopg

from aurora_lab import lab
from aurora_lab.course.stages import lesson_10 as scenes

os.environ.update(PGUSER="clerk", PGPASSWORD="two-for-tonight-10", PGDATABASE="tickets")
rds = {
    "oregon": boto3.client("rds", region_name="us-west-2"),
    "ireland": boto3.client("rds", region_name="eu-west-1"),
}
oregon = lab.cluster("oregon", region="us-west-2")
ireland = lab.cluster("ireland", region="eu-west-1")

# %%
rds["oregon"].create_db_cluster(
    DBClusterIdentifier="oregon",
    Engine="aurora-postgresql",
    DatabaseName="tickets",
    MasterUsername="clerk",
    MasterUserPassword="two-for-tonight-10",
)
oregon.add("oregon-1", size="db.r6g.large")  # an instance
OREGON = oregon.about()["Endpoint"]
TABLE = """create table sales (
  seat int primary key, fan text,
  code text default substr(md5(random()::text), 1, 8),
  at timestamptz default clock_timestamp())"""
oregon.ask(TABLE)
NEXT = """insert into sales (seat, fan)
  select coalesce(max(seat), 0) + 1, %s from sales returning seat"""

# %% [markdown]
# A sale takes the **next free seat**. The database generates the `code` that's printed on the ticket and scanned at the
# door. You'll use these three functions throughout the lesson:


# %%
def ask(host, query, *values):
    """Ask once, over a new connection."""
    with psycopg.connect(host=host, autocommit=True, connect_timeout=5) as session:
        found = session.execute(query, values or None)
        return found.fetchall() if found.description else None


def sell(host, fan):
    """Sell the next free seat, and return its number."""
    while True:
        with suppress(psycopg.errors.UniqueViolation):  # someone was quicker
            return ask(host, NEXT, fan)[0][0]


def attempt(host, fan):
    """Try to sell, and print the result."""
    try:
        print(fan, "has seat", sell(host, fan))
    except psycopg.Error as error:
        print(fan, "has no seat:", str(error).splitlines()[0])


attempt(OREGON, "Jack")

# %% [markdown]
# ## 1 · A copy across the ocean
#
# A **global database** is one cluster that writes, called the primary, plus a copy of its volume in up to 10 other
# Regions [9.1]. The storage does the copying, not the instances [9.2].
#
# **Predict.** Ireland gets such a copy. Aoife in Cork wants a ticket, and the shop asks the copy to sell her one. What
# happens?
#
# - **a** the sale goes to Oregon, and ends up in both
# - **b** the sale is refused
# - **c** the sale is stored in Ireland, and goes to Oregon later

# %% predict="10.1"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("10.1", choice)

# %% [markdown]
# ### 10.1 Create the copy, and try it
#
# 1. Make `oregon` the primary of a global database. Call `rds["oregon"].create_global_cluster` with
#    `GlobalClusterIdentifier="tickets"` and `SourceDBClusterIdentifier`, the cluster's ARN:
#    `oregon.about()["DBClusterArn"]`. (An ARN is AWS's full name for a thing, Region included.)
# 2. Create the cluster `ireland` in Ireland. Call `rds["ireland"].create_db_cluster` with `DBClusterIdentifier`,
#    `Engine` and the `GlobalClusterIdentifier`. That's all: user, password and data come from Oregon.
# 3. Give it an instance of the class `db.r6g.large`: `ireland.add` takes it as `size`.
# 4. Let Aoife try: `attempt(HOST, "Aoife")`. The host is `ireland.about()["ReaderEndpoint"]`.

# %% exercise="10.1"
### BEGIN SOLUTION
rds["oregon"].create_global_cluster(
    GlobalClusterIdentifier="tickets",
    SourceDBClusterIdentifier=oregon.about()["DBClusterArn"],
)
rds["ireland"].create_db_cluster(
    DBClusterIdentifier="ireland",
    Engine="aurora-postgresql",
    GlobalClusterIdentifier="tickets",
)
ireland.add(size="db.r6g.large")
attempt(ireland.about()["ReaderEndpoint"], "Aoife")
### END SOLUTION

# %% check="10.1"
lab.check("10.1")

# %% [markdown]
# There's one writer for the whole world, so Aoife's sale has to go to Oregon. (On AWS, a copy can also **forward**
# writes there [9.13].) A global database has an endpoint of its own, which leads to the writer, wherever that is [3.6]:


# %%
def world():
    """The global database, as Ireland's API describes it."""
    found = rds["ireland"].describe_global_clusters(GlobalClusterIdentifier="tickets")
    return found["GlobalClusters"][0]


def writer():
    """The name of the cluster that writes now."""
    members = world()["GlobalClusterMembers"]
    return next(item["DBClusterArn"] for item in members if item["IsWriter"]).split(":")[-1]


WORLD = world()["Endpoint"]
NEAR = ireland.about()["ReaderEndpoint"]
print(WORLD)
attempt(WORLD, "Aoife")
lab.map(region="eu-west-1")

# %% [markdown]
# ## 2 · A slow day
#
# The shop in Ireland now **reads nearby and writes far away**. The copy is typically less than a second behind [9.2].
# Today is a bad day: a full second.
#
# In `evening()`, five fans look at their page (`my_seats`). Then each buys a ticket (`buy`), and looks again right away.

# %%
FANS = ["Brigid", "Cormac", "Deirdre", "Eoin", "Fiadh"]


def seats_of(fan, host):
    """A fan's seats, according to the database at this host."""
    return [seat for (seat,) in ask(host, "select seat from sales where fan = %s", fan)]


def evening():
    return scenes.evening(FANS, buy, my_seats)


# %% [markdown]
# **Predict.** Brigid has paid. The next thing she sees is her page. What's on it?
#
# - **a** her seat
# - **b** no seat
# - **c** an error

# %% predict="10.2"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("10.2", choice)

# %% [markdown]
# ### 10.2 Fix the page
#
# Run it as it is. Then fix `my_seats`, and `buy` if you like:
#
# - fans who just bought a ticket see their seat **right away**
# - fans who are just looking still get their answer from **nearby**. That's what most of them do, and even light in a
#   cable takes about 75 ms to get to Oregon and back


# %% exercise="10.2"
def buy(fan):
    return sell(WORLD, fan)


def my_seats(fan):
    return seats_of(fan, NEAR)


### BEGIN SOLUTION
buyers = set()


def buy(fan):
    buyers.add(fan)
    return sell(WORLD, fan)


def my_seats(fan):
    return seats_of(fan, WORLD if fan in buyers else NEAR)


### END SOLUTION
visits = evening()

# %% check="10.2"
lab.check("10.2")

# %% [markdown] tags=["instructor"]
# **10.2, 8 minutes.** People who don't see their seat buy a second one: ask who has done that in a real shop. "Ask the
# writer for a few seconds after a write" is the usual cure. Others keep the purchase in the session. In your learners'
# own applications, which questions can be answered a second late, and which can't?

# %% [markdown]
# A copy can answer anyone who hasn't just bought something. On most days, the page would've been right by luck.
#
# ## 3 · Moving at noon
#
# The band is touring Ireland for a month, and most sales will come from there. So the writer should move, on purpose
# and in broad daylight: a **switchover**. It waits until the copy has everything, so no sale is lost [9.6].
#
# Two box offices keep selling in the meantime. `bend` uses the cluster endpoint of `oregon`, as you did in earlier
# lessons. `cork` uses the global endpoint. `offices` opens both, makes a move, and draws a line for each: `#` while it
# sells, `.` while it doesn't.

# %%
offices = partial(scenes.offices, [ireland, oregon], sell)

# %% [markdown]
# **Predict.** The writer moves to Ireland. Who can still sell afterward?
#
# - **a** both, after a short break
# - **b** only `cork`
# - **c** nobody, until their settings are changed

# %% predict="10.3"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("10.3", choice)

# %% [markdown]
# ### 10.3 There, and back
#
# 1. Complete `move`: call `rds[to.name].switchover_global_cluster` with `GlobalClusterIdentifier` and
#    `TargetDbClusterIdentifier`, the ARN of the cluster that should become the writer.
# 2. Move to `ireland` while both are selling: `offices(lambda: move(...), bend=OREGON, cork=WORLD)`.
# 3. The tour is over. Call `offices` again, with a move **back** to `oregon`. This time, give `bend` a host that
#    lets it sell both before the move and after it.


# %% exercise="10.3"
def move(to):
    """Make the cluster `to` the writer."""
    ...


### BEGIN SOLUTION
def move(to):
    rds[to.name].switchover_global_cluster(
        GlobalClusterIdentifier="tickets",
        TargetDbClusterIdentifier=to.about()["DBClusterArn"],
    )


offices(lambda: move(ireland), bend=OREGON, cork=WORLD)
offices(lambda: move(oregon), bend=WORLD, cork=WORLD)
### END SOLUTION

# %% check="10.3"
lab.check("10.3")

# %% [markdown]
# A cluster's own endpoint stays with the cluster, and a copy has no writer. Only the global endpoint moves. If
# your clients need to survive a move, have them use it from day one.
#
# ## 4 · Oregon goes dark
#
# It's Saturday evening, and the connection to Ireland is slow again: a second behind. 30 fans buy tickets. The shop
# keeps a receipt, with seat and fan, for every sale that the database **confirmed**. Then the lights go out in all of
# Oregon.

# %%
receipts = scenes.saturday(ireland, sell)

# %% [markdown]
# **Predict.** The copy in Ireland is fine. Who makes it the writer?
#
# - **a** Aurora, after about a minute
# - **b** Aurora, but only if no sale would be lost
# - **c** nobody, unless you do

# %% predict="10.4"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("10.4", choice)

# %% [markdown]
# Wait a minute. (On the lab's clock, that's quick.)

# %%
attempt(WORLD, "Niamh")
time.sleep(lab.minute())
attempt(WORLD, "Niamh")
print("The writer is", writer())

# %% [markdown]
# ### 10.4 Reopen the shop
#
# 1. Have Ireland take over: `rds["ireland"].failover_global_cluster`, with the same two arguments as the switchover.
#    It will be refused. The error names a third argument: set that to `True`.
# 2. Run `ireland.settle()`, which waits until it's done.
# 3. Sell Niamh her ticket with `attempt`, through the global endpoint. Compare her seat number with the newest
#    receipt.

# %% exercise="10.4"
### BEGIN SOLUTION
rds["ireland"].failover_global_cluster(
    GlobalClusterIdentifier="tickets",
    TargetDbClusterIdentifier=ireland.about()["DBClusterArn"],
    AllowDataLoss=True,
)
ireland.settle()
attempt(WORLD, "Niamh")
### END SOLUTION
print("The newest receipt is for seat", max(receipts))

# %% check="10.4"
lab.check("10.4")

# %% [markdown] tags=["instructor"]
# **10.4, 7 minutes.** Ask why AWS doesn't do this automatically. Ireland can't tell "Oregon is gone" from "the
# connection to Oregon is gone", and the price is lost sales. It's a business decision. Who makes it at your company at
# four in the morning, and does that person have the command handy?

# %% [markdown]
# Aurora never fails over to another Region on its own [9.8]. Plan on minutes without sales, and typically
# seconds of lost data [9.5].
#
# ## 5 · Two people, one seat
#
# In lessons 01 and 08, no confirmed commit was ever lost, no matter what you broke.
#
# **Predict.** 30 fans have a receipt from this evening. Whose sales does Ireland have?
#
# - **a** all 30: each one was confirmed
# - **b** the earlier ones; those from about the last second are missing
# - **c** most of them; a few are missing here and there

# %% predict="10.5"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("10.5", choice)

# %% [markdown]
# The shop is open again, and three more fans want tickets.

# %%
for fan in ("Oisin", "Sean", "Tadhg"):
    seat = sell(WORLD, fan)
    print(fan, "has seat", seat, "and the receipt for it belongs to", receipts.get(seat))

# %% [markdown]
# ### 10.5 Name them
#
# Which receipts are worthless now? `receipts` and `there`, Ireland's sales, are both dictionaries from seat to fan. Put
# the worthless receipts into `lost`, in the same form.

# %% exercise="10.5"
there = dict(ask(WORLD, "select seat, fan from sales"))
lost = ...  # {seat: fan for seat, fan in receipts.items() if ...}
### BEGIN SOLUTION
lost = {seat: fan for seat, fan in receipts.items() if there.get(seat) != fan}
### END SOLUTION
print(lost)

# %% check="10.5"
lab.check("10.5")

# %% [markdown]
# A commit waits for four of the six storage nodes in its own Region, but never for the ocean. Whatever was still on its
# way is lost.
#
# You can limit the loss with `rds.global_db_rpo`: the primary stops committing while all its copies are further behind
# than that, 20 seconds at the least [9.12]. With a single copy, an outage in Ireland would then close the shop, too.
#
# ## 6 · Oregon comes back
#
# On Sunday, the lights come back on.

# %%
lab.fault("region", "us-west-2", "undo")

# %% [markdown]
# **Predict.** Oregon's volume had all 30 sales. Where are the lost ones now?
#
# - **a** on their way to Ireland: Oregon sends the rest
# - **b** in `oregon`, which has more rows than `ireland`
# - **c** in a snapshot: a copy made from Oregon's old volume

# %% predict="10.6"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("10.6", choice)

# %%
oregon.settle()
COUNT = "select count(*), max(seat) from sales"
print("oregon ", ask(oregon.about()["ReaderEndpoint"], COUNT))
print("ireland", ask(WORLD, COUNT))
found = rds["oregon"].describe_db_cluster_snapshots(DBClusterIdentifier="oregon")
kept = [item["DBClusterSnapshotIdentifier"] for item in found["DBClusterSnapshots"]]
kept = sorted(name for name in kept if "failover" in name)
print(kept)

# %% [markdown]
# Oregon now follows Ireland, and has forgotten everything that Ireland never had. But before that, its old volume was
# saved in a snapshot [9.10]. You can restore that into a new cluster. Call it `saturday`:

# %%
rds["oregon"].restore_db_cluster_from_snapshot(
    DBClusterIdentifier="saturday",
    SnapshotIdentifier=kept[-1],
    Engine="aurora-postgresql",
)
saturday = lab.cluster("saturday", region="us-west-2")
saturday.add()

# %%
SATURDAY = saturday.about()["Endpoint"]
scenes.copy_old_sales(SATURDAY, WORLD)  # into `old_sales`: all, not just those in `lost`
start_over = partial(scenes.start_over, WORLD)
ask(WORLD, "select seat, fan, code from old_sales order by seat desc limit 3")

# %% [markdown]
# ### 10.6 Make it right
#
# Each row of `old_sales` is a printed ticket. Write two SQL statements, and run each with `ask(WORLD, "...")`:
#
# 1. Copy the rows whose seat is still free into `sales`, **codes included**. The two tables have the same columns.
# 2. If a seat was sold again, its new owner keeps it, and the old one gets a letter. Put the seat and its old fan into
#    the table `sorry (seat, fan)`.

# %% exercise="10.6"
start_over()  # takes back an earlier try
### BEGIN SOLUTION
ask(WORLD, "insert into sales select * from old_sales on conflict (seat) do nothing")
LETTERS = """insert into sorry
  select seat, old.fan from old_sales old join sales using (seat)
  where old.fan <> sales.fan"""
ask(WORLD, LETTERS)
### END SOLUTION
print(ask(WORLD, "select * from sorry"))

# %% check="10.6"
lab.check("10.6")

# %% [markdown] tags=["instructor"]
# **10.6, 6 minutes.** This is the part no button does for you. Ask what "make it right" would mean for payments, or for
# inventory. And what if the shop had given its tickets random keys, instead of the next free seat? Then merging is
# easy, and two people still end up in one chair.

# %% [markdown]
# No button does that part for you. If your shop spans Regions, write these statements before the Saturday you need them.
#
# That's the lesson. One exercise is left for when you have time; if you don't, go on to "Clean up".

# %% [markdown]
# ## If you have time: the cheapest insurance
#
# Ireland is the writer, and stays the writer for now. Oregon is there just in case. Its instance waits around, and
# costs money.
#
# **Predict.** You delete the only instance of `oregon`. What happens to the copy?
#
# - **a** it's deleted with its last instance
# - **b** it stays as it was at that moment
# - **c** it keeps following Ireland

# %% predict="10.7"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("10.7", choice)

# %%
if writer() == "ireland":
    oregon.remove(*oregon.instances())
attempt(WORLD, "Una")
time.sleep(2)
STATUS = "select aws_region, highest_lsn_written from aurora_global_db_status()"
print("instances in Oregon:", len(oregon.instances()))
print(ask(WORLD, STATUS))

# %% [markdown]
# Both Regions have written the log up to the same position. A copy like this is called **headless**: storage, with
# nobody to read it [9.4].
#
# The band's shop has 100 GB of data, and sends 300 million writes a month across the ocean. A month has 730 hours.
# (Prices for us-east-1, 2026-07.)
#
# | a copy needs | price, 2026-07 |
# |---|---|
# | one `db.r6g.large` | \$0.26 an hour [8.16] |
# | storage | \$0.10 per GB-month [8.1] |
# | replicated writes | \$0.20 per million [8.8] |

# %% [markdown]
# ### 10.7 Price it, and go home
#
# 1. What does the copy cost a month with its instance, and what does it cost headless? Put the dollars into `full` and
#    `headless`.
# 2. The band wants the writer back in Oregon: `move(oregon)`. It will be refused. Read why, and do what's missing.

# %% exercise="10.7"
full, headless = ..., ...
### BEGIN SOLUTION
headless = 100 * 0.10 + 300 * 0.20
full = headless + 730 * 0.26
oregon.add(size="db.r6g.large")
move(oregon)
### END SOLUTION
ireland.settle()
print("a month:", full, "or", headless, "dollars. The writer is", writer())

# %% check="10.7"
lab.check("10.7")

# %% [markdown]
# On AWS, that missing step takes minutes. And on the day a Region burns, you won't be the only one who wants an
# instance somewhere else. Having one ready is what the difference in price buys you.
#
# ## Clean up
#
# On AWS, each cluster has to leave the global database before it can be deleted, and the writer leaves last. `delete`
# does that for you. (The first line is for anyone who stopped while Oregon was dark.)

# %%
lab.fault("region", "us-west-2", "undo")
ireland.delete()
oregon.delete()
lab.cluster("saturday", region="us-west-2").delete()
for item in rds["oregon"].describe_db_cluster_snapshots()["DBClusterSnapshots"]:
    if "unplanned-global-failover" in item["DBClusterSnapshotIdentifier"]:
        name = item["DBClusterSnapshotIdentifier"]
        rds["oregon"].delete_db_cluster_snapshot(DBClusterSnapshotIdentifier=name)
lab.progress()

# %% [markdown]
# ## What was real
#
# | real here | simulated here | only on AWS |
# |---|---|---|
# | a copy that follows, and refuses writes | the ocean is a delay, which `aurora-lab lag --global` sets | typically under a second [9.2] |
# <!-- held by test_secondary_replicates_reports_lag_and_rejects_writes | test_failover_loses_unreplicated_writes_but_saves_them_in_snapshot -->
# | a switchover loses no sale | both Regions are on this machine | up to 10 other Regions [9.1] |
# <!-- held by test_region_killed_during_switchover_loses_no_acknowledged_write | test_secondary_replicates_reports_lag_and_rejects_writes -->
# | a failover loses what was on its way | a lost Region: its link is cut, and its servers are killed | minutes until you sell again [9.5] |
# <!-- held by test_failover_loses_unreplicated_writes_but_saves_them_in_snapshot | test_failover_loses_unreplicated_writes_but_saves_them_in_snapshot -->
# | the old volume, in a snapshot | it's there in a second | a rebuild that takes minutes to hours [9.10] |
# <!-- held by test_failover_loses_unreplicated_writes_but_saves_them_in_snapshot | test_failover_loses_unreplicated_writes_but_saves_them_in_snapshot -->
# | a headless copy follows, but can't take over | a new instance takes a second | write forwarding [9.13] |
# <!-- held by test_secondary_replicates_reports_lag_and_rejects_writes, test_invalid_create_join_and_switchover_requests_return_aws_error_codes | test_boto3_waiters_succeed_on_first_attempt -->

# %% [markdown]
# ## One more question
#
# One writer for the whole world is always far away from someone. Lesson 11 tries a database where **both** sides can
# write: Aurora DSQL. How does it manage never to sell a seat twice?
