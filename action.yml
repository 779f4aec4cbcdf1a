name: Argosy cluster
description: Start a Kubernetes cluster for a job without Docker, or check an application's resilience. It takes the inputs of helm/kind-action.
branding:
  icon: anchor
  color: blue
inputs:
  check:
    description: Run `argosy check` instead of starting a cluster. It is true for argosy-check.yaml, or another file.
    required: false
  shard:
    description: With `check`, run only this share of the scenarios, such as 1/3.
    required: false
  judge:
    description: Run `argosy judge` instead of starting a cluster. It is the directory with the results of all shards.
    required: false
  version:
    description: The release that `kind version` reports, from v0.10.0 on. Any other value is an argosy_version.
    required: false
  argosy_version:
    description: A tag, branch or commit of Argosy's repository. Empty is the one that follows the @ in `uses`.
    required: false
  config:
    description: A file in kind's format or in Argosy's. Empty is one node, as kind makes it.
    required: false
  cluster_name:
    description: The cluster's name.
    required: false
    default: chart-testing
  kubeconfig:
    description: The file that gets the cluster's context. Empty is the job's own kubeconfig.
    required: false
  node_image:
    description: kind's node image, whose tag selects the Kubernetes version. The step fails if it cannot.
    required: false
  kubernetes_version:
    description: The Kubernetes version, such as 1.34. It overrides node images.
    required: false
  kubectl_version:
    description: The kubectl release to install, such as v1.36.0. Empty keeps the runner's if it is 1.32 or newer.
    required: false
  wait:
    description: How long nodes may take to be Ready, if more than 2m.
    required: false
  skip_unsupported:
    description: Leave out what the file asks for and Argosy lacks; the log names it.
    required: false
    default: "false"
  strict_version:
    description: With false, a node image of a version that Argosy does not serve gets the nearest one, and no error.
    required: false
  registry:
    description: Start a registry on the runner's loopback, from which nodes pull.
    required: false
    default: "false"
  registry_port:
    description: The registry's port.
    required: false
    default: "5000"
  registry_name:
    description: The registry's host name besides localhost. Empty is kind-registry.
    required: false
  registry_image:
    description: No effect, because the registry is not a container.
    required: false
  registry_enable_delete:
    description: No effect, because images can always be deleted.
    required: false
  cloud_provider:
    description: No effect, because every cluster has load balancers.
    required: false
  verbosity:
    description: No effect.
    required: false
  install_only:
    description: Install argosy, kind and kubectl, and start no cluster.
    required: false
    default: "false"
  ignore_failed_clean:
    description: Do not fail the job when the cluster cannot be removed.
    required: false
    default: "false"
  name:
    description: engineerd/setup-kind's name for cluster_name.
    required: false
  image:
    description: engineerd/setup-kind's name for node_image.
    required: false
  skipClusterCreation:
    description: engineerd/setup-kind's name for install_only.
    required: false
  job_status:
    description: Not to be set. It tells the last step whether the job has failed.
    required: false
    default: ${{ job.status }}
outputs:
  context:
    description: kubectl's context, which is also the current one.
  LOCAL_REGISTRY:
    description: With `registry`, what the names of its images begin with.
  verdict:
    description: With `check` or `judge`, passed, failed, inconclusive, or error if it could not run.
  results:
    description: With `check`, the directory that has the three files below, the merged patch and any logs.
  junit:
    description: With `check`, the JUnit file.
  report:
    description: With `check`, the HTML report.
  summary:
    description: With `check`, the Markdown file, which is also the job's summary.
runs:
  using: node24
  main: deploy/action/main.js
  post: deploy/action/post.js
