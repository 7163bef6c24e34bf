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

# An inventory may name a derived file as the `lifesign_key` of a witness server.
- name: Decide whether the key is derived
  ansible.builtin.set_fact:
    lifesign_derives: >-
      {{ true if lifesign_is_witness and not lifesign_witness_key
         and lifesign_key_text is not match('# The key of witness ') else false }}

- name: Write the key
  ansible.builtin.copy:
    src: "{{ lifesign_witness_key if lifesign_is_witness and lifesign_witness_key else lifesign_key }}"
    dest: /etc/lifesign/key
    owner: root
    group: root
    mode: "0600"
  diff: false
  register: lifesign_key_written
  when: not lifesign_derives
  notify: Reload the key and the configuration

- name: Give the witness server a key of its own
  ansible.builtin.include_tasks: witness_key.yml
  when: lifesign_derives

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
