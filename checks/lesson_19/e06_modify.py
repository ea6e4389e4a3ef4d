from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from .common import (
    CLUSTER,
    FIRST_INSTANCE,
    SECOND_INSTANCE,
    find_event_times,
    find_writer_at,
    require_instance_available,
    require_museum,
    require_readers,
)

CLASS_CHANGE_EVENT = "Applying modification to database instance class."


def _modify_code(name: str, arguments: str) -> str:
    return f"""
rds.modify_db_instance(DBInstanceIdentifier="{name}", {arguments})
rds.get_waiter("db_instance_available").wait(DBInstanceIdentifier="{name}")
"""


@exercise(
    "19.6",
    "Resize the reader",
    hints=[
        "The class belongs to an instance, not to the cluster. The Role column shows which instance is the reader now.",
        "Select the reader, click Modify, and choose another DB instance class. Continue opens a summary.",
        "Below the summary, choose Apply immediately, and click Modify DB instance. Then insert the code.",
    ],
    wrong={
        "unchanged": Wrong(
            _modify_code(FIRST_INSTANCE, "PromotionTier=2, ApplyImmediately=True"),
            "Select the reader, click Modify, and choose another DB instance class. Continue only shows a summary: "
            "the Modify DB instance button submits the change.",
        ),
        "pending": Wrong(
            _modify_code(FIRST_INSTANCE, 'DBInstanceClass="db.r6g.large"'),
            "Without Apply immediately, the change waits for the maintenance window [1.34]. Modify the reader again: "
            "choose the new class, and then Apply immediately. Insert that code, too.",
        ),
        "writer-resized": Wrong(
            _modify_code(SECOND_INSTANCE, 'DBInstanceClass="db.r6g.large", ApplyImmediately=True'),
            "Resizing an instance takes it offline [1.34], so resizing the writer causes a failover, and the roles "
            "stay swapped [21.14]. Find the reader in the Role column, and resize that one.",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "The console and the CLI behave the same here: a new class waits for the maintenance window unless you "
        "ask to apply it "
        "immediately [1.34].",
        tempting="**a**. In most applications, saving a form applies it.",
        ask="A colleague resized the writer on Monday, and nothing happened. When will the downtime happen?",
        question="You choose a new instance class in the console, and keep the other defaults. When does "
        "the class change?",
    ),
)
def check_reader_resized(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that an instance got another class while it was a reader."""
    cluster = require_museum(region)
    instances = region.instances(CLUSTER)
    resized_writer = None
    for name, instance in instances.items():
        for at in find_event_times(region, instance, CLASS_CHANGE_EVENT):
            if name != find_writer_at(region, cluster, at):
                require_instance_available(instance)
                return Passed(f"You resized `{name}` to {instance['DBInstanceClass']} while it was a reader.")
            resized_writer = name
    readers = require_readers(region, cluster)
    expected = "A reader whose class has changed."
    for name, reader in readers.items():
        if pending := reader["PendingModifiedValues"].get("DBInstanceClass"):
            seen = f"`{name}` is still a {reader['DBInstanceClass']}. The change to {pending} is pending."
            raise Mistake("pending", seen, expected)
    if resized_writer:
        raise Mistake("writer-resized", f"You resized `{resized_writer}` while it was the writer.", expected)
    classes = ", ".join(
        f"`{name}` is still a {reader['DBInstanceClass']}" for name, reader in readers.items()
    )
    raise Mistake("unchanged", f"The reader {classes}.", expected)
