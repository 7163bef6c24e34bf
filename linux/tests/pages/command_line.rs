//! Command lines of the pages, judged by the program's own grammar.

use clap::error::ErrorKind;

/// Returns the words of each call of lifesign in `script`, whoever calls it.
pub(crate) fn of_script(script: &str) -> Vec<Vec<String>> {
    let script = script.replace("\\\n", " ");
    let lines = script.lines().flat_map(commands);
    lines.filter_map(|words| ours(&words)).collect()
}

/// Splits a line as a shell does, as far as the pages need it: into commands, and these into words.
fn commands(line: &str) -> Vec<Vec<String>> {
    let mut commands = vec![Vec::new()];
    let (mut word, mut quote, mut is_word) = (String::new(), None, false);
    for letter in line.chars().chain([' ']) {
        match (quote, letter) {
            (Some(end), _) if letter == end => quote = None,
            (Some(_), _) => word.push(letter),
            (None, '\'' | '"') => (quote, is_word) = (Some(letter), true),
            (None, '#') if !is_word => break,
            (None, '|' | '&' | ';' | '>') => {
                let ended = core::mem::take(&mut is_word).then(|| core::mem::take(&mut word));
                commands.last_mut().unwrap().extend(ended);
                commands.push(Vec::new());
            }
            (None, ' ') if is_word => {
                commands.last_mut().unwrap().push(core::mem::take(&mut word));
                is_word = false;
            }
            (None, ' ') => {}
            (None, _) => {
                word.push(letter);
                is_word = true;
            }
        }
    }
    commands
}

/// Returns the command without what stands before lifesign, if it is one of lifesign.
fn ours(words: &[String]) -> Option<Vec<String>> {
    let words = words.strip_prefix(&["sudo".to_owned()]).unwrap_or(words);
    let is_cargo = words.starts_with(&["cargo", "run"].map(str::to_owned))
        && !words.iter().any(|word| word == "-p" || word == "--bin");
    match words.first()?.as_str() {
        "lifesign" | "target/dist/lifesign" => Some(words.to_vec()),
        "cargo" if is_cargo => {
            let at = words.iter().position(|word| word == "--")?;
            Some([&["lifesign".to_owned()], &words[at + 1..]].concat())
        }
        _ => None,
    }
}

/// Judges a command line; one that `is_whole` has all that it needs, others name a command.
///
/// # Errors
/// What the program would say.
pub(crate) fn judge(words: &[String], is_whole: bool) -> Result<(), String> {
    let Err(error) = lifesign::cli::command().try_get_matches_from(words) else { return Ok(()) };
    match error.kind() {
        ErrorKind::DisplayHelp | ErrorKind::DisplayVersion => Ok(()),
        ErrorKind::MissingRequiredArgument
        | ErrorKind::MissingSubcommand
        | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand
            if !is_whole =>
        {
            Ok(())
        }
        _ => Err(error.to_string().lines().next().unwrap_or_default().to_owned()),
    }
}

#[test]
fn calls_are_found_in_scripts() {
    let said = |script: &str| -> Vec<String> {
        of_script(script).iter().map(|words| words.join("_")).collect()
    };
    assert_eq!(said("sudo lifesign status | jq .groups   # lifesign why"), ["lifesign_status"]);
    assert_eq!(said("cargo run --release -- demo --json"), ["lifesign_demo_--json"]);
    assert_eq!(said("cargo run -p lifesign-tests --bin simulate -- 4711"), [""; 0]);
    assert_eq!(said("install x y && lifesign why \\\n  'a b' > c"), ["lifesign_why_a b"]);
    let wrong = ["lifesign", "stats"].map(str::to_owned);
    assert!(judge(&wrong, false).unwrap_err().contains("unrecognized subcommand"));
}
