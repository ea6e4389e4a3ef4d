"""AWS operations called without HTTP, and held against the API's own description."""

from __future__ import annotations

from functools import cache
from typing import Any

import botocore.session
import pytest
from botocore import xform_name
from botocore.validate import ParamValidator

from aurora_lab.emulator.controlplane.api.errors import AwsError


@cache
def documented_model() -> Any:
    """RDS's model with its documentation, which the region leaves out."""
    return botocore.session.Session().get_service_model("rds")


class Operations:
    """Calls an operation by its AWS name, and holds what comes back against the API's model."""

    def __init__(self, provider: object) -> None:
        self.provider = provider
        self.model = documented_model()

    def __call__(self, operation: str, **parameters: Any) -> Any:
        output = getattr(self.provider, xform_name(operation))(**parameters)
        shape = self.model.operation_model(operation).output_shape
        if shape is None:
            assert output in ({}, None)
        else:
            report = ParamValidator().validate(output, shape)
            assert not report.has_errors(), report.generate_report()
        return output

    def refused(self, operation: str, **asked: Any) -> tuple[str, str]:
        """Code and message of the error that an operation answers with."""
        with pytest.raises(AwsError) as caught:
            self(operation, **asked)
        return caught.value.code, caught.value.message
