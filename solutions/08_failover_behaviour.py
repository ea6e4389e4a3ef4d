# ---
# jupyter:
#   jupytext:
#     formats: ipynb,py:percent
#   aurora_lab:
#     lesson: "08"
#     title: Failover behavior
#     minutes: 60
#     objectives:
#       - say who will be promoted, and change who it is
#       - measure the gap that a client sees, and shorten it with the right settings
#       - find out what happened to a transaction that never got an answer, and retry without charging twice
#       - know when Aurora won't act on its own
#       - put a program of your own to the test
#     when_late: Skip 08.4. Nothing else depends on it. (08.3, 08.5 and 08.7 come at the end, for anyone with 25 more minutes.)
#   kernelspec:
#     display_name: Python 3 (ipykernel)
#     language: python
#     name: python3
# ---

# %% [markdown] picture="08_the_gap.png"
# ## What the gap is made of
#
# ![A timeline: the writer dies; Aurora notices; a reader is promoted; old DNS answers expire; the client connects
# and sends again. After the writer's death, two steps are Aurora's, and two the client's](attachment:08_the_gap.png)
#
# Picture a toll bridge. Each car pays at a gate, and each payment is a row in Aurora. When the writer dies, a reader
# takes over, often in under 30 seconds [4.8]. What do the gates see in the meantime? Is a payment lost, or taken twice?
#
# The first cell creates the cluster.

# %%
import os
import random
import time
import uuid

import boto3
import psycopg

from aurora_lab import lab

os.environ.update(PGUSER="keeper", PGPASSWORD="exact-change-8", PGDATABASE="toll")
rds = boto3.client("rds")
toll = lab.cluster("toll")  # the lab's tools for this cluster
add, settle, ask, kill = toll.add, toll.settle, toll.ask, toll.kill
members, writer = toll.instances, toll.writer

toll.create()
add("toll-1", "us-west-2a", size="db.r6g.large")
add("toll-2", "us-west-2b", size="db.r6g.xlarge")
add("toll-3", "us-west-2a", size="db.t4g.medium", tier=0)
lab.map()

# %% [markdown]
# ## 1 · Who is promoted?
#
# | | role | class | tier |
# |---|---|---|---|
# | `toll-1` | writer | `db.r6g.large` | 1, the default [4.11] |
# | `toll-2` | reader | `db.r6g.xlarge`, the largest | 1 |
# | `toll-3` | reader, for reports | `db.t4g.medium`, the smallest | 0 |
#
# **Predict.** `toll-1` fails. Who writes next?
#
# - **a** `toll-2`: the largest
# - **b** `toll-3`: the lowest tier number
# - **c** whichever has received more of the log

# %% predict="08.1"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("08.1", choice)

# %%
kill()  # the writer
settle()  # wait until the cluster and all its instances are available
print("The writer is", writer())

# %% [markdown]
# ### 08.1 Have it your way
#
# That instance is too small for the bridge. It should be promoted only if **no other** can be.
#
# 1. Change its tier, from 0 (first) to 15 (last): `rds.modify_db_instance(DBInstanceIdentifier=..., PromotionTier=...,
#    ApplyImmediately=True)`. Leave the others as they are. Then `settle()`.
# 2. Fail over without naming a target: call `rds.failover_db_cluster(...)` with nothing but
#    `DBClusterIdentifier="toll"`. Then `settle()` again.

# %% exercise="08.1"
### BEGIN SOLUTION
rds.modify_db_instance(
    DBInstanceIdentifier="toll-3",
    PromotionTier=15,
    ApplyImmediately=True,
)
settle()
rds.failover_db_cluster(DBClusterIdentifier="toll")
settle()
### END SOLUTION
print("The writer is", writer())

# %% check="08.1"
lab.check("08.1")

# %% [markdown]
# The lowest tier number goes first. Within a tier, the largest instance wins, and if there's still a tie, it's
# arbitrary [4.9]. Changing a tier doesn't move the writer: it takes effect at the next failover [4.11].
#
# Tiers are a preference, not a promise: after five failed attempts in tier order, Aurora ignores them [4.10]. So an
# instance that must **never** write doesn't belong in the cluster.

# %% [markdown] tags=["instructor"]
# **08.1, 6 minutes.** Most people pick the largest. Ask who has ever looked at the tiers of their own clusters: they're
# usually all 1, and then size decides. A reporting reader that's smaller than the writer belongs in tier 15.

