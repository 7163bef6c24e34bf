//! What would go wrong on this machine, for `lifesign check`.

use std::fs;

use nix::unistd::{AccessFlags, access};

use super::access::{rules, rules_file};
use super::error::Result;
use super::instance::Instance;
use super::{Request, data, files, overlay, replace};

/// Returns one line for each finding.
pub(super) fn check(instance: &Instance, request: &Request) -> Result<String> {
    let Instance { config, config_file, data, .. } = instance;
    data::check_usable(instance)?;
    let mut lines = Vec::new();
    let start = config_file.with_file_name("start.conf");
    let is_auto = |line: &str| line.split('#').next().is_some_and(|it| it.trim() == "auto");
    if files::text(&start).is_ok_and(|text| text.lines().any(is_auto)) {
        let start = start.display();
        lines.push(format!("the init system starts PostgreSQL too; write `manual` into {start}"));
    }
    for (name, value) in overlay::forced(instance).chain(overlay::MANAGED.map(|name| (name, ""))) {
        let same = match value {
            "on" => ["on", "true", "yes", "1"],
            "off" => ["off", "false", "no", "0"],
            _ => [value; 4],
        };
        // That one is needed for a restore, and to look into the archive.
        if name != "restore_command" && config.get(name).is_some() && !config.is(name, &same) {
            lines.push(format!("lifesign overrides {name}; remove it from PostgreSQL's settings"));
        }
    }
    if let Some(listed) = config.get("listen_addresses") {
        let mut needed = vec![request.address_of(&request.node)?];
        needed.extend(request.service_addresses()?);
        needed.retain(|ip| {
            let fitting = ["*", if ip.is_ipv4() { "0.0.0.0" } else { "::" }, &ip.to_string()];
            !listed.split(',').any(|it| fitting.contains(&it.trim()))
        });
        lines
            .extend(needed.first().map(|ip| format!("listen_addresses lacks {ip}; set it to '*'")));
    }
    if data::databases_and_tables(instance)?.iter().any(|it| files::name(it).ends_with("_init")) {
        lines.push("each promotion empties the unlogged tables; SET LOGGED what must stay".into());
    }
    let file = rules_file(instance);
    let directory = file.with_file_name("");
    let nodes: Vec<_> = request.servers()?.into_iter().map(|(_, ip)| ip).collect();
    let wanted = rules(instance, &nodes)?;
    if !fs::read(&file).is_ok_and(|text| text == wanted)
        && access(&directory, AccessFlags::W_OK).is_err()
    {
        let directory = directory.display();
        lines.push(format!("replicas cannot be admitted; let PostgreSQL write to {directory}"));
    }
    let parent = data.parent().unwrap_or(data);
    lines.extend(replace::check_space(parent, files::size(data)).err().map(|it| it.to_string()));
    Ok(lines.join("\n"))
}
