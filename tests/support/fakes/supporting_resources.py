"""Makes resources of each supporting service with random options, and collects the calls that read them."""

import json
import random
from collections.abc import Callable
from typing import Any, Final
from urllib.parse import urlsplit

from botocore.exceptions import ClientError

from support.fakes.served_region import RestartableRegion

ROLE = "arn:aws:iam::123456789012:role/app"
TEXTS: Final = ("tea", "Zoë's <b> & co", "two words")


class Workload:
    """`send` makes each call that changes something, so that a test can have it refused first."""

    def __init__(self, region: RestartableRegion, service: str, seed: int) -> None:
        self.region, self.service, self.random = region, service, random.Random(seed)
        self.send: Callable[[Callable[[], Any]], Any] = lambda call: call()
        self._reads: dict[str, tuple[str, str, dict[str, Any]]] = {}

    def call(self, operation: str, **params: Any) -> Any:
        return self.send(lambda: getattr(self.region.client(self.service), operation)(**params))

    def maybe(self, operation: str, **params: Any) -> Any:
        return self.call(operation, **params) if self.random.random() < 0.6 else None

    def some(self, **options: Any) -> dict[str, Any]:
        return {name: value for name, value in options.items() if self.random.random() < 0.6}

    def text(self) -> str:
        return self.random.choice(TEXTS)

    def tag_map(self) -> dict[str, str]:
        return {key: self.random.choice(("", "a b", "1")) for key in self.random.sample("abcd", 2)}

    def tags(self, key: str = "Key", value: str = "Value") -> list[dict[str, str]]:
        return [{key: name, value: text} for name, text in self.tag_map().items()]

    def policy(self, action: str, **fields: Any) -> str:
        statement = {"Sid": f"s{self.random.randrange(999)}", "Effect": "Allow", "Action": action, **fields}
        return json.dumps({"Version": "2012-10-17", "Statement": [statement]})

    def watch(self, operations: str, region: str = "us-west-2", **params: Any) -> None:
        for operation in operations.split():
            self._reads[f"{operation} in {region} {params}"] = operation, region, params

    def read_all(self) -> dict[str, Any]:
        """Return each watched call's response, or its error code."""
        responses = {}
        for label, (operation, region, params) in self._reads.items():
            try:
                response = getattr(self.region.client(self.service, region), operation)(**params)
            except ClientError as error:
                response = {"Error": error.response["Error"]["Code"]}
            response.pop("ResponseMetadata", None)
            # The port changes with a restart, and moto reports the current time for a secret's versions.
            for field in {"QueueUrls", "queueUrls"} & response.keys():
                response[field] = [urlsplit(url).path for url in response[field]]
            for version in response.get("Versions", ()):
                version.update(CreatedDate=None, LastAccessedDate=None)
            responses[label] = (
                {**response, "Body": response["Body"].read()} if "Body" in response else response
            )
        return responses


def make_queue(work: Workload, index: int) -> None:
    suffix, fifo = (".fifo", {"FifoQueue": "true"}) if index % 2 else ("", {})
    work.watch("list_queues")
    options = work.some(
        DelaySeconds="3", VisibilityTimeout="7", KmsMasterKeyId="alias/aws/sqs", MessageRetentionPeriod="600"
    )
    if fifo:
        options |= work.some(ContentBasedDeduplication="true", DeduplicationScope="messageGroup")
    queue, dead = (
        {
            "QueueUrl": work.call(
                "create_queue",
                QueueName=f"{name}{index}{suffix}",
                Attributes=fifo | options,
                **work.some(tags=work.tag_map()),
            )["QueueUrl"]
        }
        for name in ("orders", "dead")
    )
    work.watch("get_queue_attributes", **queue, AttributeNames=["All"])
    work.watch("list_queue_tags", **queue)
    work.watch("list_dead_letter_source_queues", **dead)
    redrive = {
        "deadLetterTargetArn": f"arn:aws:sqs:us-west-2:123456789012:dead{index}{suffix}",
        "maxReceiveCount": 2,
    }
    work.maybe("set_queue_attributes", **queue, Attributes={"RedrivePolicy": json.dumps(redrive)})
    work.maybe("add_permission", **queue, Label="l", AWSAccountIds=["111111111111"], Actions=["SendMessage"])
    work.maybe("tag_queue", **queue, Tags=work.tag_map())
    work.maybe("delete_queue", **dead)


