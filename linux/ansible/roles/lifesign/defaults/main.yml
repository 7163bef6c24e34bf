# These files are on the machine that runs Ansible, and the paths are seen from the playbook.

# The package, from `linux/package`. Left empty, the role expects that lifesign is installed.
lifesign_package: ""
# The key file, from `lifesign keygen`. Keep it in a vault.
lifesign_key: key
# What a quorum server gets. Name a file from `lifesign keygen --for-witness`, which can only vote.
lifesign_witness_key: "{{ lifesign_key }}"
# The settings, the same on all servers; and those of quorum servers.
lifesign_settings: lifesign.toml
lifesign_witness_settings: lifesign-witness.toml
# Whether this host is a quorum server.
lifesign_is_witness: "{{ 'lifesign_witness' in group_names }}"
# Servers run new programs only if their own file names them. Where the settings have new services,
# agents, hooks or clients, say true: each server then gets the file and reads it again.
lifesign_has_new_programs: false
