# ---
# jupyter:
#   jupytext:
#     formats: ipynb,py:percent
#   aurora_lab:
#     lesson: "12"
#     title: Backups and encryption
#     minutes: 60
#     objectives:
#       - undo a mistake by restoring to the second before it, and lose nothing that came after
#       - say which backups outlive a cluster, and what it costs to keep them
#       - try something dangerous on a clone, and show how much space the clone uses
#       - move a cluster to your own key, and say what happens if you lose that key
#     when_late: Skip 12.4 and 12.5. Nothing else depends on them.
#   kernelspec:
#     display_name: Python 3 (ipykernel)
#     language: python
#     name: python3
# ---

# %% [markdown] picture="12_the_way_back.png"
# ## A bad week
#
# ![A timeline: 60 loans, a mistake, 20 more loans. The backup runs below it. An arrow from just before the mistake
# leads to a question mark](attachment:12_the_way_back.png)
#
# A library lends books. Its database is a cluster that AWS backs up around the clock. This week, someone deletes the
# wrong thing, someone wants a copy to play with, and someone loses a key.

# %%
import os
import random
import time
from datetime import timedelta

import boto3
import psycopg

from aurora_lab import lab

os.environ.update(PGUSER="librarian", PGPASSWORD="quiet-please-12", PGDATABASE="library")
rds = boto3.client("rds")

# %%
rds.create_db_cluster(
    DBClusterIdentifier="library",
    Engine="aurora-postgresql",
    DatabaseName="library",
    MasterUsername="librarian",
    MasterUserPassword="quiet-please-12",
)
library = lab.cluster("library")
library.add()  # an instance
os.environ["WRITER"] = library.about()["Endpoint"]
os.environ["TABLES"] = """
  create table loans (
    number int primary key, book text, at timestamptz default clock_timestamp());
  create table diary (at timestamptz default clock_timestamp(), who text, did text)"""
# !psql -q -h "$WRITER" -c "$TABLES"

# %% [markdown]
# ## 1 · Friday, 17:55
#
# Kim lends out 60 books. Then Pat decides to clean up, and forgets a `where`. Nobody notices, and Kim lends out 20
# more.


# %%
def lend(first, last):
    """Lend a book for each of these numbers."""
    with psycopg.connect(host=os.environ["WRITER"], autocommit=True) as desk:
        for number in range(first, last + 1):
            book = f"Encyclopedia, volume {random.randint(1, 40)}"
            desk.execute("insert into loans values (%s, %s)", [number, book])
            time.sleep(0.02)


lend(1, 60)
time.sleep(2)
with psycopg.connect(host=os.environ["WRITER"]) as pat:
    pat.execute("insert into diary (who, did) values ('Pat', 'delete from loans')")
    pat.execute("delete from loans")
time.sleep(2)
lend(61, 80)
# !psql -h "$WRITER" -c "select count(*), min(number), max(number) from loans"
# !psql -h "$WRITER" -c "table diary"

# %% [markdown]
# The automated backup is always on. It runs continuously, goes to S3 (AWS's file storage), and is kept for the
# **retention period**: 1 day, unless you choose more [11.1]. You can go back to any second between two points in time
# [11.2]:

# %%
for name in ("EarliestRestorableTime", "LatestRestorableTime"):
    print(f"{name:23} {library.about()[name]}")
friday = lab.cluster("library-friday")  # you'll create that one next

# %% [markdown]
# **Predict.** You restore to the second before Pat's mistake. Where will the 60 loans be?
#
# - **a** in `library`, which is back to how it was at that second
# - **b** in `library`, next to the 20 new ones
# - **c** in a new cluster

# %% predict="12.1"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("12.1", choice)

