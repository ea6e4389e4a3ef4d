from support.fakes.restartable_region import restartable

__all__ = ["restartable"]
