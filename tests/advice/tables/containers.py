"""Scenarios in which a real container does not start, crashes or fails a probe."""

from functools import partial

from tests.advice import scenario
from tests.advice.scenario import (
    IMAGE,
    build,
    deployment,
    in_spec,
    in_template,
    job,
    pod,
    service,
    template,
    workload,
)
from tests.advice.tables.networking import BACKEND, ingress
from tests.e2e.python_pod import python_mounts

Scenario = partial(scenario.Scenario, needs_containers=True)
WEB = "deployment/web"
SLEEP = "command: [sleep, '86400']"
SERVER = "httpd -f -p 8080 -h /etc"
SETTINGS = build("v1", "ConfigMap", "settings", data={"run.sh": "#!/bin/sh\nexec sleep 86400\n"})
VOLUME = "volumes: [{name: settings, configMap: {name: settings}}]"
KEY = "env: [{name: PASSWORD, valueFrom: {secretKeyRef: {name: login, key: password}}}]"
READY_IF_UP = "readinessProbe: {exec: {command: [ls, /tmp/up]}, periodSeconds: 2}"
USE_30_MB = "dd if=/dev/zero of=/dev/null bs=30M count=1 && touch /tmp/up && sleep 86400"
PROXY = f"name: proxy, image: '{IMAGE}', {SLEEP}"
WRONG_TAG = "image: 'busybox:1.53', imagePullPolicy: Never"
BIND_READER = "kubectl create rolebinding reader --role=reader --serviceaccount={}:default"
IMAGE_RULE = "image.explain_image_error"
BODY_SIZE = "nginx.ingress.kubernetes.io/proxy-body-size"
# The name is absolute, so that no lookup leaves the cluster.
CALL_PEER = "wget -qO- web.$(cat /var/run/secrets/kubernetes.io/serviceaccount/namespace).svc.cluster.local./passwd"
LIST_PODS = """
import http.client, os, pathlib, ssl, sys, time
os.chdir("/var/run/secrets/kubernetes.io/serviceaccount")
namespace, token = (pathlib.Path(name).read_text() for name in ("namespace", "token"))
context = ssl.create_default_context(cafile="ca.crt")
api = http.client.HTTPSConnection(os.environ["KUBERNETES_SERVICE_HOST"], context=context)
api.request("GET", f"/api/v1/namespaces/{namespace}/pods", headers={"Authorization": f"Bearer {token}"})
if (response := api.getresponse()).status != 200:
    sys.exit(response.read().decode())
pathlib.Path("/tmp/up").touch()
time.sleep(86400)
"""


def run_python(program: str) -> dict:
    python, mounts, volumes = python_mounts()
    pods = template(container=READY_IF_UP)
    pods["spec"]["containers"][0] |= {"command": [python, "-c", program], "volumeMounts": mounts}
    pods["spec"]["volumes"] = volumes
    return workload("Deployment", pods=pods)


def use_legacy_token(operator: dict) -> list[dict]:
    """Give a workload a token that is bound to no pod, so that the API server cannot tell whom it refuses."""
    metadata = {"annotations": {"kubernetes.io/service-account.name": "default"}}
    spec = operator["spec"]["template"]["spec"]
    spec["volumes"].append({"name": "token", "secret": {"secretName": "token"}})
    mount = {"name": "token", "mountPath": "/var/run/secrets/kubernetes.io/serviceaccount"}
    spec["containers"][0]["volumeMounts"].append(mount)
    return [build("v1", "Secret", "token", type="kubernetes.io/service-account-token", metadata=metadata), operator]


