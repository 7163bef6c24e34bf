//! The released names below `lifesign::system`.

pub mod clock {
    pub use lifesign_os::clock::{Timer, monotonic_us, now, tick_us, wall_us};
}

pub mod log {
    pub use lifesign_os::log::{Drain, Level, Logger, TEXT_LEN_MAX, channel};
}

pub mod persist {
    pub use lifesign_os::persist::{install, persist, prepare};
}

pub mod realtime {
    pub use lifesign_os::realtime::{Obtained, PRIORITY, Scheduling, enter, hurry};
}

pub mod service_manager {
    pub use lifesign_os::service_manager::Notifier;
}

pub mod socket_pair {
    pub use lifesign_os::socket_pair::pair;
}

pub mod stopwatch {
    pub use lifesign_os::stopwatch::Stopwatch;
}

pub mod text {
    pub use lifesign_os::text::{Page, Paint, WIDTH, list, span, times, unknown, wrap, wrap_to};
}