# %% [markdown]
# ### 12.1 Back to the second before
#
# 1. Pat's line in the table `diary` says when it happened. Pick a time shortly before that, and keep it in `moment`, a
#    `datetime` **with its time zone**. (`library.ask("select ...")` returns rows with such times, and you can subtract
#    `timedelta(seconds=1)` from one.)
# 2. Restore `library` to that moment, as `library-friday`. Call `rds.restore_db_cluster_to_point_in_time` with
#    `DBClusterIdentifier`, `SourceDBClusterIdentifier` and `RestoreToTime`.
# 3. Ask the restored cluster how many loans it has: `friday.ask("select count(*) from loans")`. It needs something
#    first. `friday.about()` shows what it has, and typing `friday` shows what else you can do with it.

# %% exercise="12.1"
moment = ...
### BEGIN SOLUTION
((deleted,),) = library.ask("select at from diary where who = 'Pat'")
moment = deleted - timedelta(seconds=1)
rds.restore_db_cluster_to_point_in_time(
    DBClusterIdentifier="library-friday",
    SourceDBClusterIdentifier="library",
    RestoreToTime=moment,
)
friday.add()
print(friday.ask("select count(*), min(number), max(number) from loans"))
### END SOLUTION

# %% check="12.1"
lab.check("12.1")

# %% [markdown] tags=["instructor"]
# **12.1, 10 minutes.** Most people forget the instance: like every cluster created through the API, a restored one
# doesn't have any. If you type the time by hand, you'll run into time zones: a `datetime` without one is taken as UTC.
# Ask who has ever tested a restore at work, and how long it took.

# %% [markdown]
# A restore never changes the source cluster. It creates a new one, with new endpoints and no instance. PostgreSQL's
# settings (its parameter groups) go back to the defaults, unless you name your own [11.3].
#
# ## 2 · Twenty minutes later
#
# Now you have two clusters, and neither is right: `library-friday` is missing the 20 loans that Kim made after Pat's
# mistake. A colleague says: "Then we picked the wrong moment. Restore it again."
#
# **Predict.** You want all 80 loans in one cluster. Which moment would you restore to?
#
# - **a** one just after Kim's last loan
# - **b** one between Pat's `delete` and Kim's next loan
# - **c** there isn't one

# %% predict="12.2"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("12.2", choice)

# %% [markdown]
# ### 12.2 Bring back what was lost, and nothing else
#
# At the end, `library` should have all 80 loans, each exactly once, with their original data.
#
# You can pipe a table from one cluster into the other with psql: `copy loans to stdout` on one side of a `|`, and `copy
# loans from stdin` on the other. `psql -h "$WRITER" -c "..."` runs a statement in `library`. For the restored cluster,
# use `-h "$FRIDAY"`: the answer cell's first line sets that.

# %% exercise="12.2"
os.environ["FRIDAY"] = friday.about()["Endpoint"]
### BEGIN SOLUTION
# !psql -h "$FRIDAY" -c "copy loans to stdout" | psql -h "$WRITER" -c "copy loans from stdin"
### END SOLUTION
# !psql -h "$WRITER" -c "select count(*), min(number), max(number) from loans"

# %% check="12.2"
lab.check("12.2")

# %% [markdown]
# That's the usual way to recover from a mistake: restore next to the original, and copy over what's missing. The
# library stays open.
#
# ## 3 · What outlives a cluster
#
# `library-friday` has done its job, and its instance costs money every hour. But the insurance company wants to see
# that Friday again **in two years**.
#
# A **snapshot** is a copy of a volume at one moment. The automated backup makes some on its own. The ones you make are
# called manual.
#
# **Predict.** You delete a cluster with `SkipFinalSnapshot=True` and no other options. What's left of it?
#
# - **a** its automated backups, until their retention period ends
# - **b** only the manual snapshots you made before
# - **c** everything, for a month

# %% predict="12.3"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("12.3", choice)

# %% [markdown]
# ### 12.3 Delete it, and keep it
#
# Delete `library-friday`, and leave a final snapshot named `friday-evidence`. `friday.delete(...)` deletes the instance
# first, then calls `delete_db_cluster`. That takes exactly one of these two: `SkipFinalSnapshot=True` or
# `FinalDBSnapshotIdentifier="..."`.

