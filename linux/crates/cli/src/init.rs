//! `lifesign init`: asks on the terminal.

use std::io::{self, BufRead, IsTerminal, Write};
use std::process::ExitCode;

use lifesign_tools::init::facts::Facts;
use lifesign_tools::init::surroundings::Here;
use lifesign_tools::init::{Administrator, InitError, Question, first, join};

use super::grammar::init::InitArgs;
use super::{fail, fail_to_load, fail_usage, print_text};

/// Makes settings, or fetches them.
pub(super) fn main(args: &InitArgs) -> ExitCode {
    let (places, here) = (args.places(), (&Facts::here(), &Here as &_));
    let mut terminal = Terminal { explained: None };
    let outcome = match &args.join {
        Some(from) => join::run(from, args.code.as_deref(), &places, here, &mut terminal),
        None => first::run(&args.given(), &places, args.wait, here, &mut terminal),
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(InitError::Answer(why)) => fail_usage(&why),
        Err(InitError::Failed(why)) => fail(&why),
        Err(InitError::Settings(error)) => fail_to_load(&error),
    }
}

/// Whoever sits at standard input and output.
struct Terminal {
    /// The question that was asked last. Its explanation need not be read twice.
    explained: Option<&'static str>,
}

impl Terminal {
    /// Returns a line, or nothing at the end of the input.
    fn line(prompt: &str) -> Option<String> {
        print!("{prompt}");
        // Without the prompt the answer is as good.
        let _ = io::stdout().flush();
        let mut answer = String::new();
        let len = io::stdin().lock().read_line(&mut answer).ok().filter(|len| *len > 0)?;
        answer.truncate(len);
        Some(answer.trim().to_owned())
    }
}

impl Administrator for Terminal {
    fn is_there(&self) -> bool {
        io::stdin().is_terminal()
    }

    fn ask(&mut self, question: &Question) -> Option<String> {
        if !self.is_there() {
            return None;
        }
        if self.explained.replace(question.text) != Some(question.text) {
            print_text(&format!("\n{}", question.text));
            question.help.lines().for_each(|line| print_text(&format!("  {line}")));
        }
        loop {
            match Self::line("> ") {
                Some(answer) if answer.is_empty() => {}
                answer => return answer,
            }
        }
    }

    fn agrees(&mut self, question: &str) -> bool {
        let answer = Self::line(&format!("{question}? [Y/n] "));
        answer.is_some_and(|it| matches!(it.to_lowercase().as_str(), "" | "y" | "yes"))
    }

    fn say(&mut self, text: &str) {
        print_text(text);
    }
}
