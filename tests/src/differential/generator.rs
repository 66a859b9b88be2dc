//! Generates an episode: some connections, then random steps, mixed with steps towards goals that the
//! coverage still lacks.

use orana_wire::zookeeper::{
    ClientRequest, NullableString, OpCode,
    request::{AuthRequest, CreateRequest},
};

use super::{
    coverage::CoverageGoal,
    goal_steps,
    random_requests::{self, persistent_node},
    random_values::{self as values, WatcherMode},
    rng::SeededRng,
    script::{RequestForm, SLOTS, ScriptRequest, ScriptStep, SessionStart},
};

/// The longest session timeout that a server with a tick of one second grants.
const LONG_TIMEOUT_MS: i32 = 20_000;
/// Requests the shortest session timeout.
const SHORT_TIMEOUT_MS: i32 = 1;
/// In one of this many episodes a session expires by itself. Waiting for it takes seconds.
const EXPIRY_EVERY: u64 = 6;
/// Random steps in an episode.
const STEPS: usize = 40;

/// Generates the steps of one episode.
#[derive(Debug)]
pub struct ScriptGenerator {
    /// The source of all random choices.
    pub rng: SeededRng,
    steps: Vec<ScriptStep>,
    xids: [i32; SLOTS],
    sessions: usize,
    open_sessions: [Option<usize>; SLOTS],
    fresh: usize,
}

/// The episode of this seed. `missing` are the goals that it should work towards.
pub fn episode(seed: u64, lacking: &[CoverageGoal]) -> Vec<ScriptStep> {
    let mut generator = ScriptGenerator {
        rng: SeededRng::new(seed),
        steps: Vec::new(),
        xids: [0; SLOTS],
        sessions: 0,
        open_sessions: [None; SLOTS],
        fresh: 0,
    };
    generator.connect_all();
    for report in 0..STEPS {
        if seed.is_multiple_of(EXPIRY_EVERY) && report == STEPS / 2 {
            generator.expire_session();
        }
        if !lacking.is_empty() && generator.rng.chance(50) {
            let goal = generator.rng.pick(lacking);
            goal_steps::add_steps(&mut generator, &goal);
        } else {
            generator.random_step();
        }
    }
    generator.steps
}

impl ScriptGenerator {
    fn connect_all(&mut self) {
        for slot in 0..SLOTS {
            let timeout = if slot == SLOTS - 1 {
                SHORT_TIMEOUT_MS
            } else {
                LONG_TIMEOUT_MS
            };
            self.connect(slot, timeout);
        }
        self.authenticate(1, "digest", b"bob:secret");
        self.authenticate(2, "digest", b"alice:other");
        self.authenticate(2, "digest", b"bob:secret");
        if self.rng.chance(25) {
            self.authenticate(3, "digest", b"super:test");
        }
        for name in ["/a", "/b", "/a/x"] {
            let acl = values::good_acl(&mut self.rng);
            let acl = if self.rng.chance(70) { values::open_acl() } else { acl };
            self.send(1, ClientRequest::Create(persistent_node(values::below(name), acl)));
        }
    }

    fn random_step(&mut self) {
        let slot = self.random_slot();
        match self.rng.below(100) {
            0..45 => {
                let ask = self.random_request(slot);
                self.add_requests(slot, vec![ask]);
            }
            45..75 => {
                let count = 2 + self.rng.below(11);
                let asks: Vec<ScriptRequest> = (0..count).map(|_| self.random_request(slot)).collect();
                self.send_burst(slot, asks);
            }
            75..85 => self.reconnect(slot),
            85..88 => self.move_session(slot),
            88..91 => self.resume_rejected(slot),
            91..94 => self.close_session(slot),
            94..96 => self.send_malformed(slot),
            96..98 => self.authenticate_again(slot),
            _ => self.send(slot, ClientRequest::Sasl(Some(b"token"))),
        }
    }

    // ----- connections
    // ------------------------------------------------------------------------------------

    /// Any slot.
    pub fn random_slot(&mut self) -> usize {
        self.rng.below(SLOTS)
    }

    /// Opens a new session in a slot.
    pub fn connect(&mut self, random_slot: usize, timeout_ms: i32) {
        let session = self.sessions;
        self.sessions += 1;
        let read_only = self.rng.pick(&[Some(false), Some(false), Some(true), None]);
        self.open_sessions[random_slot] = Some(session);
        self.steps.push(ScriptStep::Connect {
            random_slot,
            how: SessionStart::New {
                session,
                timeout_ms,
                read_only,
            },
        });
    }

