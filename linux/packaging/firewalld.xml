<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>lifesign</short>
  <description>Heartbeats between the nodes and witness servers of a lifesign cluster (UDP), and the transfer of its configuration by `lifesign init --join` (TCP).</description>
  <port protocol="udp" port="6940"/>
  <port protocol="tcp" port="6940"/>
</service>
