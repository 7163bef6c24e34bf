#!/bin/bash
# A replica with two daemons. One closes what it has inherited, and the other is orphaned only after
# the start. While the file NODE.hangs is there and one of them lives, no command helps.
cd DIRECTORY || exit 1
me=$LIFESIGN_NODE
runs() { ! flock -n "$me.$1" true; }
if [ -e "$me.hangs" ]; then
    runs daemons && exit 1
    [ "$LIFESIGN_ACTION" = stop ] && rm "$me.hangs" || exit 1
fi
case $LIFESIGN_ACTION in
start | stop | promote | demote | follow) runs follow && echo "$me: $LIFESIGN_ACTION" >>wrong ;;
esac
case $LIFESIGN_ACTION in
start)
    exec 3>"$me.daemons" && flock -s 3
    setsid -f env -i bash -c 'for n in {4..999}; do exec {n}>&-; done; exec sleep 600'
    setsid -f env -i sh -c 'sleep 0.5; sleep 600 &'
    ;;
stop | demote) rm -f "$me.promoted" ;;
promote) touch "$me.promoted" ;;
monitor)
    [ ! -s "$me.promotion" ] || crm_master -l reboot -v "$(cat "$me.promotion")"
    [ -e "$me.daemons" ] && runs daemons || exit 7
    [ ! -e "$me.promoted" ] || exit 8
    ;;
follow)
    if [ -e slow ]; then
        setsid -f flock -s "$me.restarted" sleep 600
        timeout 600 flock "$me.follow" sh -c 'trap "" TERM; echo >>copies; sleep 600'
    fi
    ;;
esac
exit 0
