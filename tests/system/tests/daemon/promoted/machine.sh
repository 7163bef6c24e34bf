#!/bin/sh
# Gives a daemon, called as `PROGRAM run SETTINGS --node NAME ..`, what agents expect of a machine:
# its own process table and local folder, the names of its peers, and `su`.
set -e
if [ -z "$MACHINE_IS_OWN" ]; then
    MACHINE_IS_OWN=1 exec unshare --mount "$0" "$@"
fi
mount -t proc proc /proc
mount --bind DIRECTORY/of-"$5" DIRECTORY/local
mount --bind DIRECTORY/hosts /etc/hosts
mount --bind DIRECTORY/su /usr/bin/su
exec "$@"
