//! The single failures that a configuration cannot survive, however well its nodes are.

use lifesign_core::node::NodeId;
use lifesign_os::text::list;

use super::model::fence::means_against;
use super::{Config, Group};

impl Config {
    /// Returns why a group does not survive the failure of every member, as a sentence. Its
    /// `holder` decides which replicas are remote.
    pub fn lack_of_failover(&self, group: &Group, holder: Option<NodeId>) -> Option<String> {
        let names = |is_meant: &dyn Fn(NodeId) -> bool| -> Vec<&str> {
            self.members().filter(|(member, _)| is_meant(*member)).map(|(_, name)| name).collect()
        };
        let needed = names(&|it| !self.quorum.is_met_by(self.quorum.members().without(it)));
        let unfenced = names(&|it| {
            group.fences_servers()
                && group.prefer.contains(&it)
                && means_against(self, it).is_empty()
        });
        let remote = names(&|it| group.prefer.contains(&it) && group.is_remote(it, holder));
        if self.quorum.nodes().len() == 1 {
            Some("the cluster has one node".to_owned())
        } else if !needed.is_empty() {
            Some(format!("if {} fails, the quorum is lost", needed.join(" or ")))
        } else if let [only] = group.prefer[..] {
            Some(format!("only {} may hold {}", self.name_of(only), group.name))
        } else if !remote.is_empty() && remote.len() + 1 == group.prefer.len() {
            Some(format!("only the operator moves {} to {}", group.name, remote.join(" or ")))
        } else {
            (!unfenced.is_empty())
                .then(|| format!("only the operator can fence {}", list(&unfenced)))
        }
    }
}
