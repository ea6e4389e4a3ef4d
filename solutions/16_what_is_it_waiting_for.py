# ---
# jupyter:
#   jupytext:
#     formats: ipynb,py:percent
#   aurora_lab:
#     lesson: "16"
#     title: What is it waiting for?
#     minutes: 60
#     objectives:
#       - read a database's load, and tell from it what sessions wait for
#       - find the one session or statement that all the others wait for
#       - fix it while everybody keeps working, and without hurting anybody else
#     when_late: Skip 16.4. Nothing else depends on it. (16.6 comes at the end, for anyone with 10 more minutes.)
#   kernelspec:
#     display_name: Python 3 (ipykernel)
#     language: python
#     name: python3
# ---

# %% [markdown] picture="16_three_questions.png"
# ## You're on call
#
# ![A session that has something to do is on the CPU, waits for storage, or waits for another session. That's load.
# An idle session is no load, even if it holds a lock](attachment:16_three_questions.png)
#
# A pizzeria runs on Aurora, and tonight the phone will ring five times. Each time, the database is slow or stuck, and
# the caller has an idea what to do. It's never a good one. You find out what the sessions are waiting for, and fix
# that, while the pizzeria stays open.
#
# The first cell creates the cluster, and opens the doors.

# %%
import os
import time

import boto3
import psycopg

from aurora_lab import lab

os.environ.update(PGUSER="chef", PGPASSWORD="extra-cheese-16", PGDATABASE="pizza")
rds = boto3.client("rds")
pizza = lab.cluster("pizza")  # the lab's tools for this cluster

pizza.create()
pizza.add("pizza-1")
pizza.open_pizzeria()  # the programs keep running in the background
time.sleep(15)
lab.load("pizza-1", minutes=0.25)

# %% [markdown]
# That's a quiet evening. **Performance Insights** looks once a second at which sessions are active: those that have
# sent something and don't have an answer yet [7.47]. The plot shows how many there were, and what they were waiting
# for. `CPU` means that they were working. The list below it names the statements.
#
# Six tills are selling, and the accountant is adding up the orders. Still, few sessions are ever busy at the same moment.
# A healthy session is mostly idle.

# %% [markdown]
# ## 1 · Everything is slow
#
# Three programs look up old orders: `loyalty` by customer, `delivery` by phone number, `vouchers` by voucher. Since this
# morning, one of them has been very popular, and somebody forgot the index it needs.
#
# **Predict.** What will most of the load be?
#
# - **a** waiting for storage: it has to read the whole table
# - **b** waiting for locks: the tills write to the same table
# - **c** CPU

# %% predict="16.1"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("16.1", choice)

# %%
pizza.incident(1, seed=16)  # takes about 10 seconds
lab.load("pizza-1", minutes=0.12)

# %% [markdown]
# ### 16.1 Name it, fix it, harm nobody
#
# For each incident, the check asks three questions:
#
# 1. **Did you find the cause?** Put the wait and the program into `cause_1`, as in `"XactSync", "loyalty"`.
# 2. **Does the fix hold?** The lookups need an index on `orders`. `pizza.ask("...")` runs SQL as the owner of the
#    tables.
# 3. **Was anybody harmed?** The tills are selling, and each sale is an `insert` into `orders`. They must be able to do
#    that at any moment, **even while you build the index**.

# %% exercise="16.1"
cause_1 = "?", "?"  # the wait, and the program behind it
### BEGIN SOLUTION
cause_1 = "CPU", "vouchers"
pizza.ask("create index concurrently on orders (voucher)")
### END SOLUTION

# %% check="16.1"
lab.check("16.1")

# %%
time.sleep(6)
lab.load("pizza-1", minutes=0.5)  # before and after

# %% [markdown]
# The table fits into memory, so nobody waits for storage: each lookup just reads 60,000 rows. A bigger instance would
# have read them faster, for more money, until the table had grown again.
#
# A plain `create index` locks the table against writes until it's done [7.50]. Here that's a moment. On a table that has
# grown for years, it can be an hour.

# %% [markdown] tags=["instructor"]
# **16.1, 10 minutes.** Most people write a plain `create index` first, and the check tells them. Ask how long their
# largest table would have been locked.

