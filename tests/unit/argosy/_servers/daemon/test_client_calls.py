"""Test that client request metrics use upstream's names."""

from argosy._servers.daemon.client_calls import RestClientMetrics
from argosy._wire.metrics.exposition import render_body


def test_host_label_cardinality_is_bounded():
    calls = RestClientMetrics()
    for number in range(120):
        calls.record_request("200", "GET", f"host-{number}", 0.01)
    calls.record_request("<error>", "POST", "host-0", None)
    lines = render_body(calls.metric_families()).decode().splitlines()
    assert 'rest_client_requests_total{code="200",method="GET",host="host-99"} 1' in lines
    assert 'rest_client_requests_total{code="200",method="GET",host="others"} 20' in lines
    assert 'rest_client_requests_total{code="<error>",method="POST",host="host-0"} 1' in lines
    assert 'rest_client_request_duration_seconds_bucket{verb="GET",host="host-0",le="0.025"} 1' in lines
    assert not [line for line in lines if 'duration_seconds_count{verb="POST"' in line]
