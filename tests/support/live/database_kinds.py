"""One real database of each kind in `operations.py`, with the API calls of each operation."""

import json
from contextlib import closing, contextmanager, suppress
from functools import partial

import psycopg
import pymysql

from aurora_lab.emulator.client.client import RegionError, endpoint_socket_addresses
from aurora_lab.testing.cluster import Login, MySqlCluster
from support.live.dsql import DsqlCluster
from support.live.global_database import OTHER_REGION
from support.live.proxies import PROXY_NETWORK_PARAMS
from support.live.rds_instances import (
    create_rds_instance,
    create_read_replica,
    describe_rds_instance,
    instance_host,
    wait_for_sync_standby,
)
from support.live.region import MASTER_USERNAME, PASSWORD, eventually, unique_name

# AssertionError is raised when the region isn't running, so that its address is unknown.
CLIENT_ERRORS = (AssertionError, OSError, RegionError, psycopg.Error, pymysql.Error)
TOKEN_USER = "jane"
WITH_TOKENS = {"EnableIAMDatabaseAuthentication": True}


def create_key(region, aws_region=""):
    return region.boto_client("kms", aws_region).create_key()["KeyMetadata"]["Arn"]


class Database:
    """Clients write to `write_host`, and their rows must arrive at `host`. The two differ for a replica."""

    name = host = key = source_host = ""
    database = "postgres"

    def __init__(self, region):
        self.region = region

    @property
    def rds(self):
        return self.region.rds

    @property
    def write_host(self):
        return self.source_host or self.host

    def connect(self, host, **login):
        return self.region.connect(host, connect_timeout=3, **login)

    def query(self, host, *statements, **login):
        with closing(self.connect(host, **login)) as connection:
            cursor = connection.cursor()
            for statement in statements:
                cursor.execute(statement)
            return [row[0] for row in cursor.fetchall()] if cursor.description else []

    def retry_query(self, host, *statements, **login):
        def attempt():
            with suppress(*CLIENT_ERRORS):
                return [self.query(host, *statements, **login)]

        return eventually(attempt, f"{host} runs {statements}")[0]

    def token(self, host, user):
        addresses = endpoint_socket_addresses(self.region.home)
        assert host in addresses, "a region that has just started doesn't list its endpoints yet"
        _, port = addresses[host]
        return self.rds.generate_db_auth_token(host, port, user)

    def token_login(self):
        self.retry_query(self.write_host, f"CREATE USER {TOKEN_USER} IN ROLE rds_iam, pg_read_all_data")
        return {"user": TOKEN_USER, "password": self.token(self.host, TOKEN_USER)}

    def create_proxy(self, family="POSTGRESQL"):
        credentials = json.dumps({"username": MASTER_USERNAME, "password": PASSWORD})
        secret = self.region.boto_client("secretsmanager").create_secret(Name="px", SecretString=credentials)
        auth = [{"SecretArn": secret["ARN"], "IAMAuth": "DISABLED"}]
        proxy = self.rds.create_db_proxy(
            DBProxyName="px", EngineFamily=family, Auth=auth, **PROXY_NETWORK_PARAMS
        )
        self.rds.register_db_proxy_targets(DBProxyName="px", **self.proxy_target())
        return proxy["DBProxy"]["Endpoint"]

    def disable_key(self):
        self.region.boto_client("kms").disable_key(KeyId=self.key)

    def wait_for(self, status="available"):
        eventually(lambda: self.statuses() == {status}, f"{self.name} is {status}")