    fn resume(&mut self, slot: usize, session: usize, password: bool, ahead: bool) {
        // Only the session of the last slot may expire, so its timeout stays short.
        let timeout_ms = if slot == SLOTS - 1 {
            SHORT_TIMEOUT_MS
        } else {
            self.rng.pick(&[LONG_TIMEOUT_MS, LONG_TIMEOUT_MS, 15_000])
        };
        self.steps.push(ScriptStep::Connect {
            random_slot: slot,
            how: SessionStart::Resume {
                session,
                password,
                ahead,
                timeout_ms,
            },
        });
    }

    /// Disconnects, perhaps misses changes, resumes the session and sets its watches again.
    pub fn reconnect(&mut self, slot: usize) {
        let Some(session) = self.open_sessions[slot] else {
            return self.connect(slot, LONG_TIMEOUT_MS);
        };
        self.steps.push(ScriptStep::Disconnect { slot });
        for _ in 0..self.rng.below(3) {
            let other = (slot + 1 + self.rng.below(SLOTS - 1)) % SLOTS;
            let ask = self.random_request(other);
            self.add_requests(other, vec![ask]);
        }
        self.resume(slot, session, true, false);
        let again = random_requests::set_watches(&mut self.rng, slot);
        self.send(slot, again);
    }

    fn move_session(&mut self, from: usize) {
        let to = (from + 1) % SLOTS;
        // The slot of the short-lived session takes no part.
        if from == SLOTS - 1 || to == SLOTS - 1 {
            return;
        }
        if let (Some(moved), Some(left)) = (self.open_sessions[from], self.open_sessions[to]) {
            self.resume(to, moved, true, false);
            self.open_sessions[to] = Some(moved);
            self.resume(from, left, true, false);
            self.open_sessions[from] = Some(left);
        }
    }

    fn resume_rejected(&mut self, slot: usize) {
        let Some(session) = self.open_sessions[slot] else {
            return;
        };
        let (password, ahead) = self.rng.pick(&[(false, false), (true, true), (false, true)]);
        self.steps.push(ScriptStep::Disconnect { slot });
        self.resume(slot, session, password, ahead);
        self.resume(slot, session, true, false);
    }

    /// Closes a session, perhaps tries to resume it, and opens a new one.
    pub fn close_session(&mut self, slot: usize) {
        let Some(session) = self.open_sessions[slot] else {
            return;
        };
        let mut asks: Vec<ScriptRequest> = (0..self.rng.below(3)).map(|_| self.random_request(slot)).collect();
        asks.push(self.with_xid(slot, ClientRequest::CloseSession));
        self.send_burst(slot, asks);
        if self.rng.chance(50) {
            self.resume(slot, session, true, false);
        }
        self.connect(
            slot,
            if slot == SLOTS - 1 {
                SHORT_TIMEOUT_MS
            } else {
                LONG_TIMEOUT_MS
            },
        );
    }

    /// Lets the short-lived session expire.
    pub fn expire_session(&mut self) {
        let slot = SLOTS - 1;
        let Some(session) = self.open_sessions[slot] else {
            return;
        };
        let place = self.fresh();
        let create = CreateRequest {
            flags: 1,
            ..persistent_node(place, values::open_acl())
        };
        self.send(slot, ClientRequest::Create(create));
        self.steps.push(ScriptStep::Expire { slot });
        if self.rng.chance(50) {
            self.resume(slot, session, true, false);
        }
        self.connect(slot, SHORT_TIMEOUT_MS);
    }

    /// Sends a frame that makes the server close the connection, and resumes the session.
    pub fn send_malformed(&mut self, slot: usize) {
        let form = match self.rng.below(8) {
            0 => RequestForm::Malformed(b"\xff\xff\xff\xff"),
            1 => RequestForm::Malformed(b"\0\0\0\0"),
            2 => RequestForm::Malformed(b"\0\0\0\x04\0\0\0\x01"),
            3 => RequestForm::Malformed(b"\0\x10\0\0\0\0\0\x01\0\0\0\x0b"),
            4 => RequestForm::Malformed(b"ruok"),
            _ => RequestForm::UnknownOperation(self.rng.pick(&[0, 10, 99, 108, 1000, -1, -9]), b"\0\0\0\x01/"),
        };
        self.send_fatal(slot, form);
    }

