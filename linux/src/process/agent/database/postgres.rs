//! `lifesign:postgres`.

use std::io;

use super::{Operation, Reply, Request};

pub(super) fn run(_: Operation, _: &Request) -> io::Result<Reply> {
    Err(io::ErrorKind::Unsupported.into())
}
