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
    /// Add a random key: it is accepted from now on, but does not sign yet
    #[arg(long, conflicts_with = "force")]
    pub(crate) add: bool,
    /// Make a key that encrypts what members send each other, instead of one that signs it
    #[arg(long)]
    pub(crate) encrypt: bool,
    /// Use the key that has this number: sign, or encrypt, with it
    #[arg(long, value_name = "ID", conflicts_with_all = ["force", "add", "encrypt"])]
    pub(crate) sign: Option<u8>,
    /// Remove the key that has this number
    #[arg(long, value_name = "ID", conflicts_with_all = ["force", "add", "encrypt", "sign"])]
    pub(crate) remove: Option<u8>,
    /// Print the key file of this witness, 1 to 3, with which it can vote and do nothing else
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u8).range(1..=3))]
    #[arg(conflicts_with_all = ["force", "add", "encrypt", "sign", "remove"])]
    pub(crate) for_witness: Option<u8>,
    /// Write the key file of the witness here, instead of printing it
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
