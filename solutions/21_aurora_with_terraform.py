# ---
# jupyter:
#   jupytext:
#     formats: ipynb,py:percent
#   aurora_lab:
#     lesson: "21"
#     title: Aurora with Terraform
#     minutes: 60
#     objectives:
#       - create a cluster with Terraform, and change it without downtime
#       - read a plan, and stop a replacement before it deletes your data
#       - explain why a destroy fails, and delete a cluster safely
#     when_late: Skip the optional sections. Nothing later depends on them.
#   kernelspec:
#     display_name: Python 3 (ipykernel)
#     language: python
#     name: python3
# ---

# %% [markdown] picture="21_the_plan.png"
# ## Read the plan first
#
# ![Terraform compares your files, its state and AWS, and makes a plan. Applying the plan either updates the cluster in
# place or replaces it with an empty one](attachment:21_the_plan.png)
#
# With **Terraform**, you describe your cluster in files, and Terraform makes the API calls. It treats a database like
# any other resource: if a setting can't be modified, Terraform deletes the database and creates an empty one. In this
# lesson, you change a toy shop's cluster while the shop stays online.
#
# The next cell uses Terraform if it is installed. Otherwise, it downloads **OpenTofu**, an open-source fork
# with the same commands. The download is up to 343 MB, and uses 1.5 GB on disk.

# %% [markdown] tags=["instructor"]
# | exercise | 21.1 | 21.2 | 21.3 | 21.4 | 21.5 | 21.6 | 21.7 | 21.8 |
# |---|---|---|---|---|---|---|---|---|
# | minutes | 15 | 10 | 10 | 11 | 8 | 10 | 9 | 8 |
#
# 21.4, 21.5 and 21.8 are optional. The first two come before 21.6, because they need the cluster.
#
# Have everybody run the first cell before class, or run `python -m aurora_lab.course.iac.terraform` as root on the
# classroom server. On a Mac or on Arm, `terraform init` gets the AWS provider. Each apply takes 30 to 70 seconds: use
# that time for the discussion questions. Grading a notebook takes several minutes, and needs Linux on x86-64.

# %%
import os

import boto3

from aurora_lab import lab
from aurora_lab.course.scenarios.lesson_21 import ToyShopScenario

# The login for every database connection in this notebook
os.environ.update(PGUSER="owner", PGPASSWORD="wooden-trains-21", PGDATABASE="toyshop")
shop = ToyShopScenario(lab.cluster("toyshop"))
shop.set_up()  # after a kernel restart, run this cell again

# %% [markdown]
# ## 1 · Create a cluster
#
# Terraform reads all `.tf` files in a folder. `%%writefile` saves a cell as one of them. The first file selects the
# **provider**: the plugin that calls AWS's API. Here, it calls the lab instead. `default_tags` puts a **tag**, a
# key-value label, on everything that Terraform creates.

# %%
# %%writefile toyshop/main.tf
# terraform {
#   required_providers {
#     aws = { source = "hashicorp/aws", version = "6.46.0" }
#   }
# }
#
# provider "aws" {
#   default_tags {
#     tags = { ManagedBy = "terraform" }
#   }
# }

# %% [markdown]
# A **resource** is one thing that Terraform manages. Its block starts with a type and a name. Each line inside sets an
# **argument**. The cluster and its instance are separate resources. The instance refers to the cluster, so Terraform
# creates the cluster first.

# %%
# %%writefile toyshop/cluster.tf
# resource "aws_rds_cluster" "toyshop" {
#   cluster_identifier = "toyshop"
#   engine             = "aurora-postgresql"
#   engine_version     = "17.10"
#   database_name      = "toyshop"
#   master_username    = "owner"
#   master_password    = "wooden-trains-21"
#   availability_zones = ["us-west-2a", "us-west-2b"]
# }

# %%
# %%writefile toyshop/instance.tf
# resource "aws_rds_cluster_instance" "first" {
#   identifier         = "toyshop-1"
#   cluster_identifier = aws_rds_cluster.toyshop.id
#   engine             = aws_rds_cluster.toyshop.engine
#   instance_class     = "db.t4g.medium"
# }

# %% [markdown]
# `terraform init` installs the provider; ignore any warning about the lock file. `terraform plan` lists what Terraform
# would do, and changes nothing. `-out=tfplan` saves that **plan** in the file `tfplan`, and `grep` hides the values
# that aren't known yet.

