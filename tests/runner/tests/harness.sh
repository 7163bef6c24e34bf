#!/bin/sh
# Stands in for a test program. Each run of a test is noted in the file `runs`.
if [ "$1" = --list ]; then
    [ "$2" = --ignored ] || printf '%s: test\n' good kernel lacking late once silent
    printf 'measurement: test\n\n7 tests, 0 benchmarks\n'
    exit
fi
echo "$2 $LIFESIGN_TEST_ENFORCER" >>runs
case $2 in
lacking) printf '%s\n' 'Failed { said: "cannot run here: no nft; install it\nnote" }' && exit 101 ;;
late) printf 'cannot run here: no nft\ntwo servers answered\n' && exit 101 ;;
once) ! [ -e seen ] && : >seen && echo 'two servers answered' && exit 101 ;;
silent) exit 0 ;;
esac
echo 'test result: ok. 1 passed'