# %% [markdown]
# ## 2 · The gap
#
# The gates use a plain client: one connection to the writer endpoint. After an error, it opens a new one and moves on
# to the next car. `watch` opens a gate, starts an incident half a second later, and keeps going until cars have been
# paying again for a while.

# %%
cluster = rds.describe_db_clusters(DBClusterIdentifier="toll")["DBClusters"][0]
WRITER, READER = cluster["Endpoint"], cluster["ReaderEndpoint"]
ask("""create table if not exists payment (
  gate text, at timestamptz default clock_timestamp(),
  taken_by text default aurora_db_instance_identifier())""")
stories = {}  # what was seen at each gate


def plain():
    return psycopg.connect(host=WRITER, autocommit=True)


def watch(gate, connect, incident):
    ask("delete from payment where gate = %s", gate)
    tries = toll.watch(connect, incident, "insert into payment (gate) values (%s)", gate)
    stories[gate] = tries.story
    return tries


# %% [markdown]
# Two incidents: a **planned** failover, like the one you'd do before maintenance, and a writer that gets **killed**.
#
# **Predict.** In the plot, dots are payments and crosses are errors. Where will you see crosses?
#
# - **a** in neither: Aurora moves the connections
# - **b** only when the writer is killed; the planned one is smooth
# - **c** in both

# %% predict="08.2"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("08.2", choice)

# %% [markdown]
# ### 08.2 Measure both
#
# 1. `planned = watch("planned", plain, ...)`. `watch` takes three things: the gate's name, the function that connects,
#    and the incident, here the failover from 08.1. It calls the incident later, so that has to be a function, too.
#    `lambda: CALL` makes one, and so does `def`.
# 2. Do the same for `killed`, at a gate named `killed`. `kill` is already a function.
# 3. Put the longest time without a payment into `longest`, for each gate: `planned.gap` has it.

# %% exercise="08.2"
planned, killed = [], []
longest = ...  # {"planned": ..., "killed": ...}
### BEGIN SOLUTION


def fail_over():
    rds.failover_db_cluster(DBClusterIdentifier="toll")


planned = watch("planned", plain, fail_over)
killed = watch("killed", plain, kill)
longest = {"planned": planned.gap, "killed": killed.gap}
### END SOLUTION
toll.show(planned=planned, killed=killed)
print("Errors, planned:", planned, "Errors, killed:", killed, longest, sep="\n")

# %% check="08.2"
lab.check("08.2")

# %% [markdown]
# First the open connection breaks. That happens at **every** failover, even a planned one [3.19]. Then new connections
# fail, as long as a stale DNS answer points to the old writer or there's no writer at all. No error ever says "failover".
#
# A writer can also fail silently. This one hangs: it's still there, but it doesn't answer. (The cell takes about 25
# seconds.)

# %%
hung = watch("hung", plain, lambda: lab.fault("instance", writer(), "pause"))
toll.show(planned=planned, killed=killed, hung=hung)

# %% [markdown]
# No crosses for a long time: the client just **waits**. Here, the lab eventually gives up on the writer and closes its
# connections. When a machine vanishes, nobody closes them, so the client has to notice on its own. The AWS guide
# recommends TCP keepalives: `keepalives_idle=1`, `keepalives_interval=1` and `keepalives_count=5` detect a dead peer in
# about 5 seconds [7.10].

# %% [markdown] tags=["instructor"]
# **08.2, 8 minutes.** Timing varies by machine. What carries over: who sees errors, in which order, and that the
# client's own retry decides when the gap ends.

# %% [markdown]
# ## 3 · Settings
#
# A colleague wrote the client for a runtime that **caches DNS answers** itself. (Java does: the AWS guide limits its
# cache to 1 second [3.17].) Python doesn't, so `connect` imitates it: for `remember` seconds, the writer endpoint keeps
# pointing to the same instance as before.

# %%
memory = {}


def connect(hosts, remember, **more):
    """A new connection to the first of these names that works."""
    if remember and time.monotonic() > memory.get("until", 0):
        address = members()[writer()]["Endpoint"]["Address"]
        memory.update(until=time.monotonic() + remember, address=address)
    names = [memory["address"] if remember and host == WRITER else host for host in hosts]
    more["hostaddr"] = ",".join([os.environ["PGHOSTADDR"]] * len(names))  # only in the lab
    return psycopg.connect(host=",".join(names), autocommit=True, **more)