# %% language="bash"
# cd toyshop
# terraform init
# terraform plan -out=tfplan | grep -v "known after apply"

# %% [markdown]
# ### 21.1 Apply the plan
#
# Find the line that starts with `Plan:`. It should say 2 to add, and **0 to destroy**. Then **apply** the plan to
# make these changes: run `terraform apply` with the name of the saved file.
#
# This takes a minute, because the provider waits 30 seconds after each change. In the meantime, read the text below
# the check.

# %% exercise="21.1" language="bash"
# cd toyshop
# ### BEGIN SOLUTION
# terraform apply tfplan
# ### END SOLUTION

# %% check="21.1"
lab.check("21.1")

# %% [markdown] explains="21.1"
# Terraform records what it has created in its **state**, the file `terraform.tfstate`. For each plan, it reads those
# resources from AWS and compares them with your files [20.1]. The state contains the password in plain text, so keep it
# out of Git [20.7].
#
# | symbol in a plan | action | your data, if the resource is the cluster [1.35] |
# |---|---|---|
# | `+` | create | |
# | `~` | update in place | stays |
# | `-` | destroy | is deleted |
# | `-/+` | **replace**: destroy, then create | is deleted |

# %% [markdown] tags=["lead-in"]
# The next cell opens the shop: a client inserts orders in the background. It also saves the **resource ID** that AWS
# gave the cluster. A replacement would have the same name but a new ID, which is how the checks would detect it.

# %%
shop.start_selling()
resource_id = shop.cluster.describe()["DbClusterResourceId"]
print(resource_id)

# %% [markdown]
# ## 2 · Plan again
#
# **Predict.** You haven't edited any file since the apply. What does a new plan say?
#
# - **a** no changes
# - **b** update the cluster in place
# - **c** replace the cluster

# %% predict="21.2"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("21.2", choice)

# %% language="bash"
# cd toyshop
# terraform plan | grep -v "known after apply"

# %%
lab.reveal("21.2")

# %% [markdown]
# ### 21.2 Add a lifecycle block

# %% [markdown] tags=["result"]
# Look for the words `forces replacement` in the plan. A `lifecycle { ... }` block inside a resource changes how
# Terraform treats it [20.3]:
#
# | setting | effect |
# |---|---|
# | `ignore_changes = [...]` | Terraform ignores differences in the arguments that you list, such as `[port]` |
# | `prevent_destroy = true` | any plan that would destroy the resource fails |
#
# Add a `lifecycle` block that stops this replacement, and also protects the cluster from later mistakes. Put each
# setting on its own line.
#
# Below your answer, `shop.create_plan()` runs `terraform plan` for the check. Read its output, too. To protect the
# shop, it discards any plan that would destroy something.

# %% exercise="21.2"
# %%writefile toyshop/cluster.tf
# resource "aws_rds_cluster" "toyshop" {
#   cluster_identifier = "toyshop"
#   engine             = "aurora-postgresql"
#   engine_version     = "17.10"
#   database_name      = "toyshop"
#   master_username    = "owner"
#   master_password    = "wooden-trains-21"
#   availability_zones = ["us-west-2a", "us-west-2b"]
#
#   ### BEGIN SOLUTION
#   lifecycle {
#     ignore_changes  = [availability_zones]
#     prevent_destroy = true
#   }
#   ### END SOLUTION
# }

# %%
zones_plan = shop.create_plan()

# %% check="21.2"
lab.check("21.2")

# %% [markdown]
# ## 3 · Review a change
#
# The plan shows no changes, so there is nothing to apply. Next, a colleague wants to prepare the cluster for an audit,
# and makes five changes.
#
# **Predict.** One of the changes is `storage_encrypted = true`. What does Terraform plan for it?
#
# - **a** encrypt the cluster in place
# - **b** replace the cluster with an empty one
# - **c** take a snapshot, and restore it with encryption

# %% predict="21.3"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("21.3", choice)

