//! An event as the request that a receiver expects. Its text is never read as markup.

use lifesign_control::incident::Turn;
use lifesign_host::config::http::Format;
use serde_json::{Value, json};

/// The headers and the body of a request.
#[derive(Debug)]
pub(super) struct Message {
    pub(super) headers: Vec<(String, String)>,
    pub(super) body: String,
}

/// The fields of an event.
struct Event(Value);

impl Event {
    fn field(&self, name: &str) -> &str {
        self.0[name].as_str().unwrap_or_default()
    }

    fn origin(&self) -> String {
        format!("[{}] {}", self.field("cluster"), self.field("node"))
    }

    fn sentence(&self) -> String {
        format!("{}: {}", self.origin(), self.field("text"))
    }

    fn problem(&self) -> Option<Turn> {
        Turn::of(self.field("event"), self.field("state"), self.field("hook"))
    }

    /// Returns what the beginning and the end of a problem have in common, in at most 255 bytes.
    fn problem_key(&self) -> String {
        let kind = self.field("event");
        let subject = self.field(if kind == "alert" { "key" } else { kind });
        let interface =
            if self.field("hook").ends_with("_standby") { self.field("adapter") } else { "" };
        [self.field("cluster"), self.field("node"), kind, subject, interface].join("/")
    }
}

/// Returns the request for an event in `json`, unless the receiver has no use for it.
pub(super) fn message(format: Format, json: &str, routing_key: &str) -> Option<Message> {
    let event = Event(serde_json::from_str(json).unwrap_or_default());
    let header = |name: &str, value: &str| (name.to_owned(), value.to_owned());
    let mut headers = vec![header("Content-Type", "application/json")];
    let body = match format {
        Format::Json => json.to_owned(),
        Format::Slack => slack(&event).to_string(),
        Format::Teams => teams(&event).to_string(),
        Format::PagerDuty => pagerduty(&event, routing_key)?.to_string(),
        Format::Ntfy => {
            let is_urgent = matches!(event.problem(), Some(Turn::Begins(_)));
            headers = vec![
                header("Content-Type", "text/plain; charset=utf-8"),
                header("X-Title", &event.origin()),
                header("X-Priority", if is_urgent { "high" } else { "default" }),
            ];
            event.field("text").to_owned()
        }
    };
    Some(Message { headers, body })
}

/// Slack reads `<..>` as a link or a mention, also without `mrkdwn`.
fn slack(event: &Event) -> Value {
    let text = event.sentence().replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
    json!({ "text": text, "mrkdwn": false })
}

/// An Adaptive Card. A `TextRun`, unlike a `TextBlock`, has no Markdown.
fn teams(event: &Event) -> Value {
    let card = json!({
        "$schema": "http://adaptivecards.io/schemas/adaptive-card.json",
        "type": "AdaptiveCard",
        "version": "1.2",
        "body": [{
            "type": "RichTextBlock",
            "inlines": [{ "type": "TextRun", "text": event.sentence() }],
        }],
    });
    let kind = "application/vnd.microsoft.card.adaptive";
    json!({
        "type": "message",
        "attachments": [{ "contentType": kind, "contentUrl": null, "content": card }],
    })
}

/// The Events API v2. Each trigger may wake somebody, so only problems are sent.
fn pagerduty(event: &Event, routing_key: &str) -> Option<Value> {
    let mut body = json!({ "routing_key": routing_key, "dedup_key": event.problem_key() });
    match event.problem()? {
        Turn::Ends => body["event_action"] = "resolve".into(),
        Turn::Begins(severity) => {
            body["event_action"] = "trigger".into();
            body["payload"] = json!({
                "summary": event.sentence(),
                "source": event.field("node"),
                "severity": severity,
                "timestamp": event.field("time"),
                "custom_details": event.0,
            });
        }
    }
    Some(body)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn body(format: Format, fields: &Value) -> Option<Value> {
        let mut event = json!({ "cluster": "web", "node": "alpha", "text": "<!here> & *so*" });
        event.as_object_mut()?.extend(fields.as_object()?.clone());
        serde_json::from_str(&message(format, &event.to_string(), "key")?.body).ok()
    }

    #[test]
    fn text_stays_text_in_a_chat() {
        let slack = body(Format::Slack, &json!({})).unwrap();
        assert_eq!(slack["text"], "[web] alpha: &lt;!here&gt; &amp; *so*");
        let teams = body(Format::Teams, &json!({})).unwrap();
        let run = &teams["attachments"][0]["content"]["body"][0]["inlines"][0];
        assert_eq!(*run, json!({ "type": "TextRun", "text": "[web] alpha: <!here> & *so*" }));
    }

    #[test]
    fn the_end_of_a_problem_resolves_its_own_incident() {
        let of = |event: &str, subject: &str, state: &str| {
            let name = if event == "alert" { "key" } else { event };
            body(Format::PagerDuty, &json!({ "event": event, name: subject, "state": state }))
        };
        for (event, begins, ends) in
            [("alert", "raised", "over"), ("peer", "lost", "alive"), ("group", "stuck", "idle")]
        {
            let [first, last, other] = [("a", begins), ("a", ends), ("b", ends)]
                .map(|(subject, state)| of(event, subject, state).unwrap());
            assert_eq!([&first["event_action"], &last["event_action"]], ["trigger", "resolve"]);
            assert!(first["dedup_key"] == last["dedup_key"], "{first} {last}");
            assert!(first["dedup_key"] != other["dedup_key"], "{first} {other}");
        }
        assert_eq!(of("group", "www", "holding"), None);
    }
}
