"""Calls AWS operations without HTTP, and validates their responses against the API model."""

from functools import cache
from typing import Any

import botocore.session
import pytest
from botocore import xform_name
from botocore.validate import ParamValidator

from aurora_lab.emulator.controlplane.api.errors import AwsError


@cache
def documented_model() -> Any:
    """Return RDS's model with its documentation, which the region doesn't load."""
    return botocore.session.Session().get_service_model("rds")


class ValidatingClient:
    """Calls a provider's operations by their AWS names, and validates each response against the API model."""

    def __init__(self, provider: object) -> None:
        self.provider = provider
        self.model = documented_model()

    def __call__(self, operation: str, **parameters: Any) -> Any:
        output = getattr(self.provider, xform_name(operation))(**parameters)
        if operation == "DescribeEvents":  # which the paginator reads a page at a time
            output = {"Events": [event for _, event in output["Events"](0, -1)]}
        shape = self.model.operation_model(operation).output_shape
        if shape is None:
            assert output in ({}, None)
        else:
            report = ParamValidator().validate(output, shape)
            assert not report.has_errors(), report.generate_report()
        return output

    def expect_error(self, operation: str, **params: Any) -> tuple[str, str]:
        """Call an operation that must fail, and return the error's code and message."""
        with pytest.raises(AwsError) as caught:
            self(operation, **params)
        return caught.value.code, caught.value.message
