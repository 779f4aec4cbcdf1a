"""The fields of the Kubernetes protobuf messages in apidiscovery.k8s.io/v2, as a text table.

`api_types.messages` explains and parses the table. Field numbers are part of the wire format and must never change.
"""

MESSAGES = """\
APIGroupDiscovery
  1 metadata meta.ObjectMeta; 2 versions []APIVersionDiscovery
APIGroupDiscoveryList
  1 metadata meta.ListMeta; 2 items []APIGroupDiscovery
APIResourceDiscovery
  1 resource string!; 2 responseKind *meta.GroupVersionKind; 3 scope string!; 4 singularResource string!;
  5 verbs []string!; 6 shortNames []string; 7 categories []string; 8 subresources []APISubresourceDiscovery
APISubresourceDiscovery
  1 subresource string!; 2 responseKind *meta.GroupVersionKind; 3 acceptedTypes []meta.GroupVersionKind;
  4 verbs []string!
APIVersionDiscovery
  1 version string!; 2 resources []APIResourceDiscovery; 3 freshness string
"""
