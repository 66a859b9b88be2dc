//! Parses attributes with a list of items: `#[name(flag, key = "value")]`.

use syn::meta::ParseNestedMeta;
use syn::{Attribute, Ident, Result};

/// Calls `accept` with each item of each attribute `name`. An item for which it returns `false` is the error
/// `unknown`, which lists the supported items.
pub(crate) fn parse_items(
    attributes: &[Attribute],
    name: &str,
    unknown: &str,
    mut accept: impl FnMut(&str, &ParseNestedMeta<'_>) -> Result<bool>,
) -> Result<()> {
    let mut seen = Vec::new();
    let attributes = attributes.iter().filter(|attribute| attribute.path().is_ident(name));
    for attribute in attributes {
        attribute.parse_nested_meta(|meta| {
            let name = meta.path.get_ident().map(Ident::to_string).unwrap_or_default();
            if seen.contains(&name) {
                return Err(meta.error(format!("`{name}` is set twice")));
            }
            if !accept(&name, &meta)? {
                return Err(meta.error(unknown));
            }
            seen.push(name);
            Ok(())
        })?;
    }
    Ok(())
}
