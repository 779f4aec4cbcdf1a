"""Module attributes that are imported on first use (PEP 562), so that importing the module itself stays cheap."""

import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping


def install_lazy_attributes(module_name: str, sources: "Mapping[str, str]") -> None:
    """Give a module the attributes in `sources`, which maps each name to the module that defines it."""
    namespace = vars(sys.modules[module_name])

    def load(name: str) -> object:
        if name not in sources:
            raise AttributeError(f"module {module_name!r} has no attribute {name!r}")
        namespace[name] = getattr(__import__(sources[name], fromlist=[name]), name)
        return namespace[name]

    namespace["__getattr__"] = load
    namespace.setdefault("__dir__", lambda: sorted({*namespace, *sources}))