# %%
# %%writefile toyshop/cluster.tf
# resource "aws_rds_cluster" "toyshop" {
#   cluster_identifier = "toyshop"
#   engine             = "aurora-postgresql"
#   engine_version     = "17.10"
#   database_name      = "toyshop"
#   master_username    = "auditor" # changed
#   master_password    = "wooden-trains-21"
#   availability_zones = ["us-west-2a", "us-west-2b"]
#
#   backup_retention_period = 7    # new
#   copy_tags_to_snapshot   = true # new
#   deletion_protection     = true # new
#   storage_encrypted       = true # new
#
#   lifecycle {
#     ignore_changes  = [availability_zones]
#     prevent_destroy = true
#   }
# }

# %% language="bash"
# cd toyshop
# terraform plan 2>&1 | grep -v "known after apply"

# %%
lab.reveal("21.3")

# %% [markdown] tags=["result"]
# In the error, "Instance" is Terraform's word for any resource: here, the cluster. Don't follow the advice to disable
# `prevent_destroy`.
#
# Although `storage_encrypted` is `false`, the shop's data is already encrypted, with a key that AWS owns [11.11].
# `true` asks for a KMS key in your own account instead [11.19]. To switch keys, you restore a snapshot to a new
# cluster, as in lesson 12.

# %% [markdown]
# ### 21.3 Keep the safe changes
#
# The answer cell contains your file from 21.2. Add your colleague's changes to it, except those that force a
# replacement.

# %% exercise="21.3"
# %%writefile toyshop/cluster.tf
# resource "aws_rds_cluster" "toyshop" {
#   cluster_identifier = "toyshop"
#   engine             = "aurora-postgresql"
#   engine_version     = "17.10"
#   database_name      = "toyshop"
#   master_username    = "owner"
#   master_password    = "wooden-trains-21"
#   availability_zones = ["us-west-2a", "us-west-2b"]
#
#   ### BEGIN SOLUTION
#   backup_retention_period = 7
#   copy_tags_to_snapshot   = true
#   deletion_protection     = true
#   ### END SOLUTION
#
#   lifecycle {
#     ignore_changes  = [availability_zones]
#     prevent_destroy = true
#   }
# }

# %%
review_plan = shop.create_plan()

# %% check="21.3"
lab.check("21.3")

# %% [markdown] tags=["lead-in"]
# When the check passes, apply the plan. Terraform does exactly what the saved plan says, so you get what you
# reviewed.
#
# Without a saved plan, `terraform apply` makes a new one and asks for confirmation, which you can't type in a notebook.
# Later cells skip that prompt with `-auto-approve`. Avoid that in production: it applies a plan that nobody has read.

# %% language="bash"
# cd toyshop
# terraform apply tfplan  # the plan from 21.3

# %%
shop.report()

# %% [markdown]
# ## Optional: resize the writer
#
# This section and the next take about 20 minutes together.
#
# The holiday sale starts in an hour, and the writer needs more memory.
#
# **Predict.** You change the instance class in the file, and apply. What happens?
#
# - **a** the instance restarts with the new class
# - **b** the apply succeeds, but the class stays the same for now
# - **c** Terraform replaces the instance

# %% predict="21.4"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("21.4", choice)

# %%
# %%writefile toyshop/instance.tf
# resource "aws_rds_cluster_instance" "first" {
#   identifier         = "toyshop-1"
#   cluster_identifier = aws_rds_cluster.toyshop.id
#   engine             = aws_rds_cluster.toyshop.engine
#   instance_class     = "db.r6g.large"
# }

# %% [markdown] tags=["lead-in"]
# The next cell applies the change, and then asks AWS for the instance's class.

# %% language="bash"
# cd toyshop
# terraform apply -auto-approve | tail -n 3
#
# aws rds describe-db-instances --db-instance-identifier toyshop-1 \
#   --query "DBInstances[0].{now: DBInstanceClass, pending: PendingModifiedValues}"

# %%
lab.reveal("21.4")

# %% [markdown]
# ### 21.4 Set the instance's class

# %% [markdown] tags=["result"]
# The **maintenance window** is a weekly 30-minute period in which AWS may restart the instance [16.17]. The sale can't
# wait that long. With the AWS CLI, you would pass `--apply-immediately`. Add the equivalent Terraform argument to the
# instance, in the form `name = value`.

# %% exercise="21.4"
# %%writefile toyshop/instance.tf
# resource "aws_rds_cluster_instance" "first" {
#   identifier         = "toyshop-1"
#   cluster_identifier = aws_rds_cluster.toyshop.id
#   engine             = aws_rds_cluster.toyshop.engine
#   instance_class     = "db.r6g.large"
#   ### BEGIN SOLUTION
#   apply_immediately  = true
#   ### END SOLUTION
# }

