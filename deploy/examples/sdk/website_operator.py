"""An operator: every Website has a Deployment that serves its text, and tells how many of its pods are ready."""

import os

from argosy import Column, CustomResource, JsonObject, Model, Operator, Reconciler, meta

IMAGE = os.environ.get("WEBSITE_IMAGE", "busybox:1.35")
SERVE = 'echo "$TEXT" > index.html && exec httpd -f -p 8080'
COLUMNS = [Column("Text", ".spec.text"), Column("Ready", ".status.ready")]


class WebsiteSpec(Model):
    text: str
    replicas: int = 1


class WebsiteStatus(Model):
    ready: int = 0


class Website(
    CustomResource, group="example.com", version="v1", owns_crd=True, short_names=["site"], columns=COLUMNS
):
    spec: WebsiteSpec
    status: WebsiteStatus = WebsiteStatus()


class Websites(Reconciler[Website]):
    resource = Website
    owns = ("deployments",)

    async def reconcile(self, site: Website) -> None:
        current = await self.apply(site, deployment(site))
        site.status.ready = meta.status(current).get("readyReplicas", 0)


def deployment(site: Website) -> JsonObject:
    labels, text = {"website": site.name}, {"name": "TEXT", "value": site.spec.text}
    server = {"name": "web", "image": IMAGE, "command": ["sh", "-c", SERVE], "env": [text]}
    containers = [{**server, "readinessProbe": {"tcpSocket": {"port": 8080}, "periodSeconds": 1}}]
    pod = {"metadata": {"labels": labels}, "spec": {"terminationGracePeriodSeconds": 0, "containers": containers}}
    spec = {"replicas": site.spec.replicas, "selector": {"matchLabels": labels}, "template": pod}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": site.name}, "spec": spec}


operator = Operator("website-operator", [Websites])

if __name__ == "__main__":
    operator.main()
