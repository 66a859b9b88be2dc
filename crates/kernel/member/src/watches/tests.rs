//! Tests the order and number of events that observers receive.

use orana_state::ChangeKind;

use super::*;

#[derive(Default)]
struct RecordingObserver(Mutex<Vec<(WatchEventKind, String, Option<Instant>)>>);

impl WatchObserver for RecordingObserver {
    fn notify(&self, event: &WatchEvent<'_>, _wakeups: &mut PendingWakeups) {
        self.0
            .lock()
            .push((event.kind, event.path.to_owned(), event.hold_until));
    }
}

impl RecordingObserver {
    fn take_events(&self) -> Vec<(WatchEventKind, String)> {
        std::mem::take(&mut *self.0.lock())
            .into_iter()
            .map(|(kind, path, _)| (kind, path))
            .collect()
    }
}

struct Fixture {
    watches: Arc<WatchRegistry>,
    now: Instant,
}

impl Fixture {
    fn new(max_delay_ms: u64) -> Fixture {
        Fixture {
            watches: Arc::new(WatchRegistry::new(Duration::from_millis(max_delay_ms))),
            now: Instant::now(),
        }
    }

    fn add_observer(&self) -> (Arc<RecordingObserver>, WatchHandle) {
        let observer = Arc::new(RecordingObserver::default());
        let watches = self.watches.register(observer.clone());
        (observer, watches)
    }

    fn change(&self, kind: ChangeKind, path: &str) {
        let change = TreeChange {
            is_ephemeral: false,
            entry: Default::default(),
            data: Default::default(),
            zxid: Zxid(1),
            kind,
            path: path.into(),
            acl: None,
            parent_acl: None,
        };
        self.watches
            .dispatch(&State::new(), &[change], self.now, &mut PendingWakeups::default());
    }
}

fn event(kind: WatchEventKind, path: &str) -> (WatchEventKind, String) {
    (kind, path.to_owned())
}

#[test]
fn a_one_shot_watch_fires_once() {
    let fixture = Fixture::new(0);
    let (observer, watches) = fixture.add_observer();
    watches.add("/a", WatchKind::Data);
    watches.add("/a", WatchKind::Data);
    fixture.change(ChangeKind::DataSet, "/a");
    fixture.change(ChangeKind::DataSet, "/a");
    assert_eq!(observer.take_events(), [event(WatchEventKind::DataChanged, "/a")]);
    assert_eq!(fixture.watches.stats(), WatchStats::default());
}

#[test]
fn data_and_child_watches_of_a_node_report_its_deletion_once() {
    let fixture = Fixture::new(0);
    let (observer, watches) = fixture.add_observer();
    for (path, kind) in [
        ("/a/b", WatchKind::Data),
        ("/a/b", WatchKind::Child),
        ("/a", WatchKind::Child),
    ] {
        watches.add(path, kind);
    }
    fixture.change(ChangeKind::Deleted, "/a/b");
    assert_eq!(
        observer.take_events(),
        [
            event(WatchEventKind::Deleted, "/a/b"),
            event(WatchEventKind::ChildrenChanged, "/a")
        ]
    );
}

#[test]
fn persistent_watches_stay_and_recursive_ones_omit_child_events() {
    let fixture = Fixture::new(0);
    let ((persistent, a), (recursive, b)) = (fixture.add_observer(), fixture.add_observer());
    a.add("/a", WatchKind::Persistent);
    b.add("/a", WatchKind::Recursive);
    for _ in 0..2 {
        fixture.change(ChangeKind::Created, "/a/b");
        fixture.change(ChangeKind::Deleted, "/a/b");
    }
    assert_eq!(
        persistent.take_events(),
        vec![event(WatchEventKind::ChildrenChanged, "/a"); 4]
    );
    let pair = [
        event(WatchEventKind::Created, "/a/b"),
        event(WatchEventKind::Deleted, "/a/b"),
    ];
    assert_eq!(recursive.take_events(), [pair.clone(), pair].concat());
    fixture.change(ChangeKind::Created, "/ab");
    assert!(
        recursive.take_events().is_empty(),
        "a sibling with the same prefix is not a descendant"
    );
}

#[test]
fn recursive_watches_of_one_length_end_separately_and_the_root_excludes_the_system_part() {
    let fixture = Fixture::new(0);
    let ((below, a), (all, b)) = (fixture.add_observer(), fixture.add_observer());
    a.add("/a", WatchKind::Recursive);
    a.add("/b", WatchKind::Recursive);
    b.add("/", WatchKind::Recursive);
    assert!(a.remove("/a", None));
    let paths = ["/", "/a/x", "/b", "/b/x/y", "/é"];
    for path in paths.into_iter().chain(["\0/b"]) {
        fixture.change(ChangeKind::DataSet, path);
    }
    let changed = |path| event(WatchEventKind::DataChanged, path);
    assert_eq!(below.take_events(), ["/b", "/b/x/y"].map(changed));
    assert_eq!(all.take_events(), paths.map(changed));
}

