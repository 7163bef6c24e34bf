# The module's `reloaded` would start a stopped unit, or fail. This command leaves such a unit alone,
# and never restarts one that can reload.
- name: Reload the key and the configuration
  ansible.builtin.command:
    cmd: systemctl try-reload-or-restart {{ lifesign_unit }}
  changed_when: true
