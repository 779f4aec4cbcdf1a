# A GitLab CI/CD component: a job that extends `.argosy` has a cluster, and one that extends `.argosy-check` runs
# `argosy check`. `.argosy-judge` gives one verdict for its shards. docs/guides/testing/ci.md shows how they are used.
spec:
  inputs:
    as:
      description: The name of the hidden job to extend; another for each further cluster.
      default: .argosy
      regex: ^\.[\w.-]+$
    repository:
      description: The address of Argosy's git repository. Empty for an image that has Argosy installed.
      default: ""
    version:
      description: A tag, branch or commit of it. Empty is its default branch.
      default: ""
    image:
      description: The job's image, of Debian or Ubuntu, with Python 3.14.
      default: python:3.14-slim-trixie
    config:
      description: A file in kind's format or in Argosy's. Empty is one node, as kind makes it.
      default: ""
    cluster_name:
      description: The cluster's name.
      default: argosy
    skip_unsupported:
      description: Leave out what the file asks for and Argosy lacks; the log names it.
      type: boolean
      default: false
    check_file:
      description: The file with the options of the check.
      default: argosy-check.yaml
    helm_url:
      description: The archive of Helm that the check installs if the image has none. Its checksum is at URL.sha256sum.
      default: https://get.helm.sh/helm-v4.2.0-linux-ARCH.tar.gz
---
"$[[ inputs.as ]]":
  image: $[[ inputs.image ]]
  # Inputs are variables, so that no shell reads them as text.
  variables:
    ARGOSY_REPOSITORY: "$[[ inputs.repository ]]"
    ARGOSY_VERSION: "$[[ inputs.version ]]"
    ARGOSY_CONFIG: "$[[ inputs.config ]]"
    ARGOSY_CLUSTER: "$[[ inputs.cluster_name ]]"
    ARGOSY_SKIP: "skip=$[[ inputs.skip_unsupported ]]"
  before_script:
    - &install |
      if [ -n "$ARGOSY_REPOSITORY" ]; then
        apt-get update -qq || true  # Another package manager may hold the lock of the lists.
        apt-get -o DPkg::Lock::Timeout=600 install -qq --yes --no-install-recommends ca-certificates git
        python3.14 -m venv /opt/argosy
        /opt/argosy/bin/pip install --quiet "argosy[cluster] @ git+$ARGOSY_REPOSITORY${ARGOSY_VERSION:+@$ARGOSY_VERSION}"
        ln -sf /opt/argosy/bin/argosy /usr/local/bin/
        argosy setup --yes
      elif [ -n "$ARGOSY_VERSION" ] || ! command -v argosy >/dev/null; then
        echo "The input 'repository' is needed, to install Argosy from." >&2
        exit 1
      fi
    - &mount |
      mkdir -p /var/lib/argosy
      # Nodes cannot keep their files on the container's own overlay.
      if [ "$(stat -f -c %T /var/lib/argosy)" = overlayfs ]; then mount -t tmpfs tmpfs /var/lib/argosy; fi
    - |
      if argosy clusters -o name | grep -qxF -- "$ARGOSY_CLUSTER"; then
        echo "There is a cluster $ARGOSY_CLUSTER already, which this job would remove: give another cluster_name." >&2
        exit 1
      fi
      touch "${TMPDIR:-/tmp}/argosy-job-$CI_JOB_ID"
      # The Docker executor stops the container, and so the cluster, before after_script: export the logs before that.
      ARGOSY_LOGS="${CI_PROJECT_DIR:-$PWD}/argosy-logs"
      trap '[ $? = 0 ] || { argosy export logs "$ARGOSY_LOGS" && touch "${TMPDIR:-/tmp}/argosy-logs-$CI_JOB_ID"; } || true' EXIT
    - |
      if [ -n "$ARGOSY_CONFIG" ]; then set -- "--config=$ARGOSY_CONFIG"; else set -- --like-kind; fi
      if [ "$ARGOSY_SKIP" = skip=true ]; then set -- "$@" --skip-unsupported; fi
      argosy up "$@"
  after_script:
    - |
      if rm "${TMPDIR:-/tmp}/argosy-job-$CI_JOB_ID" 2>/dev/null; then
        # A job that was cancelled, or that set an EXIT trap of its own, has not exported its logs yet.
        if ! rm "${TMPDIR:-/tmp}/argosy-logs-$CI_JOB_ID" 2>/dev/null && [ "$CI_JOB_STATUS" != success ]; then
          argosy export logs argosy-logs || true
        fi
        argosy down
      fi
  artifacts:
    when: on_failure
    paths: [argosy-logs]

"$[[ inputs.as ]]-check":
  image: $[[ inputs.image ]]
  variables:
    ARGOSY_REPOSITORY: "$[[ inputs.repository ]]"
    ARGOSY_VERSION: "$[[ inputs.version ]]"
    ARGOSY_CHECK_FILE: "$[[ inputs.check_file ]]"
    ARGOSY_HELM_URL: "$[[ inputs.helm_url ]]"
  before_script:
    - *install
    - *mount
    - |
      # `from: pull-request` reads the merge request's base with git.
      if grep -qE '^(from|extends):' "$ARGOSY_CHECK_FILE" 2>/dev/null && ! command -v git >/dev/null; then
        apt-get update -qq || true
        apt-get -o DPkg::Lock::Timeout=600 install -qq --yes --no-install-recommends ca-certificates git
      fi
    - |
      if [ -n "$ARGOSY_HELM_URL" ] && ! command -v helm >/dev/null; then
        helm_dir=$(mktemp -d) helm_arch=$(dpkg --print-architecture)
        helm_url=$(printf %s "$ARGOSY_HELM_URL" | sed "s/-ARCH\./-$helm_arch./")
        download() { python3.14 -c 'import sys, urllib.request as r; r.urlretrieve(*sys.argv[1:])' "$@"; }
        download "$helm_url" "$helm_dir/archive"
        download "$helm_url.sha256sum" "$helm_dir/sum"
        echo "$(cut -c1-64 "$helm_dir/sum")  $helm_dir/archive" | sha256sum --check --quiet
        tar -xzf "$helm_dir/archive" -C "$helm_dir"
        export PATH="$helm_dir/linux-$helm_arch:$PATH"
      fi
  script:
    - |
      # A later job gets the artifacts of all shards in one directory, so each needs a name of its own.
      report=report${ARGOSY_SHARD:+-${ARGOSY_SHARD%%/*}}
      argosy check --config="$ARGOSY_CHECK_FILE" ${ARGOSY_SHARD:+"--shard=$ARGOSY_SHARD"} \
        --report="argosy-results/$report.html" \
        --junit=argosy-results/junit.xml --summary=argosy-results/summary.md
  artifacts: &results
    when: always
    expose_as: Argosy check
    paths: [argosy-results/]
    reports:
      junit: argosy-results/junit.xml

"$[[ inputs.as ]]-judge":
  image: $[[ inputs.image ]]
  when: always  # A shard that has failed must not leave the whole without a verdict.
  variables:
    ARGOSY_REPOSITORY: "$[[ inputs.repository ]]"
    ARGOSY_VERSION: "$[[ inputs.version ]]"
  before_script:
    - *install
  script:
    - |
      argosy judge argosy-results --report=argosy-results/report.html \
        --junit=argosy-results/junit.xml --summary=argosy-results/summary.md
  artifacts: *results
