# ---
# jupyter:
#   jupytext:
#     formats: ipynb,py:percent
#   aurora_lab:
#     lesson: "11"
#     title: Aurora DSQL
#     minutes: 60
#     objectives:
#       - say who wins when two transactions want the same row and nobody waits
#       - write a retry that neither loses a sale nor sells a seat twice
#       - spot the tables where transactions will collide, and change them so that they don't
#       - find a rule that two correct transactions break together, and enforce it
#       - tell when DSQL is the better choice, and when it isn't
#     when_late: Skip 11.6 and 11.7. Nothing else depends on them.
#   kernelspec:
#     display_name: Python 3 (ipykernel)
#     language: python
#     name: python3
# ---

# %% [markdown] picture="11_who_decides.png"
# ## One seat, two cities
#
# ![Left, Aurora: Ann in Portland and Ben in Boston both ask one writer, which locks the seat. Right, DSQL: both write
# at home, at once. Who decides?](attachment:11_who_decides.png)
#
# Ann sells concert tickets in Portland, and Ben sells them in Boston. Aurora has one writer, and it's always far away
# from one of them. **Aurora DSQL** is a different service [10.1]: it has no writer and no instances, and two Regions
# can both write [10.32]. So who decides when Ann and Ben want the same seat?
#
# For now, both use one cluster in one Region. At the end, they each get their own, and you'll see what changes.

# %%
import os
import random
import time
from concurrent.futures import ThreadPoolExecutor

import boto3
import matplotlib.pyplot as plt
import psycopg

from aurora_lab import lab

dsql, rds = boto3.client("dsql"), boto3.client("rds")

# %% [markdown]
# ## 1 · No password, no instance
#
# A DSQL cluster has an identifier, but no name. So we give it a tag to find it by.
#
# It has no password, either. You sign a **token** with your AWS key, and that opens the door for 15 minutes [10.30].
# Once you're in, you can stay for an hour, and a transaction can last 5 minutes [10.11] [10.13].
#
# Time runs fast in the lab. The second cell slows it to normal, so you have time to think. (If you stop halfway, run
# `lab.clock(10)`. Otherwise, your next lesson will be slow.)


# %%
def shop():
    """The DSQL cluster with the tag `tickets`, or None."""
    for item in dsql.list_clusters()["clusters"]:
        found = dsql.get_cluster(identifier=item["identifier"])
        if found["tags"].get("Name") == "tickets" and found["status"] == "ACTIVE":
            return found
    return None


if not shop():
    made = dsql.create_cluster(deletionProtectionEnabled=False, tags={"Name": "tickets"})
    dsql.get_waiter("cluster_active").wait(identifier=made["identifier"])
HOST = shop()["endpoint"]
HOST

# %%
lab.clock(1)


def connect(**options):
    """A new connection to DSQL, with its own token."""
    token = dsql.generate_db_connect_admin_auth_token(HOST, "us-west-2")
    login = {"user": "admin", "password": token, "dbname": "postgres"}
    return psycopg.connect(host=HOST, **login, **options)


with connect() as session:
    print(session.execute("select current_user, now()").fetchone())

# %% [markdown]
# That's it: no engine version, no instance class, no login, no second endpoint for readers. (On AWS, you get a
# dialect of PostgreSQL 16. Choosing a newer version is still a preview [10.24].)
#
# The old shop, on Aurora, sets up its hall with these three statements, in **one transaction**: all of them, or none.

# %%
HALL = [
    "create table seat (number int primary key, buyer text)",
    "insert into seat select generate_series(1, 50)",
    "create index on seat (buyer)",
]

# %% [markdown]
# **Predict.** PostgreSQL accepts them. Which one does DSQL stop at?
#
# - **a** the first: it doesn't want numbers as keys
# - **b** the second
# - **c** the third

# %% predict="11.1"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("11.1", choice)

# %%
try:
    with connect() as session:  # one transaction, which commits at the end
        for statement in HALL:
            print(statement)
            session.execute(statement)
except psycopg.Error as error:
    print("Refused:", error)

