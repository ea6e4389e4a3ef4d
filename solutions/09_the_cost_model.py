# ---
# jupyter:
#   jupytext:
#     formats: ipynb,py:percent
#   aurora_lab:
#     lesson: "09"
#     title: The cost model
#     minutes: 70
#     objectives:
#       - measure the page reads and log writes of a request, and scale them up to a month
#       - estimate an application's monthly bill, including its backups
#       - choose between Standard and I/O-Optimized
#     when_late: Skip the optional sections. Nothing else depends on them.
#   kernelspec:
#     display_name: Python 3 (ipykernel)
#     language: python
#     name: python3
# ---

# %% [markdown] picture="09_four_meters.png"
# ## What you pay for
#
# ![A writer and a reader share one volume. Four things are metered: instance hours, I/Os between the instances and the
# volume, storage, and backups](attachment:09_four_meters.png)
#
# A parcel service is moving to Aurora, and you're asked what it will cost. Aurora charges for instances ("compute" on
# the bill), storage, backups and **I/Os**: reads from and writes to the cluster's storage. You'll measure what drives
# the I/Os, estimate a month's bill, and leave with a file for your own application's numbers.
#
# Nothing here costs money. The lab measures what its servers do, and applies Aurora's prices.
#
# The first cell sets the database login, and creates a cluster with a writer and a reader.

# %% [markdown] tags=["instructor"]
# | exercise | 09.1 | 09.2 | 09.3 | 09.4 | 09.5 | 09.6 | 09.7 | 09.8 | 09.9 | 09.10 | 09.11 | 09.12 | 09.13 |
# |---|---|---|---|---|---|---|---|---|---|---|---|---|---|
# | minutes | 6 | 10 | 7 | 7 | 7 | 7 | 10 | 5 | 8 | 7 | 8 | 10 | 13 |

# %%
import os

from aurora_lab import lab
from aurora_lab.course.scenarios.lesson_09 import CostScenario, print_dollars

os.environ.update(PGUSER="clerk", PGPASSWORD="brown-paper-9", PGDATABASE="parcels")
parcels = lab.cluster("parcels")
meter = CostScenario(parcels)  # measures what the cluster is billed for

parcels.create()
parcels.add_instance("parcels-1", size="db.r6g.large")
parcels.add_instance("parcels-2", size="db.r6g.large")

# %% [markdown]
# Each cluster has one of two **storage types**. On **Standard**, you pay for each I/O. On **I/O-Optimized**, I/Os are
# free, but instances and storage cost more.

# %% [markdown]
# These are the on-demand prices in us-east-1, as of 2026-07. Other Regions differ [8.25].
#
# | dollars per | Standard | I/O-Optimized | source |
# |---|---|---|---|
# | hour of `db.r6g.large` (16 GiB) | 0.26 | 0.338 | [8.16] [8.19] |
# | hour of `db.r6g.xlarge` (32 GiB) | 0.519 | 0.675 | [8.16] [8.19] |
# | hour of the newer `db.r8g.large` (16 GiB) | 0.276 | 0.359 | [8.18] [8.19] |
# | serverless ACU-hour | 0.12 | 0.16 | [8.3] |
# | GB-month of storage | 0.10 | 0.225 | [8.1] [8.2] |
# | **million** I/Os | 0.20 | 0 | [8.4] |
# | GB-month of backups | 0.021 | 0.021 | [8.5] |
#
# A GB-month is one GB stored for one month, and a month has 730 hours.

# %%
MONTH = 730  # hours
LARGE, LARGE_OPTIMIZED = 0.26, 0.338  # dollars per hour
XLARGE = 0.519
STORAGE, STORAGE_OPTIMIZED = 0.10, 0.225  # dollars per GB-month
BACKUP = 0.021
IO = 0.20 / 1_000_000  # dollars per I/O

# %% [markdown]
# ## Optional: a short-lived instance
#
# **Predict.** For a quick test, you add an instance, and delete it two minutes later. How many minutes are you billed
# for?
#
# - **a** 2, because billing is per second
# - **b** 10
# - **c** 60

# %% predict="09.1"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("09.1", choice)

# %%
parcels.add_instance("parcels-3", size="db.r6g.xlarge")
parcels.delete_instances("parcels-3")
billed = {size: meter.billed_hours(size) for size in ["db.r6g.large", "db.r6g.xlarge"]}
print(billed)

# %% [markdown]
# ### 09.1 Read the billed time
#
# The bill lists hours by instance class. Set `minutes` to the time billed for `parcels-3`.

# %% exercise="09.1"
minutes = ...
### BEGIN SOLUTION
minutes = 60 * billed["db.r6g.xlarge"]
### END SOLUTION
print("billed:", minutes, "minutes")