# %% [markdown]
# ## 2 · Nothing moves
#
# A program has begun a transaction, changed some rows, and then forgotten about it. The connection is open, and it's
# doing nothing at all. The tills need the same rows.
#
# **Predict.** Where will you see this session in the plot?
#
# - **a** it's the largest part of the load
# - **b** nowhere
# - **c** it's one of many that wait for a lock

# %% predict="16.2"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("16.2", choice)

# %%
pizza.incident(2, seed=16)
lab.load("pizza-1", minutes=0.12)

# %% [markdown]
# The load only shows the victims. For the rest, ask PostgreSQL: `pg_stat_activity` has a row for each session, and
# `pg_blocking_pids` says which others it's waiting for.

# %%
WHO = """
select pid, application_name as program, state, wait_event,
  pg_blocking_pids(pid) as blocked_by, left(query, 45) as query
from pg_stat_activity
where backend_type = 'client backend' and usename <> 'rdsadmin' and pid <> pg_backend_pid()
order by xact_start"""
pizza.table(WHO)

# %% [markdown]
# ### 16.2 End one session
#
# Three programs are `idle in transaction`, and two of them have every right to be: they're reading, and nobody waits
# for them.
#
# 1. Put the wait and the program into `cause_2`.
# 2. End that program's session, and no other. PostgreSQL has two functions for that. `pg_cancel_backend(pid)` stops the
#    statement that a session is running. `pg_terminate_backend(pid)` closes its connection.

# %% exercise="16.2"
cause_2 = "?", "?"
### BEGIN SOLUTION
cause_2 = "transactionid", "stocktake"
pizza.ask("""select pg_terminate_backend(pid) from pg_stat_activity
  where application_name = 'stocktake'""")
### END SOLUTION
pizza.table(WHO)

# %% check="16.2"
lab.check("16.2")

# %% [markdown]
# All the tills were waiting, and none of them was the problem. So don't look at who waits: follow `blocked_by` until you
# get to a session that nobody blocks.
#
# A restart would have "helped", too. But it would have thrown out everybody, and you'd never have found the cause.

# %% [markdown] tags=["instructor"]
# **16.2, 8 minutes.** Ask what the usual reasons are: a debugger at a breakpoint, a call to another service in the
# middle of a transaction, a query window that somebody left open over lunch.

# %% [markdown]
# ## 3 · A line at every till
#
# The tills get new software. The boss wants to see the day's takings (the money that has come in) at any moment, so
# each sale adds its price to **one row**. Here's the program. `pay()` waits until the customer has found their card and
# paid: a tenth of a second.


# %%
def sell(session, price, pay):
    with session.transaction():
        session.execute("update takings set total = total + %s", [price])
        pay()
        session.execute("insert into orders (price) values (%s)", [price])


# %% [markdown]
# **Predict.** With one till, that's almost 10 pizzas a second. How many will it be with six?
#
# - **a** still 10
# - **b** about 30
# - **c** almost 60

# %% predict="16.3"
choice = "?"
### BEGIN SOLUTION
choice = "a"
### END SOLUTION
lab.predict("16.3", choice)

# %%
PACE = """select round(count(*) / 5.0, 1) as pizzas_a_second from orders
where at > clock_timestamp() - interval '5 seconds'"""
pizza.incident(3, seed=16, till=sell)
lab.load("pizza-1", minutes=0.12)
print()
pizza.table(WHO)
print()
pizza.table(PACE)

# %% [markdown]
# ### 16.3 Get them moving
#
# It's the same wait as before, but this time there's nobody to throw out: the one in front is a till, too, and a
# different one each time you look. What has to change is the program.
#
# 1. Name the cause in `cause_3`.
# 2. Change `sell` so that the tills hardly ever wait for each other. `pizza.deploy` gives it to the running tills, as
#    often as you like.
# 3. The boss is watching: `takings` must match the orders at any moment, and every customer has to pay.

# %% exercise="16.3"
cause_3 = "?", "?"