# %% [markdown]
# ### 11.1 Set up the hall
#
# DDL, like `create`, changes the schema. DML, like `insert`, changes rows. DSQL doesn't mix the two in one transaction,
# so everything was undone.
#
# Create the table, the 50 seats, and the index. `run("...", "...")` runs each statement in its own transaction. One of
# the three will still be refused, and its error tells you what to write instead.


# %%
def run(*statements):
    """Run each statement in its own transaction, and print any errors."""
    with connect(autocommit=True) as desk:
        for statement in statements:
            try:
                desk.execute(statement)
            except psycopg.Error as error:
                print(error)


# %% exercise="11.1"
### BEGIN SOLUTION
run(HALL[0], HALL[1], "create index async on seat (buyer)")
### END SOLUTION

# %% check="11.1"
lab.check("11.1")

# %% [markdown]
# A transaction can make one schema change, and then it can't change rows [10.12]. Tools that run a whole migration in
# one transaction have to get used to that. Indexes are built in the background: `create index async` returns the ID of
# a job, which `run` doesn't print [10.22].
#
# ## 2 · Who waits?
#
# For comparison, here's the same hall on an Aurora cluster:

# %%
os.environ.update(PGUSER="clerk", PGPASSWORD="encore-encore-11", PGDATABASE="postgres")
rds.create_db_cluster(
    DBClusterIdentifier="old-shop",
    Engine="aurora-postgresql",
    MasterUsername="clerk",
    MasterUserPassword="encore-encore-11",
)
lab.cluster("old-shop").add()
OLD = rds.describe_db_clusters(DBClusterIdentifier="old-shop")["DBClusters"][0]["Endpoint"]
with psycopg.connect(host=OLD) as session:
    for statement in HALL:
        session.execute(statement)


# %%
def duel(ann, ben):
    """Both want seat 7. Ann writes first, then Ben. Neither commits."""
    for name, session in (("Ann", ann), ("Ben", ben)):
        begun, says = time.monotonic(), "written"
        try:
            session.execute("update seat set buyer = %s where number = 7", [name])
        except psycopg.Error as error:
            says = str(error).splitlines()[0]
        print(f"{name}: {says}, after {time.monotonic() - begun:.1f} s")


# %% [markdown]
# On Aurora, Ann's transaction locks the row, and Ben waits for her. (Here, he gives up after two seconds.)
#
# **Predict.** What happens on DSQL, while Ann hasn't committed yet?
#
# - **a** Ben waits there, too
# - **b** Ben's `update` fails right away
# - **c** both write, and both think they have the seat

# %% predict="11.2"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("11.2", choice)


# %%
def old():
    return psycopg.connect(host=OLD, options="-c lock_timeout=2s")


for service, how in (("Aurora", old), ("DSQL", connect)):
    print(service)
    ann, ben = how(), how()
    duel(ann, ben)
    ann.close()
    ben.close()


# %% [markdown]
# ### 11.2 Ben gets the seat
#
# Nobody waited, but there's only one seat. End the two transactions so that **Ben** gets it, and Ann finds out from an
# error. Nobody gives up: both have to commit.


# %%
def commit(name, session):
    """Commit, and print what the database says."""
    try:
        session.commit()
        print(f"{name}: committed")
    except psycopg.Error as error:
        print(f"{name}: {error}")


# %% exercise="11.2"
ann, ben = connect(), connect()
duel(ann, ben)
### BEGIN SOLUTION
commit("Ben", ben)
commit("Ann", ann)
### END SOLUTION

# %% check="11.2"
lab.check("11.2")

# %% [markdown] picture="11_at_commit.png"
# ![Two timelines. Ann begins and writes, Ben begins, writes and commits. Then Ann commits: has a row that
# she wrote been changed since she began? Yes: OC000](attachment:11_at_commit.png)
#
# `begin` takes a snapshot. Whatever you write stays private until `commit`. Only then does DSQL compare: has anyone
# else committed a change to the same row since your snapshot? If so, you get `OC000`, and your whole transaction is
# gone. The first to **commit** wins [10.10].
#
# This is called optimistic concurrency control. It hopes that people rarely collide. What if they do?
#
# ## 3 · The rush
#
# 24 customers, 8 offices, 50 free seats. A sale takes the first free seat, and then the money:

