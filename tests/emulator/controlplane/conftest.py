from support.fakes.frozen_region import frozen, shared_frozen_region

__all__ = ["frozen", "shared_frozen_region"]