def make_topic(work: Workload, index: int) -> None:
    suffix, fifo = (
        (".fifo", {"FifoTopic": "true", **work.some(ContentBasedDeduplication="true")})
        if index % 2
        else ("", {})
    )
    work.watch("list_topics list_subscriptions")
    options = work.some(
        DisplayName=work.text(), KmsMasterKeyId="alias/aws/sns", Policy=work.policy("sns:Publish")
    )
    arn = work.call(
        "create_topic", Name=f"t{9 - index}{suffix}", Attributes=fifo | options, **work.some(Tags=work.tags())
    )["TopicArn"]
    work.watch("get_topic_attributes list_subscriptions_by_topic", TopicArn=arn)
    work.watch("list_tags_for_resource", ResourceArn=arn)
    work.maybe(
        "set_topic_attributes", TopicArn=arn, AttributeName="DeliveryPolicy", AttributeValue='{"http": {}}'
    )
    work.maybe(
        "add_permission", TopicArn=arn, Label="l", AWSAccountId=["111111111111"], ActionName=["Publish"]
    )
    work.maybe("tag_resource", ResourceArn=arn, Tags=work.tags())
    for name in "ba":
        options = work.some(RawMessageDelivery="true", FilterPolicy='{"size": ["large"]}')
        queue = f"arn:aws:sqs:us-west-2:123456789012:{name}{suffix}"
        subscription = {
            "SubscriptionArn": work.call(
                "subscribe", TopicArn=arn, Protocol="sqs", Endpoint=queue, Attributes=options
            )["SubscriptionArn"]
        }
        work.watch("get_subscription_attributes", **subscription)
        work.maybe(
            "set_subscription_attributes",
            **subscription,
            AttributeName="FilterPolicyScope",
            AttributeValue="MessageBody",
        )
    work.maybe("unsubscribe", **subscription)


def make_bus(work: Workload, index: int) -> None:
    name, queue = f"bus{9 - index}" if index else "default", "arn:aws:sqs:us-west-2:123456789012:q"
    bus = {"EventBusName": name} if index else {}
    work.watch("list_event_buses")
    work.watch("describe_event_bus", Name=name)
    if index:
        options = work.some(
            Description=work.text(), DeadLetterConfig={"Arn": queue}, KmsKeyIdentifier="k", Tags=work.tags()
        )
        work.call("create_event_bus", Name=name, **options)
    work.watch("list_rules", **bus)
    work.call("put_permission", **bus, Action="events:PutEvents", Principal="111111111111", StatementId="s")
    options = work.some(Description=work.text(), State="DISABLED", RoleArn=ROLE, Tags=work.tags())
    rule = work.call("put_rule", **bus, Name="rule", EventPattern='{"source": ["shop"]}', **options)[
        "RuleArn"
    ]
    work.watch("describe_rule", **bus, Name="rule")
    work.watch("list_targets_by_rule", **bus, Rule="rule")
    for arn in (rule, f"arn:aws:events:us-west-2:123456789012:event-bus/{name}"):
        work.watch("list_tags_for_resource", ResourceARN=arn)
        work.maybe("tag_resource", ResourceARN=arn, Tags=work.tags())
    target = {
        "Id": "q",
        "Arn": queue,
        **work.some(InputPath="$.detail", RetryPolicy={"MaximumRetryAttempts": 2}),
    }
    work.maybe("put_targets", **bus, Rule="rule", Targets=[target])
    work.maybe("enable_rule", **bus, Name="rule")