#[test]
fn several_watches_of_one_observer_report_a_change_once() {
    let fixture = Fixture::new(0);
    let (observer, watches) = fixture.add_observer();
    for kind in [WatchKind::Data, WatchKind::Persistent, WatchKind::Recursive] {
        watches.add("/a", kind);
    }
    fixture.change(ChangeKind::DataSet, "/a");
    assert_eq!(observer.take_events(), [event(WatchEventKind::DataChanged, "/a")]);
    assert!(watches.contains("/a", Some(WatchKind::Persistent)) && !watches.contains("/a", Some(WatchKind::Data)));
}

#[test]
fn removing_returns_whether_a_watch_existed() {
    let fixture = Fixture::new(0);
    let (_, watches) = fixture.add_observer();
    watches.add("/a", WatchKind::Data);
    assert!(!watches.remove("/a", Some(WatchKind::Child)));
    assert!(watches.remove("/a", None) && !watches.remove("/a", None));
    assert!(watches.is_empty());
}

#[test]
fn dropping_a_handle_removes_its_watches() {
    let fixture = Fixture::new(0);
    let ((_, a), (_, b)) = (fixture.add_observer(), fixture.add_observer());
    a.add("/a", WatchKind::Data);
    b.add("/a", WatchKind::Recursive);
    drop(a);
    assert_eq!(
        fixture.watches.stats(),
        WatchStats {
            observers: 1,
            paths: 1,
            watches: 1
        }
    );
    drop(b);
    assert_eq!(fixture.watches.stats(), WatchStats::default());
}

#[test]
fn a_single_change_is_reported_at_once_and_frequent_ones_are_delayed() {
    let mut fixture = Fixture::new(50);
    let (observer, watches) = fixture.add_observer();
    let is_delayed = |fixture: &Fixture| {
        watches.add("/services/a", WatchKind::Child);
        fixture.change(ChangeKind::Created, "/services/a/x");
        observer.0.lock().pop().expect("an event").2.is_some()
    };
    assert!(!is_delayed(&fixture), "the first change is reported at once");
    fixture.now += Duration::from_millis(10);
    assert!(is_delayed(&fixture), "the second change is within the window");
    fixture.now += Duration::from_millis(90);
    assert!(!is_delayed(&fixture), "there was no event during the last window");
}

#[test]
fn only_the_events_of_service_directories_are_delayed() {
    for (directory, is_delayed) in [
        ("/dubbo/org.example.Greeter/providers", true),
        ("/services/shop", true),
        ("/semaphore/leases", false),
        ("/services/shop/locks", false),
    ] {
        let mut fixture = Fixture::new(50);
        let (observer, watches) = fixture.add_observer();
        for child in ["x", "y"] {
            watches.add(directory, WatchKind::Child);
            fixture.change(ChangeKind::Created, &format!("{directory}/{child}"));
            fixture.now += Duration::from_millis(10);
        }
        let (_, _, hold_until) = observer.0.lock().pop().expect("an event");
        assert_eq!(hold_until.is_some(), is_delayed, "{directory}");
    }
}

#[test]
fn delayed_events_of_several_directories_are_due_together() {
    let mut fixture = Fixture::new(50);
    let (observer, watches) = fixture.add_observer();
    let directories = ["/services/a", "/services/b", "/services/c"];
    for directory in directories {
        watches.add(directory, WatchKind::Child);
        fixture.change(ChangeKind::Created, &format!("{directory}/x"));
        fixture.now += Duration::from_millis(7);
    }
    observer.take_events();
    for directory in directories {
        watches.add(directory, WatchKind::Child);
        fixture.change(ChangeKind::Created, &format!("{directory}/y"));
        fixture.now += Duration::from_millis(7);
    }
    let until: Vec<_> = observer.0.lock().iter().map(|(_, _, until)| *until).collect();
    let begun = fixture.now - Duration::from_millis(6 * 7);
    assert_eq!(until, [Some(begun + Duration::from_millis(50)); 3]);
}

#[test]
fn a_replaced_state_is_reported_to_persistent_watches_only() {
    let fixture = Fixture::new(0);
    let (observer, watches) = fixture.add_observer();
    watches.add("/persistent", WatchKind::Persistent);
    watches.add("/once", WatchKind::Child);
    fixture.watches.report_all(Zxid(9), &mut PendingWakeups::default());
    assert_eq!(
        observer.take_events(),
        [event(WatchEventKind::ChildrenChanged, "/persistent")]
    );
}

#[test]
fn the_watches_of_a_mass_departure_go_in_steps_and_reach_no_successor() {
    let fixture = Fixture::new(0);
    let (departed, watches) = fixture.add_observer();
    (0..30_000).for_each(|number| watches.add(&format!("/{number}"), WatchKind::Persistent));
    drop(watches);
    assert!(fixture.watches.stats().watches > 0);
    let (successor, _watches) = fixture.add_observer();
    for number in 0..100 {
        fixture.change(ChangeKind::DataSet, &format!("/{number}"));
    }
    assert!(departed.take_events().is_empty() && successor.take_events().is_empty());
    while fixture.watches.table.lock().sweep() {}
    assert_eq!(fixture.watches.stats(), WatchStats::default());
}