# %%
run("""create table if not exists payment (
  id uuid primary key default gen_random_uuid(),
  customer text, seat int, at timestamptz default now())""")


def take(session, customer, seat):
    session.execute("update seat set buyer = %s where number = %s", [customer, seat])
    pay = "insert into payment (customer, seat) values (%s, %s)"
    session.execute(pay, [customer, seat])


# %%
def sale(session, customer):
    """The SQL for one sale, without the commit."""
    free = "select min(number) from seat where buyer is null"
    (seat,) = session.execute(free).fetchone()
    take(session, customer, seat)


def sell(session, sale, customer):
    """Make a sale, and commit it."""
    sale(session, customer)
    session.commit()


tries_once = sell

# %% [markdown]
# `rush` opens the offices, and counts how many customers go home **happy**, meaning that `sell` ended without an error.
# `draw` shows every try. (Run the next three cells. You don't need to read them.)


# %%
OC000 = psycopg.errors.SerializationFailure  # its name in psycopg
EMPTY = ["delete from payment", "update seat set buyer = null"]
bars = []  # the tries of the last rush: office, begin, end, whether it sold
trial = {}  # what came of the rehearsal


def serve(session, sale, office, customer):
    """Sell to one customer, and record each try."""
    begins, happy = [], True

    def attempt(session, customer):
        begins.append(time.monotonic())
        sale(session, customer)

    try:
        sell(session, attempt, f"customer {customer}")
    except OC000:
        session.rollback()  # this customer goes home without a ticket
        happy = False
    ends = [*begins[1:], time.monotonic()]
    for begin, end in zip(begins or ends, ends, strict=True):
        bars.append((office, begin, end, happy and end == ends[-1]))


# %%
def rush(sale, offices=8):
    """Sell to 24 customers at once. Returns how many are happy, and the tries for each."""
    if sell is not tries_once:
        trial.update(lab.rehearse(sell, sale, connect))
    run(*EMPTY)
    bars.clear()

    def office(number):
        with connect() as session:
            for customer in range(number, 24, offices):
                serve(session, sale, number, customer)

    with ThreadPoolExecutor(offices) as pool:
        list(pool.map(office, range(offices)))
    happy = sum(sold for *_, sold in bars)
    return happy, round(len(bars) / max(1, happy), 1)


# %%
def draw(title):
    _, axes = plt.subplots(figsize=(9, 2.3), layout="tight")
    opened = min(begin for _, begin, _, _ in bars)
    for office, begin, end, sold in bars:
        look = {"color": "tab:blue"} if sold else {"color": "tab:orange", "hatch": "////"}
        axes.barh(office, end - begin, left=begin - opened, edgecolor="white", **look)
    axes.set(title=title, xlabel="seconds", ylabel="offices", yticks=[])
    plt.show()


# %% [markdown]
# **Predict.** `sell` tries once. How many of the 24 go home with a ticket?
#
# - **a** nearly all of them: there are twice as many seats
# - **b** about 12
# - **c** about 4

# %% predict="11.3"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("11.3", choice)

# %%
happy, tries = rush(sale)
print(happy, "of 24 are happy")
draw("One try each: blue has a ticket, striped got OC000")

# %% [markdown]
# ### 11.3 Everyone gets a ticket
#
# Rewrite `sell` so that it returns only when the sale is committed. Each customer pays once, for a seat that nobody
# else has. (A lock in Python won't do: the offices are in two cities.)
#
# `sale` is a function that gets passed in: call it as often as you need to, and `rush` keeps count. Catch `OC000`, and
# nothing else: trying again doesn't fix a typo.
#
# Before the rush, 20 customers try your `sell` one by one. For each of them, a rival buys the seat first, up to five
# times in a row.