# %% check="09.1"
lab.check("09.1")

# %% [markdown] explains="09.1"
# Billing is per second, with a minimum of ten minutes each time you create, start or resize an instance [8.34]. (The
# lab's bill uses the lab's clock, which runs faster than yours.)

# %% [markdown]
# ## 1 · Write I/Os
#
# An Aurora instance never writes data pages to storage. It sends only its **log**, the record of each change. You pay
# for these log writes in units of **4 KB** [8.31].
#
# `meter.execute(...)` runs SQL on the writer, and returns the I/Os that it caused. The next cell also prepares two
# lists of 300 inserts, one for each barcode scan.

# %%
print(meter.execute("create table if not exists scan (way text, parcel integer)"))

SINGLE = [f"insert into scan values ('single', {n})" for n in range(300)]
BATCH = [f"insert into scan values ('batch', {n})" for n in range(300)]

# %% [markdown]
# **Predict.** You insert 300 rows of about 60 bytes each. Which needs more log writes: 300 commits, or one?
#
# - **a** neither, because the data is the same
# - **b** 300 commits need at least ten times as many
# - **c** one commit needs more, because its transaction is longer

# %% predict="09.2"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("09.2", choice)

# %%
single = meter.execute(SINGLE).writes  # each insert commits separately
batch = meter.execute("begin", BATCH, "commit").writes
print("log writes | single:", single, "| batch:", batch)
lab.reveal("09.2")

# %% [markdown]
# ### 09.2 Compare 300 commits with one
#
# The service stores 300 scans every **second**. Set `month` to the monthly cost of their log writes in dollars, with
# separate commits and in batches.

# %% exercise="09.2"
month = {"single": ..., "batch": ...}
### BEGIN SOLUTION
seconds = MONTH * 3600
month = {"single": single * seconds * IO, "batch": batch * seconds * IO}
### END SOLUTION
print_dollars(month, "per month")

# %% check="09.2"
lab.check("09.2")

# %% [markdown] explains="09.2"
# Even a 60-byte commit costs a full 4 KB unit. Rows in one transaction share units. On a busy system, concurrent
# commits can share them, too [8.31].

# %% [markdown] tags=["instructor"]
# **09.2.** Ask about the drawback of batching: after a crash, the whole batch has to be retried.

# %% [markdown]
# ## 2 · Read I/Os
#
# PostgreSQL stores tables in **pages** of 8 KB, and keeps recently used pages in memory, in the **page cache**. Reading
# a cached page is free. Any other page costs one read I/O [8.30].
#
# The lab's cache holds only 2,048 pages, so a small table behaves like a large one. The next cell creates a table of
# 50,000 parcels, with the columns `id`, `address`, `delivered` and `note`.

# %%
meter.create_parcel_table()
parcels.query("select relpages as pages from pg_class where relname = 'parcel'")

# %% [markdown]
# **Predict.** You look up one parcel by its address, three times in a row. How many page reads does that take?
#
# - **a** many at first, and then none
# - **b** many, every time
# - **c** none, because the result is only one row

# %% predict="09.3"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("09.3", choice)

# %%
LOOKUP = "select id from parcel where address = 'Lane 17'"
for _ in range(3):
    print(meter.execute(LOOKUP))
lab.reveal("09.3")

# %% [markdown]
# ### 09.3 Put a price on the lookup

# %% [markdown] tags=["result"]
# Use `parcels.query("...")` to create an index named `parcel_address` that speeds up the query. The rest of the cell
# measures the monthly saving at **10 queries a second**. Guess it first. (The query pays only for pages that aren't cached. So
# its reads can differ from those above, especially after an undo, which empties the lab's cache.)

# %% exercise="09.3"
before = meter.execute(LOOKUP).reads
### BEGIN SOLUTION
parcels.query("create index parcel_address on parcel (address)")
### END SOLUTION
meter.execute(LOOKUP)  # warms the cache
after = meter.execute(LOOKUP).reads
saved = (before - after) * 10 * MONTH * 3600 * IO
print("page reads:", before, "→", after)
print_dollars({"saved per month": saved})

# %% check="09.3"
lab.check("09.3")

# %% [markdown] explains="09.3"
# That was one missing index on a 23 MB table. One real team paid \$5,104 a month for I/O alone (2026-07) [8.50].
#
# To see your billed I/Os on AWS, look at the cluster's metrics `VolumeReadIOPs` and `VolumeWriteIOPs` in CloudWatch,
# AWS's monitoring service. Each value is the total for 5 minutes. The instance metric `ReadIOPS` is **not** what you
# pay for [8.33].

