//! Parses the trait: Java interface, methods, and the Java types of parameters and results.

use std::collections::HashSet;

use proc_macro2::TokenStream;
use quote::{ToTokens, format_ident, quote};
use syn::ext::IdentExt;
use syn::meta::ParseNestedMeta;
use syn::{
    Attribute, FnArg, Ident, ItemTrait, LitBool, LitStr, Pat, ReturnType, Signature, Token, TraitItem, TraitItemFn,
    Type, parse_quote,
};

use super::messages::{MessageCodec, ok_type, stream_item};
use super::names::java_name;
use crate::attribute_items::parse_items;
use crate::reject;

/// A trait that describes a Dubbo service.
pub(super) struct ServiceTrait {
    pub(super) item: ItemTrait,
    pub(super) interface: LitStr,
    pub(super) group: Option<LitStr>,
    pub(super) version: Option<LitStr>,
    /// Path of the crate `orana`.
    pub(super) root: syn::Path,
    pub(super) codec: MessageCodec,
    /// The compiled `.proto` files.
    descriptors: Option<syn::Expr>,
    pub(super) methods: Vec<TraitMethod>,
}

pub(super) struct TraitMethod {
    pub(super) name: Ident,
    pub(super) java_name: String,
    pub(super) parameters: Vec<MethodParameter>,
    /// The whole return type, a `Result`.
    pub(super) output: Type,
    /// The type in the `Ok` of `output`; for a stream, the type of its messages.
    pub(super) value: Type,
    pub(super) returns_stream: bool,
    attributes: MethodAttributes,
}

pub(super) struct MethodParameter {
    pub(super) name: Ident,
    pub(super) ty: Type,
    /// The type of the messages, if the parameter is a stream.
    pub(super) stream_of: Option<Type>,
    /// Overrides the Java type (`#[java("…")]`).
    pub(super) java: Option<LitStr>,
}

impl ServiceTrait {
    pub(super) fn parse(arguments: TokenStream, item: TokenStream) -> syn::Result<ServiceTrait> {
        let mut item: ItemTrait = syn::parse2(item)?;
        let (mut interface, mut group, mut version) = (None, None, None);
        let mut root: syn::Path = parse_quote!(::orana);
        let settings: Attribute = parse_quote!(#[service(#arguments)]);
        let unknown = "unknown setting; supported: `interface`, `group`, `version`, `crate`, `protobuf`, `descriptors`";
        let (mut codec, mut descriptors) = (MessageCodec::Hessian, None);
        parse_items(&[settings], "service", unknown, |name, meta| {
            match name {
                "interface" => interface = Some(meta.value()?.parse::<LitStr>()?),
                "group" => group = Some(meta.value()?.parse()?),
                "version" => version = Some(meta.value()?.parse()?),
                "crate" => root = meta.value()?.parse::<LitStr>()?.parse()?,
                "protobuf" => codec = MessageCodec::Protobuf,
                "descriptors" => descriptors = Some(meta.value()?.parse()?),
                _ => return Ok(false),
            }
            Ok(true)
        })?;
        let Some(interface) = interface else {
            let message = "missing Java interface: #[service(interface = \"org.example.Greeter\")]";
            return reject(item.ident, message);
        };
        let name = interface.value();
        if name.is_empty() || name.contains(|c: char| c.is_whitespace() || "/:,?&".contains(c)) {
            return reject(interface, "not a valid name of a Java interface");
        }
        if let Some(first) = item.generics.params.first() {
            let message = "a service trait cannot be generic, because Java needs concrete types";
            return reject(first, message);
        }
        let mut methods = Vec::new();
        for member in &mut item.items {
            match member {
                TraitItem::Fn(method) => methods.push(TraitMethod::parse(method, codec)?),
                other => return reject(other, "a service trait can only contain methods"),
            }
        }
        if let Some(clause) = &item.generics.where_clause {
            let message = "a service trait cannot have a `where` clause, because Java needs concrete types";
            return reject(clause, message);
        }
        let mut signatures = HashSet::new();
        for method in &methods {
            if !signatures.insert(method.java_signature()) {
                let message = "another method has the same Java name and parameter types; \
                               set another name with #[method(name = \"…\")]";
                return reject(&method.name, message);
            }
        }
        Ok(ServiceTrait {
            item,
            interface,
            group,
            version,
            root,
            codec,
            descriptors,
            methods,
        })
    }

    /// The trait as users implement it. Its methods return `Send` futures.
    pub(super) fn trait_item(&self) -> TokenStream {
        let ItemTrait {
            attrs,
            vis,
            ident,
            supertraits,
            items,
            ..
        } = &self.item;
        let supertraits = supertraits.iter();
        let methods = items.iter().zip(&self.methods).map(|(item, method)| {
            let attributes = match item {
                TraitItem::Fn(item) => &item.attrs[..],
                _ => &[],
            };
            let TraitMethod { name, output, .. } = method;
            let parameters = method.typed_parameters();
            quote! {
                #(#attributes)*
                fn #name(&self, #parameters) -> impl ::core::future::Future<Output = #output> + ::core::marker::Send;
            }
        });
        quote! {
            #(#attrs)*
            #vis trait #ident: #(#supertraits +)* ::core::marker::Send + ::core::marker::Sync + 'static {
                #(#methods)*
            }
        }
    }

