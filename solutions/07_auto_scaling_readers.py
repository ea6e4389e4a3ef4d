# ---
# jupyter:
#   jupytext:
#     formats: ipynb,py:percent
#   aurora_lab:
#     lesson: "07"
#     title: Auto-scaling readers
#     minutes: 45
#     objectives:
#       - set up target tracking for a cluster's readers
#       - predict how many readers it adds, what they're like, and which ones it removes
#       - read its two alarms, and find out why it isn't doing anything
#       - get connections onto a new reader, since they don't go there on their own
#     when_late: Skip 07.4 and 07.6. Nothing else needs them.
#   kernelspec:
#     display_name: Python 3 (ipykernel)
#     language: python
#     name: python3
# ---

# %% [markdown] picture="07_the_loop.png"
# ## Readers that come and go
#
# ![A loop: readers report their connections; the average is compared with a target by two alarms; a policy adds
# readers or removes them](attachment:07_the_loop.png)
#
# A railroad's timetable is read from Aurora's readers. In the morning, everyone looks at it; at night, nobody does.
# **Application Auto Scaling** adds and removes readers, so that the average of a metric stays near a **target** [6.1]
# [6.4].
#
# You'll give it a real load, made of real connections, and measure what it does. Several of its habits surprise people.
#
# The first cell creates the cluster, with a writer and no readers.

# %%
import os
import time
from collections import Counter

import boto3
import psycopg

from aurora_lab import lab

os.environ.update(PGUSER="announcer", PGPASSWORD="mind-the-gap-7", PGDATABASE="rail")
rds = boto3.client("rds")
scaling = boto3.client("application-autoscaling")
rail = lab.cluster("rail")  # the lab's tools for this cluster
add, readers, activities, alarms = rail.add, rail.readers, rail.activities, rail.alarms

lab.clock(60)  # here, one second is one AWS minute; the last cells set it back
rail.create()
add("rail-1", size="db.t4g.large")
cluster = rds.describe_db_clusters(DBClusterIdentifier="rail")["DBClusters"][0]
READER = cluster["ReaderEndpoint"]

# %% [markdown]
# Here's the load. `board(8)` brings the number of passengers to 8, each with their own connection to the **reader
# endpoint**, and `board(0)` sends everyone home. `seats()` tells you which instances they're on. There's no reader yet,
# so where will they be?

# %%
passengers = []  # pairs of a connection and the instance that it points to


def board(count):
    while len(passengers) > count:
        passengers.pop()[0].close()
    while len(passengers) < count:
        session = psycopg.connect(host=READER, autocommit=True)
        where = session.execute("select aurora_db_instance_identifier()").fetchone()[0]
        passengers.append((session, where))
        time.sleep(lab.dns_ttl())  # so the next one asks DNS again


def seats():
    return Counter(where for _, where in passengers)


board(8)
seats()

# %% [markdown]
# ## 1 · The first policy
#
# Without a reader, the reader endpoint leads to the writer [3.11]. So let auto scaling add some. It takes two calls
# [6.1]. The first says what to scale, and within which range: anything from 0 to 15 [6.2]. The second says which metric
# to use, and what its target is.
#
# **Predict.** The cluster has a writer and no readers. The range is 0 to 6, the target is 2 connections per reader, and
# there are 8 passengers. How many readers will there be?
#
# - **a** 4
# - **b** 3: the writer handles two passengers itself
# - **c** none

# %% predict="07.1"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("07.1", choice)

# %% [markdown]
# ### 07.1 Register, and wait
#
# `TARGET`, below, refers to the cluster's readers, and `METRIC` to their average number of connections [6.3].
#
# 1. `scaling.register_scalable_target(**TARGET, ...)`, with `MinCapacity` 0 and `MaxCapacity` 6.
# 2. `scaling.put_scaling_policy(...)`, with `**TARGET` and
#    - `PolicyName="connections"`, `PolicyType="TargetTrackingScaling"`
#    - a dictionary for `TargetTrackingScalingPolicyConfiguration`, with `"TargetValue": 2` and
#      `"PredefinedMetricSpecification": METRIC`
# 3. `watch(4, minutes=6)` waits until there are four readers, or six minutes have passed, and plots what happened.
# 4. Store the state of the high alarm in `state`: `alarms()["High"]["StateValue"]`.

# %%
METRIC = {"PredefinedMetricType": "RDSReaderAverageDatabaseConnections"}
TARGET = {
    "ServiceNamespace": "rds",
    "ResourceId": "cluster:rail",
    "ScalableDimension": "rds:cluster:ReadReplicaCount",
}


