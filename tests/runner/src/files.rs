//! Files of a test, which go away with their values.

use std::fs::{self, File};
use std::path::PathBuf;
use std::sync::atomic::{AtomicU32, Ordering};

/// A temporary folder.
#[derive(Debug)]
pub struct Folder {
    /// Where it is.
    pub path: PathBuf,
}

impl Folder {
    /// Makes one with `name` in its name.
    ///
    /// # Panics
    /// If the directory for temporary files cannot be written to.
    #[must_use]
    pub fn new(name: &str) -> Self {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let count = COUNT.fetch_add(1, Ordering::Relaxed);
        let unique = format!("lifesign-{name}-{}-{count}", std::process::id());
        let path = std::env::temp_dir().join(unique);
        fs::create_dir(&path).expect("a temporary folder");
        Self { path }
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        let _gone = fs::remove_dir_all(&self.path);
    }
}

/// A file of zeros beside the test's program: a temporary folder may have no direct I/O.
#[derive(Debug)]
pub struct Image(pub PathBuf);

impl Image {
    /// Makes one of `len` bytes with `name` in its name.
    ///
    /// # Panics
    /// If the folder of the program cannot be written to.
    #[must_use]
    pub fn new(name: &str, len: u64) -> Self {
        let name = format!("{name}-{}.image", std::process::id());
        let path = std::env::current_exe().expect("this program").with_file_name(name);
        File::create(&path).and_then(|file| file.set_len(len)).expect("a file");
        Self(path)
    }
}

impl Drop for Image {
    fn drop(&mut self) {
        let _gone = fs::remove_file(&self.0);
    }
}
