# Stand-ins for ssh, sudo and dpkg, so that the commands of the manual run as printed on
# hosts in network namespaces. HOSTS has the names of the namespaces, NETWORK their network, UNIT,
# CONFIG and SCRIPTS the files of the package. The current directory is the user's checkout.
set -uo pipefail

pids=()
for namespace in $HOSTS; do
    number=$((${#pids[@]} + 1))
    # All processes of a host end with the first one.
    ip netns exec "$namespace" unshare --mount --uts --pid --fork --kill-child --mount-proc bash -c '
        hostname canary-$0
        awk=$(realpath /usr/bin/awk)
        mount -t tmpfs none /etc && mount -t tmpfs none /run && mount -t tmpfs none /var/lib || exit
        mkdir -p /etc/systemd/system /etc/alternatives /run/home /run/systemd/system
        ln -s "$awk" /etc/alternatives/awk
        echo "hosts: files" > /etc/nsswitch.conf
        for number in 1 2 3; do echo "$1.$number canary-$number.example.net"; done > /etc/hosts
        touch /run/is-up
        # The shell stays, because the first process has to wait for those that end.
        sleep infinity; exit' $number "$NETWORK" &
    outside=$!
    until inside=$(cat /proc/$outside/task/$outside/children 2> /dev/null) && [ "$inside" ] &&
        nsenter -t "${inside% }" -m test -e /run/is-up 2> /dev/null; do sleep 0.1; done
    pids+=("${inside% }")
done
trap 'kill -9 "${pids[@]}"' EXIT

# Runs on the hosts.
sudo() { "$@"; }
dpkg() {
    mkdir -p /etc/canary-bot && install -m 644 "$UNIT" /etc/systemd/system/canary-bot.service
    install -m 644 "$CONFIG" /etc/canary-bot/ && sh "$SCRIPTS/postinst" configure
}
journalctl() { cat /run/log; }
export -f sudo dpkg journalctl

# Run on the machine of the user.
number_of() { local name=${1%%.*}; echo "${name#canary-}"; }
ssh() {
    [ "$1" = -t ] && shift
    local pid=${pids[$(number_of "$1") - 1]}
    shift
    nsenter -t "$pid" -m -u -p -n bash -c "cd /run/home && $*"
}
scp() {
    local to=${!#}
    local pid=${pids[$(number_of "${to%%:*}") - 1]}
    local from
    for from in "${@:1:$#-1}"; do
        local name=${to#*:}
        nsenter -t "$pid" -m bash -c 'umask 077; cat > "/run/home/$0"' "${name:-${from##*/}}" < "$from"
    done
}

on_all() { local host; for host in canary-{1,2,3}; do ssh $host "$1" || return; done; }
to_all() { local host; for host in canary-{1,2,3}; do scp "$1" "$host:${2:-}"; done; }
# A bot that has started writes to its own directory at any time.
files() {
    ssh "$1" 'find /etc /var/lib -print -name canary-bot -exec test -e {}/lock ";" -prune | sort
        find /etc -type f -exec cksum {} + | sort'
}
# fails HOST WORDS COMMAND: the command fails with these words, and changes no file.
fails() {
    local before
    before=$(files "$1")
    if (set +x && ssh "$1" "$3" >said 2>&1); then return 1; fi
    cat said
    grep -qF -- "$2" said
    [ "$(files "$1")" = "$before" ]
}

# Waits until every host reports this.
all_report() {
    local host begun=$SECONDS
    for host in canary-{1,2,3}.example.net; do
        until ssh $host sudo canary-bot status 2>&1 | grep -q "$1"; do
            if ((SECONDS - begun > 60)); then
                echo "not on $host: $1"
                ssh $host "sudo canary-bot status; tail -n 20 /run/log"
                exit 1
            fi
            sleep 0.2
        done
    done
}
check_mesh() { all_report '^All 3 nodes can reach each other\.$'; }
# Checks that the hosts have the secrets of this directory, and that no bot ever had invalid ones.
check_end() {
    local host
    for host in canary-{1,2,3}.example.net; do
        ssh $host cat /etc/canary-bot/api-token | cmp - api-token || exit 1
        ssh $host cat /etc/canary-bot/ca.pem | cmp - tls/ca.pem || exit 1
        ssh $host grep -F "' ERROR '" /run/log && exit 1
    done
    ls new-token old-tls 2> /dev/null && exit 1
    echo "all secrets are new"
}
