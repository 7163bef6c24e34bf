//! The screen, word for word, and what the keys do.

use lifesign_control::report::sample::good;
use lifesign_control::report::{Decision, FailoverReport, GroupRole};

use super::*;

fn looking_at(report: Status) -> Top {
    let mut top = Top::default();
    top.see(Sight::Picture(Picture::Report(Box::new(report))));
    top
}

fn safe() -> Status {
    let mut report = good();
    report.groups[0].failover =
        Some(FailoverReport { successor: Some("beta".to_owned()), obstacle: None });
    report
}

fn press(top: &mut Top, keys: &str) -> Vec<Effect> {
    keys.chars().map(|letter| top.press(Key::Letter(letter))).collect()
}

#[test]
fn a_usual_terminal_shows_everything_that_matters() {
    let expected = "\
GOOD  alpha holds www, all members are alive
cluster web, seen from alpha, up 3 days 4 h

  GROUP  HOLDER  SINCE         WHY
  www    alpha   2 h 03 min    the group has started

SURVIVES the next failure
  if alpha fails, beta takes www

  MEMBER  STATE      lan  ADDRESS  ROLE
  alpha   this node       -        holds www
  beta    alive      *    -        standby for www
  quorum  alive      *    -        witness
  calm: no heartbeats have arrived yet

LATELY
  2 h 03 min ago  www: holding, because the group has started






s standby  t takeover  m maintenance  w why  ? help  q quit";
    let lines = looking_at(safe()).draw(Page::PLAIN, 80, 24);
    let lines: Vec<&str> = lines.iter().map(|line| line.trim_end()).collect();
    assert_eq!(lines.join("\n"), expected);
}

#[test]
fn a_group_in_maintenance_is_marked_with_the_time_left() {
    let mut report = safe();
    report.groups[0].maintenance_left_ms = Some(61_000);
    let lines = looking_at(report).draw(Page::PLAIN, 80, 24);
    assert!(lines.iter().any(|it| it.contains("maintenance") && it.contains("1 min 01 s")));
}

#[test]
fn no_screen_is_too_small_and_nothing_reaches_the_terminal_but_letters() {
    let mut report = safe();
    let text = "\x1b]0;title\x07\x1b[2J \u{9b}31m and so on ".repeat(20);
    report.decisions.push(Decision { ago_ms: 0, text: text.clone() });
    report.groups[0].reason = text;
    let mut top = looking_at(report);
    for keys in ["", "w", "?", "s"] {
        press(&mut top, keys);
        for (width, height) in [(1, 1), (10, 3), (80, 24), (300, 90)] {
            let lines = top.draw(Page::PLAIN, width, height);
            assert_eq!(lines.len(), height);
            for line in lines {
                assert!(line.chars().count() <= width, "{line}");
                assert!(!line.contains(char::is_control), "{line:?}");
            }
        }
        top.press(Key::Escape);
    }
}

#[test]
fn an_action_asks_once_and_only_yes_is_a_yes() {
    let mut top = looking_at(safe());
    assert_eq!(press(&mut top, "sn"), [Effect::Show, Effect::Show]);
    assert_eq!(press(&mut top, "s"), [Effect::Show]);
    let foot = top.draw(Page::PLAIN, 80, 24)[22].clone();
    assert_eq!(foot, "SURE?  move all groups away from alpha [y/N]");
    let [Effect::Do(action)] = &press(&mut top, "y")[..] else { panic!("nothing is done") };
    assert_eq!(action.question(), "move all groups away from alpha");
    press(&mut top, "t");
    assert!(!top.asks(), "one action at a time");
    top.finish(Err("no".to_owned()));
    assert_eq!(top.draw(Page::PLAIN, 80, 24)[22], "NOT DONE  no");
    top.press(Key::Down);
    press(&mut top, "m");
    let foot = top.draw(Page::PLAIN, 80, 24)[22].clone();
    assert!(foot.starts_with("SURE?  maintenance of www for 1 h 00 min: "), "{foot}");
    assert_eq!(press(&mut top, "nq"), [Effect::Show, Effect::Quit]);
}

#[test]
fn why_is_told_for_the_chosen_group() {
    let mut report = safe();
    report.groups.push(lifesign_control::report::sample::held("mail", "alpha", GroupRole::Holding));
    let mut top = looking_at(report);
    for _ in 0..5 {
        top.press(Key::Down);
    }
    press(&mut top, "w");
    assert_eq!(top.draw(Page::PLAIN, 80, 24)[0], "mail is held by alpha (token 17)");
    top.press(Key::Escape);
    assert!(top.draw(Page::PLAIN, 80, 24)[0].starts_with("GOOD"));
}

#[test]
fn a_daemon_that_has_gone_is_waited_for() {
    let mut top = looking_at(safe());
    top.see(Sight::Gone("no lifesign daemon is running".to_owned()));
    let lines = top.draw(Page::PLAIN, 80, 24);
    assert_eq!(lines[0], "NO ANSWER  no lifesign daemon is running; waiting for the next one");
    press(&mut top, "s");
    assert!(!top.asks());
    top.see(Sight::Picture(Picture::Report(Box::new(safe()))));
    assert!(top.draw(Page::PLAIN, 80, 24)[0].starts_with("GOOD"));
}

#[test]
fn the_screen_shows_the_whole_cluster() {
    let (mut top, (picture, parts)) =
        (Top::default(), lifesign_control::report::sample::with_overview(safe()));
    top.see(Sight::Picture(picture));
    let lines = top.draw(Page::PLAIN, 80, 24);
    assert!(parts.iter().all(|part| lines.iter().any(|line| line.contains(part))), "{lines:#?}");
}
