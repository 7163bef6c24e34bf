//! The result of an import, whose mistakes are told by the lines of the input.

use lifesign_host::config::Config;
use lifesign_host::config::keepalived::{Fault, FaultExt, Place};
use lifesign_host::config::mistake::{Mistake, MistakeExt};

use super::account::ImportError;
use super::text::Text;

/// The text of the settings, and from which line of the input each part of it is.
#[derive(Debug, Default)]
pub(crate) struct Output {
    pub(crate) text: Text,
    origins: Vec<(usize, Place)>,
}

impl Output {
    /// Returns the text, whose next part is made from the line at `place`.
    pub(crate) fn from(&mut self, place: &Place) -> &mut Text {
        self.origins.push((self.text.len(), place.clone()));
        &mut self.text
    }

    /// Returns the text, or what is wrong with it, by the lines of the input.
    pub(crate) fn finish(self) -> Result<String, ImportError> {
        let text = self.text.into_text();
        let Err(mistakes) = Config::parse("settings.toml", &text) else { return Ok(text) };
        let fault = |mistake: &Mistake| {
            let (_, place) = self.origins.iter().rfind(|(at, _)| *at <= mistake.offset())?;
            let parts = [mistake.title(), mistake.detail()].into_iter().filter(|it| !it.is_empty());
            let what =
                format!("lifesign cannot take this: {}", parts.collect::<Vec<_>>().join(": "));
            Some(Fault::new(place, what, "change it in a copy of the file"))
        };
        let faults: Option<Vec<Fault>> = mistakes.list().iter().map(fault).collect();
        Err(faults.map_or(ImportError::Settings(mistakes), ImportError::Faults))
    }
}
