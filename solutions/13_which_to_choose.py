# ---
# jupyter:
#   jupytext:
#     formats: ipynb,py:percent
#   aurora_lab:
#     lesson: "13"
#     title: Which to choose
#     minutes: 60
#     objectives:
#       - say when Aurora MySQL is the right choice, and when plain MySQL will do
#       - match a database to a list of requirements, and name the one that decides it
#       - design a cluster from a brief, within a budget, and build it
#       - break it while it's working, and show that it keeps the brief's promises
#     when_late: Skip sections 1 to 3 (13.1 and 13.2). Nothing later depends on them.
#   kernelspec:
#     display_name: Python 3 (ipykernel)
#     language: python
#     name: python3
# ---

# %% [markdown] picture="13_one_job.png"
# ## Now they ask you
#
# ![A brief leads to four steps: design, build, break, bill. An arrow leads from the bill back to the
# design](attachment:13_one_job.png)
#
# Word has gotten around that you know Aurora. At first, people just come with a question: **which database?** To answer
# it, you need to know one more: Aurora MySQL. Then a small company asks you to stay, and you do the whole job.

# %%
import os
import re
import time
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path
from threading import Event, Thread

import boto3
import matplotlib.pyplot as plt
import psycopg

from aurora_lab import lab

os.environ.update(PGUSER="mechanic", PGPASSWORD="two-wheels-13", PGDATABASE="bikes")
rds = boto3.client("rds")

# %% [markdown]
# ## 1 · The other Aurora
#
# Aurora has two engines, `aurora-postgresql` and `aurora-mysql` [1.20]. How do you choose between them? By the language
# that your application already **speaks**. An application written for MySQL needs MySQL.
#
# Almost everything you've learned holds for both: the volume, the endpoints, readers and failover. Both have Serverless
# v2 and Global Database [5.2] [12.10]. To get your hands on Aurora MySQL, take lesson 18.
#
# An application that speaks MySQL doesn't have to be on Aurora, though: Amazon RDS runs plain MySQL, too, on an instance
# with its own disk [4.6]. To choose between them, you need to know this:

# %% [markdown]
# | | RDS for MySQL | Aurora MySQL |
# |---|---|---|
# | standard support for MySQL 8.4 ends in | July 2029 [12.9] | April 2032 [12.8] |
# | standard support for MySQL 8.0 ends in | July 2026: it's over [12.9] | April 2028 [12.8] |
# | the standby answers reads | no [4.1] | yes: it's a reader |
# | a copy in another Region | a read replica [12.15] | Global Database [12.10] |
# | rewinding in place: **Backtrack** | no | up to 72 hours [11.10] |
# | filtering rows inside the storage layer: **parallel query** | no | for queries that take minutes [12.13] |

# %% [markdown]
# **Backtrack** is much faster than a restore [12.17], but it takes back the whole cluster, the good with the bad [12.11].
#
# **Parallel query** sounds better than it is: it doesn't use the cache, so each query can add to the bill for reads
# [12.2]. And old MyISAM tables have to be converted first: Aurora only has InnoDB [12.12].
#
# ## 2 · A colleague's table
#
# These are the candidates:

# %%
CANDIDATES = {
    "rds": "RDS for PostgreSQL, with a standby (Multi-AZ)",
    "rds-mysql": "RDS for MySQL, with a standby (Multi-AZ)",
    "aurora": "Aurora PostgreSQL, in one Region",
    "aurora-mysql": "Aurora MySQL, in one Region",
    "global": "Aurora PostgreSQL as a Global Database, in two Regions",
    "global-mysql": "Aurora MySQL as a Global Database, in two Regions",
    "dsql": "Aurora DSQL, in two Regions",
}

# %% [markdown]
# **Predict.** A clinic's application has foreign keys, and imports 10,000 rows in one transaction. What rules out DSQL?
#
# - **a** the foreign keys
# - **b** the import
# - **c** both

# %% predict="13.1"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("13.1", choice)

# %% [markdown]
# A colleague has been giving people advice for years, using a table. For each requirement, it lists the candidates
# that **can** meet it. These lines are right:

