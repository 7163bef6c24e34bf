#!/bin/sh
# An OCF agent that notes each start and stop, and whether its node has the virtual IP then.
me="${LIFESIGN_NODE:-$(uname -n)} ${LIFESIGN_SERVICE:-${OCF_RESOURCE_INSTANCE%:*}}"
note() {
    [ -z "$OCF_RESKEY_ip" ] || ip -o address show to "$OCF_RESKEY_ip" | grep -q . || set -- "$1 without $OCF_RESKEY_ip"
    echo "$me $1 $OCF_RESKEY_word" >>DIRECTORY/calls
}
case $1 in
start) note start; touch "DIRECTORY/up/$me" ;;
stop) note stop; rm -f "DIRECTORY/up/$me" ;;
monitor) [ -e "DIRECTORY/up/$me" ] || exit 7; exit "$(grep . "DIRECTORY/up/$me" || echo 0)" ;;
meta-data) echo '<resource-agent name="probe"><version>1.1</version><parameters>
    <parameter name="ip"><content type="string"/></parameter>
    <parameter name="word"><content type="string"/></parameter></parameters><actions>
    <action name="start" timeout="5s"/><action name="stop" timeout="5s"/>
    <action name="monitor" timeout="5s" interval="1s"/></actions></resource-agent>' ;;
esac