settings = {"hosts": [WRITER], "remember": 8}
before = watch("before", lambda: connect(**settings), kill)
toll.show(before=before)
print(before)

# %% [markdown]
# **Predict.** Aurora finished its part long before cars could pay again. What made the gap so long?
#
# - **a** Aurora's DNS, whose answers are valid for 5 seconds
# - **b** the client's own cache
# - **c** the old writer had to come back first

# %% predict="08.4"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("08.4", choice)

# %% [markdown]
# ### 08.4 Fix the settings
#
# - `remember`: 0.
# - `hosts`: both endpoints, `[WRITER, READER]`. Right after a failover, the second may point to the new writer [3.12].
# - `target_session_attrs`: with `"read-write"`, the client only accepts a session that can write. Without it, the
#   client takes the first host that answers, and if that's a reader, the payment is refused.
# - `connect_timeout`: 2, in seconds. A host that doesn't answer shouldn't hold up the rest of the list.
#
# The cell then kills the writer again, this time at the gate `after`.

# %% exercise="08.4"
memory.clear()
settings = {"hosts": [WRITER], "remember": 8}
### BEGIN SOLUTION
settings = {
    "hosts": [WRITER, READER],
    "remember": 0,
    "target_session_attrs": "read-write",
    "connect_timeout": 2,
}
### END SOLUTION
after = watch("after", lambda: connect(**settings), kill)
toll.show(before=before, after=after)
print("before", before.gap, "after", after.gap)

# %% check="08.4"
lab.check("08.4")

# %% [markdown]
# Aurora's DNS answers are valid for 5 seconds [3.16], and no client should keep them longer [3.17]. The guide's
# settings for Java do the same thing: both endpoints, primary only, 2 seconds to connect [7.11].

# %% [markdown]
# ## 4 · Committed, or not?
#
# A gate sends `COMMIT`. The writer dies, and no answer comes back. That happens to four cars, 601 to 604. The writer is
# killed at one of two moments: **before** the commit is sent, or **after** it has reached the storage nodes, but before
# the answer. (`toll.lose_answer` takes care of the second.)
#
# **Predict.** For all four, `COMMIT` ends in an error. How many are in the table afterward?
#
# - **a** none: an error means that nothing was done
# - **b** all: the database finishes what it started
# - **c** some, and the error doesn't tell you which

# %% predict="08.6"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("08.6", choice)


# %%
def commit(session, car):
    try:
        session.commit()
        print(car, "committed")
    except psycopg.Error as error:
        print(car, "COMMIT failed:", str(error).splitlines()[0])


ask("drop table if exists ticket")
ask("create table ticket (car integer, paid text default 'at the gate')")
fate = random.Random(8).sample([True, True, False, False], 4)  # the same in every region
for car, sent in enumerate(fate, start=601):
    settle()
    session = psycopg.connect(host=WRITER)
    session.execute("insert into ticket (car) values (%s)", [car])
    if sent:
        toll.lose_answer(commit, session, car)
    else:
        kill()
        commit(session, car)
settle()

# %% [markdown]
# ### 08.6 Find out, then finish
#
# Each of the four must be in `ticket` **exactly once**.
#
# 1. Use `ask(...)` to see which cars are there, and write it down: `stored = {601: True, ...}`.
# 2. Add the missing ones, and only those: `pay_later(car)`.
#
# To start over: `ask("delete from ticket where paid = 'later'")`.


# %%
def pay_later(car):
    ask("insert into ticket values (%s, 'later')", car)


# %% exercise="08.6"
stored = ...  # {601: True or False, ...}
### BEGIN SOLUTION
there = [car for (car,) in ask("select car from ticket")]
stored = {car: car in there for car in range(601, 605)}
for car in stored:
    if not stored[car]:
        pay_later(car)
### END SOLUTION
print(stored)
print(ask("select car, paid from ticket order by car"))

# %% check="08.6"
lab.check("08.6")