    /// The expression that builds the `ServiceDefinition`, used by client and server.
    pub(super) fn definition(&self) -> TokenStream {
        let ServiceTrait { root, interface, .. } = self;
        let group = self.group.iter();
        let version = self.version.iter();
        let methods = self.methods.iter().map(|method| method.definition(root, self.codec));
        let descriptors = self.descriptors.iter();
        quote! {
            #root::macros::ServiceDefinition::new(#interface, ::std::vec![#(#methods),*])
                #(.with_group(#group))*
                #(.with_version(#version))*
                #(.with_file_descriptors(&#descriptors[..]))*
        }
    }

    pub(super) fn client_name(&self) -> Ident {
        format_ident!("{}Client", self.item.ident.unraw())
    }

    pub(super) fn service_name(&self) -> Ident {
        format_ident!("{}Service", self.item.ident.unraw())
    }
}

impl TraitMethod {
    fn parse(item: &mut TraitItemFn, codec: MessageCodec) -> syn::Result<TraitMethod> {
        let signature = &mut item.sig;
        if signature.asyncness.is_none() {
            return reject(signature.fn_token, "a service method must be an `async fn`");
        }
        if let Some(body) = &item.default {
            return reject(body, "a service method cannot have a default body");
        }
        if let Some(first) = signature.generics.params.first() {
            return reject(first, "a service method cannot be generic");
        }
        let is_condition = |one: &&Attribute| one.path().is_ident("cfg") || one.path().is_ident("cfg_attr");
        if let Some(condition) = item.attrs.iter().find(is_condition) {
            let message = "a service method cannot be conditional, because its index is part of the interface";
            return reject(condition, message);
        }
        if let Some(clause) = &signature.generics.where_clause {
            return reject(clause, "a service method cannot have a `where` clause");
        }
        let attributes = MethodAttributes::extract(&mut item.attrs)?;
        let (output, value, returns_stream) = return_types(signature)?;
        let mut arguments = signature.inputs.iter_mut();
        match arguments.next() {
            Some(FnArg::Receiver(receiver)) if matches!(receiver.kind, syn::ReceiverKind::Reference(_, _, None)) => {}
            _ => {
                let message = "the first parameter of a service method must be `&self`";
                return reject(&signature.ident, message);
            }
        }
        let parameters = arguments.map(MethodParameter::parse).collect::<syn::Result<Vec<_>>>()?;
        let takes_stream = parameters.iter().any(|parameter| parameter.stream_of.is_some());
        if parameters.len() != 1 && (takes_stream || codec == MessageCodec::Protobuf) {
            return reject(
                &signature.ident,
                "a method that takes a protobuf message or a stream has exactly one parameter",
            );
        }
        Ok(TraitMethod {
            java_name: match &attributes.name {
                Some(name) => name.value(),
                None if codec == MessageCodec::Protobuf => {
                    crate::case::NameCase::Pascal.apply(&signature.ident.unraw().to_string())
                }
                None => java_name(&signature.ident.to_string()),
            },
            name: signature.ident.clone(),
            parameters,
            output,
            value,
            returns_stream,
            attributes,
        })
    }

    /// The Java name and the parameter types, as they are spelled.
    fn java_signature(&self) -> (&str, Vec<String>) {
        let spelling = |parameter: &MethodParameter| match &parameter.java {
            Some(java) => java.value(),
            None => parameter.ty.to_token_stream().to_string(),
        };
        (&self.java_name, self.parameters.iter().map(spelling).collect())
    }

