//! Every public item that this crate or the firmware had in a release can be used as it was, and
//! no crate has a public item besides.
//!
//! The compiler is the judge of the first, and `tests/released/README.md` says of what.

#[path = "api/additions.rs"]
mod additions;
#[path = "api/surface.rs"]
mod surface;

#[allow(warnings, unsafe_code, clippy::all, reason = "generated code that is never run")]
mod d06d988 {
    include!("../../tests/released/d06d988/api/lifesign.rs");
}

#[allow(warnings, unsafe_code, clippy::all, reason = "generated code that is never run")]
mod d06d988_firmware {
    include!("../../tests/released/d06d988/api/lifesign_firmware.rs");
}

#[allow(warnings, unsafe_code, clippy::all, reason = "generated code that is never run")]
mod fb7c311 {
    include!("../../tests/released/fb7c311/api/lifesign.rs");
}

#[allow(warnings, unsafe_code, clippy::all, reason = "generated code that is never run")]
mod fb7c311_firmware {
    include!("../../tests/released/fb7c311/api/lifesign_firmware.rs");
}
