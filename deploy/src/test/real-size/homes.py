"""Emulates homes with slow uplinks: one network namespace each, joined by TUN devices."""

import ctypes
import fcntl
import heapq
import itertools
import multiprocessing
import os
import select
import signal
import struct
import subprocess
import time

CLONE_NEWNET = 0x40000000
TUNSETIFF = 0x400454CA
IFF_TUN_NO_PI = 0x1001
SERVER_MBIT = 1000
QUEUE_SECONDS = 0.1
SMALL_PACKET_BYTES = 1500


def address(home):
    """Home 0 is the server, in the caller's own namespace."""
    return f"10.77.0.{home + 1}"


class Homes:
    """Each uplink has a drop-tail queue of 100 ms. Downlinks are unlimited."""

    def __init__(self, count, mbit, round_trip_millis):
        self.mbit = multiprocessing.RawValue("d", mbit)
        self.round_trip_millis = multiprocessing.RawValue("d", round_trip_millis)
        self.offline = multiprocessing.RawArray("b", count + 1)
        self.namespaces, devices = [], []
        server = os.open("/proc/self/ns/net", os.O_RDONLY)
        for home in range(count + 1):
            if home:
                call_libc("unshare", CLONE_NEWNET)
            self.namespaces.append(os.open("/proc/thread-self/ns/net", os.O_RDONLY))
            devices.append(create_device(home))
        call_libc("setns", server, CLONE_NEWNET)
        self.carrier = multiprocessing.get_context("fork").Process(
            target=self.carry, args=(devices,), daemon=True
        )
        self.carrier.start()

    def enter(self, home):
        """The prefix of a command that runs in a home."""
        return ["nsenter", f"--net=/proc/{os.getpid()}/fd/{self.namespaces[home]}"]

    def carry(self, devices):
        signal.signal(signal.SIGINT, signal.SIG_IGN)
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        parent = os.getppid()
        free_at, in_flight, order = [0.0] * len(devices), [], itertools.count()
        while os.getppid() == parent:
            timeout = max(0, in_flight[0][0] - time.monotonic()) if in_flight else 1
            for device in select.select(devices, [], [], timeout)[0]:
                source, packet = devices.index(device), os.read(device, 65536)
                target, now = packet[19] - 1, time.monotonic()
                if packet[0] >> 4 != 4 or not 0 <= target < len(devices):
                    continue
                full = free_at[source] - now > QUEUE_SECONDS
                if (
                    self.offline[source]
                    or self.offline[target]
                    or (full and len(packet) > SMALL_PACKET_BYTES)
                ):
                    continue
                mbit = self.mbit.value if source else SERVER_MBIT
                free_at[source] = max(now, free_at[source]) + len(packet) * 8e-6 / mbit
                delay = self.round_trip_millis.value / 2000
                heapq.heappush(
                    in_flight, (free_at[source] + delay, next(order), target, packet)
                )
            while in_flight and in_flight[0][0] <= time.monotonic():
                _, _, target, packet = heapq.heappop(in_flight)
                os.write(devices[target], packet)


def create_device(home):
    device = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", b"wan", IFF_TUN_NO_PI))
    # Jumbo frames keep the carrier's CPU time small.
    script = f"ip link set lo up; ip addr add {address(home)}/24 dev wan; ip link set wan mtu 9000 txqueuelen 5000 up"
    subprocess.check_call(["sh", "-ec", script])
    return device


def call_libc(function, *arguments):
    if getattr(ctypes.CDLL(None, use_errno=True), function)(*arguments):
        raise OSError(ctypes.get_errno(), f"{function} failed")
