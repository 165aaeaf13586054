# shellcheck shell=bash
# shellcheck disable=SC2317 # The functions are called by name.
# The faults that `play` knows.

# The incident that n1 must report for each fault, as a condition of status.jq.
# shellcheck disable=SC2034
declare -A expected=(
    [overlay_pair]='blames("n3"; "n4") and mentions("overlay")'
    [overlay_node]='unreachable("n3") and mentions("overlay")'
    [overlay_dns]='blames("n2"; "n3") and mentions("overlay")'
    [overlay_delete_pod]='blames("n3") and mentions("overlay")'
    [mtu_node]='is("large_packets_lost") and blames("n3") and mentions("MTU")'
    [mtu_all]='is("large_packets_lost") and mentions("all paths.*MTU")'
    [proxy_flushed]='(fails("kube-proxy") or fails("service")) and from_only("n3") and mentions("kube-proxy")'
    [proxy_stale]='fails("kube-proxy") and from_only("n3")'
    [nodeport]='fails("node-port") and mentions("from all")'
    [dns_down]='from_all and mentions("CoreDNS")'
    [dns_half]='any(.services.checks[]?; test("^dns-pod:.*/n2$"))'
    [dns_wrong]='fails("dns") and from_all and mentions("CoreDNS")'
    [deny_bots]='mentions("NetworkPolicy")'
    [conntrack_full]='blames("n3") and mentions("conntrack")'
    [conntrack_tight]='blames("n3") and mentions("conntrack")'
    [conntrack_real]='blames("n3") and mentions("conntrack")'
    [api_down]='fails("api-server") and from_all'
    [api_hangs]='fails("api-server") and from_all'
    [power_off]='unreachable("n4")'
    [cni_after_reboot]='blames("n4") and mentions("responds.*CNI plugin")'
    [cni_new_pod]='lacks_bot("n4")'
    [pod_security]='lacks_bot("n4") and mentions("Pod Security")'
    [proxy_new_pod]='fails("kube-proxy") and from_only("n3")'
    [services_dropped]='fails("service") and from_only("n3") and mentions("kube-proxy")'
    [nodeport_node]='fails("node-port") and from_only("n3")'
    [no_forwarding]='blames("n2") and mentions("overlay")'
    [overlay_all]='mentions("overlay")'
    [overlay_zones]='.culprit.type == "groups" and mentions("zone.*overlay")'
    [routes_lost]='blames("n3") and mentions("overlay")'
    [no_masquerade]='fails("api-server") and from_only("n3")'
)
# The seconds within which it must, if not 90.
# shellcheck disable=SC2034
declare -A limits=([cni_new_pod]=180 [pod_security]=180)

# rule NODE HOOK RULE: the rule sees packets after kube-proxy has put the address of a pod in place of that of a Service.
rule() { on "$1" nft "add table ip fault; add chain ip fault $2 { type filter hook $2 priority -10; }; add rule ip fault $2 $3"; }
no_rules() { local node; for node in n1 n2 n3 n4; do on "$node" nft delete table ip fault 2>/dev/null || true; done; }
dns_pod() { kubectl -n kube-system get pods -l k8s-app=kube-dns --field-selector "spec.nodeName=$1" -o jsonpath='{.items[0].status.podIP}'; }

# Each fault_NAME has a repair_NAME, unless it consists of rules.

# A firewall drops VXLAN between two nodes; the network of the nodes works.
fault_overlay_pair() { rule n3 input 'ip saddr 172.30.0.14 udp dport 8472 drop'; rule n4 input 'ip saddr 172.30.0.13 udp dport 8472 drop'; }

# The security group of one node lacks the port of VXLAN.
fault_overlay_node() { rule n3 input 'udp dport 8472 drop'; }

# The same between n3 and n2, where one of the two CoreDNS pods is.
fault_overlay_dns() { rule n3 input 'ip saddr 172.30.0.12 udp dport 8472 drop'; rule n2 input 'ip saddr 172.30.0.13 udp dport 8472 drop'; }

