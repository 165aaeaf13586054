//! Tests a mesh with mutual TLS with third-party clients: openssl, curl, grpcio and buf. Captures
//! its traffic with tcpdump.

use std::net::{IpAddr, SocketAddr};
use std::process::{Command, Stdio};
use std::time::Duration;

use crate::support::kernel;
use crate::support::pki::{Authority, Directory, GOOD, Kind, flags, mutual};
use crate::support::tools::{buf, program, python, run_with_input, said};
use crate::support::{
    Bot, Plan, TOKEN, assert_contains, beside_others, eventually, get, mesh_of, plans, secs,
    settle, stderr, stdout,
};

const SOON: Duration = secs(10);

/// Two bots with mutual TLS, and an external client with different kinds of certificates.
struct SecuredMesh {
    directory: Directory,
    plans: Vec<Plan>,
    bots: Vec<Bot>,
}

impl SecuredMesh {
    fn new() -> Self {
        let (directory, authority) = (Directory::new(), Authority::new("the authority"));
        let other = Authority::new("the authority");
        directory.write("ca.pem", &authority.pem());
        directory.write("other-ca.pem", &other.pem());
        let plans = mutual(&directory, &authority, 2);
        let host = plans[0].address.to_string();
        let write = |name: &str, authority: &Authority, kind| {
            flags(&directory, name, &authority.pem(), &authority.issue(name, &[&host], kind));
        };
        let kinds = [
            ("good", GOOD),
            ("expired", Kind { days: (-9, -1), ..GOOD }),
            ("early", Kind { days: (1, 9), ..GOOD }),
            ("server-only", Kind { client: false, ..GOOD }),
        ];
        for (name, kind) in kinds {
            write(name, &authority, kind);
        }
        write("foreign", &other, GOOD);
        let bots = mesh_of(&plans);
        Self { directory, plans, bots }
    }

    fn file(&self, name: &str) -> String {
        self.directory.path(name)
    }

    fn mesh(&self) -> SocketAddr {
        self.plans[0].mesh()
    }

