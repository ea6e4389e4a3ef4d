# ---
# jupyter:
#   jupytext:
#     formats: ipynb,py:percent
#   aurora_lab:
#     lesson: "04"
#     title: The storage layer
#     minutes: 60
#     objectives:
#       - say how many storage nodes can fail before a commit has to wait, and before a read does
#       - read SCL, PGCL, VCL and VDL, and calculate each from the one before
#       - explain why there are six copies, why a commit needs four, and why repairs are quick
#     when_late: Skip 04.6. Nothing else needs it. 04.3, 04.8 and 04.9 are extra, beyond the 60 minutes.
#   kernelspec:
#     display_name: Python 3 (ipykernel)
#     language: python
#     name: python3
# ---

# %% [markdown] picture="04_six_nodes.png"
# ## Below the instances
#
# ![A writer sends log records to six storage nodes, two in each of three AZs; four of them have answered; a reader
# gets the log, too](attachment:04_six_nodes.png)
#
# A weather service stores measurements. Its writer sends the log of all changes to six storage nodes. A commit is
# confirmed once **four** of them have it (the write **quorum**); **three** are enough to find it again (the read
# quorum) [1.4].
#
# On AWS, you never see these nodes. Here, you get to take them away, one by one.
#
# Start with a writer in `us-west-2a`, a reader in `us-west-2b`, and no instance in `us-west-2c`. All three AZs have
# storage nodes.

# %%
import os
import time
from functools import partial

import boto3

from aurora_lab import lab

os.environ.update(PGUSER="observer", PGPASSWORD="rain-gauge-6", PGDATABASE="weather")
rds = boto3.client("rds")
rds.create_db_cluster(
    DBClusterIdentifier="weather",
    Engine="aurora-postgresql",
    DatabaseName="weather",
    MasterUsername="observer",
    MasterUserPassword="rain-gauge-6",
)
weather = lab.cluster("weather")
weather.add("weather-1", "us-west-2a")
weather.add("weather-2", "us-west-2b")
lab.map()

# %% [markdown]
# (The map already shows VCL, VDL, and SCL. Ignore them for now: parts 3 and 4 explain them.)
#
# `Commit(7)` sends measurement 7 in the background, so the notebook doesn't have to wait for it. Its method `look()`
# tells you whether it's confirmed. `mend()` repairs everything you've broken, and `ask` returns the rows of a query.

# %%
cluster = weather.about()
os.environ.update(WRITER=cluster["Endpoint"], READER=cluster["ReaderEndpoint"])
os.environ["READ"] = """select aurora_db_instance_identifier() as asked, number, at
  from measurements where number = 1"""
INSERT = """insert into measurements values (%s)
  on conflict (number) do update set at = now()"""
ask, mend = weather.ask, partial(lab.mend, os.environ["WRITER"])
Commit = partial(lab.later, os.environ["WRITER"], INSERT)

ask("""create table if not exists measurements (
  number integer primary key, at timestamptz default clock_timestamp())""")
Commit(0).look()

# %% [markdown]
# ## 1 · An AZ fails
#
# **Predict.** The AZ `us-west-2c` fails, taking two of the six storage nodes with it. What happens to the next commit?
#
# - **a** it waits until they're back
# - **b** it's confirmed as usual
# - **c** it's confirmed, after the database has waited a few seconds for the two nodes

# %% predict="04.1"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("04.1", choice)

# %% [markdown]
# ### 04.1 Commit without an AZ
#
# 1. Make it fail: `lab.fault("az", "us-west-2c")`.
# 2. Send measurement 1, and check on it: `first = Commit(1)`, then `first.look()`.
#
# Leave the AZ down.

# %% exercise="04.1"
### BEGIN SOLUTION
lab.fault("az", "us-west-2c")
first = Commit(1)
first.look()
### END SOLUTION

# %% check="04.1"
lab.check("04.1")

# %%
time.sleep(1)  # until the region has looked at its storage nodes
lab.map()

