# ---
# jupyter:
#   jupytext:
#     formats: ipynb,py:percent
#   aurora_lab:
#     lesson: "18"
#     title: Hands-on with Aurora MySQL
#     minutes: 60
#     objectives:
#       - bring a dump into Aurora MySQL, without the rights of root
#       - add a reader, and say why it needs no relay log
#       - get a client with one long-lived connection through a failover
#       - rewind a cluster in place, and know what you lose
#       - read the binlog, and say what it costs
#     when_late: Leave out part 4 (18.5). Nothing later depends on it.
#   kernelspec:
#     display_name: Python 3 (ipykernel)
#     language: python
#     name: python3
# ---

# %% [markdown]
# ## A school moves in
#
# A school keeps its grades in MySQL, on a server under the stairs. Today you'll move them to **Aurora MySQL**. The SQL
# and the drivers stay the same. What changes is everything you used to do as root.
#
# The first cell downloads MySQL (60 MB) if the lab doesn't have it yet.

# %% [markdown] tags=["instructor"]
# | exercise | 18.1 | 18.2 | 18.3 (extra) | 18.4 | 18.5 | 18.6 | 18.7 (extra) |
# |---|---|---|---|---|---|---|---|
# | minutes | 6 | 5 | 8 | 4 | 5 | 3 | 5 |
#
# Each machine downloads MySQL once. If a whole class would do that at the same time, have them run the first cell the
# day before. On a Mac without Xcode's command line tools, the first cluster also downloads a C compiler.

# %%
import os
from datetime import timedelta

import boto3
import pymysql

from aurora_lab import lab

os.environ.update(MYSQL_PWD="chalk-dust-18")
rds = boto3.client("rds")
school = lab.cluster("school")
ready = lab.mysql(needed=True)

# %% [markdown]
# ## 1 · A cluster
#
# New to AWS? A **cluster** holds the data, in a storage **volume**. Its **instances** are the servers: one **writer**,
# and any readers. Each runs in an Availability Zone (**AZ**), roughly a data center. Clients connect to an
# **endpoint**, a DNS name. `rds` is AWS's API, and `school` is the lab's helper. Lesson 03 has the full tour. Numbers in
# square brackets point to the course's sources.

# %% [markdown]
# ### 18.1 Create it
#
# Create the cluster with `rds.create_db_cluster`. Then give it a writer with `school.add(name, zone)`: `school-a`, in
# `us-west-2a`. That can take a minute. If you make a mistake, run `school.delete()`, and then the corrected cell.
#
# | argument | value |
# |---|---|
# | `DBClusterIdentifier`, `DatabaseName` | both `school` |
# | `Engine` | `aurora-mysql` [1.20] |
# | `MasterUsername`, `MasterUserPassword` | `teacher`, `chalk-dust-18` |
# | `BacktrackWindow` | 24 hours, in seconds |
#
# **Backtrack** lets you rewind the cluster, and you'll need it later. You can't turn it on for a cluster that already
# exists [12.11].

# %% exercise="18.1"
### BEGIN SOLUTION
rds.create_db_cluster(
    DBClusterIdentifier="school",
    Engine="aurora-mysql",
    DatabaseName="school",
    MasterUsername="teacher",
    MasterUserPassword="chalk-dust-18",
    BacktrackWindow=24 * 3600,
)
school.add("school-a", "us-west-2a")
### END SOLUTION
lab.map()

# %% check="18.1"
lab.check("18.1")

# %% [markdown]
# Now connect with `mysql`. It takes the password and the port from the environment. `@@aurora_server_id` is the
# instance that answers.

# %%
cluster = school.about()
os.environ.update(WRITER=cluster["Endpoint"], READER=cluster["ReaderEndpoint"])
os.environ.update(MYSQL_TCP_PORT=str(cluster["Port"]))
# !mysql -h "$WRITER" -u teacher -t -e "select @@aurora_server_id, aurora_version()"