# %% exercise="12.3"
### BEGIN SOLUTION
friday.delete(FinalDBSnapshotIdentifier="friday-evidence")
### END SOLUTION
for item in rds.describe_db_cluster_snapshots(SnapshotType="manual")["DBClusterSnapshots"]:
    print(item["DBClusterSnapshotIdentifier"], "of", item["DBClusterIdentifier"])

# %% check="12.3"
lab.check("12.3")

# %% [markdown]
# Automated backups are deleted with their cluster, unless you say `DeleteAutomatedBackups=False`. Manual snapshots stay
# until someone deletes them, and you pay for them until then [11.5].
#
# ## 4 · So let's keep them all!
#
# The head of the library is impressed: "From now on, we take a snapshot **every night**, and keep each one for **a
# year**." The volume holds 200 GB, and 1 GB of it changes every night.
#
# Backup storage costs $0.021 per GB-month (us-east-1, 2026-07) [8.5].
#
# **Predict.** After that year, how many GB of snapshots are you paying for?
#
# - **a** about 565: the volume once, plus each night's changes
# - **b** 200: there's only one volume
# - **c** about 73,000

# %% predict="12.4"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("12.4", choice)

# %% [markdown]
# ### 12.4 Make a cheaper offer
#
# A snapshot that's older than the retention period is billed at its **full** size, not just for what changed since the
# last one [8.36].
#
# 1. Once there's a year's worth of nightly snapshots, what do they cost **a month**? Put the dollars into `nightly`.
# 2. And what would it be with one snapshot a month, each kept for a year? Put the dollars into `monthly`.

# %% exercise="12.4"
nightly, monthly = ..., ...
### BEGIN SOLUTION
nightly = 365 * 200 * 0.021
monthly = 12 * 200 * 0.021
### END SOLUTION
print("a month:", nightly, "or", monthly, "dollars")

# %% check="12.4"
lab.check("12.4")

# %% [markdown]
# To go back just a few days, there's something better than snapshots: the automated backup, which can go back up to 35
# days [11.1]. Save snapshots for what you need to keep for longer than that, or for longer than the cluster.
#
# ## 5 · A copy to play with
#
# The catalog needs a rewrite, and nobody dares to touch it. The next cell creates the catalog, all 20 MB of it.

# %%
os.environ["LOAD"] = """
  create table catalogue as
    select number, repeat(md5(number::text), 30) as text
    from generate_series(1, 20000) number"""
# !psql -q -h "$WRITER" -c "$LOAD" -c "vacuum (freeze, analyze) catalogue"

# %% [markdown]
# CloudWatch, AWS's monitoring service, knows how large a cluster's volume is. `size` waits a few seconds for a new
# value.


# %%
def size(cluster):
    """Megabytes of storage that a cluster pays for."""
    return round(cluster.metric("VolumeBytesUsed")[-1] / 1e6, 1)


clone = lab.cluster("library-try")  # for later
size(library)

# %% [markdown]
# (Anything over 20 MB is PostgreSQL's own system tables.)
#
# A **clone** is another cluster that starts with the first one's current data.
#
# **Predict.** What will CloudWatch report for the clone's volume, before anyone writes to it?
#
# - **a** next to nothing
# - **b** the same as for the library's
# - **c** half of that: a clone is compressed

# %% predict="12.5"
choice = "?"
### BEGIN SOLUTION
choice = "a"
### END SOLUTION
lab.predict("12.5", choice)

# %% [markdown]
# ### 12.5 Rewrite a tenth
#
# 1. Clone `library` as `library-try`. It's the same call as in 12.1, but with `RestoreType="copy-on-write"` and
#    `UseLatestRestorableTime=True` instead of a moment. Give it an instance with `clone.add()`.
# 2. Keep `size(clone)` in `fresh`.
# 3. **On the clone**, change the texts up to number 2000 to uppercase: `update catalogue set text = upper(text) where
#    ...`
# 4. Keep `size(clone)` in `changed`.