# %% [markdown]
# ## 3 · An unused index
#
# To be safe, a colleague also indexes the column `note`. The next cell does that, and runs a typical day's queries.

# %%
parcels.query("create index if not exists parcel_note on parcel (note)")

WORKDAY = [LOOKUP] * 5 + [f"select note from parcel where id = {n}" for n in range(1, 30)]
meter.execute(WORKDAY)

ADD_PARCELS = """
    insert into parcel
    select n, 'Lane ' || n, false, repeat(md5(n::text), 12)
    from (select max(id) as last from parcel) newest,
         generate_series(last + 1, last + 300) n"""  # adds 300 parcels

# %% [markdown]
# **Predict.** One of the indexes is never used. What does that index cost?
#
# - **a** only storage
# - **b** storage, and log writes for inserts
# - **c** storage, log writes and page reads

# %% predict="09.4"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("09.4", choice)

# %%
parcels.query("""select indexrelname, idx_scan from pg_stat_user_indexes
  where relname = 'parcel'""")

# %% [markdown]
# ### 09.4 Drop the unused index
#
# `idx_scan` shows how often each index has been used.
#
# 1. Measure an insert: `with_index = meter.execute(ADD_PARCELS)`.
# 2. Drop the unused index with `parcels.query("...")`.
# 3. Measure again, and store the result in `without_index`.

# %% exercise="09.4"
with_index = ...
without_index = ...
### BEGIN SOLUTION
with_index = meter.execute(ADD_PARCELS)
parcels.query("drop index parcel_note")
without_index = meter.execute(ADD_PARCELS)
### END SOLUTION

# %% check="09.4"
lab.check("09.4")

# %% [markdown] explains="09.4"
# To add an entry to an index, PostgreSQL first has to read the right index page. The notes are random, so almost every
# row needs a different page, and most of those aren't cached.

# %% [markdown] tags=["lead-in"]
# Six optional sections follow. The lesson continues below them, with part 4.

# %% [markdown]
# ## Optional: when storage shrinks
#
# **Predict.** Nine out of ten parcels have been delivered, so you delete their rows. When does the storage bill go
# down?
#
# - **a** soon after the `DELETE`
# - **b** never, because Aurora's storage only grows
# - **c** only when the table is dropped, truncated or rewritten

# %% predict="09.5"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("09.5", choice)

# %%
meter.record_new_parcels()  # for the check
SIZE = "select pg_size_pretty(pg_total_relation_size('parcel')) as size"
print(parcels.query(SIZE))

parcels.query("delete from parcel where delivered")
meter.vacuum_parcels()  # runs VACUUM, PostgreSQL's cleanup of deleted rows
print(parcels.query(SIZE))

# %% [markdown]
# ### 09.5 Keep only the undelivered parcels

# %% [markdown] tags=["result"]
# The rows are gone, but you still pay for their pages. Make the table `parcel` small, without losing undelivered
# parcels. One way takes three statements:
#
# 1. Copy the remaining rows: `create table kept as select ...`.
# 2. Drop the old table.
# 3. Rename the copy: `alter table kept rename to parcel`.

# %% exercise="09.5"
### BEGIN SOLUTION
parcels.query("create table kept as select * from parcel where not delivered")
parcels.query("drop table parcel")
parcels.query("alter table kept rename to parcel")
### END SOLUTION
parcels.query(SIZE)

# %% check="09.5"
lab.check("09.5")

# %% [markdown] explains="09.5"
# On AWS, the volume shrinks gradually after a `DROP` or `TRUNCATE`, by about 10 TB a day. It doesn't shrink after a
# `DELETE` [8.35].
#
# Your copy has no indexes, and it would miss any rows written while you copy. In production, rewrite the table with the
# `pg_repack` extension instead [8.35].

# %% [markdown]
# ## Optional: the lab's own bill
#
# The next cell shows your cluster's usage so far. Instances are in hours, `volume` is in GB-months, and I/Os are
# counted individually.

# %%
used = meter.usage()
for name in used:
    print(f"{name:15} {used[name]:g}")

# %% [markdown]
# **Predict.** What's the largest part of this bill?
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
# ### 09.6 Calculate the bill
#
# Calculate each part in dollars, from `used` and the prices `LARGE`, `XLARGE`, `STORAGE` and `IO`. "Compute" means the
# instances of both classes.

# %% exercise="09.6"
costs = {"compute": ..., "storage": ..., "I/O": ...}
### BEGIN SOLUTION
costs = {
    "compute": used["db.r6g.large"] * LARGE + used["db.r6g.xlarge"] * XLARGE,
    "storage": used["volume"] * STORAGE,
    "I/O": (used["page reads"] + used["log writes"]) * IO,
}
### END SOLUTION
print_dollars(costs)