# %% [markdown]
# Any two of the six can fail, and writes go on [1.5]. Nobody had to notice the loss first, and nobody waited for the
# missing nodes: four answers came in, and that was enough.
#
# ## 2 · And one more
#
# The AZ is still out. Now a third node dies, in another AZ. That leaves three of six. The reader in `us-west-2b` is
# fine.
#
# **Predict.** What happens to commits, and to reads?
#
# - **a** both fail with an error
# - **b** commits wait, reads go on
# - **c** both go on: three nodes plus the reader have the log, and that makes four
# - **d** commits go on, reads wait

# %% predict="04.2"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("04.2", choice)

# %% [markdown]
# ### 04.2 Break it, and repair it with one call
#
# 1. Kill the storage node `a2`: use `lab.fault` as before, but with `"storage-node"`. (Is a cluster from another lesson
#    still running? Then add `cluster="weather"`, here and below.)
# 2. Send measurement 2, and check on it: `second = Commit(2)`.
# 3. While it's waiting, read measurement 1 through the writer and through the reader. The query is in `$READ`, and psql
#    runs it: `!psql -h "$WRITER" -c "$READ"`.
# 4. Bring back **one** storage node, and only one (add `"undo"` as the third argument). Check on measurement 2 until
#    it's confirmed: `second.look(10)`.

# %% exercise="04.2"
### BEGIN SOLUTION
lab.fault("storage-node", "a2")
second = Commit(2)
second.look()
# !psql -h "$WRITER" -c "$READ"
# !psql -h "$READER" -c "$READ"
lab.fault("storage-node", "a2", "undo")
second.look(10)
### END SOLUTION

# %% check="04.2"
lab.check("04.2")

# %% [markdown] tags=["instructor"]
# **04.2, 6 minutes.** Someone will try to bring back `c1`, and read that its AZ is out. Have them explain why one node
# was enough. Anyone who runs `count(*)` through the reader will see measurement 2 before it's confirmed: here, a reader
# gets its log from the writer. On Aurora, a reader applies nothing beyond the VDL [2.38]; the table at the end says so.

# %% [markdown]
# There was no error, and nothing was lost [1.5]. The commit waited as long as it had to, and the fourth answer released
# it. The reader's copy didn't count: readers follow asynchronously, to keep their caches current [1.3].
#
# Bring back the AZ.

# %%
mend()

# %% [markdown]
# ## 3 · How far along is each node?
#
# The writer numbers its log records in order. That number is the **LSN**, the log sequence number [2.20].
#
# Whenever a node answers, it says: "I have everything up to this LSN." That's the node's **SCL**, its segment complete
# LSN [2.22]. A node that hangs gets nothing new, so its SCL stays behind.
#
# Let's watch that. The next cell pauses three nodes, one after another, and sends a measurement after each.

# %%
for number, node in ((11, "c1"), (12, "c2"), (13, "b1")):
    lab.fault("storage-node", node, "pause", "weather")
    waiting = Commit(number)
    waiting.look(1)
os.environ["NODES"] = """select storage_node, state, (scl - '0/0')::bigint as scl
  from aurora_lab_storage_nodes() order by scl"""
# !psql -h "$WRITER" -c "$NODES"

# %% [markdown]
# The numbers are large because an LSN here is a byte position in PostgreSQL's log. Only their order matters.
#
# **Predict.** The nodes don't agree, but the writer needs one number: how far is the log safe? Whose SCL is that?
#
# - **a** `c1`'s, the lowest: all six have that much
# - **b** the highest: at least one node has it
# - **c** `b1`'s

# %% predict="04.4"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("04.4", choice)

# %% [markdown]
# ### 04.4 Compute it
#
# The log is safe as far as **at least four** nodes have it. The six nodes are called a protection group, so that position
# is the **PGCL**, the protection group complete LSN [2.23].
#
# Write the function that finds it among six SCLs. The cell tries it on the real nodes and on `SETS`, and asks the
# database for its own answer. (Looking for 04.3? It's an extra, near the end.)

# %%
SETS = [
    [90, 90, 90, 90, 90, 90],
    [50, 40, 60, 10, 30, 20],
    [7, 100, 100, 100, 8, 9],
]


