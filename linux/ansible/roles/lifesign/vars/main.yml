lifesign_unit: "{{ 'lifesign-witness' if lifesign_is_witness else 'lifesign' }}"
# A daemon that fails at every start is `activating` for ever, since systemd keeps restarting it.
lifesign_running_states: [active, reloading]
lifesign_was_running: "{{ lifesign_before.status.ActiveState | default('') in lifesign_running_states }}"
