# ---
# jupyter:
#   jupytext:
#     formats: ipynb,py:percent
#   aurora_lab:
#     lesson: "14"
#     title: Connections
#     minutes: 60
#     objectives:
#       - find the connections in a pool that look healthy but can't write, and keep them out
#       - put a proxy in front of a cluster, and find the statement that makes it useless
#       - replace passwords with tokens that expire, or that change on their own, without anyone noticing
#       - put a program of your own to the test
#     when_late: Skip 14.5. Nothing else depends on it. (14.3 and 14.8 come at the end, for anyone with 10 more minutes.)
#   kernelspec:
#     display_name: Python 3 (ipykernel)
#     language: python
#     name: python3
# ---

# %% [markdown] picture="14_since_this_morning.png"
# ## The last few feet
#
# ![Your program, its pool, a proxy, the login, the writer. The writer is fine. Can the pool still write,
# does the proxy help, is the login still valid?](attachment:14_since_this_morning.png)
#
# The cluster is healthy, and the program still can't use it. That usually comes down to the connection in between. A
# flower shop has had four bad days, and each one has to do with how its programs connect. You'll recreate them,
# and then make sure they never come back.
#
# The first cell creates the cluster and the shop's tables.

# %%
import json
import os
import time

import boto3
import psycopg
from psycopg_pool import ConnectionPool

from aurora_lab import lab

os.environ.update(PGUSER="florist", PGPASSWORD="fresh-tulips-14", PGDATABASE="flowers")
rds = boto3.client("rds")
florist = lab.cluster("florist")  # the lab's tools for this cluster

florist.create()
florist.add("florist-1", "us-west-2a")
florist.add("florist-2", "us-west-2b")
florist.open_shop()
WRITER = florist.about()["Endpoint"]
lab.map()

# %% [markdown]
# ## 1 · It answers, but it can't write
#
# Opening a connection takes time and memory [7.40], so programs keep a few of them open, in a **pool**, and lend them
# out. This is the shop's pool, the way most people write one:


# %%
def shop(**more):
    """The shop's pool: 4 connections, and up to 7 when it's busy."""
    login = {"host": WRITER, "autocommit": True, **more}
    return ConnectionPool(kwargs=login, min_size=4, max_size=7, timeout=5, open=True)


def sell(number):
    with pool.connection() as session:
        time.sleep(0.05)  # while the customer pays
        session.execute("insert into orders (number) values (%s)", [number])


pool = shop()
florist.rush(sell, "Monday")

# %% [markdown]
# `rush` sends 42 customers, seven at a time. Each one calls `sell` with the next order number. If there's an error, the
# customer leaves, and the order is lost.
#
# On Tuesday, the writer fails over. The shop's computer has a common flaw: its DNS cache keeps answers longer than
# Aurora's 5 seconds [3.16]. After a while, the cache is right again, too. The cluster is healthy, and every connection
# that the pool has opened since the failover answers `select 1`. Now the next rush begins.
#
# **Predict.** How many of its 42 orders are lost?
#
# - **a** none: everything has recovered
# - **b** all of them
# - **c** some of them, and some in later rushes, too

# %% predict="14.1"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("14.1", choice)

# %%
florist.bad_day(sell, "Tuesday")  # takes about 15 seconds

# %% [markdown]
# ### 14.1 Find them
#
# `florist.each(pool, query)` borrows every connection in the pool, and runs the same query on each. Use it to find out
# how many of them can't write, and which instance they lead to. Store the number in `stuck`, and the instance's name in
# `where`.
#
# Two useful queries: `show transaction_read_only` says `on` if a session can't write [7.12], and
# `select aurora_db_instance_identifier()` names the instance.

# %% exercise="14.1"
stuck, where = ..., ...
### BEGIN SOLUTION
query = "select aurora_db_instance_identifier(), current_setting('transaction_read_only')"
found = [name for name, read_only in florist.each(pool, query) if read_only == "on"]
stuck, where = len(found), found[0]
### END SOLUTION
print(stuck, "connections lead to", where)

# %% check="14.1"
lab.check("14.1")

