"""Takes lessons one after another in one region, which also has the user's own resources.

Each answer runs twice, so that the first run is undone. Then the lesson's cleanup is undone, and the lesson is set up
anew. `-n 0` makes it one region for all.
"""

import re
from contextlib import ExitStack

import pytest

from aurora_lab.common.home_layout import inspect_home
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.kernel.lesson_names import LessonNames
from aurora_lab.course.places import find_places
from aurora_lab.testing.cluster import Login, ProgramCluster
from support.course.learner_kernel import LearnerKernel
from support.live.region import MASTER_USERNAME, PASSWORD, start_local_region
from support.plugins.resource_names import find_undeclared

PLACES = find_places()
GIVEN_CELLS_RUN_TWICE = "00"
ROWS_SQL = "CREATE TABLE item AS SELECT generate_series(1, 100) AS id"
FAMILY = {"DBParameterGroupFamily": "aurora-postgresql17", "Description": "own"}


class OwnWork:
    def __init__(self, region):
        self.region = region
        self.cluster = region.create_cluster(1, prefix="own")
        self.host = region.describe_cluster(self.cluster)["Endpoint"]
        region.query(self.host, ROWS_SQL)
        rds, client = region.rds, region.boto_client
        rds.create_db_cluster_snapshot(DBClusterIdentifier=self.cluster, DBClusterSnapshotIdentifier="own")
        rds.get_waiter("db_cluster_snapshot_available").wait(DBClusterSnapshotIdentifier="own")
        rds.create_db_parameter_group(DBParameterGroupName="own", **FAMILY)
        rds.create_db_cluster_parameter_group(DBClusterParameterGroupName="own", **FAMILY)
        self.key = client("kms").create_key(Description="library")["KeyMetadata"]["KeyId"]
        self.vpc = client("ec2").create_vpc(CidrBlock="10.9.0.0/16")["Vpc"]["VpcId"]
        self.topic = client("sns").create_topic(Name="own")["TopicArn"]
        client("sqs").create_queue(QueueName="own")
        client("secretsmanager").create_secret(Name="own", SecretString="own")
        rds.create_event_subscription(SubscriptionName="own", SnsTopicArn=self.topic)

    def read(self):
        """Each call raises if its resource is gone."""
        rds, client = self.region.rds, self.region.boto_client
        self.region.wait_available(self.cluster)
        cluster = self.region.describe_cluster(self.cluster)
        snapshots = rds.describe_db_cluster_snapshots(DBClusterSnapshotIdentifier="own")
        return [
            [
                cluster[name]
                for name in ("DbClusterResourceId", "DBClusterMembers", "EngineVersion", "TagList")
            ],
            self.region.query(self.host, "SELECT count(*) FROM item"),
            snapshots["DBClusterSnapshots"],
            rds.describe_db_parameter_groups(DBParameterGroupName="own")["DBParameterGroups"],
            rds.describe_db_cluster_parameter_groups(DBClusterParameterGroupName="own")[
                "DBClusterParameterGroups"
            ],
            rds.describe_event_subscriptions(SubscriptionName="own")["EventSubscriptionsList"][0][
                "SnsTopicArn"
            ],
            client("kms").describe_key(KeyId=self.key)["KeyMetadata"],
            client("ec2").describe_vpcs(VpcIds=[self.vpc])["Vpcs"],
            client("sns").get_topic_attributes(TopicArn=self.topic)["Attributes"],
            client("sqs").get_queue_url(QueueName="own")["QueueUrl"],
            client("secretsmanager").get_secret_value(SecretId="own")["SecretString"],
        ]


@pytest.fixture(scope="module")
def own():
    with start_local_region() as region:
        yield OwnWork(region)


def solve(kernel, lesson):
    """Run all cells and checks. Return the problems, which include a name that the lesson doesn't declare."""
    names = LessonNames(kernel.region.home, lesson)
    problems = set()

    def run(cell_id):
        output = kernel.run(kernel.solutions[cell_id], cell_id)
        print(f"--- {cell_id}\n{output.text[-1000:]}")
        assert not output.error, output.text
        assert not re.search(f"isn't lesson {lesson.id}'s|The lab can't undo|won't be able", output.text)
        assert names.claim() == []
        problems.update(find_undeclared(lesson, (f"{item.noun} {item.name}" for item in names.own)))

    following = []
    for cell in kernel.cells:
        if exercise := notebooks.cell_mark(cell).get("exercise"):
            following = kernel.cells_before_check(exercise)
            # `test_lessons.py` has wrong answers rolled back, too, unless the lesson has inverse code for them.
            if wrong := next((answer for answer in lesson[exercise].wrong.values() if answer.undo), None):
                kernel.run(wrong.source, cell.id)
            for _ in range(2):
                for cell_id in (cell.id, *following):
                    run(cell_id)
                card = kernel.check(exercise)
                problems.update([] if ": passed" in card else [card])
        elif cell.id not in following:
            for _ in range(2 if lesson.id == GIVEN_CELLS_RUN_TWICE else 1):
                run(cell.id)
    return problems


