//! Forms. A field shows the value of the request, so a refused form loses no input.

use askama::Template;

use crate::blocks::{FieldLabel, PageBlock};
use crate::request::PageRequest;

#[derive(Template)]
#[template(path = "form.html", whitespace = "suppress")]
pub(crate) struct PageForm {
    /// `filter`, `selection` or `card`.
    class: &'static str,
    method: &'static str,
    target: String,
    intro: &'static str,
    fields: Vec<FormField>,
    /// Name, value and label. Enter presses the first button, and the last one is emphasised.
    buttons: Vec<(&'static str, &'static str, &'static str)>,
}

#[derive(Default)]
struct FormField {
    /// The type of an `input`, or `select` or `editor`.
    kind: &'static str,
    name: &'static str,
    label: String,
    value: String,
    /// An example, or the line of an error in the editor.
    hint: String,
    /// Values with their labels. For a text, they are suggestions.
    options: Vec<(String, String)>,
}

pub(crate) struct FormBuilder<'a> {
    request: &'a PageRequest<'a>,
    form: PageForm,
}

impl<'a> FormBuilder<'a> {
    fn new(
        request: &'a PageRequest<'a>,
        class: &'static str,
        method: &'static str,
        target: String,
        intro: &'static str,
    ) -> FormBuilder<'a> {
        FormBuilder {
            request,
            form: PageForm {
                class,
                method,
                target,
                intro,
                fields: Vec::new(),
                buttons: Vec::new(),
            },
        }
    }

    /// A form that sets the parameters of this page.
    pub(crate) fn filter(request: &'a PageRequest<'a>, button: &'static str) -> FormBuilder<'a> {
        FormBuilder::new(request, "filter", "get", request.path.to_owned(), "")
            .hidden("tab", request.value("tab"))
            .button("", "", button)
    }

    /// The form of the check boxes of a table. Each button opens the page of an intent.
    pub(crate) fn selection(request: &'a PageRequest<'a>, intents: &[FieldLabel]) -> FormBuilder<'a> {
        let form = FormBuilder::new(
            request,
            "selection",
            "get",
            "/change".to_owned(),
            request.words.selected,
        );
        intents
            .iter()
            .fold(form, |form, (name, label)| form.button("intent", name, label))
    }

    /// A form that posts one of these actions to this page.
    pub(crate) fn action(request: &'a PageRequest<'a>, intro: &'static str, actions: &[FieldLabel]) -> FormBuilder<'a> {
        let form = FormBuilder::new(request, "card", "post", request.with(&[]), intro);
        actions
            .iter()
            .fold(form, |form, (name, label)| form.button("do", name, label))
    }

    /// Adds an action before the emphasised one.
    pub(crate) fn or_action(mut self, name: &'static str, label: &'static str) -> FormBuilder<'a> {
        self.form
            .buttons
            .insert(self.form.buttons.len().saturating_sub(1), ("do", name, label));
        self
    }

    fn button(mut self, name: &'static str, value: &'static str, label: &'static str) -> FormBuilder<'a> {
        self.form.buttons.push((name, value, label));
        self
    }

    pub(crate) fn field(mut self, kind: &'static str, name: &'static str, label: &str, hint: &str) -> FormBuilder<'a> {
        let value = if kind == "password" {
            ""
        } else {
            self.request.value(name)
        }
        .to_owned();
        self.form.fields.push(FormField {
            kind,
            name,
            label: label.to_owned(),
            value,
            hint: hint.to_owned(),
            options: Vec::new(),
        });
        self
    }

    pub(crate) fn text(self, name: &'static str, label: &str, example: &str) -> FormBuilder<'a> {
        self.field("text", name, label, example)
    }

    pub(crate) fn check(self, name: &'static str, label: &str) -> FormBuilder<'a> {
        self.field("checkbox", name, label, "")
    }

    pub(crate) fn hidden(self, name: &'static str, value: &str) -> FormBuilder<'a> {
        if value.is_empty() {
            self
        } else {
            self.field("hidden", name, "", "").showing(value)
        }
    }

    pub(crate) fn select(self, name: &'static str, label: &str, options: &[(&str, &str)]) -> FormBuilder<'a> {
        self.field("select", name, label, "").change_last(|field| {
            field.options = options
                .iter()
                .map(|(value, label)| ((*value).into(), (*label).into()))
                .collect()
        })
    }

    /// Sets the suggestions of the last field.
    pub(crate) fn suggesting(self, values: Vec<String>) -> FormBuilder<'a> {
        self.change_last(|field| field.options = values.into_iter().map(|value| (value, String::new())).collect())
    }

    /// Sets the value of the last field.
    pub(crate) fn showing(self, value: &str) -> FormBuilder<'a> {
        self.change_last(|field| value.clone_into(&mut field.value))
    }

    /// Sets the value of the last field, unless the request has one.
    pub(crate) fn or_showing(self, value: &str) -> FormBuilder<'a> {
        if self.form.fields.last().is_some_and(|field| field.value.is_empty()) {
            self.showing(value)
        } else {
            self
        }
    }

    fn change_last(mut self, change: impl FnOnce(&mut FormField)) -> FormBuilder<'a> {
        self.form.fields.last_mut().map(change);
        self
    }
}

impl From<FormBuilder<'_>> for PageBlock {
    fn from(builder: FormBuilder<'_>) -> PageBlock {
        PageBlock::Form(builder.form)
    }
}