# %%
right = {
    "speaks MySQL": "rds-mysql aurora-mysql global-mysql",
    "PostgreSQL extensions": "rds aurora global",
    "10,000 rows a transaction": "rds rds-mysql aurora aurora-mysql global global-mysql",
    "standby answers reads": "aurora aurora-mysql global global-mysql dsql",
    "writers in 2 Regions": "dsql",
}

# %% [markdown]
# ### 13.1 Fix the table
#
# The other four are all wrong: some used to be right, some never were. Add or remove names, so that they match what's
# true today:
#
# - DSQL has had foreign keys since August 2026 [10.20].
# - Aurora can pause with either engine [5.2], but not as a Global Database [5.18]. An idle DSQL cluster only costs
#   its storage [10.34].
# - Only Aurora MySQL has Backtrack [11.10], and not as a Global Database [9.14].
# - Both engines can be a Global Database [12.10].

# %% exercise="13.1"
can = right | {
    "foreign keys": "rds rds-mysql aurora aurora-mysql global global-mysql",
    "sleeps by itself": "dsql",
    "rewind in place": "aurora aurora-mysql",
    "outlives a Region": "global dsql",
}
### BEGIN SOLUTION
can["foreign keys"] = "rds rds-mysql aurora aurora-mysql global global-mysql dsql"
can["sleeps by itself"] = "aurora aurora-mysql dsql"
can["rewind in place"] = "aurora-mysql"
can["outlives a Region"] = "global global-mysql dsql"
### END SOLUTION

# %% check="13.1"
lab.check("13.1")

# %% [markdown] tags=["instructor"]
# **13.1, 3 minutes.** DSQL's lines change the fastest; `lab.fact("10.20")` lists what it has gained in 2026
# alone. Ask what in their own company's wiki is as old as this table.

# %% [markdown]
# ## 3 · Five customers
#
# Now the table can choose. Of the candidates that meet all of a customer's requirements, it takes the **plainest**: the
# one that comes first in `CANDIDATES`. (That order is ours, not AWS's.)


# %%
def choose(needs):
    """The plainest candidate that can do everything on the list."""
    for name in CANDIDATES:
        if all(name in re.findall(r"[\w-]+", str(can[need])) for need in needs):
            return name
    return "nobody"


CUSTOMERS = {
    "choir": ["foreign keys", "sleeps by itself", "PostgreSQL extensions"],
    "shop": ["10,000 rows a transaction", "speaks MySQL", "foreign keys"],
    "school": ["rewind in place", "foreign keys", "10,000 rows a transaction"],
    "radio": ["PostgreSQL extensions", "outlives a Region", "standby answers reads"],
    "auction": ["outlives a Region", "standby answers reads", "writers in 2 Regions"],
}

# %% [markdown]
# **Predict.** The shop's software only speaks MySQL. What will the shop get?
#
# - **a** RDS for MySQL
# - **b** Aurora MySQL
# - **c** Aurora MySQL as a Global Database

# %% predict="13.2"
choice = "?"
### BEGIN SOLUTION
choice = "a"
### END SOLUTION
lab.predict("13.2", choice)

# %%
for who, wanted in CUSTOMERS.items():
    print(f"{who:9}{choose(wanted)}")

# %% [markdown]
# ### 13.2 Which requirement decides it?
#
# Each customer has three requirements, and only **one** decides: drop it, and the answer changes. Drop either of the
# others, and it stays the same. For each customer, find the one that decides, in your head or with a loop that leaves
# out one at a time.

# %% exercise="13.2"
decides = {}  # {"choir": "one of its requirements", "shop": ...}
### BEGIN SOLUTION
for customer, needs in CUSTOMERS.items():
    for need in needs:
        others = [other for other in needs if other != need]
        if choose(others) != choose(needs):
            decides[customer] = need
### END SOLUTION
print(*decides.items(), sep="\n")

# %% check="13.2"
lab.check("13.2")

# %% [markdown]
# So ask each of them: **do you really need this one?** The radio station pays for a whole second Region because of it.
# The school rewinds its practice database after every class, so Backtrack is right for it.
#
# The shop can't drop its requirement: its software speaks MySQL. If it also wanted a standby that serves reads, it
# would get Aurora MySQL.

