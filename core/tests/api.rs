//! Every public item that this crate had in a release can be used as it was.
//!
//! The compiler is the judge, and `tests/released/README.md` says of what.

#![allow(warnings, unsafe_code, clippy::all, reason = "generated code that is never run")]

mod d06d988 {
    include!("../../tests/released/d06d988/api/lifesign_core.rs");
}

mod fb7c311 {
    include!("../../tests/released/fb7c311/api/lifesign_core.rs");
}
