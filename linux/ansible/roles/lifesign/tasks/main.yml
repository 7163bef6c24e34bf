# Nothing here restarts the daemon: that would move its groups.
# Keys and configurations are written with `diff: false`, or --diff would print their secrets.
- name: Install the package
  ansible.builtin.include_tasks: install.yml
  when: lifesign_package | length > 0

- name: Make the folder of the key
  ansible.builtin.file:
    path: /etc/lifesign
    state: directory
    owner: root
    group: root
    mode: "0700"

- name: Write the key
  ansible.builtin.copy:
    src: "{{ lifesign_witness_key if lifesign_is_witness else lifesign_key }}"
    dest: /etc/lifesign/key
    owner: root
    group: root
    mode: "0600"
  diff: false
  notify: Reload the key and the configuration

- name: Look whether the daemon runs
  ansible.builtin.systemd_service:
    name: "{{ lifesign_unit }}"
  register: lifesign_before

# Before the nodes, which ask a new witness before they accept a configuration that names it.
- name: Set up the witness server
  ansible.builtin.include_tasks: witness.yml
  when: lifesign_is_witness

- name: Set up the node
  ansible.builtin.include_tasks: server.yml
  when: not lifesign_is_witness