# %% check="09.6"
lab.check("09.6")

# %% [markdown] tags=["lead-in"]
# Compare that with the lab's bill. It may be slightly higher, because the instances have kept running.

# %%
lab.bill("parcels")

# %% [markdown]
# ## Optional: the break-even point
#
# With I/O-Optimized, I/Os are free. But instances cost 1.3 times as much [8.19], and storage 2.25 times as much [8.1]
# [8.2]. At the **break-even point**, both storage types cost the same:
#
# > I/O cost on Standard = extra cost of instances + extra cost of storage
#
# AWS's rule of thumb is to switch when I/O makes up 25% of your bill [8.37].
#
# **Predict.** You have one small instance and 10 TB of data. At the break-even point, how much of the Standard bill is
# I/O?
#
# - **a** 25%
# - **b** less than 25%
# - **c** about half

# %% predict="09.7"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("09.7", choice)

# %% [markdown]
# ### 09.7 Calculate the break-even point
#
# The next cell describes three clusters, with prices from 2026-07 [8.16] [8.19]. The third is serverless, as in lesson
# 06 [8.3].
#
# Both functions in the answer cell use the rule of thumb. Replace it with the exact calculation:
#
# 1. `break_even`: the number of I/Os per month at which both storage types cost the same.
# 2. `share`: the cost of those I/Os, as a fraction of the **whole** Standard bill (instances + storage + I/O).

# %%
from aurora_lab.course.scenarios.lesson_09 import plot_break_even

CLUSTERS = {  # dollars per hour on Standard, dollars per hour on I/O-Optimized, GB
    "two r6g.2xlarge, 150 GB": (2 * 1.038, 2 * 1.349, 150),
    "one r6g.large, 10,000 GB": (0.26, 0.338, 10_000),
    "8 ACUs, nothing stored": (8 * 0.12, 8 * 0.16, 0),
}


# %% exercise="09.7"
def break_even(hourly, hourly_optimized, gb):
    return 0.25 * (hourly * MONTH + gb * STORAGE) / IO


def share(hourly, hourly_optimized, gb):
    return 0.25


### BEGIN SOLUTION
def break_even(hourly, hourly_optimized, gb):
    extra = (hourly_optimized - hourly) * MONTH + gb * (STORAGE_OPTIMIZED - STORAGE)
    return extra / IO


def share(hourly, hourly_optimized, gb):
    io_cost = break_even(hourly, hourly_optimized, gb) * IO
    return io_cost / (hourly * MONTH + gb * STORAGE + io_cost)


### END SOLUTION
break_even_points, shares = [], []
for name, (hourly, hourly_optimized, gb) in CLUSTERS.items():
    break_even_points.append(break_even(hourly, hourly_optimized, gb))
    shares.append(share(hourly, hourly_optimized, gb))
    print(name, "| I/Os:", break_even_points[-1], "| share:", shares[-1])

# %% check="09.7"
lab.check("09.7")

# %% [markdown] tags=["lead-in"]
# Here are both bills for the cluster with 10 TB. They should cross at your result.

# %%
hourly, hourly_optimized, gb = CLUSTERS["one r6g.large, 10,000 GB"]
plot_break_even(hourly, hourly_optimized, gb, break_even_points[1])

# %% [markdown] explains="09.7"
# With little data, provisioned instances break even at about 23%. That figure rises with storage, up to 56% [8.37].

# %% [markdown]
# ## Optional: a faulty calculator
#
# A cost calculator says that one `db.r6g.large` on Standard, with nothing stored, costs \$246.74 a month (2026-09). It
# has two bugs, both of which were found in real tools [8.61].

# %%
DESIGNS = [  # dollars per instance-hour on Standard, instances, GB, I/Os, I/O-Optimized?
    (0.26, 1, 0, 0, False),
    (0.26, 2, 100, 500_000_000, False),
    (0.26, 2, 100, 500_000_000, True),
    (0.519, 1, 2_000, 9_000_000_000, True),
]

# %% [markdown]
# ### 09.8 Find the bugs
#
# Fix the function, using the table of prices at the top. On I/O-Optimized, an instance costs 1.30 times as much.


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
totals = [monthly(*design) for design in DESIGNS]
print_dollars({f"design {n}": total for n, total in enumerate(totals, 1)})

# %% check="09.8"
lab.check("09.8")