    /// Sends a request after which the server closes the connection, and resumes the session.
    pub fn send_fatal(&mut self, slot: usize, form: RequestForm) {
        let xid = self.next_xid(slot);
        self.add_requests(slot, vec![ScriptRequest { xid, form }]);
        if let Some(session) = self.open_sessions[slot] {
            self.resume(slot, session, true, false);
        }
    }

    /// Adds an identity, or fails to.
    pub fn authenticate_again(&mut self, slot: usize) {
        match self.rng.below(6) {
            0 => self.authenticate(slot, "ip", b""),
            1 => self.authenticate(slot, "digest", b"without a colon"),
            2 => self.authenticate(slot, "digest", b""),
            3 => self.send_fatal(slot, RequestForm::Valid(auth("unknown", b"proof"))),
            _ => self.authenticate(slot, "digest", b"bob:secret"),
        }
    }

    fn authenticate(&mut self, slot: usize, scheme: &'static str, proof: &'static [u8]) {
        let xid = if self.rng.chance(70) { -4 } else { self.next_xid(slot) };
        self.add_requests(slot, vec![ScriptRequest::whole(xid, auth(scheme, proof))]);
    }

    // ----- requests
    // ---------------------------------------------------------------------------------------

    /// Sends one request.
    pub fn send(&mut self, slot: usize, request: ClientRequest<'static>) {
        let ask = self.with_xid(slot, request);
        self.add_requests(slot, vec![ask]);
    }

    /// Sends requests, in one burst or one by one.
    pub fn send_all(&mut self, slot: usize, requests: Vec<ClientRequest<'static>>) {
        let asks: Vec<ScriptRequest> = requests
            .into_iter()
            .map(|request| self.with_xid(slot, request))
            .collect();
        if self.rng.chance(30) {
            self.send_burst(slot, asks);
        } else {
            asks.into_iter().for_each(|ask| self.add_requests(slot, vec![ask]));
        }
    }

    /// Sends requests in one write, except those that must be sent alone.
    fn send_burst(&mut self, slot: usize, asks: Vec<ScriptRequest>) {
        let alone = |ask: &ScriptRequest| ask.op() == Some(OpCode::SetAcl);
        let mut asks = asks.into_iter().peekable();
        while let Some(ask) = asks.next() {
            let mut burst = vec![ask];
            while !alone(&burst[0])
                && let Some(ask) = asks.next_if(|ask| !alone(ask))
            {
                burst.push(ask);
            }
            self.add_requests(slot, burst);
        }
    }

    /// Appends a step that sends requests.
    pub fn add_requests(&mut self, slot: usize, asks: Vec<ScriptRequest>) {
        self.steps.push(ScriptStep::Send { slot, asks });
    }

    /// Numbers a request as a client would.
    pub fn with_xid(&mut self, slot: usize, request: ClientRequest<'static>) -> ScriptRequest {
        let xid = match request {
            ClientRequest::Ping => self.rng.pick(&[-2, 5]),
            ClientRequest::SetWatches(_) | ClientRequest::SetWatches2(_) if self.rng.chance(50) => -8,
            _ if self.rng.chance(1) => 0,
            _ => self.next_xid(slot),
        };
        ScriptRequest::whole(xid, request)
    }

    fn next_xid(&mut self, slot: usize) -> i32 {
        self.xids[slot] += 1;
        self.xids[slot]
    }

    /// A path that no earlier step used.
    pub fn fresh(&mut self) -> NullableString<'static> {
        self.fresh += 1;
        values::below(&format!("/n{}", self.fresh))
    }

    /// An unused path on which this connection may set watches of the given mode.
    pub fn fresh_path_for(&mut self, slot: usize, sort: WatcherMode) -> NullableString<'static> {
        loop {
            let path = self.fresh();
            if WatcherMode::of(slot, &path) == sort {
                return path;
            }
        }
    }

    fn random_request(&mut self, slot: usize) -> ScriptRequest {
        let fresh = self.fresh();
        let request = random_requests::random_request(&mut self.rng, slot, fresh);
        let mut ask = self.with_xid(slot, request.clone());
        match self.rng.below(60) {
            0 => ask.form = RequestForm::Truncated(request, 1 + self.rng.below(6)),
            1 => ask.form = RequestForm::TrailingBytes(request),
            _ => {}
        }
        ask
    }
}

fn auth(scheme: &'static str, proof: &'static [u8]) -> ClientRequest<'static> {
    ClientRequest::Auth(AuthRequest {
        kind: 0,
        scheme: Some(scheme.into()),
        auth: Some(proof),
    })
}
