# ---
# jupyter:
#   jupytext:
#     formats: ipynb,py:percent
#   aurora_lab:
#     lesson: "17"
#     title: Readers that tell the truth
#     minutes: 60
#     objectives:
#       - say which reads can go to a reader, and which can't
#       - read your own writes from a reader, and know what that costs
#       - send reads to readers from SQLAlchemy without deciding on old data
#       - find the session on a reader that keeps the writer's dead rows alive
#       - keep a long report and everybody else out of each other's way
#     when_late: Skip 17.3. Nothing else depends on it.
#   kernelspec:
#     display_name: Python 3 (ipykernel)
#     language: python
#     name: python3
# ---

# %% [markdown]
# ## Sold to the gentleman who wasn't there
#
# An auction house takes its bids on the writer. Everything else, from the catalog to the big screen, is read from two
# readers. That takes a load off the writer, and it works. But now and then, a customer calls: "I've just made a bid,
# and your website says I haven't."
#
# The first cell creates the cluster and the house's tables. `hammer-1` writes.

# %%
import os
import time

import boto3
import psycopg

from aurora_lab import lab

os.environ.update(PGUSER="auctioneer", PGPASSWORD="going-going-17", PGDATABASE="house")
rds = boto3.client("rds")
hammer = lab.cluster("hammer")  # the lab's tools for this cluster

hammer.create()
hammer.add("hammer-1", "us-west-2a")
hammer.add("hammer-2", "us-west-2b")
hammer.add("hammer-3", "us-west-2c")
hammer.open_auction()
WRITER, READER = hammer.about()["Endpoint"], hammer.about()["ReaderEndpoint"]
lab.map()

# %% [markdown]
# ## 1 · Where's my bid?
#
# Here's what the website does: it stores a bid on the writer, and then reads the customer's bids from a reader.

# %%
writer = psycopg.connect(host=WRITER, autocommit=True)
reader = psycopg.connect(host=READER, autocommit=True)
MINE = "select lot, price, aurora_db_instance_identifier() from bids where bidder = %s"


def visit():
    """Make a bid, and look at it right away. Returns whether it's there."""
    bidder = f"customer {time.time_ns()}"
    writer.execute("insert into bids (lot, bidder, price) values (7, %s, 100)", [bidder])
    return bool(reader.execute(MINE, [bidder]).fetchall())


# %% [markdown]
# All three instances share one cluster volume, so there's only one copy of the table to read.
#
# **Predict.** A hundred customers do this. How many see their own bid?
#
# - **a** all: it's the same volume
# - **b** most
# - **c** hardly any

# %% predict="17.1"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("17.1", choice)

# %%
hammer.customers(visit)
for row in hammer.ask("select server_id, replica_lag_in_msec from aurora_replica_status()"):
    print(*row)

# %% [markdown]
# A reader has a cache of its own, and that's a moment behind: usually much less than 100 ms [1.15]. Here it's about 20.
# A program that looks again after one millisecond is too early nearly every time. A person who has to click first is
# never too early. That's why this bug shows up in production, and not when you test by hand.

# %% [markdown]
# ### 17.1 Sort the reads
#
# Most reads don't mind being a moment behind. Which ones do?
#
# | | what is read |
# |---|---|
# | a | next week's catalog |
# | b | the highest bid so far, to decide whether to take a new one |
# | c | last year's sales, by month |
# | d | the big screen in the room, once a second |
# | e | who has won, for the invoice, right after the hammer falls |
#
# Put the letters of those that must come from the writer into `from_writer`.

# %% exercise="17.1"
from_writer = "?"
### BEGIN SOLUTION
from_writer = "b e"
### END SOLUTION

# %% check="17.1"
lab.check("17.1")

# %% [markdown] tags=["instructor"]
# **17.1, 8 minutes.** The rule behind it: a read that **decides** something belongs on the writer, in the same
# transaction as the write. A read that **shows** something can be a moment late. Ask for examples from their own
# programs: stock levels, permissions, "is this name taken?".

# %% [markdown]
# ## 2 · Your own bid, from a reader
#
# Some reads show people what they've just done. You could send those to the writer, too. But if every click did that, the
# readers would have little left to do.
#
# The log has a better answer. Each change has a position in it, and an instance knows how far it has come:

# %%
POSITION = """select durable_lsn from aurora_replica_status()
where session_id = 'MASTER_SESSION_ID'"""  # on the writer: how far the log is
REACHED = """select current_read_lsn from aurora_replica_status()
where server_id = aurora_db_instance_identifier()"""  # on a reader: how far it has come