# %% [markdown]
# ## Optional: four unexpected charges
#
# - **Team A** keeps daily 500 GB snapshots for three years, 1,095 in all. Little changes from day to day.
# - **Team B** still runs PostgreSQL 13, on a writer and a reader with 8 vCPUs each. For versions that old, AWS charges
#   for **Extended Support**.
# - **Team C** has a serverless writer that averages 6 ACUs, and two idle serverless readers in the default promotion
#   tier. The minimum is 0.5 ACUs.
# - **Team D** runs its application and its writer in different Availability Zones (AZs). They transfer 5,000 GB a month
#   in each direction.

# %% [markdown]
# **Predict.** How many ACUs does each of team C's readers use?
#
# - **a** 0.5, the minimum
# - **b** about 6, like the writer
# - **c** 0, because it's paused

# %% predict="09.9"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("09.9", choice)

# %% [markdown]
# ### 09.9 Calculate the savings

# %% [markdown] tags=["result"]
# How many dollars could each team save per month? A deletes its snapshots, and B upgrades. C moves its readers to tier
# 15, where they stay at 0.5 ACUs. D moves to one AZ.
#
# | us-east-1, 2021 to 2026-07 | dollars | per | source |
# |---|---|---|---|
# | old snapshots, each billed **in full** [8.36] | 0.021 | GB-month | [8.5] |
# | Extended Support for version 13, until it doubles in 2028-03 [8.45] | 0.10 | vCPU-hour | [8.12] |
# | serverless; readers in the default tier scale with the writer [5.9] | 0.12 | ACU-hour | [8.3] |
# | traffic between AZs, in each direction | 0.01 | GB | [8.24] |

# %% exercise="09.9"
savings = {"A": ..., "B": ..., "C": ..., "D": ...}
### BEGIN SOLUTION
savings = {
    "A": 1095 * 500 * 0.021,
    "B": 2 * 8 * 0.10 * MONTH,
    "C": 2 * (6 - 0.5) * 0.12 * MONTH,
    "D": (5000 + 5000) * 0.01,
}
### END SOLUTION
print_dollars(savings)

# %% check="09.9"
lab.check("09.9")

# %% [markdown] explains="09.9"
# Team A's case is real [8.55]. The other numbers are invented, but the problems are common [8.56] [8.57] [8.58]. Team B
# never asked for Extended Support: the CLI and API turn it on by default, unlike the console [1.31]. If you opt out,
# AWS upgrades the cluster for you instead [8.45].
#
# In production, C and D would both keep one reader for failovers: of the writer's size, and in another AZ [4.16].

# %% [markdown]
# ## Optional: provisioned or serverless?
#
# The lab can price a cluster before you build it. You describe it in a **plan**, in the TOML configuration format.
#
# The parcel service needs a writer and a reader. Each needs 16 GiB from 8:00 to 18:00, and 2 GiB at night. That's a
# `db.r6g.large`, or a serverless instance that scales between 1 and 8 ACUs [5.24].

# %%
from aurora_lab.course.scenarios.lesson_09 import price_plan

WORKLOAD = """
[cluster]
storage_gb = 300
page_reads = 1_500_000_000
log_writes = 500_000_000
backup_retention_days = 7
backup_gb = 300
snapshots = [ { gb = 300, count = 12 } ]
"""
PROVISIONED = 'instances = [ { class = "db.r6g.large", count = 2 } ]\n'
SERVERLESS = """serverless = [
  { count = 2, capacity = [[0, 1], [8, 8], [18, 1]], repeat_hours = 24 } ]
"""
STANDARD = 'storage_type = "aurora"\n'
IO_OPTIMIZED = 'storage_type = "aurora-iopt1"\n'

total = price_plan(WORKLOAD + SERVERLESS + STANDARD)

# %% [markdown]
# ### 09.10 Find the cheapest plan
#
# 1. `plan`: the cheapest of the four combinations, joined with `+` as above, starting with `WORKLOAD`.
# 2. `storage_saving`: how many dollars it saves per month, compared with the other storage type.
# 3. `instance_saving`: how much it saves compared with the other capacity type (provisioned or serverless).

# %% exercise="09.10"
plan = ...
storage_saving = ...
instance_saving = ...
### BEGIN SOLUTION
plan = WORKLOAD + PROVISIONED + IO_OPTIMIZED
total = price_plan(plan)
storage_saving = price_plan(WORKLOAD + PROVISIONED + STANDARD) - total
instance_saving = price_plan(WORKLOAD + SERVERLESS + IO_OPTIMIZED) - total
### END SOLUTION
print_dollars({"storage type": storage_saving, "capacity type": instance_saving}, "saved")

# %% check="09.10"
lab.check("09.10")