# %% exercise="04.4"
mine = others = ...


def pgcl(scls):
    """The highest position that at least four of six have reached."""
    ### BEGIN SOLUTION
    return sorted(scls, reverse=True)[3]
    ### END SOLUTION


mine = pgcl([scl for _, _, scl in ask(os.environ["NODES"])])
others = [pgcl(each) for each in SETS]
((theirs,),) = ask("select (pgcl - '0/0')::bigint from aurora_lab_volume_status()")
print("mine:", mine, "theirs:", theirs, "the other sets:", others)

# %% check="04.4"
lab.check("04.4")

# %% [markdown]
# Measurement 13 is above the PGCL, which is why it's waiting. Three nodes have it, and that's one too few. Bring the
# others back, and check on it.

# %%
mend()
waiting.look()

# %% [markdown]
# ## 4 · Many groups, one volume
#
# One protection group holds 10 GB, and a large volume has thousands of them [1.6]. Each record goes to just one group,
# and each group has its own PGCL. So how far is the *whole* log safe, without a gap? That's the **VCL**, the volume
# complete LSN [2.24].
#
# | record | 101 | 102 | 103 | 104 | 105 | 106 |
# |---|---|---|---|---|---|---|
# | its group | 1 | 2 | 1 | 2 | 1 | 2 |
# | has four copies | yes | yes | yes | yes | no | no |
#
# So the PGCL of group 1 is 103, and the PGCL of group 2 is 104.
#
# **Predict.** What's the VCL?
#
# - **a** 103, the lower one
# - **b** 104
# - **c** 106

# %% predict="04.5"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("04.5", choice)

# %% [markdown]
# ### 04.5 Find two mistakes
#
# There's one last step. Some changes take several records, and half of such a change is useless. So the writer marks the
# last record of each change as a **consistency point** [2.26]. After a crash, the log is kept up to the last such point
# that's safe. That's the **VDL**, the volume durable LSN [2.28].

# %% [markdown]
# A colleague wrote a function for each. Both are wrong. Fix them:
#
# - `vcl(issued, pgcls)`: go through the records in `issued`, each an (LSN, group). The first one above its group's PGCL
#   is a gap: return the LSN before it. If there's no gap, return the last LSN.
# - `vdl(cpls, complete)`: return the highest of the consistency points `cpls` that isn't above the VCL, `complete`. If
#   there's none, return 0.

# %%
CASES = [  # the records above; an idle group; a group that is far behind
    ([(101, 1), (102, 2), (103, 1), (104, 2), (105, 1), (106, 2)], {1: 103, 2: 104}),
    ([(7, "A"), (8, "A"), (9, "A")], {"A": 9, "B": 3}),  # all of B has been safe since 3
    ([(1, "A"), (2, "B"), (3, "A"), (4, "A")], {"A": 4, "B": 0}),
]
CUTS = [([900, 1000, 1100], 1007), ([20, 30], 30), ([5], 4)]  # points, and the VCL


# %% exercise="04.5"
vcls = vdls = ...


def vcl(issued, pgcls):
    return min(pgcls.values())


def vdl(cpls, complete):
    return max(cpls)


### BEGIN SOLUTION
def vcl(issued, pgcls):
    missing = [lsn for lsn, group in issued if lsn > pgcls[group]]
    return missing[0] - 1 if missing else issued[-1][0]


def vdl(cpls, complete):
    return max([cpl for cpl in cpls if cpl <= complete], default=0)


### END SOLUTION
vcls, vdls = [vcl(*case) for case in CASES], [vdl(*case) for case in CUTS]
print("VCL:", vcls, " VDL:", vdls)

# %% check="04.5"
lab.check("04.5")

# %% [markdown]
# If the VCL were the minimum, group `B` in the second case would hold back the whole volume, even though everything it
# ever received is safe [2.25]. And a commit can be confirmed once the VDL has reached it [2.29].
#
# The lab's volume is a single group, so here the VCL and the PGCL are the same:

