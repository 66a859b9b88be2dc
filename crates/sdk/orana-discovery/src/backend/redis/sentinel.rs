//! Redis Sentinel: asks the sentinels for the master, and notices when they name another one.
//!
//! The module `sentinel` of the crate `redis` opens sockets of its own, without our limits and certificates, and
//! does not notice a failover while the old master still answers.

use std::sync::Arc;
use std::time::Duration;

use redis::{Value, cmd};
use tokio::time::sleep;

use super::failure::{error_code, error_text};
use super::server_connection::ServerConnection;
use super::settings::RedisSettings;
use super::socket::SocketMonitor;
use crate::backend::reconnect_loop::{SessionError, with_jitter};
use crate::backend::server_address::ServerAddress;

/// How often a sentinel is asked whether the master is still the same.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Asks one sentinel for the master with a name.
pub(super) struct SentinelClient {
    settings: Arc<RedisSettings>,
    master_name: Arc<str>,
    sentinel: ServerAddress,
    connection: Option<ServerConnection>,
}

impl SentinelClient {
    pub(super) fn new(settings: Arc<RedisSettings>, master_name: Arc<str>, sentinel: ServerAddress) -> SentinelClient {
        SentinelClient {
            settings,
            master_name,
            sentinel,
            connection: None,
        }
    }

    /// The address of the master.
    pub(super) async fn master(&mut self) -> Result<ServerAddress, SessionError> {
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => ServerConnection::open(&self.settings, &self.sentinel).await?,
        };
        let name = &*self.master_name;
        let question = cmd("SENTINEL").arg("get-master-addr-by-name").arg(name).take();
        let mut reply = connection.request(&question).await?;
        // The credentials are those of the master. Most sentinels have none and reject any.
        if error_text(&reply).is_some_and(|text| error_code(&text) == "NOAUTH") {
            connection.authenticate(&self.settings).await?;
            reply = connection.request(&question).await?;
        }
        let master = parse_master(name, reply)?;
        self.connection = Some(connection);
        Ok(master)
    }

    /// Ends the connection to `master` when the sentinels name another one. The old master may accept writes for
    /// a long time after that, and they would be lost.
    pub(super) async fn watch(mut self, master: ServerAddress, monitor: Arc<SocketMonitor>) {
        loop {
            sleep(with_jitter(POLL_INTERVAL)).await;
            match self.master().await {
                Ok(named) if named == master => {}
                Ok(named) => {
                    return monitor.fail(format!("the sentinels have replaced the master {master} by {named}"));
                }
                Err(error) => {
                    tracing::debug!(sentinel = %self.sentinel, ?error, "cannot ask a sentinel, trying the next one");
                    self.use_next_sentinel();
                }
            }
        }
    }

    fn use_next_sentinel(&mut self) {
        let sentinels = &self.settings.servers;
        let mut later = sentinels.iter().skip_while(|sentinel| **sentinel != self.sentinel);
        if let Some(next) = later.nth(1).or(sentinels.first()) {
            self.sentinel = next.clone();
        }
    }
}

fn parse_master(name: &str, reply: Value) -> Result<ServerAddress, SessionError> {
    if let Some(text) = error_text(&reply) {
        return Err(SessionError::Rejected(format!(
            "the server does not name a master: {text}; `redis-client=sentinel` needs the addresses of sentinels, \
             and their password if they have one"
        )));
    }
    match redis::from_redis_value::<Option<(String, u16)>>(reply) {
        Ok(Some((host, port))) => Ok(ServerAddress {
            host: host.into(),
            port,
        }),
        Ok(None) => Err(SessionError::Rejected(format!(
            "the sentinel knows no master `{name}`; set `master.name`"
        ))),
        Err(_) => Err(SessionError::Unreachable("invalid reply to `SENTINEL`".into())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reply_of_a_sentinel_is_an_address_or_a_reason() {
        let parse = |bytes: &[u8]| parse_master("shop", redis::parse_redis_value(bytes).unwrap());
        let master = parse(b"*2\r\n$3\r\n::1\r\n$4\r\n6380\r\n").unwrap();
        assert_eq!(master.to_string(), "[::1]:6380");
        for (reply, part) in [
            (&b"*-1\r\n"[..], "no master `shop`; set `master.name`"),
            (b"-ERR unknown command\r\n", "needs the addresses of sentinels"),
            (b"*2\r\n$1\r\nh\r\n$5\r\n70000\r\n", "invalid reply"),
        ] {
            let error = format!("{:?}", parse(reply).unwrap_err());
            assert!(error.contains(part), "{error}");
        }
    }
}