GRANT_LIST_PODS = [
    "kubectl create role reader --verb=list --resource=pods",
    lambda stage: stage.run(BIND_READER.format(stage.namespace)),
]
SCENARIOS = [
    Scenario(
        "no-config-map", "references._no_object",
        [deployment(container="envFrom: [{configMapRef: {name: settings}}]")],
        WEB, "ConfigMap settings does not exist", "the pod then starts automatically",
    ),
    Scenario(
        "no-secret-key", "references._no_key",
        [build("v1", "Secret", "login", "stringData: {passwd: x}"), deployment(container=KEY)],
        WEB, "Secret login has no key password", "the pod then starts automatically",
    ),
    Scenario(
        "wrong-tag", IMAGE_RULE, [deployment(container=WRONG_TAG)], WEB,
        "needs the image busybox:1.53", "if you meant that one",
    ),
    Scenario(
        "invalid-image-name", IMAGE_RULE, [job(container="image: 'Busybox:1.35'")], "job/web",
        "invalid image name", "must be lower case", values={"IMAGE": IMAGE},
    ),
    Scenario(
        "no-program", "start_errors.explain_program container.explain_termination",
        [pod(container="command: [/bin/serve]")], "pod/web",
        "cannot be started", "fix its command", edit=in_spec(f"containers: [{{name: app, {SLEEP}}}]"),
    ),
    Scenario(
        "nul-in-variable", "start_errors.explain_start_error",
        [build("v1", "Secret", "login", "data: {password: YQBi}"), deployment(container=KEY)], WEB,
        "cannot be started", "remove the NUL byte",
        edit=in_template(container="env: [{name: PASSWORD, value: ab, valueFrom: null}]"),
    ),
    Scenario(
        "directory-over-file", "start_errors._explain_mount",
        [SETTINGS, deployment(VOLUME, "volumeMounts: [{name: settings, mountPath: /etc/passwd}]")], WEB,
        "cannot mount volume settings", "a file (by subPath) over a file",
        edit=in_template(container="volumeMounts: [{mountPath: /etc/passwd, subPath: run.sh}]"),
    ),
    Scenario(
        "unknown-sub-path", "start_errors.find_unknown_sub_paths container.find_unknown_sub_paths",
        [SETTINGS, deployment(VOLUME, "volumeMounts: [{name: settings, mountPath: /run.sh, subPath: run}]")], WEB,
        "gets an empty directory", "use one of the volume's files",
        edit=in_template(container="volumeMounts: [{mountPath: /run.sh, subPath: run.sh}]"),
    ),
    Scenario(
        "root-is-forbidden", "pod._diagnose_container", [deployment("securityContext: {runAsNonRoot: true}")], WEB,
        "cannot be started", "fix the error above", edit=in_template("securityContext: {runAsUser: 1000}"),
    ),
    Scenario(
        "no-host-path", "pod._set_up_finding",
        [
            deployment("volumes: [{name: d, hostPath: {path: /nowhere, type: Directory}}]",
                "volumeMounts: [{name: d, mountPath: /d}]"),
        ],
        WEB, "a volume cannot be mounted", "compare the error with its spec",
        then=[scenario.patch(WEB, "spec: {template: {spec: {volumes: [{name: d, hostPath: {path: /tmp}}]}}}")],
    ),
    Scenario(
        "crash-with-log", "container.explain_termination", [deployment(script=': "${MODE?}"; sleep 86400')], WEB,
        "crashes with exit code 2", "under a tracer", then=[f"kubectl set env {WEB} MODE=a"],
    ),
    Scenario(
        "out-of-memory", "container.explain_out_of_memory",
        [deployment("", f"resources: {{limits: {{memory: 24Mi}}}}, {READY_IF_UP}", USE_30_MB)],
        WEB, "more memory than its limit", "raise the memory limit",
    ),
    Scenario(
        "readiness-probe-fails", "container.explain_probe container.explain_not_ready",
        [deployment(container="readinessProbe: {httpGet: {port: 8080, path: /up}, periodSeconds: 2}", script=SERVER)],
        WEB, "its readiness probe fails", "or its readinessProbe",
        edit=in_template(container="readinessProbe: {httpGet: {path: /passwd}}"),
    ),
    Scenario(
        "liveness-probe-cannot-run", "container.find_hidden_problems",
        [deployment(container="livenessProbe: {exec: {command: [/bin/check]}, periodSeconds: 2}")], WEB,
        "liveness probe that cannot run", "fix its livenessProbe",
        edit=in_template(container="livenessProbe: {exec: {command: ['true']}}"),
    ),
    Scenario(
        "post-start-hook-fails", "container._explain_kill",
        [deployment(container="lifecycle: {postStart: {exec: {command: ['false']}}}")], WEB,
        "its postStart hook failed", "fix its postStart hook",
        edit=in_template(container="lifecycle: {postStart: {exec: {command: ['true']}}}"),
    ),
    Scenario(
        "lingering-sidecar", "pod._find_lingering_sidecars",
        [job(spec=f"containers: [{{name: app, image: '{IMAGE}', command: ['true']}}, {{{PROXY}}}]")],
        "job/web", "container proxy is still running", "move it to initContainers",
        edit=in_template(
            "containers: [{name: proxy, $patch: delete}], "
            f"initContainers: [{{{PROXY}, restartPolicy: Always}}]"
        ),
    ),
    Scenario(
        "stateful-set-wrong-tag", IMAGE_RULE,
        [workload("StatefulSet", pods=template(container=WRONG_TAG))],
        "statefulset/web", "needs the image busybox:1.53", "then delete pod/web-0",
    ),
    Scenario(
        "init-container-wrong-tag", IMAGE_RULE,
        [deployment(f"initContainers: [{{name: init, {WRONG_TAG}, command: ['true']}}]")],
        WEB, "init container init needs the image", "if you meant that one",
    ),
    Scenario(
        "init-container-out-of-memory", "container.explain_out_of_memory",
        [
            deployment(
                f"initContainers: [{{name: init, image: '{IMAGE}', resources: {{limits: {{memory: 24Mi}}}}, "
                "command: [dd, if=/dev/zero, of=/dev/null, bs=30M, count=1]}]"
            )
        ],
        WEB, "more memory than its limit of 24Mi", "raise the memory limit",
    ),
    Scenario(
        "no-secret-for-volume", "references._no_object",
        [
            deployment("volumes: [{name: keys, secret: {secretName: keys}}]",
                "volumeMounts: [{name: keys, mountPath: /keys}]"),
        ],
        WEB, "Secret keys does not exist", "the pod then starts automatically",
    ),
    Scenario(
        "exits-at-once", "container.explain_termination", [deployment(script="echo done")], WEB,
        "exits with code 0", "give it a long-running command", edit=in_template(container=SLEEP),
    ),
    Scenario(
        "liveness-probe-fails", "container.explain_probe",
        [deployment(container="livenessProbe: {exec: {command: ['false']}, periodSeconds: 1}")], WEB,
        "because its liveness probe fails", "under a tracer",
        then=[deployment(container="livenessProbe: {exec: {command: ['true']}}")],
    ),
    Scenario(
        "misspelled-ingress-class", "ingress._no_address_finding",
        [*BACKEND, ingress("ingressClassName: ngnix")], "ingress/web",
        "IngressClass ngnix does not exist", "use an existing IngressClass",
    ),
    Scenario(
        "rejected-ingress", "ingress._rejections",
        [*BACKEND, ingress(), f"kubectl annotate ingress/web {BODY_SIZE}=large"], "ingress/web",
        "rejects part of its configuration", "fix the errors above",
        edit={"metadata": {"annotations": {BODY_SIZE: "8m"}}},
    ),
    Scenario(
        "forbidden-request", "rbac.explain_lack permissions.find_cause", [run_python(LIST_PODS)], WEB,
        "may not list pods", "create a RoleBinding", then=GRANT_LIST_PODS,
    ),
    Scenario(
        "forbidden-legacy-token", "suspects.find_logged_refusal", use_legacy_token(run_python(LIST_PODS)), WEB,
        "may not list pods", "create a RoleBinding", then=GRANT_LIST_PODS,
    ),
    Scenario(
        "no-load-balancer", "service._no_address",
        [
            deployment(), f"kubectl rollout status {WEB} --timeout=90s",
            service("type: LoadBalancer, loadBalancerClass: example.test/a"),
        ],
        "service/web", "no load balancer has assigned", "reach it with port forwarding",
        then=[scenario.report("service/web", "loadBalancer: {ingress: [{hostname: web.example.test}]}")],
    ),
    Scenario(
        "pod-level-memory-limit", "container.explain_out_of_memory",
        [deployment("resources: {limits: {memory: 24Mi}}", READY_IF_UP, USE_30_MB)], WEB,
        "its pod or its node ran out of memory", "raise its pod's memory limit of 24Mi",
        edit=in_template("resources: {limits: {memory: 64Mi}}"),
    ),
    Scenario(
        "args-without-entrypoint", "start_errors.explain_program",
        [deployment(container="command: null, args: ['86400']")], WEB, "cannot be started", "set command too",
        edit=in_template(container="command: [sleep]"),
    ),
]  # fmt: skip
