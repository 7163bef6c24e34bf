#!/bin/sh
# Gives a daemon, called as `PROGRAM run SETTINGS --node NAME ..`, the folders of a machine with
# Debian's Redis. The first time, it follows the page's recipe there.
set -e
if [ -z "$MACHINE_IS_OWN" ]; then
    MACHINE_IS_OWN=1 exec unshare --mount "$0" "$@"
fi
own=DIRECTORY/of-$5
mount -t tmpfs run /run
mount --bind "$own/etc" /etc/redis
mount --bind "$own/data" /var/lib/redis
mount --bind "$own/log" /var/log/redis
chown redis: /etc/redis /etc/redis/redis.conf /var/lib/redis /var/log/redis
systemctl() {
    while redis-cli info | grep -q aof_rewrite_in_progress:1; do sleep 0.1; done
    redis-cli shutdown
    wait
}
if [ -e "$own/recipe" ]; then
    setpriv --reuid redis --regid redis --clear-groups \
        redis-server /etc/redis/redis.conf --daemonize no &
    until redis-cli ping 2>/dev/null; do sleep 0.1; done
    # shellcheck source=/dev/null
    . "$own/recipe"
    rm "$own/recipe"
fi
exec "$@"
