"""A process that delays one LAN member's link on kernels without netem.

It runs in the LAN's namespace, detaches the member's veth (its "cable") from the bridge and attaches a TAP device
instead. It copies frames between the two after a delay. Frames keep their virtio header, so large frames and those
with offloaded checksums pass unchanged. It reattaches the veth and exits on SIGTERM, or when either device
disappears.
"""

from __future__ import annotations

import fcntl
import os
import select
import signal
import socket
import struct
import sys
from dataclasses import dataclass
from typing import Final

from argosy import logs
from argosy.daemon.flags import option, parse
from argosy.deploy.chaos.delay_line import DelayLine
from argosy.deploy.linux import netns
from argosy.host import Host, real_host

_TUNSETIFF: Final = 0x400454CA
_TUNSETOFFLOAD: Final = 0x400454D0
_IFF_TAP, _IFF_NO_PI, _IFF_VNET_HDR = 0x0002, 0x1000, 0x4000
_ANY_OFFLOAD: Final = 1 | 2 | 4
"""TUN_F_CSUM, TUN_F_TSO4, TUN_F_TSO6."""
_ETH_P_ALL: Final = 0x0003
_SOL_PACKET, _PACKET_VNET_HDR, _PACKET_IGNORE_OUTGOING = 263, 15, 23
MAX_FRAME_BYTES: Final = (64 << 10) + 256
MAX_FRAMES_PER_READ: Final = 64
SOCKET_BUFFER_BYTES: Final = 8 << 20

log = logs.get("deploy.chaos.delay_relay")


@dataclass(frozen=True)
class Config:
    """The command-line flags of the process that delays a link: its network devices, and the delay in each
    direction.
    """

    cable: str = option(help="bridge-side interface of the member's link")
    port: str = option(help="name of the bridge port to create in its place")
    bridge: str = option(help="name of the bridge")
    out_ms: float = option(0.0, "delay of the member's outbound traffic, in milliseconds")
    out_jitter_ms: float = option(0.0, "jitter of the outbound delay, in milliseconds")
    into_ms: float = option(0.0, "delay of the member's inbound traffic, in milliseconds")
    into_jitter_ms: float = option(0.0, "jitter of the inbound delay, in milliseconds")
    log_level: str = option("info", "debug, info, warning or error")
    log_file: str = option("", "write the log here instead of to stderr")


def open_tap_device(name: str) -> int:
    """Create a TAP device that lasts until the returned descriptor is closed. Raises OSError."""
    fd = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK | os.O_CLOEXEC)
    fcntl.ioctl(fd, _TUNSETIFF, struct.pack("16sH22x", name.encode(), _IFF_TAP | _IFF_NO_PI | _IFF_VNET_HDR))
    fcntl.ioctl(fd, _TUNSETOFFLOAD, _ANY_OFFLOAD)
    return fd


def open_veth_socket(name: str) -> socket.socket:
    """Open a raw socket that sends and receives all frames on a veth. Raises OSError."""
    sock = socket.socket(socket.AF_PACKET, socket.SOCK_RAW | socket.SOCK_NONBLOCK, 0)
    sock.setsockopt(_SOL_PACKET, _PACKET_VNET_HDR, 1)
    sock.setsockopt(_SOL_PACKET, _PACKET_IGNORE_OUTGOING, 1)
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, SOCKET_BUFFER_BYTES)
    sock.bind((name, _ETH_P_ALL))
    return sock


class DelayRelay:
    """Copies Ethernet frames between a veth and a TAP device in both directions, adding latency."""

    def __init__(self, config: Config, host: Host, port: int, cable: socket.socket) -> None:
        self._clock = host.clock
        self._port = port
        self._cable = cable.fileno()
        self._out = DelayLine(config.out_ms / 1000, config.out_jitter_ms / 1000, host.rng)
        self._into = DelayLine(config.into_ms / 1000, config.into_jitter_ms / 1000, host.rng)

    def run(self, stop: int) -> None:
        """Relay frames until the descriptor `stop` is readable. Raises OSError if a device disappears."""
        ways = ((self._cable, self._port, self._out), (self._port, self._cable, self._into))
        while True:
            due = [when for _, _, line in ways if (when := line.next_release_s()) is not None]
            timeout_s = max(0.0, min(due) - self._clock.monotonic()) if due else None
            ready, _, _ = select.select([self._cable, self._port, stop], [], [], timeout_s)
            if stop in ready:
                return
            for source, _, line in ways:
                if source in ready:
                    self._read_frames(source, line)
            for _, target, line in ways:
                for frame in line.pop_ready_frames(self._clock.monotonic()):
                    _write_frame(target, frame)

    def _read_frames(self, source: int, line: DelayLine) -> None:
        for _ in range(MAX_FRAMES_PER_READ):
            try:
                frame = os.read(source, MAX_FRAME_BYTES)
            except BlockingIOError:
                return
            line.push(frame, self._clock.monotonic())


def _write_frame(target: int, frame: bytes) -> None:
    try:
        os.write(target, frame)
    except OSError as error:
        # A full queue, or a link that is just coming up: the frame is lost, as on any link.
        log.debug("dropped a frame", error=error)


def main() -> int:
    """Delay the frames of one link until SIGTERM, then reattach its veth to the bridge. Return the exit code."""
    config = parse(Config, "argosy.deploy.chaos.delay_relay", "Add latency to one link of a cluster's LAN.")
    logs.setup(config.log_level, config.log_file)
    stop, stopped = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
    signal.set_wakeup_fd(stopped)
    signal.signal(signal.SIGTERM, lambda number, frame: None)
    try:
        port, cable = open_tap_device(config.port), open_veth_socket(config.cable)
        netns.run_ip_batch(
            [
                f"link set {config.port} up",
                f"link set {config.cable} nomaster",
                f"link set {config.port} master {config.bridge}",
            ]
        )
        log.info("delays", interface=config.cable)
        DelayRelay(config, real_host(), port, cable).run(stop)
    except (OSError, netns.CommandError) as error:
        log.error("ended", error=error)
        return 1
    finally:
        netns.run_ip_batch([f"link set {config.cable} master {config.bridge}"], force=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
