#!/bin/sh
# Written by lifesign. It answers what promotable OCF agents ask the tools of Pacemaker.
tool=${0##*/} call="${0##*/} $*"
# The agent's promotion score is the target of a link, which can be made on a full disk.
kept=${0%/*}/$LIFESIGN_NODE.$OCF_RESOURCE_INSTANCE.score

refuse() {
    echo "this agent needs Pacemaker: $call" >&2
    exit 1
}

is_here() {
    host=$(uname -n)
    printf '%s\n' "" "$LIFESIGN_NODE" "$host" "${host%%.*}" | grep -qixF -e "$1"
}

# Reads the options of crm_attribute.
read_options() {
    name='' node='' new='' default='' quiet=''
    while [ $# -gt 0 ]; do
        word=$1
        shift
        case $word in
        --*=*) set -- "${word%%=*}" "${word#*=}" "$@" ;;
        -[qQDG]?*) set -- "${word%"${word#??}"}" "-${word#??}" "$@" ;;
        -[vnNUdp]?*) set -- "${word%"${word#??}"}" "${word#??}" "$@" ;;
        -v | --update | --attr-value) new=$1 && shift ;;
        -n | --name | --attr-name) name=$1 && shift ;;
        -N | -U | --node | --uname) node=$1 && shift ;;
        -d | --default) default=$1 && shift ;;
        -D | --delete | --delete-attr) new=deleted ;;
        -p | --promotion) name=master- ;;
        -q | -Q | --quiet) quiet=yes ;;
        esac
    done
}

promotion_score() {
    if ! is_here "$node"; then
        case $new in -* | deleted) refuse ;; *) exit 0 ;; esac
    fi
    score=$(readlink "$kept")
    if [ -n "$new" ]; then
        [ "$new" = "$score" ] || ln -sfn -- "$new" "$kept"
        exit
    fi
    case $score in '' | deleted) score=$default ;; esac
    [ -n "$score" ] || exit 105
    [ -n "$quiet" ] || printf 'scope=status name=master-%s value=' "$OCF_RESOURCE_INSTANCE"
    echo "$score"
}

case "$call " in
unless_vetoed*)
    score=$(readlink "$kept")
    case $score in -* | deleted)
        echo "the agent forbids a promotion here: its promotion score is $score"
        exit 1
        ;;
    esac
    exec "$@"
    ;;
crm_attribute*_REPL_INFO*" --query "*) echo "$LIFESIGN_PROMOTED" ;;
crm_attribute*_REPL_INFO*) ;;
crm_master* | crm_attribute*)
    read_options "$@"
    case $tool:$name in crm_master:* | *:master-*) promotion_score ;; *) refuse ;; esac
    ;;
cibadmin*" -Q "*) echo '<cib/>' ;;
crm_mon*)
    [ -z "$LIFESIGN_PROMOTED" ] ||
        printf '<resource id="%s" role="Promoted" active="true" orphaned="false" failed="false"/>\n' \
            "$OCF_RESOURCE_INSTANCE"
    ;;
*) refuse ;;
esac
