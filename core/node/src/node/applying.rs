//! Files that [go to all servers](crate::apply): which one this server works on, and the notes
//! between its leader and the others.

use lifesign_core::engine::Wish;
use lifesign_core::node::NodeId;
use lifesign_core::time::Instant;

use super::Node;
use crate::apply::{Application, FileId, Here, Input, Part, Refusal, Stage, Step};
use crate::effect::{Effect, Effects, Note};
use crate::engine::{Call, Driven};

/// The last file that was given to this server, and the one that it has a part in.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Applying {
    pub(super) own: Option<Application>,
    part: Option<Part>,
}

impl<E: Driven> Node<E> {
    /// Begins with a file that this server was given for all; in a trial they only judge it. Say
    /// by [`Input::Read`] how it is.
    ///
    /// # Errors
    /// The server that is applying another file.
    pub fn begin_apply(&mut self, is_trial: bool, now: Instant) -> Result<(), NodeId> {
        self.begin_input(now);
        let me = self.me();
        let (applying, here, _) = self.applying();
        if applying.own.as_ref().is_some_and(|own| !own.is_over()) {
            return Err(me);
        }
        let is_busy = |it: &&Part| it.is_writing() || (it.leader != me && it.is_active(here.now));
        if let Some(part) = applying.part.as_ref().filter(is_busy) {
            return Err(part.leader);
        }
        (applying.own, applying.part) = (Some(Application::new(is_trial, here)), None);
        Ok(())
    }

    /// Calls off the file that this server was given, and returns whether that was in time.
    pub fn call_off_apply(&mut self, now: Instant) -> bool {
        self.begin_input(now);
        let (applying, here, _) = self.applying();
        let is_in_time =
            applying.own.as_mut().is_some_and(|it| it.give_up(Refusal::CalledOff, here));
        self.continue_apply();
        is_in_time
    }

    pub(super) fn handle_apply(&mut self, input: Input) {
        let me = self.me();
        let (Applying { own, part }, here, _) = self.applying();
        match (input, part) {
            (Input::Read(result), part) => {
                let Some(own) = own.as_mut().filter(|it| it.stage == Stage::Reading) else {
                    return;
                };
                own.handle_read(result, here.now);
                *part = own.file.map(|file| Part::new(file, me, Step::Judge, here));
                part.iter_mut().for_each(|part| part.handle_judged(Ok(())));
            }
            (Input::Judged(file, result), Some(part)) if part.file == file => {
                part.handle_judged(result);
            }
            (Input::Written(result), Some(part)) => {
                let is_written = result.is_ok();
                part.handle_written(result);
                if is_written {
                    self.reload.is_applied = true;
                    self.begin_reload();
                }
            }
            (Input::Judged(..) | Input::Written(_), _) => {}
        }
    }

    /// Takes in what the server `from` asks this one to do with a file. Of two that apply a file at
    /// once, the one that is further, or else the first by name, goes on.
    pub(super) fn handle_offer(&mut self, from: NodeId, file: FileId, step: Step) {
        let (has_file, comes_first) = (self.config.has_file, self.config.outranked.contains(from));
        let me = self.me();
        let (Applying { own, part }, here, out) = self.applying();
        let mut refuse =
            |why| out.push(Effect::Note(Note::Answer { file, step, refusal: Some(why) }));
        if !has_file {
            return refuse(Refusal::NoFile);
        }
        if let Some(own) = own.as_mut().filter(|own| !own.is_over()) {
            let is_early = matches!(own.stage, Stage::Reading | Stage::Judging);
            if comes_first || !is_early || step != Step::Judge {
                return refuse(Refusal::Rival);
            }
            own.give_up(Refusal::Rival, here);
        }
        let is_it = |it: &Part| (it.file, it.leader) == (file, from);
        let is_taken = |it: &Part| {
            let may_replace = step == Step::Judge && [from, me].contains(&it.leader);
            !is_it(it) && (it.is_writing() || (it.is_active(here.now) && !may_replace))
        };
        if part.as_ref().is_some_and(is_taken) {
            return;
        }
        // Offered after a while, it is judged anew: this machine may have changed.
        part.take_if(|it| !is_it(it) || (step == Step::Judge && !it.is_active(here.now)));
        let part = part.get_or_insert_with(|| Part::new(file, from, step, here));
        part.handle_asked(step, out, here.now);
    }

    pub(super) fn handle_answer(
        &mut self,
        from: NodeId,
        (file, step): (FileId, Step),
        refusal: Option<Refusal>,
    ) {
        if let Some(own) = self.apply.own.as_mut().filter(|own| own.file == Some(file)) {
            own.handle_answer(from, step, refusal);
        }
    }

    /// Asks and answers until something has to be waited for.
    pub(super) fn continue_apply(&mut self) {
        let me = self.me();
        while self.apply.own.is_some() || self.apply.part.is_some() {
            let (Applying { own, part }, here, out) = self.applying();
            if let Some((file, step)) = own.as_mut().and_then(|own| own.poll_question(here)) {
                out.push(Effect::Note(Note::Offer { file, step }));
                let own_part = part.as_mut().filter(|it| (it.file, it.leader) == (file, me));
                own_part.into_iter().for_each(|part| part.handle_asked(step, out, here.now));
            }
            let answer =
                part.as_mut().and_then(|it| Some((it.leader, it.file, it.poll_answer(here, out)?)));
            if let Some(wish) = own.as_mut().and_then(|own| own.wish.take()) {
                self.set_wish(wish);
            }
            let Some((leader, file, (step, refusal))) = answer else { return };
            if leader != me {
                return self.out.push(Effect::Note(Note::Answer { file, step, refusal }));
            }
            self.handle_answer(me, (file, step), refusal);
        }
    }

    fn set_wish(&mut self, wish: Wish) {
        self.reload.wish = None;
        self.call(Call::Wish(self.reload.own.limit(wish)));
    }

    fn applying(&mut self) -> (&mut Applying, Here<'_>, &mut Effects) {
        let (engine, reload) = (&*self.engine, &self.reload);
        let is_settled = !reload.is_reading() && reload.running == engine.config().digest;
        let here = Here {
            engine,
            file: is_settled.then(|| reload.error.as_deref().map_or(Ok(reload.own.id), Err)),
            is_in_force: engine.settings_in_force().1 && reload.own.digest == reload.running,
            is_saved: !self.saving.has_record(),
            now: self.now,
        };
        (&mut self.apply, here, &mut self.out)
    }
}
