"""The `RequestRules` of the Aurora DSQL API, which say how each request parameter is treated."""

from functools import partial

from aurora_lab.emulator.controlplane.api.request_rules import RequestRules

PRODUCT = "Aurora DSQL"
AWS_OWNED_KEY = "AWS_OWNED_KMS_KEY"
"""The reserved value for a key that AWS owns; every cluster here has it."""

DEFAULT_PARAMS = {"kmsEncryptionKey": AWS_OWNED_KEY}
_KMS_KEY_REASON = (
    f"its clusters always use the AWS owned key ({AWS_OWNED_KEY}), and their files are not encrypted"
)
_POLICY_REASON = "its clusters have no policies, and anyone with a token may connect"
_PREVIEW_REASON = (
    "versions and ephemeral clusters are previews on AWS. Leave the parameter out"  # FACTS 10.24
)
_METRICS_REASON = "it collects no metrics for individual queries"
_dsql_rules = partial(RequestRules, service="dsql")
CREATE_CLUSTER_RULES = _dsql_rules(
    "CreateCluster",
    applied="source deletionProtectionEnabled tags clientToken multiRegionProperties recoveryPeriodInDays",
    refused={
        "kmsEncryptionKey": _KMS_KEY_REASON,
        "earlyAccess": _PREVIEW_REASON,
        "ephemeral": _PREVIEW_REASON,
        "policy": _POLICY_REASON,
        "bypassPolicyLockoutSafetyCheck": _POLICY_REASON,
        "metricGroups": _METRICS_REASON,
        "versions": _PREVIEW_REASON,
    },
)
UPDATE_CLUSTER_RULES = _dsql_rules(
    "UpdateCluster",
    applied="identifier deletionProtectionEnabled clientToken multiRegionProperties recoveryPeriodInDays",
    refused={
        "kmsEncryptionKey": _KMS_KEY_REASON,
        "metricGroups": _METRICS_REASON,
        "versions": _PREVIEW_REASON,
    },
)
ALL_RULES = (
    CREATE_CLUSTER_RULES,
    UPDATE_CLUSTER_RULES,
    _dsql_rules("DeleteCluster", applied="identifier clientToken"),
    _dsql_rules("GetCluster", applied="identifier includeDeleted"),
    _dsql_rules("GetVpcEndpointServiceName", applied="identifier"),
    _dsql_rules("ListClusters", applied="includeDeleted maxResults nextToken"),
    _dsql_rules("ListStreams", applied="clusterIdentifier maxResults nextToken"),
    _dsql_rules("ListTagsForResource", applied="resourceArn"),
    _dsql_rules("TagResource", applied="resourceArn tags"),
    _dsql_rules("UntagResource", applied="resourceArn tagKeys"),
)
"""The rules for each action of `DsqlProvider`."""
