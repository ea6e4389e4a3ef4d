# ---
# jupyter:
#   jupytext:
#     formats: ipynb,py:percent
#   aurora_lab:
#     lesson: "00"
#     title: Start here
#     minutes: 30
#     objectives:
#       - run cells, commit to predictions, and have your work checked
#       - get hints, see your progress, and start over
#       - create your first Aurora cluster, write a row to it, and remove it
#     when_late: Skip 00.5. Nothing later depends on it.
#   kernelspec:
#     display_name: Python 3 (ipykernel)
#     language: python
#     name: python3
# ---

# %% [markdown]
# ## Your own piece of AWS
#
# This notebook talks to the **lab**: a small AWS Region that runs on this machine. (A Region is a place where AWS runs
# its services.) You create database clusters with the same tools you'd use on AWS, and real PostgreSQL servers start
# behind them. Nothing costs money, and nothing you break here matters.
#
# Click into the next cell and press **Shift-Enter**. That runs it.

# %% [markdown] tags=["instructor"]
# | exercise | 00.1 | 00.2 | 00.3 | 00.4 | 00.5 | 00.6 |
# |---|---|---|---|---|---|---|
# | minutes | 7 | 6 | 5 | 5 | 4 | 3 |

# %%
import os

import boto3

from aurora_lab import lab

os.environ.update(PGUSER="me", PGPASSWORD="first-steps-1", PGDATABASE="postgres")
rds = boto3.client("rds")
lab.map()

# %% [markdown]
# The map is empty: there is no cluster yet. `boto3` is AWS's own library for Python, and `rds` now talks to Amazon RDS,
# the service that Aurora belongs to.
#
# A red error? Look for the plain English in it: that's what went wrong.
#
# ## 1 · Predict, do, check
#
# Every experiment starts with a question. Nobody grades your answer, but commit to one **before** you look: a wrong
# guess makes the right answer stick.
#
# **Predict.** You ask `rds` which versions of Aurora PostgreSQL it offers. Who answers?
#
# - **a** AWS, over the internet
# - **b** a program on this machine
# - **c** nobody: you have no account
#
# Click your choice, or put its letter between the quotes and run the cell.

# %% predict="00.1"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("00.1", choice)

# %%
print(rds.meta.endpoint_url)
found = rds.describe_db_engine_versions(Engine="aurora-postgresql")
for item in found["DBEngineVersions"]:
    print(item["Engine"], item["EngineVersion"], item["Status"])

# %% [markdown]
# The address in the first line, 127.0.0.1, is this machine.
#
# ### 00.1 Give an answer
#
# Put one of the versions you just saw into the variable `version`, as a string: replace the three dots. Run the cell,
# then the check below it.

# %% exercise="00.1"
version = ...
### BEGIN SOLUTION
version = found["DBEngineVersions"][0]["EngineVersion"]
### END SOLUTION

# %% check="00.1"
lab.check("00.1")

# %% [markdown]
# Green means done. If it isn't green, the card tells you **what the check saw** and what it expected. The check looks
# at the region and its databases, not at your code, so how you got there is up to you. Check as often as you like.
#
# ## 2 · A mistake in somebody else's script
#
# A colleague sends you a command for the **AWS CLI**, AWS's command-line tool. (In a notebook, such a line starts with
# `!`.) It's supposed to create an Aurora cluster named `first`.
#
# **Predict.** One of its values has a typo. What will the region do?
#
# - **a** guess what you meant
# - **b** create a cluster that doesn't work
# - **c** say what's wrong, and create nothing

# %% predict="00.2"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("00.2", choice)

# %% [markdown]
# ### 00.2 Fix it
#
# Run the cell, read the last line of the output, fix the script, and run it again. Stuck? Run `lab.hint("00.2")` in a
# cell of your own: each time, it gives you one more hint.

# %% exercise="00.2"
os.environ["ENGINE"] = "aurora-postgres"
### BEGIN SOLUTION
os.environ["ENGINE"] = "aurora-postgresql"
### END SOLUTION
# !aws rds create-db-cluster --db-cluster-identifier first --engine "$ENGINE" \
#   --master-username "$PGUSER" --master-user-password "$PGPASSWORD" \
#   --query DBCluster.Status --output text

# %% check="00.2"
lab.check("00.2")

# %%
lab.map()

