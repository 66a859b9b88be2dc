//! The role bindings of the groups of identity providers. They are looked up for each request, so a change also affects
//! existing sessions.

use std::collections::HashSet;

use orana_state::{Area, CorruptRecord, Record, RecordWrite, State, Zxid};
use serde::{Deserialize, Serialize};

use crate::binding::{Role, RoleBinding};

/// The directory in [`Area::Accounts`].
const GROUPS: &str = "groups";

/// A group with role bindings. Its members are known only to the identity provider.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Group {
    /// As [`normalize_group`](crate::normalize_group) returns it.
    pub name: String,
    /// The permissions of its members; see [`RoleBinding::validate`].
    pub bindings: Vec<RoleBinding>,
    /// The command that has last changed the record; 0 for a new group.
    #[serde(skip)]
    changed: Zxid,
}

impl Record for Group {
    const AREA: Area = Area::Accounts;
    const VERSION: u8 = 1;
}

impl Group {
    /// A group of viewers.
    pub fn new(name: String) -> Group {
        Group {
            name,
            bindings: vec![RoleBinding::everywhere(Role::Viewer)],
            changed: Zxid(0),
        }
    }

    /// Reads one group.
    ///
    /// # Errors
    /// If its record cannot be decoded.
    pub fn read(state: &State, name: &str) -> Result<Option<Group>, CorruptRecord> {
        Ok(Group::load(state, &[GROUPS, name])?.map(|stored| Group {
            changed: stored.changed,
            ..stored.value
        }))
    }

    /// Reads all groups, skipping records that cannot be decoded.
    pub fn all(state: &State) -> Vec<Group> {
        let names = state.record_names(Area::Accounts, &[GROUPS]);
        names.filter_map(|name| Group::read(state, name).ok()?).collect()
    }

    /// The write that stores this group, unless it was changed since it was read.
    pub fn save(&self) -> RecordWrite {
        self.put(&[GROUPS, &self.name]).expecting(self.changed)
    }

    /// The write that removes this group, unless it was changed since it was read.
    pub fn remove(&self) -> RecordWrite {
        Group::delete(&[GROUPS, &self.name]).expecting(self.changed)
    }

    pub(crate) fn exists(state: &State, name: &str) -> bool {
        state.record(Area::Accounts, &[GROUPS, name]).is_some()
    }

    /// The permissions of a member of all these groups. A record that cannot be decoded grants nothing.
    pub fn combined_bindings(state: &State, names: &[String]) -> Vec<RoleBinding> {
        let groups = names.iter().filter_map(|name| Group::read(state, name).ok()?);
        let mut combined = Vec::new();
        let mut seen = HashSet::new();
        for binding in groups.flat_map(|group| group.bindings) {
            // An administrator has exactly one binding, which includes all others.
            if binding.role == Role::Admin {
                return vec![binding];
            }
            if seen.insert(binding.clone()) {
                combined.push(binding);
            }
        }
        combined
    }
}

#[cfg(test)]
mod tests {
    use orana_state::{Command, CommandAction};

    use super::*;

    #[test]
    fn a_person_gets_the_bindings_of_all_their_groups() {
        use Role::{Admin, Operator, Viewer};
        let save = |name: &str, role: Role| {
            let mut group = Group::new(name.to_owned());
            group.bindings = vec![RoleBinding::everywhere(role)];
            group.save()
        };
        let corrupt = RecordWrite {
            data: Some(vec![Group::VERSION + 1]),
            ..save("corrupt", Admin)
        };
        let mut state = State::new();
        for write in [
            save("dev", Viewer),
            save("qa", Viewer),
            save("ops", Operator),
            save("root", Admin),
            corrupt,
        ] {
            state.apply_command(&Command::of_server(CommandAction::WriteRecord(write)), &mut Vec::new());
        }
        for (case, groups, roles) in [
            ("no group", "", vec![]),
            ("two groups", "dev ops", vec![Viewer, Operator]),
            ("the same binding twice", "dev qa", vec![Viewer]),
            ("an administrator has one binding", "dev root ops", vec![Admin]),
            ("an unknown group grants nothing", "sales ops", vec![Operator]),
            ("a corrupt group grants nothing", "corrupt dev", vec![Viewer]),
        ] {
            let names: Vec<String> = groups.split_whitespace().map(str::to_owned).collect();
            let expected: Vec<RoleBinding> = roles.into_iter().map(RoleBinding::everywhere).collect();
            assert_eq!(Group::combined_bindings(&state, &names), expected, "{case}");
        }
    }
}