def watch(number, minutes=20):
    """Wait for that many readers, and plot it. Returns the minute of the last change."""
    return rail.watch_readers(number, seats(), minutes)


# %% exercise="07.1"
state = ...
### BEGIN SOLUTION
scaling.register_scalable_target(**TARGET, MinCapacity=0, MaxCapacity=6)
scaling.put_scaling_policy(
    **TARGET,
    PolicyName="connections",
    PolicyType="TargetTrackingScaling",
    TargetTrackingScalingPolicyConfiguration={
        "TargetValue": 2,
        "PredefinedMetricSpecification": METRIC,
    },
)
watch(4, minutes=6)
state = alarms()["High"]["StateValue"]
### END SOLUTION
print(state, seats())

# %% check="07.1"
lab.check("07.1")

# %% [markdown]
# That's a **dead policy**. The metric is the average over the **readers**. With no readers, there's no average, the
# alarm has no data, and nothing ever happens, no matter how many passengers arrive [6.5]. The writer's load never
# triggers scaling [6.6].
#
# There's no error and no event. With a minimum of 1, the lab creates a reader at once.

# %% [markdown] tags=["instructor"]
# **07.1, 6 minutes.** Ask how you'd notice this on AWS: there's an alarm that stays in INSUFFICIENT_DATA. A cluster
# that "has auto scaling" and a minimum of 0 is worth a look.

# %% [markdown]
# ## 2 · The first readers, by hand
#
# So you'll add two small readers by hand. How many does auto scaling want? As many as it takes to bring the average
# down to the target:
#
# > wanted = readers × average ÷ target, rounded up
#
# (We didn't find AWS's formula. This one is the lab's.)
#
# **Predict.** `rail-2` and `rail-3` are there, with 8 passengers on them, and the target is 2. How many readers does
# auto scaling **add**?
#
# - **a** 4: one for every two passengers
# - **b** 3
# - **c** 2

# %% predict="07.2"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("07.2", choice)

# %% [markdown]
# ### 07.2 Repair it, and count
#
# 1. Add `rail-2` and `rail-3`, both `"db.t4g.medium"`: `add(name, size=...)`.
# 2. Where are the passengers? `print(seats())`. DNS never moves an open connection [3.19], so send them home, and have
#    8 come back.
# 3. `watch(4)`.
# 4. In `made`, store how many readers auto scaling has added.

# %% exercise="07.2"
made = ...
### BEGIN SOLUTION
add("rail-2", size="db.t4g.medium")
add("rail-3", size="db.t4g.medium")
board(0)
board(8)
watch(4)
made = len(readers()) - 2
### END SOLUTION
print(made, sorted(readers()))

# %% check="07.2"
lab.check("07.2")

# %% [markdown]
# The average covers **all** readers, including the ones you add by hand [6.4]. 8 passengers on two readers is 4 each,
# so 2 × 4 ÷ 2 = 4 readers are wanted, and there were already two.
#
# On AWS, it takes minutes for a new reader to be ready [6.11]. Until then, the old ones carry the load alone.
#
# ## 3 · What are they like?
#
# **Predict.** The writer is a `db.t4g.large`, and your readers are `db.t4g.medium`. What are the new ones?
#
# - **a** `db.t4g.medium`, like the other readers
# - **b** `db.t4g.large`, like the writer
# - **c** the smallest class available

# %% predict="07.3"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("07.3", choice)

# %% [markdown]
# ### 07.3 Tell them apart
#
# Each item in `readers()` is what `describe_db_instances` returns, including `DBInstanceClass`, `PromotionTier`, and
# `TagList`.
#
# 1. `own`: the names of the readers that auto scaling added.
# 2. `portrait`: what they're like, as `{"class": ..., "tier": ..., "tag": ...}`. `tag` is the **key** of the tag that
#    auto scaling put on them.

# %%
for name, item in readers().items():
    print(name, item["DBInstanceClass"], item["PromotionTier"], item["TagList"], "\n")

# %% exercise="07.3"
own, portrait = ..., ...
### BEGIN SOLUTION
own = [name for name in readers() if name.startswith("application-autoscaling-")]
one = readers()[own[0]]
portrait = {
    "class": one["DBInstanceClass"],
    "tier": one["PromotionTier"],
    "tag": one["TagList"][0]["Key"],
}
### END SOLUTION
print(own, portrait)

# %% check="07.3"
lab.check("07.3")

