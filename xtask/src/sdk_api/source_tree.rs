//! The modules of several crates, and the definitions to which their paths lead.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use syn::{Attribute, Item, Meta, UseTree};

/// The path of a module or an item, beginning with its crate.
pub(super) type ItemPath = Vec<String>;

/// More imports in a row are taken for a circle.
const MAX_IMPORT_DEPTH: usize = 16;

/// The items of each module, without those of tests.
#[derive(Default)]
pub(super) struct SourceTree {
    modules: BTreeMap<ItemPath, Vec<Item>>,
}

/// One name that a `use` brings into a module.
pub(super) struct Import {
    pub(super) name: String,
    pub(super) path: Vec<String>,
}

impl SourceTree {
    /// Reads the library in `folder`.
    pub(super) fn add_crate(&mut self, folder: &Path) -> Result<()> {
        let name = folder.file_name().unwrap_or_default().to_string_lossy();
        let sources = folder.join("src");
        self.add_module(vec![name.replace('-', "_")], parse(&sources.join("lib.rs"))?, &sources)
    }

    #[cfg(test)]
    pub(super) fn add_source(&mut self, name: &str, source: &str) -> Result<()> {
        self.add_module(vec![name.to_owned()], syn::parse_file(source)?.items, Path::new(""))
    }

    /// `folder` has the files of the module's children.
    fn add_module(&mut self, path: ItemPath, mut items: Vec<Item>, folder: &Path) -> Result<()> {
        items.retain(|item| !attributes(item).iter().any(is_for_tests));
        for item in &mut items {
            let Item::Mod(child) = item else { continue };
            let name = child.ident.to_string();
            let child_folder = folder.join(&name);
            let child_items = match child.content.take() {
                Some((_, inline)) => inline,
                None => parse(&child_folder.with_extension("rs"))?,
            };
            self.add_module(joined(&path, &name), child_items, &child_folder)?;
        }
        self.modules.insert(path, items);
        Ok(())
    }

    pub(super) fn modules(&self) -> impl Iterator<Item = (&ItemPath, &Vec<Item>)> {
        self.modules.iter()
    }

    pub(super) fn items(&self, module: &[String]) -> &[Item] {
        self.modules.get(module).map_or(&[], Vec::as_slice)
    }

    /// The item that is defined at `path`.
    pub(super) fn definition(&self, path: &[String]) -> Option<&Item> {
        let (name, module) = path.split_last()?;
        let mut items = self.items(module).iter();
        items.find(|item| defined_name(item).as_ref() == Some(name))
    }

    /// Where the item is defined that `path` names in `module`. `None` for an item of another library.
    pub(super) fn resolve(&self, module: &[String], path: &[String]) -> Option<ItemPath> {
        self.resolve_within(module, path, MAX_IMPORT_DEPTH)
    }

    fn resolve_within(&self, module: &[String], path: &[String], depth: usize) -> Option<ItemPath> {
        let depth = depth.checked_sub(1)?;
        let (first, rest) = path.split_first()?;
        let crate_root = vec![first.clone()];
        let mut found = match first.as_str() {
            "crate" => module.get(..1)?.to_vec(),
            _ if !rest.is_empty() && first.starts_with("orana_") => crate_root,
            _ => {
                let other_crate = self.modules.contains_key(&crate_root).then_some(crate_root);
                self.member(module, first, depth).or(other_crate)?
            }
        };
        for name in rest {
            // The rest of `Type::Variant` is no item.
            if !self.modules.contains_key(&found) {
                break;
            }
            found = self.member(&found, name, depth)?;
        }
        Some(found)
    }

    fn member(&self, module: &[String], name: &str, depth: usize) -> Option<ItemPath> {
        match name {
            "self" => return Some(module.to_vec()),
            "super" => return Some(module.split_last()?.1.to_vec()),
            _ => {}
        }
        let own = joined(module, name);
        if self.definition(&own).is_some() {
            return Some(own);
        }
        let mut imports = self.items(module).iter().flat_map(imports);
        let import = imports.find(|import| import.name == name)?;
        self.resolve_within(module, &import.path, depth)
    }
}

/// The names that an item imports.
pub(super) fn imports(item: &Item) -> Vec<Import> {
    let mut found = Vec::new();
    if let Item::Use(declaration) = item {
        collect_imports(&declaration.tree, &[], &mut found);
    }
    found
}

fn collect_imports(tree: &UseTree, prefix: &[String], found: &mut Vec<Import>) {
    match tree {
        UseTree::Path(step) => collect_imports(&step.tree, &joined(prefix, &step.ident.to_string()), found),
        UseTree::Name(leaf) if leaf.ident == "self" => found.push(Import {
            name: prefix.last().cloned().unwrap_or_default(),
            path: prefix.to_vec(),
        }),
        UseTree::Name(leaf) => found.push(Import {
            name: leaf.ident.to_string(),
            path: joined(prefix, &leaf.ident.to_string()),
        }),
        UseTree::Rename(leaf) => found.push(Import {
            name: leaf.rename.to_string(),
            path: joined(prefix, &leaf.ident.to_string()),
        }),
        UseTree::Group(group) => {
            for tree in &group.items {
                collect_imports(tree, prefix, found);
            }
        }
        // Only tests import all names of a module.
        UseTree::Glob(_) => {}
    }
}

pub(super) fn joined(path: &[String], name: &str) -> ItemPath {
    [path, &[name.to_owned()]].concat()
}

pub(super) fn defined_name(item: &Item) -> Option<String> {
    let name = match item {
        Item::Const(item) => &item.ident,
        Item::Enum(item) => &item.ident,
        Item::Fn(item) => &item.sig.ident,
        Item::Mod(item) => &item.ident,
        Item::Struct(item) => &item.ident,
        Item::Trait(item) => &item.ident,
        Item::Type(item) => &item.ident,
        _ => return None,
    };
    Some(name.to_string())
}

pub(super) fn attributes(item: &Item) -> &[Attribute] {
    match item {
        Item::Const(item) => &item.attrs,
        Item::Enum(item) => &item.attrs,
        Item::Fn(item) => &item.attrs,
        Item::Impl(item) => &item.attrs,
        Item::Mod(item) => &item.attrs,
        Item::Struct(item) => &item.attrs,
        Item::Trait(item) => &item.attrs,
        Item::Type(item) => &item.attrs,
        Item::Use(item) => &item.attrs,
        _ => &[],
    }
}

/// Whether the attribute is `#[name(argument)]`.
pub(super) fn is_attribute(attribute: &Attribute, name: &str, argument: &str) -> bool {
    matches!(&attribute.meta, Meta::List(list) if list.path.is_ident(name) && list.tokens.to_string() == argument)
}

fn is_for_tests(attribute: &Attribute) -> bool {
    is_attribute(attribute, "cfg", "test")
}

fn parse(file: &Path) -> Result<Vec<Item>> {
    let source = fs::read_to_string(file).with_context(|| format!("cannot read {}", file.display()))?;
    let parsed = syn::parse_file(&source).with_context(|| format!("cannot parse {}", file.display()))?;
    Ok(parsed.items)
}
