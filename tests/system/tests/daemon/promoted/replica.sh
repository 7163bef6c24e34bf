#!/bin/sh
# A replica whose role is a file, NODE.role, with the exit status of its monitor. What must never
# happen is noted in the file `wrong`.
cd DIRECTORY || exit 1
me=$LIFESIGN_NODE
role=7
! [ -s "$me.role" ] || read -r role <"$me.role"
case $LIFESIGN_ACTION in
start) while [ -e "$me.slow" ]; do sleep 0.1; done && echo 0 >"$me.role" ;;
stop) echo 7 >"$me.role" ;;
monitor) exit "$role" ;;
promote)
    [ "$role" = 0 ] || exit 1
    case $(cat ./*.role) in *8*) echo "$me: another one is promoted" >>wrong ;; esac
    [ -z "$(ip address show to 10.77.0.100)" ] || echo "$me: the address came first" >>wrong
    echo 8 >"$me.role"
    ;;
demote) [ "$role" = 8 ] && ! [ -e stubborn ] && sleep 0.1 && echo 0 >"$me.role" ;;
follow)
    ! [ -e cut ] || exit 1
    ! [ -e copying ] || { echo "$me" >>copying && sleep 60; }
    printf %s "$LIFESIGN_PROMOTED" >"$me.follows"
    ;;
score) cat "$me.score" || echo 1 ;;
esac