# %% [markdown]
# They have the writer's class, tier 15 (the last to be promoted), and a tag with the cluster's name [6.7]. So if you
# have a large writer and small readers, you get **large** readers, at the writer's price. They join only the
# custom endpoints that have an exclusion list [6.12].
#
# ## 4 · Two alarms
#
# For each policy, the service creates two CloudWatch alarms: the high one adds readers, and the low one removes them
# [6.10].
#
# **Predict.** The target is 2. Some passengers leave, and the average stays at 1.9, below the target. What happens?
#
# - **a** a reader is removed after 3 minutes
# - **b** a reader is removed after 15 minutes
# - **c** nothing

# %% predict="07.4"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("07.4", choice)

# %%
for side, alarm in alarms().items():
    print(side, alarm["AlarmName"])
    for key in ("Threshold", "EvaluationPeriods", "Period", "StateValue"):
        print("   ", key, alarm[key])

# %% [markdown]
# ### 07.4 Read them
#
# Look at the two alarms above:
#
# 1. `high` and `low`: for each alarm, a pair of numbers, the threshold and how many **minutes** it has to stay
#    crossed, such as `(2, 7)`.
# 2. A colleague tracks CPU, with a target of 70 %. Put the threshold of **that** policy's low alarm into `low_of_70`.
#    It's the same share of the target as here.

# %% exercise="07.4"
high, low, low_of_70 = ..., ..., ...
### BEGIN SOLUTION
found = alarms()
high = found["High"]["Threshold"], found["High"]["EvaluationPeriods"]
low = found["Low"]["Threshold"], found["Low"]["EvaluationPeriods"]
low_of_70 = 70 * low[0] / high[0]
### END SOLUTION
print(high, low, low_of_70)

# %% check="07.4"
lab.check("07.4")

# %% [markdown]
# It's quick to add and slow to remove, and between the two thresholds, nothing happens. That keeps the number of
# readers from going up and down all the time. These numbers are what people have observed: for the high alarm on
# Aurora, and for the low one on other services. AWS doesn't promise them, and warns you not to edit the alarms [6.10].
#
# ## 5 · Who moves to the new readers?
#
# There are four readers, with an average of 2, so auto scaling is happy.
#
# **Predict.** Where are the 8 passengers now?
#
# - **a** two on each reader
# - **b** all on `rail-2` and `rail-3`
# - **c** most are on the new ones, which had room

# %% predict="07.5"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("07.5", choice)

# %% [markdown]
# ### 07.5 Move them over
#
# 1. Take a look: `seats()`.
# 2. No Aurora setting moves a connection; the client has to reconnect. Write `renew()`: close the **oldest**
#    connection, `passengers.pop(0)[0].close()`, and let one passenger come back.
# 3. Renew connections one at a time, until each of the four readers has a passenger. At the end, there must be 8 again.

# %% exercise="07.5"
print("before", seats())


def renew(): ...


### BEGIN SOLUTION
def renew():
    passengers.pop(0)[0].close()
    board(8)


while len(seats()) < 4:
    renew()
### END SOLUTION
print("after ", seats())

# %% check="07.5"
lab.check("07.5")

# %% [markdown]
# Old connections stay where they are [6.11]. With eight passengers on two readers and none on the others, the average
# was 2, so the **average** can't show you the problem. If your pool keeps its connections forever, you pay for new
# readers that nobody uses.
#
# So have the pool close each connection after a while. Most pools have a setting for that (`max_lifetime` in
# psycopg's). The reader endpoint then spreads the new connections over all the readers [3.10].

# %% [markdown] tags=["instructor"]
# **07.5, 7 minutes.** This is the most expensive surprise in the lesson. Ask them about the connection pool in their
# own application, and how long a connection lives in it.

# %% [markdown]
# ## 6 · Cooldown
#
# After adding readers (a scale-out), a policy waits for 300 s, unless you choose another time [6.9], so that the new
# readers can take effect. Here's a helper for the next step: `policy(...)` sets your policy again, with whatever you
# add to it.


# %%
def policy(**more):
    kind = {"PolicyName": "connections", "PolicyType": "TargetTrackingScaling"}
    tracking = {"TargetValue": 2, "PredefinedMetricSpecification": METRIC} | more
    kind["TargetTrackingScalingPolicyConfiguration"] = tracking
    scaling.put_scaling_policy(**TARGET, **kind)


# %% [markdown]
# Two more passengers arrive, and a fifth reader is added.

# %%
board(10)
watch(5)

