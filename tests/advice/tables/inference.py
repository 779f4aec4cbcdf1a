"""Scenarios in which a container's command, probe or log points to a mistake in its pod's spec."""

from tests.advice.scenario import Scenario, build, deployment, in_template, service

WEB = "deployment/web"
LOG = "suspects.find_in_log"
PROGRAM = "start_errors.explain_program"
SETTINGS = build("v1", "ConfigMap", "settings", data={"run": "#!/bin/sh\nexec sleep 86400\n"})
VOLUME = "volumes: [{name: settings, configMap: {name: settings}}]"
MOVE = [{"op": "replace", "path": "/spec/template/spec/containers/0/volumeMounts/0/mountPath", "value": "/settings"}]
SERVE = "echo ok > /tmp/index.html; exec httpd -f -h /tmp -p 8080"
ENV = "/spec/template/spec/containers/0/env"
LEADER, GROUP = "{name: LEADER, value: $(GROUP)-0}", "{name: GROUP, value: ray}"
STAY = " && exec sleep 86400"
EMPTY_ETC = deployment(
    "volumes: [{name: new, emptyDir: {}}]", "volumeMounts: [{name: new, mountPath: /etc}]", f"cat /etc/passwd{STAY}"
)


def mounting(path: str, container: str = "", script: str = "") -> list:
    mount = f"volumeMounts: [{{name: settings, mountPath: {path}}}]"
    return [SETTINGS, deployment(VOLUME, ", ".join(filter(None, [mount, container])), script)]


def row(name: str, rules: str, mistake: list, cause: str, advice: str, edit: dict | list) -> Scenario:
    return Scenario(name, rules, mistake, WEB, cause, advice, edit=edit, needs_containers=True)


def probe_row(name: str, probe: str, cause: str, advice: str, fixed: str, script: str = SERVE) -> Scenario:
    """Return a scenario for a server whose readinessProbe has the fields in `probe`."""
    container = f"ports: [{{containerPort: 8080}}], readinessProbe: {{periodSeconds: 1, {probe}}}"
    mistake = [deployment(container=container, script=script)]
    return row(name, "container.explain_probe", mistake, cause, advice, in_template(container=fixed))


SCENARIOS = [
    row(
        "volume-hides-program", PROGRAM, mounting("/bin", "command: [/bin/sleep, '900']"),
        "cannot find /bin/sleep in volume settings", "mount the volume elsewhere", MOVE,
    ),
    row(
        "script-is-not-executable", PROGRAM, mounting("/app", "command: [/app/run]"), "may not execute",
        "defaultMode", in_template("volumes: [{name: settings, configMap: {defaultMode: 493}}]"),
    ),
    row(
        "command-line-in-one-item", PROGRAM, [deployment(container="command: [sleep 900]")],
        "a whole command line", "each word", in_template(container="command: [sleep, '900']"),
    ),
    row(
        "service-sets-port-variable", f"{LOG} suspects._find_service_links",
        [service(name="shop"), 3, deployment(script=f"printf %d ${{SHOP_PORT:-0}}{STAY}")],
        "Service shop sets that variable", "enableServiceLinks: false", in_template("enableServiceLinks: false"),
    ),
    row(
        "shell-script-in-several-items", LOG, [deployment(container="command: [sh, -c, sleep, '900']")],
        "only the first item after -c", "join them", in_template(container="command: [sh, -c, sleep 900]"),
    ),
    row(
        "variable-without-shell", LOG,
        [deployment(container="command: [sleep, $TIME], env: [{name: TIME, value: '900'}]")],
        "$TIME reaches the program unexpanded", "$(NAME)", in_template(container="command: [sleep, $(TIME)]"),
    ),
    row(
        "variable-defined-too-late", LOG,
        [deployment(container=f"env: [{LEADER}, {GROUP}]", script=f'[ "$LEADER" = ray-0 ]{STAY}')],
        "GROUP is defined only after it", "move GROUP before it",
        [{"op": "move", "from": f"{ENV}/1", "path": f"{ENV}/0"}],
    ),
    probe_row(
        "probe-lacks-program", "exec: {command: [curl, localhost]}", "curl", "an image that contains the command",
        "readinessProbe: {exec: {command: ['true']}}",
    ),
    probe_row(
        "probe-script-lacks-program", "exec: {command: [sh, -c, curl localhost]}", "exits with code 127",
        "only programs that the image has", "readinessProbe: {exec: {command: ['true']}}",
    ),
    probe_row(
        "probe-of-localhost", "httpGet: {host: localhost, port: 8080}", "its host localhost is the node",
        "remove host", "readinessProbe: {httpGet: {host: null}}",
    ),
    probe_row(
        "probe-of-unknown-port-name", "httpGet: {port: http}", "no port named http", "use the port's number",
        "readinessProbe: {httpGet: {port: 8080}}",
    ),
    probe_row(
        "probe-of-undeclared-port", "httpGet: {port: 80}", "and not on port 80", "probe port 8080",
        "readinessProbe: {httpGet: {port: 8080}}",
    ),
    probe_row(
        "probe-times-out", "exec: {command: [sleep, '2']}", "timeoutSeconds of 1", "raise timeoutSeconds",
        "readinessProbe: {timeoutSeconds: 30}",
    ),
    probe_row(
        "server-on-localhost", "tcpSocket: {port: 8080}", "listens only on 127.0.0.1:8080", "all addresses",
        f"command: [sh, -c, '{SERVE}']", "echo listening on 127.0.0.1; exec httpd -f -p 127.0.0.1:8080",
    ),
    row(
        "liveness-probe-kills-slow-start", "container.explain_probe",
        [deployment("", "livenessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}", f"sleep 9; {SERVE}")],
        "that the probe allows it to start", "startupProbe",
        in_template(container="startupProbe: {tcpSocket: {port: 8080}, periodSeconds: 1, failureThreshold: 99}"),
    ),
]  # fmt: skip