# %% [markdown] tags=["instructor"]
# **13.2, 6 minutes.** Let them argue before they write the loop. Ask: which requirement decided your last project, and
# who asked for it?

# %% [markdown]
# ## 4 · The sixth customer stays
#
# **Bikes** rents out 800 bikes. Each one sends a report every 20 seconds, and customers' bills depend on the reports.
# The company has chosen Aurora PostgreSQL. The rest is up to you. Here's the brief:
#
# | | |
# |---|---|
# | load | 105 million reports a month, each a row of 9 KB; 100 million page reads |
# | data | 1,000 GB |
# | memory | 8 GiB during rush hour (7 to 9 and 16 to 19), otherwise 2 GiB |
# | if a machine or an AZ fails | reports are accepted again within a minute, and nobody gets woken up |
# | a confirmed report | is never lost, and counts once |
# | a mistake | can be undone for 7 days |
# | budget | 500 dollars a month |

# %% [markdown]
# **Predict.** You need two instances, all month, in production. Which is the cheapest pair that will do?
#
# - **a** serverless: 4 ACUs during rush hour, 1 otherwise (1 ACU has 2 GiB [5.1])
# - **b** `db.t4g.large`, with 8 GiB, a class for development and test [12.14]
# - **c** `db.r6g.large`, with 16 GiB

# %% predict="13.3"
choice = "?"
### BEGIN SOLUTION
choice = "a"
### END SOLUTION
lab.predict("13.3", choice)

# %% [markdown]
# ### 13.3 Design
#
# A **plan** describes what you want to run, and `aurora-lab bill` prices it. This one already has the data and the
# load, with a guess of one log write per report. Change the rest, so that it does everything in the brief and stays
# within the budget.

# %% exercise="13.3"
plan = """
[cluster]
storage_gb = 1000
page_reads = 100_000_000
log_writes = 105_000_000
backup_retention_days = 1
instances = [ { class = "db.t4g.medium", count = 1 } ]
# Or serverless, with steps of [from this hour, ACUs]:
# serverless = [ { count = 1, repeat_hours = 24, capacity = [[0, 2], [12, 8]] } ]
"""
### BEGIN SOLUTION
plan = """
[cluster]
storage_gb = 1000
page_reads = 100_000_000
log_writes = 105_000_000
backup_retention_days = 7
serverless = [ { count = 2, repeat_hours = 24, capacity = [
  [0, 1], [7, 4], [9, 1], [16, 4], [19, 1]] } ]
"""
### END SOLUTION
Path("bikes.toml").write_text(plan, encoding="utf-8")
# !aurora-lab bill --config bikes.toml

# %% check="13.3"
lab.check("13.3")

# %% [markdown]
# ### 13.4 Build
#
# Build what's in your plan: the cluster `bikes`, with the database `bikes`, the user `mechanic` and the password
# `two-wheels-13`. Create the cluster with `rds.create_db_cluster`. For its instances, there's a shortcut:
# `bikes.add(name, zone, size=...)`, with a zone such as `us-west-2a`. If you get off to a bad start, `bikes.delete()`
# clears everything away.
#
# Read the brief once more first. Two of its lines need something that AWS doesn't do unless you ask.

# %%
bikes = lab.cluster("bikes")

# %% exercise="13.4"
### BEGIN SOLUTION
rds.create_db_cluster(
    DBClusterIdentifier="bikes",
    Engine="aurora-postgresql",
    DatabaseName="bikes",
    MasterUsername="mechanic",
    MasterUserPassword="two-wheels-13",
    BackupRetentionPeriod=7,
    ServerlessV2ScalingConfiguration={"MinCapacity": 1, "MaxCapacity": 4},
)
bikes.add("bikes-a", "us-west-2a", size="db.serverless")
bikes.add("bikes-b", "us-west-2b", size="db.serverless")
### END SOLUTION
bikes.settle()  # waits until everything is available
lab.map()

# %% check="13.4"
lab.check("13.4")

