"""Keeps the cluster's traffic flowing beside a host's own firewall, and reports what that firewall blocks.

An accept rule helps only in the table that would drop the packet, so Argosy adds chains to the filter table of both
iptables backends. It does not edit native nftables tables, because their owners rewrite or lock them. Detection sends
no packets, so it can run before anything changes.

When another program removes Argosy's rules, they are written again, at most once a second. If netlink events were
lost or a shared chain such as FORWARD changed, the jumps are checked first. Disabled IP forwarding is reported, and
not enabled again.
"""
