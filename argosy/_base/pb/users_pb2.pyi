from argosy._base.pb import etcd_pb2 as _etcd_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class User(_message.Message):
    __slots__ = ("name", "digest", "roles", "no_password", "since")
    NAME_FIELD_NUMBER: _ClassVar[int]
    DIGEST_FIELD_NUMBER: _ClassVar[int]
    ROLES_FIELD_NUMBER: _ClassVar[int]
    NO_PASSWORD_FIELD_NUMBER: _ClassVar[int]
    SINCE_FIELD_NUMBER: _ClassVar[int]
    name: str
    digest: str
    roles: _containers.RepeatedScalarFieldContainer[str]
    no_password: bool
    since: int
    def __init__(self, name: _Optional[str] = ..., digest: _Optional[str] = ..., roles: _Optional[_Iterable[str]] = ..., no_password: _Optional[bool] = ..., since: _Optional[int] = ...) -> None: ...

class Role(_message.Message):
    __slots__ = ("name", "permissions")
    NAME_FIELD_NUMBER: _ClassVar[int]
    PERMISSIONS_FIELD_NUMBER: _ClassVar[int]
    name: str
    permissions: _containers.RepeatedCompositeFieldContainer[_etcd_pb2.Permission]
    def __init__(self, name: _Optional[str] = ..., permissions: _Optional[_Iterable[_Union[_etcd_pb2.Permission, _Mapping]]] = ...) -> None: ...

class Users(_message.Message):
    __slots__ = ("enabled", "revision", "users", "roles", "since")
    ENABLED_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    USERS_FIELD_NUMBER: _ClassVar[int]
    ROLES_FIELD_NUMBER: _ClassVar[int]
    SINCE_FIELD_NUMBER: _ClassVar[int]
    enabled: bool
    revision: int
    users: _containers.RepeatedCompositeFieldContainer[User]
    roles: _containers.RepeatedCompositeFieldContainer[Role]
    since: int
    def __init__(self, enabled: _Optional[bool] = ..., revision: _Optional[int] = ..., users: _Optional[_Iterable[_Union[User, _Mapping]]] = ..., roles: _Optional[_Iterable[_Union[Role, _Mapping]]] = ..., since: _Optional[int] = ...) -> None: ...

class Login(_message.Message):
    __slots__ = ("name", "token", "revision")
    NAME_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    name: str
    token: bytes
    revision: int
    def __init__(self, name: _Optional[str] = ..., token: _Optional[bytes] = ..., revision: _Optional[int] = ...) -> None: ...

class AsUser(_message.Message):
    __slots__ = ("name", "kind", "request")
    NAME_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    name: str
    kind: int
    request: bytes
    def __init__(self, name: _Optional[str] = ..., kind: _Optional[int] = ..., request: _Optional[bytes] = ...) -> None: ...