class Cluster(Database):
    engine, instance_class = "aurora-postgresql", "db.t4g.medium"

    def create(self, **params):
        self.name, self.key = unique_name("c"), create_key(self.region)
        self.create_cluster(
            MasterUsername=MASTER_USERNAME,
            MasterUserPassword=PASSWORD,
            KmsKeyId=self.key,
            **WITH_TOKENS,
            **params,
        )

    def create_cluster(self, **params):
        self.rds.create_db_cluster(DBClusterIdentifier=self.name, Engine=self.engine, **params)
        self.host = self.add_instances(self.name, 2)

    def add_instances(self, cluster, count):
        """Add instances to a cluster that may still be being restored, and return its endpoint."""
        for _ in range(count):
            self.rds.create_db_instance(
                DBInstanceIdentifier=unique_name("i"),
                DBClusterIdentifier=cluster,
                Engine=self.engine,
                DBInstanceClass=self.instance_class,
            )
        self.region.wait_available(cluster)
        return self.region.describe_cluster(cluster)["Endpoint"]

    def statuses(self):
        instances = self.region.describe_instances(self.name).values()
        return {
            self.region.describe_cluster(self.name)["Status"],
            *(item["DBInstanceStatus"] for item in instances),
        }

    def modify(self, **params):
        response = self.rds.modify_db_cluster(DBClusterIdentifier=self.name, ApplyImmediately=True, **params)
        self.wait_for()
        return response["DBCluster"]

    @contextmanager
    def managed_password(self):
        arn = self.modify(ManageMasterUserPassword=True)["MasterUserSecret"]["SecretArn"]
        eventually(
            lambda: self.region.describe_cluster(self.name)["MasterUserSecret"]["SecretStatus"] == "active",
            "the secret is active",
        )
        secret = self.region.boto_client("secretsmanager").get_secret_value(SecretId=arn)
        yield json.loads(secret["SecretString"])["password"]
        self.wait_for()
        self.modify(ManageMasterUserPassword=False, MasterUserPassword=PASSWORD)

    def proxy_target(self):
        return {"DBClusterIdentifiers": [self.name]}

    def fail_over(self):
        self.rds.failover_db_cluster(DBClusterIdentifier=self.name)

    def reboot(self):
        for instance in self.region.describe_instances(self.name):
            self.wait_for()  # A writer's reboot restarts its readers, too.
            self.rds.reboot_db_instance(DBInstanceIdentifier=instance)

    def stop(self):
        self.rds.stop_db_cluster(DBClusterIdentifier=self.name)

    def start(self):
        self.rds.start_db_cluster(DBClusterIdentifier=self.name)

    def take_snapshot(self, name):
        self.rds.create_db_cluster_snapshot(DBClusterIdentifier=self.name, DBClusterSnapshotIdentifier=name)

    def restore_snapshot(self, name):
        self.rds.get_waiter("db_cluster_snapshot_available").wait(
            DBClusterSnapshotIdentifier=name, WaiterConfig={"Delay": 1}
        )
        self.rds.restore_db_cluster_from_snapshot(
            DBClusterIdentifier=name, SnapshotIdentifier=name, Engine=self.engine, **self.restore_params()
        )
        return self.add_instances(name, 1)

    def restore_to(self, name, time):
        self.rds.restore_db_cluster_to_point_in_time(
            DBClusterIdentifier=name,
            SourceDBClusterIdentifier=self.name,
            RestoreToTime=time,
            **self.restore_params(),
        )
        return self.add_instances(name, 1)

    def restore_params(self):
        return WITH_TOKENS

    def delete_copy(self, name):
        self.rds.delete_db_cluster(DBClusterIdentifier=name, SkipFinalSnapshot=True, DeleteDBInstances=True)

    def delete(self, snapshot):
        self.rds.delete_db_cluster(
            DBClusterIdentifier=self.name, FinalDBSnapshotIdentifier=snapshot, DeleteDBInstances=True
        )
        self.rds.get_waiter("db_cluster_deleted").wait(
            DBClusterIdentifier=self.name, WaiterConfig={"Delay": 1}
        )

    def drill_environment(self):
        return {"PGUSER": MASTER_USERNAME, "PGPASSWORD": PASSWORD, "PGDATABASE": self.database}


class MySql(Cluster):
    engine, database = "aurora-mysql", "shop"

    def create(self):
        super().create(DatabaseName=self.database)

    def connect(self, host, **login):
        cluster = MySqlCluster(self.region.home, self.name, Login(MASTER_USERNAME, PASSWORD, self.database))
        return cluster.connect(host, connect_timeout=3, read_timeout=20, **login)

    def token_login(self):
        self.retry_query(
            self.host,
            f"CREATE USER {TOKEN_USER} IDENTIFIED WITH AWSAuthenticationPlugin AS 'RDS'",
            f"GRANT SELECT ON {self.database}.* TO {TOKEN_USER}",
        )
        return {"user": TOKEN_USER, "password": self.token(self.host, TOKEN_USER)}

    def create_proxy(self):
        return super().create_proxy("MYSQL")

    def drill_environment(self):
        return {"MYSQL_USER": MASTER_USERNAME, "MYSQL_PWD": PASSWORD, "MYSQL_DATABASE": self.database}