# %% [markdown]
# ## 5 · The bikes hit the road
#
# Each report goes into the table `report`, with 9 KB from the bike's sensors. A programmer at Bikes wrote the function
# for that. The bikes' radio, `drive`, calls it once for each report, and **twice for every tenth one**, because that's
# what radios do. If `report` raises an error, the radio forgets that report and moves on to the next.


# %%
def report(number):
    with psycopg.connect(host=WRITER, autocommit=True) as session:
        session.execute("insert into report values (%s, %s)", [number, number % 8])


errors = {}
COUNT = "select count(*) from report where number = -%s"


def drive(report, number, parked):
    while not parked.wait(0.02) and number % 100_000:
        for _ in range(2 if number % 10 == 3 else 1):
            try:
                report(number)
            except Exception as error:
                errors[number] = str(error).splitlines()[0]
        number += 1


# %% [markdown]
# Run the next three cells. You don't need to read them.

# %%
WRITER = rds.describe_db_clusters(DBClusterIdentifier="bikes")["DBClusters"][0]["Endpoint"]
bikes.ask("""create table if not exists report (
  number integer primary key, bike integer,
  at timestamptz default clock_timestamp(),
  taken_by text default aurora_db_instance_identifier(),
  sensors text storage external default repeat(md5(random()::text), 288))""")
bikes.ask("""create table if not exists past (
  number integer, bike integer, at timestamptz, taken_by text)""")
bikes.ask("""create table if not exists ride (
  first integer generated always as identity (increment 100000),
  at timestamptz default clock_timestamp())""")


@contextmanager
def riding(report):
    """Inside this `with`, the bikes are on the road, with an empty table."""
    bikes.ask("insert into past select number, bike, at, taken_by from report")
    bikes.ask("truncate report")
    ((first,),) = bikes.ask("insert into ride default values returning first")
    parked = Event()
    Thread(target=drive, args=[report, first, parked], daemon=True).start()
    try:
        yield
    finally:
        parked.set()


# %%
def show():
    """Draw a dot for each report that was recorded."""
    rows = bikes.ask("""select extract(epoch from at)::float8, number, taken_by from report
      where number >= (select max(first) from ride) order by 1""")
    _, axes = plt.subplots(figsize=(7.5, 2.6), layout="constrained")
    for name in sorted({by for _, _, by in rows}):
        found = [(at - rows[0][0], n % 100_000) for at, n, by in rows if by == name]
        axes.plot(*zip(*found, strict=True), ".", label=name)
    axes.set(xlabel="seconds", ylabel="report")
    axes.legend()
    plt.show()


def strike(kind, name):
    """Break something that the writer needs, and wait until another instance writes."""
    before = bikes.writer()
    print(kind, name, "fails")
    lab.fault(kind, name)
    for _ in range(100):
        if bikes.writer() != before:
            break
        time.sleep(0.1)
    time.sleep(0.5)


# %%
def storm(report):
    errors.clear()
    bikes.settle()
    with riding(report):
        time.sleep(1)
        zone = bikes.instances()[bikes.writer()]["AvailabilityZone"]
        strike("az", zone)
        lab.fault("az", zone, "undo")
        bikes.settle()
        for _ in range(20):  # `report` may pause for seconds before it tries again
            if bikes.ask("select count(distinct taken_by) > 1 from report") == [(True,)]:
                break
            time.sleep(0.5)
        strike("instance", bikes.writer())
    show()
    print(f"{len(errors)} errors", *list(errors.items())[:3], sep="\n")
    bikes.trials(lambda number: report(-number), COUNT)


# %% [markdown]
# Here comes the storm: while the bikes are out, the writer's AZ fails, then comes back. After that, the new writer
# dies. Then come 20 more reports, and during each one, the connection breaks at a random moment.
#
# **Predict.** Which reports are missing afterward?
#
# - **a** none: Aurora doesn't lose anything
# - **b** those that came while there was no writer
# - **c** the last ones before the outage, which the reader didn't have yet

# %% predict="13.5"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("13.5", choice)

# %% [markdown]
# ### 13.5 Break
#
# Run it as it is, and look at the numbers. Then fix `report`, so that **every** report is there after the storm: it
# must not return until its report is in the table. Don't touch the cluster.