# %% [markdown]
# **Predict.** Now you set this cooldown to **ten hours**, and two more passengers arrive. When will there be a sixth
# reader?
#
# - **a** ten hours later
# - **b** a few minutes later
# - **c** never: there's a limit of one per cooldown

# %% predict="07.6"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("07.6", choice)

# %% [markdown]
# ### 07.6 More demand
#
# 1. `policy(ScaleOutCooldown=36000)`. The value is in seconds, counted from the end of the last scale-out.
# 2. Bring the number of passengers to 12, then `minutes = watch(6)`.
#
# If you've taken a long break, start part 6 over, with `board(8)` and `watch(4)` first.

# %% exercise="07.6"
minutes = ...
### BEGIN SOLUTION
policy(ScaleOutCooldown=36000)
board(12)
minutes = watch(6)
### END SOLUTION
print(minutes, "minutes")

# %% check="07.6"
lab.check("07.6")

# %% [markdown]
# During the cooldown, a **larger** scale-out still goes through: one that needs more readers than the last one did
# [6.9]. Only one that isn't larger has to wait. So if the load keeps growing, the number of readers grows, too, no
# matter how long the cooldown is.
#
# ## 7 · Night
#
# Everyone goes home. Today, a colleague "made it safe": the minimum is 4. The first cell below watches for 12
# minutes, and sees no change: the low alarm takes 15 [6.10]. The second cell keeps watching. If it says that there
# aren't 4 readers yet, run it again.

# %%
policy()
scaling.register_scalable_target(**TARGET, MinCapacity=4, MaxCapacity=6)
board(0)
watch(4, minutes=12)

# %%
watch(4)

# %%
for _ in range(180):  # until the low alarm has asked in vain: a minute at most
    last = activities(IncludeNotScaledActivities=True)[0]
    if "AlarmLow" in last["Cause"] and "NotScaledReasons" in last:
        break
    time.sleep(0.3)

# %% [markdown]
# After fifteen minutes in all (each cell counts from its own start), two readers were removed at once. The low alarm is
# still firing, but nothing else happens.
#
# **Predict.** You set the minimum to 0. Nobody is connected. How many readers are left in the end?
#
# - **a** none
# - **b** 1: the last one always stays
# - **c** 2

# %% predict="07.7"
choice = "?"
### BEGIN SOLUTION
choice = "c"
### END SOLUTION
lab.predict("07.7", choice)

# %% [markdown]
# ### 07.7 Ask why, then let go
#
# 1. `activities()` shows what was done. With `IncludeNotScaledActivities=True`, it also shows what was **not** done,
#    each time with a list of `NotScaledReasons`. Put the `Code` of the newest one into `reason`.
# 2. Set the minimum to 0, and leave the maximum as it is.
# 3. `watch` for the number you expect. When no more readers are being removed, put the names of the ones that are left
#    into `left`.

# %% exercise="07.7"
reason, left = ..., ...
### BEGIN SOLUTION
newest = activities(IncludeNotScaledActivities=True)[0]
reason = newest["NotScaledReasons"][0]["Code"]
scaling.register_scalable_target(**TARGET, MinCapacity=0)
watch(2)
left = sorted(readers())
### END SOLUTION
print(reason, left)

# %% check="07.7"
lab.check("07.7")

# %% [markdown]
# It **removes only the readers it added** [6.8]. A reader you add by hand, even "just for today", stays until you
# remove it, and you pay for it.
#
# | it isn't removing readers because | look at |
# |---|---|
# | the minimum has been reached | `NotScaledReasons` |
# | the low alarm hasn't fired yet: here, it takes 15 minutes [6.10] | `describe_alarms` |
# | a cooldown is running, for 300 s after the last removal [6.9] | the end of the last activity |
# | `DisableScaleIn` is set, or scaling is suspended [6.9] | the policy, the target |
# | an instance isn't `available` [6.6] | `describe_db_instances` |

# %% [markdown]
# ## 8 · A second policy
#
# A colleague also wants to track the readers' CPU:
#
# - 0 to 3 readers
# - 60 % CPU, averaged across the readers
# - readers are added and removed automatically
#
# The script in 07.8 has **five** mistakes.
#
# **Predict.** How many of them will the API refuse?
#
# - **a** all five
# - **b** two
# - **c** none

# %% predict="07.8"
choice = "?"
### BEGIN SOLUTION
choice = "b"
### END SOLUTION
lab.predict("07.8", choice)

# %% [markdown]
# ### 07.8 Find the mistakes
#
# Run it, read the error, fix it, and run it again. Once the script runs without errors, you still have to find the
# other mistakes: read each line, and compare it with what your colleague wants.

