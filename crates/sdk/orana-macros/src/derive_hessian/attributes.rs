//! Parses `#[hessian(…)]` on types, fields and variants.

use syn::ext::IdentExt;
use syn::meta::ParseNestedMeta;
use syn::{Attribute, Field, Ident, LitStr, Path, Result, Variant};

use crate::attribute_items::parse_items;
use crate::case::NameCase;
use crate::reject;

/// The name of the attribute.
pub(crate) const HESSIAN: &str = "hessian";

#[derive(Default)]
pub(crate) struct TypeAttributes {
    pub(crate) class: Option<LitStr>,
    /// The interface or parent class shared by all classes of an enum.
    pub(crate) declared: Option<LitStr>,
    pub(crate) rename_all: Option<NameCase>,
    pub(crate) write_only: bool,
    pub(crate) runtime: Option<Path>,
}

#[derive(Default)]
pub(crate) struct FieldAttributes {
    pub(crate) rename: Option<LitStr>,
    pub(crate) default: bool,
    pub(crate) skip: bool,
    pub(crate) flatten: bool,
}

#[derive(Default)]
pub(crate) struct VariantAttributes {
    pub(crate) rename: Option<LitStr>,
    pub(crate) other: bool,
}

impl TypeAttributes {
    pub(crate) fn parse(attributes: &[Attribute]) -> Result<Self> {
        let mut on = TypeAttributes::default();
        let unknown = "unknown attribute; supported: class, declared, rename_all, write_only, crate";
        parse_items(attributes, HESSIAN, unknown, |name, meta| {
            match name {
                "class" => on.class = Some(parse_name(meta)?),
                "declared" => on.declared = Some(parse_name(meta)?),
                "rename_all" => on.rename_all = Some(parse_case(meta)?),
                "write_only" => on.write_only = true,
                "crate" => on.runtime = Some(meta.value()?.parse::<LitStr>()?.parse()?),
                _ => return Ok(false),
            }
            Ok(true)
        })?;
        Ok(on)
    }

    /// The name on the wire for a Rust identifier.
    pub(crate) fn wire_name(&self, rename: Option<&LitStr>, ident: &Ident) -> LitStr {
        let name = ident.unraw().to_string();
        let renamed = self.rename_all.map(|case| case.apply(&name));
        let by_rule = || LitStr::new(&renamed.unwrap_or(name), ident.span());
        rename.cloned().unwrap_or_else(by_rule)
    }
}

impl FieldAttributes {
    pub(crate) fn parse(field: &Field) -> Result<Self> {
        let mut on = FieldAttributes::default();
        let unknown = "unknown attribute; supported: rename, default, skip, flatten";
        parse_items(&field.attrs, HESSIAN, unknown, |name, meta| {
            match name {
                "rename" => on.rename = Some(parse_name(meta)?),
                "default" => on.default = true,
                "skip" => on.skip = true,
                "flatten" => on.flatten = true,
                _ => return Ok(false),
            }
            Ok(true)
        })?;
        let named = on.rename.is_some() || on.default;
        if on.skip && (named || on.flatten) {
            return reject(field, "`skip` cannot be combined with other attributes");
        }
        if on.flatten && named {
            let message = "`flatten` cannot be combined with `rename` or `default`; set them on the inner fields";
            return reject(field, message);
        }
        Ok(on)
    }
}

impl VariantAttributes {
    pub(crate) fn parse(variant: &Variant) -> Result<Self> {
        let mut on = VariantAttributes::default();
        let unknown = "unknown attribute; supported: rename, other";
        parse_items(&variant.attrs, HESSIAN, unknown, |name, meta| {
            match name {
                "rename" => on.rename = Some(parse_name(meta)?),
                "other" => on.other = true,
                _ => return Ok(false),
            }
            Ok(true)
        })?;
        match on.other && on.rename.is_some() {
            true => reject(variant, "`other` cannot be combined with `rename`"),
            false => Ok(on),
        }
    }
}

fn parse_name(meta: &ParseNestedMeta<'_>) -> Result<LitStr> {
    let text: LitStr = meta.value()?.parse()?;
    match text.value().is_empty() {
        true => reject(text, "the name must not be empty"),
        false => Ok(text),
    }
}

fn parse_case(meta: &ParseNestedMeta<'_>) -> Result<NameCase> {
    let text: LitStr = meta.value()?.parse()?;
    let known = NameCase::ALL.iter().find(|(name, _)| *name == text.value());
    match known {
        Some((_, case)) => Ok(*case),
        None => {
            let names = NameCase::ALL.map(|(name, _)| name).join(", ");
            reject(text, &format!("unknown case; supported: {names}"))
        }
    }
}
