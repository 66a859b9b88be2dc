//! Collects what a crate exports, and prints it without bodies, comments and private parts.

use std::collections::{BTreeMap, BTreeSet};

use syn::visit::{self, Visit};
use syn::{Attribute, Fields, Ident, ImplItem, Item, ItemImpl, TraitItem, Type, Visibility, parse_quote};

use super::source_tree::{ItemPath, SourceTree, attributes, defined_name, imports, is_attribute, joined};

/// The attributes that a user of an item notices.
const SHOWN_ATTRIBUTES: [&str; 3] = ["cfg", "derive", "non_exhaustive"];

/// The public API of a crate.
pub(super) struct Surface {
    /// The exported items, sorted by their public paths.
    pub(super) text: String,
    /// Each of our types that a public signature has and the crate does not export, with that place.
    pub(super) unexported: BTreeSet<String>,
}

struct Export {
    /// `None` for an item of another library, or one that a macro generates.
    definition: Option<ItemPath>,
    /// The conditions of the `use` or the `mod`, such as a feature.
    conditions: Vec<Attribute>,
}

struct SurfaceWriter<'t> {
    tree: &'t SourceTree,
    exported: BTreeSet<&'t ItemPath>,
    unexported: BTreeSet<String>,
}

/// Collects the paths in a signature.
#[derive(Default)]
struct MentionedPaths(Vec<Vec<String>>);

impl Surface {
    pub(super) fn of_crate(tree: &SourceTree, name: &str) -> Surface {
        let root = vec![name.to_owned()];
        let mut exports = BTreeMap::new();
        collect_exports(tree, &root, &root, &mut exports);
        let mut writer = SurfaceWriter {
            tree,
            exported: exports.values().flat_map(|export| &export.definition).collect(),
            unexported: BTreeSet::new(),
        };
        let sections: Vec<_> = exports
            .iter()
            .map(|(path, export)| writer.section(path, export))
            .collect();
        Surface {
            text: sections.join("\n"),
            unexported: writer.unexported,
        }
    }
}

/// Adds the public items of `module`, which programs know as `public_path`.
fn collect_exports(
    tree: &SourceTree,
    module: &[String],
    public_path: &[String],
    found: &mut BTreeMap<ItemPath, Export>,
) {
    for item in tree.items(module).iter().filter(|item| is_public(item)) {
        let imported = imports(item).into_iter();
        let imported = imported.map(|import| (import.name, tree.resolve(module, &import.path)));
        let defined = defined_name(item).map(|name| (name.clone(), Some(joined(module, &name))));
        for (name, definition) in imported.chain(defined) {
            let path = joined(public_path, &name);
            if let Some(definition) = &definition {
                collect_exports(tree, definition, &path, found);
            }
            let mut conditions = Vec::new();
            if matches!(item, Item::Use(_) | Item::Mod(_)) {
                conditions.extend(attributes(item).iter().cloned());
                keep_shown(&mut conditions);
            }
            found.insert(path, Export { definition, conditions });
        }
    }
}

