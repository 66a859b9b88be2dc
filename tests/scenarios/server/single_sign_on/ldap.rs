//! Logins against Debian's OpenLDAP.

use anyhow::{Result, ensure};
use orana_tests::clients::admin_client::{AdminClient, PASSWORD, ensure_fields};
use orana_tests::scenario::eventually;
use orana_tests::servers::slapd::Slapd;
use orana_tests::{TestScenario, run_scenario, tier};
use serde_json::json;

use super::fixture::{SsoFixture, TIMEOUT, expect_output, new_certificates, secret_file};

const SERVICE_PASSWORD: &str = "secret-of-the-service-account";
const LDAP_PASSWORD: &str = "secret-of-a-person";
const SHOP: &str = "ldap:cn=shop,ou=groups,dc=example";

fn person(uid: &str) -> String {
    format!(
        "dn: uid={uid},ou=people,dc=example\nobjectClass: inetOrgPerson\nuid: {uid}\ncn: {uid}\nsn: {uid}\n\
         userPassword: {LDAP_PASSWORD}\n\n"
    )
}

fn change_membership(action: &str, uid: &str) -> String {
    format!(
        "dn: cn=Shop,ou=groups,dc=example\nchangetype: modify\n{action}: member\nmember: uid={uid},ou=people,dc=example\n\n"
    )
}

/// `ada` and `root` are in the group `Shop`, whose members are operators in `test`. `eve` is in no group.
fn start(scenario: &TestScenario) -> Result<(Slapd, SsoFixture)> {
    let certificates = new_certificates(scenario, "certificates")?;
    let slapd = Slapd::start(scenario, &certificates)?;
    let people = ["ada", "root", "eve"].map(person).concat();
    slapd.modify(&format!(
        "dn: dc=example\nobjectClass: domain\ndc: example\n\n\
         dn: cn=orana,dc=example\nobjectClass: person\ncn: orana\nsn: orana\nuserPassword: {SERVICE_PASSWORD}\n\n\
         dn: ou=people,dc=example\nobjectClass: organizationalUnit\nou: people\n\n\
         dn: ou=groups,dc=example\nobjectClass: organizationalUnit\nou: groups\n\n\
         {people}\
         dn: cn=Shop,ou=groups,dc=example\nobjectClass: groupOfNames\ncn: Shop\n\
         member: uid=ada,ou=people,dc=example\nmember: uid=root,ou=people,dc=example\n"
    ))?;
    let settings = [
        ("ldap-url", &*format!("ldaps://localhost:{}", slapd.tls_port)),
        ("ldap-ca", &certificates.join("ca.pem").display().to_string()),
        ("ldap-bind-dn", "cn=orana,dc=example"),
        (
            "ldap-bind-password-file",
            &secret_file(scenario, "ldap-password", SERVICE_PASSWORD)?,
        ),
        ("ldap-user-base", "ou=people,dc=example"),
    ];
    let fixture = SsoFixture::start(scenario, 1, &settings)?;
    let create = fixture.root_command(&format!("group create {SHOP} --binding operator=namespace:test"))?;
    expect_output(create, "", 0, &["created"])?;
    Ok((slapd, fixture))
}

fn expect_refusal(fixture: &SsoFixture, status: u16, name: &str, password: &str) -> Result<String> {
    let login = json!({"name": name, "password": password});
    Ok(fixture
        .anonymous(0)
        .expect(status, "POST /v1/session", login)?
        .to_string())
}

fn log_in(fixture: &SsoFixture, name: &str) -> Result<AdminClient> {
    let anonymous = fixture.anonymous(0);
    let login = anonymous.expect(
        200,
        "POST /v1/session",
        json!({"name": name, "password": LDAP_PASSWORD}),
    )?;
    Ok(anonymous.with_bearer(&login["session_token"]))
}

