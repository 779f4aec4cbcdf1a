"""Stateless operations on API objects: schemas, body decoding, patches, managed fields, protobuf, OpenAPI and CEL."""
