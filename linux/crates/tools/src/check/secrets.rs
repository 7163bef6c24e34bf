//! A password in a file that others can read.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use lifesign_host::config::redact::source::line_of_secret;

/// Returns a warning if the file at `path`, which has the text `source`, is such a one.
pub(super) fn warning(path: &str, source: &str) -> Option<String> {
    let (file, root) = (Path::new(path).metadata().ok()?, Path::new("/").metadata().ok()?);
    let readers = if file.gid() == root.gid() { 0o004 } else { 0o044 };
    let line = line_of_secret(source).filter(|_| file.mode() & readers != 0)?;
    Some(format!(
        "{path}:{line} seems to have a password, and other users can read the file: move the \
         password to `secrets`, or run `chmod 600 {path}`"
    ))
}

#[cfg(test)]
mod tests {
    use std::fs::{self, Permissions};
    use std::os::unix::fs::PermissionsExt;

    use lifesign_test_runner::files::Folder;

    use super::*;

    #[test]
    fn a_password_is_warned_of_while_others_can_read_it() {
        let folder = Folder::new("check-secrets");
        let path = folder.path.join("a.toml");
        fs::write(&path, "").unwrap();
        let warned = |mode, source| {
            fs::set_permissions(&path, Permissions::from_mode(mode)).unwrap();
            warning(path.to_str().unwrap(), source)
        };
        let secret = "parameters = { options = 'pass=hush' }";
        assert!(warned(0o644, secret).is_some_and(|said| !said.contains("hush")));
        assert_eq!([warned(0o600, secret), warned(0o644, "name = 'a'")], [None, None]);
    }
}