# %% exercise="12.5"
fresh, changed = ..., ...
### BEGIN SOLUTION
rds.restore_db_cluster_to_point_in_time(
    DBClusterIdentifier="library-try",
    SourceDBClusterIdentifier="library",
    RestoreType="copy-on-write",
    UseLatestRestorableTime=True,
)
clone.add()
fresh = size(clone)
clone.ask("update catalogue set text = upper(text) where number <= 2000")
changed = size(clone)
### END SOLUTION
print(fresh, "→", changed, "MB")

# %% check="12.5"
lab.check("12.5")

# %% [markdown]
# A clone starts out with the original's pages. When one side changes a page, it's copied, and each side pays for its
# own changes [11.8] [11.9]. So cloning a large database costs very little, and whatever you try there never reaches the
# original. This deletes the clone, if you made one:

# %%
clone.delete()

# %% [markdown]
# ## 6 · Whose key is it?
#
# An inspector shows up with a script. It reads `StorageEncrypted`, and reports: "The library is not encrypted!"

# %%
for name in ("StorageEncrypted", "StorageEncryptionType", "KmsKeyId"):
    print(f"{name:22} {library.about().get(name)}")

# %% [markdown]
# The script is outdated. Every cluster created since February 2026 is encrypted. If you don't name a key, AWS uses one
# that it owns [11.11]. The API then says `sse-rds`, but `StorageEncrypted` is still false [11.12].
#
# The inspector reads that, and wants more: a key that the **library** can turn off.
#
# **Predict.** How does `library` get it?
#
# - **a** with `modify_db_cluster` and the key
# - **b** through a new cluster, from a snapshot
# - **c** it can't: data that's encrypted with one key stays with that key

# %% predict="12.6"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("12.6", choice)

# %% [markdown]
# ### 12.6 Move to a key of your own
#
# KMS is AWS's key management service. Have it create a key for the library:

# %%
kms = boto3.client("kms")
key = kms.create_key(Description="library")["KeyMetadata"]["Arn"]
moved = lab.cluster("library-own")  # the cluster that will use it
key

# %% [markdown]
# 1. Take a snapshot of `library` with `rds.create_db_cluster_snapshot`, and name it `library-move`. Wait until it's
#    ready: `rds.get_waiter("db_cluster_snapshot_available")` takes its `DBClusterSnapshotIdentifier`.
# 2. Restore it as `library-own`, under the new key. Call `rds.restore_db_cluster_from_snapshot` with
#    `SnapshotIdentifier`, `Engine="aurora-postgresql"` and `KmsKeyId`.
# 3. Give it an instance with `moved.add()`, and check that the loans are there.

# %% exercise="12.6"
### BEGIN SOLUTION
rds.create_db_cluster_snapshot(
    DBClusterSnapshotIdentifier="library-move",
    DBClusterIdentifier="library",
)
snapshot_is_there = rds.get_waiter("db_cluster_snapshot_available")
snapshot_is_there.wait(DBClusterSnapshotIdentifier="library-move")
rds.restore_db_cluster_from_snapshot(
    DBClusterIdentifier="library-own",
    SnapshotIdentifier="library-move",
    Engine="aurora-postgresql",
    KmsKeyId=key,
)
moved.add()
print("loans:", moved.ask("select count(*) from loans")[0][0])
### END SOLUTION

# %% check="12.6"
lab.check("12.6")

# %% [markdown]
# A cluster's key is chosen when the cluster is created, and never changes [11.13]. Anything written to the old cluster
# after the snapshot isn't in the new one. So in a real move, stop the writes first.
#
# ## 7 · The key is gone
#
# On Monday, someone in another department is cleaning up old keys. He finds one that he doesn't recognize, and turns it
# off. An hour later, he turns it back on. Nobody touches the database.
#
# **Predict.** What state is `library-own` in by then?
#
# - **a** it kept running: its servers had the key in memory
# - **b** it was down for that hour, and came back when the key did
# - **c** it's down until someone starts it