# %% [markdown]
# **Predict.** Here are three old habits: a connection without TLS, a quick `set global`, and a table in memory. How many
# of them still work? Make up your mind, then run the cell.

# %%
# !mysql -h "$WRITER" -u teacher --ssl-mode=DISABLED -e "select 1"
# !mysql -h "$WRITER" -u teacher -e "set global max_connections = 500"
# !mysql -h "$WRITER" -u teacher school -e "create table quick (n int) engine = MEMORY"

# %% [markdown]
# None. Version 8.4 requires TLS by default [12.19]. The master user isn't root: it has no `SUPER` privilege [12.22]. And
# every table uses the storage engine InnoDB, so convert any MyISAM tables before you move [12.12].
# Settings live in *parameter groups*, which you can try in an extra at the end (18.3).
#
# ## 2 · The dump
#
# Here's what `mysqldump` wrote on the old server, a little shortened:

# %%
school.create_dump("school.sql")
# !cat school.sql

# %% [markdown]
# **Predict.** You feed it to `mysql` as it is. How far does it get?
#
# - **a** to the end
# - **b** to the view, whose `DEFINER` (the user it runs as) doesn't exist here
# - **c** not even to the first table

# %% predict="18.2"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("18.2", choice)

# %%
# !mysql -h "$WRITER" -u teacher school < school.sql

# %% [markdown]
# ### 18.2 Bring it in
#
# Load the dump, so that both tables have their rows, and **`select * from averages` works**. Try that query yourself: an
# import without errors doesn't prove it.
#
# Real dumps are too big for an editor, so leave the file as it is, and filter it on its way in. For example,
# `grep -v -e ONE -e TWO school.sql | mysql ...` leaves out the lines with either word.

# %% exercise="18.2" language="bash"
# mysql -h "$WRITER" -u teacher school -e "drop view if exists averages;
#   drop table if exists students, grades"  # every try starts from scratch
# ### BEGIN SOLUTION
# grep -v -e SQL_LOG_BIN -e GTID_PURGED -e DEFINER= school.sql |
#   mysql -h "$WRITER" -u teacher --database=school
# mysql -h "$WRITER" -u teacher school -t -e "select * from averages"
# ### END SOLUTION

# %% check="18.2"
lab.check("18.2")

# %% [markdown]
# The `SQL_LOG_BIN` and `GTID_PURGED` lines are meant for setting up a replica. Next time,
# `mysqldump --set-gtid-purged=OFF` leaves them out.
#
# The definer is sneakier: Aurora accepts one that doesn't exist [12.20], and you only find out when somebody
# uses the view.

# %% [markdown]
# ## 3 · A reader
#
# A MySQL replica starts from a copy of the data. Then it fetches the source's **binlog**, its log of changes, into a
# **relay log**, and repeats every write on its own disk.
#
# **Predict.** On Aurora, the binlog is off by default [12.18], and you haven't turned it on. You ask for a reader. What
# happens on AWS?
#
# - **a** you're told to turn the binlog on first
# - **b** Aurora turns it on for you
# - **c** you get a reader, and the binlog stays off

# %% predict="18.4"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("18.4", choice)

# %% [markdown]
# ### 18.4 Add a reader
#
# 1. Add `school-b`, in a different AZ from the writer, such as `us-west-2b`.
# 2. Write a `query` that selects `@@aurora_server_id` and `@@innodb_read_only`. That's how a session finds out whether
#    it's on a reader [12.23]. The cell sends it to the **reader endpoint**.

# %% exercise="18.4"
query, said = "select ...", []
if "school-b" not in school.instances():
    ...  # add it here, so that you can run the cell again
### BEGIN SOLUTION
if "school-b" not in school.instances():
    school.add("school-b", "us-west-2b")
query = "select @@aurora_server_id, @@innodb_read_only"
### END SOLUTION
school.settle()
# said = !mysql -h {os.environ["READER"]} -u teacher -t -e "{query}"
print(*said, sep="\n")