print("writer", *writer.execute(POSITION).fetchone())
print("reader", *reader.execute(REACHED).fetchone())


# %% [markdown]
# `hammer.evening(page)` takes 30 bids. After each one, it calls `page(bidder, position)`: `position` is where the log was
# right after the bid. This is the website as it is:


# %%
def page(bidder, position):
    return list(reader.execute(MINE, [bidder]))


hammer.evening(page, "before")

# %% [markdown]
# **Predict.** Suppose `page` waits until the reader has reached `position`. How much longer will most customers wait?
#
# - **a** about as long as the reader is behind
# - **b** about a second
# - **c** not at all

# %% predict="17.2"
choice = "?"
### BEGIN SOLUTION
choice = "a"
### END SOLUTION
lab.predict("17.2", choice)

# %% [markdown]
# ### 17.2 Wait, but not forever
#
# Rewrite `page` so that all 30 customers see their bid:
#
# 1. Ask the reader how far it is (`REACHED`), again and again, with a short `time.sleep(0.005)` in between.
# 2. Once it has reached `position`, read from it.
# 3. The last five customers raise an earlier bid, while both readers are **seconds** behind and still have the old
#    price. So after 0.2 seconds, give up and ask the writer.


# %% exercise="17.2"
def page(bidder, position):
    """The rows of `MINE`, from an instance that has the bid."""
    ### BEGIN SOLUTION
    until = time.monotonic() + 0.2
    while time.monotonic() < until:
        if reader.execute(REACHED).fetchone()[0] >= position:
            return reader.execute(MINE, [bidder]).fetchall()
        time.sleep(0.005)
    return writer.execute(MINE, [bidder]).fetchall()
    ### END SOLUTION


hammer.evening(page, "after")

# %% check="17.2"
lab.check("17.2")

# %% [markdown]
# So being sure costs most customers a fiftieth of a second, and the writer only a few reads. In a real program, keep the
# position in the customer's session, and compare it on their next clicks.
#
# Aurora can also do this for you: with **local write forwarding**, a session on a reader may write, too, and sees its
# own writes [7.55]. It doesn't exist in the lab.

# %% [markdown] tags=["instructor"]
# **17.2, 12 minutes.** Many start with `time.sleep(0.1)`. It works for the first 25, and fails for the last five: there's
# no fixed pause that's always long enough. Others ask until there's a row, and show the old price.
# PostgreSQL's own functions for this, such as `pg_last_wal_receive_lsn`, are
# refused by Aurora, in some versions at least [7.56].

# %% [markdown]
# ## 3 · One transaction, one server
#
# A colleague has taught SQLAlchemy to use the readers. Each `select` goes to a reader, everything else to the writer:

# %%
from sqlalchemy import Select, column, create_engine, func, insert, select, table
from sqlalchemy.orm import Session

ON_WRITER = create_engine("postgresql+psycopg://", connect_args={"host": WRITER})
ON_READERS = create_engine("postgresql+psycopg://", connect_args={"host": READER})
bids = table("bids", column("lot"), column("bidder"), column("price"))
lots = table("lots", column("id"), column("title"))
NEXT = select(lots, func.aurora_db_instance_identifier()).limit(5)


class Routed(Session):
    def get_bind(self, clause=None, **_more):
        return ON_READERS if isinstance(clause, Select) else ON_WRITER


# %% [markdown]
# And the house only takes a bid if it's higher than all the others.
#
# **Predict.** Ann bids 100. Right after that, Bo bids 90. What happens to Bo's bid?
#
# - **a** it's refused
# - **b** it's taken
# - **c** there's an error

# %% predict="17.3"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("17.3", choice)


# %%
def bid(lot, bidder, price):
    """Take a bid if it's the highest. Returns whether it was taken."""
    with Routed() as session:
        highest = session.scalar(select(func.max(bids.c.price)).where(bids.c.lot == lot))
        if price <= (highest or 0):
            return False
        session.execute(insert(bids).values(lot=lot, bidder=bidder, price=price))
        session.commit()
        return True


def catalog():
    """The next lots, and who answered."""
    with Routed() as session:
        return session.execute(NEXT).all()


hammer.rivals(bid, catalog)

# %% [markdown]
# ### 17.3 Decide once
#
# `bid` **decides** based on what it reads, so it has to read where it writes. Change the two functions so that Bo's
# bids are refused, and the catalog still comes from a reader. `Session(ON_WRITER)` is a session that does everything on
# the writer.


