"""Scenarios in which only a running program meets the mistake, and its kubelet observes that."""

from tests.advice.scenario import Scenario, build, deployment, in_spec, in_template, service, template, workload

WEB = "deployment/web"
SERVE = "echo ok > /tmp/index.html; exec httpd -f -h /tmp -p "
DB = workload("Deployment", pods=template(script=f"{SERVE}8080", app="db"), name="db")
DB_SERVICE = service("selector: {app: db}, ports: [{port: 8000, targetPort: 8080}]", "shop-db")
BACKEND = [DB, DB_SERVICE, "kubectl rollout status deployment/db"]
HEADLESS = service("clusterIP: None", "peers")
CLIENT_PORT = "readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}"
AWAIT_PEER = f"httpd -p 2380; until nc web-1.peers 2380 </dev/null; do sleep 1; done; {SERVE}8080"
FAIL = "argosy chaos pod fail app=web -n $(kubectl config view --minify -o jsonpath={..namespace})"


def fetch(address: str) -> str:
    return (
        f"until timeout 4 wget -qO- http://{address}/; do echo no response from {address}; exit 1; done; sleep 86400"
    )


def policy(spec: str) -> dict:
    return build("networking.k8s.io/v1", "NetworkPolicy", "only", f"spec: {{{spec}}}")


def row(name: str, rules: str, address: str, cause: str, advice: str, *others: dict, **fix) -> Scenario:
    """Return a scenario whose client connects to `address`. Unless `fix` says otherwise, that is the mistake."""
    fix = fix or {"edit": in_template(container=f"command: [sh, -c, '{fetch('shop-db:8000')}']")}
    mistake = [*BACKEND, *others, deployment(script=fetch(address))]
    return Scenario(name, rules, mistake, WEB, cause, advice, needs_containers=True, **fix)


SCENARIOS = [
    row(
        "name-lacks-release", "failures.find_cause lookups.explain_lookup lookups._explain_unknown_name", "db:8000",
        "but there is shop-db", "connect to shop-db",
    ),
    row(
        "name-lacks-namespace", "lookups._explain_service_name", "shop-db.svc.cluster.local:8000",
        "the full name is shop-db.advice", "use that name",
    ),
    row(
        "connection-to-localhost", "connections.explain_connection connections._explain_loopback", "127.0.0.1:8000",
        "Service shop-db has that port", "instead of localhost",
    ),
    row(
        "connection-to-target-port", "connections._explain_service", "shop-db:8080", "has no TCP port 8080",
        "a port of that Service",
    ),
    row(
        "policy-drops-connection", "connections._explain_pod policies.explain_drop", "shop-db:8000",
        "NetworkPolicy only drops it", "add an ingress rule", policy("podSelector: {matchLabels: {app: db}}"),
        edit=in_spec("ingress: [{ports: [{port: 8080}]}]"),
    ),
    row(
        "policy-drops-lookup", "policies.explain_blocked_dns", "shop-db:8000", "blocks its DNS lookups",
        "an egress rule for DNS", policy("podSelector: {}, policyTypes: [Egress], egress: [{ports: [{port: 8080}]}]"),
        edit=in_spec("egress: [{ports: [{port: 8080}, {port: 53, protocol: UDP}]}]"),
    ),
    Scenario(
        "dns-policy-default", "names.explain_dns_policy",
        [*BACKEND, deployment("dnsPolicy: Default", script=fetch("shop-db:8000"))], WEB, "means the node's DNS",
        "set dnsPolicy", edit=in_template("dnsPolicy: ClusterFirst"), needs_containers=True,
    ),
    Scenario(
        "unpublished-peers", "lookups._explain_service_name",
        [HEADLESS, deployment(script="wget -q http://peers/ 2>&1 | grep 'bad address' && exit 1; sleep 86400",
                              container="readinessProbe: {exec: {command: ['true']}, initialDelaySeconds: 5}")],
        WEB, "publishes no DNS names", "set publishNotReadyAddresses", needs_containers=True,
    ),
    Scenario(
        "ordered-peers", "peers.explain_absent_peer",
        [
            service("clusterIP: None, publishNotReadyAddresses: true", "peers"),
            workload("StatefulSet", "replicas: 2, serviceName: peers", template("", CLIENT_PORT, AWAIT_PEER)),
        ],
        "statefulset/web", "pod/web-1 is never created", "podManagementPolicy: Parallel",
        edit=in_spec("podManagementPolicy: Parallel"), needs_containers=True,
    ),
    Scenario(
        "wrong-target-port", "service._find_closed_ports", [deployment(script=f"{SERVE}8080"), service()],
        "service/web", "and not on port 80", "if 8080 is the right port", needs_containers=True,
    ),
    Scenario(
        "service-of-loopback-listener", "listeners.explain_closed_port",
        [deployment(script=f"{SERVE}127.0.0.1:80"), service()], "service/web", "listens only on 127.0.0.1:80",
        "all addresses", edit=in_template(container=f"command: [sh, -c, '{SERVE}80']"), needs_containers=True,
    ),
    Scenario(
        "pod-is-held-by-fault", "faults._suspect faults.attribute_to_pod_faults",
        [deployment(), f"kubectl rollout status {WEB}", FAIL], WEB, "the injected fault", "heal the fault",
        needs_containers=True,
    ),
]  # fmt: skip
