"""Names resources in a sentence."""

from collections.abc import Sequence

from aurora_lab.common.changes import Change, Holding
from aurora_lab.common.home import DEFAULT_REGION
from aurora_lab.common.wording import join_names

_PLURALS = {
    "branch": "branches",
    "policy": "policies",
    "proxy": "proxies",
    "scaling policy": "scaling policies",
}


def list_resources(resources: Sequence[Change | Holding]) -> str:
    return join_names(name_by_kind(resources))


def name_by_kind(resources: Sequence[Change | Holding]) -> list[str]:
    """Return a phrase such as "the instances `a` and `b`" for each kind of resource and Region."""
    groups: dict[tuple[str, str], dict[str, None]] = {}
    for item in resources:
        groups.setdefault((item.noun, in_region(item.region)), {})[f"`{item.name}`"] = None
    return [
        f"the {noun if len(names) == 1 else _PLURALS.get(noun, f'{noun}s')} {join_names(list(names))}{region}"
        for (noun, region), names in groups.items()
    ]


def in_region(region: str) -> str:
    return f" in {region}" if region not in ("", DEFAULT_REGION) else ""
