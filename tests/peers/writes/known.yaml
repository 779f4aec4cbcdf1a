# The differences that docs/reference/differences.md lists. A pattern is searched for in a line of the report, which
# reads: VERSION KIND VERB/SUBRESOURCE WHAT = ARGOSY | UPSTREAM <- BODY. Status codes are written ARGOSY|UPSTREAM.
- documented: Some malformed requests get a 4xx code where upstream gives 500
  patterns:
  - ' Pod \S+ 403\|500 = [^<]*RuntimeClass "[^"]*/[^"]*" not found \| invalid resource name'
  - ' Binding \S+ 422\|500 = '
  - ' Pod \S+ 403\|500 = [^<]*RuntimeClass "\.\.?" not found \| invalid resource name'
  - 'Service \S+ 422\|500 = .* \| duplicate nodePort'
  - 'CustomResourceDefinition apply/ 400\|500 = CustomResourceDefinition cannot be handled'
- documented: A JSON patch that cannot be applied gets a cause that says why
  patterns:
  - ' json/\w* 422\|422 only Argosy rejects patch = '
- documented: may report a different subset of its errors
  patterns:
  - 'CustomResourceDefinition \S+ 422\|422 only \w+ rejects spec\.\S*(openAPIV3Schema|selectableFields)'
  - 'CustomResourceDefinition \S+ 422\|422 only \w+ rejects (status\.storedVersions|spec\.conversion\.strategy) '
- documented: A resize that adds or removes containers
  patterns:
  - 'Pod \w+/resize 422\|422 only upstream rejects (spec\.resources\.claims|spec\.volumes|spec\.ephemeralContainers|\S+Probe|\S+\.securityContext\.|spec = [^<]*QOS Class|\[\] = [^<]*pod-level)'
  - '^1\.34 Pod \w+/resize 422\|422 only Argosy rejects spec\.(c|initC|ephemeralC)ontainers.* <- .*("|"/spec/)initContainers"'
  - 'Pod \w+/resize 422\|422 only upstream rejects spec\.containers\[\]\.env\[\].* <- .*"initContainers"'
- documented: A few errors name the field differently
  patterns:
  - 'Event \S+ 422\|422 only \w+ rejects reporting(Component|Controller) '
  - '422\|422 only \w+ rejects \S+volumes\[\]\.csi\.(nodePublishSecretRef\.)?name = \S+ Invalid'
  - 'Namespace update/finalize 422\|422 only \w+ rejects spec\.finalizers'
- documented: errors name the fields that 1.36 names
  patterns:
  - 'RuntimeClass \S+ 422\|422 only \w+ rejects scheduling\.tolerations'
  - '422\|422 only \w+ rejects \S*([cC]lientConfig\.service\.name|resourceClaimStatuses|allocatedResourceStatus)'
  - '^1\.34 ResourceClaim (?!dry-run|create)\w+/ 422\|422 only upstream rejects spec\.devices'
  - 'Resource(Claim|Slice)\w* \S+ 422\|422 only \w+ rejects \S+ = \S+ Duplicate value'
  - 'ResourceClaim\w* \S+ 422\|422 only \w+ rejects \S*(constraints\[\](\.matchAttribute)? |firstAvailable)'
  - 'ResourceSlice \S+ 422\|422 only \w+ rejects spec\.devices\[\]\.(attributes|capacity)(\[\])? '
  - 'VolumeAttachment \S+ 422\|422 only Argosy rejects spec\.(attacher|source\.persistentVolumeName) '
  - '^1\.33 CertificateSigningRequest \S+ 422\|422 only upstream rejects status\.conditions\[\]\.type = [^<]*mutually exclusive'
  - '^1\.34 ResourceClaim\w* \S+ 422\|422 only upstream rejects \S+\.exactly\.\S+ .* <- .*"firstAvailable"'