def make_alarm(work: Workload, index: int) -> None:
    name, topics = f"alarm {9 - index}", ["arn:aws:sns:us-west-2:123456789012:t"]
    work.watch("describe_alarms")
    work.watch(
        "list_tags_for_resource",
        ResourceARN=(arn := f"arn:aws:cloudwatch:us-west-2:123456789012:alarm:{name}"),
    )
    # With so long a period, the alarm isn't evaluated during the test.
    metric = {"Namespace": "shop", "MetricName": "m", "Statistic": "Sum", "Period": 86400, "Threshold": 1.5}
    options = work.some(
        AlarmDescription=work.text(),
        ActionsEnabled=False,
        OKActions=topics,
        AlarmActions=topics,
        Unit="Count",
        DatapointsToAlarm=1,
        TreatMissingData="ignore",
        Dimensions=[{"Name": "n", "Value": "v"}],
        Tags=work.tags(),
    )
    work.call(
        "put_metric_alarm",
        AlarmName=name,
        EvaluationPeriods=2,
        ComparisonOperator="LessThanThreshold",
        **metric,
        **options,
    )
    work.maybe(
        "set_alarm_state", AlarmName=name, StateValue="OK", StateReason=work.text(), StateReasonData="{}"
    )
    work.maybe("tag_resource", ResourceARN=arn, Tags=work.tags())


def make_secret(work: Workload, index: int) -> None:
    name = f"shop/till{9 - index}"
    work.watch("list_secrets", IncludePlannedDeletion=True)
    work.watch("get_secret_value", "eu-west-1", SecretId=name)
    work.watch("describe_secret get_secret_value list_secret_version_ids get_resource_policy", SecretId=name)

    def value() -> dict[str, Any]:
        return {"SecretBinary": work.random.randbytes(9)} if index % 2 else {"SecretString": work.text()}

    options = work.some(Description=work.text(), Tags=work.tags())
    if index == 1:
        options["AddReplicaRegions"] = [{"Region": "eu-west-1"}]
    arn = work.call("create_secret", Name=name, **value(), **options)["ARN"]
    secret = {"SecretId": work.random.choice((name, arn, arn[:-7]))}
    work.maybe("put_secret_value", **secret, **value(), **work.some(VersionStages=["AWSPENDING"]))
    work.maybe("update_secret", **secret, Description="changed")
    work.maybe("put_resource_policy", **secret, ResourcePolicy=work.policy("secretsmanager:*"))
    work.maybe("tag_resource", **secret, Tags=work.tags())
    if index == 2:
        work.call("delete_secret", **secret, RecoveryWindowInDays=7)


def make_key(work: Workload, index: int) -> None:
    work.watch("list_keys list_aliases")
    spec = {"KeySpec": "ECC_NIST_P256", "KeyUsage": "SIGN_VERIFY"} if index == 1 else {}
    options = work.some(
        Description=work.text(),
        MultiRegion=True,
        Tags=work.tags("TagKey", "TagValue"),
        Policy=work.policy("kms:*", Principal="*", Resource="*"),
    )
    metadata = work.call("create_key", **spec, **options)["KeyMetadata"]
    key = {"KeyId": metadata["KeyId"]}
    work.watch("describe_key list_grants list_resource_tags get_key_rotation_status get_key_policy", **key)
    work.maybe("create_alias", AliasName=f"alias/k{index}", TargetKeyId=metadata["KeyId"])
    work.maybe(
        "create_grant", **key, GranteePrincipal=ROLE, Operations=["DescribeKey"], **work.some(Name="g")
    )
    work.maybe("enable_key_rotation", **key)
    work.maybe("tag_resource", **key, Tags=work.tags("TagKey", "TagValue"))
    work.maybe(work.random.choice(("disable_key", "schedule_key_deletion")), KeyId=metadata["Arn"])


