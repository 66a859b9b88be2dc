//! Moves one gRPC client back and forth at random, while Nacos delays its list and Orana changes its leader.

use std::collections::VecDeque;

use proptest::prelude::*;

use super::*;
use crate::copies::{Instances, OwnInstance, address_of, with_mark};

const CLUSTER: &str = "c1";
const ROUND: Duration = Duration::from_millis(500);
/// After this number of rounds, both sides know what has happened before.
const SETTLING_ROUNDS: usize = 20;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Client {
    Stopped,
    OnNacos,
    /// Nacos has reset its connection.
    Reconnecting,
    OnOrana,
    /// Orana has reset its connection, and keeps its registration until it is listed in Nacos.
    Returning,
}

#[derive(Clone, Copy, Debug)]
enum Event {
    Start(Client),
    Stop,
    /// The next thing that `move` or `rollback` would do.
    Advance,
    NewLeader,
    Rounds(usize),
}

struct Model {
    client: Client,
    /// Rounds since the client has started or stopped.
    age: usize,
    is_held: bool,
    has_copy_in_nacos: bool,
    has_copy_in_orana: bool,
    /// The list that Nacos shows now, followed by those of the next rounds.
    lists: VecDeque<Vec<Instance>>,
    /// What the leader has concluded in its latest round.
    sides: Sides,
    writes: RecentWrites,
    leader_started_at: Instant,
    now: Instant,
}

fn instance() -> Instance {
    Instance::new("10.0.0.1", 80, BTreeMap::new())
}

impl Model {
    fn is_registered_in_orana(&self) -> bool {
        matches!(self.client, Client::OnOrana | Client::Returning)
    }

    fn apply(&mut self, event: Event) {
        match event {
            Event::Start(side) if self.client == Client::Stopped => (self.client, self.age) = (side, 0),
            Event::Start(_) => {}
            Event::Stop => (self.client, self.age, self.is_held) = (Client::Stopped, 0, false),
            Event::Advance => match (self.client, self.is_held) {
                (Client::OnNacos, _) if self.now < self.leader_started_at + LIST_DELAY => {}
                (Client::OnNacos, false) => self.is_held = true,
                (Client::OnNacos, true) if !self.sides.marked.is_empty() => self.client = Client::Reconnecting,
                (Client::Reconnecting, _) => self.client = Client::OnOrana,
                (Client::OnOrana, true) => self.is_held = false,
                (Client::OnOrana, false) => self.client = Client::Returning,
                _ => {}
            },
            Event::NewLeader => {
                (self.writes, self.sides) = Default::default();
                self.leader_started_at = self.now;
            }
            Event::Rounds(count) => (0..count).for_each(|_| self.round()),
        }
    }

    fn round(&mut self) {
        let is_on_nacos = matches!(self.client, Client::OnNacos | Client::Returning);
        let copy = self.has_copy_in_nacos.then(|| with_mark(instance(), CLUSTER));
        self.lists
            .push_back(is_on_nacos.then(instance).into_iter().chain(copy).collect());
        let listed = self.lists.pop_front().unwrap();
        (self.now, self.age) = (self.now + ROUND, self.age + 1);

        let mut sides = Sides::of_nacos(&listed, CLUSTER);
        self.writes.correct(&mut sides, self.now);
        sides.held = Instances::from_iter(self.is_held.then(|| (address_of(&instance()), instance())));
        if self.is_registered_in_orana() {
            let own = OwnInstance {
                instance: instance(),
                is_overdue: false,
            };
            sides.own.insert(address_of(&instance()), own);
        }
        self.has_copy_in_orana = !sides.copies_for_orana().is_empty();
        for change in sides.changes_for_nacos(CLUSTER) {
            if self.writes.allows(&change, &sides, false, self.now) {
                self.has_copy_in_nacos = matches!(change, CopyChange::Register(_));
                let copy = self.has_copy_in_nacos.then(|| with_mark(instance(), CLUSTER));
                self.writes.note(change.address(), copy, self.now);
            }
        }
        // The reset follows the report of the round, which has the writes of that round.
        self.sides = Sides::of_nacos(&listed, CLUSTER);
        self.writes.correct(&mut self.sides, self.now);
        if self.client == Client::Returning
            && self.lists.iter().all(|list| list.contains(&instance()))
            && self.has_copy_in_orana
        {
            self.client = Client::OnNacos;
        }

        if self.age >= SETTLING_ROUNDS {
            let is_live = self.client != Client::Stopped;
            assert_eq!(!listed.is_empty(), is_live, "the list of Nacos");
            assert_eq!(
                self.has_copy_in_orana || self.is_registered_in_orana(),
                is_live,
                "the list of Orana"
            );
        }
    }
}

fn event() -> impl Strategy<Value = Event> {
    prop_oneof![
        2 => prop::sample::select(&[Client::OnNacos, Client::OnOrana][..]).prop_map(Event::Start),
        1 => Just(Event::Stop),
        12 => Just(Event::Advance),
        2 => Just(Event::NewLeader),
        12 => (1..12_usize).prop_map(Event::Rounds),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(500))]

    #[test]
    fn both_sides_list_exactly_the_live_instance(delay in 0..6_usize, events in prop::collection::vec(event(), 0..80)) {
        let mut model = Model {
            client: Client::Stopped,
            age: 0,
            is_held: false,
            has_copy_in_nacos: false,
            has_copy_in_orana: false,
            lists: VecDeque::from(vec![Vec::new(); delay]),
            sides: Sides::default(),
            writes: RecentWrites::default(),
            leader_started_at: Instant::now(),
            now: Instant::now(),
        };
        for event in events.into_iter().chain([Event::Rounds(SETTLING_ROUNDS)]) {
            model.apply(event);
        }
    }
}
