lifesign_unit: "{{ 'lifesign-witness' if lifesign_is_witness else 'lifesign' }}"
# A daemon that fails at every start is `activating` for ever, since systemd keeps restarting it.
lifesign_running_states: [active, reloading]
lifesign_was_running: "{{ lifesign_before.status.ActiveState | default('') in lifesign_running_states }}"
lifesign_key_text: "{{ lookup('ansible.builtin.file', lifesign_key, rstrip=false) }}"
# The configuration of a witness server gives its number in such a line.
lifesign_number_line: '(?m)^\s*witness\s*=\s*(\d)'
