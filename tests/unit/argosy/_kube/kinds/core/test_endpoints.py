# ruff: noqa: E501  # tables of upstream messages, one to a line
"""Test the table columns of Endpoints."""

from tests.unit.argosy._kube.kinds.rules import create_errors, table_cells


def test_endpoints_columns() -> None:
    subset = {"addresses": [{"ip": f"10.0.0.{n}"} for n in range(1, 6)], "ports": [{"port": 80}]}
    assert (
        table_cells("Endpoints", {"subsets": [subset]})["Endpoints"]
        == "10.0.0.1:80,10.0.0.2:80,10.0.0.3:80 + 2 more..."
    )
    assert table_cells("Endpoints", {})["Endpoints"] == "<none>"
    sliced = {"ports": [{"port": 80}, {"name": "x"}], "endpoints": [{"addresses": ["a"]}, {"addresses": ["b"]}]}
    shown = table_cells("EndpointSlice", sliced)
    assert (shown["Ports"], shown["Endpoints"]) == ("80,x", "a,b")
    assert table_cells("EndpointSlice", {})["Ports"] == "<unset>"
    assert create_errors("Endpoints", {"subsets": [{"addresses": [{"ip": "127.0.0.1"}]}]}) == [
        'subsets[0].addresses[0].ip: Invalid value: "127.0.0.1": may not be in the loopback range (127.0.0.0/8, ::1/128)'
    ]