# %% exercise="11.3"
def sell(session, sale, customer):
    """Make a sale, and return when it's committed."""
    ### BEGIN SOLUTION
    while True:
        try:
            sale(session, customer)
            session.commit()
            return
        except OC000:
            session.rollback()
            time.sleep(random.random() / 50)
    ### END SOLUTION


happy, tries = rush(sale)
print(happy, "of 24 are happy, after", tries, "tries each")
draw("Until it is committed")

# %% check="11.3"
lab.check("11.3")

# %% [markdown] tags=["instructor"]
# **11.3, 9 minutes.** The classic mistake is to retry only the `commit`. It succeeds, because there's nothing left to
# commit, and the customer finds someone else in their seat. Have learners look at `payment`. Ask what else is in a
# transaction like this at work. An email? A call to another service? Those would be repeated, too.

# %% [markdown]
# You have to redo everything since `begin`, starting with the **read**, because the seat may be gone. So don't put
# anything in there that you can't do twice, like sending an email.
#
# AWS also asks you to back off, meaning to pause before the next try [10.10]. With 8 offices, the pause makes no
# difference.
#
# ## 4 · Why do they collide?
#
# All offices want the **first** free seat. Let's have each of them take any free seat:


# %%
def anywhere(session, customer):
    free = "select number from seat where buyer is null order by random() limit 1"
    (seat,) = session.execute(free).fetchone()
    take(session, customer, seat)


print("first free seat:", tries, "tries per sale")
print("any free seat:  ", rush(anywhere)[1])
draw("Any free seat")

# %% [markdown]
# Same database, same retry, different query. Now the hall wants a screen in the lobby that shows **tickets sold**.
# Someone adds a counter, and the screen reads the view `lobby`.

# %%
run(
    "create table if not exists counter (id int primary key, sold bigint)",
    "insert into counter values (1, 0) on conflict do nothing",
    # Refused when it is run again: the view stays as it is.
    "create view lobby as select sold as total from counter",
)
EMPTY.append("update counter set sold = 0")


def counted(session, customer):
    anywhere(session, customer)
    session.execute("update counter set sold = sold + 1")


# %% [markdown]
# **Predict.** It's just one more small `update`. How many tries does a sale need now?
#
# - **a** barely more than one, as before
# - **b** the more offices are selling, the more tries
# - **c** two, no matter how many offices: one for the seat, one for the counter
#
# The experiment takes about 20 seconds.

# %% predict="11.4"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("11.4", choice)

# %%
OFFICES = (1, 2, 4, 8)
with_counter = [rush(counted, offices)[1] for offices in OFFICES]
with_counter

# %% [markdown]
# ### 11.4 Keep the screen, lose the crowd
#
# 1. Write `apart(session, customer)`, a sale that hardly ever needs a second try, even with 8 offices.
# 2. The screen has to stay correct. It reads `total` from the view `lobby`, and doesn't care where that number comes
#    from. (`create or replace view` changes a view.)


# %% exercise="11.4"
### BEGIN SOLUTION
def apart(session, customer):
    anywhere(session, customer)


run("create or replace view lobby as select count(*) as total from payment")
### END SOLUTION
print(rush(apart))
with connect() as session:
    print("The screen:", session.execute("select total from lobby").fetchone())

# %% check="11.4"
lab.check("11.4")

# %%
without = [rush(apart, offices)[1] for offices in OFFICES]
plt.figure(figsize=(7, 3.2), layout="tight")
plt.plot(OFFICES, with_counter, "s--", c="tab:orange", label="one counter for all")
plt.plot(OFFICES, without, "o-", c="tab:blue", label="apart")
plt.xticks(OFFICES)
plt.ylim(0)
plt.xlabel("offices")
plt.ylabel("tries per sale")
plt.legend()
plt.show()

# %% [markdown]
# When you design for DSQL, look out for this: a row that everyone changes. With locks, it's a line to wait in. Here,
# it's wasted work, and more offices make it worse. **Insert a row instead of changing one**, and count when you read.

# %% [markdown] tags=["instructor"]
# **11.4, 9 minutes.** Ask for rows like that in their own systems: a balance, an inventory count, `last_login`, the
# next invoice number. One counter row per office, summed up in the view, is a correct answer, too.

