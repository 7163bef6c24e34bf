//! Every public item that this crate had in a release can be used as it was.
//!
//! The compiler is the judge, and `tests/released/README.md` says of what.

#![allow(warnings, unsafe_code, clippy::all, reason = "generated code that is never run")]

mod fb7c311 {
    include!("../../../tests/released/fb7c311/api/lifesign_node.rs");
}
