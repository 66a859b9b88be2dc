//! Plays `kubectl port-forward`, which needs a kubelet.

use std::io;
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread;

use anyhow::{Context, Result};

/// A port on loopback that leads to the same port of a container. It ends with the process of the test.
pub(super) struct PortTunnel {
    target: Arc<Mutex<Ipv4Addr>>,
}

impl PortTunnel {
    pub(super) fn open(port: u16, address: Ipv4Addr) -> Result<PortTunnel> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).context("cannot open the tunnel")?;
        let target = Arc::new(Mutex::new(address));
        let current = target.clone();
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let address = *current.lock().unwrap();
                // The client sees a failure as the end of its connection.
                thread::spawn(move || relay(client, address, port));
            }
        });
        Ok(PortTunnel { target })
    }

    pub(super) fn lead_to(&self, address: Ipv4Addr) {
        *self.target.lock().unwrap() = address;
    }
}

fn relay(client: TcpStream, address: Ipv4Addr, port: u16) -> io::Result<()> {
    let server = TcpStream::connect((address, port))?;
    thread::scope(|scope| {
        for (mut from, mut to) in [(&client, &server), (&server, &client)] {
            scope.spawn(move || {
                let _ = io::copy(&mut from, &mut to);
                let _ = to.shutdown(Shutdown::Write);
            });
        }
    });
    Ok(())
}
