#!/bin/sh
# Runs corosync and Pacemaker as the machine with the name $1, with files of its own.
set -e
if [ -z "$MACHINE_IS_OWN" ]; then
    MACHINE_IS_OWN=1 exec unshare --mount --uts --ipc "$0" "$@"
fi
hostname "$1"
mount -t proc proc /proc
# Pacemaker reboots its machine when it panics. In a PID namespace that only ends the namespace.
mount --bind /dev/null /proc/sysrq-trigger 2>/dev/null || [ ! -e /proc/sysrq-trigger ]
mount -t tmpfs memory /dev/shm
mount -t tmpfs memory /run
mkdir /run/resource-agents
mount --bind DIRECTORY/of-"$1"/pacemaker /var/lib/pacemaker
mount --bind DIRECTORY/of-"$1"/corosync /var/lib/corosync
export PCMK_logfile=none PCMK_logfacility=none PCMK_stderr=1
corosync -f -c DIRECTORY/corosync.conf &
corosync=$!
until corosync-cfgtool -s >/dev/null 2>&1; do sleep 0.2; done
pacemakerd
kill $corosync
wait
