- name: Write the configuration of the witness server, if it is valid
  ansible.builtin.copy:
    src: "{{ lifesign_witness_settings }}"
    dest: /etc/lifesign-witness.toml
    owner: root
    group: root
    mode: "0600"
    validate: lifesign check %s
  diff: false
  register: lifesign_witness_written

- name: Start the daemon
  ansible.builtin.import_tasks: start.yml

- name: Say that a changed configuration waits for a restart
  ansible.builtin.debug:
    msg: "The new configuration is active after: systemctl restart lifesign-witness. Do it while all nodes are up."
  when: lifesign_witness_written is changed and lifesign_was_running
