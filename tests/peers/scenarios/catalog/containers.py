"""What a container sees, and specs with which it cannot start. Argosy runs each with runc and with crun."""

from tests.peers.scenarios.objects import config_map, mounting, pod, secret, service, serving
from tests.peers.scenarios.session import Session, correct, mistake

FILES = "find /mnt -mindepth 1 | sort | xargs stat -c '%n %F %a %u:%g'"
MOUNTS = """awk '{split($4, flags, ","); print $2, ($3 == "tmpfs" ? $3 : "-"), flags[1]}' /proc/mounts | sort"""
VARIABLES = "env | sed 's/=/ /' | sort"


def _every_source() -> list[tuple[str, dict]]:
    labels = {"items": [{"path": "labels", "fieldRef": {"fieldPath": "metadata.labels"}}]}
    nested = {"name": "settings", "items": [{"key": "key", "path": "sub/key", "mode": 0o400}]}
    return [
        ("/mnt/config", {"configMap": {"name": "settings"}}),
        ("/mnt/secret", {"secret": {"secretName": "login", "defaultMode": 0o440}}),
        ("/mnt/optional", {"configMap": {"name": "absent", "optional": True}}),
        ("/mnt/downward", {"downwardAPI": labels}),
        (
            "/mnt/projected",
            {"projected": {"sources": [{"configMap": nested}, {"serviceAccountToken": {"path": "t"}}]}},
        ),
        ("/mnt/disk", {"emptyDir": {}}),
        ("/mnt/memory", {"emptyDir": {"medium": "Memory", "sizeLimit": "8Mi"}}),
    ]


async def _create_sources(s: Session) -> None:
    await s.create(config_map("settings", key="value"))
    await s.create(secret("login", password="x"))


@correct(compares_runtimes=True)
async def default_container(s: Session) -> None:
    web = await s.create(pod("web"))
    await s.look(web, "mounts", MOUNTS)
    await s.look(web, "variables", VARIABLES)
    await s.look(web, "process", "grep -E '^(Cap|Uid|Gid|Groups|NoNewPrivs|Seccomp:|Umask)' /proc/1/status")
    await s.look(web, "network", "hostname; cat /etc/hosts /etc/resolv.conf")
    paths = "/etc/hosts /etc/hostname /etc/resolv.conf /dev/termination-log /dev/shm /var/run/secrets/*/*/*"
    await s.look(web, "files", f"stat -L -c '%n %F %a %u:%g' {paths}")
    await s.step("started")


@correct(compares_runtimes=True)
async def volume_modes(s: Session) -> None:
    await _create_sources(s)
    web = await s.create(pod("web", **mounting(*_every_source())))
    await s.look(web, "files", FILES)
    await s.look(web, "mounts", f"{MOUNTS} | grep ^/mnt")
    await s.look(web, "size", "df -k /mnt/memory | awk 'NR > 1 {print $2}'")
    await s.step("started")


@correct(compares_runtimes=True)
async def volume_modes_with_fs_group(s: Session) -> None:
    await _create_sources(s)
    identity = {"runAsUser": 1000, "runAsGroup": 3000, "fsGroup": 2000, "supplementalGroups": [4000]}
    web = await s.create(pod("web", **mounting(*_every_source()), securityContext=identity))
    await s.look(web, "files", FILES)
    await s.look(web, "process", "grep -E '^(Cap|Uid|Gid|Groups)' /proc/1/status; echo HOME $HOME")
    await s.step("started")


@correct(compares_runtimes=True)
async def nested_mounts_and_sub_paths(s: Session) -> None:
    await _create_sources(s)
    config, login = {"configMap": {"name": "settings"}}, {"secret": {"secretName": "login"}}
    fields = mounting(("/mnt/config", config), ("/mnt/config/login", login), ("/mnt/disk", {"emptyDir": {}}))
    fields["main"]["volumeMounts"] += [
        {"name": "v0", "mountPath": "/mnt/file", "subPath": "key"},
        {"name": "v2", "mountPath": "/mnt/part", "subPath": "a/b"},
    ]
    web = await s.create(pod("web", **fields))
    await s.look(web, "files", FILES)
    await s.look(web, "mounts", f"{MOUNTS} | grep ^/mnt")
    await s.step("started")


