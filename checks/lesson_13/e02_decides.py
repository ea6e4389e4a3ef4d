from collections.abc import Collection, Iterable, Mapping
from typing import Any

from aurora_lab.common.wording import join_names
from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import parse_string, read_dict
from .common import CANDIDATES, RULES, parse_candidates

STANDBY_READS = "readable standby"
LARGE_TRANSACTIONS = "10,000-row transactions"
CUSTOMERS = {
    "choir": ["foreign keys", "scale to zero", "PostgreSQL extensions"],
    "shop": [LARGE_TRANSACTIONS, "MySQL compatibility", "foreign keys"],
    "school": ["in-place rewind", "foreign keys", LARGE_TRANSACTIONS],
    "radio": ["PostgreSQL extensions", "survives a Region outage", STANDBY_READS],
    "auction": ["survives a Region outage", STANDBY_READS, "writers in 2 Regions"],
}
LOADS = {"payroll": (8.0, 100, False), "canteen": (1.125, 50, False), "harbor": (8.0, 1000, True)}
"""The average ACUs, the millions of I/Os a month, and whether the second instance has to serve reads."""
_RIGHT_DECIDES = "choose(others) != choose(needs)", "need"


def _decision_loop_code(condition: str, value: str) -> str:
    return (
        "decides = {}\n"
        "for customer, needs in CUSTOMERS.items():\n"
        "    for need in needs:\n"
        "        others = [other for other in needs if other != need]\n"
        f"        if {condition}:\n"
        f"            decides[customer] = {value}\n"
    )


@exercise(
    "13.2",
    "Find the deciding requirement",
    only_computes=True,
    hints=[
        "Start with the shop, and leave out one requirement. What does `choose` return for the other two?",
        "For `cheapest`, price all four setups for each customer. The canteen averages (2 × 8 + 22 × 0.5) / 24 ACUs.",
        "for customer, needs in CUSTOMERS.items():\n"
        "    for need in needs:\n"
        "        others = ...\n"
        "        if choose(others) ... choose(needs):\n"
        "            decides[customer] = need",
    ],
    wrong={
        "a-candidate": Wrong(
            "decides = {customer: choose(needs) for customer, needs in CUSTOMERS.items()}\n",
            "That's the database that the customer gets. Name the requirement that changes the choice if you drop it.",
        ),
        "the-other-way": Wrong(
            _decision_loop_code("choose(others) == choose(needs)", "need"),
            "Without these requirements, every choice stays the same. Look for the ones that change it.",
        ),
        "rules-out-most": Wrong(
            "decides = {}\n"
            "for customer, needs in CUSTOMERS.items():\n"
            "    decides[customer] = min(needs, key=lambda need: len(can[need].split()))\n",
            (
                "This requirement rules out a lot of candidates, but they come later in the list, or another "
                "requirement rules them out, too. Leave it out, and call `choose`."
            ),
        ),
        "too-expensive": Wrong(
            _decision_loop_code(*_RIGHT_DECIDES)
            + 'cheapest = {"payroll": "rds", "canteen": "serverless", "harbor": "provisioned"}\n',
            "Another suitable setup costs less. Add up the instances and the I/Os for each one.",
        ),
        "no-reads": Wrong(
            _decision_loop_code(*_RIGHT_DECIDES)
            + 'cheapest = {"payroll": "rds", "canteen": "serverless", "harbor": "rds"}\n',
            "An RDS standby serves no reads [4.1], so the reports would have no second instance.",
        ),
        "already-out": Wrong(
            "decides = {}\n"
            "for customer, needs in CUSTOMERS.items():\n"
            '    decides[customer] = next(need for need in needs if "rds" not in can[need].split())\n',
            "Without this requirement, the choice stays the same. Try the customer's other two.",
        ),
    },
    variables=("decides", "can", "cheapest"),
    prediction=Prediction(
        "abc",
        "a",
        "RDS for MySQL meets all of the shop's requirements, and it's simpler than Aurora.",
        tempting="**b**. After twelve lessons on Aurora, Aurora looks like the answer.",
        ask="When did you last choose the simpler tool, and how did that work out?",
        question="A shop's software works only with MySQL. It needs foreign keys, and transactions with 10,000 "
        "rows. What's the simplest choice?",
    ),
)
def check_deciding_requirement(_region: RegionView, evidence: Evidence) -> Passed:
    """Check that `decides` names, for each customer, the requirement whose removal changes the choice."""
    decides = read_dict(evidence, "decides")
    correct = {
        customer: _deciding_requirements(requirements)[0] for customer, requirements in CUSTOMERS.items()
    }
    answers = {customer: _normalize_requirement(decides.get(customer)) for customer in CUSTOMERS}
    expected = "For each customer, the requirement that changes the answer when you drop it."
    if answers != correct and (line := _first_wrong_line(evidence.get("can"))):
        raise Mistake(
            "wrong-table",
            f"`decides` isn't right yet, and neither is the line {line!r} of your table.",
            expected,
            "`choose` relies on that table, so fix it first.",
        )
    for customer, requirement in answers.items():
        if requirement is None:
            raise Mistake(
                "no-customer",
                f"`decides` has nothing for {customer!r}. It holds {str(decides)[:100]}.",
                expected,
                "Give it an entry for each customer, with the name from `CUSTOMERS` as the key.",
            )
        if requirement in CANDIDATES:
            raise Mistake("a-candidate", f"For the {customer}, you have {requirement!r}.", expected)
        if requirement not in CUSTOMERS[customer]:
            raise Mistake(
                "no-requirement",
                f"For the {customer}, you have {requirement!r}.",
                expected,
                "Pick one of the customer's three requirements, spelled exactly as in `CUSTOMERS`.",
            )
    wrong_customers = [customer for customer in CUSTOMERS if answers[customer] != correct[customer]]
    if not wrong_customers:
        return Passed(
            "You found the deciding requirement of all five customers." + _verify_cheapest(evidence)
        )
    first_wrong_customer = wrong_customers[0]
    requirement = str(answers[first_wrong_customer])
    requirements = CUSTOMERS[first_wrong_customer]
    seen = (
        f"Without {requirement!r}, the {first_wrong_customer} would still get "
        f"`{_simplest_candidate(set(requirements) - {requirement})}`."
    )
    if len(wrong_customers) == len(CUSTOMERS):
        raise Mistake("the-other-way", seen, expected)
    if requirement == min(requirements, key=lambda name: len(RULES[name].candidates)):
        raise Mistake("rules-out-most", seen, expected)
    raise Mistake("already-out", seen, expected)


