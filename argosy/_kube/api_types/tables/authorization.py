"""The fields of the Kubernetes protobuf messages in authorization/v1, as a text table.

`api_types.messages` explains and parses the table. Field numbers are part of the wire format and must never change.
"""

MESSAGES = """\
FieldSelectorAttributes
  1 rawSelector string; 2 requirements []meta.FieldSelectorRequirement
LabelSelectorAttributes
  1 rawSelector string; 2 requirements []meta.LabelSelectorRequirement
LocalSubjectAccessReview
  1 metadata meta.ObjectMeta; 2 spec SubjectAccessReviewSpec; 3 status SubjectAccessReviewStatus
NonResourceAttributes
  1 path string; 2 verb string
NonResourceRule
  1 verbs []string!; 2 nonResourceURLs []string
ResourceAttributes
  1 namespace string; 2 verb string; 3 group string; 4 version string; 5 resource string; 6 subresource string;
  7 name string; 8 fieldSelector *FieldSelectorAttributes; 9 labelSelector *LabelSelectorAttributes
ResourceRule
  1 verbs []string!; 2 apiGroups []string; 3 resources []string; 4 resourceNames []string
SelfSubjectAccessReview
  1 metadata meta.ObjectMeta; 2 spec SelfSubjectAccessReviewSpec; 3 status SubjectAccessReviewStatus
SelfSubjectAccessReviewSpec
  1 resourceAttributes *ResourceAttributes; 2 nonResourceAttributes *NonResourceAttributes
SelfSubjectRulesReview
  1 metadata meta.ObjectMeta; 2 spec SelfSubjectRulesReviewSpec; 3 status SubjectRulesReviewStatus
SelfSubjectRulesReviewSpec
  1 namespace string
SubjectAccessReview
  1 metadata meta.ObjectMeta; 2 spec SubjectAccessReviewSpec; 3 status SubjectAccessReviewStatus
SubjectAccessReviewSpec
  1 resourceAttributes *ResourceAttributes; 2 nonResourceAttributes *NonResourceAttributes; 3 user string;
  4 groups []string; 5 extra map[string]Strings; 6 uid string
SubjectAccessReviewStatus
  1 allowed bool!; 2 reason string; 3 evaluationError string; 4 denied bool
SubjectRulesReviewStatus
  1 resourceRules []ResourceRule!; 2 nonResourceRules []NonResourceRule!; 3 incomplete bool!; 4 evaluationError string
"""