# %%
# !psql -h "$WRITER" -x -c "select * from aurora_lab_volume_status()"

# %% [markdown]
# ## 5 · Why six? Why four?
#
# What about three copies, one in each AZ, and a quorum of two? That survives the loss of an AZ, too.
#
# **Predict.** An AZ is out, and then one more copy is lost. What can you still do with what's left of the three?
#
# - **a** read, but not write: the same as with six
# - **b** neither
# - **c** both

# %% predict="04.6"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("04.6", choice)

# %% [markdown]
# ### 04.6 Apply four rules
#
# You have V copies, spread evenly over three AZs. A write needs Vw of them, and a read needs Vr. Keep the candidates
# that follow all four rules:
#
# 1. every read overlaps every write: Vr + Vw > V [1.4],
# 2. any two writes overlap: Vw > V / 2 [1.4],
# 3. with one AZ down, there are enough copies left to write,
# 4. with one AZ down and one more copy lost, there are enough left to read.

# %% exercise="04.6"
CANDIDATES = [(3, 2, 2), (3, 3, 1), (6, 4, 2), (6, 4, 3), (6, 4, 4), (6, 5, 2)]  # V, Vw, Vr
CANDIDATES += [(9, 5, 5), (9, 6, 4), (9, 7, 3), (12, 6, 7)]
kept = ...


def good(v, vw, vr): ...


### BEGIN SOLUTION
def good(v, vw, vr):
    left = v - v // 3
    return vr + vw > v and vw > v / 2 and left >= vw and left - 1 >= vr


### END SOLUTION
kept = [each for each in CANDIDATES if good(*each)]
print("kept:", kept)

# %% check="04.6"
lab.check("04.6")

# %% [markdown]
# With three copies in three AZs, no choice passes. The smallest one that does has **six** copies, with quorums of
# 4 and 3. (AWS's user guide mentions the six copies. The quorums are from its 2017 and 2018 papers on Aurora
# [1.7].)
#
# ## 6 · Racing the next failure
#
# **Predict.** `b1` loses its disk. Who rebuilds its copy?
#
# - **a** you, from a backup
# - **b** the writer: it sends its whole log again
# - **c** another storage node

# %% predict="04.7"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("04.7", choice)

# %% [markdown]
# Until it's rebuilt, you're a copy short. How long does that last? You'll measure it. And would it matter if it took
# longer? There's a model for that. It assumes copies that fail once a year, an AZ that's out for 6 hours, and a repair
# at the paper's pace: 10 s for 10 GB [2.3]. Run the next two cells, and look at the plot; you can skip their code.

# %%
import matplotlib.pyplot as plt

from aurora_lab.models.availability import Placement, Rates, lost_within, mean_time_to_loss


def risk(gigabytes, needed=3, left=(2, 2)):
    """The chance that a group loses its read quorum within these 6 hours."""
    rates = Rates(8766, gigabytes / 3600, 1e15, 1)  # hours; no other AZ fails
    return lost_within(6, mean_time_to_loss(needed, Placement(left), rates))


sizes = [10**power for power in range(5)]
three = [risk(size, needed=2, left=(1, 1)) for size in sizes]
figure, axes = plt.subplots(figsize=(6.5, 3.2), layout="constrained")
axes.plot(sizes, [risk(size) for size in sizes], "o-", label="six copies, 3 to read")
axes.plot(sizes, three, "s--", label="three copies, 2 to read")
axes.axhline(1e-8, color="gray", linewidth=1, label="1 in 100 million")
axes.set(xscale="log", yscale="log", xlabel="segment size (GB)", ylabel="chance of a loss")
axes.legend()
plt.show()


# %%
def repair_time(node):
    """Seconds from the last loss of its copy until it was rebuilt; None before that."""
    source = {"SourceType": "db-cluster", "SourceIdentifier": "weather"}
    pages = rds.get_paginator("describe_events").paginate(**source)
    log = [item for page in pages for item in page["Events"]]
    at = {item["Message"].partition(" from ")[0].strip("."): item["Date"] for item in log}
    lost = at.get(f"Storage node {node} has been destroyed")
    back = at.get(f"Storage node {node} has been rebuilt")
    return (back - lost).total_seconds() if lost and back and back > lost else None


