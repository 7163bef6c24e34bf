- name: Write the wanted settings, if they are right
  ansible.builtin.copy:
    src: "{{ lifesign_settings }}"
    dest: /etc/lifesign/wanted.toml
    owner: root
    group: root
    mode: "0600"
    validate: lifesign check %s
  diff: false

- name: Look for present settings
  ansible.builtin.stat:
    path: /etc/lifesign.toml
  register: lifesign_present

# The first server that applies them gives them to the others. A new server comes after that, for
# the cluster has to know it before it starts.
- name: Bring changed settings into force
  ansible.builtin.shell:
    cmd: cmp -s /etc/lifesign/wanted.toml /etc/lifesign.toml || lifesign apply /etc/lifesign/wanted.toml
  register: lifesign_applied
  changed_when: lifesign_applied.stdout | length > 0
  throttle: 1
  when: lifesign_present.stat.exists and not lifesign_has_new_programs

- name: Install the settings on a new server, or those with new programs
  ansible.builtin.copy:
    src: /etc/lifesign/wanted.toml
    dest: /etc/lifesign.toml
    remote_src: true
    owner: root
    group: root
    mode: "0600"
  diff: false
  when: not lifesign_present.stat.exists or lifesign_has_new_programs
  notify: Read the settings again

- name: Start the daemon, if it does not run
  ansible.builtin.systemd_service:
    name: lifesign
    enabled: true
    state: started
