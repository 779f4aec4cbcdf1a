"""Shell scripts that give a network namespace the essential rules of the firewalls that hosts commonly have."""


def docker(iptables: str = "iptables") -> str:
    return f"""
{iptables} -N DOCKER-USER
{iptables} -I FORWARD -i docker0 -j ACCEPT
{iptables} -I FORWARD -j DOCKER-USER
{iptables} -P FORWARD DROP
"""


DOCKER_REMOVAL = """
iptables -P FORWARD ACCEPT
iptables -D FORWARD -j DOCKER-USER
iptables -D FORWARD -i docker0 -j ACCEPT
iptables -X DOCKER-USER
"""


def ufw(iptables: str = "iptables") -> str:
    """Return the script for ufw with its defaults. `ufw allow` appends to the chain `ufw-user-input`."""
    name = "ufw6" if iptables.startswith("ip6") else "ufw"
    lines = []
    for hook in ("input", "forward"):
        before, user, logging = (f"{name}-{part}-{hook}" for part in ("before", "user", "after-logging"))
        lines += [f"-N {before}", f"-N {user}", f"-N {logging}", f"-A {before} -i lo -j ACCEPT"]
        lines += [f"-A {before} -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT"]
        lines += [f"-A {before} -p {'ipv6-icmp' if name == 'ufw6' else 'icmp'} -j ACCEPT", f"-A {before} -j {user}"]
        lines += [f"-A {logging} -m limit --limit 3/min -j LOG --log-prefix '[UFW BLOCK] '"]
        lines += [f"-A {hook.upper()} -j {before}", f"-A {hook.upper()} -j {logging}", f"-P {hook.upper()} DROP"]
    return "".join(f"{iptables} {line}\n" for line in lines)


def nft(rules: str) -> str:
    return f"nft -f - <<'END'\n{rules}\nEND\n"


DOCKER_NFTABLES = nft("""
table ip docker-bridges {
  chain to-docker0 { drop; }
  map forward-jumps { type ifname : verdict; elements = { "docker0" : jump to-docker0 } }
  chain filter-FORWARD { type filter hook forward priority filter; oifname vmap @forward-jumps; }
}""")

NFTABLES_CONF = nft("""
flush ruleset
table inet filter {
  set services { type inet_service; elements = { 22, 443 } }
  chain input {
    type filter hook input priority filter; policy drop;
    ct state vmap { established : accept, related : accept, invalid : drop }
    iif lo accept
    meta l4proto { icmp, ipv6-icmp } limit rate 100/second accept
    tcp dport @services counter accept
  }
  chain forward { type filter hook forward priority filter; policy drop; iifname "docker*" accept; }
}""")

FIREWALLD = nft("""
table inet firewalld {
  chain filter_IN_home { tcp dport 22 accept; reject with icmpx admin-prohibited; }
  chain filter_IN_public { reject with icmpx admin-prohibited; }
  chain filter_INPUT_ZONES { iifname "eth0" goto filter_IN_home; goto filter_IN_public; }
  chain filter_INPUT {
    type filter hook input priority filter + 10;
    ct state { established, related } accept
    ct status dnat accept
    jump filter_INPUT_ZONES
  }
  chain filter_FORWARD {
    type filter hook forward priority filter + 10;
    ct status dnat accept
    reject with icmpx admin-prohibited
  }
}""")
