"""Decides how often an incident is injected, and merges the outcomes of its injections."""

from collections.abc import Sequence

from aurora_lab.testing.drill.outcome import Outcome

MAX_EXTRA_INJECTIONS = 20
"""The limit on additional injections for a program that keeps losing connections, or has positions left."""


def needs_another_injection(
    outcomes: Sequence[Outcome], repeats: int, *, has_positions_left: bool = False
) -> bool:
    """Return whether to inject an incident again, given the outcomes so far.

    An incident is repeated until the program makes a mistake, or has survived `repeats` injections in a row without
    losing a session. When one worker exits, the others keep writing and hide the problem. So the count of injections
    restarts whenever the number of writing sessions reaches a new low.
    """
    if not outcomes:
        return True
    if outcomes[-1].mistakes or repeats == 1 or len(outcomes) >= repeats + MAX_EXTRA_INJECTIONS:
        return False
    session_counts = [outcomes[0].sessions_before, *(outcome.sessions_after for outcome in outcomes)]
    last_loss = session_counts.index(min(session_counts)) if session_counts[-1] < session_counts[0] else 0
    return has_positions_left or len(outcomes) - last_loss < repeats


def merge_outcomes(outcomes: Sequence[Outcome]) -> Outcome:
    """Return the worst of an incident's outcomes, updated with the totals of all of them."""
    worst = max(
        outcomes,
        key=lambda outcome: (
            bool(outcome.mistakes),
            outcome.has_fewer_sessions,
            outcome.held_downtime,
            outcome.recovery_delay,
        ),
    )
    worst.strikes = len(outcomes)
    # Compare the session count before the first injection with the count after the last. A pool may shrink briefly,
    # but workers that have exited stay missing.
    worst.sessions_before = outcomes[0].sessions_before
    worst.sessions_after = outcomes[-1].sessions_after
    worst.has_indistinct_transactions = any(outcome.has_indistinct_transactions for outcome in outcomes)
    worst.undecided = [doubt for outcome in outcomes for doubt in outcome.undecided]
    worst.has_few_transactions = {
        outcome.has_few_transactions for outcome in outcomes if outcome.undecided
    } == {True}
    worst.longest_downtime = max(outcome.downtime for outcome in outcomes)
    worst.unanswered = sum(outcome.unanswered for outcome in outcomes)
    worst.is_retry_untested = all(outcome.is_retry_untested for outcome in outcomes)
    worst.unchecked = sorted({table for outcome in outcomes for table in outcome.unchecked})
    worst.out_of_step = sorted({table for outcome in outcomes for table in outcome.out_of_step})
    worst.other_schema = sorted({table for outcome in outcomes for table in outcome.other_schema})
    worst.durability_risks = sorted({risk for outcome in outcomes for risk in outcome.durability_risks})
    worst.finished_kinds = sorted({kind for outcome in outcomes for kind in outcome.finished_kinds})
    worst.stuck = [row for outcome in outcomes for row in outcome.stuck]
    worst.has_cached_address = any(outcome.has_cached_address for outcome in outcomes)
    worst.unconfirmed = sum(outcome.unconfirmed for outcome in outcomes)
    worst.confirmed = max(outcome.confirmed for outcome in outcomes)
    worst.catch_up_seconds = max(outcome.catch_up_seconds for outcome in outcomes)
    # Another injection may have had more duplicates or lost writes, and still have been within the limits.
    most = max(outcomes, key=lambda outcome: outcome.duplicate_count)
    worst.duplicate_count = most.duplicate_count
    worst.repeated = most.repeated
    worst.repeated_tables = most.repeated_tables
    worst.lost = max((outcome.lost for outcome in outcomes), key=len)
    return worst
