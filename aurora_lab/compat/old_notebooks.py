"""Lets today's checks judge notebooks of earlier editions. `load_lesson` passes each exercise through here.

A check is written for the current notebook only. Its row in `DIFFERENCES` translates an old notebook's evidence before
the check runs, and puts the old names back into the card.

Some checks need no row, because they skip a step whose variable or table is missing. Old notebooks rely on that:

    01.1               orders 1 to 20 were taken before the exercise; no `missing_in_copy`
    02.2               no `ENDPOINTS`, and so no hosts to choose
    02.6               no `setups`
    03.8               no stale read is noted; no `lobby_host`
    04.4, 04.5, 04.6   no random cases
    05.10, 19.7        no `final_writer`
    06.4               no `TIERS`, and so no `tier`
    07.5               no `max_lifetime`
    08.2               no table `measurement`
    08.4               no measurement `keepalives` or `vanished`
    08.7, 11.3, 13.5   no trials
    09.5               no table `manifest`
    10.3               no table `shifts`
    10.4               the sale may go through Ireland's own endpoint
    10.6               no table `sunday`
    11.4               no table `lobby_reading`
    13.2               no `cheapest`
    13.5, 13.6         fewer tables, and no checksum in `diary`
    14.7               no `secret_calls`
    15.4               an abandoned green cluster costs no point
    17.5               a static list is enough
    20.5, 20.6         no table `gift_cards`
    18.4               the SQL is in `query`, and not in the output
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import wraps
from typing import Any

from aurora_lab.compat import check_adapters as adapters
from aurora_lab.compat.check_adapters import CheckCall
from aurora_lab.compat.first_edition_checks import CHECKS

EDITION_EVIDENCE = "notebook's edition"
"""The lab adds this to the evidence. It can't be a variable's name, and a grader overwrites it."""
_LOAD = ("REQUESTS", "REQUESTS_PER_ACU")


@dataclass(frozen=True, slots=True)
class Difference:
    """How an exercise differs in old notebooks."""

    check: str
    """The name of the check function. An instructor's own course may use the same id for another exercise."""
    renamed: Mapping[str, str] = field(default_factory=dict)
    """The current name of each old variable."""
    renamed_keys: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    """For a variable that holds a dictionary, the current name of each old key."""
    variables: tuple[str, ...] = ()
    """Further variables to collect, for `adapter`."""
    adapter: Callable[[CheckCall], Any] = CheckCall.run
    """Runs the check, if renaming isn't enough."""


