//! `lifesign top`: shows what the command draws on the terminal, and hands it keys.

use std::io::{self, IsTerminal};
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::ExitCode;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;

use lifesign_control::follow::Follower;
use lifesign_os::error_text;
use lifesign_os::text::Page;
use lifesign_tools::operate::Outcome;
use lifesign_tools::top::{Action, Effect, Top};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::{SigSet, Signal, raise};
use nix::sys::signalfd::{SfdFlags, SignalFd};

use super::grammar::StatusArgs;
use super::grammar::top::TopArgs;
use super::screen::Screen;
use super::{fail, status};

/// How often the daemon is asked at least, in milliseconds.
const REFRESH_MS: u16 = 1000;

/// Shows the screen until `q`, or until the terminal has gone. Where there is none, the status is
/// printed once.
pub(super) fn main(args: &TopArgs) -> ExitCode {
    let is_dumb = std::env::var("TERM").is_ok_and(|term| term == "dumb");
    if is_dumb || !io::stdout().is_terminal() || !io::stdin().is_terminal() {
        eprintln!("`lifesign top` needs a terminal; `lifesign status` prints this once");
        return status(&StatusArgs {
            at: args.at.clone(),
            json: false,
            verbose: false,
            watch: false,
            check: false,
        });
    }
    match run(&args.at.control) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => fail(&format!("use the terminal: {}", error_text(&error))),
    }
}

/// The results of actions, each of which has a thread of its own while it waits for the daemon.
struct Actions {
    tell: Sender<Result<Outcome, String>>,
    results: Receiver<Result<Outcome, String>>,
    rope: UnixStream,
    bell: UnixStream,
}

impl Actions {
    fn new() -> io::Result<Self> {
        let (tell, results) = channel();
        let (rope, bell) = UnixStream::pair()?;
        bell.set_nonblocking(true)?;
        Ok(Self { tell, results, rope, bell })
    }

    fn start(&self, action: Action, control: &Path) -> io::Result<()> {
        let (tell, rope, control) = (self.tell.clone(), self.rope.try_clone()?, control.to_owned());
        thread::Builder::new().name("act".into()).spawn(move || {
            let _ = tell.send(action.run(&control));
            let _ = io::Write::write(&mut &rope, &[0]);
        })?;
        Ok(())
    }

    fn finished(&self) -> Option<Result<Outcome, String>> {
        let _ = io::Read::read(&mut &self.bell, &mut [0; 8]);
        self.results.try_recv().ok()
    }
}

/// Catches what would end or stop the program, so that the terminal is given back first.
fn catch_signals() -> io::Result<SignalFd> {
    let caught: SigSet = [
        Signal::SIGHUP,
        Signal::SIGINT,
        Signal::SIGQUIT,
        Signal::SIGTERM,
        Signal::SIGTSTP,
        Signal::SIGWINCH,
    ]
    .into_iter()
    .collect();
    caught.thread_block()?;
    Ok(SignalFd::with_flags(&caught, SfdFlags::SFD_NONBLOCK | SfdFlags::SFD_CLOEXEC)?)
}

fn run(control: &Path) -> io::Result<()> {
    // Before any thread is there: each would get signals of its own.
    let signals = catch_signals()?;
    let follower = Follower::start(control)?;
    let actions = Actions::new()?;
    let page = Page::of(&io::stdout());
    let mut top = Top::default();
    let mut screen = Screen::enter()?;
    loop {
        follower.look();
        let (width, height) = Screen::size();
        screen.show(top.draw(page, width, height))?;
        let stdin = io::stdin();
        let mut wanted = [stdin.as_fd(), signals.as_fd(), follower.as_fd(), actions.bell.as_fd()]
            .map(|descriptor| PollFd::new(descriptor, PollFlags::POLLIN));
        // A signal that is not caught, such as the one to go on, only means another turn.
        let _ = poll(&mut wanted, PollTimeout::from(REFRESH_MS));
        let is_typed = wanted[0].any().unwrap_or(false);
        while let Ok(Some(signal)) = signals.read_signal() {
            match Signal::try_from(signal.ssi_signo.cast_signed()) {
                Ok(Signal::SIGWINCH) => screen.forget()?,
                Ok(Signal::SIGTSTP) => {
                    screen.leave();
                    raise(Signal::SIGSTOP)?;
                    screen.take()?;
                }
                _ => return Ok(()),
            }
        }
        if let Some(sight) = follower.news() {
            top.see(sight);
        }
        if let Some(result) = actions.finished() {
            top.finish(result);
        }
        if !is_typed {
            continue;
        }
        let Some(keys) = Screen::keys() else { return Ok(()) };
        // One key at a time: a text that was pasted by mistake must not answer a question.
        match keys.first().map(|key| top.press(*key)) {
            Some(Effect::Quit) => return Ok(()),
            Some(Effect::Do(action)) => actions.start(action, control)?,
            Some(Effect::Show) | None => {}
        }
        if top.asks() {
            Screen::drop_keys();
        }
    }
}
