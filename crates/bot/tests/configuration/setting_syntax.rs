//! Tests setting values in the forms that users and programs write. Flags, variables and the file
//! must accept the same values. An error must name the invalid setting.

use std::process::Output;

use crate::support::pki::{Authority, Directory, GOOD};
use crate::support::{
    assert_contains, assert_exit, beside_others, bot_command, eventually, plans, secs, settle,
    stderr,
};

/// Runs `canary-bot config WHAT` with an address that needs no name resolution.
fn config(what: &str, arguments: &[&str], environment: &[(&str, &str)]) -> Output {
    let mut command = bot_command();
    command.args(["config", what, "--listen-address", "127.0.0.1"]).args(arguments);
    command.envs(environment.iter().copied()).output().unwrap()
}

#[test]
fn a_password_in_a_url_is_refused_and_never_shown() {
    let directory = Directory::new();
    let urls = ["check", "alert-url", "watchdog-url", "remote-write-url", "target"];
    for password in ["Quince#Harbour", "Quince?Harbour", "2031/Harbour", "2031#Harbour@Quince"] {
        for setting in urls {
            let url = format!("http://monitor:{password}@shop.example.net/health");
            for what in ["check", "show"] {
                for (place, output) in by_all(&directory, what, setting, &url) {
                    let said = crate::support::stdout(&output) + &stderr(&output);
                    assert!(!said.contains("Quince") && !said.contains("Harbour"), "{said}");
                    let is_refused = output.status.code() == Some(2);
                    assert!(is_refused || what == "show", "{place} {password}: {said}");
                }
            }
        }
    }
}

/// Passes one value as a flag, as a variable and in the file. Returns the name of the setting in
/// messages, and the output.
fn by_all(directory: &Directory, what: &str, setting: &str, text: &str) -> [(String, Output); 3] {
    let flag = format!("--{setting}={text}");
    let variable = format!("MESH_{}", setting.to_uppercase().replace('-', "_"));
    // TOML and JSON escape these strings in the same way.
    let file = directory.write("file.toml", &format!("{setting} = {}\n", serde_json::json!(text)));
    let plain: &[&str] = if what == "show" { &["--plain"] } else { &[] };
    [
        (format!("--{setting}"), config(what, &[plain, &[&flag]].concat(), &[])),
        (variable.clone(), config(what, plain, &[(&variable, text)])),
        (format!("{setting} in "), config(what, &[plain, &["--config", &file]].concat(), &[])),
    ]
}

#[test]
fn a_value_is_the_same_in_every_source() {
    let directory = Directory::new();
    for (setting, text, value) in [
        ("listen-port", " 43001 ", "43001"),
        ("listen-port", "43001\r", "43001"),
        ("listen-port", "\u{feff}43001\n", "43001"),
        ("probe-rate-max", "\u{a0}12.5\u{a0}", "12.5"),
        ("debug", "yes\r", "yes"),
        ("debug", "off", "off"),
        ("ui", "false", "false"),
        ("ui", "Off\r\n", "Off"),
        ("metrics-legacy", "no", "no"),
        ("metrics-level", "false", "false"),
        ("log-format", " JSON", "JSON"),
        ("name", "\"owl\"", "owl"),
        ("name", "'owl' \r", "owl"),
        ("mesh-name", "birds\r", "birds"),
        ("api-address", "127.0.0.1\n", "127.0.0.1"),
        ("join-address", " owl.example.net. ", "owl.example.net."),
        ("otlp-url", "http://owl:4318/v1/metrics\r", "http://owl:4318/v1/metrics"),
        ("probe-interval", " 5 S\u{a0}", "5 S"),
        ("target", "a.example:8081 b.example:8081", "a.example:8081,b.example:8081"),
        ("target", "a.example:8081\nb.example:8081\n", "a.example:8081,b.example:8081"),
        ("target", "a.example:8081; b.example:8081", "a.example:8081,b.example:8081"),
        ("target", "[\"a.example:8081\", \"b.example:8081\"]", "a.example:8081,b.example:8081"),
        ("proxy-address", "10.0.0.0/8 10.1.0.1", "10.0.0.0/8,10.1.0.1"),
        ("label", "zone=a,rack=r1", "zone=a,rack=r1"),
        ("label", "zone=Frankfurt am Main", "zone=Frankfurt am Main"),
        ("label", "zone=\"a\" rack= r1", "zone=a,rack=r1"),
        ("metrics-pin", "owl/duck duck/owl", "owl/duck,duck/owl"),
    ] {
        for (way, output) in by_all(&directory, "show", setting, text) {
            let shown = String::from_utf8_lossy(&output.stdout).into_owned();
            let line = format!("{setting}\t{value}\t");
            assert!(shown.lines().any(|shown| shown.starts_with(&line)), "{way}: {shown}");
        }
        for (way, output) in by_all(&directory, "check", setting, text) {
            assert_eq!(output.status.code(), Some(0), "{way}: {}", stderr(&output));
        }
    }
}