@pytest.mark.timeout(3600)
@pytest.mark.parametrize(
    "number",
    [
        pytest.param("00", marks=pytest.mark.extended),
        *(pytest.param(number, marks=pytest.mark.slow) for number in ("12", "20")),
    ],
)
def test_lesson_passes_and_leaves_the_users_resources_alone(own, number):
    """Lessons 12 and 20 create and delete the most kinds of resources."""
    lesson = load_lesson(PLACES.checks_path(number))
    before = own.read()
    kernel = LearnerKernel(own.region, number)
    try:
        with own.region.connect(own.host, autocommit=True) as session:
            problems = solve(kernel, lesson)
            cleanup = kernel.cells[-1]
            undone = kernel.run("pass", cleanup.id) if cleanup.id.startswith("cell") else None
            assert undone is None or not undone.error, undone.text
            first = next(iter(lesson.exercises))
            card = kernel.run(f'lab.set_up("{first}", delete_clusters=True)').text
            assert f"{first} is set up" in card
            assert "errors occurred" not in card
            assert session.execute("SELECT count(*) FROM item").fetchone() == (100,)
    finally:
        kernel.close()
        names = LessonNames(own.region.home, lesson)
        names.request("remove", accepted=names.request("preview-removal")["changes"])
    assert own.read() == before
    assert inspect_home(own.region.home.folder).others == []
    assert not problems


def take_names(own, lesson, cleanup):
    """Create the user's resources under the lesson's names. Return the cluster, and a function that reads them all."""
    region, rds, client = own.region, own.region.rds, own.region.boto_client
    names = {}
    for pattern in (*lesson.given_names, *lesson.asked_names):
        if match := re.fullmatch(r"([a-z ]+) ([a-z-]+)", pattern):
            names.setdefault(match[1], match[2])
    cluster = ProgramCluster(region.home, names["cluster"], Login(MASTER_USERNAME, PASSWORD))
    cluster.create(1)
    cleanup.callback(cluster.delete)
    region.wait_available(cluster.name)
    readers = [lambda: region.describe_cluster(cluster.name)["DbClusterResourceId"]]

    def add(api, kind, parameter, noun, **settings):
        if noun in names:
            named = {parameter: names[noun]}
            getattr(api, f"create_{kind}")(**named, **settings)
            cleanup.callback(getattr(api, f"delete_{kind}"), **named)
            readers.append(lambda: getattr(api, f"describe_{kind}s")(**named) | {"ResponseMetadata": None})

    add(
        rds, "db_cluster_snapshot", "DBClusterSnapshotIdentifier", "snapshot", DBClusterIdentifier=own.cluster
    )
    if "snapshot" in names:
        rds.get_waiter("db_cluster_snapshot_available").wait(DBClusterSnapshotIdentifier=names["snapshot"])
    add(rds, "db_cluster_parameter_group", "DBClusterParameterGroupName", "cluster parameter group", **FAMILY)
    subnets = [
        subnet["SubnetId"] for subnet in client("ec2").describe_subnets()["Subnets"] if subnet["DefaultForAz"]
    ]
    add(
        rds,
        "db_subnet_group",
        "DBSubnetGroupName",
        "subnet group",
        DBSubnetGroupDescription="own",
        SubnetIds=subnets,
    )
    if "topic" in names:
        topic = {"TopicArn": client("sns").create_topic(Name=names["topic"])["TopicArn"]}
        cleanup.callback(client("sns").delete_topic, **topic)
        readers.append(lambda: client("sns").get_topic_attributes(**topic)["Attributes"])
    if "secret" in names:
        secrets, secret = client("secretsmanager"), {"SecretId": names["secret"]}
        secrets.create_secret(Name=names["secret"], SecretString="own")
        cleanup.callback(secrets.delete_secret, **secret, ForceDeleteWithoutRecovery=True)
        readers.append(lambda: secrets.get_secret_value(**secret)["SecretString"])
    return cluster.name, lambda: [read() for read in readers]


@pytest.mark.slow
@pytest.mark.timeout(900)
@pytest.mark.parametrize("number", ["00", "12", "14", "16", "20", "21"])
def test_lesson_stops_at_the_card_if_the_user_has_its_names(own, number):
    """These lessons have each kind of name and cell. `test_lessons.py` finds an undeclared name in any lesson."""
    lesson = load_lesson(PLACES.checks_path(number))
    with ExitStack() as cleanup:
        cluster, read = take_names(own, lesson, cleanup)
        host = own.region.describe_cluster(cluster)["Endpoint"]
        session = cleanup.enter_context(own.region.connect(host, autocommit=True))
        session.execute(ROWS_SQL)
        before = read()
        kernel = LearnerKernel(own.region, number)
        cleanup.callback(kernel.close)
        for cell in (*kernel.cells, kernel.cells[-1]):
            assert f"the cluster `{cluster}`" in kernel.run(kernel.solutions[cell.id], cell.id).text
        set_up = (
            f'from aurora_lab import lab; lab.set_up("{list(lesson.exercises)[1]}", delete_clusters=True)'
        )
        assert f"the cluster `{cluster}`" in kernel.run(set_up).text
        assert session.execute("SELECT count(*) FROM item").fetchone() == (100,)
        assert read() == before
