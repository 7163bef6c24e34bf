//! Rules on node attributes.

use super::pairs::Pairs;
use super::xml::Element;
use crate::import::account::settled;

/// How deep rules may refer to each other.
const DEEPEST: usize = 16;

/// A node of the cluster.
#[derive(Debug)]
pub(super) struct Node<'c> {
    pub(super) element: Element<'c>,
    pub(super) name: &'c str,
    pub(super) attributes: Pairs<'c>,
}

impl<'c> Node<'c> {
    pub(super) const fn is(&self, name: &str) -> bool {
        self.name.eq_ignore_ascii_case(name)
    }

    /// Returns an attribute of this one of `all` nodes. One that none has may be set at run time.
    pub(super) fn attribute(&self, name: &str, all: &[Self]) -> Attribute<'c> {
        match (name, self.attributes.peek(name)) {
            ("#uname", _) => Attribute::Is(self.name),
            ("#id", _) => Attribute::Is(self.element.id()),
            ("#kind", _) => Attribute::Is("cluster"),
            (_, Some(pair)) => {
                let remark = "Rules are translated with the values that these node attributes have \
                              now. If a program changes one, write a health check for it.";
                pair.take();
                pair.element.note_option(name, settled(remark));
                Attribute::Is(pair.value)
            }
            _ if all.iter().any(|it| it.attributes.peek(name).is_some()) => Attribute::Undefined,
            _ => Attribute::Unknown,
        }
    }
}

/// What is known of a node attribute.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Attribute<'c> {
    Is(&'c str),
    Undefined,
    Unknown,
}

/// Returns for each of the `nodes` whether a rule holds, if the CIB alone tells.
pub(super) fn on_each<'c>(rule: Element<'c>, nodes: &[Node<'c>]) -> Option<Vec<bool>> {
    nodes.iter().map(|node| holds(rule, &|name| node.attribute(name, nodes), 0)).collect()
}

/// Returns whether a rule holds with these attributes, and takes it if that is known.
pub(super) fn holds<'c>(
    rule: Element<'c>,
    attribute: &dyn Fn(&str) -> Attribute<'c>,
    depth: usize,
) -> Option<bool> {
    if depth > DEEPEST
        || !rule.spend(16)
        || rule.children().any(|it| !matches!(it.tag(), "rule" | "expression"))
    {
        return None;
    }
    let inner = rule.named("rule").inspect(|it| _ = it.get("score"));
    let inner = inner.map(|it| holds(it, attribute, depth + 1));
    let own = rule.named("expression").map(|it| compare(it, attribute(it.get("attribute")?)));
    let results: Vec<bool> = inner.chain(own).collect::<Option<_>>()?;
    Some(match rule.take().get("boolean-op") {
        Some("or") => results.contains(&true),
        _ => !results.contains(&false),
    })
}

fn compare(expression: Element<'_>, attribute: Attribute<'_>) -> Option<bool> {
    let (operation, kind) = (expression.take().get("operation")?, expression.get("type"));
    let other = expression.get("value").unwrap_or_default();
    let is_literal = expression.get("value-source").is_none_or(|it| it == "literal");
    let order = match (operation, attribute) {
        _ if attribute == Attribute::Unknown || !is_literal || kind == Some("version") => {
            return None;
        }
        ("defined", _) => return Some(attribute != Attribute::Undefined),
        ("not_defined", _) => return Some(attribute == Attribute::Undefined),
        (_, Attribute::Is(own))
            if kind.map_or(matches!(operation, "eq" | "ne"), |it| it == "string") =>
        {
            own.to_lowercase().cmp(&other.to_lowercase())
        }
        (_, Attribute::Is(own)) => own.parse::<f64>().ok()?.partial_cmp(&other.parse().ok()?)?,
        _ => return Some(operation == "ne"),
    };
    Some(match operation {
        "eq" => order.is_eq(),
        "ne" => order.is_ne(),
        "lt" => order.is_lt(),
        "lte" => order.is_le(),
        "gt" => order.is_gt(),
        "gte" => order.is_ge(),
        _ => return None,
    })
}