# %%
resize_plan = shop.create_plan()

# %% check="21.4"
lab.check("21.4")

# %% [markdown] tags=["lead-in"]
# Apply the plan, and read on while it runs. A plan shows the same `~` for a new tag as for a change that needs a
# restart: **it never warns about downtime**. An instance is unavailable while its class changes [1.34], and this is the
# shop's only one. In production, resize a reader first, and then fail over to it.

# %% language="bash"
# cd toyshop
# terraform apply tfplan  # the plan from 21.4

# %%
shop.report()

# %% [markdown]
# ## Optional: an automatic upgrade
#
# By default, AWS installs minor version upgrades during a weekly maintenance window [16.1]. The next cell starts one
# now. The cluster then no longer matches your files, which is called **drift**.

# %%
shop.start_minor_upgrade()

# %% [markdown]
# **Predict.** Your file still says `17.10`. What does the next apply do?
#
# - **a** nothing: Terraform accepts newer minor versions
# - **b** it downgrades the cluster
# - **c** it fails

# %% predict="21.5"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("21.5", choice)

# %% language="bash"
# cd toyshop
# terraform apply -auto-approve 2>&1 | grep -E "engine_version|Plan:|Error|complete"

# %%
lab.reveal("21.5")

# %% [markdown]
# ### 21.5 Accept the upgrade

# %% [markdown] tags=["result"]
# `engine_version` is missing from the answer cell. Add it, and set it so that Terraform no longer tries to change the
# version.

# %% exercise="21.5"
# %%writefile toyshop/cluster.tf
# resource "aws_rds_cluster" "toyshop" {
#   cluster_identifier = "toyshop"
#   engine             = "aurora-postgresql"
#   ### BEGIN SOLUTION
#   engine_version     = "17.11"
#   ### END SOLUTION
#   database_name      = "toyshop"
#   master_username    = "owner"
#   master_password    = "wooden-trains-21"
#   availability_zones = ["us-west-2a", "us-west-2b"]
#
#   backup_retention_period = 7
#   copy_tags_to_snapshot   = true
#   deletion_protection     = true
#
#   lifecycle {
#     ignore_changes  = [availability_zones]
#     prevent_destroy = true
#   }
# }

# %%
drift_plan = shop.create_plan()

# %% check="21.5"
lab.check("21.5")

# %% [markdown] explains="21.5"
# The next automatic upgrade would cause the same error. To avoid that, add `engine_version` to `ignore_changes`. Or set
# `auto_minor_version_upgrade = false` on the instances, and schedule the upgrades yourself.

# %% [markdown]
# ## 4 · Close the shop
#
# **Auto scaling** (lesson 07) adds readers when the load is high. In the next cell, it adds one to the shop's cluster,
# as it would during a sale.

# %%
shop.create_auto_scaled_reader()

# %% [markdown]
# Months later, the shop closes. Your colleague deletes `cluster.tf` and `instance.tf`, which also removes
# `prevent_destroy` [20.3]. Then they run `terraform destroy`, which deletes everything in the state.
#
# **Predict.** The cluster still has **deletion protection** turned on, so AWS refuses to delete it. What gets
# deleted?
#
# - **a** nothing
# - **b** the writer, but not the cluster
# - **c** everything

# %% predict="21.6"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("21.6", choice)

# %% language="bash"
# cd toyshop
# rm -f cluster.tf instance.tf
# terraform destroy -auto-approve 2>&1 | grep -E "Plan:|Destr|Error"

# %%
shop.report()
lab.reveal("21.6")

# %% [markdown]
# ### 21.6 Prepare to delete the cluster
#
# Two things block the deletion. First, the provider needs a name for the **final snapshot**, the last backup before the
# cluster is deleted [20.8]. The error above tells you which argument to set. Second, deletion protection is still on,
# so AWS would reject the request.
#
# The answer cell restores `cluster.tf`, without `prevent_destroy`. It ignores `engine_version`, so it works whether or
# not you did the upgrade in 21.5.
#
# Name the snapshot `toyshop-final`, and turn deletion protection off. Many examples online set
# `skip_final_snapshot = true` instead. In production, that can leave you without any backup.