#[tier(interop)]
fn a_person_has_the_roles_of_their_ldap_groups_until_they_leave() {
    run_scenario("sso-ldap-roles", 0, |scenario| {
        let (slapd, mut fixture) = start(scenario)?;
        let login = format!("login 127.0.0.1:{} --user ada", fixture.root.port);
        expect_output(fixture.command(&login)?, LDAP_PASSWORD, 0, &["as ldap:ada (operator)"])?;
        expect_output(fixture.command("auth can-i operate -n test")?, "", 0, &["yes"])?;
        expect_output(fixture.command("auth can-i read -n prod")?, "", 5, &["outside"])?;
        fixture.root.expect(201, "POST /v1/namespaces", json!({"id": "test"}))?;
        expect_output(
            fixture.command("config put shop.yaml -n test --file -")?,
            "a: 1",
            0,
            &[],
        )?;
        fixture.expect_audit_entry(&[r#""user":"ldap:ada""#, "shop.yaml"])?;
        fixture.expect_audit_entry(&[r#""user":"ldap:ada""#, "LDAP"])?;
        let impersonation = fixture.root_command("auth can-i operate -n test --as ldap:ada")?;
        expect_output(impersonation, "", 0, &["yes"])?;
        ensure!(expect_refusal(&fixture, 403, "eve", LDAP_PASSWORD)?.contains("`ldap:eve` is in no group"));

        // A change of the group reaches the existing session.
        let update = fixture.root_command(&format!("group update {SHOP} --binding viewer"))?;
        expect_output(update, "", 0, &["updated"])?;
        expect_output(fixture.command("auth can-i operate -n test")?, "", 5, &["no"])?;
        expect_output(fixture.root_command("groups")?, "", 0, &[SHOP, "viewer"])?;
        expect_output(fixture.command("logout")?, "", 0, &["logged out"])?;

        // The directory's `root` is not the local one, and its password does not open the local account.
        expect_refusal(&fixture, 401, "root", LDAP_PASSWORD)?;
        for spelling in ["ldap:root", "ROOT"] {
            let session = log_in(&fixture, spelling)?.get("session")?;
            ensure_fields(&session, json!({"name": "ldap:root", "role": "viewer"}))?;
        }

        // A login after leaving the group also ends the earlier sessions.
        let ada = log_in(&fixture, "ada")?;
        slapd.modify(&change_membership("delete", "ada"))?;
        expect_refusal(&fixture, 403, "ada", LDAP_PASSWORD)?;
        ada.expect(401, "GET /v1/services", "")?;

        // A successor with the same name is another user.
        let removal = "dn: uid=ada,ou=people,dc=example\nchangetype: delete\n\n";
        slapd.modify(&[removal, &person("ada"), &change_membership("add", "ada")].concat())?;
        let name = log_in(&fixture, "ada")?.get("session")?["name"].to_string();
        ensure!(name.contains("ldap:ada~"), "{name}");

        // An administrator can end sessions at once.
        let other_root = log_in(&fixture, "ldap:root")?;
        fixture
            .root
            .expect(409, "PUT /v1/users/ldap:root", json!({"password": PASSWORD}))?;
        expect_output(fixture.root_command("user delete ldap:root")?, "", 0, &["deleted"])?;
        other_root.expect(401, "GET /v1/services", "")?;

        // Otherwise they expire, however active they are.
        fixture.change_settings(&[("sso-session-lifetime", "5s")])?;
        let session = log_in(&fixture, "ldap:root")?;
        let token = session.with_bearer(&session.expect(201, "POST /v1/session/tokens", "{}")?["token"]);
        token.get("services")?;
        eventually(TIMEOUT, || session.expect(401, "GET /v1/services", ""))?;
        token.expect(401, "GET /v1/services", "").map(drop)
    });
}

#[tier(interop)]
fn empty_passwords_filter_injection_and_guesses_are_refused() {
    run_scenario("sso-ldap-attacks", 0, |scenario| {
        let (slapd, fixture) = start(scenario)?;
        expect_refusal(&fixture, 401, "ada", "")?;
        for name in ["*", "a*", "ad\\61", "ada)(uid=ada", "*)(|(uid=*", "ada\0", ""] {
            expect_refusal(&fixture, 401, name, LDAP_PASSWORD)?;
        }
        let binds = || {
            slapd
                .log
                .text_from(0)
                .matches("BIND dn=\"uid=ada,ou=people,dc=example\" method")
                .count()
        };
        ensure!(binds() == 0);

        // Applications cannot use the directory, so they never depend on it.
        let basic = orana_api::client::basic_authorization("ada", LDAP_PASSWORD);
        let application = fixture
            .anonymous(0)
            .with(&format!("Authorization: {}", basic.to_str()?));
        application.expect(401, "GET /v1/services", "")?;

        // The directory finds one entry for all these spellings, so they share one limit.
        for guess in 0..15 {
            let name = format!("{}ADA", " ".repeat(guess));
            expect_refusal(
                &fixture,
                if guess < 10 { 401 } else { 429 },
                &name,
                &format!("guess-{guess}"),
            )?;
        }
        ensure!(binds() == 10, "{} binds", binds());
        fixture.expect_audit_entry(&["rejected the password of", "uid=ada,ou=people"])?;
        log_in(&fixture, "ldap:root").map(drop)
    });
}

#[tier(interop)]
fn the_ldap_login_test_names_the_step_that_fails() {
    run_scenario("sso-ldap-steps", 0, |scenario| {
        let (slapd, mut fixture) = start(scenario)?;
        let test = |fixture: &SsoFixture, name: &str, password, code, expected: &[&str]| {
            let command = fixture.root_command(&format!("auth test-login --ldap {name}"))?;
            expect_output(command, password, code, expected)
        };
        let success = ["user:    ldap:ada", SHOP, "roles:   operator=namespace:test"];
        test(&fixture, "ada", LDAP_PASSWORD, 0, &success)?;
        test(&fixture, "ada", "wrong", 1, &["`password` failed"])?;
        test(&fixture, "nobody", LDAP_PASSWORD, 1, &["`user-search` failed"])?;
        test(
            &fixture,
            "eve",
            LDAP_PASSWORD,
            1,
            &["ldap:eve", "`role-mapping` failed"],
        )?;
        ensure_fields(&fixture.root.get("users")?, json!({"total": 1}))?;

        // StartTLS, and a search for the groups instead of `memberOf`.
        fixture.change_settings(&[
            ("ldap-url", &format!("ldap://127.0.0.1:{}", slapd.port)),
            ("ldap-group-base", "ou=groups,dc=example"),
            ("ldap-group-filter", "(member={dn})"),
        ])?;
        let log_start = slapd.log.length();
        test(&fixture, "ada", LDAP_PASSWORD, 0, &success)?;
        let operations = slapd.log.text_from(log_start);
        let (before_binds, _) = operations.split_once("BIND").unwrap_or_default();
        ensure!(before_binds.contains("TLS established") && operations.contains("(member=uid=ada"));

        secret_file(scenario, "ldap-password", "outdated")?;
        test(&fixture, "ada", LDAP_PASSWORD, 1, &["`service-bind` failed"])?;
        secret_file(scenario, "ldap-password", SERVICE_PASSWORD)?;

        let ada = log_in(&fixture, "ada")?;
        slapd.process.pause()?;
        test(
            &fixture,
            "ada",
            LDAP_PASSWORD,
            1,
            &["`connect` failed", "did not respond"],
        )?;
        ada.get("services")?;
        slapd.process.resume()?;

        let other_ca = new_certificates(scenario, "other")?.join("ca.pem");
        fixture.change_settings(&[("ldap-ca", &other_ca.display().to_string())])?;
        test(&fixture, "ada", LDAP_PASSWORD, 1, &["`connect` failed", "certificate"])?;
        let log_start = fixture.cluster.members.server(0).log().length();
        for _ in 0..50 {
            expect_refusal(&fixture, 502, "ada", LDAP_PASSWORD)?;
        }
        let log = fixture.cluster.members.server(0).log();
        let lines = log.text_from(log_start);
        ensure!(
            lines.contains("single sign-on is unavailable") && lines.lines().count() < 25,
            "{lines}"
        );
        ensure!(!log.text_from(0).contains("secret-of-"));
        Ok(())
    });
}
