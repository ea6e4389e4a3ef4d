"""At run time, documents are plain dictionaries: `shapes.pyi` has their types, for the type checker only."""


def __getattr__(name: str) -> type[dict[str, object]]:
    if name.startswith("__"):
        raise AttributeError(name)
    return dict