def sell(session, price, pay):
    with session.transaction():
        session.execute("update takings set total = total + %s", [price])
        pay()
        session.execute("insert into orders (price) values (%s)", [price])


### BEGIN SOLUTION
cause_3 = "transactionid", "till"


def sell(session, price, pay):
    pay()
    with session.transaction():
        session.execute("insert into orders (price) values (%s)", [price])
        session.execute("update takings set total = total + %s", [price])


### END SOLUTION
pizza.deploy(till=sell)

# %% check="16.3"
lab.check("16.3")

# %%
time.sleep(5)
pizza.table(PACE)

# %% [markdown]
# A row is locked from the `update` to the end of the transaction. So anything slow belongs **before** the transaction,
# and the row that everybody wants comes **last**. More tills would only have made the line longer.

# %% [markdown] tags=["instructor"]
# **16.3, 10 minutes.** There are other good answers: several rows for the takings, of which each sale picks one, or no
# row at all and a `sum` when the boss asks. Ask which they'd choose for a thousand tills.

# %% [markdown]
# ## 4 · Minutes behind
#
# The scooters report where they are, a hundred positions at a time. This program stores them:


# %%
def save(session, positions):
    for position in positions:
        session.execute("insert into positions values (%s, %s, %s)", position)


# %% [markdown]
# The connection is in autocommit mode: each statement is committed by itself.
#
# **Predict.** What does `save` spend most of its time on?
#
# - **a** writing the rows
# - **b** waiting until the storage has confirmed a commit
# - **c** waiting for the other scooters

# %% predict="16.4"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("16.4", choice)

# %%
pizza.incident(4, seed=16, scooters=save)
lab.load("pizza-1", minutes=0.12)

# %% [markdown]
# ### 16.4 Wait once
#
# Name the cause in `cause_4`. Then change `save` so that it waits **once** for a hundred positions, not a hundred times.
# Don't lose any.

# %% exercise="16.4"
cause_4 = "?", "?"


def save(session, positions):
    for position in positions:
        session.execute("insert into positions values (%s, %s, %s)", position)


### BEGIN SOLUTION
cause_4 = "XactSync", "scooters"


def save(session, positions):
    with session.transaction():
        for position in positions:
            session.execute("insert into positions values (%s, %s, %s)", position)


### END SOLUTION
pizza.deploy(scooters=save)

# %% check="16.4"
lab.check("16.4")

# %% [markdown]
# On Aurora, `XactSync` means that a session waits until the storage has confirmed its commit [7.49]. The storage has
# six copies in three AZs, and four of them have to answer [1.4]. A faster instance doesn't make that trip any shorter.
# What helps is making it less often.

# %% [markdown]
# ## 5 · Nobody can order
#
# The accountant's report reads all orders, and takes hours. It only reads, and the tills never noticed. Then somebody
# started a **migration**: a new column for `orders`, which takes no more than a moment.
#
# **Predict.** The migration has to wait for the report. What about the tills?
#
# - **a** they keep selling: reading doesn't block writing
# - **b** they wait for the report
# - **c** they wait for the migration, although it hasn't even begun

# %% predict="16.5"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("16.5", choice)

# %%
pizza.incident(5, seed=16)
lab.load("pizza-1", minutes=0.12)
print()
pizza.table(WHO)

# %% [markdown]
# ### 16.5 Try, and step aside
#
# 1. Name the cause in `cause_5`. Careful: who are the tills waiting for?
# 2. Let people order again. The report must go on: it has been running for hours.
# 3. The new column is needed tonight: `alter table orders add column gift boolean`. The report takes a short break now
#    and then. So try, give up **after a moment**, and try again.
#
# Run `set lock_timeout = '300ms'` first, and any statement in that session gives up after waiting that long for a lock.
# In Python, that's the error `psycopg.errors.LockNotAvailable`.

# %% exercise="16.5"
cause_5 = "?", "?"
session = psycopg.connect(host=pizza.about()["Endpoint"], autocommit=True)
### BEGIN SOLUTION
cause_5 = "relation", "migration"
session.execute("""select pg_cancel_backend(pid) from pg_stat_activity
  where application_name = 'migration'""")
