//! Arguments and help of the commands that replace those of Linux-HA heartbeat.

use std::net::IpAddr;
use std::path::PathBuf;

use clap::Args;
use lifesign_host::config::value::{adapter_said, host_said, name_said};
use lifesign_tools::linux_ha::{Choices, NodeAddress, Witness};

use super::ControlArgs;

pub(super) const IMPORT_EXAMPLES: &str = "\
Examples:
  lifesign import                                   convert /etc/ha.d
  lifesign import --key /etc/lifesign/key > /etc/lifesign.toml
  lifesign import --witness tiebreak=10.0.0.9 --address beta=10.0.0.2 /etc/ha.d
  lifesign import --witness tiebreak=10.0.0.9 /etc/keepalived/keepalived.conf backup.conf
  cibadmin --query > cib.xml; lifesign import cib.xml
  lifesign import --directives                      list how the directives of ha.cf are converted";

#[derive(Debug, Args)]
pub(crate) struct ImportArgs {
    /// What to convert: heartbeat's directory (with ha.cf, authkeys and haresources), a
    /// keepalived.conf, or Pacemaker's CIB as XML
    #[arg(value_name = "PATH", default_value = "/etc/ha.d")]
    pub(crate) directory: PathBuf,
    /// The keepalived.conf of each other node; the priorities in the files decide which node is
    /// preferred
    #[arg(value_name = "OTHER")]
    pub(crate) others: Vec<PathBuf>,
    /// Name of this host's node [default: as in PATH/nodeinfo, else the host name]
    #[arg(long, value_name = "NAME")]
    pub(crate) node: Option<String>,
    #[command(flatten)]
    pub(crate) choices: ChoiceArgs,
    /// Write the keys of authkeys to this new key file, and use it in the configuration
    ///
    /// The same authkeys gives the same key file on every node. Without this option, the
    /// configuration uses authkeys itself as its key file.
    #[arg(long, value_name = "FILE", conflicts_with = "key_file")]
    pub(crate) key: Option<PathBuf>,
    /// Replace an existing key file
    #[arg(long, requires = "key")]
    pub(crate) force: bool,
    /// Convert nothing; list how each directive of ha.cf is converted, and why
    #[arg(long)]
    pub(crate) directives: bool,
}

/// Choices that the files of Linux-HA leave open.
#[derive(Debug, Args)]
pub(crate) struct ChoiceArgs {
    /// IP address of a node, on the first interface or on INTERFACE; can be given several times
    #[arg(long = "address", value_name = "NODE[@INTERFACE]=IP", value_parser = address)]
    addresses: Vec<NodeAddress>,
    /// Witness that decides when the nodes lose contact: NAME=IP for a witness server, or NAME
    /// alone for a dongle on the serial line
    #[arg(long, value_name = "NAME[=IP]", value_parser = witness)]
    witness: Option<Witness>,
    /// Use no witness: two nodes that lose contact both hold all groups, as in Linux-HA
    #[arg(long, conflicts_with = "witness")]
    accept_split_brain: bool,
    /// Use this key file from `lifesign keygen`, instead of authkeys
    #[arg(long, value_name = "FILE")]
    key_file: Option<PathBuf>,
}

impl ChoiceArgs {
    /// Returns whether there is any choice.
    pub(crate) const fn is_some(&self) -> bool {
        let Self { addresses, witness, accept_split_brain, key_file } = self;
        !addresses.is_empty() || witness.is_some() || *accept_split_brain || key_file.is_some()
    }

    /// Returns the choices for the node `node`.
    pub(crate) fn choices(self, node: Option<String>) -> Choices {
        let Self { addresses, witness, accept_split_brain, key_file } = self;
        Choices { node, addresses, witness, accept_split_brain, key_file, keys_into: None }
    }
}

pub(super) const CL_STATUS_EXAMPLES: &str = "\
Examples:
  lifesign cl_status hbstatus
  lifesign cl_status nodestatus beta
  lifesign cl_status hbparameter -p deadtime
  lifesign cl_status hblinkstatus beta eth0
  ln -s lifesign /usr/bin/cl_status         lets old scripts call cl_status";

pub(super) const HB_STANDBY_EXAMPLES: &str = "\
Examples:
  lifesign hb_standby
  lifesign hb_standby foreign";

pub(super) const HB_TAKEOVER_EXAMPLES: &str = "\
Examples:
  lifesign hb_takeover
  lifesign hb_takeover local";

#[derive(Debug, Args)]
pub(crate) struct ClStatusArgs {
    #[command(flatten)]
    pub(crate) at: ControlArgs,
    /// The query and its arguments: hbstatus, listnodes, nodestatus NODE, nodetype NODE, nodeweight
    /// NODE, listhblinks NODE, hblinkstatus NODE LINK, clientstatus NODE CLIENT, rscstatus or
    /// hbparameter -p NAME; add -m for whole sentences
    #[arg(trailing_var_arg = true, allow_hyphen_values = true, value_name = "QUESTION")]
    pub(crate) words: Vec<String>,
}

#[derive(Debug, Args)]
pub(crate) struct SetArgs {
    #[command(flatten)]
    pub(crate) at: ControlArgs,
    /// Which groups: all, local (those that prefer this node), foreign (those that prefer another
    /// node) or failback (those that go back to the node that they prefer)
    #[arg(value_name = "SET", default_value = "all")]
    pub(crate) set: String,
}

/// Parses the value of `--address`.
fn address(text: &str) -> Result<NodeAddress, String> {
    let (place, ip) = text.split_once('=').ok_or("write NODE=IP or NODE@INTERFACE=IP")?;
    let (node, adapter) = match place.split_once('@') {
        Some((node, adapter)) => (node, Some(adapter_said(adapter)?)),
        None => (place, None),
    };
    Ok(NodeAddress { node: name_said(&node.to_lowercase())?, adapter, ip: host_said(ip)? })
}

/// Parses the value of `--witness`.
fn witness(text: &str) -> Result<Witness, String> {
    let (name, ip): (&str, Option<IpAddr>) = match text.split_once('=') {
        Some((name, ip)) => (name, Some(host_said(ip)?)),
        None => (text, None),
    };
    Ok(Witness { name: name_said(name)?, ip })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_and_witnesses_are_read() {
        let good = address("Beta@eth1=10.0.0.2").unwrap();
        assert_eq!((good.node.as_str(), good.adapter.as_deref()), ("beta", Some("eth1")));
        assert_eq!(address("beta=fd00::2").unwrap().adapter, None);
        for text in ["beta", "beta=", "=10.0.0.2", "beta@=10.0.0.2", "be ta=10.0.0.2"] {
            assert!(address(text).is_err(), "{text}");
        }
        assert_eq!(witness("dongle").unwrap().ip, None);
        assert!(witness("quorum=10.0.0.9").unwrap().ip.is_some());
        assert!(witness("quorum=here").is_err());
    }
}
