"""Why the Data API can't open a session."""

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.data_api.connect import open_data_api_session
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER
from support.fakes.documents import ARN, change_document


@pytest.mark.parametrize(
    ("arn", "error"),
    [
        ("shop", "ValidationException: Invalid cluster arn: shop"),
        (
            f"{ARN}cluster:other",
            f"HttpEndpointNotEnabledException: HttpEndpoint is not enabled for resource {ARN}cluster:other.",
        ),
        (f"{ARN}cluster:empty", "DatabaseNotFoundException: DB cluster empty has no DB instance."),
        (f"{ARN}cluster:shop", "ValidationException: Invalid secret arn: login"),
    ],
)
def test_unusable_cluster_or_secret_gets_its_own_error(frozen, arn, error):
    for name in ("shop", "empty"):
        change_document(frozen, CLUSTER, name, HttpEndpointEnabled=True)
    with pytest.raises(AwsError) as caught:
        open_data_api_session(frozen, arn, "login", None)
    assert str(caught.value) == error
