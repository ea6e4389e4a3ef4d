# ---
# jupyter:
#   jupytext:
#     formats: ipynb,py:percent
#   aurora_lab:
#     lesson: "09"
#     title: The cost model
#     minutes: 60
#     objectives:
#       - name every line on an Aurora bill, and say what makes it grow
#       - measure what a piece of SQL costs in page reads and log writes
#       - compute when I/O-Optimized gets cheaper than Standard, and say what moves that point
#     when_late: Skip 09.4. Nothing else depends on it.
#   kernelspec:
#     display_name: Python 3 (ipykernel)
#     language: python
#     name: python3
# ---

# %% [markdown] picture="09_four_meters.png"
# ## Four meters
#
# ![A writer and a reader above one volume. Meters hang on it: instance hours, GB of storage, I/Os between instances
# and volume, GB of backups](attachment:09_four_meters.png)
#
# Picture a parcel service. At the end of the month the bill comes, and it's higher than anyone expected. Which query,
# which index, which setting was it? In this lesson, you'll read each meter before and after you do something.
#
# Nothing here costs money. The lab counts what its servers really did, and multiplies that by Aurora's prices.

# %%
import os
import time

import boto3
import matplotlib.pyplot as plt
import psycopg

from aurora_lab import lab

os.environ.update(PGUSER="clerk", PGPASSWORD="brown-paper-9", PGDATABASE="parcels")
rds = boto3.client("rds")

# %%
rds.create_db_cluster(
    DBClusterIdentifier="parcels",
    Engine="aurora-postgresql",
    DatabaseName="parcels",
    MasterUsername="clerk",
    MasterUserPassword="brown-paper-9",
)
parcels = lab.cluster("parcels")
add, remove = parcels.add, parcels.remove  # an instance; each waits until it is done
add("parcels-1", size="db.r6g.large")
add("parcels-2", size="db.r6g.large")

# %% [markdown]
# Here's your first meter. `billed` runs SQL on the writer, and returns what it costs: page reads and log writes. Both
# come from PostgreSQL's own statistics. Each call opens a new connection.

# %%
cluster = rds.describe_db_clusters(DBClusterIdentifier="parcels")["DBClusters"][0]
WRITER = cluster["Endpoint"]
METERS = """select sum(blks_read)::bigint, max(wal_write), max(wal_bytes)::bigint
  from pg_stat_database, pg_stat_wal where datname = current_database()"""