# %% exercise="13.5"
def report(number):
    with psycopg.connect(host=WRITER, autocommit=True) as session:
        session.execute("insert into report values (%s, %s)", [number, number % 8])


### BEGIN SOLUTION
def report(number):
    query = "insert into report values (%s, %s) on conflict do nothing"
    while True:
        try:
            with psycopg.connect(host=WRITER, autocommit=True) as session:
                return session.execute(query, [number, number % 8])
        except psycopg.Error:
            time.sleep(0.1)


### END SOLUTION
storm(report)

# %% check="13.5"
lab.check("13.5")

# %% [markdown]
# The cluster kept its promise all on its own. Every **confirmed** report was safe from the first run on. But an error
# isn't a confirmation, and only the client can send the report again. Sending twice does no harm, because each report
# keeps its number.
#
# That was the job: a design, within the budget, that survives a storm. Two optional exercises follow. If your time is
# up, skip to **Clean up**.

# %% [markdown] tags=["instructor"]
# **13.5, 10 minutes.** If you retry without `on conflict`, you get stuck at report 3, the first one that the radio
# sends twice. Let them find it in the plot. The gap's length varies by machine. Ask what 800 bikes do to a new writer
# if they all retry at once.

# %% [markdown]
# ## 6 · If you have time: four in the morning
#
# Bike 5 was stolen. At four in the morning, when nobody is riding, someone deletes its reports, and types `<` instead
# of `=`. Then the first bikes are out again.

# %%
bikes.ask("""create table if not exists diary (
  at timestamptz default clock_timestamp(), did text, last_report integer,
  checksum bigint)""")


def night():
    with riding(report):
        time.sleep(1.5)
    time.sleep(1.2)
    typed = "delete from report where bike < 5"
    note = """insert into diary (did, last_report, checksum)
      select %s, max(number), sum(hashtext(sensors)) filter (where bike < 5)
      from report returning last_report"""
    ((last,),) = bikes.ask(note, typed)
    bikes.ask(typed)
    for number in range(last + 1, last + 41):
        report(number)


night()
bikes.ask("select bike, count(*) from report group by 1 order by 1")

# %% [markdown]
# Aurora MySQL has Backtrack, which could rewind `bikes` in place with a single call.
#
# **Predict.** What would happen to the reports that have come in since the typo?
#
# - **a** they'd stay: only the `delete` would be undone
# - **b** they'd be gone, too
# - **c** the radio would send them again

# %% predict="13.6"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("13.6", choice)

# %% [markdown]
# ### 13.6 Undo
#
# Bring back every report that the typo deleted, with its original data, and keep all those that came in since. You did
# this in lesson 12: restore next to the original, as `bikes-before`, and copy over what's missing. But there, the
# table had lost every old row. Here, it hasn't.
#
# The diary has the time of the typo: `bikes.ask("select max(at) from diary")`. `lab.cluster("bikes-before")` works like
# `bikes`. (To start over: `lab.cluster("bikes-before").delete()`, then `night()`.)

# %% exercise="13.6"
### BEGIN SOLUTION
((typo,),) = bikes.ask("select max(at) from diary")
rds.restore_db_cluster_to_point_in_time(
    DBClusterIdentifier="bikes-before",
    SourceDBClusterIdentifier="bikes",
    RestoreToTime=typo - timedelta(seconds=1),
)
before = lab.cluster("bikes-before")
before.add()
for row in before.ask("select * from report where bike < 5"):
    bikes.ask("insert into report values (%s, %s, %s, %s, %s)", *row)
### END SOLUTION
show()

# %% check="13.6"
lab.check("13.6")

# %% [markdown]
# Backtrack couldn't have done that: it rewinds **everything**.

# %% [markdown] tags=["instructor"]
# **13.6, 8 minutes.** It's lesson 12 with a table that isn't empty. Copying everything ends with a duplicate key at the
# first report that the typo had spared. Ask who would have emptied the table first.

# %% [markdown]
# ## 7 · If you have time: the bill
#
# The month is over, and the owner asks: did it cost what you said? Your plan contains a guess: one log write per
# report.
#
# **Predict.** How many will the bill show for each 9 KB report?
#
# - **a** one: it's one commit
# - **b** two or three
# - **c** six: one for each copy in storage

