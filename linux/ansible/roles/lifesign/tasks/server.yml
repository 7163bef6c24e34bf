- name: Write the wanted configuration, if it is valid
  ansible.builtin.copy:
    src: "{{ lifesign_settings }}"
    dest: /etc/lifesign/wanted.toml
    owner: root
    group: root
    mode: "0600"
    # With status 1 the daemon runs the file, and raises an alert.
    validate: sh -c 'lifesign check "$1" || test $? = 1' sh %s
  diff: false

- name: Look for an existing configuration
  ansible.builtin.stat:
    path: /etc/lifesign.toml
  register: lifesign_present

- name: Decide whether the daemon can apply the configuration
  ansible.builtin.set_fact:
    lifesign_applies: "{{ lifesign_was_running and lifesign_present.stat.exists and not lifesign_has_new_programs }}"

# The first node that applies it sends it to the others. New and stopped nodes come after
# that, for the cluster has to know a node before it starts.
- name: Activate a changed configuration
  ansible.builtin.shell:
    cmd: cmp -s /etc/lifesign/wanted.toml /etc/lifesign.toml || lifesign apply /etc/lifesign/wanted.toml
  register: lifesign_applied
  changed_when: lifesign_applied.rc == 0 and lifesign_applied.stdout | length > 0
  failed_when: lifesign_applied.rc != 0 and 'no quorum' not in lifesign_applied.stdout
  throttle: 1
  when: lifesign_applies

- name: Install the configuration on a new or stopped node, or one that has new programs
  ansible.builtin.copy:
    src: "{{ lifesign_settings }}"
    dest: /etc/lifesign.toml
    owner: root
    group: root
    mode: "0600"
  diff: false
  when: not lifesign_applies
  notify: Reload the key and the configuration

- name: Start the daemon
  ansible.builtin.import_tasks: start.yml

- name: Activate a changed configuration, if the stopped nodes were needed for a quorum
  ansible.builtin.shell:
    cmd: cmp -s /etc/lifesign/wanted.toml /etc/lifesign.toml || lifesign apply /etc/lifesign/wanted.toml
  register: lifesign_applied_later
  changed_when: lifesign_applied_later.stdout | length > 0
  # A daemon that has just started is not heard at once.
  until: "'no quorum' not in lifesign_applied_later.stdout"
  retries: 10
  delay: 2
  throttle: 1
  when: lifesign_applied.rc | default(0) != 0