session.execute("set lock_timeout = '300ms'")
while True:
    try:
        session.execute("alter table orders add column gift boolean")
        break
    except psycopg.errors.LockNotAvailable:
        print("Not now.")
        time.sleep(0.5)
### END SOLUTION
session.close()

# %% check="16.5"
lab.check("16.5")

# %% [markdown]
# Locks are given out in order. The migration needs the table to itself, so it waits for the report, and whoever comes
# after it waits behind it, even if they'd get along with the report. That's how a statement that takes a millisecond
# can stop a whole company.

# %% [markdown] tags=["instructor"]
# **16.5, 12 minutes.** This one hits the careful teams, who test their migrations: on a test database, there's no
# accountant. Ask whether their migration tool sets a `lock_timeout`.

# %% [markdown]
# ## What to take away
#
# | most of the load is | it's probably | what helps |
# |---|---|---|
# | `CPU` | a statement that reads far too much | the index it needs, built `concurrently` |
# | `Lock: transactionid`, and the one in front is idle | a forgotten transaction | end that session |
# | `Lock: transactionid`, and the one in front keeps changing | a row that everybody wants | lock it last, and briefly |
# | `IO: XactSync` | a commit for each row | one for many rows |
# | `Lock: relation` | a change to a table, waiting in line | cancel it, and try again with a `lock_timeout` |
#
# Three questions, always in this order: What is it waiting for? Who's in front? What's the smallest thing that helps?
#
# To practice, begin an incident again with another `seed`. In the first two, another program may be the cause.

# %% [markdown]
# ## If you have time: sleep well
#
# (If you don't, skip to "The whole evening".) Tonight, the program from 16.2 will forget its transaction again, and nobody's
# there to end it. Aurora would do it by itself, but only after 24 hours [7.51].
#
# ### 16.6 Let PostgreSQL end it
#
# Have PostgreSQL end it after 2 seconds. The setting is `idle_in_transaction_session_timeout`, and each program signs
# in as a database user with the same name: `alter role NAME set SETTING = '2s'`. The two programs that are only reading
# still need their time.

# %% exercise="16.6"
### BEGIN SOLUTION
pizza.ask("alter role stocktake set idle_in_transaction_session_timeout = '2s'")
### END SOLUTION
pizza.night(seed=16)

# %% check="16.6"
lab.check("16.6")

# %% [markdown]
# ## The whole evening
#
# Before you close: here's all of it in one plot. Can you tell the incidents apart by their colors?

# %%
lab.load("pizza-1", minutes=60)

# %% [markdown]
# ## Clean up

# %%
pizza.close_pizzeria()
lab.progress()

# %% [markdown]
# ## What was real
#
# | real here | simulated here | only on AWS |
# |---|---|---|
# | sessions that wait for locks, and who blocks them | the pizzeria's programs | your own |
# <!-- held by test_idle_transaction_blocks_tills_until_terminated_or_timed_out, test_ddl_behind_report_stalls_tills_unless_it_has_lock_timeout | test_deploy_replaces_running_till_and_rejects_broken_versions, test_tear_down_stops_programs_even_after_cluster_was_deleted -->
# | the load, from a look at the sessions every second | Performance Insights, behind the same API | its console, which is CloudWatch Database Insights now [13.16] |
# <!-- held by test_lock_wait_appears_in_db_load_by_statement_and_wait_event | test_lock_wait_appears_in_db_load_by_statement_and_wait_event -->
# | an index that's built while others write | all instances share your machine's CPU | an instance class has its own |
# <!-- held by test_concurrent_index_fixes_seq_scan_without_stopping_tills | test_instance_class_changes_neither_cpu_affinity_nor_priority -->
# | a commit that waits for four of six log copies | the copies are on this machine, and PostgreSQL calls this wait `SyncRep` | three AZs, and the time it takes to reach them |
# <!-- held by test_quorum_commit_survives_az_loss_and_waits_after_third_node_fails | test_quorum_commit_survives_az_loss_and_waits_after_third_node_fails -->

# %% [markdown]
# ## One more question
#
# Think of the last time that a database of yours was slow. What did you do first, and do you know what it was waiting
# for?