def make_identities(work: Workload, index: int) -> None:
    name = f"app{9 - index}"
    role, user, group, profile = (
        {f"{kind}Name": name} for kind in ("Role", "User", "Group", "InstanceProfile")
    )
    work.watch("list_roles list_users list_groups list_instance_profiles")
    work.watch("list_policies", Scope="Local")
    document = work.policy("s3:GetObject", Resource="*")
    options = work.some(Path="/shop/", Tags=work.tags())
    policy = {
        "PolicyArn": work.call("create_policy", PolicyName=name, PolicyDocument=document, **options)[
            "Policy"
        ]["Arn"]
    }
    work.watch("get_policy list_policy_versions list_entities_for_policy", **policy)
    work.maybe("create_policy_version", **policy, PolicyDocument=document, SetAsDefault=True)
    trust = work.policy("sts:AssumeRole", Principal={"Service": "rds.amazonaws.com"})
    work.call(
        "create_role",
        **role,
        AssumeRolePolicyDocument=trust,
        **options,
        **work.some(
            Description=work.text(), MaxSessionDuration=7200, PermissionsBoundary=policy["PolicyArn"]
        ),
    )
    work.call("create_user", **user, **options)
    work.call("create_group", **group)
    work.call("create_instance_profile", **profile, **options)
    for kind, identity in (("role", role), ("user", user), ("group", group)):
        work.watch(f"get_{kind} list_{kind}_policies list_attached_{kind}_policies", **identity)
        work.maybe(f"attach_{kind}_policy", **identity, **policy)
        work.maybe(f"put_{kind}_policy", **identity, PolicyName="inline", PolicyDocument=document)
    work.watch("list_access_keys get_login_profile", **user)
    work.maybe("create_access_key", **user)
    work.maybe("create_login_profile", **user, Password="correct-horse-9")
    work.maybe("add_user_to_group", **user, **group)
    work.maybe("add_role_to_instance_profile", **role, **profile)
    work.maybe("update_user", **user, NewUserName=f"{name}-renamed")


def make_log_group(work: Workload, index: int) -> None:
    group = {"logGroupName": f"/shop/{9 - index}"}
    work.watch("describe_log_groups describe_metric_filters describe_resource_policies")
    work.watch("describe_log_streams list_tags_log_group", **group)
    work.call("create_log_group", **group, **work.some(kmsKeyId="k", tags={"team": "shop"}))
    work.maybe("put_retention_policy", **group, retentionInDays=7)
    work.maybe("create_log_stream", **group, logStreamName="one")
    metric = {"metricName": "m", "metricNamespace": "shop", "metricValue": "1", **work.some(defaultValue=0.0)}
    work.maybe(
        "put_metric_filter", **group, filterName="f", filterPattern="ERROR", metricTransformations=[metric]
    )
    work.maybe("put_resource_policy", policyName=f"p{index}", policyDocument=work.policy("logs:*"))
    work.maybe("tag_log_group", **group, tags={"cost": "1"})


def make_bucket(work: Workload, index: int) -> None:
    bucket = {"Bucket": f"shop{9 - index}"}
    work.watch("list_buckets")
    work.watch(
        "list_object_versions get_bucket_versioning get_bucket_tagging get_bucket_acl get_bucket_cors",
        **bucket,
    )
    work.call("create_bucket", **bucket, CreateBucketConfiguration={"LocationConstraint": "us-west-2"})
    if index % 2:
        work.call("put_bucket_versioning", **bucket, VersioningConfiguration={"Status": "Enabled"})
    work.maybe("put_bucket_tagging", **bucket, Tagging={"TagSet": work.tags()})
    work.maybe(
        "put_bucket_cors",
        **bucket,
        CORSConfiguration={"CORSRules": [{"AllowedMethods": ["GET"], "AllowedOrigins": ["*"]}]},
    )
    key = {**bucket, "Key": work.text()}
    work.watch("get_object get_object_tagging get_object_acl", **key)
    for _ in range(2):
        options = work.some(
            ContentType="text/csv",
            Metadata={"by": "amy"},
            Tagging=f"v={work.random.random()}",
            ACL="public-read",
            StorageClass="STANDARD_IA",
            ServerSideEncryption="AES256",
            ChecksumAlgorithm="SHA256",
        )
        work.call("put_object", **key, Body=work.random.randbytes(work.random.randrange(99)), **options)
    work.maybe("put_object_tagging", **key, Tagging={"TagSet": work.tags()})
    work.maybe("put_object_acl", **key, ACL="authenticated-read")
    work.watch("get_object get_object_tagging", **bucket, Key="copy")
    work.maybe("copy_object", **bucket, Key="copy", CopySource=key)
    work.maybe("delete_object", **key)


