#!/bin/sh
# The commands of a service: ACTION GROUP.SERVICE, or ACTION alone as an OCF agent.
#
# The service is a process that waits at a pipe and holds a lock. The kernel ends the lock with the
# process, however that ends, so a start can tell exactly whether the group runs on another node.
cd DIRECTORY || exit 1
serves=${2:-${OCF_RESKEY_serves:-}}
group=${serves%.*}
me=$LIFESIGN_NODE.$serves

note() { # WHAT DETAIL
    read -r up _ </proc/uptime
    echo "$LIFESIGN_NODE $group ${serves#*.} $1 ${2:-$LIFESIGN_TOKEN} $up" >>ledger
}

runs() {
    ! flock -ns "$1.lock" true
}

has() {
    [ -e "$LIFESIGN_NODE.$group.$1" ]
}

case $1 in
start)
    note starting
    has SlowStart && sleep 1.5
    has FailingStart && exit 1
    if ! runs "$me"; then
        [ -p "$me.pipe" ] || mkfifo "$me.pipe"
        exec 9>"$me.lock"
        flock 9
        # shellcheck disable=SC2016 # The inner shell expands it.
        sh -c 'read line <"$0"' "$me.pipe" </dev/null >/dev/null 2>&1 &
        exec 9>&-
    fi
    for lock in *."$group".*.lock; do
        [ "${lock%%.*}" != "$LIFESIGN_NODE" ] && runs "${lock%.lock}" && note beside "${lock%%.*}"
    done
    note started
    ;;
stop)
    note stopping
    runs "$me" && has SlowStop && sleep 1.5
    runs "$me" && has FailingStop && exit 1
    while runs "$me"; do
        echo 1<>"$me.pipe"
        sleep 0.01
    done
    note stopped
    ;;
monitor)
    runs "$me" || exit 7
    ! has FailingMonitor
    ;;
meta-data) echo '<resource-agent><parameters><parameter name="serves"/></parameters></resource-agent>' ;;
*) exit 3 ;;
esac