# %% [markdown]
# In the lab, the new writer first reads the whole log from the storage nodes. Real Aurora queries a read quorum of each
# protection group, and cuts off everything above the VDL, the last point where the log is complete and consistent
# [2.41]. What was confirmed is there [2.40]. What was **not** confirmed may or may not be: only the database can tell.

# %% [markdown] tags=["instructor"]
# **08.6, 9 minutes.** This is the heart of the lesson. Have two learners compare their four cars: same error, different
# rows. Ask: what happens at a gate that retries? And at one that gives up? Each is wrong some of the time.

# %% [markdown]
# ## 5 · Nobody to take over
#
# To save money, the owner keeps just one instance.


# %%
def keep_only(name):
    """Delete all instances but this one. Returns its AZ."""
    settle()
    if writer() != name:
        rds.failover_db_cluster(DBClusterIdentifier="toll", TargetDBInstanceIdentifier=name)
        settle()
    toll.remove(*(set(members()) - {name}))
    time.sleep(lab.dns_ttl())  # until no name points to them
    return members()[name]["AvailabilityZone"]


zone = keep_only("toll-1")
restart = watch("restart", plain, kill)
toll.show(restart=restart)
print("With readers:", longest, "Alone:", restart.gap)

# %% [markdown]
# When a lone server is killed, it's restarted **in place**, often faster than a failover. On AWS, that takes under 60
# seconds in most cases [4.14]. (On AWS, a restart is the first response to any crash. The lab fails over whenever
# there's a reader.) So is a second instance a waste of money?
#
# **Predict.** Now the whole AZ of the only instance fails. What does Aurora do?
#
# - **a** it starts the instance in another AZ
# - **b** nothing, until you do
# - **c** it can't do anything: the data is gone with the AZ

# %% predict="08.8"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("08.8", choice)

# %% [markdown]
# ### 08.8 Be the one who acts
#
# 1. Write `rescue()`. Its first line takes down the AZ of `toll-1`. Then **you** act: `add("toll-4", ...)` in an AZ
#    that's still up.
# 2. Watch it with a plain client at the gate `alone`, as in 08.2. Keep what `watch` returns in `alone`.
# 3. Bring the AZ back: `lab.fault("az", zone, "undo")`.
#
# To start over: bring the AZ back, then `zone = keep_only("toll-1")`.

# %% exercise="08.8"
alone = []


def rescue():
    lab.fault("az", zone)


### BEGIN SOLUTION
def rescue():
    lab.fault("az", zone)
    add("toll-4", "us-west-2c")


alone = watch("alone", plain, rescue)
lab.fault("az", zone, "undo")
### END SOLUTION
toll.show(alone=alone)

# %% check="08.8"
lab.check("08.8")

# %% [markdown]
# Without a reader, Aurora tries to recreate the instance **in the same AZ**, typically in under 10 minutes. If the AZ
# itself is down, you have to act [4.12]. The data was never in danger: it's in three AZs [1.2].
#
# Now you have two instances in two AZs. Take down the writer's AZ again, and do nothing:

# %%
settle()
away = members()[writer()]["AvailabilityZone"]
pair = watch("pair", plain, lambda: lab.fault("az", away))
lab.fault("az", away, "undo")
toll.show(alone=alone, pair=pair)

# %% [markdown]
# Nobody had to get out of bed. That's why the guide recommends at least one reader of the same class in another AZ
# [4.16].
#
# One thing does get lost in a failover, on AWS too: the new writer has its own page cache [7.20], not the old writer's.
# Cluster cache management keeps the cache of one tier-0 reader warm [7.21].

# %% [markdown]
# ## 6 · Now yours
#
# A program can't stop and think the way you did in 08.6. The one in 08.9 stores the day's payments, one by one.
#
# The cell's first line sends the rest through a **drill**: the program runs on its own, with an empty database in
# `toll`. While it's writing, a connection breaks. Then the writer crashes, with a payment on its way. If the program
# survives both, connections break 20 more times, at random.
#
# **Predict.** Read the program, but don't run it. What happens to it?
#
# - **a** it waits a moment, and goes on
# - **b** it ends, and nobody stores the other payments
# - **c** it goes on, but stores one payment twice

# %% predict="08.9"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("08.9", choice)

