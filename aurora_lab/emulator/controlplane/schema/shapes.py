"""Runtime stand-ins for the types in `shapes.pyi`. Every document type is a plain `dict`."""


def __getattr__(name: str) -> type[dict[str, object]]:
    if name.startswith("__"):
        raise AttributeError(name)
    return dict