# %% [markdown]
# ### 04.7 Measure a repair, and choose a size
#
# 1. Destroy the copy on `b1`: the fault `"storage-node", "b1", "destroy"`.
# 2. Wait until it's rebuilt, and store how long that took in `seconds`. `repair_time("b1")` reads it from the event
#    log, and returns `None` until then.
# 3. Set `segment` to the **largest** of the five `sizes` whose `risk` is under 1 in 100 million, 1e-8.


# %% exercise="04.7"
seconds, segment = ..., ...
### BEGIN SOLUTION
lab.fault("storage-node", "b1", "destroy")
while (seconds := repair_time("b1")) is None:
    time.sleep(0.1)
segment = max(size for size in sizes if risk(size) < 1e-8)
### END SOLUTION
print("repaired after", seconds, "s; segments of", segment, "GB")

# %% check="04.7"
lab.check("04.7")

# %% [markdown]
# With four copies left, reads stop only after two more losses, and the second has to come *during the first repair*. So
# a tenth of the repair time is a tenth of the risk. With two of three left, one loss is enough. That's why Aurora has
# six copies, and small segments that are quickly rebuilt [2.3].
#
# That's the lesson. Three exercises are left for when you have time; if you don't, go on to "Clean up".

# %% [markdown]
# ## If you have time: isn't that six times the work?
#
# MySQL on ordinary disks writes its log **and its pages**. Aurora sends only the log, to six nodes, and never writes a
# page [2.32].
#
# **Predict.** How many I/Os per transaction leave the database node, compared with a mirrored MySQL?
#
# - **a** six times as many
# - **b** about as many
# - **c** far fewer

# %% predict="04.8"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("04.8", choice)

# %% [markdown]
# This is what AWS published in 2017, for 30 minutes of writes to a 100 GB database [2.1]. It's about Aurora **MySQL**
# [2.11].
#
# | | transactions | I/Os per transaction, at the database |
# |---|---|---|
# | mirrored MySQL | 780,000 | 7.4 |
# | Aurora with replicas | 27,378,000 | 0.95 |
#
# This project has a model that gets the same figures from stated assumptions (two of them were chosen to make it
# fit). It shows where the I/Os go.

# %%
from aurora_lab.models.write_path import LogOnly, PageWrites

RATE = 27_378_000 / 1800  # transactions a second
aurora, mysql = LogOnly().ios(RATE), PageWrites().ios()
print(f"{'I/Os per transaction':21} Aurora  MySQL")
for part in ("log", "binary_log", "pages", "double_write", "total"):
    print(f"{part:21} {getattr(aurora, part):6.2f} {getattr(mysql, part):6.2f}")

# %% [markdown]
# ### 04.8 The ratios from the paper
#
# Use the two rows of the table:
#
# 1. `faster`: how many times more transactions Aurora handled in the same time;
# 2. `at_database`: how many times fewer I/Os per transaction leave the database;
# 3. `at_a_node`: how many times fewer I/Os per transaction reach **one** of Aurora's storage nodes, which gets one copy
#    out of six.
#
# Use the model, `LogOnly(copies=n).ios(RATE).total`:
#
# 4. `most`: the largest number of copies at which Aurora would still send fewer than 7.4 I/Os per transaction.

# %% exercise="04.8"
faster = at_database = at_a_node = most = ...
### BEGIN SOLUTION
faster = 27_378_000 / 780_000
at_database = 7.4 / 0.95
at_a_node = 7.4 / (0.95 / 6)
most = max(n for n in range(1, 100) if LogOnly(copies=n).ios(RATE).total < 7.4)
### END SOLUTION
print(faster, at_database, at_a_node, most)

# %% check="04.8"
lab.check("04.8")

# %% [markdown]
# The paper gives 35, 7.7 and 46 [2.2]. (7.4 / 0.95 is 7.79; the paper prints 7.7.) Why so few I/Os? Log records are
# small, and many of them share an I/O. A page is written whole, no matter how little of it changed.

