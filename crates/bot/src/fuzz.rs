//! One function for each kind of untrusted bytes that a bot receives. Each function must end and
//! must not panic. Its assertions are guarantees of the parsers. The fuzzers in `fuzz/` call these
//! functions, and the tests call them with the files in `fuzz/corpus/`.

pub mod monitor;

use std::path::Path;
use std::str::FromStr;

pub use canary_api::fuzz::accept;
use canary_config::Settings;
use canary_config::flags::Key;
use canary_config::sources::Sources;
use canary_core::reach::{Rule, RuleKind};
use canary_core::{Config, Labels, NodeName, Target, Wall, stable_hash};
use canary_history::{MAGIC, Minute, Wanted, packed, when};
use canary_net::tls::{ClientAuth, Material, Materials, Mode};
use canary_net::token::Verdict;
use canary_net::{Token, Tokens};
use canary_node::Seed;
pub use canary_node::fuzz::{check_response, fast_probe, mesh_message};

/// A function that reads untrusted bytes.
pub type Take = fn(&[u8]);

/// The fuzz targets: the name of a corpus, and the function that reads its files.
pub const TARGETS: &[(&str, Take)] = &[
    ("mesh_message", mesh_message),
    ("target", target),
    ("configuration", configuration),
    ("pem", pem),
    ("authorization", authorization),
    ("accept", accept),
    ("fast_probe", fast_probe),
    ("check_response", check_response),
    ("history", history),
    ("monitor", monitor),
];

/// Gives rows of peers and stored files to the diagnosis and the alerts.
pub fn monitor(bytes: &[u8]) {
    monitor::play(bytes);
}

/// Reads records of the history from another bot or a file, packs them again, and reads times that
/// people type. Each record of the input begins with its length. The checksums are added here,
/// because a fuzzer does not find them.
pub fn history(bytes: &[u8]) {
    let all = Wanted::all(Minute(0)..=Minute(u32::MAX));
    let read = |segment: &[u8]| {
        let mut records = Vec::new();
        let result = canary_history::read(segment, &all, &mut |record| records.push(record));
        assert_eq!(result, Ok(()));
        records
    };
    let (mut segment, mut rest) = (MAGIC.to_vec(), bytes);
    while let Some((len, more)) = rest.split_first() {
        let (record, more) = more.split_at(more.len().min(usize::from(*len)));
        segment.extend((record.len() as u32).to_le_bytes());
        segment.extend((stable_hash(record.iter().copied()) as u32).to_le_bytes());
        segment.extend(record);
        rest = more;
    }
    let _ = canary_history::latest_members(&segment);
    let records = read(&segment);
    assert!(read(&packed(&records, usize::MAX)).len() <= records.len());
    if let Ok(text) = std::str::from_utf8(bytes) {
        let now = Wall::from_unix_millis(1_800_000_000_000);
        let _ = when::parse(text, now).map(when::date_time);
        let _ = when::parse_ahead(text, when::period(text).unwrap_or_default(), now);
    }
}

/// Parses addresses, names and rules. An address or a name must stay the same if it is formatted
/// and parsed again.
pub fn target(bytes: &[u8]) {
    fn again<T: FromStr + ToString + PartialEq + std::fmt::Debug>(text: &str) {
        if let Ok(parsed) = text.parse::<T>() {
            assert_eq!(parsed.to_string().parse().ok(), Some(parsed));
        }
    }
    let Ok(text) = std::str::from_utf8(bytes) else { return };
    again::<Target>(text);
    again::<Seed>(text);
    again::<NodeName>(text);
    for kind in [RuleKind::Reach, RuleKind::Never] {
        let _ = Rule::parse(kind, text).map(|rule| rule.id());
    }
    if let Some((key, value)) = text.split_once('=') {
        let _ = Labels::new([(key.to_owned(), value.to_owned())]);
    }
}

/// Parses a configuration file. Any file must either work, or be refused with an explanation.
pub fn configuration(bytes: &[u8]) {
    /// Settings that name a file, or a host that is resolved at once. The fuzzer must not read the
    /// machine on which it runs.
    const OUTSIDE: [Key; 9] = [
        Key::CaCertPath,
        Key::ServerCertPath,
        Key::ServerKeyPath,
        Key::TokenFile,
        Key::MeshTokenFile,
        Key::Config,
        Key::ListenAddress,
        Key::ApiAddress,
        Key::Tls,
    ];
    let Ok(text) = std::str::from_utf8(bytes) else { return };
    let mut problems = Vec::new();
    let mut sources = Sources::of_text(Path::new("fuzz.toml"), text, &mut problems);
    OUTSIDE.into_iter().for_each(|key| sources.forget(key));
    match Settings::parse(&sources, problems) {
        Ok(settings) => assert_eq!(
            Config::problems(&settings.config),
            [],
            "a configuration that cannot work was taken"
        ),
        Err(problems) => assert!(!problems.is_empty(), "it was refused without a word"),
    }
}

/// Parses certificates and keys.
pub fn pem(bytes: &[u8]) {
    let inline =
        |name: &str, pem: &[u8]| Material::Inline { name: name.to_owned(), pem: pem.to_vec() };
    let end = bytes.windows(2).position(|window| window == [0, 0]).unwrap_or(bytes.len());
    let (certificate, key) = (&bytes[..end], bytes.get(end + 2..).unwrap_or_default());
    let edge =
        Materials { mode: Mode::Edge, ca: vec![inline("ca", certificate)], ..Materials::default() };
    let _ = edge.load().map_err(|error| error.to_string());
    let mutual = Materials {
        mode: Mode::Mutual,
        client_auth: ClientAuth::Required,
        ca: vec![inline("ca", certificate)],
        certificate: Some(inline("certificate", certificate)),
        key: Some(inline("key", key)),
        host: Some("localhost".to_owned()),
        ..Materials::default()
    };
    if let Ok(set) = mutual.load() {
        assert!(
            set.mesh.is_some() && set.api.is_some() && set.client.is_some(),
            "a part of mutual TLS is plain"
        );
    }
}

/// Checks the `Authorization` header of a request to the API or to the mesh port.
pub fn authorization(bytes: &[u8]) {
    const SECRET: &str = "a-token-that-nobody-guesses-0123456789";
    let Ok(header) = http::HeaderValue::from_bytes(bytes) else { return };
    let Ok(token) = Token::new(SECRET) else { return };
    let verdict = Tokens::new([token]).judge(Some(&header));
    let carries = bytes.windows(SECRET.len()).any(|window| window == SECRET.as_bytes());
    assert!(verdict != Verdict::Valid || carries, "admitted without the token");
    assert_ne!(
        Tokens::default().judge(Some(&header)),
        Verdict::Valid,
        "admitted where no token is valid"
    );
}