# %% [markdown] explains="09.10"
# Serverless is cheaper only if it averages less than about 27% of the size of a `db.r6g` that runs all day [5.24]. This
# workload averages 49%.
#
# Discounts can change that. Reserved instances don't cover serverless [8.42]. Database Savings Plans do, but they don't
# cover r6g instances [8.43].

# %% [markdown]
# ## 4 · From one request to a month
#
# The service's busiest feature is its tracking page. Each request reads a parcel's ten events, and records the visit.
# The table `event` has 6,000 parcels, numbered from 1, and it's larger than the cache.

# %%
meter.create_tracking_tables()


def track(parcel):
    return f"""select * from event where parcel = {parcel};
               insert into visit values ({parcel})"""


# %% [markdown]
# **Predict.** A colleague requests parcel 17 five hundred times, and takes the average of the page reads. How does that
# compare with requests from real customers?
#
# - **a** about the same
# - **b** far too low
# - **c** far too high

# %% predict="09.11"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("09.11", choice)

# %%
same_parcel = meter.execute([track(17) for _ in range(500)])
many_parcels = meter.execute([track(n) for n in range(1001, 1501)])
print(same_parcel, many_parcels, sep="\n")
lab.reveal("09.11")

# %% [markdown]
# ### 09.11 Scale a request up to a month
#
# The page gets **300 requests a second for 8 hours** a day, and **30 a second** for the other 16.
#
# 1. `reads` and `writes`: the page reads and log writes of **one** customer's request, on average.
# 2. `ios`: the number of I/Os in a month, reads and writes together.

# %% exercise="09.11"
reads = ...
writes = ...
ios = ...
### BEGIN SOLUTION
reads = many_parcels.reads / 500
writes = many_parcels.writes / 500
per_second = (8 * 300 + 16 * 30) / 24
ios = (reads + writes) * per_second * MONTH * 3600
### END SOLUTION
print("per request | page reads:", reads, "| log writes:", writes)

# %% check="09.11"
lab.check("09.11")

# %% [markdown] explains="09.11"
# The reads depend on what's cached, so measure with production's data and memory. If you can't yet, estimate one request:
#
# - **Page reads:** the pages that it needs, times the share that isn't cached. If the data in regular use fits in the
#   cache, that's close to 0.
# - **Log writes:** for each commit, its log divided by 4 KB, rounded up. A request that only reads has none.

# %% [markdown]
# ## 5 · A month's bill
#
# | the tracking page in production | |
# |---|---|
# | instances | a writer and a reader, both `db.r6g.large` |
# | data | 800 GB, of which 40 GB change each day |
# | I/Os | your `ios` |
# | automated backups | kept for 30 days |
# | manual snapshots | one a day, each kept for 90 days |

# %% [markdown]
# **Predict.** What's the largest line on the Standard bill?
#
# - **a** compute
# - **b** I/O
# - **c** backups

# %% predict="09.12"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("09.12", choice)

# %% [markdown] tags=["result"]
# Backups are billed in two ways [8.36]:
#
# - **Automated backups** hold one copy of the data, which is free, and all changes of the **retention period**. So you
#   pay for about the daily changes times the days. A period of one day is free.
# - A **manual snapshot** is free while it's younger than the retention period. After that, you pay for its full size.

# %% [markdown]
# ### 09.12 Calculate the month's bill
#
# Fill in the dollars per month of each line, for both storage types. The prices are `LARGE`, `LARGE_OPTIMIZED`,
# `STORAGE`, `STORAGE_OPTIMIZED`, `IO` and `BACKUP`. All instances share one volume, so the data counts once.

# %% exercise="09.12"
standard = {"compute": ..., "storage": ..., "I/O": ..., "backup": ...}
optimized = {"compute": ..., "storage": ..., "I/O": ..., "backup": ...}
### BEGIN SOLUTION
backup = (30 * 40 + (90 - 30) * 800) * BACKUP
standard = {
    "compute": 2 * LARGE * MONTH,
    "storage": 800 * STORAGE,
    "I/O": ios * IO,
    "backup": backup,
}
optimized = {
    "compute": 2 * LARGE_OPTIMIZED * MONTH,
    "storage": 800 * STORAGE_OPTIMIZED,
    "I/O": 0,
    "backup": backup,
}
### END SOLUTION
print_dollars(standard, "Standard")
print_dollars(optimized, "I/O-Optimized")

# %% check="09.12"
lab.check("09.12")

# %% [markdown]
# ## 6 · Let the lab calculate
#
# A **plan** describes a cluster in TOML, a configuration format. The next cell prints the tracking page's, with 5 page
# reads per request. `compare_storage_types` prices it on both storage types, so the totals should be close to yours.

