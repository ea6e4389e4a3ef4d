"""Declares how an action handles each parameter of its operation.

A parameter is one of:

- `applied`: it affects servers, endpoints or later responses;
- `recorded`: it is only stored and returned, as on AWS. One that AWS doesn't return is only accepted;
- `refused`: a request that sets it fails, with its name and the reason.

No parameter is silently ignored. A test compares each table with the service model, and fails if AWS has a parameter
that the table lacks. `test_labeled_parameters.py` fails unless each applied or recorded parameter is read back, or its
effect is asserted.

Only refusals need code at run time, so an action whose table has none never reads it. The tests and the page on API
coverage find every table by themselves.
"""

from collections.abc import Mapping
from typing import Any

from aurora_lab.emulator.controlplane.api.codec.base import UNSET_VALUES
from aurora_lab.emulator.controlplane.api.errors import AwsError


class NotApplicable(str):
    """The reason for refusing a parameter that doesn't apply on AWS either. Other reasons are limits of the lab."""

    __slots__ = ()


class RequestRules:
    """The table of applied, recorded and refused parameters of one operation."""

    def __init__(
        self,
        operation: str,
        *,
        applied: str = "",
        recorded: str = "",
        refused: Mapping[str, str] | None = None,
        service: str = "rds",
    ) -> None:
        """`applied` and `recorded` are space-separated names. `refused` maps names to reasons."""
        self.operation = operation
        self.service = service
        self.applied = frozenset(applied.split())
        self.recorded = frozenset(recorded.split())
        self.refused = dict(refused or {})

    def reject_unsupported(
        self, params: Mapping[str, Any], no_op_values: Mapping[str, Any] | None = None
    ) -> None:
        """Raise AwsError for the first refused parameter that is set, other than to its value in `no_op_values`."""
        for name, reason in self.refused.items():
            if params.get(name) not in (*UNSET_VALUES, (no_op_values or {}).get(name)):
                code = "InvalidParameterCombination" if self.service == "rds" else "ValidationException"
                problem = (
                    "doesn't apply to this request"
                    if isinstance(reason, NotApplicable)
                    else "is not offered by this local region"
                )
                raise AwsError(code, f"{name} {problem}: {reason}.")
