"""The fields of the Kubernetes protobuf messages in node/v1, as a text table.

`api_types.messages` explains and parses the table. Field numbers are part of the wire format and must never change.
"""

MESSAGES = """\
Overhead
  1 podFixed map[string]Quantity
RuntimeClass
  1 metadata meta.ObjectMeta; 2 handler string!; 3 overhead *Overhead; 4 scheduling *Scheduling
Scheduling
  1 nodeSelector map[string]string; 2 tolerations []core.Toleration
"""
