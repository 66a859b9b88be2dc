//! Random scripts. Their steps refer to nodes and leases by description, such as "the third child", "the
//! deepest node" or "an ended lease", so they stay meaningful when proptest shortens a script.
//! `interpreter.rs` turns them into commands.

use proptest::collection::vec;
use proptest::prelude::*;

/// A list of log entries, each a list of steps.
pub(crate) type Script = Vec<Vec<Step>>;

#[derive(Clone, Debug)]
pub(crate) enum Step {
    Grant(u16),
    Revoke(u16),
    Write(Caller, WriteStep),
    Multi(Caller, Vec<WriteStep>),
    /// Creates this number of sequential children with one command.
    Siblings(Caller, PathChoice, LifetimeChoice, u8),
    /// Creates a chain of this length, each node below the previous one.
    Chain(Caller, PathChoice, u8),
    Reap(PathChoice),
    /// Reaps the first reapable node.
    Sweep,
    Reject,
    Wait(u16),
}

#[derive(Clone, Debug)]
pub(crate) struct Caller {
    pub(crate) issuer: Issuer,
    /// Selects the identities of the caller.
    pub(crate) identities: u8,
}

#[derive(Clone, Debug)]
pub(crate) enum Issuer {
    Server,
    Live(u16),
    Gone(u16),
}

#[derive(Clone, Debug)]
pub(crate) enum WriteStep {
    Create(PathChoice, Create),
    /// With the number of siblings of the parent.
    CreateWithParents(PathChoice, Create, u8),
    Delete(PathChoice, VersionChoice),
    SetData(PathChoice, u8, VersionChoice),
    SetAcl(PathChoice, u8, VersionChoice),
    Check(PathChoice, VersionChoice),
    Reject,
}

#[derive(Clone, Debug)]
pub(crate) struct Create {
    pub(crate) data: u8,
    pub(crate) list: u8,
    pub(crate) life: LifetimeChoice,
    pub(crate) sequential: bool,
}

#[derive(Clone, Debug)]
pub(crate) enum PathChoice {
    Node(u16),
    Leaf(u16),
    Deepest,
    /// The parent with the most children.
    MostChildren,
    /// A child of that node. It may exist already.
    ChildOf(Box<PathChoice>, u8),
    Invalid(u8),
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum LifetimeChoice {
    Persistent,
    Ephemeral,
    Container,
    Ttl(u8),
    BadTtl(bool),
}

#[derive(Clone, Debug)]
pub(crate) enum VersionChoice {
    Any,
    Current,
    Other(i32),
}

pub(crate) fn scripts(entries: usize) -> impl Strategy<Value = Script> {
    // Mostly one step per entry, so that the states are compared after each step.
    let entry = prop_oneof![4 => vec(step(), 1), 1 => vec(step(), 2..5)];
    vec(entry, 1..entries)
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        3 => any::<u16>().prop_map(Step::Grant),
        2 => any::<u16>().prop_map(Step::Revoke),
        24 => (by(), write_step()).prop_map(|(by, write_step)| Step::Write(by, write_step)),
        7 => (by(), vec(write_step(), 0..6)).prop_map(|(by, write_steps)| Step::Multi(by, write_steps)),
        3 => (by(), parent(), lifetime(), 1..30u8).prop_map(|(by, at, life, many)| Step::Siblings(by, at, life, many)),
        2 => (by(), parent(), 1..12u8).prop_map(|(by, at, many)| Step::Chain(by, at, many)),
        1 => place().prop_map(Step::Reap),
        2 => Just(Step::Sweep),
        1 => Just(Step::Reject),
        2 => (0..200u16).prop_map(Step::Wait),
    ]
}

fn by() -> impl Strategy<Value = Caller> {
    let issuer = prop_oneof![
        8 => any::<u16>().prop_map(Issuer::Live),
        3 => Just(Issuer::Server),
        1 => any::<u16>().prop_map(Issuer::Gone),
    ];
    (issuer, any::<u8>()).prop_map(|(issuer, identities)| Caller { issuer, identities })
}

fn write_step() -> impl Strategy<Value = WriteStep> {
    prop_oneof![
        10 => (new_place(), create()).prop_map(|(place, create)| WriteStep::Create(place, create)),
        2 => (new_place(), create(), 0..4u8)
            .prop_map(|(place, create, siblings)| WriteStep::CreateWithParents(place, create, siblings)),
        6 => (leaf(), expected()).prop_map(|(place, expected)| WriteStep::Delete(place, expected)),
        3 => (place(), any::<u8>(), expected())
            .prop_map(|(place, data, expected)| WriteStep::SetData(place, data, expected)),
        3 => (place(), any::<u8>(), expected())
            .prop_map(|(place, list, expected)| WriteStep::SetAcl(place, list, expected)),
        2 => (place(), expected()).prop_map(|(place, expected)| WriteStep::Check(place, expected)),
        1 => Just(WriteStep::Reject),
    ]
}

fn create() -> impl Strategy<Value = Create> {
    (any::<u8>(), any::<u8>(), lifetime(), prop::bool::weighted(0.25)).prop_map(|(data, list, life, sequential)| {
        Create {
            data,
            list,
            life,
            sequential,
        }
    })
}

fn lifetime() -> impl Strategy<Value = LifetimeChoice> {
    prop_oneof![
        8 => Just(LifetimeChoice::Persistent),
        8 => Just(LifetimeChoice::Ephemeral),
        2 => Just(LifetimeChoice::Container),
        2 => (1..200u8).prop_map(LifetimeChoice::Ttl),
        1 => any::<bool>().prop_map(LifetimeChoice::BadTtl),
    ]
}

fn parent() -> impl Strategy<Value = PathChoice> {
    prop_oneof![
        4 => any::<u16>().prop_map(PathChoice::Node),
        2 => Just(PathChoice::Deepest),
        3 => Just(PathChoice::MostChildren),
    ]
}

fn new_place() -> impl Strategy<Value = PathChoice> {
    let below = (parent(), any::<u8>()).prop_map(|(at, name)| PathChoice::ChildOf(Box::new(at), name));
    // Mostly below a node that does not exist.
    let missing_parent = (parent(), any::<u8>(), any::<u8>()).prop_map(|(at, middle, name)| {
        let middle = PathChoice::ChildOf(Box::new(at), middle);
        PathChoice::ChildOf(Box::new(middle), name)
    });
    prop_oneof![30 => below, 1 => place(), 2 => missing_parent]
}

fn leaf() -> impl Strategy<Value = PathChoice> {
    prop_oneof![
        10 => any::<u16>().prop_map(PathChoice::Leaf),
        2 => place(),
        1 => any::<u8>().prop_map(PathChoice::Invalid),
    ]
}

fn place() -> impl Strategy<Value = PathChoice> {
    let below = (parent(), any::<u8>()).prop_map(|(at, name)| PathChoice::ChildOf(Box::new(at), name));
    prop_oneof![
        8 => any::<u16>().prop_map(PathChoice::Node),
        2 => any::<u16>().prop_map(PathChoice::Leaf),
        1 => Just(PathChoice::Deepest),
        2 => below,
        1 => any::<u8>().prop_map(PathChoice::Invalid),
    ]
}

fn expected() -> impl Strategy<Value = VersionChoice> {
    prop_oneof![
        5 => Just(VersionChoice::Any),
        4 => Just(VersionChoice::Current),
        1 => prop_oneof![Just(0), Just(7), Just(-2), any::<i32>()].prop_map(VersionChoice::Other),
    ]
}