# %% check="18.4"
lab.check("18.4")

# %% [markdown]
# An Aurora reader has no data of its own to keep up to date: it reads the writer's volume [12.23]. The writer sends it
# InnoDB's redo log (its write-ahead log), but only to refresh the pages in its cache [2.38]. There's no write to repeat,
# so there's no relay log. To see how far behind a reader is, you query a table, not `show replica status` [12.23].
#
# **This is where the lab cheats.** It runs ordinary MySQL, which can't share a volume. So its reader is an ordinary
# replica, and its binlog is always on. The second command gives that away:

# %% language="bash"
# mysql -h "$READER" -u teacher -t -e "select server_id, replica_lag_in_milliseconds
#   from information_schema.replica_host_status"
# mysql -h "$READER" -u teacher -E -e "show replica status" | sed -n /Relay_Log_File/p

# %% [markdown]
# ## 4 · Failover, with the driver you have
#
# The school's exam program uses PyMySQL, and keeps one connection open all day. When it loses that connection, it opens
# a new one. That has worked for years.
#
# In `school.exam`, ten students hand in their answers. After an error, a student tries again, up to five times. Halfway
# through, the cluster fails over. The old writer comes back as a reader [3.13], and for a moment, DNS still points to it
# [3.16].
#
# **Predict.** The program reconnects at exactly that moment. For how long do the students get errors?
#
# - **a** for one try
# - **b** until DNS is right again
# - **c** for the rest of the exam

# %% predict="18.5"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("18.5", choice)

# %% [markdown]
# ### 18.5 Get all ten answers
#
# Run the cell as it is, and read the errors (one that repeats is only printed once). Then fix `hand_in`, so that all ten
# answers arrive. Keep using one connection for as long as it works. `school.connect()` calls `pymysql.connect` with
# the writer endpoint.

# %% exercise="18.5"
session = school.connect()


def hand_in(number):
    try:
        session.cursor().execute("insert into answers (number) values (%s)", [number])
    except pymysql.OperationalError as error:
        if error.args[0] in (2006, 2013):  # the connection is lost
            session.connect()  # a new one, to the same host name
        raise  # the student sees the error, and tries again


### BEGIN SOLUTION
def hand_in(number):
    try:
        session.cursor().execute("insert into answers (number) values (%s)", [number])
    except pymysql.OperationalError as error:
        if error.args[0] in (2006, 2013, 1290):  # lost, or led to a reader
            session.connect()
        raise


### END SOLUTION
school.exam(hand_in)

# %% check="18.5"
lab.check("18.5")

# %% [markdown]
# The connection was healthy. It just led to the wrong instance, so a pool's `ping` wouldn't have noticed, either. AWS's
# drivers avoid the problem: they ask the cluster who the writer is, instead of DNS [7.13].
#
# ## 5 · Rewind a mistake
#
# The teachers are entering grades. Somebody wants to delete one, and forgets the `where`.

# %%
mistake = school.delete_by_mistake()
# !mysql -h "$WRITER" -u teacher school -t -e "select * from grades"

# %% [markdown]
# **Predict.** Grades 1 to 9 are gone, and grade 10 came in afterward. You rewind the cluster to just before the
# `delete`. Which grades will it have?
#
# - **a** all ten
# - **b** 1 to 9
# - **c** 1 to 8, as in the dump

# %% predict="18.6"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("18.6", choice)

# %% [markdown]
# ### 18.6 Backtrack
#
# Get grades 1 to 9 back with `rds.backtrack_db_cluster`. It takes a `DBClusterIdentifier`, and a time in `BacktrackTo`.
# `mistake` holds the time at which the `delete` ran, just before its commit. Subtract a `timedelta` to be safe, but
# look at when grade 9 came in. If you miss, just try again: a cluster can also be moved **forward** [12.17].