def billed(*statements):
    """Run statements on the writer. Returns their page reads and log writes."""
    with psycopg.connect(host=WRITER, autocommit=True) as session:
        session.execute("select pg_stat_force_next_flush()")
        before = session.execute(METERS).fetchone()
        for statement in statements:
            session.execute(statement)
        session.execute("select pg_stat_force_next_flush()")
        after = session.execute(METERS).fetchone()
    reads, writes, size = (new - old for new, old in zip(after, before, strict=True))
    return reads, max(writes, -(-size // 4096))  # units of 4 KB, rounded up


made = billed("create table if not exists scan (way text, parcel integer)")
print("page reads and log writes to create a table:", made)

# %% [markdown]
# These are the prices you'll need: on demand, in us-east-1, as of 2026-07. Other Regions differ [8.25].
#
# | what | dollars | per | |
# |---|---|---|---|
# | `db.r6g.large` | 0.26 | hour | [8.16] |
# | `db.r6g.xlarge` | 0.519 | hour | [8.16] |
# | storage, Standard | 0.10 | GB-month | [8.1] |
# | I/O, Standard | 0.20 | **million** | [8.4] |
# | storage, I/O-Optimized | 0.225 | GB-month | [8.2] |
#
# Standard and I/O-Optimized are two ways to be billed. Section 7 compares them; until then, everything is Standard. A
# GB-month is one GB stored for a month, and a month has 730 hours.

# %%
MONTH = 730  # hours
LARGE, XLARGE = 0.26, 0.519  # dollars an hour
STORAGE, STORAGE_OPTIMIZED = 0.10, 0.225  # dollars a GB-month
IO = 0.20 / 1_000_000  # dollars

# %% [markdown]
# ## 1 · A short test
#
# You want to know whether a larger instance will start at all. You add a `db.r6g.xlarge`, see that it's there, and
# delete it. It existed for a minute or two.
#
# **Predict.** How many minutes are you billed for?
#
# - **a** only the ones it existed for: billing is by the second
# - **b** 10
# - **c** 60

# %% predict="09.1"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("09.1", choice)


# %%
def hours(size):
    """The hours on the bill so far for an instance class."""
    lines = lab.bill("parcels").bill.lines
    return float(sum(line.quantity for line in lines if line.what == size))


# %% [markdown]
# ### 09.1 Add it, and remove it
#
# 1. Add `parcels-3`, a `db.r6g.xlarge`, with `add`. Then remove it with `remove("parcels-3")`.
# 2. Read the bill. Put the minutes billed for this class into `minutes`. (`hours("db.r6g.xlarge")` returns hours.)

# %% exercise="09.1"
minutes = ...
### BEGIN SOLUTION
add("parcels-3", size="db.r6g.xlarge")
remove("parcels-3")
minutes = 60 * hours("db.r6g.xlarge")
### END SOLUTION
print("billed:", minutes, "minutes")

# %% check="09.1"
lab.check("09.1")

# %% [markdown]
# Billing is by the second, but for at least ten minutes after each create, each start, and each change of class [8.34].
# A job that creates a reader for two minutes, 30 times a day, pays for five hours.
#
# (These are hours on the lab's clock, which runs faster than yours.)
#
# ## 2 · What is a write?
#
# Aurora bills you for the log that it makes durable, in units of **4 KB**. It never bills for writing pages, because
# instances don't send any [8.31].

# %% [markdown]
# A scanner has read 300 parcels. Each is a row of about 60 bytes. You can commit each row on its own, or all of them in
# one transaction.
#
# **Predict.** How do the log writes compare?
#
# - **a** the same: it is the same data
# - **b** one by one takes ten times as many, or more
# - **c** all in one costs more: a long transaction writes more log

# %% predict="09.2"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("09.2", choice)


# %%
def scans(way):
    return [f"insert into scan values ('{way}', {n})" for n in range(300)]


# %% [markdown]
# ### 09.2 One by one, or all in one
#
# 1. Run `scans("single")`, with each statement in its own transaction: `billed(*scans("single"))` returns page reads
#    and log writes. Keep the log writes in `single`.
# 2. Run `scans("batch")` in **one** transaction, with `begin` before and `commit` after. Keep the log writes in
#    `batch`.
# 3. In `month`, put what each way costs in a month (730 hours), in dollars, if 300 parcels are scanned every
#    **second**.

# %% exercise="09.2"
single, batch = ..., ...
month = ...  # {"single": ..., "batch": ...}
### BEGIN SOLUTION
reads, single = billed(*scans("single"))
reads, batch = billed("begin", *scans("batch"), "commit")
seconds = MONTH * 3600
month = {"single": single * seconds * IO, "batch": batch * seconds * IO}
### END SOLUTION
print("single:", single, "batch:", batch, "dollars a month:", month)

# %% check="09.2"
lab.check("09.2")

# %% [markdown]
# A 60-byte commit costs a full 4 KB unit. Rows that are committed together share units, and on a busy system, so may
# commits that arrive at the same moment [8.31]. The bytes are the same, but the bill isn't.

# %% [markdown] tags=["instructor"]
# **09.2, 5 minutes.** Ask what batches cost in return: if you crash halfway, you scan again. That trade-off is theirs
# to make, and now they know what's on the other side.

# %% [markdown]
# ## 3 · What is a read?
#
# A read is one page of **8 KB** that isn't in any cache and has to be fetched from the volume [8.30]. Whatever is in
# the cache is free.
#
# The lab's cache holds 2,048 pages (16 MB), whatever the instance class. That's tiny, so even a small table can show
# you what a large one does. The next cell loads one. How many pages does it have?

# %%
LOAD = [
    "drop table if exists parcel",
    """create table parcel (id integer primary key, address text, delivered boolean,
         note text) with (autovacuum_enabled = off)""",  # only what you do is counted
    """insert into parcel select n, 'Lane ' || n * 7919 % 40000, n % 10 > 0,
         repeat(md5(n::text), 12) from generate_series(1, 50000) n""",
    "vacuum (analyze) parcel",
]
print("page reads and log writes to load it:", billed(*LOAD))
with psycopg.connect(host=WRITER) as session:
    pages = session.execute("select relpages from pg_class where relname = 'parcel'")
    print("pages in the table:", pages.fetchone()[0])

# %% [markdown]
# Someone at the counter is asking for a parcel. They know the address.
#
# **Predict.** The query runs three times in a row. How many page reads?
#
# - **a** many at first, then none: it's in the cache now
# - **b** many, each time
# - **c** none: the result is just one row

# %% predict="09.3"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("09.3", choice)

# %%
ASK = "select id from parcel where address = 'Lane 17'"
for _ in range(3):
    print(billed(ASK))

# %% [markdown]
# ### 09.3 Fix it
#
# 1. `before`: the page reads of `ASK` as it is now.
# 2. Give the query what it's missing, and name it `parcel_address`.
# 3. `after`: its page reads now. (Run it twice, and use the second number.)
# 4. `saved`: how many dollars that saves a month, if the query runs **10 times a second**.

# %% exercise="09.3"
before, after, saved = ..., ..., ...
### BEGIN SOLUTION
before, _ = billed(ASK)
billed("create index parcel_address on parcel (address)")
billed(ASK)
after, _ = billed(ASK)
saved = (before - after) * 10 * MONTH * 3600 * IO
### END SOLUTION
print(before, "→", after, "page reads; saved:", saved, "dollars a month")

# %% check="09.3"
lab.check("09.3")

# %% [markdown]
# (Why fewer reads than the table has pages? Each scan finds part of the table in the cache.)
#
# That was a 23 MB table and one missing index. On one team's cluster, about 9,700 billed I/Os a second added up to
# $5,104 a month, for I/O alone (2026-07) [8.50].
#
# No slow-query log shows you this. CloudWatch, AWS's monitoring service, does: its metric `VolumeReadIOPs` counts the
# billed reads of the whole volume, per 5 minutes. The instance's `ReadIOPS` is **not** what you pay for [8.33].
#
# ## 4 · An index that nobody needs
#
# If one missing index costs that much, why not index everything? A colleague did just that, "to be safe".

# %%
EXTRA = "create index if not exists parcel_note on parcel (note)"
billed("create index if not exists parcel_address on parcel (address)", EXTRA)
WORKDAY = [ASK] * 5 + [f"select note from parcel where id = {n}" for n in range(1, 30)]
billed(*WORKDAY)


def arrivals():
    """300 new parcels, in one transaction."""
    return [
        "begin",
        """insert into parcel
            select n, 'Lane ' || n % 40000, false, repeat(md5(n::text), 12)
            from (select max(id) as last from parcel) newest,
              generate_series(last + 1, last + 300) n""",
        "commit",
    ]


# %% [markdown]
# **Predict.** One of the colleague's indexes isn't used by any query. What does it cost?
#
# - **a** storage and nothing else: if nobody reads it, nobody pays
# - **b** storage, and log writes when rows are inserted
# - **c** storage, log writes, and page **reads**

# %% predict="09.4"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("09.4", choice)

# %% [markdown]
# ### 09.4 Which one goes?
#
# 1. Measure with the index: `with_it = billed(*arrivals())`.
# 2. Find the index that nobody has used. Look at the columns `indexrelname` and `idx_scan` of `pg_stat_user_indexes`.
# 3. Drop **that one**, and keep the others.
# 4. Measure again: `without = billed(*arrivals())`.

# %% exercise="09.4"
with_it, without = ..., ...
### BEGIN SOLUTION
with_it = billed(*arrivals())
with psycopg.connect(host=WRITER) as shop:
    scans_of = "select indexrelname, idx_scan from pg_stat_user_indexes"
    print(*shop.execute(scans_of), sep="\n")
billed("drop index parcel_note")
without = billed(*arrivals())
### END SOLUTION
print("reads and writes:", with_it, "→", without)

# %% check="09.4"
lab.check("09.4")

# %% [markdown]
# To insert into an index, PostgreSQL needs the right index page in the cache. The notes arrive in random order, so
# almost every new row needs a different page, and most of those aren't cached. It's a write that **reads**.
#
# ## 5 · Does it ever shrink?
#
# Nine out of ten parcels have been delivered. You delete them.
#
# **Predict.** You pay by the GB. When does the storage bill go down?
#
# - **a** soon after the `DELETE`
# - **b** never: Aurora's storage only grows
# - **c** not after `DELETE`, but when the table is dropped or truncated

# %% predict="09.5"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("09.5", choice)


# %%
def value_of(query):
    with psycopg.connect(host=WRITER) as session:
        return session.execute(query).fetchone()[0]


def table_mb():
    return round(value_of("select pg_total_relation_size('parcel')") / 1e6, 1)


print("MB at first:", table_mb())
billed("delete from parcel where delivered")
DEAD = "select n_dead_tup from pg_stat_user_tables where relname = 'parcel'"
for _ in range(40):  # VACUUM leaves deleted rows while the reader may need them
    billed("vacuum parcel")
    if value_of(DEAD) == 0:
        break
    time.sleep(0.5)
print("MB after DELETE and VACUUM:", table_mb())

# %% [markdown]
# ### 09.5 Get the space back
#
# The rows are gone, but you still pay for their pages. Make the table `parcel` **small**, and keep every parcel that
# hasn't been delivered. One way: `create table kept as select …`, drop the old table, and
# `alter table kept rename to parcel`.

# %% exercise="09.5"
before_mb = table_mb()
### BEGIN SOLUTION
billed(
    "create table kept as select * from parcel where not delivered",
    "drop table parcel",
    "alter table kept rename to parcel",
)
### END SOLUTION
print("MB:", before_mb, "→", table_mb())

# %% check="09.5"
lab.check("09.5")

# %% [markdown]
# Many web pages still say **b**. But the volume does shrink after `DROP TABLE`, `TRUNCATE` and dropped partitions. On
# Aurora, that happens gradually, at about 10 TB a day. It doesn't shrink after `DELETE`: for that, you have to repack
# the table [8.35]. (A table made with `create table … as` has no key and no indexes, so create them again.)

# %% [markdown]
# ## 6 · Your own bill
#
# Everything you did was measured. The next cell waits until CloudWatch has the I/Os, and shows you the quantities,
# without prices.


# %%
def quantities():
    """What's on the cluster's bill so far: page reads, log writes, hours, GB-months."""
    print("Waiting for CloudWatch. This can take a minute.")
    for _ in range(300):
        lines = lab.bill("parcels").bill.lines
        used = {line.what: float(line.quantity) for line in lines}
        if "page reads" in used and "log writes" in used:
            break
        time.sleep(0.5)
    used.setdefault("db.r6g.xlarge", 0.0)
    for name in ("page reads", "log writes"):
        used[name] = round(1_000_000 * used.get(name, 0))
    return used


used = quantities()
for name, value in used.items():
    print(f"{value:14,}" if isinstance(value, int) else f"{value:14.6f}", name)

# %% [markdown]
# `volume` is in GB-months, the instance classes are in hours, and I/Os are counted one by one.
#
# **Predict.** Look at all those I/Os, and the instance hours above. What's the largest part of the bill?
#
# - **a** instances
# - **b** storage
# - **c** I/O

# %% predict="09.6"
choice = "?"
### BEGIN SOLUTION
choice = "a"
### END SOLUTION
lab.predict("09.6", choice)

# %% [markdown]
# ### 09.6 Add it up, before you look
#
# Use `used` and the prices at the top to compute the dollars for each part. (Remember that `db.r6g.xlarge` was there,
# too.)

# %% exercise="09.6"
mine = ...  # {"compute": ..., "storage": ..., "I/O": ...}
### BEGIN SOLUTION
mine = {
    "compute": used["db.r6g.large"] * LARGE + used["db.r6g.xlarge"] * XLARGE,
    "storage": used["volume"] * STORAGE,
    "I/O": (used["page reads"] + used["log writes"]) * IO,
}
### END SOLUTION
print(mine)

# %% check="09.6"
lab.check("09.6")

# %% [markdown]
# Now here's the lab's version. It's a bit higher because it's later: the instances have kept running, and CloudWatch may
# have more I/Os by now. `aurora-lab bill parcels` prints the same thing in a terminal.

# %%
lab.bill("parcels")

# %% [markdown]
# ## 7 · Standard or I/O-Optimized?
#
# I/O-Optimized doesn't charge for I/O. But its instances cost 1.30 times as much [8.19], and its storage 2.25 times as
# much [8.1] [8.2]. It's cheaper when
#
# **I/O spend > extra cost of instances + extra cost of storage** [8.37]
#
# AWS's rule of thumb: it's cheaper when I/O is 25% of your bill or more [8.37].
#
# **Predict.** You have one small instance and 10 TB of data. At the break-even point, where both options cost the same,
# how much of the Standard bill is I/O?
#
# - **a** 25%: that's the rule
# - **b** less
# - **c** about half

# %% predict="09.7"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("09.7", choice)

# %% [markdown]
# Here are three clusters: dollars an hour for all instances on Standard, the same on I/O-Optimized, and GB (2026-07)
# [8.16] [8.19]. The third is serverless, and is billed in ACUs, as in lesson 06 [8.3].

# %%
CLUSTERS = {
    "two r6g.2xlarge, 150 GB": (2 * 1.038, 2 * 1.349, 150),
    "one r6g.large, 10,000 GB": (0.26, 0.338, 10_000),
    "8 ACUs, nothing stored": (8 * 0.12, 8 * 0.16, 0),
}

# %% [markdown]
# ### 09.7 Compute the break-even point
#
# A colleague used the rule of thumb. Replace it with the real numbers:
#
# 1. `crossing`: at how many I/Os a month do both storage types cost the same?
# 2. `share`: what do these I/Os cost, as a share of the **whole** Standard bill (instances + storage + I/O)?


# %% exercise="09.7"
def crossing(hourly, hourly_optimized, gb):
    """I/Os a month at which both cost the same."""
    return 0.25 * (hourly * MONTH + gb * STORAGE) / IO


def share(hourly, hourly_optimized, gb):
    """What share of the Standard bill is I/O at that point, from 0 to 1."""
    return 0.25


### BEGIN SOLUTION
def crossing(hourly, hourly_optimized, gb):
    dearer = (hourly_optimized - hourly) * MONTH + gb * (STORAGE_OPTIMIZED - STORAGE)
    return dearer / IO


def share(hourly, hourly_optimized, gb):
    spent = crossing(hourly, hourly_optimized, gb) * IO
    return spent / (hourly * MONTH + gb * STORAGE + spent)


### END SOLUTION
crossings = [crossing(*each) for each in CLUSTERS.values()]
shares = [share(*each) for each in CLUSTERS.values()]
print(*zip(CLUSTERS, crossings, shares, strict=True), sep="\n")

# %% check="09.7"
lab.check("09.7")

# %% [markdown]
# Do you believe it? Here are both bills for the first cluster, with more and more I/O. They should cross at your line.

# %%
hourly, hourly_optimized, gb = CLUSTERS["two r6g.2xlarge, 150 GB"]
billions = [0, 4.5]
standard = [hourly * MONTH + gb * STORAGE + n * 1e9 * IO for n in billions]
optimized = [hourly_optimized * MONTH + gb * STORAGE_OPTIMIZED] * 2
figure, axes = plt.subplots(figsize=(7.5, 3.4), layout="constrained")
axes.plot(billions, standard, "-", color="#c4622d", label="Standard")
axes.plot(billions, optimized, "--", color="#3867b8", label="I/O-Optimized")
if isinstance(crossings[0], int | float):
    axes.axvline(crossings[0] / 1e9, color="#6b7280", linewidth=1, label="your formula")
axes.set(xlabel="billion I/Os a month", ylabel="dollars a month", ylim=(0, 2700))
axes.legend(loc="lower right")
plt.show()

# %% [markdown]
# "25%" is only a rule of thumb. It's 23.1% for provisioned instances without storage, 25.0% for serverless at 0.16
# dollars an ACU-hour, and the more you store, the higher it gets [8.37]. Some people pay for I/O-Optimized without
# needing it: in one report, 124 of 179 clusters were on it, and only 9 needed it [8.53].
#
# You can go back to Standard at any time, but you can switch to I/O-Optimized only once every 30 days [8.39].

# %% [markdown]
# That's the lesson. Three optional exercises follow, and each stands on its own. If you only have time for one, take
# 09.10, where you price a plan before you build it. Otherwise, skip to **Clean up**.

# %% [markdown]
# ## 8 · If you have time: the tool says so
#
# Someone wrote a cost calculator. For one `db.r6g.large` on Standard, with nothing stored, it says $246.74 a month
# (2026-09). It has two mistakes, and each was found in a real tool [8.61].

# %%
DESIGNS = [  # $ an hour per instance on Standard, how many, GB, I/Os, I/O-Optimized?
    (0.26, 1, 0, 0, False),
    (0.26, 2, 100, 500_000_000, False),
    (0.26, 2, 100, 500_000_000, True),
    (0.519, 1, 2_000, 9_000_000_000, True),
]

# %% [markdown]
# ### 09.8 Find the mistakes
#
# Fix the function. An I/O-Optimized instance costs 1.30 times as much as a Standard one [8.19].


# %% exercise="09.8"
def monthly(hourly, count, gb, ios, optimized):
    compute = hourly * 1.30 * count * MONTH
    storage = gb * (STORAGE_OPTIMIZED if optimized else STORAGE)
    return compute + storage + ios * IO


### BEGIN SOLUTION
def monthly(hourly, count, gb, ios, optimized):
    compute = hourly * (1.30 if optimized else 1) * count * MONTH
    storage = gb * (STORAGE_OPTIMIZED if optimized else STORAGE)
    return compute + storage + (0 if optimized else ios * IO)


### END SOLUTION
totals = [monthly(*each) for each in DESIGNS]
print(*totals)

# %% check="09.8"
lab.check("09.8")

# %% [markdown]
# ## 9 · If you have time: four surprises
#
# - **A** takes a 500 GB snapshot every day and keeps each one for three years, so now there are 1,095. Little changes
#   from day to day.
# - **B** still runs PostgreSQL 13 in December 2026, on a writer and a reader with 8 vCPUs each. AWS keeps such old
#   versions safe, and charges for it: **Extended Support**.
# - **C** has a serverless writer that averages 6 ACUs, and two serverless readers that nobody queries. Their promotion
#   tier was never set. The minimum is 0.5 ACU.
# - **D** runs its application in a different AZ (availability zone) than its writer. Each month, the application sends
#   5,000 GB to the writer, and gets 5,000 GB back.

# %% [markdown]
# **Predict.** Team C: how many ACUs does each idle reader use?
#
# - **a** 0.5, the minimum
# - **b** about 6, like the writer
# - **c** 0: it's idle, so it's paused

# %% predict="09.9"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("09.9", choice)

# %% [markdown]
# | us-east-1, 2021 to 2026-07 | dollars | per | |
# |---|---|---|---|
# | backups; a snapshot older than the automated ones is billed **in full** [8.36] | 0.021 | GB-month | [8.5] |
# | Extended Support for version 13, since 2026-03 [8.45] | 0.10 | vCPU-hour, every instance | [8.12] |
# | serverless; tiers 0 and 1 follow the writer [5.8], tier 1 is the default [5.9] | 0.12 | ACU-hour | [8.3] |
# | between AZs, each way | 0.01 | GB | [8.24] |
#
# ### 09.9 What could each save?
#
# Compute dollars a month. **A**: what all its snapshots cost. **B**: what Extended Support costs. **C**: what it would
# save with both readers in tier 15, at 0.5 ACU. **D**: what the traffic costs.

# %% exercise="09.9"
save = ...  # {"A": ..., "B": ..., "C": ..., "D": ...}
### BEGIN SOLUTION
save = {
    "A": 1095 * 500 * 0.021,
    "B": 2 * 8 * 0.10 * MONTH,
    "C": 2 * (6 - 0.5) * 0.12 * MONTH,
    "D": (5000 + 5000) * 0.01,
}
### END SOLUTION
print(save)

# %% check="09.9"
lab.check("09.9")

# %% [markdown]
# Here are the complete bills, as the lab prices them. We made up the instances; you'll find them in the code.

# %%
from IPython.display import HTML, display

from aurora_lab.models.billing import bill
from aurora_lab.models.plan import read_plan
from aurora_lab.models.price_book import price_book
from aurora_lab.view.bill_picture import bill_image

TEAMS = {
    "A": 'storage_gb = 500\ninstances = [{class = "db.r6g.xlarge", count = 2}]\n'
    "snapshots = [{gb = 500, count = 1095}]",
    "B": 'engine_version = "13.20"\ninstances = [{class = "db.r6g.2xlarge", count = 2}]',
    "C": "serverless = [{acu = 6, count = 3}]",
    "D": 'cross_az_gb = 10_000\ninstances = [{class = "db.r6g.large"}]',
}
DATED = "name = '{}'\ndate = 2026-12-01\n[cluster]\n{}\n"
plans = [read_plan(DATED.format(name, text)).cluster for name, text in TEAMS.items()]
bills = [bill(price_book(), usage, 0, MONTH) for usage in plans]
display(HTML(bill_image(bills)))

# %% [markdown]
# A's snapshots come from a real post [8.55]. The numbers for B, C and D are made up, but the problems are ones that
# others have written about [8.56] [8.58]. (D's mistake cost one company more than 20,000 dollars a year [8.57].) B
# didn't ask for Extended Support: clusters get it by default, unless you opt out when you create or restore them
# [8.45]. And C can fix its problem with one call per reader: `modify_db_instance(PromotionTier=15)`.
#
# Two more for the road: a "scale to zero" cluster that a job woke up every minute cost about 71 dollars a month [8.54].
# (0.5 ACU alone, all month, is 43.80 (2026-07) [8.58].) And a stopped cluster starts itself again after 7 days [8.59].

# %% [markdown]
# ## 10 · If you have time: your plan
#
# You can describe what you want to run, and get a price before you build it. `aurora-lab bill --example` prints
# everything you can put in a plan:

# %%
# !aurora-lab bill --example | head -24

# %% [markdown]
# Here's what the parcel service needs, for a month of 730 hours:
#
# - 300 GB of storage, 1.5 billion page reads, and 0.5 billion log writes
# - automated backups (`backup_retention_days` 7, `backup_gb` 300), plus 12 older snapshots of 300 GB
# - a writer and a reader. During the day (8 to 18), **each** needs at least 16 GiB: a `db.r6g.large`, or 8 ACUs [5.24]
# - at night, 1 ACU each would be enough
#
# You have two choices to make, for the whole month: a pair of `db.r6g.large`, or a serverless pair that follows the day
# (`FOLLOWS`); and Standard or I/O-Optimized.


# %%
from pathlib import Path

from aurora_lab.models.billing import bill
from aurora_lab.models.plan import read_plan
from aurora_lab.models.price_book import price_book

FOLLOWS = """serverless = [
  { count = 2, capacity = [[0, 1], [8, 8], [18, 1]], repeat_hours = 24 } ]
"""


def total(text):
    """What a plan costs a month, in dollars."""
    return float(bill(price_book(), read_plan(text).cluster, 0, MONTH).total)


# %% [markdown]
# ### 09.10 Choose, and say how much it saves
#
# 1. `plan`: the cheapest plan that does all of this. It's written in TOML, and the cell prices it.
# 2. `better_storage`: how many dollars it saves compared with the other **storage type**, all else being equal.
# 3. `better_instances`: how many it saves compared with the other kind of **instances**, on your plan's storage type.

# %% exercise="09.10"
plan = """
[cluster]
storage_type = "aurora"
storage_gb = 300
"""
better_storage, better_instances = ..., ...
### BEGIN SOLUTION
NEEDED = """[cluster]
storage_gb = 300
page_reads = 1_500_000_000
log_writes = 500_000_000
backup_retention_days = 7
backup_gb = 300
snapshots = [ { gb = 300, count = 12 } ]
"""
PAIR = 'instances = [ { class = "db.r6g.large", count = 2 } ]\n'
plan = NEEDED + PAIR + 'storage_type = "aurora-iopt1"'
better_storage = total(NEEDED + PAIR) - total(plan)
better_instances = total(plan.replace(PAIR, FOLLOWS)) - total(plan)
### END SOLUTION
Path("parcels.toml").write_text(plan, encoding="utf-8")
# !aurora-lab bill --config parcels.toml
print(better_storage, better_instances)

# %% check="09.10"
lab.check("09.10")

# %% [markdown]
# For the same amount of memory, serverless is cheaper if its average stays under about 27% of its full size [5.24].
# On a day like this, it averages 3.9 of 8 ACUs, or 49%. A service that only sleeps at night isn't idle enough.
#
# Your plan leaves out discounts. Reserved instances run for one or three years, and don't cover serverless [8.42].
# Database Savings Plans (since 2025-12) run for one year, and cover serverless and the newest families, but not r6g
# [8.43].
#
# And the storage type isn't just about billing: the tiered cache of Optimized Reads, which also keeps pages on the
# instance's own NVMe disk, needs I/O-Optimized [8.41].

# %% [markdown]
# ## Clean up

# %%
lab.cluster("parcels").delete()
lab.progress()

# %% [markdown]
# ## What was real
#
# | real here | simulated here | only on AWS |
# |---|---|---|
# | pages that aren't cached; log in units of 4 KB | read from PostgreSQL's statistics | counted for the whole volume [8.33] |
# <!-- held by test_billed_io_counts_commits_wal_and_cache_misses_and_survives_restart | test_billed_io_counts_commits_wal_and_cache_misses_and_survives_restart, test_unused_index_adds_page_reads_and_wal_writes_to_inserts -->
# | a table that doesn't fit in the cache | 16 MB, whatever the class | gigabytes, depending on the class |
# <!-- held by test_billed_io_counts_commits_wal_and_cache_misses_and_survives_restart | test_shared_buffers_is_16_mb_for_every_instance_class -->
# | when each instance existed | the lab's clock | your hours |
# <!-- held by test_instance_hours_stop_accruing_after_deletion_or_class_change | test_instances_are_billed_in_lab_hours_with_ten_minute_minimum, test_lab_time_does_not_advance_while_region_is_stopped -->
# | `DROP` frees space, `DELETE` doesn't | the space is free immediately | about 10 TB a day [8.35] |
# <!-- held by test_volume_shrinks_after_drop_but_not_after_delete | test_volume_shrinks_after_drop_but_not_after_delete -->
# | the arithmetic of every bill | prices come from the fact table | today's prices, discounts, tax |
# <!-- held by test_bill_equals_sum_of_bills_of_its_subperiods, test_two_r6g_2xlarge_with_150_gb_break_even_at_2_36_billion_ios, test_io_optimized_has_higher_instance_rate_and_no_io_charge, test_io_and_snapshot_costs_match_publicly_reported_bills | test_every_price_and_its_date_appear_in_cited_fact -->
# | an unused index is read, too | the log sometimes has whole pages | a page is never sent [2.32] |
# <!-- held by test_unused_index_adds_page_reads_and_wal_writes_to_inserts | test_first_update_after_checkpoint_writes_full_page_to_wal -->

# %% [markdown]
# ## One more question
#
# One Region, one bill. Now someone asks for a second Region, in case this one is lost: "It's just a copy." But every
# log write that's copied is billed for each secondary Region, even with I/O-Optimized [8.8], and storage and instances
# are extra [9.15]. What do you get for that money? How much do you lose when a Region is lost, and who switches over?
# Find out in lesson 10.