impl SurfaceWriter<'_> {
    /// The text of one export: its path, its definition and its `impl` blocks.
    fn section(&mut self, path: &[String], export: &Export) -> String {
        let mut text = format!("// {}", path.join("::"));
        for condition in &export.conditions {
            if let Ok(list) = condition.meta.require_list() {
                text.push_str(&format!(" ({})", list.tokens));
            }
        }
        text.push('\n');
        let (Some(name), Some(definition)) = (path.last(), &export.definition) else {
            return text;
        };
        let Some(item) = self.tree.definition(definition).and_then(|item| outline(item, name)) else {
            return text;
        };
        let mut mentioned = MentionedPaths::default();
        mentioned.visit_item(&item);
        self.check(&definition[..definition.len() - 1], mentioned, name);
        text.push_str(&print(item));
        let mut blocks = self.impl_blocks(definition, name);
        blocks.sort();
        text + &blocks.concat()
    }

    /// The public parts of all `impl` blocks of a type.
    fn impl_blocks(&mut self, definition: &ItemPath, name: &str) -> Vec<String> {
        let tree = self.tree;
        let mut blocks = Vec::new();
        for (module, items) in tree.modules() {
            for item in items {
                let Item::Impl(block) = item else { continue };
                let Type::Path(own) = &*block.self_ty else { continue };
                let own = segments(&own.path);
                let has_its_name = own.last() == definition.last() || own.last().is_some_and(|own| own == name);
                if has_its_name && tree.resolve(module, &own).as_ref() == Some(definition) {
                    blocks.extend(self.impl_block(module, block.clone(), name));
                }
            }
        }
        blocks
    }

    fn impl_block(&mut self, module: &[String], mut block: ItemImpl, name: &str) -> Option<String> {
        if is_hidden(&block.attrs) {
            return None;
        }
        keep_shown(&mut block.attrs);
        if block.trait_.is_some() {
            // A program cannot use a trait that it cannot name.
            block.items.retain(|item| matches!(item, ImplItem::Type(_)));
            block.items.iter_mut().for_each(|item| drop(outline_member(item)));
            let mut mentioned = MentionedPaths::default();
            mentioned.visit_item_impl(&block);
            let is_usable = self.unexported_types(module, mentioned).is_empty();
            return is_usable.then(|| print(Item::Impl(block)));
        }
        let mut members = Vec::new();
        for mut member in block.items {
            let Some(member_name) = outline_member(&mut member) else {
                continue;
            };
            let mut mentioned = MentionedPaths::default();
            mentioned.visit_impl_item(&member);
            self.check(module, mentioned, &format!("{name}::{member_name}"));
            members.push(member);
        }
        block.items = members;
        (!block.items.is_empty()).then(|| print(Item::Impl(block)))
    }

    fn check(&mut self, module: &[String], mentioned: MentionedPaths, place: &str) {
        for path in self.unexported_types(module, mentioned) {
            self.unexported.insert(format!("{} in `{place}`", path.join("::")));
        }
    }

    fn unexported_types(&self, module: &[String], mentioned: MentionedPaths) -> Vec<ItemPath> {
        let resolved = mentioned.0.iter().filter_map(|path| self.tree.resolve(module, path));
        let is_type = |path: &ItemPath| {
            let item = self.tree.definition(path);
            matches!(
                item,
                Some(Item::Struct(_) | Item::Enum(_) | Item::Trait(_) | Item::Type(_))
            )
        };
        resolved
            .filter(|path| is_type(path) && !self.exported.contains(path))
            .collect()
    }
}

impl Visit<'_> for MentionedPaths {
    fn visit_path(&mut self, path: &syn::Path) {
        self.0.push(segments(path));
        visit::visit_path(self, path);
    }

    fn visit_attribute(&mut self, _: &Attribute) {}
}

/// What a user sees of an item that is exported as `name`. `None` for a module.
fn outline(item: &Item, name: &str) -> Option<Item> {
    let mut item = item.clone();
    let (attributes, own_name) = match &mut item {
        Item::Struct(item) => {
            keep_public_fields(&mut item.fields);
            (&mut item.attrs, &mut item.ident)
        }
        Item::Enum(item) => {
            for variant in &mut item.variants {
                keep_shown(&mut variant.attrs);
                variant.fields.iter_mut().for_each(|field| field.attrs.clear());
            }
            (&mut item.attrs, &mut item.ident)
        }
        Item::Trait(item) => {
            item.items.retain_mut(outline_trait_member);
            (&mut item.attrs, &mut item.ident)
        }
        // The function of a procedural macro is not its interface.
        Item::Fn(item) if item.attrs.iter().any(is_macro_attribute) => return None,
        Item::Fn(item) => {
            item.block.stmts.clear();
            (&mut item.attrs, &mut item.sig.ident)
        }
        Item::Const(item) => (&mut item.attrs, &mut item.ident),
        Item::Type(item) => (&mut item.attrs, &mut item.ident),
        _ => return None,
    };
    keep_shown(attributes);
    *own_name = Ident::new(name, own_name.span());
    Some(item)
}

