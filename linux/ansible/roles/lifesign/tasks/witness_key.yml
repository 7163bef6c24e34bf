- name: Choose the node that derives the key
  ansible.builtin.set_fact:
    lifesign_deriver: "{{ lifesign_deriving_node or (lifesign_keyed + groups.get('lifesign', [])) | first | default('') }}"
  vars:
    lifesign_keyed: >-
      {{ ansible_play_hosts | map('extract', hostvars)
         | selectattr('lifesign_key_written.checksum', 'defined')
         | selectattr('lifesign_key_written.checksum', 'eq', lifesign_key_text | hash('sha1'))
         | map(attribute='inventory_hostname') | list }}

# The comparison refuses a node with an older key, or with that of another cluster.
- name: Derive the key on that node
  ansible.builtin.shell:
    cmd: sha256sum --check --status && lifesign keygen --for-witness {{ lifesign_number }} /etc/lifesign/key
    stdin: "{{ lifesign_key_text | hash('sha256') }}  /etc/lifesign/key"
  vars:
    lifesign_number: >-
      {{ lookup('ansible.builtin.file', lifesign_witness_settings)
         | regex_findall(lifesign_number_line) | first | default(1) }}
  delegate_to: "{{ lifesign_deriver or inventory_hostname }}"
  register: lifesign_derived
  check_mode: false
  changed_when: false
  failed_when: false
  no_log: true

# In check mode, the node has not got a new key or package.
- name: Say that the key cannot be derived yet
  ansible.builtin.debug:
    msg: >-
      The node '{{ lifesign_deriver }}' lacks lifesign or the present `lifesign_key`. Set up the nodes
      first or in the same play, or set `lifesign_deriving_node` or `lifesign_witness_key`.
  changed_when: true
  failed_when: not ansible_check_mode
  when: lifesign_derived.rc | default(1) != 0

- name: Write the derived key
  ansible.builtin.copy:
    content: "{{ lifesign_derived.stdout }}\n"
    dest: /etc/lifesign/key
    owner: root
    group: root
    mode: "0600"
  diff: false
  no_log: true
  when: lifesign_derived.rc | default(1) == 0
  notify: Reload the key and the configuration