# %% [markdown]
# Here's what happened. The failover cut every connection [3.19], so the pool opened new ones. At that moment, the
# endpoint's name still pointed to the old writer, which had come back as a reader [3.13]. A pool replaces connections
# that are **broken**, and these aren't: they answer. They just can't write. (psycopg's pool does replace them after an
# hour.)

# %% [markdown] tags=["instructor"]
# **14.1, 8 minutes.** In production, nobody sees this one right away: the cluster's graphs are fine, and so are the
# health checks. Ask what theirs would have said.

# %% [markdown]
# ### 14.2 Keep them out
#
# Whatever you pass to `shop` goes to `psycopg.connect`. Its setting `target_session_attrs` says which kind of session
# you want: `any` (the default), `read-only`, `read-write` and a few more.
#
# Change the second line, and have the same bad day again. Right after the failover, orders will still be lost: nothing
# can write while the name points to a reader. But the rush after that should lose none.

# %% exercise="14.2"
pool.close()
pool = shop()
### BEGIN SOLUTION
pool.close()
pool = shop(target_session_attrs="read-write")
### END SOLUTION
florist.bad_day(sell, "fixed")

# %% check="14.2"
lab.check("14.2")

# %% [markdown]
# Now a connection that can't write is refused right away, and the pool keeps trying until the name points to an
# instance that can.

# %%
pool.close()

# %% [markdown]
# ## 2 · A proxy that doesn't help
#
# The shop has 20 branches, each with a program that's connected all day and does next to nothing. For that, there's
# **RDS Proxy**: clients connect to it, and it lends each of them a database connection for **one transaction at a
# time** [7.40].
#
# When a branch's program starts, it first sets its time zone. Then it writes ten rows, with pauses in between.
#
# **Predict.** Through the proxy, how many database connections do the 20 programs need?
#
# - **a** one
# - **b** a handful
# - **c** 20

# %% predict="14.4"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("14.4", choice)

# %%
PROXY = florist.proxy()  # creates it, with the login in a secret
START = "set timezone to 'Europe/Dublin'"
print(PROXY)
florist.visit(WRITER, START, "without a proxy")
florist.visit(PROXY, START, "through the proxy")

# %% [markdown]
# ### 14.4 Make it worth the money
#
# The proxy writes to CloudWatch Logs whenever it has to tie a client to one connection. That's called **pinning**. Read
# the reason, and do something about it: the 20 programs should share 10 connections or fewer, and each still needs
# Dublin's time zone.
#
# A setting doesn't have to come from the program. A proxy can have an **initialization query**, which it runs on every
# database connection it opens [7.43]. boto3's `modify_db_proxy_target_group` takes it, as
# `ConnectionPoolConfig={"InitQuery": "..."}`. The `DBProxyName` is `florist`, and the `TargetGroupName` is `default`. A
# program with nothing left to set can have an empty `START`.

# %%
log = boto3.client("logs")
lines = log.filter_log_events(logGroupName="/aws/rds/proxy/florist")["events"]
print(lines[-1]["message"])

# %% exercise="14.4"
START = "set timezone to 'Europe/Dublin'"
### BEGIN SOLUTION
rds.modify_db_proxy_target_group(
    DBProxyName="florist",
    TargetGroupName="default",
    ConnectionPoolConfig={"InitQuery": START},
)
START = ""
### END SOLUTION
florist.visit(PROXY, START, "shared")

# %% check="14.4"
lab.check("14.4")

# %% [markdown]
# `set` isn't the only statement that pins a client. These do, too: `create temp table`, `declare`, `listen`, SQL's own
# `prepare`, `nextval`, `pg_advisory_lock`, and any statement over 16 KB. `set local` doesn't: it ends with its
# transaction [7.42]. Many frameworks run a `set` on every new connection, without telling you. PostgreSQL can also keep
# a setting for a user, with or without a proxy: `alter role florist set ...`.

# %% [markdown] tags=["instructor"]
# **14.4, 10 minutes.** Ask who knows what their own framework sends first on a new connection. `log_statement = 'all'`
# on a test database answers that within a minute.

