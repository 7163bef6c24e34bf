galaxy_info:
  role_name: lifesign
  author: the lifesign developers
  description: Installs lifesign and activates its configuration, without a restart
  license: MIT OR Apache-2.0
  min_ansible_version: "2.14"
  platforms:
    - name: Debian
      versions: [bookworm]
dependencies: []