# %% predict="13.7"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("13.7", choice)

# %% [markdown]
# CloudWatch knows. Every 5 minutes on the lab's clock, its metric `VolumeWriteIOPs` gets the number of log writes that
# were billed since the last value [8.33]. `measured` waits for one value, sends the bikes out for a few seconds, and
# waits for the next. It returns two numbers: the log writes, and the reports.


# %%
def measured():
    """The log writes and the reports of a few calm seconds."""
    print("Waiting for CloudWatch. This takes about a minute.")
    since = datetime.now(UTC)
    before = bikes.metric("VolumeWriteIOPs", since)
    with riding(report):
        time.sleep(5)
    writes = sum(bikes.metric("VolumeWriteIOPs", since)[len(before) :])
    ((reports,),) = bikes.ask("select count(*) from report")
    return writes, reports


# %% [markdown]
# And `total` says what a plan costs a month, in dollars:

# %%
from aurora_lab.models.billing import bill
from aurora_lab.models.plan import read_plan
from aurora_lab.models.price_book import price_book


def total(text):
    return float(bill(price_book(), read_plan(text).cluster, 0, 730).total)


total(plan)

# %% [markdown]
# ### 13.7 Bill
#
# 1. `each`: the log writes for one report, from `measured()`.
# 2. `month`: what the month really costs, in dollars. Price your plan again, with this number instead of the guess.

# %% exercise="13.7"
each, month = ..., ...
### BEGIN SOLUTION
writes, reports = measured()
each = writes / reports
month = total(plan.replace("105_000_000", f"{105_000_000 * each:.0f}"))
### END SOLUTION
print(each, month)

# %% check="13.7"
lab.check("13.7")

# %% [markdown]
# Most of the bill is for instances, and one of the two just waits. No bill shows what it's for, but you saw it in the
# storm.
#
# ## Clean up
#
# This also works after a kernel restart. (If you want to go on with the lesson instead, `lab.resume()` brings
# back what you had defined.)

# %%
from aurora_lab import lab


for name in ("bikes-before", "bikes"):
    lab.cluster(name).delete()
lab.progress()

# %% [markdown]
# ## What was real
#
# | real here | simulated here | only on AWS |
# |---|---|---|
# | an AZ that fails, and a client that retries | the gap is a second or two | often under 30 s [4.8] |
# <!-- held by test_aurora_and_multi_az_write_during_az_outage_but_single_az_does_not, test_reconnecting_client_loses_no_acknowledged_write_when_writer_is_killed | test_reconnecting_client_loses_no_acknowledged_write_when_writer_is_killed -->
# | a restore while the original stays in use | the backup is in a folder | S3 [11.1] |
# <!-- held by test_point_in_time_restore_recovers_dropped_table | test_retention_prunes_old_base_backup_its_wal_and_stale_files -->
# | the log writes of your reports | 4 KB units, counted over the whole log | counted per write [8.31] |
# <!-- held by test_billed_io_counts_commits_wal_and_cache_misses_and_survives_restart | test_billed_write_ios_are_between_lower_bound_and_exact_count -->
# | | an instance class is just a name and a price | machines of that size |
# <!-- held by | test_instance_class_changes_neither_cpu_affinity_nor_priority -->
# | the arithmetic of plans and bills | prices come from the fact table | your Region's prices, today [8.25] |
# <!-- held by test_bill_equals_sum_of_bills_of_its_subperiods | test_every_price_and_its_date_appear_in_cited_fact -->

# %% [markdown]
# ## One more question
#
# You have a brief, a plan with its price, and a drill that proves it. Which systems at your work have all three? And
# for one that doesn't, which of the three would you write first?
#
# As for the bikes, they'll keep reporting for years. Programs have to stay connected to the database, on bad days too:
# that's lesson 14. Every few years, it needs a new version of PostgreSQL, and the bikes won't wait: lesson 15. One
# night, it's slow, and your phone rings: lesson 16. And once the website reads from a reader, some customers can't see
# what they've just booked: lesson 17.
