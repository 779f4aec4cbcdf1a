"""The client's handle for CronJobs, which can start a run outside the schedule."""

from argosy._kube.objects import cron_jobs, generate
from argosy._kube.objects.types import JsonObject
from argosy._sdk.resource import Resource


class CronJobs(Resource):
    """The type of `client.cronjobs`: a `Resource` that can also run a CronJob now."""

    async def trigger(self, name: str, *, namespace: str = "", job_name: str = "") -> JsonObject:
        """Create a Job from a CronJob's template, as `kubectl create job --from` does, and return the Job.

        It runs even if the CronJob is suspended, and whatever its concurrency policy. Its name is generated unless
        you pass one. `Jobs.attach` follows it to its end.
        """
        from argosy._base.host import real_host

        cron_job = await self.get(name, namespace=namespace)
        job_name = job_name or generate.generate_name(f"{name}-", real_host().rng)
        job = cron_jobs.build_job(cron_job, job_name, {"cronjob.kubernetes.io/instantiate": "manual"})
        return await Resource(self.client, "batch", "v1", "jobs").create(job)
