//! Reads the users of Nacos' own authentication plugin, with their roles and permissions.

use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::responses::or_default;
use super::{ApiVersion, Envelope, NacosApi, NacosError, decode, fields, unexpected};

const ADMINISTRATOR_ROLE: &str = "ROLE_ADMIN";
/// One page has them all, because a user who is missing from a shifted page would be deleted.
const PAGE_SIZE: usize = 100_000;

/// It has no `Debug`, because it has a password hash.
#[derive(Clone, Default, Deserialize)]
#[serde(default)]
pub(crate) struct NacosUser {
    pub(crate) username: String,
    /// With bcrypt; empty if the server does not show it.
    #[serde(rename = "password", deserialize_with = "or_default")]
    pub(crate) password_hash: String,
    #[serde(skip)]
    pub(crate) is_administrator: bool,
    #[serde(skip)]
    pub(crate) permissions: Vec<NacosPermission>,
}

#[derive(Clone, Debug, Default, Deserialize)]
pub(crate) struct NacosPermission {
    pub(crate) role: String,
    /// `NAMESPACE:GROUP:config/DATA_ID` or `NAMESPACE:GROUP:naming/SERVICE`, with the wildcard `*`.
    pub(crate) resource: String,
    /// `r`, `w` or `rw`.
    pub(crate) action: String,
}

#[derive(Deserialize)]
struct RoleRow {
    role: String,
    username: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Page<T> {
    total_count: usize,
    page_items: Option<Vec<T>>,
}

impl NacosApi {
    /// `None` if the server has no such list, like r-nacos.
    async fn auth_rows<T: DeserializeOwned>(&self, kind: &str) -> Result<Option<Vec<T>>, NacosError> {
        let query = fields([
            ("search", "accurate"),
            ("pageNo", "1"),
            ("pageSize", &PAGE_SIZE.to_string()),
        ]);
        let path = match self.version {
            ApiVersion::V1 => format!("/nacos/v1/auth/{kind}s"),
            ApiVersion::V3 => format!("/nacos/v3/auth/{kind}/list"),
        };
        let Some(body) = self.find_supported(&path, &query).await? else {
            return Ok(None);
        };
        let page: Page<T> = match self.version {
            ApiVersion::V1 => decode(&path, &body)?,
            ApiVersion::V3 => {
                let envelope: Envelope<_> = decode(&path, &body)?;
                envelope.into_data().map_err(|reason| unexpected(&path, reason))?
            }
        };
        let rows = page.page_items.unwrap_or_default();
        if rows.len() < page.total_count {
            return Err(unexpected(&path, "the list is incomplete"));
        }
        Ok(Some(rows))
    }

    /// `None` if the server does not list its users.
    pub(crate) async fn users(&self) -> Result<Option<Vec<NacosUser>>, NacosError> {
        let Some(mut users) = self.auth_rows::<NacosUser>("user").await? else {
            return Ok(None);
        };
        let roles = self.auth_rows::<RoleRow>("role").await?;
        let Some((roles, permissions)) = roles.zip(self.auth_rows::<NacosPermission>("permission").await?) else {
            return Ok(None);
        };
        for user in &mut users {
            for role in roles.iter().filter(|role| role.username == user.username) {
                user.is_administrator |= role.role == ADMINISTRATOR_ROLE;
                user.permissions
                    .extend(permissions.iter().filter(|one| one.role == role.role).cloned());
            }
        }
        Ok(Some(users))
    }

    /// Whether permissions name the public namespace, as in Nacos 3. Earlier releases leave it blank.
    pub(crate) fn names_public_namespace(&self) -> bool {
        self.version == ApiVersion::V3
    }
}