- documented: An empty list or map inside an atomic value
  patterns:
  - 'object \.metadata\.managedFields\.applier(?=[^<]*f:(\w*ontainerStatuses|sources|volumeClaimTemplates|affinity|versions|conversionReviewVersions|rules|devices|ingress|egress|subsets|namespaceSelector|objectSelector)\b)\S* = .* \| "\(absent\)" <- .*(\[\]|"(requests|limits|allocatedResources|matchLabels)": \{\})'
  - 'object \.metadata\.managedFields\.peers(?=[^<]*f:(\w*ontainerStatuses|sources|volumeClaimTemplates|affinity|versions|conversionReviewVersions|rules|devices|ingress|egress|subsets|namespaceSelector|objectSelector)\b)\S* = "\(absent\)" .* <- .*(\[\]|"(requests|limits|allocatedResources|matchLabels)": \{\})'
- documented: Fractions of a second are dropped before
  patterns:
  - ' Node replace/ object \.metadata\.managedFields[^<]*f:taints.* <- .*"timeAdded": "[^"]*05\.5\+01:00'
  - 'object \.metadata\.managedFields[^<]*f:(lastPhaseTransitionTime|containerStatuses).* <- .*05\.5\+01:00'
  - 'only upstream rejects (status\.\w+Time|spec|spec\.template) = .* <- .*05\.5\+01:00'
  - 'object \.status\.lastPhaseTransitionTime = "\(now\)" \| "2026-01-02T02:04:05Z"'
  - ' CronJob replace/ object \.metadata\.generation = .* <- .*05\.5\+01:00'
- documented: Reviews have no `managedFields`
  patterns:
  - 'Review \S+ object \.metadata\.managedFields = '
- documented: A failed TokenReview
  patterns:
  - 'TokenReview \S+ object \.status\.(authenticated = false \| "|error = "invalid bearer token: )'
- documented: A SelfSubjectRulesReview
  patterns:
  - 'SelfSubjectRulesReview \S+ object \.(metadata|spec|status\.\w+Rules)'
- documented: The API server itself type-checks ValidatingAdmissionPolicies
  patterns:
  - ' ValidatingAdmissionPolicy json/status 422\|422 only Argosy rejects status\..* <- .*"replace", "path": "/status/typeChecking/'
  - 'ValidatingAdmissionPolicy \S+ object \S*status'
- documented: '`generateName` is validated only on create'
  patterns:
  - ' (?!dry-run|create)[\w-]+/\w* \S+ only upstream rejects metadata\.generateName '
- documented: A dropped field does not increase the generation
  patterns:
  - 'EndpointSlice \S+ object \.metadata\.generation = .* <- .*deprecatedTopology'
  - 'ResourceSlice \S+ object \.metadata\.generation = .* <- .*(taints|Counters|NodeSelection|bind|MultipleAlloc|requestPolicy|nodeName|nodeSelector|allNodes)'
  - '^1\.33 EndpointSlice \S+ object \.metadata\.generation = .* <- .*"forNodes": \[\{'
- documented: A status update that omits a Job's labels
  patterns:
  - '(Job|ReplicationController) \w+/status object \.metadata\.(labels|managedFields\S+f:metadata)'
- documented: is rejected if it sets `deletionTimestamp`
  patterns:
  - 'PriorityLevelConfiguration \w+/status \S+ only Argosy rejects metadata\.(deletion|uid)'
  - '(Pod|ServiceCIDR|ResourceClaim|ValidatingAdmissionPolicy) \w+/status \S+ only Argosy rejects metadata\.deletionTimestamp '
- documented: Ownership can differ for fields that a write drops or ignores
  patterns:
  - '^1\.34 ResourceClaim \w+/status object \.metadata\.managedFields[^<]*f:metadata'
  - ' \w+/(resize|ephemeralcontainers|approval) object \.metadata\.managedFields'
  - 'CertificateSigningRequest (apply/|\w+/status) object \.metadata\.managedFields'
  - 'ServiceCIDR (\w+/status object \.metadata\.managedFields|\S+ object \.metadata\.managedFields\S+/\.f:status = "\(absent\)")'
  - 'object \.metadata\.managedFields\S+f:volumes.*f:image'
  - 'object \.metadata\.managedFields\S+f:projected\.f:sources = .* <- .*(clusterTrustBundle|podCertificate)'
  - 'Service \S+ object \.metadata\.managedFields\S+f:internalTrafficPolicy = "\(absent\)"'
  - 'ServiceCIDR replace/ object \S+peers/Update/status = .* \| "\(absent\)" <- .*"conditions"'