# %% [markdown]
# ### 08.9 Get it through
#
# 1. Run it as it is. The drill takes 10 to 25 seconds, and says what happened.
# 2. Change `pay` so that it sends **the same payment** again until there's no error. Run the cell again.
# 3. What does the drill say now? Let the table refuse a second row with the same number (`number int primary key`), and
#    add `on conflict do nothing` to the end of the `insert`, so that a refused row isn't an error.

# %% exercise="08.9"
# %%drill toll cut crash
import itertools
import os
import time

import psycopg

URL = os.environ["DATABASE_URL"]
TABLE = "create table if not exists payment (number int, cents int)"


def pay(number):
    with psycopg.connect(URL, autocommit=True) as session:
        session.execute("insert into payment values (%s, 250)", [number])


### BEGIN SOLUTION
TABLE = "create table if not exists payment (number int primary key, cents int)"
INSERT = "insert into payment values (%s, 250) on conflict do nothing"


def pay(number):
    while True:
        try:
            with psycopg.connect(URL, autocommit=True) as session:
                session.execute(INSERT, [number])
            return
        except psycopg.Error:
            time.sleep(0.1)


### END SOLUTION
with psycopg.connect(URL, autocommit=True) as session:
    session.execute(TABLE)
for number in itertools.count(1):
    pay(number)
    time.sleep(0.02)

# %% check="08.9"
lab.check("08.9")

# %% [markdown]
# The number is an **idempotency key**. It has to come from whoever knows that it's the same payment: the gate, not the
# database. Now a lost answer is no big deal: just send the payment again.
#
# **Your own program** can go through the drill, too, whatever language it's in. In a terminal, put its command behind
# `--`:
#
#     aurora-lab drill -- node worker.js
#
# It gets a new cluster, and finds it in `DATABASE_URL`. `aurora-lab drill --help` says more.

# %% [markdown] tags=["instructor"]
# **08.9, 10 minutes.** Whoever adds only a retry gets through the broken connection, and stores a payment twice in the
# crash. Let them see that before they add the key. Ask who has a program at work that could go through the drill today.

# %% [markdown]
# ## What to take away
#
# | you want | what to do | where you saw it |
# |---|---|---|
# | a large enough writer | set tiers; size the first reader like the writer | 08.1 |
# | a short gap for the client | don't cache DNS, limit every wait, ask for a session that can write | 08.4 |
# | each payment exactly once | give it a key, and send it again | 08.6, 08.9 |
# | to sleep through an AZ outage | keep a reader in another AZ | 08.8 |
#
# Clients you can't change can go through **RDS Proxy**: it keeps idle connections open during a failover, and cuts
# those in a transaction [7.16].

# %% [markdown]
# ## If you have time: what happened here?
#
# (If you don't, skip to "Clean up".) Suppose you weren't there. What has this cluster been through today? The API
# returns an event's text, but not its ID. These are the IDs [7.1] [7.2] [7.3]:
#
# | ID | text | source |
# |---|---|---|
# | 0072 | Started same AZ failover to DB instance: `name`. | cluster |
# | 0073 | Started cross AZ failover to DB instance: `name`. | cluster |
# | 0071 | Completed failover to DB instance: `name`. | cluster |
# | 0049 | Multi-AZ instance failover completed. | instance |
# | 0006 | DB instance restarted. | instance |
#
# **Predict.** You want an alert when an Aurora failover is **done**. Which event do you watch for?
#
# - **a** `RDS-EVENT-0049`
# - **b** `RDS-EVENT-0071`
# - **c** `RDS-EVENT-0006`

# %% predict="08.3"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("08.3", choice)


# %%
def log(source, kind):
    """The events of the last 24 hours, oldest first: pairs of a time and a text."""
    about = {"SourceIdentifier": source, "SourceType": kind, "Duration": 24 * 60}
    pages = rds.get_paginator("describe_events").paginate(**about)
    return [(event["Date"], event["Message"]) for page in pages for event in page["Events"]]


for date, message in log("toll", "db-cluster"):
    print(date.strftime("%H:%M:%S"), message)

# %% [markdown]
# ### 08.3 Read the log
#
# Make a list `story` of **all failovers** of this cluster, oldest first. For each, give the ID of the event that
# **started** it and the new writer, like `("0073", "toll-2")`. There are many, so loop over `log("toll",
# "db-cluster")`.