# %% exercise="18.6"
### BEGIN SOLUTION
rds.backtrack_db_cluster(
    DBClusterIdentifier="school",
    BacktrackTo=mistake - timedelta(seconds=1),
)
### END SOLUTION
school.settle()
# !mysql -h "$WRITER" -u teacher school -t -e "select * from grades"

# %% check="18.6"
lab.check("18.6")

# %% [markdown]
# Same cluster, same endpoints, and on AWS it takes minutes, where a restore can take hours [12.17]. But all connections
# are closed, and the **whole cluster** goes back [12.11], so you can't get all ten grades this way. If you can't
# afford to lose what came later, restore to a new cluster instead, as in lesson 12.

# %% [markdown]
# ## 6 · The binlog
#
# Readers and backups don't need the binlog [12.3]. You only need it if something **outside** the cluster follows your
# changes, such as a search index or a data warehouse. So what does it cost?
#
# **Predict.** An essay is 10 KB long. The teacher adds one point to its grade. How much does that commit write to the
# binlog?
#
# - **a** a few hundred bytes
# - **b** about 10 KB
# - **c** about 20 KB

# %% predict="18.7"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("18.7", choice)

# %%
school.sql("create table if not exists essays (id int primary key, points int, essay text)")
school.sql("replace into essays values (1, 70, repeat('blah ', 2000))")
school.logged("update essays set points = points + 1")  # runs it, then reads the binlog

# %% [markdown]
# The row is in there twice, with all its columns: as it was, and as it is now [12.18]. The other four events are
# overhead, however small the change. Your turn: what does a tiny row cost? And an `update` that changes nothing?

# %%
school.logged("update grades set points = points + 1 where id = 1")

# %% [markdown]
# On AWS, those bytes are extra writes on your bill [12.18], and commits get slower [12.3]. AWS puts the overhead at up
# to 50%, or about 13% with its *enhanced binlog* [12.25]. The lab can't show you that slowdown: its binlog is always on.

# %% [markdown]
# ## If you have time: no my.cnf
#
# (If you don't, skip to "Clean up".)
#
# **Predict.** A new student's name has 21 characters, and the column is a `varchar(12)`. The old server would refuse it.
# What does this one do?
#
# - **a** it refuses the name, too
# - **b** it stores the first 12
# - **c** it stores all 21

# %% predict="18.3"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("18.3", choice)

# %%
# !mysql -h "$WRITER" -u teacher school \
#   -e "replace into students values (5, 'Maximiliana Rodriguez')"
# !mysql -h "$WRITER" -u teacher school -t -e "select * from students"

# %% [markdown]
# No error! The setting `sql_mode` decides that, and on Aurora it isn't strict by default [12.21]. There's no `my.cnf`
# file to edit: settings live in a **parameter group**, and you can't change the default one [12.22].

# %% [markdown]
# ### 18.3 Make it strict
#
# Get `sql_mode` to be `STRICT_TRANS_TABLES` for every client of the writer. After that, the cell above should fail.
#
# The answer cell starts by creating a group of your own. Pass `**group` to the next two calls, too:
#
# 1. `rds.modify_db_cluster_parameter_group` sets the value. `Parameters` is a list of dicts, each with a
#    `ParameterName`, a `ParameterValue` and an `ApplyMethod`, here `immediate`.
# 2. `rds.modify_db_cluster` gives the group to the cluster that you name in `DBClusterIdentifier`.
# 3. Is that enough? Look at what the cell prints. If you need a restart, that's `rds.reboot_db_instance`, with a
#    `DBInstanceIdentifier`. A failover changes the writer: `school.writer()` is its name. (`school.settle()`
#    waits until everything is available.)