- documented: a claim's `tolerations` and `distinctAttribute` are dropped
  patterns:
  - '^1\.34 ResourceClaim (apply|replace)/ object \S+f:constraints = "\(absent\)" .* <- .*"distinctAttribute"'
  - '^1\.34 ResourceClaim\w* \S+ (object|\S+ only upstream rejects) \S+(tolerations|distinctAttribute)'
  - '^1\.34 ResourceClaim\w* \S+ \S+ only \w+ rejects (spec|\S+constraints\[\]) = .*("[tT]olerations": ?\[|istinctAttribute": ?")'
- documented: An update tolerates the errors that the stored object already has
  patterns:
  - 'Node (?!dry-run|create)\w+/ \S+ only upstream rejects metadata\.nodeSwapStatus'
- documented: Some checks that were added later apply to every version
  patterns:
  - '^1\.3[34] Pod \w+/resize 422\|(200|422) only Argosy rejects spec = .*only cpu and memory resources'
  - '^1\.33 .* only Argosy rejects \S+volumeDevices = \S+ Forbidden: when `hostUsers`'
  - '^1\.33 .* only Argosy rejects \S+\.volumeAttributesClassName '
- documented: Where upstream drops the connection
  patterns:
  - ' 500\|0 = a merge key must be a scalar'
  - 'Job \S+ 422\|0 = [^<]*completions: Required value'
- documented: The range of node ports is checked for ExternalName Services too
  patterns:
  - 'Service \S+ 422\|20[01] only Argosy rejects \S+ = .*not in the valid range'
- documented: An ExternalName Service never has an `internalTrafficPolicy`
  patterns:
  - 'Service \w+/status object \.spec\.internalTrafficPolicy = "\(absent\)"'
- documented: '`fieldRef` is parsed more strictly'
  patterns:
  - 'ValidatingAdmissionPolicy \w+/status \S+ only Argosy rejects \S+fieldRef '
- documented: An image name that is too long
  patterns:
  - 'object \S+[pP]ullPolicy = "Always" \| "IfNotPresent" <- .*x{254}'
- documented: does not return a submitted status
  patterns:
  - 'TokenReview \S+ object \.status\.(user|audiences)\S* = "\(absent\)"'
- documented: Access reviews reject server-set metadata
  patterns:
  - 'AccessReview \S+ \S+ only Argosy rejects metadata = [^<]*(deletion|creationTimestamp|uid|selfLink)'
- documented: A Service is validated before its IPs and node ports are allocated
  patterns:
  - ' Service \S+ 422\|422 only upstream rejects \S+ = [^<]*(nodePort: Duplicate value|not in the valid range)'
- documented: A Service is validated before its IPs and node ports are allocated
  # Upstream stops at this error, before it validates the other fields.
  upstream_error: 'not in the valid range'
  patterns:
  - ' Service \S+ 422\|422 only Argosy rejects .* <- .*"nodePort": (?!3000[56]\b|0)'
- documented: if an ignored status has a condition without a type
  patterns:
  - '(FlowSchema|PriorityLevelConfiguration) \S+ object \.metadata\.managedFields = .* \| "\(absent\)" <- .*conditions'
  - 'FlowSchema (?!dry-run|create)\w+/ object \S+peers/Update/\.f:spec = \{.* \| "\(absent\)" <- \{"metadata"'
- documented: Every map of quantities is rounded up
  patterns:
  - 'Pod \w+/status object \.metadata\.managedFields[^<]*ontainerStatuses.* <- .*"0\.0001"'
  - 'RuntimeClass \S+ object \.overhead\.podFixed\.\S+ = "1m" \| "\d+[un]"'
- documented: Bytes must be base64
  patterns:
  - 'CertificateSigningRequest json/\w+ 422\|422 only upstream rejects .* <- .*/certificate", "value": \[\]'
  - 'Secret \S+ 400\|\d+ = [^<]*cannot unmarshal array into Go struct field Secret\.data'
