//! `orana registry clean`: removes the expired entries of a Redis registry, once or at an interval.

use std::io::{self, Write};
use std::time::Duration;

use clap::Args;
use orana_core::ServiceUrl;
use orana_discovery::backend::clean_redis;

use crate::args::grammar::parse_duration;
use crate::discovery::registry::{block_on, parse_registry};
use crate::failure::{CommandError, FailureKind};

#[derive(Args, Debug)]
pub(crate) struct CleanCommand {
    /// Registry URL, such as redis://127.0.0.1:6379
    #[arg(value_name = "URL")]
    registry: String,
    /// Keep running and repeat at this interval, such as 30s
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    every: Option<Duration>,
}

impl CleanCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let url = parse_registry(&self.registry).map_err(|error| CommandError::new(FailureKind::Usage, error))?;
        if url.protocol() != Some("redis") {
            let message = "only `redis://` keeps expired entries; other registries remove them automatically";
            return Err(CommandError::new(FailureKind::Usage, message));
        }
        block_on(async {
            let count = clean(&url).await?;
            writeln!(io::stdout(), "expired entries removed: {count}")?;
            while let Some(interval) = self.every {
                tokio::time::sleep(interval).await;
                // The server may be back at the next interval.
                if let Err(error) = clean(&url).await {
                    let _ = error.report();
                }
            }
            Ok(())
        })
    }
}

async fn clean(registry: &ServiceUrl) -> Result<usize, CommandError> {
    let removed = clean_redis(registry).await?;
    for url in &removed {
        let entry = format!(
            "{} from the {} of {}",
            url.address(),
            url.category_name(),
            url.interface().unwrap_or_default()
        );
        writeln!(io::stdout(), "removed {}", entry.escape_debug())?;
    }
    Ok(removed.len())
}