#[test]
fn a_value_that_cannot_be_meant_is_named_with_its_remedy_in_every_source() {
    let directory = Directory::new();
    for (setting, text, code, words) in [
        ("target", "127.0.0.010:43001", 2, "use 127.0.0.10"),
        ("target", "10.0.0.256:8081", 2, "not a valid IPv4 address"),
        ("target", "dns:10.0.0.256:8081", 2, "not a valid IPv4 address"),
        ("check", "ping:10.9.0.50-52", 2, "is an address range"),
        ("check", "tcp:10.9.0.50-10.9.0.52:22", 2, "is an address range"),
        ("check", "ping:10.9.0.0/24", 2, "is a network; list each address"),
        ("check", "ping:fe80::2%eth0", 2, "can't include an interface"),
        ("network", "storage = 10.5.0.0", 2, "the prefix length is missing"),
        ("target", "süd.example:8081", 2, "xn--"),
        ("target", "owl:8081 # first", 2, "comment"),
        ("target", "[owl:8081, duck:8081]", 2, "list the values as a,b without brackets"),
        ("api-address", "127.0.0.010", 2, "use 127.0.0.10"),
        ("join-address", "127.0.0.010", 2, "use 127.0.0.10"),
        ("proxy-address", "010.0.0.0/8", 2, "use 10.0.0.0"),
        ("otlp-url", "http://10.0.0.256:4318/", 2, "not a valid IPv4 address"),
        ("probe-interval", "5M", 2, "for minutes, use m, as in 5m"),
        ("retain-nodes", "1M", 0, "M means months"),
        ("listen-port", "8081 # mesh", 2, "use a number"),
        ("ui", "perhaps", 2, "choose on or off"),
        ("token-file", "/nonexistent/token\r", 2, "/nonexistent/token cannot be read"),
        ("ca-cert-path", "/nonexistent/ca.pem\r", 2, "cannot read /nonexistent/ca.pem: "),
        ("ca-cert-path", "-----BEGIN CERTIFICATE-----", 2, "a value that is not a path"),
        ("token", "first-token and-more", 2, "character 12 of a token is white space"),
        ("token", "first-token-of-mine-1 ; geheimnis-of-mine-2", 2, "list multiple tokens as "),
        ("token-file", "/run/credentials/none.service/token", 2, "enable nesting"),
        ("token-file", "~/token", 2, "~ and variables are not expanded here"),
        ("ca-cert-path", "$HOME/ca.pem", 2, "~ and variables are not expanded here"),
        ("token-file", "./nothing/token", 2, "/nothing/token cannot be read"),
        ("probe-rate-max", "1.000", 0, "1.000 is read as 1; use 1000"),
        ("otlp-url", "http://owl:4318", 0, "most receivers expect /v1/metrics"),
        ("mesh-token", "süßes-geheimnis", 2, "character 2 of a token is not ASCII"),
        ("mesh-token", "TOKEN", 2, "placeholder"),
        ("name", "$HOSTNAME", 0, "$HOSTNAME is not expanded"),
        ("name", "owl # first", 0, "the text after # is read as part of the value"),
        ("name", "Zu\u{308}rich", 0, "retype it"),
        ("name", "%H", 0, "placeholder"),
        ("name", "{{ inventory_hostname }}", 0, "placeholder"),
        ("name", "<name>", 0, "placeholder"),
        ("label", "zone=${ZONE}", 0, "${ZONE} is not expanded"),
    ] {
        for (way, output) in by_all(&directory, "check", setting, text) {
            let said = stderr(&output);
            assert_eq!(output.status.code(), Some(code), "{way}: {said}");
            assert!(said.contains(words) && said.contains(&way), "{way}: {said}");
            assert!(!said.contains('\r') && !said.contains("geheimnis"), "{said:?}");
        }
    }
}