- documented: A `distinctAttribute` therefore does not keep `consumedCapacity`
  patterns:
  - '^1\.34 ResourceClaim \w+/status object \S+\.consumedCapacity = "\(absent\)" .* <- .*"consumedCapacity"'
  - '^1\.34 ResourceClaim \w+/status 422\|422 only upstream rejects status\.devices\[\]\.shareID '
  - '^1\.34 ResourceClaim \w+/status 200\|422 only upstream rejects status\.allocation = .*immutable <- .*"consumedCapacity"'
- documented: are validated strictly even without `StrictIPCIDRValidation`
  patterns:
  - ' Node \S+ \S+ only Argosy rejects spec\.podCIDRs\[\] = [^<]*bits set beyond'
- documented: A token that starts with a space
  patterns:
  - ' TokenReview \S+ object \.status\..* <- .*"token": " '
- documented: also ignores `generateName`
  patterns:
  - ' \w+/status object \.metadata\.generateName = '
- documented: A forbidden change of a ServiceCIDR's CIDRs
  patterns:
  - ' ServiceCIDR (?!dry-run|create)\w+/ 422\|422 only Argosy rejects spec\.cidrs(\[\])? '
- documented: A LimitRange needs a name
  patterns:
  - 'LimitRange dry-run/ 422\|201 only Argosy rejects metadata\.name = \S+ Required'
- documented: A Job's invalid name is also reported in its labels
  patterns:
  - ' Job dry-run/ 422\|422 only Argosy rejects metadata\.labels = .* <- (?!.*"labels")'
- documented: a new pod's `appArmorProfile` is not copied to annotations
  patterns:
  - '^1\.33 Pod \S+ object \.metadata\.annotations\S* = "\(absent\)" \| \S+container\.apparmor\.security'
  - '^1\.33 Pod \S+ \S+ only upstream rejects \S+ = [^<]*may not remove or update AppArmor annotations'
  - '^1\.33 Pod (?!dry-run|create)\w+/ 422\|422 only upstream rejects \S+ = \S+container\.apparmor[^<]*container not found <- (?!.*container\.apparmor)'
- documented: So may a pod update with several errors
  patterns:
  - 'Pod \w+/ 422\|422 only Argosy rejects spec = [^<]*may not change fields.* <- .*activeDeadlineSeconds(", "value)?": -'
  - '^1\.33 Pod \w+/resize 422\|422 only Argosy rejects \S+ = [^<]*limits cannot be added.* <- .*"restartPolicy": "Never"'
  - '^1\.34 Pod \w+/resize 422\|422 only Argosy rejects spec = [^<]*without support for resize'
  - 'Pod \w+/ephemeralcontainers 422\|422 only upstream rejects metadata\.deletionGracePeriodSeconds '
- documented: does not affect its QoS class
  patterns:
  # A container's field is followed by the bracket that ends the list of containers.
  - '^1\.34 Pod (dry-run|create)/ object \.status\.qosClass = "\w+" \| "BestEffort" <- .*"resources": \{\}[^]]*$'
- documented: also reports the addresses of the old type
  patterns:
  - ' EndpointSlice (?!dry-run|create)\w+/ 422\|422 only Argosy rejects endpoints\[\]\.addresses = [^<]*must be an IPv\d address <- (\{"|.*"path": "/)addressType"'
- documented: A PDB with an invalid spec also reports
  patterns:
  - ' PodDisruptionBudget (dry-run|create)/ 422\|422 only Argosy rejects metadata\.labels .* <- .*"unhealthyPodEvictionPolicy": "Other"'
  - ' PodDisruptionBudget (dry-run|create)/ 422\|422 only Argosy rejects metadata\.finalizers .* <- .*"(minAvailable|maxUnavailable)": (-|"[^"%]*")'
- documented: does not also report a repeated IP family
  patterns:
  - ' ServiceCIDR \S+ 422\|422 only upstream rejects spec\.cidrs = [^<]*10\.1\.2\.3/8[^<]*one IP for each IP family'
- documented: A TokenReview returns a submitted `uid` and similar metadata
  patterns:
  - ' TokenReview \S+ object \.metadata\.(uid|selfLink|deletionGracePeriodSeconds) = [^<]* \| "\(absent\)"'
- documented: An apply to a CSR's status removes the fields
  patterns:
  - ' CertificateSigningRequest apply/status object \.status\.conditions\[\]\.message = "\(absent\)"'