# %% [markdown]
# ## If you have time: a slow node
#
# Dead nodes are the easy case. More often, a node is just slow to answer. `slow("b1")` makes `b1` such a node: while
# the block under it runs, `b1` hangs for half a second, runs for a moment, and hangs again. `pace` commits as fast as
# it can for three seconds, and records how long each commit took.

# %%
import psycopg

slow = partial(lab.slow, cluster="weather")
ask("""create table if not exists pace (
  series text, at timestamptz default clock_timestamp())""")


def pace(series, seconds=3):
    """Commit again and again; for each, when it began (s) and how long it took (ms)."""
    points = []
    with psycopg.connect(host=os.environ["WRITER"], autocommit=True) as station:
        station.execute("delete from pace where series = %s", [series])
        begun = time.monotonic()
        while (now := time.monotonic() - begun) < seconds:
            station.execute("insert into pace values (%s)", [series])
            points.append((now, 1000 * (time.monotonic() - begun - now)))
    print(f"{series}: {len(points)} commits in {seconds} s")
    return points


# %% [markdown]
# **Predict.** All six nodes are up, but `b1` is slow. What does that do to the commits?
#
# - **a** each waits for `b1`, up to half a second
# - **b** most take no longer than before
# - **c** one in six waits for `b1`

# %% predict="04.3"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("04.3", choice)

# %% [markdown]
# ### 04.3 Three runs
#
# 1. `well = pace("well")`, with all six nodes healthy.
# 2. `one_slow = pace("one_slow")`, inside `with slow("b1"):`, so that `b1` is slow.
# 3. `no_spare`, also inside `with slow("b1"):`, but with `c1` and `c2` hanging the whole time. Before the run, call
#    `lab.fault` with a third argument, `"pause"`, for each of them. Now `b1` is one of only four.
# 4. `mend()`. The last lines of the cell plot what you measured.

# %% exercise="04.3"
well = one_slow = no_spare = ()
### BEGIN SOLUTION
well = pace("well")
with slow("b1"):
    one_slow = pace("one_slow")
lab.fault("storage-node", "c1", "pause")
lab.fault("storage-node", "c2", "pause")
with slow("b1"):
    no_spare = pace("no_spare")
mend()
### END SOLUTION
figure, panels = plt.subplots(1, 3, figsize=(9, 2.8), sharey=True, layout="constrained")
runs = {"all six healthy": well, "b1 slow": one_slow, "b1 slow, two hang": no_spare}
for panel, (title, points) in zip(panels, runs.items(), strict=True):
    panel.scatter([x for x, _ in points], [y for _, y in points], s=5, color="#3867b8")
    panel.set(title=title, yscale="log", xlabel="seconds")
panels[0].set_ylabel("time per commit (ms)")
plt.show()

# %% check="04.3"
lab.check("04.3")

# %% [markdown]
# A commit takes as long as the **fourth**-fastest node. So with six nodes, the two slowest don't matter, whichever they
# are. A standby that every commit waits for, as in lesson 02, leaves no such slack.

# %% [markdown]
# ## If you have time: what you pay for
#
# **Predict.** You load 20 MB into the volume, which keeps six copies. How many more MB do you pay for?
#
# - **a** 120
# - **b** 60: pages are stored three times
# - **c** 20

# %% predict="04.9"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("04.9", choice)


# %%
from datetime import UTC, datetime, timedelta


def used():
    """The newest value of the metric, in MB; None if there isn't one yet."""
    now = datetime.now(UTC)
    found = boto3.client("cloudwatch").get_metric_statistics(
        Namespace="AWS/RDS",
        MetricName="VolumeBytesUsed",
        Dimensions=[{"Name": "DBClusterIdentifier", "Value": "weather"}],
        StartTime=now - timedelta(hours=1),
        EndTime=now + timedelta(minutes=1),
        Period=60,
        Statistics=["Maximum"],
    )["Datapoints"]
    points = sorted((point["Timestamp"], point["Maximum"]) for point in found)
    return round(points[-1][1] / 1e6, 1) if points else None


