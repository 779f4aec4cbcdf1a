from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Nothing(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class Seconds(_message.Message):
    __slots__ = ("seconds", "nanos")
    SECONDS_FIELD_NUMBER: _ClassVar[int]
    NANOS_FIELD_NUMBER: _ClassVar[int]
    seconds: int
    nanos: int
    def __init__(self, seconds: _Optional[int] = ..., nanos: _Optional[int] = ...) -> None: ...

class Nanoseconds(_message.Message):
    __slots__ = ("nanos",)
    NANOS_FIELD_NUMBER: _ClassVar[int]
    nanos: int
    def __init__(self, nanos: _Optional[int] = ...) -> None: ...

class NodeGroup(_message.Message):
    __slots__ = ("id", "min_size", "max_size", "debug")
    ID_FIELD_NUMBER: _ClassVar[int]
    MIN_SIZE_FIELD_NUMBER: _ClassVar[int]
    MAX_SIZE_FIELD_NUMBER: _ClassVar[int]
    DEBUG_FIELD_NUMBER: _ClassVar[int]
    id: str
    min_size: int
    max_size: int
    debug: str
    def __init__(self, id: _Optional[str] = ..., min_size: _Optional[int] = ..., max_size: _Optional[int] = ..., debug: _Optional[str] = ...) -> None: ...

class Groups(_message.Message):
    __slots__ = ("groups",)
    GROUPS_FIELD_NUMBER: _ClassVar[int]
    groups: _containers.RepeatedCompositeFieldContainer[NodeGroup]
    def __init__(self, groups: _Optional[_Iterable[_Union[NodeGroup, _Mapping]]] = ...) -> None: ...

class Node(_message.Message):
    __slots__ = ("provider_id", "name", "labels", "annotations")
    class LabelsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    class AnnotationsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    PROVIDER_ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    LABELS_FIELD_NUMBER: _ClassVar[int]
    ANNOTATIONS_FIELD_NUMBER: _ClassVar[int]
    provider_id: str
    name: str
    labels: _containers.ScalarMap[str, str]
    annotations: _containers.ScalarMap[str, str]
    def __init__(self, provider_id: _Optional[str] = ..., name: _Optional[str] = ..., labels: _Optional[_Mapping[str, str]] = ..., annotations: _Optional[_Mapping[str, str]] = ...) -> None: ...

class OfNode(_message.Message):
    __slots__ = ("node",)
    NODE_FIELD_NUMBER: _ClassVar[int]
    node: Node
    def __init__(self, node: _Optional[_Union[Node, _Mapping]] = ...) -> None: ...

class GroupOfNode(_message.Message):
    __slots__ = ("group",)
    GROUP_FIELD_NUMBER: _ClassVar[int]
    group: NodeGroup
    def __init__(self, group: _Optional[_Union[NodeGroup, _Mapping]] = ...) -> None: ...

class GpuLabel(_message.Message):
    __slots__ = ("label",)
    LABEL_FIELD_NUMBER: _ClassVar[int]
    label: str
    def __init__(self, label: _Optional[str] = ...) -> None: ...

class OfGroup(_message.Message):
    __slots__ = ("id",)
    ID_FIELD_NUMBER: _ClassVar[int]
    id: str
    def __init__(self, id: _Optional[str] = ...) -> None: ...

class TargetSize(_message.Message):
    __slots__ = ("size",)
    SIZE_FIELD_NUMBER: _ClassVar[int]
    size: int
    def __init__(self, size: _Optional[int] = ...) -> None: ...

class Resize(_message.Message):
    __slots__ = ("delta", "id")
    DELTA_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    delta: int
    id: str
    def __init__(self, delta: _Optional[int] = ..., id: _Optional[str] = ...) -> None: ...

class DeleteNodes(_message.Message):
    __slots__ = ("nodes", "id")
    NODES_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    nodes: _containers.RepeatedCompositeFieldContainer[Node]
    id: str
    def __init__(self, nodes: _Optional[_Iterable[_Union[Node, _Mapping]]] = ..., id: _Optional[str] = ...) -> None: ...

class Instances(_message.Message):
    __slots__ = ("instances",)
    INSTANCES_FIELD_NUMBER: _ClassVar[int]
    instances: _containers.RepeatedCompositeFieldContainer[Instance]
    def __init__(self, instances: _Optional[_Iterable[_Union[Instance, _Mapping]]] = ...) -> None: ...

class Instance(_message.Message):
    __slots__ = ("id", "status")
    ID_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    id: str
    status: InstanceStatus
    def __init__(self, id: _Optional[str] = ..., status: _Optional[_Union[InstanceStatus, _Mapping]] = ...) -> None: ...

class InstanceStatus(_message.Message):
    __slots__ = ("state", "error")
    class State(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        UNKNOWN: _ClassVar[InstanceStatus.State]
        RUNNING: _ClassVar[InstanceStatus.State]
        CREATING: _ClassVar[InstanceStatus.State]
        DELETING: _ClassVar[InstanceStatus.State]
    UNKNOWN: InstanceStatus.State
    RUNNING: InstanceStatus.State
    CREATING: InstanceStatus.State
    DELETING: InstanceStatus.State
    STATE_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    state: InstanceStatus.State
    error: InstanceError
    def __init__(self, state: _Optional[_Union[InstanceStatus.State, str]] = ..., error: _Optional[_Union[InstanceError, _Mapping]] = ...) -> None: ...

class InstanceError(_message.Message):
    __slots__ = ("code", "message", "kind")
    class Kind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        UNKNOWN: _ClassVar[InstanceError.Kind]
        OUT_OF_RESOURCES: _ClassVar[InstanceError.Kind]
        OTHER: _ClassVar[InstanceError.Kind]
    UNKNOWN: InstanceError.Kind
    OUT_OF_RESOURCES: InstanceError.Kind
    OTHER: InstanceError.Kind
    CODE_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    code: str
    message: str
    kind: InstanceError.Kind
    def __init__(self, code: _Optional[str] = ..., message: _Optional[str] = ..., kind: _Optional[_Union[InstanceError.Kind, str]] = ...) -> None: ...

class Template(_message.Message):
    __slots__ = ("older_node", "node")
    OLDER_NODE_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    older_node: bytes
    node: bytes
    def __init__(self, older_node: _Optional[bytes] = ..., node: _Optional[bytes] = ...) -> None: ...

class Options(_message.Message):
    __slots__ = ("scale_down_utilization_threshold", "scale_down_gpu_utilization_threshold", "older_scale_down_unneeded_time", "older_scale_down_unready_time", "older_max_node_provision_time", "zero_or_max_node_scaling", "ignore_daemonsets_utilization", "scale_down_unneeded_time", "scale_down_unready_time", "max_node_provision_time")
    SCALE_DOWN_UTILIZATION_THRESHOLD_FIELD_NUMBER: _ClassVar[int]
    SCALE_DOWN_GPU_UTILIZATION_THRESHOLD_FIELD_NUMBER: _ClassVar[int]
    OLDER_SCALE_DOWN_UNNEEDED_TIME_FIELD_NUMBER: _ClassVar[int]
    OLDER_SCALE_DOWN_UNREADY_TIME_FIELD_NUMBER: _ClassVar[int]
    OLDER_MAX_NODE_PROVISION_TIME_FIELD_NUMBER: _ClassVar[int]
    ZERO_OR_MAX_NODE_SCALING_FIELD_NUMBER: _ClassVar[int]
    IGNORE_DAEMONSETS_UTILIZATION_FIELD_NUMBER: _ClassVar[int]
    SCALE_DOWN_UNNEEDED_TIME_FIELD_NUMBER: _ClassVar[int]
    SCALE_DOWN_UNREADY_TIME_FIELD_NUMBER: _ClassVar[int]
    MAX_NODE_PROVISION_TIME_FIELD_NUMBER: _ClassVar[int]
    scale_down_utilization_threshold: float
    scale_down_gpu_utilization_threshold: float
    older_scale_down_unneeded_time: Nanoseconds
    older_scale_down_unready_time: Nanoseconds
    older_max_node_provision_time: Nanoseconds
    zero_or_max_node_scaling: bool
    ignore_daemonsets_utilization: bool
    scale_down_unneeded_time: Seconds
    scale_down_unready_time: Seconds
    max_node_provision_time: Seconds
    def __init__(self, scale_down_utilization_threshold: _Optional[float] = ..., scale_down_gpu_utilization_threshold: _Optional[float] = ..., older_scale_down_unneeded_time: _Optional[_Union[Nanoseconds, _Mapping]] = ..., older_scale_down_unready_time: _Optional[_Union[Nanoseconds, _Mapping]] = ..., older_max_node_provision_time: _Optional[_Union[Nanoseconds, _Mapping]] = ..., zero_or_max_node_scaling: _Optional[bool] = ..., ignore_daemonsets_utilization: _Optional[bool] = ..., scale_down_unneeded_time: _Optional[_Union[Seconds, _Mapping]] = ..., scale_down_unready_time: _Optional[_Union[Seconds, _Mapping]] = ..., max_node_provision_time: _Optional[_Union[Seconds, _Mapping]] = ...) -> None: ...

class OptionsRequest(_message.Message):
    __slots__ = ("id", "defaults")
    ID_FIELD_NUMBER: _ClassVar[int]
    DEFAULTS_FIELD_NUMBER: _ClassVar[int]
    id: str
    defaults: Options
    def __init__(self, id: _Optional[str] = ..., defaults: _Optional[_Union[Options, _Mapping]] = ...) -> None: ...

class OptionsAnswer(_message.Message):
    __slots__ = ("options",)
    OPTIONS_FIELD_NUMBER: _ClassVar[int]
    options: Options
    def __init__(self, options: _Optional[_Union[Options, _Mapping]] = ...) -> None: ...

class NodePriceRequest(_message.Message):
    __slots__ = ("node", "older_start", "older_end", "start", "end")
    NODE_FIELD_NUMBER: _ClassVar[int]
    OLDER_START_FIELD_NUMBER: _ClassVar[int]
    OLDER_END_FIELD_NUMBER: _ClassVar[int]
    START_FIELD_NUMBER: _ClassVar[int]
    END_FIELD_NUMBER: _ClassVar[int]
    node: Node
    older_start: Seconds
    older_end: Seconds
    start: Seconds
    end: Seconds
    def __init__(self, node: _Optional[_Union[Node, _Mapping]] = ..., older_start: _Optional[_Union[Seconds, _Mapping]] = ..., older_end: _Optional[_Union[Seconds, _Mapping]] = ..., start: _Optional[_Union[Seconds, _Mapping]] = ..., end: _Optional[_Union[Seconds, _Mapping]] = ...) -> None: ...

class PodPriceRequest(_message.Message):
    __slots__ = ("older_pod", "older_start", "older_end", "pod", "start", "end")
    OLDER_POD_FIELD_NUMBER: _ClassVar[int]
    OLDER_START_FIELD_NUMBER: _ClassVar[int]
    OLDER_END_FIELD_NUMBER: _ClassVar[int]
    POD_FIELD_NUMBER: _ClassVar[int]
    START_FIELD_NUMBER: _ClassVar[int]
    END_FIELD_NUMBER: _ClassVar[int]
    older_pod: bytes
    older_start: Seconds
    older_end: Seconds
    pod: bytes
    start: Seconds
    end: Seconds
    def __init__(self, older_pod: _Optional[bytes] = ..., older_start: _Optional[_Union[Seconds, _Mapping]] = ..., older_end: _Optional[_Union[Seconds, _Mapping]] = ..., pod: _Optional[bytes] = ..., start: _Optional[_Union[Seconds, _Mapping]] = ..., end: _Optional[_Union[Seconds, _Mapping]] = ...) -> None: ...

class Price(_message.Message):
    __slots__ = ("price",)
    PRICE_FIELD_NUMBER: _ClassVar[int]
    price: float
    def __init__(self, price: _Optional[float] = ...) -> None: ...
