- name: Write the settings of the quorum server, if they are right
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

- name: Say that changed settings wait for a restart
  ansible.builtin.debug:
    msg: "The new settings count after: systemctl restart lifesign-witness. Do it while all servers are up."
  when: lifesign_witness_written is changed and lifesign_was_running
