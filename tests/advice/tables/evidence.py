"""Scenarios whose cause shows only in a program's file, a probe's response, a Secret's value or a Helm release."""

import base64
import gzip
import json

from tests.advice.scenario import Scenario, build, deployment, in_template

WEB = "deployment/web"
SCRIPTS = {"crlf": "#!/bin/sh\r\nexec sleep 86400\r\n", "lf": "#!/bin/sh\nexec sleep 86400\n"}
FILES = build("v1", "ConfigMap", "files", data=SCRIPTS)
VOLUME = "volumes: [{name: files, configMap: {name: files, defaultMode: 493}}]"
MOVE = [{"op": "replace", "path": "/spec/template/spec/containers/0/volumeMounts/0/mountPath", "value": "/files"}]
PASSWORD = "env: [{name: PW, valueFrom: {secretKeyRef: {name: auth, key: password}}}]"
LIST_REFUSAL = (
    "kubectl create configmap argosy-refused-connections -n kube-public && "
    "kubectl annotate configmap argosy-refused-connections -n kube-public "
    "argosy.dev/refused="
    "\"$(kubectl get nodes -o jsonpath='{range .items[*]}{.status.addresses[0].address}:9 {end}')\""
)
NODE_IP = "env: [{name: NODE, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}]"


def build_release(status: str, *hooks: dict, version: int = 1) -> dict:
    """Return the Secret in which Helm keeps a revision of the release `shop`."""
    compressed = gzip.compress(json.dumps({"name": "shop", "version": version, "hooks": hooks}).encode())
    metadata = {"labels": {"owner": "helm", "name": "shop", "status": status}}
    data = {"release": base64.b64encode(base64.b64encode(compressed)).decode()}
    name = f"sh.helm.release.v1.shop.v{version}"
    return build("v1", "Secret", name, type="helm.sh/release.v1", metadata=metadata, data=data)


def build_waiting_deployment() -> dict:
    waiting = deployment(
        "volumes: [{name: schema, configMap: {name: schema, optional: true}}]",
        "volumeMounts: [{name: schema, mountPath: /schema}]",
        "test -e /schema/done && exec sleep 86400; echo waiting for schema; exit 1",
    )
    waiting["metadata"]["annotations"] = {"meta.helm.sh/release-name": "shop"}
    return waiting


SCENARIOS = [
    Scenario(
        "script-has-crlf", "container._explain_exec_problem",
        [FILES, deployment(VOLUME, "command: [/app/crlf], volumeMounts: [{name: files, mountPath: /app}]")], WEB,
        "CRLF line ends", "to LF line ends", edit=in_template(container="command: [/app/lf]"), needs_containers=True,
    ),
    Scenario(
        "volume-hides-probed-file", "container.explain_probe",
        [deployment("volumes: [{name: files, emptyDir: {}}]", "volumeMounts: [{name: files, mountPath: /etc}], "
                    "readinessProbe: {httpGet: {path: /passwd, port: 80}, periodSeconds: 1}",
                    "exec httpd -f -h /etc")],
        WEB, "volume files hides the image's", "mount the volume elsewhere", edit=MOVE, needs_containers=True,
    ),
    Scenario(
        "password-ends-in-line-break", "secret_values.suspect_variables",
        [build("v1", "Secret", "auth", stringData={"password": "tulip-Garden7\n"}),
         deployment(container=PASSWORD, script='test "${#PW}" = 13 && exec sleep 86400')],
        WEB, "ends in white space (a line break)", "store the value without it", values={"VALUE": "tulip-Garden7"},
        then=["kubectl rollout restart deployment/web"], needs_containers=True,
    ),
    Scenario(
        "pod-waits-for-hook", "helm_hooks.find_deadlock",
        [build_release("pending-install", {"kind": "ConfigMap", "name": "schema", "events": ["post-install"]}),
         build_waiting_deployment()],
        WEB, "it waits for ConfigMap schema, a post-install hook", "an ordinary object",
        then=[build("v1", "ConfigMap", "schema", data={"done": ""})], needs_containers=True,
    ),
    Scenario(
        "check-refuses-connection", "connections._explain_outbound_refusal",
        [LIST_REFUSAL, deployment(container=NODE_IP, script="wget http://$NODE:9/")], WEB,
        "`argosy check` has refused that", "--allow-host",
        then=[deployment(), "kubectl delete configmap argosy-refused-connections -n kube-public"], runs_alone=True,
    ),
    Scenario(
        "another-name-for-the-host", "lookups.explain_lookup",
        [deployment(script="wget http://host.k3d.internal/")], WEB, "another tool's name for the host",
        "host.argosy.internal", edit=in_template(container="command: [sleep, '86400']"), needs_containers=True,
    ),
]  # fmt: skip
