//! The role and the rules of `pg_hba.conf` by which a primary admits the other servers.

use std::net::IpAddr;
use std::path::PathBuf;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use lifesign_host::config::key::hmac;
use sha2::{Digest, Sha256};

use super::error::Result;
use super::instance::Instance;
use super::senders::{self, Senders};
use super::session::Session;
use super::{Request, files, processes};

pub(super) const ROLE: &str = "lifesign_replication";
/// The end of each of our rules.
const MARK: &str = "# kept by lifesign";
/// What `pg_rewind` calls.
const FUNCTIONS: &str = "pg_ls_dir(text, boolean, boolean), pg_stat_file(text, boolean), \
    pg_read_binary_file(text), pg_read_binary_file(text, bigint, bigint, boolean)";

/// What a standby calls that synchronises slots.
pub(super) const SNAPSHOT: &str = "pg_log_standby_snapshot()";
/// Loading a dump can take these rights away: it makes the database `postgres` anew.
const HAS_RIGHTS: &str = "rolcanlogin AND rolreplication \
    AND pg_has_role(oid, 'pg_checkpoint', 'usage') \
    AND pg_has_role(oid, 'pg_read_all_stats', 'usage') \
    AND has_database_privilege(oid, 'postgres', 'connect') \
    AND has_function_privilege(oid, 'pg_read_binary_file(text)', 'execute')";

/// A file of ours with the password.
pub(super) const PASSWORD: &str = "password";
/// The same for a WAL receiver that would tell it to anybody. The next monitor removes it.
pub(super) const PASSWORD_FOR_ONE_LOGIN: &str = "password-once";

/// Saves the password in our file `name`, and returns its path.
pub(super) fn save_password(instance: &Instance, name: &str, password: &str) -> Result<PathBuf> {
    let file = instance.own.join(name);
    files::write(&file, format!("*:*:*:{ROLE}:{password}\n")).map(|_| file)
}

pub(super) fn rules_file(instance: &Instance) -> PathBuf {
    let default = || instance.config_file.with_file_name("pg_hba.conf");
    instance.config.get("hba_file").map_or_else(default, PathBuf::from)
}

/// Returns what `pg_hba.conf` should have. The first rule that matches counts, so ours lead, and
/// no rule of the user lets our role stream from an address that is not `admitted`.
pub(super) fn rules(instance: &Instance, admitted: &[IpAddr]) -> Result<Vec<u8>> {
    let mut text = Vec::new();
    for ip in admitted {
        let bits = if ip.is_ipv4() { 32 } else { 128 };
        let rule = format!("host replication,postgres {ROLE} {ip}/{bits} scram-sha-256 {MARK}\n");
        text.extend(rule.bytes());
    }
    text.extend(format!("host replication {ROLE} all reject {MARK}\n").bytes());
    text.extend(files::without_lines(&rules_file(instance), |it| it.trim_end().ends_with(MARK))?);
    Ok(text)
}

/// Admits the servers of the group with the first of `passwords`.
pub(super) fn admit(
    instance: &Instance,
    request: &Request,
    session: &mut Session,
    passwords: &[String],
) -> Result<()> {
    let Some(secret) = passwords.first().map(|it| verifier(it)) else { return Ok(()) };
    let role = format!("pg_authid WHERE rolname = '{ROLE}'");
    if !session.has(&format!("{role} AND rolpassword = '{secret}' AND {HAS_RIGHTS}"))? {
        let verb = if session.has(&role)? { "ALTER" } else { "CREATE" };
        session.ask(&format!(
            "SET lock_timeout = '1s'; SET log_min_duration_statement = -1; \
             SET log_min_error_statement = panic; \
             BEGIN; {verb} ROLE {ROLE} LOGIN REPLICATION PASSWORD '{secret}'; \
             GRANT pg_checkpoint, pg_read_all_stats TO {ROLE}; \
             GRANT CONNECT ON DATABASE postgres TO {ROLE}; \
             GRANT EXECUTE ON FUNCTION {FUNCTIONS} TO {ROLE}; COMMIT"
        ))?;
    }
    if instance.syncs_slots()
        && session.is(&format!(
            "NOT has_function_privilege('{ROLE}', to_regprocedure('{SNAPSHOT}'), 'execute')"
        ))?
    {
        session.ask(&format!("GRANT EXECUTE ON FUNCTION {SNAPSHOT} TO {ROLE}"))?;
    }
    let (senders, servers) = (Senders::ask(session)?, request.servers()?);
    let detours = senders.review_detours(&senders::agents(session)?, &instance.own, &servers)?;
    let admitted: Vec<IpAddr> = servers.iter().map(|(_, ip)| *ip).chain(detours).collect();
    if files::write(&rules_file(instance), rules(instance, &admitted)?)? {
        processes::reload(instance)?;
    }
    senders.end_strangers(session, &admitted)
}

/// Returns what the server keeps of a password (RFC 5802), so that no statement has the password.
/// It has 256 random bits, and so needs neither a random salt nor more than one iteration.
fn verifier(password: &str) -> String {
    let salted = hmac(password.as_bytes(), &format!("{ROLE}\0\0\0\x01"));
    let stored = STANDARD.encode(Sha256::digest(hmac(&salted, "Client Key")));
    let server = STANDARD.encode(hmac(&salted, "Server Key"));
    format!("SCRAM-SHA-256$1:{}${stored}:{server}", STANDARD.encode(ROLE))
}