# %% [markdown]
# ## 5 · Nobody at the door
#
# The concert is sold out, so Ann and Ben are guards tonight. As long as people are in the hall, one of them has to
# stay. Both are tired, and both are honest: before they leave, they count.


# %%
run("create table if not exists guard (name text primary key, on_duty boolean)")


def may_leave(session, me, other):
    """Is anyone left if I go?"""
    (on_duty,) = session.execute("select count(*) from guard where on_duty").fetchone()
    return on_duty > 1


def an_hour_later(me, other):
    """The other guard is at home, asleep. Does this one stay?"""
    with connect() as session:
        leaves = may_leave(session, me, other)
        if leaves:
            session.execute("update guard set on_duty = false")
    print("an hour later,", me, "leaves, too" if leaves else "has to stay")


# %%
def evening():
    """Both ask at once, and leave if they can. Whoever stays asks again later."""
    both = "insert into guard values ('Ann', true), ('Ben', true)"
    run(both + " on conflict (name) do update set on_duty = true")
    ann, ben = connect(), connect()
    for session, me, other in ((ann, "Ann", "Ben"), (ben, "Ben", "Ann")):
        if may_leave(session, me, other):
            session.execute("update guard set on_duty = false where name = %s", [me])
    commit("Ann", ann)
    commit("Ben", ben)
    stay = [name for (name,) in ann.execute("select name from guard where on_duty")]
    print("on duty:", *stay or ["nobody"])
    if len(stay) == 1:
        an_hour_later(*stay, "Ben" if stay == ["Ann"] else "Ann")


# %% [markdown]
# **Predict.** Both commit. What happens?
#
# - **a** Ben gets `OC000`, and has to stay
# - **b** both go home
# - **c** neither can leave

# %% predict="11.5"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("11.5", choice)

# %%
evening()

# %% [markdown]
# Both counted two guards, and both were right. Then each changed a row that the other had only **read**. No row was
# written twice, so there was no conflict. This is called write skew, and a snapshot doesn't prevent it [10.7].
#
# ### 11.5 Hold the door
#
# Rewrite `may_leave` so that one of them stays. Rows you read with `select ... for update` are compared at `commit` as
# if you had written them [10.7]. The query has to read the rows themselves, so you can't use it on a count. On AWS, it
# has been able to read any rows since August 2026 [10.9]. Here, it still reads only one, found by its primary key.


# %% exercise="11.5"
def may_leave(session, me, other):
    """Is anyone left if I go?"""
    ### BEGIN SOLUTION
    look = "select on_duty from guard where name = %s for update"
    (stays,) = session.execute(look, [other]).fetchone()
    return stays
    ### END SOLUTION


evening()

# %% check="11.5"
lab.check("11.5")

# %% [markdown]
# In PostgreSQL, `for update` takes a lock, and others wait. Here, it locks nothing: it just makes sure that you find
# out. Look for rules like this in your own systems: "at least one", "at most ten", "never below zero across all
# accounts".
#
# ## 6 · Moving in
#
# The old shop has 10,000 customers, and they're coming along.

# %%
with psycopg.connect(host=OLD) as session:
    session.execute("""create table if not exists customer as
        select id, 'customer ' || md5(id::text) as name
        from generate_series(1, 10000) id""")
    customers = session.execute("select id, name from customer order by id").fetchall()


def load(session, rows):
    """Copy rows into the table `customer`, without a commit."""
    with session.cursor().copy("copy customer from stdin") as copy:
        for row in rows:
            copy.write_row(row)


run("create table if not exists customer (id int primary key, name text)")
print(len(customers), "customers, the first is", customers[0])

# %% [markdown]
# **Predict.** That's 400 KB of data. How many transactions does it take to load it?
#
# - **a** one
# - **b** four
# - **c** a hundred

# %% predict="11.6"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("11.6", choice)

# %%
try:
    with connect() as session:
        load(session, customers)
except psycopg.Error as error:
    print(error)

