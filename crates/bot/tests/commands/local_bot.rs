//! Tests that commands on a host with the installed package find the local bot without flags.

use std::process::Command;

use crate::support::lab::{Lab, ip};
use crate::support::tools::said;
use crate::support::{assert_contains, without_settings};

/// The script uses a separate `/etc` that has only the files of the package and its unit.
const SCRIPT: &str = r#"
mount -t tmpfs none /etc && mkdir /etc/canary-bot && cd /etc/canary-bot || exit 1
umask 077; "$0" token new api-token; "$0" token new mesh-token
umask 022; echo 'label = ["zone=a"]' > config.toml
echo 'tls = "none"' >> config.toml
echo 'mesh-token-file = "/etc/canary-bot/mesh-token"' >> config.toml
MESH_TOKEN_FILE=/etc/canary-bot/api-token "$0" run --config config.toml --name owl 2> log &
until "$0" check > check 2>&1; do kill -0 $! || exit 1; done
echo "as root: $("$0" nodes --plain)"
address=$("$0" nodes --plain | cut -f 3)
"$0" probe "$address" -c 1 > /dev/null && echo "a probe presents the mesh token"
other() { setpriv --reuid 65534 --regid 65534 --clear-groups "$@" 2>&1; }
echo "a probe of a stranger: $("$0" probe 127.0.0.1:9 -c 1 2>&1)"
echo "a probe by another user: $(other "$0" probe "$address" -c 1)"
echo "as another user: $(other "$0" status)"
ip route del default
echo "without a route: $("$0" nodes --plain)"
kill $!; wait $!
echo "without a bot: $("$0" nodes 2>&1)"
"#;

#[test]
fn the_bot_of_the_package_is_found_without_any_flag() {
    let Some(lab) = Lab::build(1) else { return };
    let (host, address) = (&lab.hosts[0], lab.address(1));
    let [a, b, c] = lab.network;
    assert!(ip(&format!("-n {host} route add default via {a}.{b}.{c}.254")));
    let mut command = Command::new("ip");
    command.args(["netns", "exec", host, "sh", "-c", SCRIPT, env!("CARGO_BIN_EXE_canary-bot")]);
    without_settings(&mut command);
    let (_, text) = said(&mut command);
    let node = format!("owl\talive\t{address}:8081\tthis bot");
    let expected = [
        &format!("as root: {node}"),
        &format!(
            "as another user: canary-bot: http://{address}:8080 requires a token, but you don't \
             have permission to read /etc/canary-bot/api-token"
        ),
        "a probe presents the mesh token",
        "a probe of a stranger: probing without a mesh token, because the bot on this host knows \
         no node at this address",
        "a probe by another user: probing without the local bot's certificates and mesh token: ",
        &format!("without a route: {node}"),
        "without a bot: canary-bot: no bot is responding on this host",
    ];
    assert_contains(&text, &expected);
}