# The overlay expects 1500 bytes of the network of the nodes, which carries 1400: for one node, or for all.
fault_mtu_node() { ip -n "${KK_NAME:-kk}-lan" link set n3 mtu 1400; }
repair_mtu_node() { ip -n "${KK_NAME:-kk}-lan" link set n3 mtu 1500; }
fault_mtu_all() { local node; for node in n1 n2 n3 n4; do rule "$node" input 'udp dport 8472 ip length gt 1400 drop'; done; }

# kube-proxy of n3 is dead. Its rules are gone, or they stay as they were.
fault_proxy_flushed() { cluster stop n3 kube-proxy; on n3 iptables -t nat -F KUBE-SERVICES; }
repair_proxy_flushed() { cluster start n3 kube-proxy; }
fault_proxy_stale() { cluster stop n3 kube-proxy; }
repair_proxy_stale() { cluster start n3 kube-proxy; }

# The firewalls of the nodes drop the range of NodePorts.
fault_nodeport() { local node; for node in n1 n2 n3 n4; do rule "$node" forward 'iif eth0 meta l4proto tcp ct original proto-dst 30000-32767 drop'; done; }

# No CoreDNS pod runs; one of the two is ready but not reachable; CoreDNS runs but knows no Service.
fault_dns_down() { kubectl -n kube-system scale deployment/coredns --replicas 0 >/dev/null; }
repair_dns_down() { kubectl -n kube-system scale deployment/coredns --replicas 2 >/dev/null; }
fault_dns_half() { rule n2 forward "ip daddr $(dns_pod n2) th dport 53 drop"; }
corefile() {
    kubectl -n kube-system get configmap coredns -o json | jq ".data.Corefile |= gsub(\"$1\"; \"$2\") | del(.metadata.annotations)" | kubectl replace -f - >/dev/null
    kubectl -n kube-system delete pods -l k8s-app=kube-dns >/dev/null
    kubectl -n kube-system rollout status deployment/coredns >/dev/null
}
fault_dns_wrong() { corefile cluster.local cluster.wrong; }
repair_dns_wrong() { corefile cluster.wrong cluster.local; }

# What a default-deny NetworkPolicy does, in a namespace. Open connections go on.
deny() {
    local node pods
    pods=$(kubectl -n "$1" get pods --field-selector status.phase=Running -o jsonpath='{.items[*].status.podIP}' | tr ' ' ,)
    for node in n1 n2 n3 n4; do
        rule "$node" forward "ct state new ip daddr { $pods } drop"
        rule "$node" forward "ct state new ip saddr { $pods } drop"
    done
}
fault_deny_bots() { deny canary; }

# The size of the table of connections is a setting of the whole machine. So this drops what a full table on n3 would drop:
# the first packet of each new connection, or of three in ten while entries come and go. "New" alone is not enough:
# VXLAN flows never get an answer, and so stay new for ever.
no_entry='ct state new ct status and confirmed == 0'
fault_conntrack_full() { rule n3 prerouting "iif != lo $no_entry drop"; rule n3 output "oif != lo $no_entry drop"; }
fault_conntrack_tight() { rule n3 prerouting "iif != lo $no_entry numgen random mod 10 lt 3 drop"; }

# The table of n3 is really full (about 80 MB of kernel memory). Each namespace counts for itself, so no other one is affected.
# The entries are written by netlink; no packet is sent. Entries that end are replaced each second, for at most 5 minutes.
entries() {
    awk -v from="$1" -v count="$2" 'BEGIN { for (i = from; i < from + count; i++)
        printf "-I -p tcp -s 10.244.3.250 -d 10.244.3.251 --sport %d --dport %d --state ESTABLISHED -u ASSURED,SEEN_REPLY -t 600\n", 1 + i % 60000, 1 + i / 60000 }' |
        ip netns exec "${KK_NAME:-kk}-n3" conntrack --load-file - >/dev/null 2>&1
}
fault_conntrack_real() {
    local max; max=$(sysctl -n net.netfilter.nf_conntrack_max)
    entries 0 "$max"
    (for i in {0..299}; do entries $((max + i * 300)) 300; sleep 1; done) & filler=$!
}
repair_conntrack_real() { kill "$filler"; wait "$filler" || true; on n3 conntrack -D -s 10.244.3.250 >/dev/null 2>&1; }