# %% exercise="08.3"
story = []
### BEGIN SOLUTION
for _, message in log("toll", "db-cluster"):
    if message.startswith("Started"):
        number = "0072" if "same AZ" in message else "0073"
        story.append((number, message.split()[-1].rstrip(".")))
### END SOLUTION
print(*story, sep="\n")

# %% check="08.3"
lab.check("08.3")

# %% [markdown]
# The log doesn't say **why**: planned and killed look the same. And `0049` belongs to RDS Multi-AZ, not to Aurora
# [7.2]: an alarm on it would stay silent forever.

# %% [markdown]
# ## If you have time: a driver that knows Aurora
#
# The AWS drivers don't wait for DNS. They ask a surviving instance who the writer
# is, with `aurora_replica_status()` [7.13]. Here's the one for Python, wrapped around psycopg.

# %%
import logging
import socket

from aws_advanced_python_wrapper import AwsWrapperConnection, release_resources
from aws_advanced_python_wrapper.errors import FailoverError, FailoverSuccessError

logging.getLogger("aws_advanced_python_wrapper").setLevel(logging.CRITICAL)
socket.gethostbyname = lambda _host: os.environ["PGHOSTADDR"]  # only in the lab


def driver():
    return AwsWrapperConnection.connect(
        psycopg.Connection.connect,
        host=WRITER,
        port=int(os.environ["PGPORT"]),
        user="keeper",
        password="exact-change-8",
        dbname="toll",
        plugins="failover_v2",
        autocommit=True,
    )


# %% [markdown]
# Each gate tells its session who it is, once: `set toll.gate = 'north'`. The row for each car records that.
#
# **Predict.** The writer dies. What happens to this driver's connection?
#
# - **a** it's broken: open another
# - **b** it keeps working; nothing is different
# - **c** it keeps working, after an error and without `toll.gate`

# %% predict="08.5"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("08.5", choice)

# %%
ask("""create table if not exists passage (
  car integer primary key, gate text default current_setting('toll.gate', true),
  taken_by text default aurora_db_instance_identifier())""")
NORTH = "set toll.gate = 'north'"
PASS = "insert into passage (car) values (%s) on conflict do nothing"


def seen():
    settle()
    query = "select gate, taken_by, count(*), min(car), max(car) from passage group by 1, 2"
    for row in ask(query):
        print("gate {}, taken by {}: {} cars, from {} to {}".format(*row))


# %% [markdown]
# ### 08.5 Find the mistakes
#
# 60 cars go through the north gate, and the writer is killed before car 530. The script catches the driver's error and
# carries on. Run it. Which car is missing, and which ones have no gate? Then fix the `except` block and run it again,
# until all 60 cars are there, all at `north`.

# %% exercise="08.5"
settle()
ask("delete from passage")
session = driver()
session.cursor().execute(NORTH)
for car in range(501, 561):
    if car == 530:
        kill()
    try:
        session.cursor().execute(PASS, [car])
    except FailoverSuccessError as error:
        print("car", car, error)
        ### BEGIN SOLUTION
        again = session.cursor()
        again.execute(NORTH)
        again.execute(PASS, [car])
        ### END SOLUTION
session.close()
seen()

# %% check="08.5"
lab.check("08.5")

# %% [markdown]
# The driver replaced the connection. The session settings are gone, and the statement must be run again [7.15].
# Careful: the writer may have stored it just before it died, and then you'd store it twice. With `PASS`, that can't
# happen: `car` is the primary key, and `on conflict do nothing` skips a car that's already there.
#
# Inside a transaction, the driver is honest about what it can't know:

# %%
settle()
session = driver()
session.autocommit = False
cursor = session.cursor()
cursor.execute("insert into passage (car) values (699)")
kill()
try:
    session.commit()
except FailoverError as error:
    print(type(error).__name__, error)
session.close()
release_resources()
settle()

# %% [markdown]
# | error | meaning | what you do |
# |---|---|---|
# | `FailoverSuccessError` | you have a new connection | set up the session; run the statement again if that's safe |
# | `TransactionResolutionUnknownError` | it happened inside a transaction | find out what was stored, as in 08.6 |
# | `FailoverFailedError` | the driver gave up | open another connection, and alert someone |
#
# (Our source for this uses the Java driver's names, `…SQLException`; there, the second one is
# `TransactionStateUnknownSQLException` [7.15].) AWS claims single-digit seconds, versus tens with a plain driver
# [7.13]. A laptop can't show that.

