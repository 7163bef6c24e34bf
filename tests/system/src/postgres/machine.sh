#!/bin/sh
# Runs a command with the process table, shared memory and PostgreSQL's folders of one machine. That
# is $MACHINE, or the node in the arguments of a daemon: `PROGRAM run SETTINGS --node NAME ..`.
set -e
if [ -z "$MACHINE_IS_OWN" ]; then
    MACHINE_IS_OWN=1 exec unshare --mount --ipc --uts "$0" "$@"
fi
disk=DIRECTORY/disk-${MACHINE:-$5}
hostname "${MACHINE:-$5}"
mount -t proc proc /proc
mount -t tmpfs shm /dev/shm
mount --bind "$disk/run" /run
mount --bind "$disk/etc" /etc/postgresql
mount --bind "$disk/log" /var/log/postgresql
mount --rbind "$disk/lib" /var/lib/postgresql
mount --bind DIRECTORY/srv /srv
cd /
exec "$@"
