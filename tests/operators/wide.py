"""A correct operator with 50 fields, for timing `argosy explore --quick`.

Ten fields reach its Deployment or Service, 36 its ConfigMap, and four have no effect.
"""

from argosy import CustomResource, Model, Operator, Reconciler

TEXT, NUMBER, SWITCH = {"type": "string"}, {"type": "integer", "minimum": 1}, {"type": "boolean"}
OPTIONS = {
    f"{name}{number}": (schema, value)
    for name, schema, value in (
        ("title", TEXT, "text"),
        ("limit", NUMBER, 2),
        ("feature", SWITCH, False),
        ("level", {"type": "string", "enum": ["low", "high"]}, "low"),
    )
    for number in range(10)
}
FIELDS = {
    "replicas": (NUMBER, 2),
    "image": (TEXT, "example.com/web:1"),
    "imagePullPolicy": ({"type": "string", "enum": ["IfNotPresent", "Always"]}, "IfNotPresent"),
    "port": (NUMBER, 8080),
    "servicePort": (NUMBER, 80),
    "history": (NUMBER, 3),
    "serviceLinks": (SWITCH, True),
    "stdin": (SWITCH, False),
    "tty": (SWITCH, False),
    "affinity": ({"type": "string", "enum": ["None", "ClientIP"]}, "None"),
    **OPTIONS,
}
SAMPLE = {name: value for name, (_, value) in FIELDS.items()}


class SiteStatus(Model):
    phase: str = ""


class Site(CustomResource, group="example.com", version="v1"):
    spec: dict
    status: SiteStatus = SiteStatus()


class Sites(Reconciler[Site]):
    resource = Site
    owns = ("configmaps", "deployments", "services")

    async def reconcile(self, site: Site) -> None:
        spec = SAMPLE | site.spec
        labels = {"app": site.name}
        container = {name: spec[name] for name in ("image", "imagePullPolicy", "stdin", "tty")}
        container |= {"name": "web", "ports": [{"name": "web", "containerPort": spec["port"]}]}
        pod = {"containers": [container], "enableServiceLinks": spec["serviceLinks"]}
        deployment = {
            "replicas": spec["replicas"],
            "revisionHistoryLimit": spec["history"],
            "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": pod},
        }
        ports = [{"port": spec["servicePort"], "targetPort": "web"}]
        service = {"selector": labels, "ports": ports, "sessionAffinity": spec["affinity"]}
        data = {name: str(spec[name]) for name in OPTIONS if not name.endswith("9")}
        for version, kind, fields in (
            ("v1", "ConfigMap", {"data": data}),
            ("apps/v1", "Deployment", {"spec": deployment}),
            ("v1", "Service", {"spec": service}),
        ):
            await self.apply(site, {"apiVersion": version, "kind": kind, "metadata": {"name": site.name}, **fields})
        site.status.phase = "Running"


def build_manifests() -> list[dict]:
    """Return the CRD and a sample that sets every field."""
    spec = {"type": "object", "properties": {name: schema for name, (schema, _) in FIELDS.items()}}
    status = {"type": "object", "properties": {"phase": TEXT}}
    schema = {"openAPIV3Schema": {"type": "object", "properties": {"spec": spec, "status": status}}}
    version = {"name": "v1", "served": True, "storage": True, "subresources": {"status": {}}, "schema": schema}
    names = {"kind": "Site", "plural": "sites"}
    crd = {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": "sites.example.com"},
        "spec": {"group": "example.com", "scope": "Namespaced", "names": names, "versions": [version]},
    }
    return [crd, {"apiVersion": "example.com/v1", "kind": "Site", "metadata": {"name": "web"}, "spec": SAMPLE}]


if __name__ == "__main__":
    Operator("site", [Sites]).main()
