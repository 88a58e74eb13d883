"""Faults on single packets. Each network implements some of them (bench/definition/network_names.py)."""

from typing import Final

from ..cluster.primitives import Primitive
from .links import LinkFault


class PacketFault(LinkFault):
    primitive = Primitive.PACKETS
    groups = ("packets",)


class PacketLoss(PacketFault):
    name = "packets.loss"
    summary = "packets are dropped at random"
    count_labels = ("packet lost", "packets lost")
    required_fields = ("rate",)
    rate_range = (0.005, 0.3)


class PacketDelay(PacketFault):
    name = "packets.delay"
    summary = "packets are delayed by varying amounts, but stay in order"
    count_labels = ("packet delayed", "packets delayed")
    required_fields = ("delay",)
    optional_fields = ("jitter",)


class PacketDuplication(PacketFault):
    name = "packets.duplicate"
    summary = "packets are duplicated at random"
    count_labels = ("packet duplicated", "packets duplicated")
    required_fields = ("rate",)
    rate_range = (0.01, 1.0)


class PacketReordering(PacketFault):
    name = "packets.reorder"
    summary = "random packets are delayed, so that later ones overtake them"
    count_labels = ("packet reordered", "packets reordered")
    required_fields = ("rate", "delay")
    rate_range = (0.01, 0.5)


class PacketCorruption(PacketFault):
    name = "packets.corrupt"
    summary = "random packets have a bit flipped"
    count_labels = ("packet corrupted", "packets corrupted")
    required_fields = ("rate",)
    rate_range = (0.005, 0.3)


class BandwidthLimit(PacketFault):
    name = "packets.bandwidth"
    summary = "bandwidth is limited, and packets that queue for too long are dropped"
    count_labels = ("packet slowed down", "packets slowed down")
    required_fields = ("bandwidth",)


class ConnectionReset(PacketFault):
    name = "packets.reset"
    summary = "connections are reset at random, losing the data in transit"
    count_labels = ("connection reset", "connections reset")
    required_fields = ("rate",)
    rate_range = (0.005, 0.3)


TYPES: Final = (
    PacketLoss(),
    PacketDelay(),
    PacketDuplication(),
    PacketReordering(),
    PacketCorruption(),
    BandwidthLimit(),
    ConnectionReset(),
)
