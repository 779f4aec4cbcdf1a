import fcntl
import os
import resource
import socket

import pytest

from argosy._base.descriptors import wait_readable

FIRST_NUMBER_THAT_SELECT_REJECTS = 1024


def test_only_the_readable_files_are_returned_as_they_were_given():
    left, right = socket.socketpair()
    with left, right:
        assert wait_readable(left, right.fileno(), timeout_s=0) == []
        left.send(b"x")
        assert wait_readable(left, right) == [right]
        assert wait_readable(left.fileno(), right.fileno()) == [right.fileno()]


def test_a_closed_pipe_is_readable():
    reader, writer = os.pipe()
    os.close(writer)
    with open(reader, "rb") as file:
        assert wait_readable(file) == [file]


def test_a_deadline_that_has_passed_does_not_wait_forever():
    assert wait_readable(timeout_s=-1) == []


def test_a_descriptor_above_1023_can_be_awaited():
    if resource.getrlimit(resource.RLIMIT_NOFILE)[0] <= FIRST_NUMBER_THAT_SELECT_REJECTS:
        pytest.skip("this process cannot have such a descriptor")
    left, right = socket.socketpair()
    with left, right, open(fcntl.fcntl(right, fcntl.F_DUPFD, FIRST_NUMBER_THAT_SELECT_REJECTS), "rb") as high:
        left.send(b"x")
        assert wait_readable(high) == [high]
