apiVersion: kubelet.config.k8s.io/v1
kind: CredentialProviderConfig
providers:
  - name: for-node
    apiVersion: credentialprovider.kubelet.k8s.io/v1
    matchImages: [private.test/for-node]
    defaultCacheDuration: 1m
  - name: for-account
    apiVersion: credentialprovider.kubelet.k8s.io/v1
    matchImages: [private.test/for-account]
    defaultCacheDuration: 1m
    tokenAttributes:
      serviceAccountTokenAudience: private.test
      cacheType: ServiceAccount
      requireServiceAccount: true
      requiredServiceAccountAnnotationKeys: [private.test/role]