os.environ["LOAD"] = """
  create table if not exists history (n integer, at timestamptz, text text);
  insert into history select n, now(), repeat('x', 970) from generate_series(1, 19500) n"""

# %% [markdown]
# ### 04.9 Ask CloudWatch
#
# CloudWatch is AWS's service for metrics.
#
# 1. Store what CloudWatch says now in `before`: `used()`.
# 2. Load the data: `psql -h "$WRITER" -c "$LOAD"`. Each run adds another 20 MB, so you can run your cell again.
# 3. The metric lags behind (here, it updates every few seconds). Wait until it has grown, and store it in `after`.
# 4. Store the monthly price of **100 GB** in `dollars`. Storage costs $0.10 per GB per month (us-east-1, 2026-07)
#    [8.1].

# %% exercise="04.9"
before, after, dollars = ..., ..., ...
### BEGIN SOLUTION
before = after = used()
# !psql -q -h "$WRITER" -c "$LOAD"
for _ in range(300):
    if after > before + 15:
        break
    time.sleep(0.1)
    after = used()
dollars = 100 * 0.10
### END SOLUTION
print(before, "→", after, "MB;", dollars, "dollars a month for 100 GB")

# %% check="04.9"
lab.check("04.9")

# %% [markdown]
# "Six full copies of your data" is a simplification. As of 2018, the **log** is stored six times and the **pages**
# three times, which costs about as much as three full copies, not six [2.55] [2.57]. You pay for one [8.1]. Copying
# between storage nodes isn't billed as I/O, either [8.32].

# %% [markdown]
# ## Clean up

# %%
mend()
weather.delete()
lab.progress()

# %% [markdown]
# ## What was real
#
# | real here | simulated here | only on AWS |
# |---|---|---|
# | a commit waits for 4 of 6 nodes | a node: a process and its log files | disks |
# <!-- held by test_quorum_commit_survives_az_loss_and_waits_after_third_node_fails | test_node_wal_is_trimmed_to_minimum_retained_segments, test_six_nodes_stay_within_memory_limit -->
# | a node dies or hangs; another repairs it | the loss is noticed after 10 s, sped up | 10 GB in 10 s [2.3] |
# <!-- held by test_quorum_commit_survives_az_loss_and_waits_after_third_node_fails, test_destroyed_node_is_rebuilt_from_peers_after_repair_delay | test_destroyed_storage_node_is_rebuilt_after_ten_lab_seconds -->
# | SCL and PGCL | one protection group: VCL = PGCL | a group for each 10 GB [1.6] |
# <!-- held by test_volume_lsns_advance_with_quorum_while_failed_nodes_lag | test_sql_functions_report_node_states_quorums_and_lsns -->
# | a reader does not count | it may show a row whose commit is still waiting | never beyond the VDL [2.38] |
# <!-- held by test_quorum_commit_survives_az_loss_and_waits_after_third_node_fails | test_reader_shows_row_whose_quorum_commit_still_waits -->
# | the rules in 04.4 to 04.7 | the paper's table: a model | the measurement [2.1] |
# <!-- held by test_pgcl_is_highest_lsn_reached_by_four_segments, test_pgcl_and_vcl_match_figure_3_of_2018_aurora_paper, test_writes_survive_az_loss_and_reads_survive_az_plus_one_node, test_simulated_time_to_loss_matches_formula | test_model_reproduces_io_counts_of_2017_aurora_paper -->
# | the metric grows by what you load | one set of pages | three [2.57] |
# <!-- held by test_volume_bytes_used_metric_grows_with_data_and_counts_one_copy | test_volume_bytes_used_metric_grows_with_data_and_counts_one_copy -->

# %% [markdown]
# ## One more question
#
# You've looked underneath the instances with Python at hand. On a normal workday, you have a terminal, the AWS CLI, and
# psql. Can you create a cluster, connect, add a reader, and fail over with just those? In lesson 05, you will.