# %% exercise="21.6"
# %%writefile toyshop/cluster.tf
# resource "aws_rds_cluster" "toyshop" {
#   cluster_identifier = "toyshop"
#   engine             = "aurora-postgresql"
#   engine_version     = "17.11"
#   database_name      = "toyshop"
#   master_username    = "owner"
#   master_password    = "wooden-trains-21"
#   availability_zones = ["us-west-2a", "us-west-2b"]
#
#   backup_retention_period = 7
#   copy_tags_to_snapshot   = true
#
#   ### BEGIN SOLUTION
#   deletion_protection       = false
#   final_snapshot_identifier = "toyshop-final"
#   ### END SOLUTION
#
#   lifecycle {
#     ignore_changes = [availability_zones, engine_version]
#   }
# }

# %%
unlock_plan = shop.create_plan()

# %% check="21.6"
lab.check("21.6")

# %% [markdown] tags=["lead-in"]
# When the check passes, apply the plan. Editing the file isn't enough, because `terraform destroy` takes these settings
# from the state.

# %% language="bash"
# cd toyshop
# terraform apply tfplan  # the plan from 21.6

# %% [markdown]
# ## 5 · Destroy
#
# **Predict.** The only instance left is the one that auto scaling added. What does `terraform destroy` do now?
#
# - **a** it deletes that instance, and then the cluster
# - **b** it deletes the cluster, and keeps the instance
# - **c** it fails again

# %% predict="21.7"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("21.7", choice)

# %% language="bash"
# cd toyshop
# terraform destroy -auto-approve 2>&1 | grep -E "Plan:|Destr|Error"

# %%
shop.report()
shop.stop_selling()
lab.reveal("21.7")

# %% [markdown]
# ### 21.7 Finish the deletion

# %% [markdown] tags=["result"]
# The lab has turned auto scaling off. At work, do that first, or it replaces the reader that you delete. The
# instance has a random name, so the answer cell looks it up and stores it in `$NAME`. Add three commands:
#
# 1. Delete the instance: `aws rds delete-db-instance --db-instance-identifier "$NAME"`.
# 2. Wait until it is gone: `aws rds wait db-instance-deleted`, with the same `--db-instance-identifier`.
# 3. Run `terraform destroy -auto-approve` again.

# %% exercise="21.7" language="bash"
# cd toyshop
# NAME=$(aws rds describe-db-clusters --db-cluster-identifier toyshop --output text \
#   --query "DBClusters[0].DBClusterMembers[0].DBInstanceIdentifier")
# ### BEGIN SOLUTION
# aws rds delete-db-instance --db-instance-identifier "$NAME" > /dev/null
# aws rds wait db-instance-deleted --db-instance-identifier "$NAME"
# terraform destroy -auto-approve | tail -n 3
# ### END SOLUTION

# %% check="21.7"
lab.check("21.7")

# %% [markdown] tags=["lead-in"]
# The final snapshot isn't in Terraform's state either. It stays, and AWS bills you for it [11.5]. In production, keep
# it. Here, delete it once the check has passed, so that you can repeat the lesson. The command prints the status from
# before the deletion, `available`.

# %% language="bash"
# aws rds delete-db-cluster-snapshot --db-cluster-snapshot-identifier toyshop-final \
#   --query DBClusterSnapshot.Status --output text

# %% [markdown]
# ## Optional: import a cluster
#
# Most teams start with a cluster that somebody created by hand. The next cell creates one, `catalog`, and prints the
# settings that can't be changed.

# %%
catalog = lab.cluster("catalog")
catalog.create()
for name in ("Engine", "DatabaseName", "MasterUsername", "StorageEncrypted"):
    print(f"{name:18} {catalog.describe()[name]}")

# %% [markdown]
# ### 21.8 Import it without replacing it
#
# Without an **import**, Terraform would try to create a second cluster. With one, it replaces the cluster if your file
# gets such a setting wrong [20.9].
#
# 1. Add the argument `master_username`.
# 2. Below the resource block, add an `import` block with two arguments: `to = aws_rds_cluster.catalog` and
#    `id = "catalog"`. The plan must have 1 to import, and **0 to destroy**.