# %% [markdown]
# ### 14.5 Through a failover
#
# **Predict.** Five programs are connected to the writer endpoint, five to the proxy. All are idle. The writer fails
# over. How many of each still have a working connection afterward?
#
# - **a** none of the ten
# - **b** only the five on the proxy
# - **c** all ten

# %% predict="14.5"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("14.5", choice)

# %% [markdown]
# Try it. Open five connections to `WRITER` and five to `PROXY`, and put them in the lists `direct` and `through`. Then
# fail over: `florist.fail_over(...)` takes the name of the new writer, and waits. The cell counts how many connections
# still answer.

# %% exercise="14.5"
direct, through = [], []
reader = next(name for name in florist.instances() if name != florist.writer())
### BEGIN SOLUTION
direct = [psycopg.connect(host=WRITER, autocommit=True) for _ in range(5)]
through = [psycopg.connect(host=PROXY, autocommit=True) for _ in range(5)]
florist.fail_over(reader)
### END SOLUTION
alive = {"direct": florist.alive(direct), "through": florist.alive(through)}
print(alive)

# %% check="14.5"
lab.check("14.5")

# %% [markdown]
# The proxy looked up the new writer by itself. Its clients don't depend on DNS or on anyone's cache, so Tuesday
# couldn't have happened here. It only cuts off clients that are in the middle of a transaction [7.41].
#
# It isn't free, though: $0.015 an hour for each vCPU behind it (us-east-1, 2026-07 price) [8.10], and a serverless
# cluster with a proxy never pauses [5.18].

# %% [markdown]
# ## 3 · A token that worked this morning
#
# Passwords end up in files. With **IAM database authentication**, a program signs a **token** with its AWS keys
# instead, and uses it as the password. Nobody has to store anything, and a token is only good for 15 minutes [7.44].
#
# The user `reporter` signs in that way. (Until the end of this part, the lab clock runs a hundred times as fast as a
# real one.)

# %%
lab.clock(100)
rds.modify_db_cluster(
    DBClusterIdentifier="florist",
    EnableIAMDatabaseAuthentication=True,
    ApplyImmediately=True,
)
florist.settle()
florist.ask("create user reporter")
florist.ask("grant rds_iam to reporter")
florist.ask("grant insert on logins to reporter")

PORT = int(os.environ["PGPORT"])
TOKEN = rds.generate_db_auth_token(WRITER, PORT, "reporter")  # at eight in the morning
morning = psycopg.connect(host=WRITER, user="reporter", password=TOKEN, autocommit=True)
print(TOKEN[:100], "...")

# %% [markdown]
# **Predict.** It's 8:20. The connection from this morning runs a query, and the program opens a second one with the
# same token. What happens?
#
# - **a** both work: the program has signed in
# - **b** the open one works, the new one is refused
# - **c** both fail

# %% predict="14.6"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("14.6", choice)


# %%
def twenty_minutes():
    time.sleep(20 * lab.minute())


def login():
    return {"host": WRITER, "user": "reporter", "password": TOKEN}


twenty_minutes()
print("The open connection:", morning.execute("select session_user").fetchone())
try:
    psycopg.connect(**login())
except psycopg.OperationalError as error:
    print("A new one:", str(error).split("failed: ")[-1])

# %% [markdown]
# ### 14.6 All day long
#
# Reports have to work at any time of day. Change `login()` accordingly. `florist.again` calls it, connects with what it
# returns, waits 20 minutes, and does the same again. Both connections have to work.


# %% exercise="14.6"
def login():
    return {"host": WRITER, "user": "reporter", "password": TOKEN}


### BEGIN SOLUTION
def login():
    token = rds.generate_db_auth_token(WRITER, PORT, "reporter")
    return {"host": WRITER, "user": "reporter", "password": token}


### END SOLUTION
reports = florist.again(login, "reports", meanwhile=twenty_minutes)

# %% check="14.6"
lab.check("14.6")

# %% [markdown]
# Signing a token doesn't contact AWS; it's just arithmetic. So do it for **every** connection. A pool needs a function
# for that, too: since psycopg_pool 3.3, `ConnectionPool(kwargs=login)`, without the parentheses, calls `login` for each
# connection it opens.

