"""The fields of the Kubernetes protobuf messages in discovery/v1, as a text table.

`api_types.messages` explains and parses the table. Field numbers are part of the wire format and must never change.
"""

MESSAGES = """\
Endpoint
  1 addresses []string!; 2 conditions EndpointConditions; 3 hostname *string; 4 targetRef *core.ObjectReference;
  5 deprecatedTopology map[string]string; 6 nodeName *string; 7 zone *string; 8 hints *EndpointHints
EndpointConditions
  1 ready *bool; 2 serving *bool; 3 terminating *bool
EndpointHints
  1 forZones []ForZone; 2 forNodes []ForNode
EndpointPort
  1 name *string; 2 protocol *string; 3 port *int32; 4 appProtocol *string
EndpointSlice
  1 metadata meta.ObjectMeta; 2 endpoints []Endpoint!; 3 ports []EndpointPort!; 4 addressType string!
ForNode
  1 name string!
ForZone
  1 name string!
"""
