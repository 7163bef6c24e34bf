#!/bin/sh
# Written by lifesign. It answers what promotable OCF agents ask the tools of Pacemaker.
case "${0##*/} $* " in
crm_master* | crm_attribute*" -p "* | crm_attribute*" --promotion "*)
    # Where a service is promoted follows from the settings of its group.
    ;;
crm_attribute*_REPL_INFO*" --query "*) echo "$LIFESIGN_PROMOTED" ;;
crm_attribute*_REPL_INFO*) ;;
cibadmin*" -Q "*) echo '<cib/>' ;;
crm_mon*)
    [ -z "$LIFESIGN_PROMOTED" ] ||
        printf '<resource id="%s" role="Promoted" active="true" orphaned="false" failed="false"/>\n' \
            "$OCF_RESOURCE_INSTANCE"
    ;;
*)
    echo "this agent needs Pacemaker: ${0##*/} $*" >&2
    exit 1
    ;;
esac
