- name: Start the daemon, if it does not run
  ansible.builtin.systemd_service:
    name: "{{ lifesign_unit }}"
    enabled: true
    state: started

# The module takes `activating` for started, so the play would pass with a daemon that cannot start.
- name: Wait until the daemon runs
  ansible.builtin.systemd_service:
    name: "{{ lifesign_unit }}"
  register: lifesign_after
  until: lifesign_after.status.ActiveState in lifesign_running_states
  retries: 30
  delay: 1
  when: not lifesign_was_running and not ansible_check_mode