# %% predict="12.7"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("12.7", choice)

# %% [markdown]
# ### 12.7 Lose it, and come back
#
# 1. Turn the key off: `kms.disable_key(KeyId=key)`. The cluster needs a moment to notice.
#    `moved.becomes("inaccessible")` waits until its status starts with that word.
# 2. Bring the cluster back. `kms.enable_key` is the first half. A cluster that's down doesn't start on its own.

# %% exercise="12.7"
### BEGIN SOLUTION
kms.disable_key(KeyId=key)
moved.becomes("inaccessible")
kms.enable_key(KeyId=key)
rds.start_db_cluster(DBClusterIdentifier="library-own")
moved.becomes("available")
### END SOLUTION
print(moved.ask("select count(*) from loans"))

# %% check="12.7"
lab.check("12.7")

# %% [markdown] tags=["instructor"]
# **12.7, 7 minutes.** Have them read the status out loud: `recoverable`. Then ask for how long. It's seven days
# [11.17]. After that, only a backup can help, and that needs a key, too. Who can delete keys at your company, and who
# would notice within a week?

# %% [markdown]
# The cluster waits **7 days** for its key. Then the status loses the word `recoverable`, and only a backup can help
# [11.17]. But backups and snapshots are encrypted with the cluster's key [11.15]. If the key itself is deleted, they're
# just noise, too.
#
# ## 8 · If you have time: a database for each pull request
#
# The library's program is on GitHub. Pull request 7 adds a table that lists every title once. Its tests pass. But they
# run on an empty database.

# %%
os.environ["MIGRATION"] = """
  create table titles (title text primary key);
  insert into titles select book from loans"""

# %% [markdown]
# For tests on real data, Aurora has had **branches** since December 2026. A branch is a clone with one serverless instance
# [17.1] [17.3]. It's still a preview.
#
# **Predict.** The pull request is merged on Friday, and everybody forgets about its branch. What happens to the branch?
#
# - **a** it runs until someone notices it on the bill
# - **b** it pauses, and later deletes itself
# - **c** it's deleted as soon as the last connection closes

# %% predict="12.8"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("12.8", choice)

# %% [markdown]
# ### 12.8 A branch for pull request 7
#
# 1. Create a branch of `library` that deletes itself after **three days**. `rds.create_branch` takes a `BranchName`
#    (`pr-7`), the `SourceDBClusterIdentifier`, and `TtlSeconds`.
# 2. Wait for it: `rds.get_waiter("branch_available")` takes its `BranchName` and the `DBClusterIdentifier`.

# %% exercise="12.8"
### BEGIN SOLUTION
rds.create_branch(
    BranchName="pr-7",
    SourceDBClusterIdentifier="library",
    TtlSeconds=3 * 24 * 60 * 60,
)
branch_is_there = rds.get_waiter("branch_available")
branch_is_there.wait(BranchName="pr-7", DBClusterIdentifier="library")
### END SOLUTION

# %% check="12.8"
lab.check("12.8")

# %% [markdown]
# Now the migration meets real data:

# %%
for branch in rds.describe_branches(DBClusterIdentifier="library")["Branches"]:
    os.environ["BRANCH"] = branch["Endpoint"]
# !psql -h "$BRANCH" -c "$MIGRATION"

# %% [markdown]
# ### 12.9 Correct the migration
#
# It would have failed in production, too. Put a migration into `MIGRATION` that works with the loans as they are. The
# answer cell's last line runs it on the branch. Each run is a single transaction, so the one that failed left nothing
# behind.

# %% exercise="12.9"
### BEGIN SOLUTION
os.environ["MIGRATION"] = os.environ["MIGRATION"].replace("select", "select distinct")
### END SOLUTION
# !psql -h "$BRANCH" -c "$MIGRATION"

# %% check="12.9"
lab.check("12.9")

