# What the tests of this folder share. Their exit status: 0 passed, 77 cannot run here, else failed.
# shellcheck shell=bash
set -euo pipefail
SCRIPT=$(realpath "$0")
cd "${SCRIPT%/*}/../.."
export PATH=$PATH:/usr/sbin:/sbin LC_ALL=C.UTF-8
umask 022

VIRTUAL_IP=10.77.0.100
declare -A ADDRESS=([alpha]=10.77.0.1 [beta]=10.77.0.2 [quorum]=10.77.0.9)

cannot_run() {
    echo "cannot run here: $1"
    exit 77
}

fail() {
    echo "failed: $*" >&2
    exit 1
}

need() { # PROGRAM PACKAGE
    command -v "$1" >/dev/null || cannot_run "no $1; install $2"
}

need_commit() {
    need git git
    git rev-parse HEAD &>/dev/null || cannot_run "no git history; use a git clone"
    cargo fetch -q --locked || cannot_run "crates cannot be fetched; connect to the network"
}

programs() {
    echo lifesign
    basename -s .rs linux/src/bin/*
}

await() { # WHAT COMMAND...
    local limit=$((SECONDS + 60)) said
    until said=$("${@:2}" 2>&1); do
        [ $SECONDS -lt $limit ] || fail "timeout: $1"$'\n'"$said"
        sleep 0.2
    done
    echo "$1"
}

# Starts the script again in namespaces that end with it, and makes the three nodes there. The
# script itself is their client. Nothing that a node writes to its system reaches this machine.
enter_laboratory() {
    local unshare=(unshare --net --mount --pid --fork --kill-child --mount-proc) node
    if [ $$ -ne 1 ]; then
        [ "$(id -u)" -eq 0 ] || cannot_run "the nodes need root; run the tests as root"
        need ip iproute2
        need ping iputils-ping
        "${unshare[@]}" true || cannot_run "no namespaces; use a machine or a privileged container"
        grep -qw overlay /proc/filesystems || cannot_run "no overlay file system; load its module"
        WORK=$(mktemp -d)
        trap 'rmdir "$WORK"' EXIT
        WORK=$WORK "${unshare[@]}" "$SCRIPT" "$@"
        exit
    fi
    mount -t tmpfs -o mode=755 work "$WORK"
    ip link set lo up
    ip link add lan up type bridge
    ip address add 10.77.0.50/24 dev lan
    for node in "${!ADDRESS[@]}"; do
        make_node "$node"
    done
}

make_node() {
    local folder layer
    mkdir "$WORK/$1"
    unshare --net --mount --uts sh -c 'echo $$ >"$0" && exec sleep infinity' "$WORK/$1/pid" &
    await "$1 exists" test -s "$WORK/$1/pid" >/dev/null
    for folder in /etc /usr /var/lib /var/cache; do
        layer=$WORK/$1/layers$folder
        mkdir -p "$layer"/{upper,work}
        on "$1" mount -t overlay -o "lowerdir=$folder,upperdir=$layer/upper,workdir=$layer/work" \
            overlay $folder
    done
    on "$1" mount -t tmpfs run /run
    on "$1" mount -t tmpfs shm /dev/shm
    # This machine may run lifesign itself.
    on "$1" sh -c 'rm -rf /etc/lifesign* /var/lib/lifesign*'
    on "$1" sh -c "echo $1 >/proc/sys/kernel/hostname"
    ip link add "$1" up master lan type veth peer eth0 netns "$(<"$WORK/$1/pid")"
    on "$1" ip address add "${ADDRESS[$1]}/24" dev eth0
    on "$1" ip link set eth0 up
    on "$1" ip link set lo up
}

on() { # NODE COMMAND...
    nsenter --target "$(<"$WORK/$1/pid")" --net --mount --uts --wd="$PWD" "${@:2}"
}

# Prints the configuration of the servers. Their group comes last, so that a test can add to it.
settings() {
    cat <<END
version = 1
cluster = "web"
key_file = "/etc/lifesign/key"
quorum = ["majority", "witness"]
[[node]]
name = "alpha"
[[node]]
name = "beta"
[[witness]]
name = "quorum"
[[link]]
name = "lan"
adapter = "eth0"
members = { alpha = "${ADDRESS[alpha]}", beta = "${ADDRESS[beta]}", quorum = "${ADDRESS[quorum]}" }
[[group]]
name = "www"
addresses = ["$VIRTUAL_IP/24"]
END
}

witness_settings() {
    cat <<END
version = 1
listen = ["${ADDRESS[quorum]}:6940"]
[[cluster]]
name = "web"
key_file = "/etc/lifesign/key"
END
}

answers() { # ADDRESS
    ping -c 1 -W 1 "$1"
}