# %% exercise="17.3"
def bid(lot, bidder, price):
    """Take a bid if it's the highest. Returns whether it was taken."""
    with Routed() as session:
        highest = session.scalar(select(func.max(bids.c.price)).where(bids.c.lot == lot))
        if price <= (highest or 0):
            return False
        session.execute(insert(bids).values(lot=lot, bidder=bidder, price=price))
        session.commit()
        return True


def catalog():
    """The next lots, and who answered."""
    with Routed() as session:
        return session.execute(NEXT).all()


### BEGIN SOLUTION


def bid(lot, bidder, price):
    """Take a bid if it's the highest. Returns whether it was taken."""
    with Session(ON_WRITER) as session:
        highest = session.scalar(select(func.max(bids.c.price)).where(bids.c.lot == lot))
        if price <= (highest or 0):
            return False
        session.execute(insert(bids).values(lot=lot, bidder=bidder, price=price))
        session.commit()
        return True


def catalog():
    """The next lots, and who answered."""
    with Session(ON_READERS) as session:
        return session.execute(NEXT).all()


### END SOLUTION
hammer.rivals(bid, catalog)

# %% check="17.3"
lab.check("17.3")

# %% [markdown]
# Choose the server for a whole transaction, not for each statement. In Django it's the same: a database router that sends
# every read to a replica has this bug. Instead, use `.using("replica")` in the views that only show something.
#
# Two bids in the very same moment can still slip past each other. To prevent that, lock the lot first, with
# `select ... for update`. A reader refuses that, which at least is honest.

# %% [markdown] tags=["instructor"]
# **17.3, 10 minutes.** Some change `Routed` instead, for example by a flag in `session.info`. That's just as good.

# %% [markdown]
# ## 4 · Dead rows that won't go
#
# In PostgreSQL, an `update` writes a new version of the row, and the old one stays until **vacuum** removes it. The house
# changes the prices of all 5,000 lots, and then vacuums the table:

# %%
hammer.vacuum()
hammer.screens()  # two of the house's programs start up somewhere
hammer.vacuum()

# %% [markdown]
# Now 5,000 rows are "dead but not yet removable". Each time the prices change, it's 5,000 more. The table grows, and every
# query gets slower.
#
# On the writer, nobody has a transaction open.
#
# **Predict.** Who still needs those rows?
#
# - **a** nobody: vacuum will get them next time
# - **b** a session on a reader
# - **c** the storage, until the next backup

# %% predict="17.4"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("17.4", choice)

# %%
for row in hammer.ask("select server_id, feedback_xmin from aurora_replica_status()"):
    print(*row)

# %% [markdown]
# Readers tell the writer the oldest transaction that they still need to see (`feedback_xmin`), and vacuum keeps
# everything since then. You can't turn that off [7.52]. The reader with the **lowest** number is the one that's holding
# vacuum back.
#
# ### 17.4 Let them go
#
# 1. Connect to that reader. `hammer.instances()["hammer-..."]["Endpoint"]["Address"]` is its host name.
# 2. Look at `pg_stat_activity` there. Two programs are `idle in transaction`, but only one of them has a `backend_xmin`:
#    it wants to see the lots as they were.
# 3. End that session with `pg_terminate_backend(pid)`, and leave the other one alone. Then run `hammer.vacuum()`.

# %% exercise="17.4"
### BEGIN SOLUTION
host = hammer.instances()["hammer-3"]["Endpoint"]["Address"]
session = psycopg.connect(host=host, autocommit=True)
session.execute("""select pg_terminate_backend(pid) from pg_stat_activity
  where state = 'idle in transaction' and backend_xmin is not null""")
session.close()
### END SOLUTION
hammer.vacuum()

# %% check="17.4"
lab.check("17.4")

# %% [markdown]
# When the writer's tables grow for no reason, look at the readers. On AWS, the metric `oldest_reader_feedback_xid_age`
# shows it. Two settings on a reader keep it short: `statement_timeout` ends long queries [7.54], and
# `idle_in_transaction_session_timeout` ends sessions that just sit there, like this one. Without that, Aurora lets them
# sit for 24 hours [7.51].

# %% [markdown] tags=["instructor"]
# **17.4, 10 minutes.** Nearly everybody looks for the culprit on the writer first. Ask who has dashboards or notebooks
# that are connected to a reader all day.

