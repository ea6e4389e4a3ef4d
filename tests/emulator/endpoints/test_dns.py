"""Tests the DNS resolver, which picks a random target and caches it for the TTL."""

import random
import threading
from collections import Counter
from dataclasses import replace

import pytest

from aurora_lab.emulator.endpoints.dns import (
    MAX_SUGGESTIONS,
    NoTargetError,
    Record,
    Resolver,
    Target,
    UnknownNameError,
    Zone,
)

ONE, TWO, THREE = (Target(name, "127.0.0.1", port) for port, name in enumerate(("one", "two", "three"), 1))


class ResolverHarness:
    """A zone and its resolver, with a manual clock."""

    def __init__(self, ttl: float = 5.0) -> None:
        self.time, self.ttl = 0.0, ttl
        self.zone = Zone()
        self.resolver = Resolver(self.zone, lambda: self.ttl, random.Random(7), lambda: self.time)

    def set_targets(self, *targets: Target, fallback: str = "") -> None:
        self.zone.replace_records({"shop": Record("shop", targets, fallback)})

    def resolve(self, name: str = "shop") -> str:
        return self.resolver.resolve(name).instance


def test_answer_is_cached_until_ttl_expires() -> None:
    dns = ResolverHarness(ttl=5)
    dns.set_targets(ONE)
    assert dns.resolve() == "one"
    dns.set_targets(TWO)
    dns.time = 4.999
    assert dns.resolve() == "one", "the stale answer is returned until the TTL expires, as after a failover"
    dns.time = 5.0
    assert dns.resolve() == "two"
    dns.time = 9.9
    dns.set_targets(THREE)
    assert dns.resolve() == "two", "a refreshed answer gets a full TTL"


def test_cached_instance_resolves_to_its_new_port_immediately() -> None:
    dns = ResolverHarness(ttl=5)
    dns.set_targets(ONE)
    dns.resolve()
    moved = replace(ONE, port=99)
    dns.set_targets(TWO, moved)
    assert dns.resolver.resolve("shop") == moved


def test_shortened_ttl_applies_to_cached_answer() -> None:
    dns = ResolverHarness(ttl=5)
    dns.set_targets(ONE)
    dns.resolve()
    dns.set_targets(TWO)
    dns.time, dns.ttl = 1.0, 0.5
    assert dns.resolve() == "two"


def test_pinned_answer_ignores_ttl_until_unpinned() -> None:
    dns = ResolverHarness()
    dns.set_targets(ONE)
    dns.resolver.pin_answers(["SHOP", "nobody"])
    dns.set_targets(TWO)
    dns.time = 1000.0
    assert dns.resolve() == "one"
    dns.resolver.unpin_answers(["shop"])
    assert dns.resolve() == "two"


def test_zero_ttl_spreads_answers_evenly_over_targets() -> None:
    dns = ResolverHarness(ttl=0)
    dns.set_targets(ONE, TWO, THREE)
    counts = Counter(dns.resolve() for _ in range(3000))
    assert set(counts) == {"one", "two", "three"}
    assert min(counts.values()) > 850, "each target is chosen about as often as the others"


def test_target_is_constant_within_ttl_and_varies_between_ttls() -> None:
    dns = ResolverHarness(ttl=5)
    dns.set_targets(ONE, TWO, THREE)
    bursts = []
    for start in range(30):
        dns.time = start * 5.0
        burst = {dns.resolve() for _ in range(20)}
        assert len(burst) == 1
        bursts += burst
    assert set(bursts) == {"one", "two", "three"}


def test_cache_ignores_case_and_trailing_dot() -> None:
    dns = ResolverHarness(ttl=5)
    dns.set_targets(ONE, TWO, THREE)
    assert len({dns.resolve(name) for name in ("shop", "SHOP", "Shop.", "shop") for _ in range(5)}) == 1


def test_record_without_targets_raises_its_reason_and_is_not_cached() -> None:
    dns = ResolverHarness()
    dns.set_targets(fallback="cluster shop is stopped")
    with pytest.raises(NoTargetError, match="cluster shop is stopped"):
        dns.resolve()
    dns.set_targets(ONE)
    assert dns.resolve() == "one"
    # A cached answer outlives its target, as in a client's DNS cache.
    dns.set_targets(fallback="cluster shop is stopped")
    assert dns.resolve() == "one"


def test_unknown_name_error_suggests_similar_names_and_is_not_cached() -> None:
    dns = ResolverHarness()
    names = [f"cluster{number}.example" for number in range(20)] + ["shop.example"]
    dns.zone.replace_records({name: Record(name, (ONE,)) for name in names})
    with pytest.raises(UnknownNameError) as caught:
        dns.resolve("SHOPS.example")
    assert caught.value.name == "shops.example"
    assert caught.value.existing[0] == "shop.example"
    assert len(caught.value.existing) == MAX_SUGGESTIONS
    dns.zone.replace_records({"shops.example": Record("shops.example", (ONE,))})
    assert dns.resolve("shops.example") == "one", "negative answers aren't cached"
    dns.zone.replace_records({})
    dns.resolver.flush_cache()
    with pytest.raises(UnknownNameError) as caught:
        dns.resolve("shop")
    assert caught.value.existing == ()


def test_deleted_name_resolves_until_ttl_expires() -> None:
    dns = ResolverHarness(ttl=5)
    dns.set_targets(ONE)
    dns.resolve()
    dns.zone.replace_records({})
    assert dns.resolve() == "one"
    dns.time = 5.0
    with pytest.raises(UnknownNameError):
        dns.resolve()


def test_concurrent_lookups_get_same_cached_answer() -> None:
    dns = ResolverHarness(ttl=3600)
    dns.set_targets(ONE, TWO, THREE)
    seen: list[str] = []
    threads = [
        threading.Thread(target=lambda: seen.extend(dns.resolve() for _ in range(300))) for _ in range(8)
    ]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert len(seen) == 2400
    assert len(set(seen)) == 1