# %% [markdown]
# Aurora now has three kinds of copies [17.5]:
#
# | | for | it ends |
# |---|---|---|
# | **branch** | a short test, such as one for each pull request | by itself, after 1 hour to 90 days [17.2] |
# | **clone** | a copy that needs readers or backups, or has to handle as much load as production | when you delete it |
# | **blue/green deployment** | a change to production itself (lesson 15) | when you switch over |

# %% [markdown]
# GitHub can create the branch for you, and delete it once the pull request is closed:
#
# ```yaml
# on:
#   pull_request:
#     types: [opened, reopened, closed]
# permissions:
#   id-token: write
# jobs:
#   branch:
#     runs-on: ubuntu-latest
#     steps:
#       - uses: aws-actions/configure-aws-credentials@v6
#         with: {aws-region: eu-central-1, role-to-assume: "the ARN of your role"}
#       - run: pip install boto3
#       - shell: python
#         run: |
#           import boto3
#           rds, name = boto3.client("rds"), "pr-${{ github.event.number }}"
#           if "${{ github.event.action }}" == "closed":
#               rds.delete_branch(BranchName=name, DBClusterIdentifier="library")
#           else:
#               rds.create_branch(BranchName=name, SourceDBClusterIdentifier="library")
# ```
#
# ## Clean up
#
# Clusters, snapshots, and the key. Snapshots are easy to forget: nothing is running, but you're still paying for them.

# %%
for branch in rds.describe_branches()["Branches"]:
    if branch["Status"] == "available":
        rds.delete_branch(BranchName=branch["BranchName"], DBClusterIdentifier="library")
for name in ("library", "library-friday", "library-try", "library-own"):
    lab.cluster(name).delete()
for item in rds.describe_db_cluster_snapshots(SnapshotType="manual")["DBClusterSnapshots"]:
    if item["DBClusterIdentifier"].startswith("library"):
        name = item["DBClusterSnapshotIdentifier"]
        rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier=name)
kms = boto3.client("kms")
for item in kms.list_keys()["Keys"]:
    found = kms.describe_key(KeyId=item["KeyId"])["KeyMetadata"]
    if found["Description"] == "library" and found["KeyState"] != "PendingDeletion":
        kms.schedule_key_deletion(KeyId=item["KeyId"])
lab.progress()

# %% [markdown]
# ## What was real
#
# | real here | simulated here | only on AWS |
# |---|---|---|
# | a restore to a point in time, from the storage nodes' log | the backup is in a folder | S3 [11.1] |
# <!-- held by test_point_in_time_restore_recovers_dropped_table | test_retention_prunes_old_base_backup_its_wal_and_stale_files -->
# | a snapshot that outlives its cluster | days pass faster, on the lab's clock | a bill for it [8.36] |
# <!-- held by test_copied_and_final_snapshots_restore_after_cluster_is_deleted | test_retention_period_is_measured_on_lab_clock -->
# | a clone that goes its own way | its files are copied; only pages that differ are counted | shared pages [11.8] |
# <!-- held by test_clone_is_independent_and_volume_size_counts_only_its_changes | test_clone_is_independent_and_volume_size_counts_only_its_changes -->
# | a branch that pauses, and deletes itself | its days pass faster, too | the preview, in three Regions [17.1] |
# <!-- held by test_idle_branch_pauses_and_connection_resumes_it | test_branch_is_writable_copy_and_is_deleted_after_ttl -->
# | a cluster without its key is down | encryption is only recorded: the disk is readable | AES-256 [11.15] |
# <!-- held by test_cluster_with_disabled_key_is_inaccessible_until_key_is_enabled | test_storage_encrypted_is_reported_but_data_files_stay_plaintext -->

# %% [markdown]
# ## One more question
#
# You took a detour through a second cluster. Aurora MySQL can also rewind a cluster in place, if you turned that on
# when you created the cluster. That's called Backtrack [11.10]. What else is different in Aurora MySQL, and would you
# choose it over Aurora PostgreSQL?