# The API server is dead; it accepts connections but has lost etcd.
fault_api_down() { cluster stop cp kube-apiserver; }
repair_api_down() { cluster start cp kube-apiserver; until kubectl get --raw /readyz >/dev/null 2>&1; do sleep 1; done; }
signal_etcd() { on cp kill "-$1" "$(<"$KK_DIR/run/cp/services/etcd")"; }
fault_api_hangs() { signal_etcd STOP; }
repair_api_hangs() { signal_etcd CONT; }

fault_power_off() { cluster off n4; }
repair_power_off() { cluster on n4; }

# n4 loses power. When it is back, it is Ready, but its CNI plugin fails, so that no pod starts there.
cni() { sed -i "s|10.244.4.0/[0-9]*|10.244.4.0/$1|" "$KK_DIR/run/n4/cni/10-pods.conflist"; }
fault_cni_after_reboot() { cluster off n4; reports 60 n1 'incident(unreachable("n4"))'; cni 32; cluster on n4; }
repair_cni_after_reboot() { cni 24; kubectl -n canary rollout status ds/canary-canary-bot --timeout 180s >/dev/null; }

# The bot of n4 is replaced, as in an upgrade, while its CNI plugin fails. The pod stays Terminating: do not wait for it.
fault_cni_new_pod() { cni 32; sleep 2; kubectl -n canary delete pod --wait=false --field-selector spec.nodeName=n4; }
repair_cni_new_pod() { repair_cni_after_reboot; }

# The overlay of n3 is broken, and somebody deletes the pod of its bot, as the runbook suggests.
fault_overlay_delete_pod() { fault_overlay_node; reports 60 n1 "incident(${expected[overlay_node]})"; kubectl -n canary delete pod --field-selector spec.nodeName=n3; }

# Pod Security refuses the new pod of n4, here for its volume.
fault_pod_security() {
    release --set history.volume.hostPath.path=/var/lib/canary-bot,updateStrategy.type=OnDelete
    kubectl label namespace canary pod-security.kubernetes.io/enforce=restricted >/dev/null
    kubectl -n canary delete pod --field-selector spec.nodeName=n4
}
repair_pod_security() { release && rolled_out; }

# The bot of n3 starts after its kube-proxy has died, so it has never seen one.
fault_proxy_new_pod() { fault_proxy_stale; kubectl -n canary delete pod --field-selector spec.nodeName=n3; }
repair_proxy_new_pod() { repair_proxy_stale; }

# kube-proxy is healthy, but a firewall on n3 drops the packets to Services, or to its NodePorts.
fault_services_dropped() { rule n3 forward 'ct original ip daddr 10.96.0.0/16 drop'; }
fault_nodeport_node() { rule n3 forward 'iif eth0 ct direction original meta l4proto tcp ct original proto-dst 30000-32767 drop'; }

# A node with a CoreDNS pod forwards no packets.
fault_no_forwarding() { on n2 sysctl -q net.ipv4.ip_forward=0; }
repair_no_forwarding() { on n2 sysctl -q net.ipv4.ip_forward=1; }

fault_overlay_all() { local node; for node in n1 n2 n3 n4; do rule "$node" input 'udp dport 8472 drop'; done; }

# A firewall between the zones drops VXLAN.
fault_overlay_zones() { local node; for node in n1 n3; do rule "$node" input 'ip saddr { 172.30.0.12, 172.30.0.14 } udp dport 8472 drop'; done; }

# A network manager on n3 deletes the routes of the CNI plugin.
routes() { local i; for i in 1 2 4; do on n3 ip route "$1" "10.244.$i.0/24" via "10.244.$i.0" dev flannel.1 onlink; done; }
fault_routes_lost() { routes del; }
repair_routes_lost() { routes add; }

# A reload of the firewall on n3 deletes the rule by which its pods reach hosts.
masquerade() { on n3 iptables -t nat "$1" POSTROUTING -s 10.244.3.0/24 ! -d 10.244.0.0/16 -j MASQUERADE; }
fault_no_masquerade() { masquerade -D; }
repair_no_masquerade() { masquerade -A; }