@correct(compares_runtimes=True)
async def variables_and_host_names(s: Session) -> None:
    await s.create(config_map("settings", **{"key": "value", "dotted.key": "1", "SHADOWED": "source"}))
    await s.create(pod("db", serving()))
    await s.step("deployed")
    await s.create(service("my-db", "db", ports=[{"name": "sql", "port": 5432, "targetPort": 8080}]))
    await s.step("configured")
    variables = [
        {"name": "SHADOWED", "value": "own"},
        {"name": "EXPANDED", "value": "$(key) $$(key) $(LATER) $(MY_DB_SERVICE_PORT)"},
        {"name": "LATER", "valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}},
        {"name": "MEMORY", "valueFrom": {"resourceFieldRef": {"resource": "limits.memory", "divisor": "1Mi"}}},
        {"name": "CPU", "valueFrom": {"resourceFieldRef": {"resource": "requests.cpu"}}},
        {"name": "OPTIONAL", "valueFrom": {"secretKeyRef": {"name": "absent", "key": "k", "optional": True}}},
    ]
    sources = [{"configMapRef": {"name": "settings"}}, {"configMapRef": {"name": "settings"}, "prefix": "P_"}]
    resources = {"requests": {"cpu": "5m"}, "limits": {"memory": "64Mi"}}
    names = {"hostname": "host", "subdomain": "peers", "hostAliases": [{"ip": "127.0.0.2", "hostnames": ["a", "b"]}]}
    main = {"env": variables, "envFrom": sources, "resources": resources, "workingDir": "/new"}
    web = await s.create(pod("web", main, dnsConfig={"options": [{"name": "ndots", "value": "2"}]}, **names))
    await s.look(web, "variables", VARIABLES)
    await s.look(web, "network", "hostname; cat /etc/hosts /etc/resolv.conf")
    await s.step("started")


@correct(compares_runtimes=True)
async def restricted_container(s: Session) -> None:
    security = {"readOnlyRootFilesystem": True, "allowPrivilegeEscalation": False, "runAsUser": 65534}
    security |= {"capabilities": {"drop": ["ALL"]}, "seccompProfile": {"type": "RuntimeDefault"}}
    web = await s.create(pod("web", {"securityContext": security}, automountServiceAccountToken=False))
    await s.look(web, "mounts", MOUNTS)
    await s.look(web, "process", "grep -E '^(Cap|Uid|Gid|Groups|NoNewPrivs|Seccomp:)' /proc/1/status")
    await s.step("started")


@mistake(compares_runtimes=True)
async def wrong_command(s: Session) -> None:
    await s.create(pod("web", {"command": ["/bin/bash"]}, restartPolicy="Never"))
    await s.step("failed", cause="/bin/bash")


@mistake(compares_runtimes=True)
async def root_image_must_not_run_as_root(s: Session) -> None:
    await s.create(pod("web", securityContext={"runAsNonRoot": True}))
    await s.step("waiting", cause="runAsNonRoot")


@mistake(compares_runtimes=True)
async def file_mounted_over_a_key(s: Session) -> None:
    await _create_sources(s)
    fields = mounting(
        ("/mnt", {"configMap": {"name": "settings"}}), ("/mnt/key", {"secret": {"secretName": "login"}})
    )
    fields["main"]["volumeMounts"][1]["subPath"] = "password"
    await s.create(pod("web", **fields, restartPolicy="Never"))
    await s.step("failed", cause="mount.*/mnt/key")


@mistake(compares_runtimes=True)
async def nul_byte_in_variable(s: Session) -> None:
    await s.create(secret("login", KEY="a\0b"))
    await s.create(pod("web", {"envFrom": [{"secretRef": {"name": "login"}}]}, restartPolicy="Never"))
    await s.step("failed", cause="KEY.*nul byte")
