//! A quorum disk as the witness of two servers.

mod model;