def _verify_cheapest(evidence: Evidence) -> str:
    """Return a sentence about the setups, if each is the cheapest that suits its customer's load."""
    answers = read_dict(evidence, "cheapest", *LOADS)
    results = []
    for customer, (acus, million_ios, needs_reads) in LOADS.items():
        io_cost = 0.20 * million_ios  # FACTS 8.3, 8.4, 8.16, 8.19, 8.22
        costs = {
            "rds": 328.0,
            "provisioned": 380 + io_cost,
            "io-optimized": 493.0,
            "serverless": 175 * acus + io_cost,
        }
        words = parse_string(answers[customer], f'cheapest["{customer}"]').lower().replace("`", "").split()
        setup = " ".join(word for word in words if word != "aurora" or len(words) == 1).replace("i/o", "io")
        seen = f"For the {customer}, `cheapest` has {setup[:40]!r}"
        expected = f"The cheapest setup that suits the {customer}."
        if setup not in costs:
            raise Mistake("no-setup", f"{seen}.", expected, f"Choose one of {', '.join(costs)}.")
        if needs_reads:
            del costs["rds"]
        if setup not in costs:
            raise Mistake("no-reads", f"{seen}.", expected)
        if costs[setup] > min(costs.values()):
            raise Mistake("too-expensive", f"{seen}, which costs ${costs[setup]:,.0f} a month.", expected)
        results.append(f"`{setup}` for the {customer} (${costs[setup]:.0f})")
    return f" The cheapest setups are {join_names(results)}."


def _first_wrong_line(table: Any) -> str:
    """Return the first wrong line of the learner's table, or '' if there is no such line or no table."""
    lines = table if isinstance(table, Mapping) else {}
    return next(
        (
            name
            for name, rule in RULES.items()
            if name in lines and parse_candidates(lines[name]) != rule.candidates
        ),
        "",
    )


def _normalize_requirement(answer: Any) -> Any:
    """Return the requirement that an answer names, ignoring case, spacing and a one-item list around it.

    If it names none, return the value itself.
    """
    value = answer[0] if isinstance(answer, list) and len(answer) == 1 else answer
    tokens = str(value).lower().split()
    return next((requirement for requirement in RULES if requirement.lower().split() == tokens), value)


def _simplest_candidate(requirements: Iterable[str]) -> str:
    """Return the simplest candidate that meets all requirements. Raise KeyError for an unknown requirement."""
    candidate_sets = [RULES[requirement].candidates for requirement in requirements]
    return next(
        (name for name in CANDIDATES if all(name in candidates for candidates in candidate_sets)), "nobody"
    )


def _deciding_requirements(requirements: Collection[str]) -> list[str]:
    """Return the requirements whose removal changes the choice. Raise KeyError for an unknown requirement."""
    return [
        requirement
        for requirement in requirements
        if _simplest_candidate(set(requirements) - {requirement}) != _simplest_candidate(requirements)
    ]
