//! Decoding corrupted snapshots must return an error. It must never panic or return a wrong state.

use std::sync::LazyLock;

use orana_core::Timestamp;
use orana_state::{AclEntry, Command, CommandAction, LogEntry, NodeLifetime, State, WriteOp};
use proptest::prelude::*;

/// A snapshot of several blocks, with the digest of its state.
static WRITTEN: LazyLock<(Vec<Vec<u8>>, u128)> = LazyLock::new(|| {
    let mut state = State::new();
    let command = |issuer, action| Command {
        issuer,
        identities: [].into(),
        received_at: None,
        payer: None,
        action,
    };
    let grant = CommandAction::Grant {
        period_ms: 4_000,
        secret: [3; 16],
        client: None,
    };
    let mut commands = vec![command(None, grant)];
    let owner = orana_state::LeaseId(state.zxid().0 + 1);
    for at in 0..3_000 {
        let write = WriteOp::Create {
            path: format!("/node-{at}-{}", "x".repeat(200)).into(),
            data: Some(vec![at as u8; 100]),
            acl: vec![AclEntry {
                permissions: 1 + at % 31,
                ..AclEntry::open()
            }],
            lifetime: match at % 4 {
                0 => NodeLifetime::Persistent,
                1 => NodeLifetime::Ephemeral,
                2 => NodeLifetime::Container,
                _ => NodeLifetime::Ttl(1_000),
            },
            sequential: false,
        };
        commands.push(command(Some(owner), CommandAction::Write(write)));
    }
    state.apply(&LogEntry {
        index: 1,
        at: Timestamp::from_millis(5),
        commands,
    });
    let blocks: Vec<_> = state.encode().collect();
    assert!(blocks.len() >= 4, "{} blocks", blocks.len());
    (blocks, state.digest())
});

#[derive(Clone, Debug)]
enum Corruption {
    Flip(usize, usize, u8),
    Overwrite(usize, usize, Vec<u8>),
    Truncate(usize, usize),
    Grow(usize, Vec<u8>),
    Drop(usize),
    Duplicate(usize),
    Swap(usize, usize),
    DropRange(usize, usize, usize),
    Join(usize),
}

fn corrupt() -> impl Strategy<Value = Corruption> {
    let at = any::<usize>;
    prop_oneof![
        (at(), at(), 1..=255u8).prop_map(|(block, byte, bits)| Corruption::Flip(block, byte, bits)),
        (at(), at(), proptest::collection::vec(any::<u8>(), 1..20))
            .prop_map(|(block, byte, bytes)| Corruption::Overwrite(block, byte, bytes)),
        (at(), at()).prop_map(|(block, byte)| Corruption::Truncate(block, byte)),
        (at(), proptest::collection::vec(any::<u8>(), 1..20)).prop_map(|(block, bytes)| Corruption::Grow(block, bytes)),
        at().prop_map(Corruption::Drop),
        at().prop_map(Corruption::Duplicate),
        (at(), at()).prop_map(|(one, other)| Corruption::Swap(one, other)),
        (at(), at(), 1..2_000usize).prop_map(|(block, byte, length)| Corruption::DropRange(block, byte, length)),
        at().prop_map(Corruption::Join),
    ]
}

impl Corruption {
    fn to(&self, blocks: &mut Vec<Vec<u8>>) {
        if blocks.is_empty() {
            return;
        }
        let count = blocks.len();
        match self {
            Corruption::Flip(block, byte, bits) => {
                let block = &mut blocks[block % count];
                let length = block.len().max(1);
                if let Some(byte) = block.get_mut(byte % length) {
                    *byte ^= bits;
                }
            }
            Corruption::Overwrite(block, byte, bytes) => {
                let block = &mut blocks[block % count];
                let at = byte % block.len().max(1);
                for (place, byte) in block.iter_mut().skip(at).zip(bytes) {
                    *place = *byte;
                }
            }
            Corruption::Truncate(block, byte) => {
                let block = &mut blocks[block % count];
                block.truncate(byte % block.len().max(1));
            }
            Corruption::Grow(block, bytes) => blocks[block % count].extend(bytes),
            Corruption::Drop(block) => {
                blocks.remove(block % count);
            }
            Corruption::Duplicate(block) => {
                let copy = blocks[block % count].clone();
                blocks.insert(block % count, copy);
            }
            Corruption::Swap(one, other) => blocks.swap(one % count, other % count),
            Corruption::DropRange(block, byte, length) => {
                let block = &mut blocks[block % count];
                let at = byte % block.len().max(1);
                let end = (at + length).min(block.len());
                block.drain(at..end);
            }
            Corruption::Join(block) if count > 1 => {
                let more = blocks.remove(1 + block % (count - 1));
                blocks[block % (count - 1)].extend(more);
            }
            Corruption::Join(_) => {}
        }
    }
}

proptest! {
    #![proptest_config(super::cases(64))]

    #[test]
    fn a_corrupt_snapshot_is_rejected_unless_the_change_is_harmless(
        corruptions in proptest::collection::vec(corrupt(), 1..3),
    ) {
        let (written, digest) = &*WRITTEN;
        let mut blocks = written.clone();
        for corruption in &corruptions {
            corruption.to(&mut blocks);
        }
        match State::decode(&blocks) {
            // Boundaries between blocks have no meaning, so moving them is not damage.
            Ok(state) => {
                prop_assert_eq!(state.digest(), *digest);
                prop_assert_eq!(blocks.concat(), written.concat());
            }
            Err(error) => prop_assert!(!error.to_string().is_empty()),
        }
    }

    #[test]
    fn any_bytes_are_rejected(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
        let begun: Vec<u8> = [b"OranaSt\n\x06\0\0\0".as_slice(), bytes.as_slice()].concat();
        prop_assert!(State::decode([&bytes]).is_err());
        prop_assert!(State::decode([&begun]).is_err());
    }
}

#[test]
fn every_changed_bit_is_detected() {
    let written: Vec<u8> = State::new().encode().flatten().collect();
    for bit in 0..written.len() * 8 {
        let mut bytes = written.clone();
        bytes[bit / 8] ^= 1 << (bit % 8);
        assert!(State::decode([&bytes]).is_err(), "bit {bit}");
    }
    for length in 0..written.len() {
        assert!(State::decode([&written[..length]]).is_err(), "{length} bytes");
    }
    let nothing: [&[u8]; 0] = [];
    assert!(State::decode(nothing).is_err());
}

#[test]
fn an_older_format_is_reported() {
    let mut bytes: Vec<u8> = State::new().encode().flatten().collect();
    bytes[8] = 5;
    let error = State::decode([&bytes]).err().expect("refused").to_string();
    assert!(error.contains("format 5 is older"), "{error}");
}

#[test]
fn a_newer_format_is_reported() {
    let mut bytes: Vec<u8> = State::new().encode().flatten().collect();
    bytes[8] = 99;
    let error = State::decode([&bytes]).err().expect("refused").to_string();
    assert!(error.contains("format 99 is newer"), "{error}");
}