# %% exercise="21.8"
# %%writefile toyshop/cluster.tf
# resource "aws_rds_cluster" "catalog" {
#   cluster_identifier = "catalog"
#   engine             = "aurora-postgresql"
#   database_name      = "toyshop"
#   # The team's template has `master_username = "postgres"`. What does this cluster have?
#   ### BEGIN SOLUTION
#   master_username    = "owner"
# }
#
# import {
#   to = aws_rds_cluster.catalog
#   id = "catalog"
#   ### END SOLUTION
# }

# %%
import_plan = shop.create_plan()

# %% check="21.8"
lab.check("21.8")

# %% [markdown] tags=["lead-in"]
# At work, add `prevent_destroy`, import the instances too, and read each `->` in the plan before you apply it. If your
# file omits `deletion_protection` or `iam_database_authentication_enabled`, Terraform turns them off [20.9]. Here, delete
# the cluster.

# %%
catalog.delete()

# %% [markdown]
# ## Summary
#
# - Read every plan. Look for `forces replacement`, and check how many resources it destroys. Then apply the saved plan.
# - Protect a cluster with `prevent_destroy`, deletion protection and a final snapshot. You need all three.
# - A successful apply can leave a change pending until the maintenance window, and an in-place update can cause
#   downtime (21.4).
# - When AWS changes a setting, such as the AZs or the version, update your file or use `ignore_changes`.
# - Terraform only deletes what is in its state, and doesn't roll back a destroy that fails.

# %% [markdown]
# ## Commands to use at work
#
# Run these in the directory that contains your `.tf` files. For a real cluster, replace `master_password` with
# `manage_master_user_password = true`, which keeps the password out of your files [20.7]. Blue/green deployments and
# global databases don't support that [7.45]. Use your Region's AZs, and another user than `owner`, an SQL key word that RDS
# may refuse [21.21]. The lesson's files have no reader, network or parameter group: the manual's
# page "Before production" has a complete configuration.
#
# ```sh
# terraform init && terraform plan -out=tfplan
# ```
#
# What would be destroyed, and why? No output means nothing would be destroyed.
#
# ```sh
# terraform show -no-color tfplan | grep -E "destroyed|replaced|forces replacement"
# ```

# %% [markdown]
# Read the plan before you go on. With a saved plan, `apply` doesn't ask for confirmation. The lesson's `db.r6g.large`
# costs \$0.26 an hour (us-east-1, 2026-07) [8.16], until you run `terraform destroy`.
#
# ```sh
# terraform apply tfplan
# ```
#
# Is a change waiting for the maintenance window?
#
# ```sh
# aws rds describe-db-instances --filters Name=db-cluster-id,Values=toyshop \
#   --query "DBInstances[].[DBInstanceIdentifier, PendingModifiedValues]"
# ```
#
# Before a destroy, list auto scaling's targets. Remove the cluster's with `deregister-scalable-target`.
#
# ```sh
# aws application-autoscaling describe-scalable-targets --service-namespace rds
# ```
#
# Was anything changed outside Terraform? Are there instances that it doesn't manage?
#
# ```sh
# terraform plan -refresh-only
# terraform state list
# aws rds describe-db-clusters --db-cluster-identifier toyshop \
#   --query "DBClusters[0].DBClusterMembers[].DBInstanceIdentifier"
# ```

# %% [markdown]
# ## Real versus simulated
#
# | real here | simulated here | only on AWS |
# |---|---|---|
# | Terraform or OpenTofu, the AWS provider, and their plans | the API that they call: a new cluster takes seconds | up to 20 minutes, and a bill [1.38] |
# <!-- held by test_solution_passes_with_full_points | test_boto3_waiters_succeed_on_first_attempt -->
# | the orders, and the downtime of a restart | instance classes: all are equally fast | machines of that size |
# <!-- held by test_reconnecting_client_loses_no_acknowledged_write_when_writer_is_killed | test_instance_class_changes_neither_cpu_affinity_nor_priority -->
# | the minor upgrade | the timing: the lesson triggers the upgrade | AWS picks the maintenance window in which it happens |
# <!-- held by test_toy_shop_keeps_its_orders_through_the_upgrade_that_the_lesson_starts | test_toy_shop_keeps_its_orders_through_the_upgrade_that_the_lesson_starts -->

# %% [markdown]
# ## One more question
#
# Your plans were safe because you read them. What do you do when something breaks at night, and there is no plan to
# read? Run `aurora-lab shift` in a terminal, and find out.
