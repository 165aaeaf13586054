# shellcheck shell=bash disable=SC2029
# Follows hosts.sh. The host was set up by hand, so only its service has the mesh token and the receiver.
set -e

ssh canary-1 "dpkg && cd /etc/canary-bot && canary-bot token new mesh-token && echo 'tls = \"none\"' >>config.toml
    echo MESH_ALERT_URL=http://127.0.0.1:9/hook >environment
    mkdir /etc/systemd/system/canary-bot.service.d && printf '%s\n' >/etc/systemd/system/canary-bot.service.d/token.conf \
        LoadCredential=mesh-token:/etc/canary-bot/mesh-token Environment=MESH_MESH_TOKEN_FILE=/run/credentials/%n/mesh-token
    systemctl start canary-bot"
upgrade="sh '$SCRIPTS/postinst' configure 0.5.0"
ssh canary-1 "$upgrade"

ssh canary-1 "sed -i '/^tls/d' /etc/canary-bot/config.toml"
fails canary-1 'Choose a TLS mode' "$upgrade"
grep 'the old bot is still running' said
ssh canary-1 ': >/etc/systemd/system/canary-bot.service.d/token.conf'
fails canary-1 'Close the mesh' "$upgrade"
ssh canary-1 "printf '%s\n' 'open-mesh = true' 'tls = \"none\"' >>/etc/canary-bot/config.toml && $upgrade"
echo "the package checks first"