DIFFERENCES = {
    "00.5": Difference(
        "check_instance_identifier", variables=("reader_endpoint",), adapter=adapters.allow_cluster_endpoint
    ),
    "03.3": Difference("check_pool", adapter=adapters.supply_pause),
    "03.6": Difference("check_read_only_job", variables=("for_others",), adapter=adapters.verify_pgoptions),
    "04.6": Difference("check_quorum_candidates", adapter=adapters.allow_nine_candidates),
    "05.11": Difference("check_program_survived", adapter=adapters.allow_drill_on_webshop),
    "06.5": Difference("check_pause_and_resume", {"said": "login_result", "knocks": "login_attempts"}),
    "06.6": Difference("check_idle_connection_closed", adapter=adapters.rename_tills),
    "06.8": Difference("check_cheaper_days", variables=("hours", "DAYS"), adapter=adapters.verify_acu_hours),
    "06.9": Difference("check_production_range", variables=_LOAD, adapter=adapters.supply_smaller_workload),
    "06.10": Difference("check_monthly_prices", variables=_LOAD, adapter=adapters.supply_smaller_workload),
    "07.3": Difference(
        "check_auto_scaled_readers", {"own": "auto_scaled_names", "portrait": "reader_settings"}
    ),
    "07.5": Difference("check_rebalanced_connections", adapter=adapters.supply_renewal),
    "08.2": Difference(
        "check_downtime", variables=("longest", "stories"), adapter=adapters.verify_measurements
    ),
    "08.4": Difference(
        "check_client_settings", renamed_keys={"settings": {"remember": "dns_cache_seconds", "hosts": "host"}}
    ),
    "09.4": Difference("check_unused_index_dropped", {"with_it": "with_index", "without": "without_index"}),
    "09.6": Difference("check_bill_parts", {"mine": "costs"}),
    "09.7": Difference("check_break_even", {"crossings": "break_even_points"}),
    "09.9": Difference("check_four_savings", {"save": "savings"}),
    "09.10": Difference(
        "check_cheapest_plan", {"better_storage": "storage_saving", "better_instances": "instance_saving"}
    ),
    "10.6": Difference("check_merged_sales", adapter=adapters.require_new_owners),
    "10.7": Difference(
        "check_headless_price_and_failback",
        variables=("MILLION_WRITES",),
        adapter=adapters.allow_no_own_writes,
    ),
    "11.3": Difference(
        "check_retry_on_conflict", variables=("happy",), adapter=adapters.supply_confirmed_sales
    ),
    "12.5": Difference("check_copy_on_write_clone"),
    "13.1": Difference(
        "check_feature_table", renamed_keys={"can": adapters.RENAMED_REQUIREMENTS}, variables=("cannot",)
    ),
    "13.2": Difference("check_deciding_requirement", adapter=adapters.rename_requirements),
    "13.3": Difference("check_design_meets_brief"),
    "13.6": Difference("check_deleted_rows_recovered"),
    "13.7": Difference("check_measured_bill", variables=("forgotten",)),
    "14.7": Difference("check_secret_rotation", adapter=adapters.include_till_logins),
    "16.8": Difference(
        "check_paged", variables=("SLOT_ALARM", "SLOT_LAG"), adapter=adapters.allow_no_failover
    ),
    "18.4": Difference("check_mysql_reader", {"said": "output"}),
    "19.6": Difference("check_reader_resized", adapter=adapters.allow_both_resized),
    "19.8": Difference("check_program_survived", adapter=adapters.allow_drill_on_webshop),
}


def accept_old_notebooks[Exercise](exercise: Exercise) -> Exercise:
    """Return an `Exercise` that also collects and checks the evidence of old notebooks."""
    current: Any = exercise  # its class is in a higher layer
    difference = DIFFERENCES.get(current.id)
    if difference is None or getattr(current.check, "__name__", "") != difference.check:
        return exercise

    @wraps(current.check)
    def check(region: Any, evidence: Mapping[str, Any]) -> Any:
        call = CheckCall(current.check, region, dict(evidence))
        old_names = _rename_variables(call, difference) | _rename_keys(call, difference)
        try:
            return CHECKS.get((str(evidence.get(EDITION_EVIDENCE)), current.id), difference.adapter)(call)
        except call.common.Mistake as mistake:
            for part in ("seen", "expected", "explanation"):
                setattr(mistake, part, _restore_names(getattr(mistake, part), old_names))
            raise

    variables = tuple(dict.fromkeys([*current.variables, *difference.renamed, *difference.variables]))
    adapted: Exercise = replace(current, check=check, variables=variables)
    return adapted


def _rename_variables(call: CheckCall, difference: Difference) -> dict[str, str]:
    """Fill each missing variable from its old name. Return the old name of each one that was filled."""
    old_names = {
        new: old
        for old, new in difference.renamed.items()
        if call.evidence.get(new) is None and call.evidence.get(old) is not None
    }
    call.evidence |= {new: call.evidence[old] for new, old in old_names.items()}
    return old_names


def _rename_keys(call: CheckCall, difference: Difference) -> dict[str, str]:
    """Give the keys of dictionaries their current names. Return the old name of each one that was renamed."""
    old_names: dict[str, str] = {}
    for variable, keys in difference.renamed_keys.items():
        with suppress(call.common.Mistake):  # the check reports a value that isn't a dictionary
            value = call.common.read_dict(call.evidence, variable)
            if renamed := {new: old for old, new in keys.items() if old in value}:
                kept = {key: item for key, item in value.items() if key not in keys}
                call.evidence[variable] = kept | {new: value[old] for new, old in renamed.items()}
                old_names |= renamed
    return old_names


def _restore_names(text: str, old_names: Mapping[str, str]) -> str:
    """Replace the name at the start of each code span, so that the card uses the notebook's names."""
    return re.sub(r"(?<=`)\w+", lambda match: old_names.get(match[0], match[0]), text)
