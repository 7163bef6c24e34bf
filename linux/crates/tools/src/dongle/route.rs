//! The way to a dongle: its serial device, or the daemon that uses that device.

use std::path::{Path, PathBuf};

use lifesign_control::client::ask_tunnel;
use lifesign_control::protocol::{Picture, Response};
use lifesign_core::time::Duration;

use super::DongleError;
use super::line::{Line, LineErrorKind};
use crate::operate;

/// How long the daemon may take to answer.
const TIMEOUT: Duration = Duration::from_millis(5000);

/// A dongle of a daemon.
struct Used {
    link: String,
    device: PathBuf,
}

/// Opens `device`, through the daemon at `control` if that uses it.
pub fn open(device: &Path, speed: u32, control: &Path) -> Result<Line, DongleError> {
    let busy = match Line::open(device, speed) {
        Err(error) if matches!(error.kind(), LineErrorKind::Busy { .. }) => error,
        opened => return Ok(opened?),
    };
    let real = device.canonicalize().ok();
    let mut dongles = dongles(control).into_iter().flatten();
    tunnel(dongles.find(|it| it.device.canonicalize().ok() == real).ok_or(busy)?, control)
}

/// Opens a line to the only dongle of the daemon at `control`.
pub fn open_only(control: &Path) -> Result<Line, DongleError> {
    match <[Used; 1]>::try_from(dongles(control)?) {
        Ok([only]) => tunnel(only, control),
        Err(all) => Err(DongleError::Unfit(format!(
            "the daemon has {} dongles: name a device, such as /dev/ttyACM0",
            all.len()
        ))),
    }
}

fn dongles(control: &Path) -> Result<Vec<Used>, DongleError> {
    let unasked = |why| DongleError::Unfit(format!("no device is named, and {why}"));
    let Picture::Report(report) = operate::status(control).map_err(unasked)? else {
        return Ok(Vec::new());
    };
    let links = report.links.iter().filter(|link| link.dongle.is_some());
    let ports = links.flat_map(|link| link.ports.iter().map(|port| (&link.name, &port.device)));
    Ok(ports.map(|(link, device)| Used { link: link.clone(), device: device.into() }).collect())
}

fn tunnel(Used { link, device }: Used, control: &Path) -> Result<Line, DongleError> {
    let why = match ask_tunnel(control, link, TIMEOUT) {
        Ok((Response::Refused { reason }, _)) => reason,
        Ok((_, socket)) => return Ok(Line::tunnelled(device, socket)?),
        Err(error) => error.to_string(),
    };
    Err(DongleError::Failed(format!("reach {} through the daemon: {why}", device.display())))
}