# %% [markdown]
# ## 3 · The first instance
#
# An Aurora cluster is a **cluster volume**, which holds the data, plus **DB instances**, which run the queries [1.1]. A
# cluster created through the API starts with no instances [1.26], as the map shows. (Brackets mark a claim's source:
# click them, or run `lab.fact("1.26")`. A word with a dotted underline is a link to its definition. Ignore what the map
# says about storage nodes for now; that's for lessons 01 and 04.)
#
# **Predict.** What can you do with a cluster that has no instance?
#
# - **a** read, but not write
# - **b** no SQL at all: there's nobody to answer
# - **c** anything: the volume answers

# %% predict="00.3"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("00.3", choice)

# %% [markdown]
# Let's try. `psql` is PostgreSQL's command-line client, and `-c` gives it a statement to run, in double quotes.

# %%
cluster = rds.describe_db_clusters(DBClusterIdentifier="first")["DBClusters"][0]
os.environ["WRITER"] = cluster["Endpoint"]
# !psql -h "$WRITER" -c "select 1"

# %% [markdown]
# ### 00.3 Add an instance
#
# Create a DB instance named `first-1` in the cluster `first`, with the engine `aurora-postgresql` and the instance
# class `db.t4g.medium` (that's its size). Then wait until it's available.
#
# `rds.create_db_instance(...)` creates it. What the CLI calls `--db-cluster-identifier` is `DBClusterIdentifier` in
# boto3; the same goes for `DBInstanceIdentifier` and `DBInstanceClass`.
#
# `rds.get_waiter("db_instance_available").wait(...)` waits for it. Pass it the instance's name, as in the first call:
# `DBInstanceIdentifier="first-1"`.

# %% exercise="00.3"
### BEGIN SOLUTION
rds.create_db_instance(
    DBInstanceIdentifier="first-1",
    DBClusterIdentifier="first",
    Engine="aurora-postgresql",
    DBInstanceClass="db.t4g.medium",
)
rds.get_waiter("db_instance_available").wait(DBInstanceIdentifier="first-1")
### END SOLUTION
lab.map()

# %% check="00.3"
lab.check("00.3")

# %% [markdown]
# That's an Aurora cluster: a volume, one instance, and two names to connect to. The **writer endpoint** leads to the
# instance that accepts writes [3.1]. The **reader endpoint** leads to the readers, or to the writer if there aren't any
# [3.11]. `us-west-2a` on the map is an **availability zone** (AZ): a location that can fail without taking the others
# down. The tier, also on the map, matters once there are readers: it decides which of them takes over if the writer
# fails.
#
# ## 4 · Write something
#
# **Predict.** You insert a row in a transaction, then close psql without a `commit`. What does the next session see?
#
# - **a** the row
# - **b** no row
# - **c** an error, until someone commits

# %% predict="00.4"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("00.4", choice)

# %% language="bash"
# psql -q -h "$WRITER" <<'SQL'
# create table trial (word text);
# begin;
# insert into trial values ('lost?');
# SQL
# psql -h "$WRITER" -c "select * from trial"

# %% [markdown]
# ### 00.4 Leave a note
#
# Connect to the writer endpoint, create a table `notes` with a column `note` of type `text`, and leave at least three
# notes in it. A cell that starts with `%%bash` works like a terminal.
#
# Or use a real terminal: File > New > Terminal. It doesn't know this notebook's variables, so type `aurora-lab psql
# first` there to reach the writer endpoint. The password is in the first cell. (If you hand this notebook in, your
# commands have to be in its cell, too.)

# %% exercise="00.4" language="bash"
# ### BEGIN SOLUTION
# psql -h "$WRITER" <<'SQL'
# create table notes (note text);
# insert into notes values ('a cell runs with Shift-Enter'),
#   ('a check looks from outside'), ('what is not committed is gone');
# select * from notes;
# SQL
# ### END SOLUTION

# %% check="00.4"
lab.check("00.4")

# %% [markdown]
# ## 5 · Who's there?
#
# **Predict.** Aurora has a function that tells you which instance you're connected to [7.34]. You connect to the host
# name in `$WRITER`. What will it say?
#
# - **a** `first`
# - **b** `first-1`
# - **c** the host name in `$WRITER`

# %% predict="00.5"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("00.5", choice)

# %% [markdown]
# ### 00.5 Ask it
#
# Run `select aurora_db_instance_identifier()` through the writer endpoint, and keep the answer in the variable `who`.
# `who = !command` stores the lines that a command prints, and `psql -At` prints just the values.