# %% [markdown]
# ## 4 · A new password at noon
#
# The master user needs a password, but nobody has to know it. RDS can create it, keep it in **Secrets Manager**, and
# replace it every seven days [7.45]:

# %%
morning.close()
lab.clock(10)
rds.modify_db_cluster(
    DBClusterIdentifier="florist",
    ManageMasterUserPassword=True,
    ApplyImmediately=True,
)
rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier="florist")
SECRET = florist.about()["MasterUserSecret"]["SecretArn"]
secrets = boto3.client("secretsmanager")


def read_secret():
    return json.loads(secrets.get_secret_value(SecretId=SECRET)["SecretString"])


def new_password():
    """Do now what happens every seven days."""
    rotate = {"RotateMasterUserPassword": True, "ApplyImmediately": True}
    rds.modify_db_cluster(DBClusterIdentifier="florist", **rotate)
    rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier="florist")


print(read_secret())

# %% [markdown]
# The till reads the secret when it starts, in the morning. At noon, RDS changes the password.
#
# **Predict.** When does the till notice?
#
# - **a** at noon: its connections are closed
# - **b** the next time it opens a connection, maybe days later
# - **c** never: the old password stays valid

# %% predict="14.7"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("14.7", choice)

# %%
MORNING = read_secret()


def till():
    return {"host": WRITER, "user": MORNING["username"], "password": MORNING["password"]}


with psycopg.connect(**till()) as session:
    new_password()
    print("The open connection:", session.execute("select session_user").fetchone())
worked = florist.again(till, "till", meanwhile=new_password)

# %% [markdown]
# ### 14.7 Nobody notices
#
# Change `till()` so that nobody notices a new password, no matter when it comes. `florist.again` connects, has RDS
# change the password, and connects again.

# %% exercise="14.7"
MORNING = read_secret()


def till():
    return {"host": WRITER, "user": MORNING["username"], "password": MORNING["password"]}


### BEGIN SOLUTION
def till():
    now = read_secret()
    return {"host": WRITER, "user": now["username"], "password": now["password"]}


### END SOLUTION
sales = florist.again(till, "till", meanwhile=new_password)

# %% check="14.7"
lab.check("14.7")

# %% [markdown]
# Two things to know before you turn this on at work. The proxy from 14.4 signs in with a secret of its own, which is
# now out of date: give it the one that RDS manages. And AWS doesn't allow blue/green deployments with a managed
# password [7.45], so you'd have to turn it off for an upgrade like the one in lesson 15.

# %% [markdown]
# ## 5 · Now yours
#
# The shop's accounting program was written with failovers in mind. After an error, it tries the same bill again.
# SQLAlchemy's `pool_pre_ping` tests each connection before it's lent out, and replaces it if there's no answer.
#
# The program is in the answer cell below. The cell's first line sends it through a **drill**: it runs outside the
# notebook, with an empty database in `florist`. While it's writing, Tuesday comes back: a failover, and stale DNS.
#
# **Predict.** Read the program, but don't run it. What happens to it?
#
# - **a** it picks up again once DNS is right
# - **b** it never stores another bill
# - **c** it ends with an error

# %% predict="14.9"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("14.9", choice)

# %% [markdown]
# ### 14.9 Get it through
#
# Run it as it is, and read what the drill says. Then change the program so that it keeps going, and stores every bill
# once. (`create_engine` hands the dictionary `connect_args` to `psycopg.connect`.)

# %% exercise="14.9"
# %%drill florist old-names
import itertools
import os
import time

from sqlalchemy import create_engine, text
from sqlalchemy.exc import SQLAlchemyError

URL = os.environ["DATABASE_URL"]
engine = create_engine(URL, pool_pre_ping=True)
### BEGIN SOLUTION
only_writers = {"target_session_attrs": "read-write"}
engine = create_engine(URL, pool_pre_ping=True, connect_args=only_writers)
### END SOLUTION
with engine.begin() as session:
    session.execute(text("create table if not exists bill (number int primary key)"))

for number in itertools.count(1):
    stored = False
    while not stored:
        time.sleep(0.02)
        try:
            with engine.begin() as session:
                query = "insert into bill values (:number) on conflict do nothing"
                session.execute(text(query), {"number": number})
            stored = True
        except SQLAlchemyError as error:
            print(error)