# %%
from aurora_lab.course.scenarios.lesson_09 import PLAN, compare_storage_types, save_plan

print(PLAN)
compare_storage_types(PLAN)

# %% [markdown] tags=["result"]
# I/O-Optimized is cheaper here: it removes the orange I/O, and adds less than that to compute and storage. But the
# purple backups matter more. Keeping only two monthly snapshots would save almost \$1,000 a month (2026-07) [8.5].

# %% [markdown]
# The service also plans a **returns portal**, on its own cluster:
#
# | the returns portal | |
# |---|---|
# | instances | a serverless writer, and a reader that scales with it (the default) [5.9] |
# | capacity of each | 6 ACUs for 8 hours a day, and otherwise 1 |
# | data | 200 GB, of which 10 GB change each day |
# | searches | 200 a second, only in those 8 hours. Each needs 40 pages, and 95% are cached |
# | returns | 20 a second, all day. Each commits 10 KB of log, and needs only cached pages |
# | backups | 14 days, and 12 older snapshots |

# %% [markdown]
# **Predict.** Which storage type is cheaper for the portal?
#
# - **a** Standard
# - **b** I/O-Optimized
# - **c** neither: they're within 1% of each other

# %% predict="09.13"
choice = "?"
### BEGIN SOLUTION
choice = "a"
### END SOLUTION
lab.predict("09.13", choice)

# %% [markdown]
# ### 09.13 Price another application
#
# The answer cell has the tracking page's plan. Change it to describe the portal, with a line `serverless` instead of
# `instances`. TOML can't calculate, so write each result as a number, with two decimals if it needs them.

# %% exercise="09.13"
portal = """
[cluster]
instances = [ { class = "db.r6g.large", count = 2 } ]
storage_gb = 800
requests = [
  { per_second = 300, hours_per_day = 8, page_reads = 5, log_writes = 1 },
  { per_second = 30, hours_per_day = 16, page_reads = 5, log_writes = 1 },
]
backup_retention_days = 30
changed_gb_per_day = 40
snapshots = [ { gb = 800, count = 60 } ]
"""
### BEGIN SOLUTION
portal = """
[cluster]
serverless = [ { count = 2, acu = 2.67 } ]
storage_gb = 200
requests = [
  { per_second = 200, hours_per_day = 8, page_reads = 2, log_writes = 0 },
  { per_second = 20, hours_per_day = 24, page_reads = 0, log_writes = 3 },
]
backup_retention_days = 14
changed_gb_per_day = 10
snapshots = [ { gb = 200, count = 12 } ]
"""
### END SOLUTION
compare_storage_types(portal)

# %% check="09.13"
lab.check("09.13")

# %% [markdown] explains="09.13"
# So price both storage types for each cluster. In one report, 124 of 179 clusters used I/O-Optimized, and only 9 of
# them needed it [8.53]. You can switch to I/O-Optimized once every 30 days, and back at any time [8.39].

# %% [markdown]
# ## 7 · Your own application
#
# The next cell saves the tracking page's plan next to this notebook. It never overwrites an existing file.

# %%
save_plan(PLAN, "my-application.toml")

# %% [markdown]
# Put your own numbers into the file. Then price it in a terminal, in the same folder. You don't need a running cluster.
#
# ```sh
# aurora-lab bill --config my-application.toml
# ```
#
# Read the notes below the bill: they say what your plan leaves out. For an application that runs only on weekdays, add
# `days_per_week = 5` to the rows of `requests` and `serverless`. This instance has 2 ACUs in office hours, and pauses:
#
# ```toml
# serverless = [ { acu = 2, hours_per_day = 9, days_per_week = 5, min_acu = 0 } ]
# ```

# %% [markdown]
# `aurora-lab bill --example` shows all settings, such as the Region and promotion tiers. Plans don't include tax or
# discounts, such as reserved instances [8.42].

# %% [markdown]
# ## Clean up
#
# `parcels.delete()` skips the final snapshot. Don't do that in production.

# %%
parcels.delete()
lab.progress()

# %% [markdown]
# ## Summary
#
# - You pay for instances, storage, I/Os and backups.
# - A small commit can cost a whole 4 KB log write, so batch your inserts [8.31].
# - Each uncached page costs a read. Both missing and unused indexes cause reads [8.30].
# - A month's I/Os are those of one request, times the **average** rate, times 2,628,000 seconds.
# - Each snapshot that's older than the retention period is billed in full [8.36].
# - I/O-Optimized pays off when I/O costs more than its surcharge on instances and storage [8.37].

