# These files are on the machine that runs Ansible, and the paths are seen from the playbook.

# The package, from `linux/package`. Left empty, the role expects that lifesign is installed.
lifesign_package: ""
# The key file, from `lifesign keygen`. Keep it in a vault.
lifesign_key: key
# What a witness server gets. Left empty, a node derives a key for it that can only vote, so the
# cluster's key never reaches it. Or name a file from `lifesign keygen --for-witness`.
lifesign_witness_key: ""
# The node that derives that key. Left empty, it is one that has got `lifesign_key` in this play,
# or else the first of the group `lifesign`.
lifesign_deriving_node: ""
# The configuration of all nodes, and the configuration of witness servers.
lifesign_settings: lifesign.toml
lifesign_witness_settings: lifesign-witness.toml
# Whether this host is a witness server.
lifesign_is_witness: "{{ 'lifesign_witness' in group_names }}"
# Nodes run new programs only if their own file names them. If the configuration has new services,
# agents, hooks or companion programs, say true: each node then gets the file and reloads it.
lifesign_has_new_programs: false