class Serverless(Cluster):
    instance_class = "db.serverless"

    def create(self):
        super().create(**self.capacity())

    def capacity(self):
        return {"ServerlessV2ScalingConfiguration": {"MinCapacity": 0, "MaxCapacity": 2}}

    def restore_params(self):
        return WITH_TOKENS | self.capacity()


class Express(Serverless):
    def create(self):
        self.name = unique_name("c")
        self.rds.create_db_cluster(
            DBClusterIdentifier=self.name,
            Engine=self.engine,
            MasterUsername=MASTER_USERNAME,
            WithExpressConfiguration=True,
        )
        self.host = self.add_instances(self.name, 1)

    def connect(self, host, **login):
        return super().connect(host, **{"password": self.token(host, MASTER_USERNAME), **login})

    def drill_environment(self):
        return super().drill_environment() | {"PGPASSWORD": ""}


class Restored(Cluster):
    def create(self):
        super().create()
        source, self.name = self.name, self.copy(unique_name("r"))
        self.host = self.add_instances(self.name, 1)
        self.delete_copy(source)

    def copy(self, name):
        self.take_snapshot(name)
        self.restore_snapshot(name)
        return name


class Clone(Restored):
    def copy(self, name):
        self.rds.restore_db_cluster_to_point_in_time(
            DBClusterIdentifier=name,
            SourceDBClusterIdentifier=self.name,
            RestoreType="copy-on-write",
            **WITH_TOKENS,
        )
        self.add_instances(name, 1)
        return name


class Secondary(Cluster):
    instance_class = "db.r6g.large"

    def create(self):
        self.name, self.key = unique_name("g"), create_key(self.region)
        far, member = self.region.boto_client("rds", OTHER_REGION), {"GlobalClusterIdentifier": self.name}
        cluster = {"DBClusterIdentifier": self.name, "Engine": self.engine}
        far.create_global_cluster(**member, Engine=self.engine, StorageEncrypted=True)
        primary = far.create_db_cluster(
            **cluster, **member, MasterUsername=MASTER_USERNAME, MasterUserPassword=PASSWORD
        )
        far.create_db_instance(**cluster, DBInstanceIdentifier=self.name, DBInstanceClass="db.r6g.large")
        far.get_waiter("db_instance_available").wait(DBInstanceIdentifier=self.name)
        self.create_cluster(**member, KmsKeyId=self.key, **WITH_TOKENS)
        self.host = self.region.describe_cluster(self.name)["ReaderEndpoint"]
        self.source_host = primary["DBCluster"]["Endpoint"]


class AuroraReplica(Cluster):
    def create(self):
        self.name, self.key = unique_name("a"), create_key(self.region)
        source = create_rds_instance(self.region)
        self.source_host, arn = (
            instance_host(self.region, source),
            describe_rds_instance(self.region, source)["DBInstanceArn"],
        )
        self.create_cluster(ReplicationSourceIdentifier=arn, KmsKeyId=self.key, **WITH_TOKENS)


class PromotedReplica(AuroraReplica):
    def create(self):
        super().create()
        self.rds.promote_read_replica_db_cluster(DBClusterIdentifier=self.name)
        self.wait_for()
        self.source_host = ""


