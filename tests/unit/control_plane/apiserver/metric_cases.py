"""A helper for reading the /metrics output of an API server under test."""

from prometheus_client.parser import text_string_to_metric_families


def metric_samples(api, name, *labels):
    """Return a metric's sample values, keyed by the values of `labels`, which must be unique per sample."""
    lines = [
        line for line in api.server.components.metrics.render().decode().splitlines() if line.startswith(name + "{")
    ]
    found = [sample for family in text_string_to_metric_families("\n".join(lines)) for sample in family.samples]
    values = {tuple(sample.labels[label] for label in labels): sample.value for sample in found}
    assert len(values) == len(found), lines
    return values