#[test]
fn a_token_that_is_probably_not_intended_is_named_in_every_source() {
    let directory = Directory::new();
    for (text, words) in [
        ("${API_TOKEN}", "placeholder"),
        ("<paste-your-token-here>", "placeholder"),
        ("[\"first-token-of-mine-1\",\"second-token-of-mine-2\"]", "a bracket"),
    ] {
        let in_file = directory.write("token", text);
        let url = ["--otlp-url", "https://owl.example/v1/metrics", "--otlp-token-file", &in_file];
        let sent = stderr(&config("check", &url, &[]));
        assert!(sent.contains("placeholder") == (words == "placeholder"), "{sent}");
        for setting in ["token", "mesh-token"] {
            let file = [format!("--{setting}-file"), in_file.clone()];
            let file = config("check", &[&file[0], &file[1]], &[]);
            let by_all = by_all(&directory, "check", setting, text).map(|(_, output)| output);
            for output in by_all.iter().chain([&file]) {
                let said = stderr(output);
                assert_eq!(output.status.code(), Some(0), "{said}");
                assert!(said.contains(words) && !said.contains("mine"), "{setting}: {said}");
            }
        }
    }
}

#[test]
fn a_table_of_labels_is_a_list_of_them_and_takes_no_setting() {
    let directory = Directory::new();
    for text in ["label = { zone = \"a\", rack = \"r1\" }", "[label]\nzone = \"a\"\nrack = \"r1\""]
    {
        let file = directory.write("labels.toml", text);
        let shown = config("show", &["--plain", "--config", &file], &[]);
        let shown = String::from_utf8_lossy(&shown.stdout).into_owned();
        assert!(shown.contains("label\track=r1,zone=a\t"), "{text}: {shown}");
    }
    let file = directory.write("labels.toml", "[label]\nrack = 1.10\n");
    let shown = config("show", &["--plain", "--config", &file], &[]);
    assert!(String::from_utf8_lossy(&shown.stdout).contains("label\track=1.10\t"), "{shown:?}");
    let below = directory.write("below.toml", "[label]\nzone = \"a\"\ntoken = \"s3cret\"\n");
    let said = stderr(&config("check", &["--config", &below], &[]));
    assert!(said.contains("line 3") && said.contains("above [label]"), "{said}");
    assert!(!said.contains("s3cret"), "{said}");
}