# %%
CPU = {"PredefinedMetricType": "RDSReaderAverageCPUUtilization"}


def apply(range_of_readers, tracking):
    try:
        scaling.register_scalable_target(**range_of_readers)
        scaling.put_scaling_policy(
            **TARGET,
            **{"PolicyName": "cpu", "PolicyType": "TargetTrackingScaling"},
            TargetTrackingScalingPolicyConfiguration=tracking,
        )
        print("Both calls were accepted.")
    except scaling.exceptions.ClientError as error:
        print(error)


# %% exercise="07.8"
range_of_readers = {
    "ServiceNamespace": "rds",
    "ResourceId": "rail",
    "ScalableDimension": "rds:cluster:ReadReplicaCount",
    "MinCapacity": 4,
    "MaxCapacity": 3,
    "SuspendedState": {"DynamicScalingOutSuspended": True},
}
tracking = {
    "TargetValue": 0.6,
    "PredefinedMetricSpecification": CPU,
    "DisableScaleIn": True,
}
### BEGIN SOLUTION
range_of_readers["ResourceId"] = "cluster:rail"
range_of_readers["MinCapacity"] = 0
range_of_readers["SuspendedState"] = {"DynamicScalingOutSuspended": False}
tracking["TargetValue"] = 60
tracking["DisableScaleIn"] = False
### END SOLUTION
apply(range_of_readers, tracking)

# %% check="07.8"
lab.check("07.8")

# %% [markdown]
# The API refuses what's impossible. A target of 0.6 **percent** is possible: it means the maximum, forever. So is a
# suspended target, or a policy that never removes a reader.
#
# In the lab, with two policies, either one can add readers. To remove some, both have to agree.
#
# ## What to take away
#
# | what it does | so |
# |---|---|
# | no reader, no metric | keep one reader of your own |
# | the average of all readers | yours count, and an overloaded one goes unnoticed |
# | new ones are like the writer, with tier 15 | check the price |
# | connections stay where they are | have the pool renew them |
# | it removes only its own readers | remove yours yourself |
#
# ## Clean up

# %%
board(0)
scaling.deregister_scalable_target(**TARGET)
rail.settle()  # a reader may still be on its way
rail.delete()
lab.clock(10)

# %%
lab.progress()

# %% [markdown]
# ## What was real
#
# | real here | simulated here | only on AWS |
# |---|---|---|
# | connections, counted by the readers' servers | a minute passes in a second | minutes until a new reader is ready [6.11] |
# <!-- held by test_cpu_connections_and_replica_lag_are_published_per_instance, test_readers_scale_out_under_load_and_scale_in_after_region_restart | test_to_real_seconds_divides_by_scale -->
# | no reader, no metric, no readers | the alarms: the lab evaluates them | the alarms' numbers aren't guaranteed [6.10] |
# <!-- held by test_readers_scale_out_under_load_and_scale_in_after_region_restart, test_cluster_without_readers_is_not_scaled | test_cloudwatch_describes_policy_alarms_until_policy_is_deleted, test_high_alarm_fires_after_three_data_points_above_target, test_low_alarm_fires_after_15_data_points_below_90_percent_of_target -->
# | readers that are added and removed, their class, tier and tag | how many readers: the lab's own formula | we didn't find a formula |
# <!-- held by test_readers_scale_out_under_load_and_scale_in_after_region_restart, test_scale_in_removes_only_readers_added_by_auto_scaling | test_desired_reader_count_is_proportional_to_metric, test_new_reader_without_metrics_does_not_cause_further_scale_out -->
# | old connections stay, new ones find new readers | instance classes: all are as fast as your machine | a larger reader can do more |
# <!-- held by test_readers_scale_out_under_load_and_scale_in_after_region_restart | test_instance_class_changes_neither_cpu_affinity_nor_priority -->
# | the API, its errors, its reasons for doing nothing | the wording of activities: modeled on other services | Aurora's own wording |
# <!-- held by test_invalid_or_unsupported_target_request_is_rejected, test_invalid_or_unsupported_policy_is_rejected, test_reason_for_not_scaling_is_recorded_once | test_readers_scale_out_with_load_and_scale_in_without_it -->

# %% [markdown]
# ## One more question
#
# During the rush, your cluster had a writer and six readers: two in tier 1, four in tier 15. What if the writer dies at
# that moment? Who takes over, what do the passengers see, and which of their bookings are lost? In lesson 08, you'll
# kill writers and find out.