    /// The parameters with their types: `name: Type, …`.
    pub(super) fn typed_parameters(&self) -> TokenStream {
        let parameters = self.parameters.iter().map(|parameter| {
            let MethodParameter { name, ty, .. } = parameter;
            quote!(#name: #ty)
        });
        quote!(#(#parameters),*)
    }

    /// The parameter, if it is a stream, and the type of its messages.
    pub(super) fn request_stream(&self) -> Option<(&Ident, &Type)> {
        let parameter = self.parameters.first()?;
        Some((&parameter.name, parameter.stream_of.as_ref()?))
    }

    fn definition(&self, root: &syn::Path, codec: MessageCodec) -> TokenStream {
        let name = &self.java_name;
        let parameters = self.parameters.iter().map(|parameter| {
            codec.type_name(
                root,
                parameter.stream_of.as_ref().unwrap_or(&parameter.ty),
                parameter.java.as_ref(),
            )
        });
        let returns = codec.type_name(root, &self.value, self.attributes.returns.as_ref());
        let create = match codec {
            MessageCodec::Hessian => {
                let names = self
                    .parameters
                    .iter()
                    .map(|parameter| java_name(&parameter.name.to_string()));
                quote! {
                    new(#name, <[#root::macros::JavaTypeName; _]>::from([#(#parameters),*]), #returns)
                        .with_parameter_names(&[#(#names),*])
                }
            }
            MessageCodec::Protobuf => quote!(protobuf(#name, #(#parameters,)* #returns)),
        };
        let kind = match (self.request_stream().is_some(), self.returns_stream) {
            (false, false) => quote!(Unary),
            (false, true) => quote!(ServerStream),
            (true, false) => quote!(ClientStream),
            (true, true) => quote!(BidirectionalStream),
        };
        let one_way = self.attributes.one_way.then(|| quote!(.one_way()));
        let placement = if self.attributes.blocking {
            quote!(.with_placement(#root::macros::CallPlacement::BlockingPool))
        } else if self.attributes.inline {
            quote!(.with_placement(#root::macros::CallPlacement::ConnectionTask))
        } else {
            quote!()
        };
        let once = self.attributes.once.then(|| quote!(.once()));
        quote!(#root::macros::MethodDefinition::#create.with_kind(#root::macros::MethodKind::#kind) #one_way #placement #once)
    }
}

impl MethodParameter {
    fn parse(argument: &mut FnArg) -> syn::Result<MethodParameter> {
        let FnArg::Typed(argument) = argument else {
            return reject(argument, "`self` must be the first parameter");
        };
        let Pat::Ident(name) = &*argument.pat else {
            return reject(&argument.pat, "a parameter of a service method must be a plain name");
        };
        if let Type::Reference(reference) = &*argument.ty {
            let message =
                "a parameter of a service method must be owned, because the server decodes it from the request";
            return reject(reference, message);
        }
        let stream_of = stream_item(&mut argument.ty)?;
        let is_java = |attribute: &Attribute| attribute.path().is_ident("java");
        let java = argument.attrs.iter().find(|attribute| is_java(attribute));
        let java = java.map(Attribute::parse_args).transpose()?;
        argument.attrs.retain(|attribute| !is_java(attribute));
        Ok(MethodParameter {
            name: name.ident.clone(),
            ty: (*argument.ty).clone(),
            stream_of,
            java,
        })
    }
}

/// The settings in `#[method(…)]` or `#[orana(…)]`.
#[derive(Default)]
struct MethodAttributes {
    name: Option<LitStr>,
    /// Overrides the Java type of the result.
    returns: Option<LitStr>,
    one_way: bool,
    blocking: bool,
    inline: bool,
    once: bool,
}

impl MethodAttributes {
    /// Parses `#[method(…)]` and removes it from the attributes, because the compiler does not know it.
    fn extract(attributes: &mut Vec<Attribute>) -> syn::Result<MethodAttributes> {
        let mut settings = MethodAttributes::default();
        let unknown = "unknown setting; supported: `name`, `returns`, `one_way`, `blocking`, `inline`, `once`";
        for attribute in attributes
            .iter_mut()
            .filter(|attribute| attribute.path().is_ident("orana"))
        {
            let items = &attribute.meta.require_list()?.tokens;
            *attribute = parse_quote!(#[method(#items)]);
        }
        parse_items(attributes, "method", unknown, |name, meta| {
            match name {
                "name" => settings.name = Some(meta.value()?.parse()?),
                "returns" => settings.returns = Some(meta.value()?.parse()?),
                "one_way" => settings.one_way = flag(meta)?,
                "blocking" => settings.blocking = flag(meta)?,
                "inline" => settings.inline = flag(meta)?,
                "once" => settings.once = flag(meta)?,
                _ => return Ok(false),
            }
            if settings.blocking && settings.inline {
                return Err(meta.error("a method is either `blocking` or `inline`"));
            }
            Ok(true)
        })?;
        attributes.retain(|attribute| !attribute.path().is_ident("method"));
        Ok(settings)
    }
}

/// A boolean setting: `x`, `x = true` or `x = false`.
fn flag(meta: &ParseNestedMeta<'_>) -> syn::Result<bool> {
    match meta.input.peek(Token![=]) {
        true => Ok(meta.value()?.parse::<LitBool>()?.value),
        false => Ok(true),
    }
}

/// The whole return type, the type of its value or messages, and whether it is a stream.
fn return_types(signature: &Signature) -> syn::Result<(Type, Type, bool)> {
    if let ReturnType::Type(_, mut output) = signature.output.clone()
        && let Some(value) = ok_type(&mut output)
    {
        let (message, value) = (stream_item(value)?, value.clone());
        let is_stream = message.is_some();
        return Ok((*output, message.unwrap_or(value), is_stream));
    }
    reject(signature, "a service method must return `orana::Result<…>`")
}