# %% exercise="18.3"
group = {"DBClusterParameterGroupName": "school-settings"}
school.create_group("school-settings")
### BEGIN SOLUTION
strict = {"ParameterName": "sql_mode", "ParameterValue": "STRICT_TRANS_TABLES"}
rds.modify_db_cluster_parameter_group(
    **group,
    Parameters=[{**strict, "ApplyMethod": "immediate"}],
)
rds.modify_db_cluster(DBClusterIdentifier="school", **group, ApplyImmediately=True)
school.settle()
rds.reboot_db_instance(DBInstanceIdentifier=school.writer())
### END SOLUTION
school.settle()
print(*school.about()["DBClusterMembers"], sep="\n")

# %% check="18.3"
lab.check("18.3")

# %% [markdown]
# ## If you have time: a binlog for a warehouse
#
# ### 18.7 Turn it on
#
# The school board's data warehouse is going to follow the grades. Do what it takes on AWS [12.24]:
#
# 1. The warehouse may be down for a long weekend, so keep the log for three days:
#    `school.sql("call mysql.rds_set_configuration('binlog retention hours', ...)")`.
# 2. Set `binlog_format` to `ROW` in your group from 18.3. This parameter can't be applied right away: its `ApplyMethod` is
#    `pending-reboot`.
# 3. Reboot the writer, as in 18.3.

# %% exercise="18.7"
### BEGIN SOLUTION
school.sql("call mysql.rds_set_configuration('binlog retention hours', 72)")
row = {"ParameterName": "binlog_format", "ParameterValue": "ROW"}
rds.modify_db_cluster_parameter_group(
    DBClusterParameterGroupName="school-settings",
    Parameters=[{**row, "ApplyMethod": "pending-reboot"}],
)
rds.reboot_db_instance(DBInstanceIdentifier=school.writer())
### END SOLUTION
school.settle()
print(*school.about()["DBClusterMembers"], sep="\n")

# %% check="18.7"
lab.check("18.7")

# %% [markdown]
# There's one more cost. With the binlog on, a backtrack is refused unless you force it [12.11]: the warehouse would
# already have changes that the cluster has undone.
#
# ## Clean up
#
# School's out. This also works after a kernel restart. (To go on with the lesson after one, run `lab.resume()`.)

# %%
from aurora_lab import lab

school = lab.cluster("school")
school.delete()
school.delete_group("school-settings")
lab.progress()

# %% [markdown]
# ## What was real
#
# | real here | simulated here | only on AWS |
# |---|---|---|
# | MySQL, `mysql`, PyMySQL, TLS | the master user's rights and Aurora's defaults, set on ordinary MySQL | Aurora's own engine [2.11] |
# <!-- held by test_mysql_connector_sqlalchemy_and_mysql_cli_connect_by_endpoint_name | test_rds_superuser_role_grants_match_aws_guide, test_default_sql_mode_is_not_strict_and_truncates_long_values -->
# | a reader refuses writes | it has a copy of the data, and a relay log | one volume, shared by all instances [12.23] |
# <!-- held by test_write_on_reader_fails_with_read_only_error_1290 | test_reader_replicates_commits_and_rejects_writes -->
# | a failover loses no commit | it takes seconds, and the exam delays the DNS update on purpose | often under 30 s [4.8] |
# <!-- held by test_replica_promotion_under_load_loses_no_acknowledged_commit | test_alternative_answers_pass_and_print_expected_mysql_output -->
# | the data goes back and forth | Backtrack is a restore in place | a fee for the changes it keeps [8.7] |
# <!-- held by test_backtrack_restores_deleted_rows_on_writer_and_reader | test_backtrack_moves_volume_back_and_forward_within_backup_window -->
# | the binlog's events, and their sizes | it's on, whatever `binlog_format` says | slower commits once it's on [12.3] |
# <!-- held by test_alternative_answers_pass_and_print_expected_mysql_output | test_alternative_answers_pass_and_print_expected_mysql_output -->

# %% [markdown]
# ## One more question
#
# The school gained a reader that can take over, and a way back from mistakes. It gave up root. Amazon RDS also runs
# plain MySQL: would that have been enough? Which single requirement decides it? That's lesson 13.
