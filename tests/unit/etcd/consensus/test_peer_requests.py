from types import SimpleNamespace

from argosy.etcd.consensus import messages
from argosy.etcd.consensus.peer_requests import PeerRequests
from tests.support.clock import ManualClock


def test_response_to_a_request_from_before_a_restart_is_ignored() -> None:
    clock, sent = ManualClock(), []

    def start_and_ask() -> PeerRequests:
        requests = PeerRequests(SimpleNamespace(leader="m1"), lambda _, data: sent.append(data) or True, clock)
        requests.request_nowait("read_index", 1)
        clock.time_s += 1.0
        return requests

    _, after = start_and_ask(), start_and_ask()
    old, new = (messages.PeerResponse(messages.decode(data).number, True, 7, "") for data in sent)
    assert not after.handle_response(old)
    assert after.handle_response(new)
