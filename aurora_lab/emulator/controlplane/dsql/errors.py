"""The errors of the Aurora DSQL API."""

from aurora_lab.emulator.controlplane.api.errors import AwsError, aws_error

SERVICE = "dsql"


def validation_error(message: str, reason: str = "fieldValidationFailed") -> AwsError:
    return aws_error("ValidationException", message, SERVICE, reason=reason)


def cluster_not_found_error(cluster_id: str) -> AwsError:
    return aws_error(
        "ResourceNotFoundException",
        f"Cluster {cluster_id} not found.",
        SERVICE,
        resourceId=cluster_id,
        resourceType="cluster",
    )


def conflict_error(identifier: str, message: str) -> AwsError:
    return aws_error("ConflictException", message, SERVICE, resourceId=identifier, resourceType="cluster")


def quota_exceeded_error(limit: int, kind: str) -> AwsError:
    return aws_error(
        "ServiceQuotaExceededException",
        f"You have {limit} {kind} clusters, which is the maximum for an account in one Region.",
        SERVICE,
        resourceId="cluster",
        resourceType="cluster",
        serviceCode=SERVICE,
        quotaCode="L-clusters",
    )