# %% [markdown]
# ## If you have time: payments without a number
#
# In 08.9, each payment had a number. What if there is none?
#
# Here's a day's list of customers and cents. Two customers cross twice and pay twice, which is correct. `day` works
# through the list with a function `take`, which you'll see below. The answer to payment 6 gets lost, and the writer
# also dies before payment 16. Then come 20 more payments, and in each one, the connection breaks at a random moment.
#
# `sent` sends a statement once.

# %%
DAY_LIST = [(f"customer-{number}", 250) for number in range(1, 29)]
DAY_LIST[10], DAY_LIST[20] = DAY_LIST[9], DAY_LIST[19]
gate = {}


def sent(statement, *values):
    """One try, on the gate's connection or a new one. Returns whether an answer came."""
    try:
        if not gate:
            gate["session"] = psycopg.connect(host=WRITER, autocommit=True)
        gate["session"].execute(statement, values)
    except (psycopg.OperationalError, psycopg.errors.ReadOnlySqlTransaction):
        gate.clear()
        return False
    return True


# %%
def day(table):
    """Take every payment on the list. Returns how many rows there are."""
    ask("drop table if exists ledger, opened, trials")
    ask("create table opened as select clock_timestamp() as at")
    ask(table)
    gate.clear()
    for number, payment in enumerate(DAY_LIST, start=1):
        if number == 16:
            settle()
            kill()
        if number == 6:
            toll.lose_answer(take, *payment)
        else:
            take(*payment)
    settle()
    ((found,),) = ask("select count(*) from ledger")
    count = "select count(*) from ledger where customer = 'trial ' || %s"
    toll.trials(lambda number: take(f"trial {number}", 250), count)
    return found


# %% [markdown]
# **Predict.** The script below sends each payment until it gets an answer. The list has 28 payments, with one lost
# answer and one more failover. How many rows?
#
# - **a** 26
# - **b** 28
# - **c** 29

# %% predict="08.7"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("08.7", choice)

# %% [markdown]
# ### 08.7 Find the mistake, and fix it
#
# Run it as it is. Then fix the table **and** `take`, so that each of the 28 payments is in `ledger` once, no matter how
# often it's sent:
#
# - give each payment its own key, created **once**, before the first try: `uuid.uuid4()`
# - make the table refuse a second row with the same key
# - add `on conflict do nothing` to the end of the `insert`, so that a refused row isn't an error

# %% exercise="08.7"
TABLE = "create table ledger (customer text, cents integer)"


def take(customer, cents):
    while not sent("insert into ledger values (%s, %s)", customer, cents):
        time.sleep(0.05)


### BEGIN SOLUTION
TABLE = "create table ledger (key uuid primary key, customer text, cents integer)"
INSERT = "insert into ledger values (%s, %s, %s) on conflict do nothing"


def take(customer, cents):
    key = uuid.uuid4()
    while not sent(INSERT, key, customer, cents):
        time.sleep(0.05)


### END SOLUTION
print(day(TABLE), "rows for", len(DAY_LIST), "payments")

# %% check="08.7"
lab.check("08.7")

# %% [markdown]
# Customer and price don't say which payment it is. The gate knows, so it makes up a key, once, and keeps it for as long
# as it keeps trying.

# %% [markdown]
# ## Clean up

# %%
toll.delete()
lab.progress()

# %% [markdown]
# ## Optional: the same on AWS
#
# The next cells use a real AWS account and cost money. They do nothing until you turn them on: remove the `#` in the
# first one and name a profile from your `~/.aws` folder. They open a session of their own. (If AWS answers
# `FreeTierRestrictionError`, your account is on the free plan, and can't run them.)
#
# `aurora-lab aws plan 08 --profile my-profile` shows what they create and cost, and checks your permissions and default
# VPC [8.47]. Everything is tagged `made-by=aurora-lab`. The last cell lists what's yours; run it again to delete it.
# Without this notebook, run `aurora-lab aws teardown 08 --profile my-profile --region us-east-1`, with your profile
# and Region.
#
# What the lab couldn't tell you: how long does Aurora's own part of the gap take? And does the tier decide?

# %% tags=["real-aws"]
# lab.use_real_aws("my-profile")