# %% check="14.9"
lab.check("14.9")

# %% [markdown]
# **Your own program** can go through the drill, too, whatever language it's in. In a terminal, put its command after
# `--`:
#
#     aurora-lab drill -- node worker.js
#
# It gets a new cluster, and finds the address in `DATABASE_URL`. With `--sign-in token`, its token expires, too.

# %% [markdown] tags=["instructor"]
# **14.9, 8 minutes.** The program looks careful: it tests, it tries again, and it stores nothing twice. Ask what its health
# check would say while it's standing still. Then have somebody send a program of their own through the drill.

# %% [markdown]
# ## What to take away
#
# | you see | it's probably | what helps |
# |---|---|---|
# | some writes fail as read-only, long after a failover | a pool with connections to the old writer | `target_session_attrs=read-write`, or a proxy |
# | as many database connections as clients, despite a proxy | pinning | the proxy's log; move the setting out of the session |
# | it works all morning, and then new connections are refused | a token, made once | a new token for each connection |
# | it fails at the first restart in days | a password that has changed since | read the secret for each connection |
#
# All four have the same root: something that was true when the program started isn't true anymore. So ask again
# whenever you connect.

# %% [markdown]
# ## If you have time: a rush of bills
#
# (If you don't, skip to "Clean up".) In 14.9, a single connection was enough to stop the program. Here, the same kind of
# engine serves seven customers at a time, and opens more connections when it's busy.
#
# **Predict.** It has another bad day. How many of the 42 bills in the rush are lost?
#
# - **a** none
# - **b** some
# - **c** all of them

# %% predict="14.3"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("14.3", choice)

# %%
from sqlalchemy import create_engine, text

os.environ["PGPASSWORD"] = read_secret()["password"]
URL = f"postgresql+psycopg://{WRITER}"
options = {"pool_pre_ping": True, "pool_size": 4, "max_overflow": 3}
engine = create_engine(URL, **options)


def bill(number):
    with engine.begin() as session:
        time.sleep(0.05)  # while the bill is printed
        session.execute(text("insert into orders (number) values (:n)"), {"n": number})


florist.bad_day(bill, "accounting")

# %% [markdown]
# ### 14.3 The same cure
#
# Create a new `engine` that doesn't lose any bills in the rush.

# %% exercise="14.3"
engine.dispose()
### BEGIN SOLUTION
engine = create_engine(URL, **options, connect_args={"target_session_attrs": "read-write"})
### END SOLUTION
florist.bad_day(bill, "accounting, fixed")

# %% check="14.3"
lab.check("14.3")

# %%
engine.dispose()

# %% [markdown]
# ## If you have time: no connection at all
#
# A function that runs for a moment, somewhere outside the cluster's network, can do
# without a connection. The **Data API** takes SQL over HTTPS, and signs in with a secret [7.46].
#
# ### 14.8 Order by HTTPS
#
# 1. Turn it on: `rds.enable_http_endpoint(ResourceArn=...)`. The ARN is `florist.about()["DBClusterArn"]`.
# 2. With `boto3.client("rds-data")`, call `execute_statement(resourceArn=..., secretArn=SECRET, database="flowers",
#    sql=...)`, and insert order number 2000 into `orders`.

# %% exercise="14.8"
### BEGIN SOLUTION
arn = florist.about()["DBClusterArn"]
rds.enable_http_endpoint(ResourceArn=arn)
answer = boto3.client("rds-data").execute_statement(
    resourceArn=arn,
    secretArn=SECRET,
    database="flowers",
    sql="insert into orders (number) values (2000)",
)
print(answer["numberOfRecordsUpdated"])
### END SOLUTION

# %% check="14.8"
lab.check("14.8")

# %% [markdown]
# ## Clean up

# %%
florist.close_shop()
lab.progress()