# %% exercise="00.5"
who = ...
### BEGIN SOLUTION
# who = !psql -h "$WRITER" -Atc "select aurora_db_instance_identifier()"
### END SOLUTION
print(who)

# %% check="00.5"
lab.check("00.5")

# %% [markdown]
# An endpoint is just a name. Tomorrow there may be a different instance behind it; in lesson 05, you'll make that
# happen.
#
# So it's better to look things up than to type in what you saw. That also matters if you hand in a notebook: its
# answers run again in a new region, where measurements come out differently.
#
# ## 6 · Clean up
#
# **Predict.** You delete the cluster while it still has an instance. What happens?
#
# - **a** both are deleted
# - **b** the region refuses
# - **c** the cluster is deleted, and the instance stays

# %% predict="00.6"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("00.6", choice)

# %%
# !aws rds delete-db-cluster --db-cluster-identifier first --skip-final-snapshot

# %% [markdown]
# ### 00.6 Remove both
#
# Delete the instance, then the cluster. You don't need a final snapshot (a last backup), so pass
# `SkipFinalSnapshot=True`. Wait until both are gone, with the waiters `db_instance_deleted` and `db_cluster_deleted`.

# %% exercise="00.6"
### BEGIN SOLUTION
rds.delete_db_instance(DBInstanceIdentifier="first-1")
rds.get_waiter("db_instance_deleted").wait(DBInstanceIdentifier="first-1")
rds.delete_db_cluster(DBClusterIdentifier="first", SkipFinalSnapshot=True)
rds.get_waiter("db_cluster_deleted").wait(DBClusterIdentifier="first")
### END SOLUTION
lab.map()

# %% check="00.6"
lab.check("00.6")

# %%
lab.progress()

# %% [markdown]
# ## Would this get the points?
#
# If a teacher grades your notebook, it's run again from top to bottom, in a new region. Your earlier tries won't be
# there, and neither will anything that you did in a terminal.
#
# Try it now: press **Points** in the toolbar above the notebook. That saves the notebook, runs it as a grader would,
# and tells you what each exercise would get. Your own region and your progress stay as they are.
#
# No such button in your editor? Save the notebook, and type `aurora-lab points 00` in a terminal.

# %% [markdown]
# ## When something goes wrong
#
# | what happened | what to do |
# |---|---|
# | a cell never finishes | press the square (Interrupt) above the notebook |
# | a name "is not defined" | Python was restarted and forgot it: `lab.resume()` brings it back. (Run `from aurora_lab import lab` first.) |
# | you closed everything | start the lab the way you did the first time; your clusters and notebooks are still there |
# | you want to start this lesson over | run `aurora-lab reset 00` in a terminal; your old notebook goes to the folder `backups` |
# | you want an empty region | `aurora-lab reset` |
# | nothing works | `aurora-lab doctor` tells you what's missing |

# %% [markdown]
# ## What was real
#
# | real here | simulated here | only on AWS |
# |---|---|---|
# | boto3, the AWS CLI, psql | the RDS API: a program on this machine | machines in three buildings |
# <!-- held by test_aws_cli_creates_cluster_fails_over_and_registers_scalable_target, test_psql_connects_by_endpoint_name_with_tls | test_aws_cli_creates_cluster_fails_over_and_registers_scalable_target, test_unknown_cluster_name_or_foreign_arn_returns_not_found -->
# | PostgreSQL, its transactions, its errors | instance classes: here, every server is as fast as your machine | an instance of exactly that size |
# <!-- held by test_writer_endpoint_reaches_writer_and_reader_endpoint_all_readers | test_instance_class_changes_neither_cpu_affinity_nor_priority -->
# | the endpoint's name, and TLS to it | some error messages end in friendly advice | AWS's exact wording |
# <!-- held by test_endpoint_names_have_aurora_format, test_psql_connects_with_verify_full_and_channel_binding | test_unimplemented_operation_or_parameter_gets_501 -->
# | what psql shows | a new cluster takes seconds, not minutes | bills |
# <!-- held by test_psql_connects_by_endpoint_name_with_tls | test_boto3_waiters_succeed_on_first_attempt -->

# %% [markdown]
# ## One more question
#
# You deleted the instance first, then the cluster. In between, nothing could run a query. So where were your notes?
# In lesson 01, you'll take away the only instance of a busy shop, and find out.