# %% [markdown]
# ## Commands to use at work
#
# Use the name of your own cluster instead of `parcels`.
#
# Billed I/Os and storage per day, for the past month:
#
# ```sh
# now=$(date +%s)
# for metric in VolumeReadIOPs VolumeWriteIOPs; do
#   aws cloudwatch get-metric-statistics --namespace AWS/RDS --metric-name "$metric" \
#     --dimensions Name=DBClusterIdentifier,Value=parcels --statistics Sum \
#     --start-time $((now - 30 * 86400)) --end-time "$now" --period 86400
# done
# aws cloudwatch get-metric-statistics --namespace AWS/RDS --metric-name VolumeBytesUsed \
#   --dimensions Name=DBClusterIdentifier,Value=parcels --statistics Maximum \
#   --start-time $((now - 30 * 86400)) --end-time "$now" --period 86400
# ```
#
# Manual snapshots, which are kept until you delete them:
#
# ```sh
# aws rds describe-db-cluster-snapshots --db-cluster-identifier parcels --snapshot-type manual
# ```
#
# Switch to I/O-Optimized, if you are above the break-even point. You can do this once in 30 days. Instances with local
# NVMe disks, such as `db.r6gd`, restart.
#
# ```sh
# aws rds modify-db-cluster --db-cluster-identifier parcels \
#   --storage-type aurora-iopt1 --apply-immediately &&
# until [ "$(aws rds describe-db-clusters --db-cluster-identifier parcels \
#   --query 'DBClusters[0].StorageType' --output text)" = aurora-iopt1 ]; do sleep 10; done &&
# aws rds wait db-cluster-available --db-cluster-identifier parcels
# ```
#
# ```sql
# -- The page reads per call, for the statements with the most reads
# create extension if not exists pg_stat_statements;
# select query, calls, shared_blks_read::float / calls as reads_per_call
#   from pg_stat_statements where calls > 0 order by shared_blks_read desc limit 10;
# -- The tables with the most page reads
# select relname, heap_blks_read, idx_blks_read from pg_statio_user_tables order by 2 desc limit 10;
# -- Unused indexes. Each instance has its own counts, so check the readers, too.
# -- Keep primary keys and unique indexes: they prevent duplicates, even with no scans.
# select relname, indexrelname from pg_stat_user_indexes where idx_scan = 0;
# ```

# %% [markdown]
# ## Real versus simulated
#
# | real here | simulated here | only on AWS |
# |---|---|---|
# | cache misses, and log writes in 4 KB units | counted from PostgreSQL's statistics (the meter subtracts an estimate for full-page images, since Aurora writes no pages [2.32]) | counted for the volume [8.33] |
# <!-- held by test_billed_io_counts_commits_wal_and_cache_misses_and_survives_restart | test_billed_io_counts_commits_wal_and_cache_misses_and_survives_restart, test_unused_index_adds_page_reads_and_wal_writes_to_inserts -->
# | a table that doesn't fit in the cache | a 16 MB cache for every class | a cache of several gigabytes |
# <!-- held by test_billed_io_counts_commits_wal_and_cache_misses_and_survives_restart | test_shared_buffers_is_16_mb_for_every_instance_class -->
# | each instance's lifetime | hours on the lab's clock | real hours |
# <!-- held by test_instance_hours_stop_accruing_after_deletion_or_class_change | test_instances_are_billed_in_lab_hours_with_ten_minute_minimum, test_lab_time_does_not_advance_while_region_is_stopped -->
# | `DROP` frees space, and `DELETE` doesn't | space is freed immediately | about 10 TB a day [8.35] |
# <!-- held by test_volume_shrinks_after_drop_but_not_after_delete | test_volume_shrinks_after_drop_but_not_after_delete -->
# | the calculation of each bill | prices from the course's cited sources | current prices, discounts and tax |
# <!-- held by test_bill_equals_sum_of_bills_of_its_subperiods, test_two_r6g_2xlarge_with_150_gb_break_even_at_2_36_billion_ios, test_io_optimized_has_higher_instance_rate_and_no_io_charge, test_io_and_snapshot_costs_match_publicly_reported_bills | test_every_price_and_its_date_appear_in_cited_fact -->
# | an unused index causes reads | the log sometimes contains whole pages | pages are never sent [2.32] |
# <!-- held by test_unused_index_adds_page_reads_and_wal_writes_to_inserts | test_first_update_after_checkpoint_writes_full_page_to_wal -->

# %% [markdown]
# ## One more question
#
# Someone asks for a copy of the cluster in a second Region. You would pay for its storage, instances and writes [9.15].
# What do you get for that? How much data do you lose if a Region fails? That's lesson 10.