    fn api(&self) -> SocketAddr {
        self.bots[0].api()
    }
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn openssl_is_admitted_only_with_a_valid_certificate() {
    let _turn = beside_others();
    if program("openssl").is_none() {
        return;
    }
    let secured = SecuredMesh::new();
    let dial = |own: Option<&str>, ca: &str, more: &[&str]| {
        let mut command = program("openssl").unwrap();
        command.args(["s_client", "-connect", &secured.mesh().to_string()]);
        command.args(["-CAfile", &secured.file(ca), "-verify_return_error", "-alpn", "h2"]);
        if let Some(own) = own {
            command.args(["-cert", &secured.file(&format!("{own}.pem"))]);
            command.args(["-key", &secured.file(&format!("{own}-key.pem"))]);
        }
        // The client reads until the peer closes the connection, because a refusal arrives after
        // the client's part of the handshake.
        command.args(more).arg("-ign_eof").env("SSL_CERT_DIR", "/nonexistent");
        // This line is not valid HTTP/2. The bot answers an admitted client with an error frame and
        // closes the connection.
        let output = run_with_input(&mut command, b"GET / HTTP/1.1\r\n\r\n\r\n\r\n");
        stdout(&output) + &stderr(&output)
    };
    for version in ["-tls1_2", "-tls1_3"] {
        let text = dial(Some("good"), "ca.pem", &[version]);
        assert_contains(&text, &["Verify return code: 0 (ok)", "ALPN protocol: h2"]);
        assert!(!text.contains("alert"), "{text}");
        let alert = |own: Option<&str>, expected: &[&str]| {
            let text = dial(own, "ca.pem", &[version]);
            assert!(expected.iter().any(|alert| text.contains(alert)), "{version} {own:?}: {text}");
        };
        alert(
            None,
            &["alert certificate required", "alert handshake failure", "certificate required"],
        );
        alert(Some("expired"), &["alert certificate expired"]);
        alert(Some("early"), &["alert certificate expired", "alert bad certificate"]);
        alert(Some("server-only"), &["alert unsupported certificate", "alert bad certificate"]);
        alert(
            Some("foreign"),
            &["alert unknown ca", "alert decrypt error", "alert bad certificate"],
        );
        assert!(
            dial(Some("good"), "other-ca.pem", &[version]).contains("verify error"),
            "openssl trusts everybody"
        );
        let wrong_name =
            dial(Some("good"), "ca.pem", &[version, "-verify_hostname", "another.example"]);
        assert!(wrong_name.contains("ostname mismatch"), "{wrong_name}");
    }
    for old in ["-tls1", "-tls1_1"] {
        let text = dial(Some("good"), "ca.pem", &[old, "-cipher", "DEFAULT@SECLEVEL=0"]);
        assert!(
            ["alert protocol version", "alert handshake failure", "no protocols available"]
                .iter()
                .any(|said| text.contains(said)),
            "{old}: {text}"
        );
    }
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn curl_needs_the_token_and_the_authority_and_no_certificate_for_the_api() {
    let _turn = beside_others();
    if program("curl").is_none() {
        return;
    }
    let secured = SecuredMesh::new();
    let ask = |url: String, more: &[&str]| {
        let mut curl = Command::new("curl");
        curl.args(["-sS", "--max-time", "5", "-o", "/dev/null"]);
        said(curl.args(["-w", "%{http_code} %{http_version}", &url]).args(more))
    };
    let (ca, api, mesh) = (secured.file("ca.pem"), secured.api(), secured.mesh());
    let token = format!("Authorization: Bearer {TOKEN}");
    let nodes = format!("https://{api}/api/v1/nodes");
    assert_eq!(ask(nodes.clone(), &["--cacert", &ca, "-H", &token]).1, "200 2");
    assert_eq!(ask(nodes.clone(), &["--cacert", &ca, "-H", &token, "--http1.1"]).1, "200 1.1");
    assert_eq!(ask(nodes.clone(), &["--cacert", &ca]).1, "401 2");
    let (done, text) = ask(nodes, &["--cacert", &secured.file("other-ca.pem"), "-H", &token]);
    assert!(!done && text.starts_with("000"), "{text}");
    // The API port answers plain HTTP only with a hint.
    assert_eq!(ask(format!("http://{api}/livez"), &[]).1, "400 1.1");
    // The mesh port does not answer it, and requires a certificate.
    for url in [format!("http://{mesh}/"), format!("https://{mesh}/")] {
        let (done, text) = ask(url.clone(), &["--cacert", &ca]);
        assert!(!done && text.starts_with("000"), "{url}: {text}");
    }
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn grpcio_and_buf_call_the_mesh_only_with_a_valid_certificate() {
    let _turn = beside_others();
    if python().is_none() || buf().is_none() {
        return;
    }
    let secured = SecuredMesh::new();
    let script = secured.directory.write(
        "call.py",
        r#"
import sys, grpc
target, ca, certificate, key = sys.argv[1:]
read = lambda path: open(path, "rb").read()
own = {} if certificate == "-" else dict(private_key=read(key), certificate_chain=read(certificate))
channel = grpc.secure_channel(target, grpc.ssl_channel_credentials(root_certificates=read(ca), **own))
call = channel.unary_unary("/mesh.v2.MeshService/Identify")
try:
    print(call(b"", timeout=5))
except grpc.RpcError as error:
    print(error.code(), error.details())
    sys.exit(1)
"#,
    );
    let proto = concat!(env!("CARGO_MANIFEST_DIR"), "/../../proto");
    let ask = |own: Option<&str>, ca: &str| {
        let files = own.map(|own| {
            (secured.file(&format!("{own}.pem")), secured.file(&format!("{own}-key.pem")))
        });
        let (certificate, key) = files.clone().unwrap_or(("-".to_owned(), "-".to_owned()));
        let (mesh, ca) = (secured.mesh().to_string(), secured.file(ca));
        let by_grpcio = said(python().unwrap().args([&script, &mesh, &ca, &certificate, &key]));
        let mut command = buf().unwrap();
        command.args(["curl", "--schema", proto, "--protocol", "grpc"]);
        command.args(["--cacert", &ca, "--data", "{}"]);
        if let Some((certificate, key)) = &files {
            command.args(["--cert", certificate, "--key", key]);
        }
        let by_buf =
            said(command.arg(format!("https://{}/mesh.v2.MeshService/Identify", secured.mesh())));
        [("grpcio", by_grpcio), ("buf", by_buf)]
    };
    for (client, (done, text)) in ask(Some("good"), "ca.pem") {
        assert!(done && text.contains("bot-00"), "{client}: {text}");
    }
    let refused = [
        (None, "ca.pem"),
        (Some("expired"), "ca.pem"),
        (Some("server-only"), "ca.pem"),
        (Some("foreign"), "ca.pem"),
        (Some("good"), "other-ca.pem"),
    ];
    for (own, ca) in refused {
        for (client, (done, text)) in ask(own, ca) {
            assert!(
                !done && !text.contains("bot-00"),
                "{client} is admitted with {own:?} and {ca}: {text}"
            );
        }
    }
}

/// Returns the captured traffic of an address while `live` runs.
fn captured(directory: &Directory, address: IpAddr, live: impl FnOnce()) -> Vec<u8> {
    let file = directory.path("capture.pcap");
    let mut capture = Command::new("tcpdump");
    capture.args(["-i", "lo", "-U", "--immediate-mode", "-s", "0", "-B", "16384"]);
    capture.args(["-w", &file, "host", &address.to_string()]);
    let mut capture =
        capture.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    eventually!(
        SOON,
        || std::fs::metadata(&file).is_ok_and(|file| file.len() >= 24),
        "tcpdump does not begin"
    );
    live();
    let _ = Command::new("kill").arg(capture.id().to_string()).status();
    let _ = capture.wait();
    std::fs::read(&file).unwrap()
}

#[test]
fn nothing_is_plain_on_the_wire() {
    let _turn = beside_others();
    if kernel::lacks(&[kernel::PACKET_CAPTURE]) {
        return;
    }
    // These texts must not appear in encrypted traffic: the start of HTTP/2 and of a probe, and
    // names inside messages.
    let plain = |bytes: &[u8]| {
        ["PRI * HTTP/2.0", "application/grpc", "bot-01", TOKEN]
            .map(|text| bytes.windows(text.len()).any(|window| window == text.as_bytes()))
    };
    let mesh = |bots: &[Bot]| {
        settle(bots);
        assert_eq!(get(bots[0].api(), "/api/v1/nodes").unwrap().status, 200);
    };
    let directory = Directory::new();
    let open = plans(2);
    let bytes = captured(&directory, open[0].address, || {
        mesh(&open.iter().map(Plan::start).collect::<Vec<_>>());
    });
    assert_eq!(plain(&bytes), [true; 4], "the control: all of it is seen");
    let authority = Authority::new("the authority");
    let closed = mutual(&directory, &authority, 2);
    let bytes = captured(&directory, closed[0].address, || {
        let mut bots: Vec<_> = closed.iter().map(Plan::start).collect();
        mesh(&bots);
        // The traffic must also be encrypted if the peer is gone, or if a peer without TLS has
        // taken its place.
        bots[1].kill();
        let answered =
            std::net::TcpListener::bind((closed[1].address, closed[1].mesh_port)).unwrap();
        let (mut dialled, _) = answered.accept().unwrap();
        let mut begun = [0; 5];
        std::io::Read::read_exact(&mut dialled, &mut begun).unwrap();
        assert_eq!(begun[..2], [0x16, 0x03], "it does not begin with a handshake of TLS");
        std::io::Write::write_all(&mut dialled, b"\0\0\0\x04\0\0\0\0\0").unwrap();
    });
    assert!(bytes.len() > 20_000, "hardly anything was captured: {} bytes", bytes.len());
    assert_eq!(plain(&bytes), [false; 4]);
}
