//! Lets the process of the clients restart a member, which only a script can do.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use crate::cluster::Site;
use crate::os::disk::ProcessExit;
use crate::os::random::{one_in, pick};
use crate::os::script::{self, wait_for};

const POLL_INTERVAL: Duration = Duration::from_millis(50);

pub(super) struct Restarts {
    is_requested: Rc<Cell<bool>>,
}

impl Restarts {
    pub(super) fn start(site: Rc<Site>) -> Restarts {
        let is_requested = Rc::new(Cell::new(false));
        script::spawn(restart_on_request(site, is_requested.clone()));
        Restarts { is_requested }
    }

    /// Terminates or kills a random member, and returns when its new process has started.
    pub(super) async fn restart_member(&self) {
        self.is_requested.set(true);
        while self.is_requested.get() {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

async fn restart_on_request(site: Rc<Site>, is_requested: Rc<Cell<bool>>) {
    loop {
        wait_for(Duration::MAX, || is_requested.get()).await;
        let member = pick(&site.members);
        if one_in(2) {
            member.stop().await;
        } else {
            member.kill(ProcessExit::Killed);
        }
        member.start();
        is_requested.set(false);
    }
}
