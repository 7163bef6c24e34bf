//! Arguments and help of `lifesign keygen`.

use std::path::PathBuf;

use clap::Args;

#[derive(Debug, Args)]
pub(crate) struct KeygenArgs {
    /// Key file
    #[arg(default_value = "/etc/lifesign/key")]
    pub(crate) path: PathBuf,
    /// Replace an existing file and all its keys
    #[arg(long)]
    pub(crate) force: bool,
    /// Add a random key, which is accepted from other members but not yet used for sending
    #[arg(long, conflicts_with = "force")]
    pub(crate) add: bool,
    /// Create a key that encrypts the frames between members, instead of only signing them
    #[arg(long)]
    pub(crate) encrypt: bool,
    /// Use the key with this number to sign or encrypt outgoing frames
    #[arg(long, value_name = "ID", conflicts_with_all = ["force", "add", "encrypt"])]
    pub(crate) sign: Option<u8>,
    /// Remove the key that has this number
    #[arg(long, value_name = "ID", conflicts_with_all = ["force", "add", "encrypt", "sign"])]
    pub(crate) remove: Option<u8>,
    /// Derive and print the key file for witness 1, 2 or 3; its keys only allow the witness to vote
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u8).range(1..=3))]
    #[arg(conflicts_with_all = ["force", "add", "encrypt", "sign", "remove"])]
    pub(crate) for_witness: Option<u8>,
    /// Write the witness's key file to this path, instead of printing it
    #[arg(long, value_name = "FILE", requires = "for_witness")]
    pub(crate) output: Option<PathBuf>,
}

pub(super) const KEYGEN_EXAMPLES: &str = "\
Examples:
  lifesign keygen /etc/lifesign/key
  lifesign keygen --add /etc/lifesign/key
  lifesign keygen --sign 2 /etc/lifesign/key
  lifesign keygen --remove 1 /etc/lifesign/key
  lifesign keygen --add --encrypt /etc/lifesign/key
  lifesign keygen --for-witness 1 --output witness.key /etc/lifesign/key";
