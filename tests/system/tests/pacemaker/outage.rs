//! How long a client waits after a crash: with Pacemaker, and then with the imported configuration.

use lifesign_system_tests::figures;

use super::{Site, with_pacemaker};

const NODES: &[&str] = &["alpha", "beta", "gamma"];
/// Without fencing, which would add the time of the device.
const ONE_ADDRESS: &str = "primitive ip ADDRESS 10.77.0.100\n\
    property further: stonith-enabled=false\nrsc_defaults resource-stickiness=100\n";

impl Site {
    /// Crashes the holder, notes the outage under the name `program`, and returns the node.
    fn crash_holder(&mut self, program: &str) -> String {
        let client = self.trial.client();
        self.trial.await_that("the client is served", |trial| {
            client.last_arrival_us().is_some() && trial.lab().holders(0).len() == 1
        });
        let holder = self.trial.lab().holders(0).concat();
        let begun_us = self.trial.lab().now_us();
        self.crash(&holder);
        let crashed_us = self.trial.lab().now_us();
        self.trial
            .await_that("it is served again", |_| client.last_arrival_us() > Some(crashed_us));
        let outage_us = client.log().longest_outage_us(begun_us, self.trial.lab().now_us());
        figures::note(&format!("{program}: {} ms without an answer", outage_us / 1000));
        self.trial.lab().set_cables(&holder, true);
        holder
    }
}

#[test]
fn a_client_is_served_again_after_each_crash() {
    let rounds = if figures::are_wanted() { 5 } else { 1 };
    with_pacemaker(NODES, ONE_ADDRESS, |site| {
        site.import();
        for _ in 0..rounds {
            let crashed = site.crash_holder("Pacemaker");
            site.start_pacemaker(&crashed);
            site.await_pacemaker();
        }
        NODES.iter().for_each(|node| site.crash(node));
        for node in NODES {
            site.trial.lab().set_cables(node, true);
            site.start_lifesign(node);
        }
        for _ in 0..rounds {
            site.trial.await_that("all is good", |it| NODES.iter().all(|node| it.is_good(node)));
            let crashed = site.crash_holder("lifesign");
            site.start_lifesign(&crashed);
        }
    });
}
