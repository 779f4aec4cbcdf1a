# Mistakes in the number of pods, their places, and the way in which they are replaced.
one-replica:
  about: The server has one pod.
  finds: [one-replica]
  workload: {spec: {replicas: 1}}
  apps:
    go: {only: [pod-kill:front]}
    chat: {only: [pod-kill]}
keda-keeps-replicas:
  about: The Deployment leaves its replicas to KEDA, and a Kafka topic has replicas that are no pods.
  finds: []
  only: [pod-kill:front]
  workload: {spec: {replicas: null}}
  values:
    objects:
      scaler: |
        apiVersion: keda.sh/v1alpha1
        kind: ScaledObject
        metadata: {name: front}
        spec:
          scaleTargetRef: {name: front}
          minReplicaCount: 2
          triggers: [{type: aws-sqs-queue, metadata: {queueURL: orders, awsRegion: eu-west-1}}]
      topic: |
        {apiVersion: kafka.strimzi.io/v1, kind: KafkaTopic, metadata: {name: orders}, spec: {replicas: 3}}
  apps: {go: {}}
recreate:
  about: The rollout stops all pods first.
  finds: [recreate-strategy]
  only: [rollout:front]
  workload: {spec: {strategy: {type: Recreate, rollingUpdate: null}}}
  apps: {go: {}}
all-may-be-unavailable:
  about: maxUnavailable allows the rollout to stop the only pod first.
  finds: [max-unavailable]
  workload: {spec: {replicas: 1, strategy: {rollingUpdate: {maxUnavailable: 1}}}}
  apps:
    go:
      only: [rollout:front]
      container: {command: [sh, -c, sleep 7; exec shop front]}
deployment-is-a-hook:
  about: The Deployment is a Helm hook, so each upgrade deletes it and creates it again.
  finds: [workload-is-hook]
  only: [upgrade]
  workload: {annotations: {helm.sh/hook: "pre-install,pre-upgrade"}}
  container: {readinessProbe: {initialDelaySeconds: 7, periodSeconds: 1}}
  apps: {go: {}}
replicas-on-one-node:
  about: A pod affinity keeps all replicas on one node.
  finds: [replicas-in-one-place]
  only: [node-loss]
  workload:
    isSpread: false
    pod:
      affinity:
        podAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: web}}}
  apps: {php: {}}
drain-evicts-all:
  about: The replicas share a node, and no PodDisruptionBudget keeps one of them.
  finds: [all-pods-evicted]
  only: [drain]
  workload:
    isSpread: false
    pdb: null
    pod:
      affinity:
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - {weight: 100, preference: {matchFields: [{key: metadata.name, operator: In, values: [node-2]}]}}
        podAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: web}}}
  container: {readinessProbe: {initialDelaySeconds: 7, periodSeconds: 1}}
  apps: {php: {}}
pdb-allows-nothing:
  about: The PodDisruptionBudget requires all replicas.
  finds: [pdb-blocks-drain]
  only: [drain]
  options: [--recovery-timeout=10s, --timeout=5s]
  workload: {pdb: {maxUnavailable: null, minAvailable: 2}, pod: {terminationGracePeriodSeconds: 8}}
  apps: {php: {}}
two-pdbs:
  about: Two PodDisruptionBudgets select the same pods.
  finds: [overlapping-pdbs]
  only: [drain]
  options: [--recovery-timeout=10s, --timeout=5s]
  workload: {pod: {terminationGracePeriodSeconds: 8}}
  values:
    objects:
      pdb: |
        apiVersion: policy/v1
        kind: PodDisruptionBudget
        metadata: {name: all}
        spec: {maxUnavailable: 1, selector: {matchLabels: {app: web}}}
  apps: {php: {}}
one-pod-on-every-node:
  about: A required anti-affinity leaves no node for a further pod.
  options: [--recovery-timeout=10s, --timeout=5s]
  workload: {spec: {replicas: 4}, pod: {terminationGracePeriodSeconds: 8}}
  container: {startupProbe: {failureThreshold: 10}}
  apps:
    go:
      finds: [no-room-to-surge]
      only: [rollout:front]
      values:
        workloads:
          prices: {pod: {terminationGracePeriodSeconds: 8}, containers: {prices: {startupProbe: {failureThreshold: 10}}}}
      workload:
        pod:
          affinity:
            podAntiAffinity:
              requiredDuringSchedulingIgnoredDuringExecution:
                - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: front}}}
    php:
      finds: [no-node-for-pod]
      only: [drain]
      workload:
        pod:
          affinity:
            podAntiAffinity:
              requiredDuringSchedulingIgnoredDuringExecution:
                - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: web}}}
bare-manifest:
  about: The server has no PodDisruptionBudget, spread or probes, and its manifest sets the replicas of an autoscaler.
  finds: [risk no-pdb, risk not-spread, risk no-readiness-probe, risk replicas-undo-autoscaling]
  workload: {pdb: null, isSpread: false}
  container: {startupProbe: null, readinessProbe: null}
  values:
    objects:
      autoscaler: |
        apiVersion: autoscaling/v2
        kind: HorizontalPodAutoscaler
        metadata: {name: server}
        spec:
          scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: {{ .Values.ingress.service }}}
          minReplicas: 2
          maxReplicas: 4
  apps:
    go: {only: [pod-kill:prices]}
    php: {only: [pod-kill]}