# %% [markdown]
# ## Optional: the same on AWS
#
# The next cells use a real AWS account and cost money. They do nothing until you tell them to: remove the `#` in the
# first one, and name a profile from your `~/.aws` folder. The rest of the notebook stays in the lab.
#
# `aurora-lab aws plan 14 --profile my-profile` shows what they create and cost, and checks your permissions and default
# VPC [8.47]. Everything is tagged `made-by=aurora-lab`. The last cell lists what's yours; run it again to delete it.
# Without this notebook, run `aurora-lab aws teardown 14 --profile my-profile --region us-east-1`, with your profile
# and Region.
#
# From home, you can't connect to a cluster that's inside a private network. But you can ask it something over HTTPS.
# That takes more permissions than `AmazonRDSFullAccess` has [8.48].

# %% tags=["real-aws"]
# lab.use_real_aws("my-profile")

# %% tags=["real-aws"]
# %%real_aws 14 | 1 Aurora db.r6g.large
real, mine = lab.aws.rds, lab.aws.name  # a name that nobody else has in this account
real.create_db_cluster(
    DBClusterIdentifier=mine,
    Engine="aurora-postgresql",
    EngineVersion=lab.aws.engine_version(),
    MasterUsername="florist",
    ManageMasterUserPassword=True,
    EnableHttpEndpoint=True,
    Tags=lab.aws.tags,
)
real.create_db_instance(
    DBInstanceIdentifier=f"{mine}-1",
    DBClusterIdentifier=mine,
    Engine="aurora-postgresql",
    DBInstanceClass="db.r6g.large",  # the Data API doesn't work with T classes [7.46]
    PubliclyAccessible=False,
    Tags=lab.aws.tags,
)
real.get_waiter("db_instance_available").wait(DBInstanceIdentifier=f"{mine}-1")

# %% [markdown]
# Ask who you are, change the password, and ask again. (Secrets Manager charges for the secret, too: a few cents.)
#
# A rotation shows in `MasterUserSecret.SecretStatus` [7.45], and no waiter looks there. So the cell waits until the
# secret has a new version and is `active` again.


# %% tags=["real-aws"]
# %%real_aws
def who():
    cluster = real.describe_db_clusters(DBClusterIdentifier=mine)["DBClusters"][0]
    answer = lab.aws.client("rds-data").execute_statement(
        resourceArn=cluster["DBClusterArn"],
        secretArn=cluster["MasterUserSecret"]["SecretArn"],
        database="postgres",
        sql="select session_user, aurora_version()",
    )
    return answer["records"]


before = lab.aws.wait_for_secret(mine)  # the secret's version, once it is active
print(who())
rotate = {"RotateMasterUserPassword": True, "ApplyImmediately": True}
real.modify_db_cluster(DBClusterIdentifier=mine, **rotate)
lab.aws.wait_for_secret(mine, other_than=before)
print(who())

# %% tags=["real-aws"]
# %%real_aws
lab.aws.remove_everything()

# %% [markdown]
# ## What was real
#
# | real here | simulated here | only on AWS |
# |---|---|---|
# | psycopg's and SQLAlchemy's pools, and their errors | a DNS cache that ignores the TTL | networks that are slow, or drop packets |
# <!-- held by test_pool_loses_orders_after_failover_without_target_session_attrs | test_pinned_answer_ignores_ttl_until_unpinned -->
# | a proxy that shares connections, pins clients, and survives a failover | it runs on this machine | it scales with your load [7.40] |
# <!-- held by test_proxy_rejects_bad_logins_and_shares_connections_until_pinned, test_idle_client_connection_survives_failover | test_proxy_shares_unpinned_connections_and_keeps_them_across_failover -->
# | tokens that AWS's SDK signs, and that expire | any dummy key may sign | IAM policies that say who may connect |
# <!-- held by test_token_login_has_only_its_users_identity, test_sigv4_token_expires_after_15_minutes_on_lab_clock | test_token_login_has_only_its_users_identity -->
# | a password that RDS changes, and its secret | Secrets Manager | the secret is encrypted, and costs money [7.45] |
# <!-- held by test_managed_password_rotates_on_request_and_cannot_be_changed_directly | test_managed_password_rotates_on_request_and_cannot_be_changed_directly -->

# %% [markdown]
# ## One more question
#
# Pick one program that you run at work. What does it know about its database from the moment it started: an address, a
# password, a setting? And what happens to it on the day that changes?
