//! Asks a web server for a page, and reads only how it answers.

use std::io::{Read, Write};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use lifesign_core::time::Instant;

use super::{connect, left, said};
use crate::process::webhook::{LINE_LEN_MAX, status_in};
use crate::settings::webhook::Address;

/// Asks for the page at `address`, and waits for the answer until `end`.
pub(super) fn get(address: &Address, end: Instant) -> Result<String, String> {
    let ip = address.host.parse().unwrap_or(IpAddr::V4(Ipv4Addr::LOCALHOST));
    let mut stream = connect(SocketAddr::new(ip, address.port), end)?;
    let request = format!(
        "GET {} HTTP/1.1\r\nHost: {}\r\nUser-Agent: lifesign/{}\r\nConnection: close\r\n\r\n",
        address.path,
        address.authority,
        env!("CARGO_PKG_VERSION"),
    );
    stream.set_write_timeout(Some(left(end)?)).map_err(|error| said(&error))?;
    stream.write_all(request.as_bytes()).map_err(|error| format!("send: {}", said(&error)))?;
    let (mut line, mut buffer) = (Vec::new(), [0; 256]);
    while !line.contains(&b'\n') && (line.len() as u64) < LINE_LEN_MAX {
        // Each part of an answer may be late, and all of them together may not.
        stream.set_read_timeout(Some(left(end)?)).map_err(|error| said(&error))?;
        match stream.read(&mut buffer) {
            Ok(0) => break,
            Ok(len) => line.extend_from_slice(&buffer[..len]),
            Err(error) => return Err(format!("receive: {}", said(&error))),
        }
    }
    judge(&String::from_utf8_lossy(&line))
}

/// Returns what the first line of an answer says.
fn judge(answer: &str) -> Result<String, String> {
    // Only the first line may be whole.
    match answer.lines().next().and_then(status_in) {
        Some(status @ 200..=399) => Ok(format!("answers with status {status}")),
        Some(status) => Err(format!("answers with status {status}")),
        None => Err("does not answer in HTTP".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;
    use std::thread;

    use lifesign_core::time::Duration;

    use super::*;
    use crate::system::clock;

    /// Returns what comes of a server that answers so, or that says nothing.
    fn asked(answer: &'static str) -> Result<String, String> {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let server = thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            let _asked = stream.read(&mut [0; 1024]).unwrap();
            stream.write_all(answer.as_bytes()).unwrap();
            if answer.is_empty() {
                let _closed = stream.read_to_end(&mut Vec::new());
            }
        });
        let address = format!("http://127.0.0.1:{port}/up").parse().unwrap();
        let timeout_ms = if answer.is_empty() { 2_000 } else { 30_000 };
        let result = get(&address, clock::now() + Duration::from_millis(timeout_ms));
        server.join().unwrap();
        result
    }

    #[test]
    fn a_page_that_is_there_or_elsewhere_is_well() {
        assert_eq!(asked("HTTP/1.1 200 OK\r\n\r\n").unwrap(), "answers with status 200");
        assert!(asked("HTTP/1.0 302 Found\r\n\r\n").is_ok());
        assert_eq!(asked("HTTP/1.1 503 Busy\r\n\r\n").unwrap_err(), "answers with status 503");
        assert_eq!(asked("SSH-2.0\r\n").unwrap_err(), "does not answer in HTTP");
        assert_eq!(asked("").unwrap_err(), "receive: no answer in time");
    }
}