# %% [markdown]
# ### 11.6 Bring them all
#
# A transaction can change at most 3,000 rows, however small they are [10.11]. Row 3,001 undid everything loaded
# before it. Get all 10,000 into `customer`, each exactly once. (`customers[0:100]` is the first hundred.)

# %% exercise="11.6"
### BEGIN SOLUTION
for start in range(0, len(customers), 2500):
    with connect() as session:
        load(session, customers[start : start + 2500])
### END SOLUTION
with connect() as session:
    print(session.execute("select count(*) from customer").fetchone())

# %% check="11.6"
lab.check("11.6")

# %% [markdown]
# If the connection breaks, half of the rows may be there. So make a load like this safe to run twice, for example with
# `on conflict do nothing`.
#
# There's more to move than customers. DSQL has no triggers, no extensions, no temporary tables, no `truncate` [10.21].
# Since 2026, it does have foreign keys, sequences, JSONB and PL/pgSQL; older articles say otherwise [10.20]. (This lab
# doesn't have DSQL's PL/pgSQL yet.)
#
# ## 7 · What does it cost?
#
# Nothing is running, so there's nothing to pay by the hour. You pay for work, in units called **DPUs** [10.34]:
#
# | work | DPUs | minimum per transaction |
# |---|---|---|
# | compute | 1 per second | |
# | read | 0.00000183 per byte | 2,048 bytes |
# | write | 0.0000488 per byte | 1,024 bytes |

# %% [markdown]
# **A million** DPUs cost 8 dollars, and 100,000 a month are free (us-east-1, 2026-09) [8.21].
#
# One sale uses 5 ms of compute, reads 600 bytes and writes 300.
#
# **Predict.** The shop sells 50,000 tickets a month. What do these sales cost?
#
# - **a** nothing
# - **b** about 25 dollars
# - **c** about 190 dollars, like an Aurora cluster's instance

# %% predict="11.7"
choice = "?"
### BEGIN SOLUTION
choice = "a"
### END SOLUTION
lab.predict("11.7", choice)

# %% [markdown]
# ### 11.7 Find the break-even
#
# A `db.r6g.large` costs 0.26 dollars an hour (us-east-1, 2026-07) [8.16], and a month has 730 hours.
#
# 1. Put the DPUs of one sale into `dpus`.
# 2. How many sales a month would cost as much on DSQL as that instance does? Put that into `sales`. (Ignore the free
#    part, and storage.)

# %% exercise="11.7"
dpus, sales = ..., ...
### BEGIN SOLUTION
dpus = 0.005 + 2048 * 0.00000183 + 1024 * 0.0000488
sales = 0.26 * 730 / (8 / 1_000_000) / dpus
### END SOLUTION
print(dpus, "DPUs a sale;", sales, "sales a month")

# %% check="11.7"
lab.check("11.7")

# %% [markdown]
# That's about 150 sales every second, all month long. A shop that's busy on Friday nights never gets there. A workload
# that never rests does.
#
# | DSQL is a better fit for | Aurora is a better fit for |
# |---|---|
# | many small transactions that rarely collide | one row that everyone changes |
# | quiet hours: when idle, you only pay for storage [10.34] | steady load, day and night |
# | two Regions that both write [10.32] | triggers, extensions, temporary tables [10.21] |
# | | transactions longer than 5 minutes [10.11] |

# %% [markdown] tags=["instructor"]
# **11.7, 6 minutes.** The arithmetic is short, and the discussion is worth more. Have everyone name one system at work,
# and the table row that decides. Failed tries are work, too: on DSQL, a hot row costs money.

# %% [markdown]
# ## 8 · One on each coast
#
# Now Ann gets a cluster in Oregon, and Ben one in Virginia. They become one database as soon as each names the other
# [10.35]. A third Region, the **witness**, keeps a log, but you can't connect to it [10.32]. The three can even
# be on different continents, but the farther apart the two clusters are, the longer each `commit` takes [10.36].

