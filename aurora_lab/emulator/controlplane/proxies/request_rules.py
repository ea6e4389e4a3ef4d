"""The `RequestRules` of RDS Proxy's actions, which say how each request parameter is treated."""

from aurora_lab.emulator.controlplane.api.request_rules import NotApplicable, RequestRules

PRODUCT = "RDS Proxy"
_AUTH_SCHEME_REASON = (
    "the proxy logs in to the database with a secret; specify Auth, with IAMAuth REQUIRED for clients that use "
    "tokens"
)
_NETWORK_TYPE_REASON = "every endpoint resolves to this machine's IPv4 address"
DEFAULT_PARAMS = {
    "DefaultAuthScheme": "NONE",
    "EndpointNetworkType": "IPV4",
    "TargetConnectionNetworkType": "IPV4",
}
"""Values that change nothing. They are accepted because Terraform sends back what it has read."""
CREATE_PROXY_RULES = RequestRules(
    "CreateDBProxy",
    applied="Auth DBProxyName EngineFamily IdleClientTimeout RequireTLS VpcSecurityGroupIds",
    # Every pinned session is logged, even without debug logging.
    recorded="DebugLogging RoleArn Tags VpcSubnetIds",
    refused={
        "DefaultAuthScheme": _AUTH_SCHEME_REASON,
        "EndpointNetworkType": _NETWORK_TYPE_REASON,
        "TargetConnectionNetworkType": _NETWORK_TYPE_REASON,
    },
)
MODIFY_PROXY_RULES = RequestRules(
    "ModifyDBProxy",
    applied="Auth DBProxyName IdleClientTimeout NewDBProxyName RequireTLS SecurityGroups",
    recorded="DebugLogging RoleArn",
    refused={"DefaultAuthScheme": _AUTH_SCHEME_REASON},
)
CREATE_ENDPOINT_RULES = RequestRules(
    "CreateDBProxyEndpoint",
    applied="DBProxyEndpointName DBProxyName TargetRole VpcSecurityGroupIds",
    recorded="Tags VpcSubnetIds",
    refused={"EndpointNetworkType": _NETWORK_TYPE_REASON},
)
MODIFY_ENDPOINT_RULES = RequestRules(
    "ModifyDBProxyEndpoint", applied="DBProxyEndpointName NewDBProxyEndpointName VpcSecurityGroupIds"
)
MODIFY_TARGET_GROUP_RULES = RequestRules(
    "ModifyDBProxyTargetGroup",
    applied="ConnectionPoolConfig DBProxyName TargetGroupName",
    refused={"NewName": NotApplicable("a proxy has only one target group, which is always named default")},
)
