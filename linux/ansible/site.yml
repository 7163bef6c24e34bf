# An example of a play: every node and witness server of one cluster.
#
#   ansible-playbook --inventory hosts.ini site.yml
#
#   [lifesign]
#   alpha
#   beta
#   [lifesign_witness]
#   tiebreak
- name: Keep virtual IPs on exactly one node
  hosts: lifesign:lifesign_witness
  become: true
  roles:
    - lifesign
