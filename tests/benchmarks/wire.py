"""Usage: TAP TAP MILLISECONDS LOSS. Passes frames between two tap devices, each after this delay.

Not every kernel has netem. VDE's `wirefilter` handles each frame of 1,500 bytes in two processes,
and takes a large share of a small machine. Here the kernel hands over up to 64 KB of TCP segments
as one frame (GSO), while TCP still counts its windows in segments of the usual size.

LOSS is the share of the frames from the second tap that are dropped at random. Unless it is 0, each
frame is a single segment, because a dropped frame would otherwise be a burst of up to 45 losses.
"""

import fcntl
import os
import random
import select
import struct
import sys
import time
from collections import deque
from contextlib import suppress

# From linux/if_tun.h: a tap with a virtio header, and with offloads of checksums and TCP.
TUNSETIFF, TUNSETOFFLOAD = 0x400454CA, 0x400454D0
TAP_FLAGS, CHECKSUMS, SEGMENTATION = 0x0002 | 0x1000 | 0x4000, 0x01, 0x02 | 0x04
FRAME_BYTES_MAX = 1 << 17


def tap(name: str, offloads: int) -> int:
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", name.encode(), TAP_FLAGS))
    fcntl.ioctl(device, TUNSETOFFLOAD, offloads)
    return device


def main(names: list[str], seconds: float, loss: float) -> None:
    left, right = (tap(name, CHECKSUMS if loss else CHECKSUMS | SEGMENTATION) for name in names)
    # A wire that waits for a core is longer than it should be.
    with suppress(PermissionError):
        os.nice(-15)
    # TCP's windows bound what is in flight.
    in_flight: deque[tuple[float, int, bytes]] = deque()
    while True:
        timeout = max(in_flight[0][0] - time.monotonic(), 0) if in_flight else None
        for device in select.select([left, right], [], [], timeout)[0]:
            frame = os.read(device, FRAME_BYTES_MAX)
            if device == left or random.random() >= loss:
                in_flight.append((time.monotonic() + seconds, right if device == left else left, frame))
        while in_flight and in_flight[0][0] <= time.monotonic():
            os.write(*in_flight.popleft()[1:])


if __name__ == "__main__":
    main(sys.argv[1:3], float(sys.argv[3]) / 1e3, float(sys.argv[4]))