/// Reduces a member of an `impl` block to its signature. Returns its name if it is public.
fn outline_member(member: &mut ImplItem) -> Option<String> {
    let (attributes, visibility, name) = match member {
        ImplItem::Fn(function) => {
            function.block.stmts.clear();
            (&mut function.attrs, &function.vis, &function.sig.ident)
        }
        ImplItem::Const(constant) => {
            constant.expr = parse_quote!(_);
            (&mut constant.attrs, &constant.vis, &constant.ident)
        }
        ImplItem::Type(alias) => (&mut alias.attrs, &alias.vis, &alias.ident),
        _ => return None,
    };
    let is_public = matches!(visibility, Visibility::Public(_)) && !is_hidden(attributes);
    keep_shown(attributes);
    is_public.then(|| name.to_string())
}

/// Reduces a member of a trait to its signature. Returns whether users see it.
fn outline_trait_member(member: &mut TraitItem) -> bool {
    let attributes = match member {
        TraitItem::Fn(function) => {
            if let Some(body) = &mut function.default {
                *body = parse_quote!({ provided });
            }
            &mut function.attrs
        }
        TraitItem::Const(constant) => &mut constant.attrs,
        TraitItem::Type(alias) => &mut alias.attrs,
        _ => return false,
    };
    let is_shown = !is_hidden(attributes);
    keep_shown(attributes);
    is_shown
}

fn keep_public_fields(fields: &mut Fields) {
    let list = match fields {
        Fields::Named(fields) => &mut fields.named,
        Fields::Unnamed(fields) => &mut fields.unnamed,
        Fields::Unit => return,
    };
    let public = list
        .iter()
        .filter(|field| matches!(field.vis, Visibility::Public(_)) && !is_hidden(&field.attrs));
    *list = public.cloned().collect();
    list.iter_mut().for_each(|field| field.attrs.clear());
}

fn is_public(item: &Item) -> bool {
    let visibility = match item {
        Item::Const(item) => &item.vis,
        Item::Enum(item) => &item.vis,
        Item::Fn(item) => &item.vis,
        Item::Mod(item) => &item.vis,
        Item::Struct(item) => &item.vis,
        Item::Trait(item) => &item.vis,
        Item::Type(item) => &item.vis,
        Item::Use(item) => &item.vis,
        _ => return false,
    };
    matches!(visibility, Visibility::Public(_)) && !is_hidden(attributes(item))
}

fn is_hidden(attributes: &[Attribute]) -> bool {
    attributes
        .iter()
        .any(|attribute| is_attribute(attribute, "doc", "hidden"))
}

fn is_macro_attribute(attribute: &Attribute) -> bool {
    let name = attribute.path().get_ident();
    name.is_some_and(|name| name.to_string().starts_with("proc_macro"))
}

fn keep_shown(attributes: &mut Vec<Attribute>) {
    attributes.retain(|attribute| SHOWN_ATTRIBUTES.iter().any(|name| attribute.path().is_ident(name)));
}

fn segments(path: &syn::Path) -> Vec<String> {
    path.segments.iter().map(|segment| segment.ident.to_string()).collect()
}

fn print(item: Item) -> String {
    let file = syn::File {
        shebang: None,
        frontmatter: None,
        attrs: Vec::new(),
        items: vec![item],
    };
    let text = prettyplease::unparse(&file);
    // Whether a function changes its own argument is not part of its interface.
    text.replace("    {}\n", "    ;\n")
        .replace(" {}\n", ";\n")
        .replace("(mut self", "(self")
        .replace(" mut self,", " self,")
}
