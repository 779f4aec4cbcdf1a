"""The fields of the Kubernetes protobuf messages in apiregistration/v1, as a text table.

`api_types.messages` explains and parses the table. Field numbers are part of the wire format and must never change.
"""

MESSAGES = """\
APIService
  1 metadata meta.ObjectMeta; 2 spec APIServiceSpec; 3 status APIServiceStatus
APIServiceCondition
  1 type string!; 2 status string!; 3 lastTransitionTime Time; 4 reason string; 5 message string
APIServiceSpec
  1 service *ServiceReference; 2 group string; 3 version string; 4 insecureSkipTLSVerify bool; 5 caBundle bytes;
  7 groupPriorityMinimum int32!; 8 versionPriority int32!
APIServiceStatus
  1 conditions []APIServiceCondition
ServiceReference
  1 namespace string; 2 name string; 3 port *int32
"""
