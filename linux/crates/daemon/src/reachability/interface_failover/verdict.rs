//! Verdicts on adapters, for people and for machines.

use lifesign_core::network::Verdict;
use lifesign_net::virtual_ip::AdapterStatus;

/// Returns the word for a verdict.
pub(super) const fn word(verdict: Verdict) -> &'static str {
    match verdict {
        Verdict::Well => "well",
        Verdict::NoCarrier => "no-carrier",
        Verdict::Mute => "mute",
        Verdict::Port => "port",
        Verdict::Peer => "peer",
        Verdict::Network => "network",
        Verdict::Alone => "alone",
        Verdict::Unknown => "unknown",
    }
}

/// Returns what a verdict says of an adapter, as the rest of a sentence.
pub(super) const fn said(verdict: Verdict) -> &'static str {
    match verdict {
        Verdict::Well => "is healthy",
        Verdict::NoCarrier => "passes no traffic",
        Verdict::Mute => "receives heartbeats, but no peer receives its own",
        Verdict::Port => {
            "receives nothing, although peers are alive: check its switch port and the path"
        }
        Verdict::Peer => "is healthy; a peer's interface there is silent",
        Verdict::Network => "receives nothing, and neither do the peers: the network has failed",
        Verdict::Alone => "cannot be tested: no peer on this network is alive",
        Verdict::Unknown => "cannot be tested: there is no peer on this network to compare with",
    }
}

/// Returns the same, or that the adapter is gone.
pub(super) fn said_of(verdict: Verdict, adapter: &AdapterStatus) -> String {
    let text =
        if verdict == Verdict::NoCarrier && !adapter.is_there { "is gone" } else { said(verdict) };
    text.to_owned()
}