# %% tags=["real-aws"]
# %%real_aws 08 | 3 Aurora db.t4g.medium
import secrets

real, mine = lab.aws.rds, lab.aws.name  # a name that nobody else has in this account
real.create_db_cluster(
    DBClusterIdentifier=mine,
    Engine="aurora-postgresql",
    EngineVersion=lab.aws.engine_version(),
    MasterUsername="keeper",
    MasterUserPassword=secrets.token_urlsafe(20),
    Tags=lab.aws.tags,
)
TIERS = {f"{mine}-1": 1, f"{mine}-2": 1, f"{mine}-3": 0}
for name, tier in TIERS.items():
    real.create_db_instance(
        DBInstanceIdentifier=name,
        DBClusterIdentifier=mine,
        Engine="aurora-postgresql",
        DBInstanceClass="db.t4g.medium",
        PromotionTier=tier,
        PubliclyAccessible=False,
        Tags=lab.aws.tags,
    )
    real.get_waiter("db_instance_available").wait(DBInstanceIdentifier=name)

# %% [markdown]
# Fail over twice without a target. The first failover should go to instance 3, because of its tier [4.9]. Once that one
# is the writer, who's next? (You're outside the account's network, so you only ask the API and the event log, and don't
# connect to the database.)


# %% tags=["real-aws"]
# %%real_aws
def failover_log():
    found = real.describe_events(
        SourceType="db-cluster",
        SourceIdentifier=mine,
        EventCategories=["failover"],
        Duration=120,
    )
    return found["Events"]


for number in (1, 2):
    real.failover_db_cluster(DBClusterIdentifier=mine)
    for _ in range(120):
        completed = [event for event in failover_log() if "Completed" in event["Message"]]
        if len(completed) >= number:
            break
        time.sleep(5)
    real.get_waiter("db_cluster_available").wait(DBClusterIdentifier=mine)
    for name in TIERS:
        real.get_waiter("db_instance_available").wait(DBInstanceIdentifier=name)
for event in failover_log():
    print(event["Date"].strftime("%H:%M:%S"), event["Message"])

# %% [markdown]
# From "Started" to "Completed": was it under 30 seconds [4.8]? Which of the two failovers went to another AZ?

# %% tags=["real-aws"]
# %%real_aws
lab.aws.remove_everything()

# %% [markdown]
# ## What was real
#
# | real here | simulated here | only on AWS |
# |---|---|---|
# | who is promoted | machines and AZs: servers are killed or stopped | usually under 60 s [4.8] |
# <!-- held by test_replica_promotion_prefers_lowest_tier_then_largest_class, test_promotion_order_is_lowest_tier_then_largest_memory | test_aurora_and_multi_az_write_during_az_outage_but_single_az_does_not, test_hung_writer_is_fenced_and_replica_is_promoted -->
# | connections that break, and their errors | the gaps: a second or two | a machine that vanishes [7.10] |
# <!-- held by test_failover_closes_writer_connections_and_keeps_promoted_readers_open | test_reconnecting_client_loses_no_acknowledged_write_when_writer_is_killed -->
# | the AWS driver, and what it raises | DNS: the lab answers; the driver is given an address | single-digit seconds [7.13] |
# <!-- held by test_failover_plugin_reconnects_to_new_writer | test_answer_is_cached_until_ttl_expires, test_only_stale_dns_plugin_reaches_new_writer_during_dns_ttl -->
# | a commit without an answer, and its row | three storage nodes | storage nodes that nobody can stop |
# <!-- held by test_failover_recovers_all_commits_from_three_storage_nodes_alone | test_quorum_commit_survives_az_loss_and_waits_after_third_node_fails -->
# | with one instance, an AZ outage waits for you | a client that remembers DNS | typically under 10 minutes [4.12] |
# <!-- held by test_instance_added_during_writer_az_outage_becomes_writer | test_wrong_answer_fails_with_its_own_mistake -->
# | the text of the events | | a page cache that survives a restart [7.20] |
# <!-- held by test_aurora_event_texts_match_aws_wording, test_multi_az_events_match_aws_wording_and_are_separate_from_aurora_events | -->

# %% [markdown]
# ## One more question
#
# The second instance in part 5 spends most of the year just waiting. What does a month of waiting cost, and what does a
# minute without the bridge cost? Lesson 09 takes the bill apart, line by line.
