# The module's `reloaded` would start a stopped unit, or fail. This command leaves such a unit alone,
# and never restarts one that can reload.
- name: Read the key and the settings again
  ansible.builtin.command:
    cmd: systemctl try-reload-or-restart {{ lifesign_unit }}
  changed_when: true
