//! The released names below `lifesign::web`.

pub mod client {
    pub use lifesign_web::client::main;
}

pub mod command_line {
    pub use lifesign_web::command_line::{PORT, main};
}

pub mod metrics {
    pub use crate::copies::displays::render_metrics as render;
    pub use lifesign_web::metrics::CONTENT_TYPE;
}
