//! Decides which registrations of providers a reference uses, if they have several. No I/O.

use orana_core::ServiceKey;
use orana_core::rule::{MigrationRule, MigrationSettings, MigrationStep};

/// The kinds of records in a registry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RegistrationKind {
    /// One for each interface of a process.
    Interface,
    /// One for the whole process.
    Application,
}

/// The settings for a service. Of the entries for applications, the first one for which `provides` holds
/// counts. The settings of the program are the weakest.
pub(crate) fn effective_settings(
    rule: Option<&MigrationRule>,
    service: &ServiceKey,
    provides: impl Fn(&str) -> bool,
    program: &MigrationSettings,
) -> MigrationSettings {
    let version = service.version().unwrap_or_default();
    let is_service = |key: &str| match key.split_once(':') {
        Some((interface, of)) => interface == service.interface() && of == version,
        None => key == service.interface() && version.is_empty(),
    };
    let of_service = rule.and_then(|rule| rule.services.iter().find(|(key, _)| is_service(key)));
    let of_application = rule.and_then(|rule| rule.applications.iter().find(|(name, _)| provides(name)));
    let specific = [of_service, of_application].into_iter().flatten();
    let levels = specific
        .map(|(_, settings)| settings)
        .chain(rule.map(|rule| &rule.general))
        .chain([program]);
    levels.fold(MigrationSettings::default(), |strong, weak| MigrationSettings {
        step: strong.step.or(weak.step),
        threshold: strong.threshold.or(weak.threshold),
        proportion: strong.proportion.or(weak.proportion),
        force: strong.force.or(weak.force),
    })
}

/// The kinds of registrations to use, the preferred one first. `interfaces` and `applications` are the
/// numbers of providers that are registered each way. `position` is the place of this consumer in `0..100` among
/// all.
///
/// Unlike Dubbo, which calls the providers of one list only, `APPLICATION_FIRST` never ignores a provider.
pub(crate) fn used_kinds(
    settings: &MigrationSettings,
    interfaces: usize,
    applications: usize,
    position: u32,
) -> &'static [RegistrationKind] {
    use RegistrationKind::{Application, Interface};
    let threshold = settings.threshold.unwrap_or_default();
    let is_complete = applications as f64 >= threshold * interfaces as f64;
    let is_forced = settings.force.unwrap_or_default();
    match settings.step.unwrap_or_default() {
        MigrationStep::ForceInterface if is_forced || interfaces > 0 => &[Interface],
        MigrationStep::ForceApplication if is_forced || applications > 0 && is_complete => &[Application],
        MigrationStep::ApplicationFirst if is_complete && position < settings.proportion.unwrap_or(100) => {
            &[Application, Interface]
        }
        _ => &[Interface, Application],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const APPLICATION_FIRST: &[RegistrationKind] = &[RegistrationKind::Application, RegistrationKind::Interface];
    const INTERFACE_FIRST: &[RegistrationKind] = &[RegistrationKind::Interface, RegistrationKind::Application];

    fn settings(step: MigrationStep) -> MigrationSettings {
        MigrationSettings {
            step: Some(step),
            ..MigrationSettings::default()
        }
    }

    #[test]
    fn the_most_specific_setting_wins() {
        let rule = MigrationRule {
            general: MigrationSettings {
                threshold: Some(0.5),
                ..settings(MigrationStep::ForceApplication)
            },
            services: vec![("a.B:1".into(), settings(MigrationStep::ForceInterface))],
            applications: vec![("stock".into(), settings(MigrationStep::ApplicationFirst))],
        };
        let program = MigrationSettings {
            proportion: Some(10),
            ..settings(MigrationStep::ForceInterface)
        };
        let effective = |rule, version, application: Option<&str>| {
            let service = ServiceKey::new("a.B", None, version);
            let effective = effective_settings(rule, &service, |name| Some(name) == application, &program);
            (effective.step.unwrap(), effective.threshold, effective.proportion)
        };
        let (half, tenth) = (Some(0.5), Some(10));
        assert_eq!(
            effective(Some(&rule), Some("1"), Some("stock")),
            (MigrationStep::ForceInterface, half, tenth)
        );
        assert_eq!(
            effective(Some(&rule), None, Some("stock")),
            (MigrationStep::ApplicationFirst, half, tenth)
        );
        assert_eq!(
            effective(Some(&rule), None, None),
            (MigrationStep::ForceApplication, half, tenth)
        );
        assert_eq!(
            effective(None, None, None),
            (MigrationStep::ForceInterface, None, tenth)
        );
    }

    #[test]
    fn a_step_that_would_leave_no_provider_needs_force() {
        let forced = |step| MigrationSettings {
            force: Some(true),
            ..settings(step)
        };
        let (interface, application) = (MigrationStep::ForceInterface, MigrationStep::ForceApplication);
        assert_eq!(used_kinds(&settings(interface), 1, 5, 0), [RegistrationKind::Interface]);
        assert_eq!(used_kinds(&settings(interface), 0, 5, 0), INTERFACE_FIRST);
        assert_eq!(used_kinds(&forced(interface), 0, 5, 0), [RegistrationKind::Interface]);
        assert_eq!(
            used_kinds(&settings(application), 5, 1, 0),
            [RegistrationKind::Application]
        );
        assert_eq!(used_kinds(&settings(application), 5, 0, 0), INTERFACE_FIRST);
        assert_eq!(
            used_kinds(&forced(application), 5, 0, 0),
            [RegistrationKind::Application]
        );
    }

    #[test]
    fn threshold_and_proportion_limit_the_use_of_application_level_registrations() {
        let first = settings(MigrationStep::ApplicationFirst);
        assert_eq!(used_kinds(&first, 5, 0, 99), APPLICATION_FIRST);
        let limited = MigrationSettings {
            threshold: Some(0.8),
            proportion: Some(30),
            ..first
        };
        assert_eq!(used_kinds(&limited, 5, 4, 29), APPLICATION_FIRST);
        assert_eq!(used_kinds(&limited, 5, 3, 29), INTERFACE_FIRST);
        assert_eq!(used_kinds(&limited, 5, 4, 30), INTERFACE_FIRST);
    }
}