#[test]
fn mistakes_of_the_file_are_named_with_line_and_remedy() {
    let directory = Directory::new();
    let bytes = |text: &str| text.as_bytes().to_vec();
    let wide: Vec<u8> =
        "\u{feff}ui = \"off\"\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    for (text, code, words) in [
        (
            bytes("name = owl\nui = \"off\"\nprobe-rate-max = 12,5\n"),
            2,
            &["line 1; put strings in quotes", "line 3; use a decimal point"][..],
        ),
        (bytes("name: owl\n"), 2, &["line 1; use = instead of :", "as in name = \""]),
        (bytes("name\u{a0}= \"owl\"\n"), 2, &["line 1; replace the non-breaking space"]),
        (bytes("name = “owl”\n"), 2, &["line 1; replace the curly quotes"]),
        (
            b"# first\nname = \"Z\xfcrich\"\n".to_vec(),
            2,
            &["line 2 is not valid", "save the file as UTF-8"],
        ),
        (bytes("listen-port = 08081\n"), 2, &["line 1; remove the leading zeros"]),
        (bytes("[label]\nrack = 0123\n"), 2, &["line 2; remove the leading zeros"]),
        (bytes("token-file = \"C:\\tokens\\api\"\n"), 2, &["line 1; put strings with backslashes"]),
        (bytes("token-file = \"no/token\"\n"), 2, &["from the current directory, /"]),
        (bytes("ca-cert-path = \"no.pem\"\n"), 2, &["from the current directory, /"]),
        (bytes("ui = on\n"), 2, &["line 1; put strings in quotes, as in \"on\""]),
        (bytes("probe-rate-max = 1.000\n"), 0, &["1.000 is read as 1;"]),
        (bytes("ui = [\"on\"]\n"), 2, &["for ui on line 1; use ui = \"on\""]),
        (bytes("\u{feff}nmae = \"owl\"\n"), 2, &["key nmae on line 1", "did you mean name?"]),
        (bytes("name = \"NAME\"\n"), 2, &["placeholder"]),
        (bytes("mesh-name = 2026.10\n"), 0, &["2026.10 as 2026.1; put it in quotes"]),
        (bytes("listen-port = 8081.0\n"), 0, &[]),
        (bytes("target = \"\"\n"), 2, &["an empty string for target on line 1"]),
        (wide, 0, &[]),
    ] {
        let file = directory.path("file.toml");
        std::fs::write(&file, &text).unwrap();
        let output = config("check", &["--config", &file], &[]);
        let said = stderr(&output);
        assert_eq!(output.status.code(), Some(code), "{text:?}: {said}");
        for words in words {
            assert!(said.contains(words), "{words} is missing in {said}");
        }
    }
    let file = directory.write("file.toml", "mesh-name = 2026.10\n");
    let shown = config("show", &["--plain", "--config", &file], &[]);
    assert!(String::from_utf8_lossy(&shown.stdout).contains("mesh-name\t2026.1\t"));
}

#[test]
fn an_empty_variable_that_opens_the_mesh_port_is_a_warning() {
    let empty = [("MESH_MESH_TOKEN", ""), ("MESH_CA_CERT_PATH", ""), ("MESH_NAME", "")];
    let output = config("check", &[], &empty);
    let said = stderr(&output);
    assert_eq!(output.status.code(), Some(0), "{said}");
    assert!(said.contains("MESH_CA_CERT_PATH") && said.contains("mesh port is open"), "{said}");
    assert!(!said.contains("MESH_NAME"), "{said}");
    let closed = config("check", &["--mesh-token", "a-token-of-the-mesh"], &empty);
    assert!(!stderr(&closed).contains("open"), "{}", stderr(&closed));
    // A value with only a line break is probably a mistake.
    let output = config("check", &[], &[("MESH_MESH_TOKEN", "\r")]);
    assert_exit(&output, 2, &[]);
}

#[test]
fn quotes_without_a_name_are_no_name() {
    let output = config("check", &[], &[("MESH_NAME", "\"\"")]);
    let said = stderr(&output);
    assert_eq!(output.status.code(), Some(2), "{said}");
    assert!(said.starts_with("canary-bot: MESH_NAME: \"\" is invalid"), "{said}");
}

#[test]
fn a_port_after_an_address_without_brackets_is_a_warning() {
    for (address, is_ambiguous) in [
        ("2001:db8::7:8081", true),
        ("[2001:db8::7]:8081", false),
        ("2001:db8::7:8082", false),
        ("2001:db8::8081", false),
    ] {
        let output = config("check", &["--join-address", address], &[]);
        let said = stderr(&output);
        assert_eq!(output.status.code(), Some(0), "{said}");
        assert_eq!(said.contains("use [2001:db8::7]:8081"), is_ambiguous, "{said}");
    }
}

