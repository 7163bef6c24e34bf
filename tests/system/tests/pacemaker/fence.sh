#!/bin/sh
# A fence agent that notes its calls. The tests have crashed its machine before.
action=$2
[ -n "$action" ] || while IFS== read -r name value; do
    case $name in action) action=$value ;; plug | port) plug=$value ;; device) device=$value ;; esac
done
case $action in
reboot | off) echo "plug $plug $action by $device" >>DIRECTORY/calls; [ "$device" != broken ] ;;
metadata) echo '<resource-agent name="fence_probe"><parameters>
    <parameter name="plug"><content type="string"/></parameter>
    <parameter name="device"><content type="string"/></parameter></parameters><actions>
    <action name="reboot"/><action name="off"/><action name="on"/><action name="monitor"/>
    </actions></resource-agent>' ;;
esac