class RdsInstance(Database):
    def create(self, multi_az=True):
        self.key = create_key(self.region)
        self.name = create_rds_instance(
            self.region, MultiAZ=multi_az, StorageEncrypted=True, KmsKeyId=self.key, **WITH_TOKENS
        )
        self.host = instance_host(self.region, self.name)

    def statuses(self):
        return {describe_rds_instance(self.region, self.name)["DBInstanceStatus"]}

    @contextmanager
    def managed_password(self):
        modify = partial(self.rds.modify_db_instance, DBInstanceIdentifier=self.name)
        arn = modify(ManageMasterUserPassword=True)["DBInstance"]["MasterUserSecret"]["SecretArn"]
        self.wait_for()
        secret = self.region.boto_client("secretsmanager").get_secret_value(SecretId=arn)
        yield json.loads(secret["SecretString"])["password"]
        modify(ManageMasterUserPassword=False, MasterUserPassword=PASSWORD)
        self.wait_for()

    def proxy_target(self):
        return {"DBInstanceIdentifiers": [self.name]}

    def fail_over(self):
        if not self.source_host:
            wait_for_sync_standby(self.region, self.name)
        self.rds.reboot_db_instance(DBInstanceIdentifier=self.name, ForceFailover=True)

    def reboot(self):
        self.rds.reboot_db_instance(DBInstanceIdentifier=self.name)

    def stop(self):
        self.rds.stop_db_instance(DBInstanceIdentifier=self.name)

    def start(self):
        self.rds.start_db_instance(DBInstanceIdentifier=self.name)

    def take_snapshot(self, name):
        self.rds.create_db_snapshot(DBInstanceIdentifier=self.name, DBSnapshotIdentifier=name)

    def restore_snapshot(self, name):
        self.rds.get_waiter("db_snapshot_available").wait(
            DBSnapshotIdentifier=name, WaiterConfig={"Delay": 1}
        )
        self.rds.restore_db_instance_from_db_snapshot(DBInstanceIdentifier=name, DBSnapshotIdentifier=name)
        return self.wait_for_copy(name)

    def restore_to(self, name, time):
        self.rds.restore_db_instance_to_point_in_time(
            SourceDBInstanceIdentifier=self.name, TargetDBInstanceIdentifier=name, RestoreTime=time
        )
        return self.wait_for_copy(name)

    def wait_for_copy(self, name):
        self.rds.get_waiter("db_instance_available").wait(
            DBInstanceIdentifier=name, WaiterConfig={"Delay": 1}
        )
        return instance_host(self.region, name)

    def delete_copy(self, name):
        self.rds.delete_db_instance(DBInstanceIdentifier=name, SkipFinalSnapshot=True)

    def delete(self, snapshot):
        self.rds.delete_db_instance(DBInstanceIdentifier=self.name, FinalDBSnapshotIdentifier=snapshot)
        self.rds.get_waiter("db_instance_deleted").wait(
            DBInstanceIdentifier=self.name, WaiterConfig={"Delay": 1}
        )

    def drill_environment(self):
        return {}


class RdsReplica(RdsInstance):
    def create(self):
        super().create(multi_az=False)
        self.source, self.source_host = self.name, self.host
        self.name = create_read_replica(self.region, self.source)
        self.rds.modify_db_instance(DBInstanceIdentifier=self.name, ApplyImmediately=True, **WITH_TOKENS)
        self.wait_for()
        self.host = instance_host(self.region, self.name)

    def start(self):
        """The source has the same key, and must start first."""
        source = RdsInstance(self.region)
        source.name = self.source
        source.wait_for("inaccessible-encryption-credentials-recoverable")
        source.start()
        source.wait_for()
        super().start()


class Dsql(Database):
    @property
    def api(self):
        return self.region.boto_client("dsql")

    def create(self):
        self.name = self.api.create_cluster(deletionProtectionEnabled=False, recoveryPeriodInDays=1)[
            "identifier"
        ]
        self.host = DsqlCluster(self.region, self.name).host

    def connect(self, host, **login):
        token = self.api.generate_db_connect_admin_auth_token(host, self.region.info.region)
        return super().connect(host, **{"user": "admin", "password": token, **login})

    def token_login(self):
        return {}

    def statuses(self):
        status = self.api.get_cluster(identifier=self.name)["status"]
        return {"available" if status == "ACTIVE" else status}

    def disable_key(self):
        self.api.update_cluster(identifier=self.name, kmsEncryptionKey=create_key(self.region))

    def restore_to(self, _name, time):
        target = {"timespec": {"seconds": int(time.timestamp()), "nanoseconds": time.microsecond * 1000}}
        source = {"pointInTime": {"sourceClusterIdentifier": self.name, "target": target}}
        return DsqlCluster(self.region, self.api.create_cluster(source=source)["identifier"]).host

    def delete_copy(self, _name):
        """The copy is removed with the region."""

    def describe(self):
        return self.api.get_cluster(identifier=self.name, includeDeleted=True)

    def delete(self, _snapshot):
        self.api.delete_cluster(identifier=self.name)
        eventually(lambda: self.describe()["status"] == "DELETED", "the cluster is deleted")

    def restore_snapshot(self, name):
        return self.restore_to(name, self.describe()["deletionTime"])

    def drill_environment(self):
        return {}


DATABASE_CLASSES = {
    "postgresql": Cluster,
    "mysql": MySql,
    "serverless": Serverless,
    "express": Express,
    "restored": Restored,
    "clone": Clone,
    "secondary": Secondary,
    "aurora_replica": AuroraReplica,
    "promoted_replica": PromotedReplica,
    "rds": RdsInstance,
    "rds_replica": RdsReplica,
    "dsql": Dsql,
}