# %%
virginia = boto3.client("dsql", region_name="us-east-1")
witness = {"witnessRegion": "us-east-2"}
anns = dsql.create_cluster(deletionProtectionEnabled=False, multiRegionProperties=witness)
both = {**witness, "clusters": [anns["arn"]]}
bens = virginia.create_cluster(deletionProtectionEnabled=False, multiRegionProperties=both)
both = {**witness, "clusters": [bens["arn"]]}
dsql.update_cluster(identifier=anns["identifier"], multiRegionProperties=both)


def at_home(client, cluster):
    """A connection to a cluster in the client's own Region."""
    client.get_waiter("cluster_active").wait(identifier=cluster["identifier"])
    host = cluster["endpoint"]
    token = client.generate_db_connect_admin_auth_token(host, client.meta.region_name)
    return psycopg.connect(host=host, user="admin", password=token, dbname="postgres")


# %% [markdown]
# Ann creates the table on her coast, and Ben adds seat 7 on his. Then they both want it. What has changed?

# %%
with at_home(dsql, anns) as session:
    session.execute(HALL[0])
with at_home(virginia, bens) as session:
    session.execute("insert into seat values (7)")

ann, ben = at_home(dsql, anns), at_home(virginia, bens)
duel(ann, ben)
commit("Ben", ben)
commit("Ann", ann)

# %% [markdown]
# Nothing. Two endpoints, one database, and the same `OC000`. So what's the second Region good for? Take Oregon down:

# %%
lab.fault("region", "us-west-2")
try:
    ben.execute("update seat set buyer = 'sold while Oregon was down'")
    commit("Ben", ben)
finally:
    lab.fault("region", "us-west-2", "undo")
with at_home(dsql, anns) as session:
    print("Ann sees:", session.execute("select buyer from seat").fetchone())

# %% [markdown]
# Ben kept selling, with no failover. When Oregon came back, nothing was missing.
#
# To get rid of the database, you delete both clusters. The first one waits for the second [10.35].

# %%
print(dsql.delete_cluster(identifier=anns["identifier"])["status"])
print(virginia.delete_cluster(identifier=bens["identifier"])["status"])

# %% [markdown]
# ## Clean up

# %%
if shop():
    dsql.delete_cluster(identifier=shop()["identifier"])
lab.cluster("old-shop").delete()
lab.clock(10)
lab.progress()

# %% [markdown]
# ## What was real
#
# | real here | simulated here | only on AWS |
# |---|---|---|
# | nobody waits, and `OC000` comes at `commit` | one PostgreSQL server keeps the rows | three AZs [10.3] |
# <!-- held by test_conflicting_updates_do_not_block_and_second_commit_fails | test_killed_region_keeps_commits_and_discards_open_transaction -->
# | write skew, and `for update` to prevent it | copies of the tables, compared at `commit` | only the changed keys are compared [10.5] |
# <!-- held by test_write_skew_is_prevented_only_by_select_for_update | test_transaction_reads_snapshot_from_begin_and_concurrent_insert_conflicts, test_concurrent_random_transfers_match_serial_execution -->
# | a token for one cluster, which expires | the key that signs it is a dummy | IAM decides who may connect [10.30] |
# <!-- held by test_sigv4_verification_rejects_wrong_action_cluster_expiry_or_signature | test_sigv4_verification_rejects_wrong_action_cluster_expiry_or_signature -->
# | one database in two Regions | both endpoints lead to one server | at `commit`, a trip between Regions [10.5] |
# <!-- held by test_linked_clusters_share_data_and_detect_cross_region_conflicts | test_peer_keeps_committing_while_one_region_is_down -->
# | 3,000 rows, one schema change | | a bill in DPUs [10.34] |
# <!-- held by test_transaction_is_limited_to_3000_rows_and_one_ddl_statement | -->

# %% [markdown]
# ## One more question
#
# There's no writer to fail here, and nobody holds a lock. But a `delete` without a `where` is committed like anything
# else, and both coasts see it right away.
#
# DSQL can give you a new cluster with the data from just before the mistake, if you've turned on point-in-time recovery
# first. It's off by default, and goes back 35 days at most [10.37]. But the new cluster doesn't have the tickets you've
# sold since. How do you get the old rows back, and keep the new ones?
