//! Service addresses for which the kernel of this machine would answer ARP when it must not.

use lifesign_host::config::Config;
use lifesign_host::precondition::network::sysctl;
use lifesign_net::virtual_ip::netlink::Netlink;
use lifesign_net::virtual_ip::{Place, ServiceAddress};

/// Returns a warning for each service address on loopback, as for direct routing, for which this
/// machine answers ARP although another server holds it.
pub(super) fn answered_for_loopback(settings: &Config) -> Vec<String> {
    let listed = Netlink::open().and_then(|mut it| Ok((it.adapters()?, it.addresses()?)));
    let Ok((adapters, installed)) = listed else { return Vec::new() };
    let is_loopback = |index| adapters.iter().any(|it| it.index == index && it.loopback);
    let services = settings.groups.iter().flat_map(|group| &group.addresses);
    let warning = |service: &ServiceAddress| {
        installed
            .iter()
            .find(|it| it.ip == service.ip && it.ip.is_ipv4() && is_loopback(it.index))?;
        let place = Place::find(service, &adapters, &installed, |ip| ip == service.ip)?;
        let ignores = |name| sysctl(service.ip, name, "arp_ignore").is_some_and(|it| it > 0);
        (place.is_ethernet() && !ignores(&place.name) && !ignores("all")).then(|| {
            format!(
                "{} is on lo, so this host answers ARP for it on {} also as a standby; set \
                 net.ipv4.conf.all.arp_ignore = 1 and arp_announce = 2, or delete it from lo",
                service.ip, place.name
            )
        })
    };
    services.filter_map(warning).collect()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use lifesign_host::config::sample::EXAMPLE;
    use lifesign_net::namespace::{Users, cable, enter};

    use super::*;
    use crate::check::Check;
    use lifesign_net::virtual_ip::lease::Enforcer;
    use lifesign_net::virtual_ip::netlink::Installed;

    fn unanswered(settings: &Config) -> Vec<String> {
        let me = settings.node("alpha").unwrap();
        let check = Check::new(settings, Enforcer::Bpf).on_this_machine(settings, me);
        check.warnings.into_iter().filter(|it| it.contains("does not answer ARP")).collect()
    }

    #[test]
    fn an_adapter_whose_kernel_would_not_answer_is_named_with_the_setting() {
        let name = "check::arp::tests::\
                    an_adapter_whose_kernel_would_not_answer_is_named_with_the_setting";
        let Some(_) = enter(name, Users::New).unwrap() else { return };
        cable::lay_silent("near", "far", &[([10, 77, 0, 1].into(), 24)]).unwrap();
        let with = |text: &str| {
            let source = EXAMPLE.replace("10.77.0.100/24", text);
            assert!(source.contains(text));
            Config::parse("test.toml", &source).unwrap()
        };
        let near = with("10.77.0.100/24");
        let far = with("10.78.0.100/32@near");
        let set = |adapter: &str, value: u32| {
            let path = format!("/proc/sys/net/ipv4/conf/{adapter}/arp_ignore");
            fs::write(path, value.to_string()).unwrap();
        };
        for (value, count) in [(0, [0, 0]), (1, [0, 0]), (2, [0, 1]), (3, [0, 0]), (8, [1, 1])] {
            set("near", value);
            assert_eq!([&near, &far].map(|it| unanswered(it).len()), count, "{value}");
        }
        let on_loopback = Installed { index: 1, ip: [10, 77, 0, 100].into(), prefix: 32 };
        Netlink::open().unwrap().add_address(on_loopback, false, None).unwrap();
        for (value, count) in [(0, 1), (1, 0)] {
            set("near", value);
            assert_eq!(answered_for_loopback(&near).len(), count, "{value}");
        }
        set("all", 8);
        assert_eq!(
            unanswered(&near),
            ["www: no client would reach 10.77.0.100 on near: with \
              net.ipv4.conf.all.arp_ignore = 8 this host does not answer ARP for it; \
              set that to 0 or 1"]
        );
    }
}