def make_network(work: Workload, index: int) -> None:
    def create(kind: str, field: str, **params: Any) -> dict[str, str]:
        tags = [{"ResourceType": kind.replace("_", "-"), "Tags": work.tags()}]
        response = work.call(f"create_{kind}", **params, **work.some(TagSpecifications=tags))
        return {f"{field}Id": response.get(field, response)[f"{field}Id"]}

    work.watch("describe_vpcs describe_subnets describe_security_groups describe_route_tables")
    work.watch("describe_network_acls describe_internet_gateways describe_security_group_rules")
    vpc = create("vpc", "Vpc", CidrBlock=f"10.{index}.0.0/16", **work.some(AmazonProvidedIpv6CidrBlock=True))
    work.watch("describe_vpc_attribute", **vpc, Attribute="enableDnsHostnames")
    work.maybe("modify_vpc_attribute", **vpc, EnableDnsHostnames={"Value": True})
    subnet = create("subnet", "Subnet", **vpc, CidrBlock=f"10.{index}.1.0/24", AvailabilityZone="us-west-2b")
    work.maybe("modify_subnet_attribute", **subnet, MapPublicIpOnLaunch={"Value": True})
    gateway = create("internet_gateway", "InternetGateway")
    work.call("attach_internet_gateway", **gateway, **vpc)
    table = create("route_table", "RouteTable", **vpc)
    work.maybe(
        "create_route", **table, DestinationCidrBlock="0.0.0.0/0", GatewayId=gateway["InternetGatewayId"]
    )
    work.maybe("associate_route_table", **table, **subnet)
    work.maybe("associate_vpc_cidr_block", **vpc, CidrBlock=f"10.{100 + index}.0.0/16")
    group, other = (
        create("security_group", "Group", **vpc, GroupName=name, Description="d") for name in "ba"
    )
    note = work.some(Description="note")
    sources = work.some(Ipv6Ranges=[{"CidrIpv6": "::/0", **note}], UserIdGroupPairs=[{**group, **note}])
    rule = {
        "IpProtocol": "tcp",
        "FromPort": 1,
        "ToPort": 9,
        "IpRanges": [{"CidrIp": "10.0.0.0/8", **note}],
        **sources,
    }
    rule_tags = [{"ResourceType": "security-group-rule", "Tags": work.tags()}]
    direction = work.random.choice(("ingress", "egress"))
    work.call(
        f"authorize_security_group_{direction}", **group, IpPermissions=[rule], TagSpecifications=rule_tags
    )
    work.maybe("create_tags", Resources=[*group.values(), *subnet.values()], Tags=work.tags())
    work.maybe("delete_security_group", **other)


MAKERS: Final[dict[str, Callable[[Workload, int], None]]] = {
    "cloudwatch": make_alarm,
    "ec2": make_network,
    "events": make_bus,
    "iam": make_identities,
    "kms": make_key,
    "logs": make_log_group,
    "s3": make_bucket,
    "secretsmanager": make_secret,
    "sns": make_topic,
    "sqs": make_queue,
}