# %% [markdown]
# ## 5 · The report, and everybody else
#
# Every night, a report adds up all lots on `hammer-3`. It takes a few seconds here, and hours at a real auction house.
# Tonight, while it's running, somebody adds a column to `lots`. On the writer, that's done in a few milliseconds.
#
# **Predict.** Visitors look at the lots through the reader endpoint. What happens to those who get `hammer-3`?
#
# - **a** nothing: the report only reads, and so do they
# - **b** they wait until the report is out of the way
# - **c** they see the lots without the new column

# %% predict="17.5"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("17.5", choice)

# %%
hammer.report(READER)  # each dot is a visitor

# %% [markdown]
# The new column has to be added on `hammer-3`, too, and that change needs the table to itself. So it waits for the
# report, and every visitor waits behind it. Meanwhile, **nothing** new arrives on that reader.
#
# After a while, Aurora has had enough, and cancels the report "due to conflict with recovery". By default that's after 14
# seconds [7.53]. Here `hammer-3` has a parameter group that says 3, so that you don't have to wait.
#
# ### 17.5 Keep the visitors out of it
#
# A **custom endpoint** leads to the instances that you choose [3.15]. Make one that never leads to `hammer-3`, with
# `rds.create_db_cluster_endpoint(...)`: it needs `DBClusterIdentifier`, a `DBClusterEndpointIdentifier` of your choice,
# `EndpointType="READER"`, and `ExcludedMembers=[...]`. The answer has its host name, in `"Endpoint"`.

# %% exercise="17.5"
VISITORS = READER
### BEGIN SOLUTION
made = rds.create_db_cluster_endpoint(
    DBClusterIdentifier="hammer",
    DBClusterEndpointIdentifier="visitors",
    EndpointType="READER",
    ExcludedMembers=["hammer-3"],
)
VISITORS = made["Endpoint"]
### END SOLUTION
hammer.report(VISITORS)

# %% check="17.5"
lab.check("17.5")

# %% [markdown]
# Nobody waits anymore. But the report is still canceled, every time somebody changes the table.
#
# ### 17.6 Let it finish
#
# Give the report more time: raise `max_standby_streaming_delay` in the parameter group `hammer-3`. 30 seconds is the most
# it can have [7.53]. The value is in milliseconds, and a change with `"ApplyMethod": "immediate"` doesn't need a restart.

# %% exercise="17.6"
setting = {"ParameterName": "max_standby_streaming_delay", "ApplyMethod": "immediate"}
### BEGIN SOLUTION
setting["ParameterValue"] = "30000"
rds.modify_db_parameter_group(DBParameterGroupName="hammer-3", Parameters=[setting])
### END SOLUTION
hammer.report(VISITORS)

# %% check="17.6"
lab.check("17.6")

# %% [markdown]
# It isn't free. While the report is running, `hammer-3` may be 30 seconds behind, and the writer keeps its dead rows. And
# a report that takes hours will still be canceled. Run that one on a **clone**, as in lesson 12: nobody changes anything
# there.

# %% [markdown] tags=["instructor"]
# **17.5 and 17.6, 14 minutes.** Ask what would happen without 17.5: with 30 seconds, the visitors on `hammer-3` would wait
# even longer. More patience for one is more waiting for all the others, unless they're somewhere else.

# %% [markdown]
# ## What to take away
#
# | you want | what to do |
# |---|---|
# | to decide something | read it from the writer, in the same transaction |
# | to show people what they've just done | wait until the reader has reached that position, or ask the writer |
# | vacuum to do its work | look for old transactions on the readers, too |
# | long reports | a reader of their own, and a custom endpoint for everybody else |

# %% [markdown]
# ## Clean up

# %%
hammer.close_auction()
lab.progress()

# %% [markdown]
# ## What was real
#
# | real here | simulated here | only on AWS |
# |---|---|---|
# | a reader that's a moment behind, and knows how far it is | how far: 20 ms, unless you change it with `aurora-lab lag` | what your load makes of it [1.15] |
# <!-- held by test_only_page_that_waits_for_lsn_shows_every_bid | test_replica_lag_setting_delays_commits_on_readers_but_not_promotion -->
# | dead rows that a session on a reader keeps | | the metric that shows it [7.54] |
# <!-- held by test_idle_transaction_on_reader_keeps_vacuum_from_removing_rows | -->
# | a report that's canceled for a change, and visitors who wait for it | | conflicts that restart the reader [7.54] |
# <!-- held by test_report_delays_only_its_reader_and_finishes_with_longer_delay | -->

# %% [markdown]
# ## One more question
#
# Which of your programs reads something from a replica, and then acts on it?
