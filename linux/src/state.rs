//! The released names below `lifesign::state`.

pub mod admin {
    pub use crate::copies::state::Keep;
    pub use lifesign_host::state::admin::{Kept, machine};
}

pub mod agreed {
    pub use crate::copies::numbers::{Agreed, AgreedFile, Text};
    pub use lifesign_host::state::active_config::LastRead;
}

pub mod promises {
    pub use lifesign_host::state::promises::{ASSUMED, LongestPromise};
}

pub mod recording {
    pub use crate::copies::state::Recorded;
    pub use lifesign_host::state::recording::ring::{RING_LEN, Waker};
    pub use lifesign_host::state::recording::{Health, Plan, Recorder, directory, open};

    pub use crate::settings::value::{LEAST_BOUND, MOST_BOUND};

    pub mod block {
        pub use lifesign_host::state::recording::block::{
            Blocks, FormatError, HEAD_LEN, Kind, LONGEST_BLOCK, MAGIC, Next, Origin, PREFIX_LEN,
            VERSION, prefix, write,
        };
    }

    pub mod entry {
        pub use crate::copies::state::Addition;
        pub use lifesign_host::state::recording::entry::{
            Entry, Keys, Note, Penalty, Start, WRONG_TAG, Wrote, check, judgement, judgement_text,
        };
    }

    pub mod pack {
        pub use lifesign_host::state::recording::pack::{LONGEST_PACKED, Packer};
    }

    pub mod writer {
        pub use lifesign_host::state::recording::writer::{Writer, list, segments};
    }
}

pub mod tested_lines {
    pub use crate::copies::state::TestedLines;
}

pub mod tokens {
    pub use lifesign_host::state::tokens::{Reservation, StateError};
}
