"""The fields of the Kubernetes protobuf messages in scheduling/v1, as a text table.

`api_types.messages` explains and parses the table. Field numbers are part of the wire format and must never change.
"""

MESSAGES = """\
PriorityClass
  1 metadata meta.ObjectMeta; 2 value int32!; 3 globalDefault bool; 4 description string; 5 preemptionPolicy *string
"""