#[test]
fn every_authority_of_a_bundle_is_read_or_named() {
    let directory = Directory::new();
    let (first, second) = (Authority::new("first"), Authority::new("second"));
    let (certificate, key) = second.issue("owl", &["127.0.0.1"], GOOD);
    let own = directory.write("own.pem", &certificate);
    let key = directory.write("own-key.pem", &key);
    let check = |bundle: &[u8]| {
        let ca = directory.path("ca.pem");
        std::fs::write(&ca, bundle).unwrap();
        let files = ["--ca-cert-path", &ca, "--server-cert-path", &own, "--server-key-path", &key];
        config("check", &files, &[])
    };
    let (first, second) = (first.pem(), second.pem());
    let wide = |text: &str| -> Vec<u8> {
        format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect()
    };
    for bundle in [
        format!("\u{feff}{first}\u{feff}{second}").replace('\n', "\r\n").into(),
        format!("subject=first\n{first}\nsubject=second\n{second}The end\n").into(),
        [b"# Z\xfcrich\n", first.trim_end().as_bytes(), second.as_bytes()].concat(),
        wide(&format!("{first}{second}")),
    ] {
        // The second authority has signed the bot's certificate.
        let output = check(&bundle);
        assert_exit(&output, 0, &[]);
        assert!(!stderr(&output).contains("skipping a certificate"), "{}", stderr(&output));
    }
    for (unreadable, cause) in [
        (second.replace('\n', "\n  "), "no indentation"),
        (second.replace('\n', " "), "real line breaks"),
        (second.replace('\n', "\\n"), "real line breaks"),
        (second.replace("CERTIFICATE", "TRUSTED CERTIFICATE"), "openssl x509"),
    ] {
        let output = check(format!("{first}{unreadable}").as_bytes());
        assert_exit(&output, 2, &["ca.pem", cause]);
        assert!(!stderr(&output).contains(second.lines().nth(1).unwrap()), "{}", stderr(&output));
    }
    let foreign = first.replace("CERTIFICATE", "PKCS7");
    let said = stderr(&check(format!("{foreign}{second}").as_bytes()));
    assert!(said.contains("skipping a certificate") && said.contains("PKCS7"), "{said}");
}

#[test]
fn a_token_in_quotes_opens_the_api_with_them_and_without() {
    let _turn = beside_others();
    let directory = Directory::new();
    let file = directory.write("token", "\"first-token-of-mine-1\"\n");
    let mut plan = plans(1).remove(0);
    plan.more = vec!["--token-file".to_owned(), file];
    let bot = plan.start();
    let status = |token| bot.status_for(token);
    let opens = || status("first-token-of-mine-1") == 200;
    eventually!(secs(20), opens, "{}", bot.logged());
    assert_eq!((status("\"first-token-of-mine-1\""), status("first-token")), (200, 401));
    assert_contains(&bot.logged(), &["line 1: character 1"]);
    // A client sends the line unchanged.
    let other = directory.write("other", "# of the API\n'first-token-of-mine-1'\n");
    let server = bot.api().to_string();
    let mut client = bot_command();
    let output = client.args(["status", "--server", &server, "--token-file", &other]).output();
    let said = stderr(&output.unwrap());
    assert!(said.contains("line 2: character 1 of the token is a quote; pass"), "{said}");
}

#[test]
fn a_bot_ignores_a_mesh_token_that_is_commented_out() {
    let _turn = beside_others();
    let directory = Directory::new();
    let files = ["#old-token-of-mine-0\nfirst-token-of-mine-1\n", "first-token-of-mine-1\n"];
    let bots: Vec<_> = plans(2)
        .into_iter()
        .zip(files)
        .map(|(mut plan, text)| {
            let file = directory.write(&plan.name, text);
            plan.more = vec!["--mesh-token-file".to_owned(), file];
            plan.start()
        })
        .collect();
    settle(&bots);
}
