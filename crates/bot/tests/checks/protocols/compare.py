"""Runs `compare.py PROGRAM` in a network namespace of its own, and fails if a verdict is wrong."""

import json
import os
import socket
import subprocess
import sys
import urllib.parse
import urllib.request
from pathlib import Path

sys.dont_write_bytecode = True
import servers  # noqa: E402

TRUST = {"ca_file": "ca.pem"}
WEB = "http://localhost"


def http(**options):
    return {"prober": "http", "http": {"tls_config": TRUST, **options}}


def tcp(**options):
    return {"prober": "tcp", "tcp": {"tls_config": TRUST, **options}}


def dns(name, kind, pattern=".*"):
    wanted = {"fail_if_none_matches_regexp": [pattern]}
    return {"prober": "dns", "dns": {"query_name": name, "query_type": kind, "validate_answer_rrs": wanted}}


def health(**options):
    return {"prober": "grpc", "grpc": {"tls_config": TRUST, **options}}


SMTP = tcp(query_response=[{"expect": "^220"}, {"send": "EHLO a\r"}, {"expect": "^250 "}, {"send": "STARTTLS\r"}, {"expect": "^220"}, {"starttls": True}])
IMAP = tcp(query_response=[{"expect": "OK"}, {"send": "a STARTTLS\r"}, {"expect": "^a OK"}, {"starttls": True}])
AT = "server=127.0.0.1"

# The check, a part of its reason if it must fail, and the same in blackbox_exporter if that can do it.
CASES = [
    (f"{WEB}/shop", None, http()),
    (f"{WEB}/error", "HTTP 500", http()),
    (f"{WEB}/login#status=401", None, http(valid_status_codes=[401])),
    (f"{WEB}:1/", "refused", http()),
    (f"{WEB}/shop#contains=Welcome to", None, http(fail_if_body_not_matches_regexp=["Welcome to"])),
    (f"{WEB}/fatal#contains=Welcome", 'lacks "Welcome"', http(fail_if_body_not_matches_regexp=["Welcome"])),
    (f"{WEB}/shop#not-contains=Fatal", None, http(fail_if_body_matches_regexp=["Fatal"])),
    (f"{WEB}/fatal#not-contains=Fatal", 'contains "Fatal"', http(fail_if_body_matches_regexp=["Fatal"])),
    (f"{WEB}/shop#matches=order [0-9]+$", None, http(fail_if_body_not_matches_regexp=["order [0-9]+$"])),
    (f"{WEB}/fatal#matches=order", "doesn't match", http(fail_if_body_not_matches_regexp=["order"])),
    (f"{WEB}/up#json.status=UP&json.db.0.lag=0", None, None),
    (f"{WEB}/down#json.status=UP", 'its status is "DOWN" instead of "UP"', None),
    (f"{WEB}/up#json.state=UP", 'has no "state"', None),
    (f"{WEB}/deep#json.0=1", "isn't valid JSON", None),
    (f"{WEB}/to-shop#contains=Welcome", None, http()),
    (f"{WEB}/to-error", "HTTP 500", http()),
    (f"{WEB}/to-error#redirects=off", None, http(follow_redirects=False, valid_status_codes=[302])),
    (f"{WEB}/to-error#status=302", None, http(follow_redirects=False, valid_status_codes=[302])),
    (f"{WEB}/to-nothing", "after a redirect to localhost: connection refused", http()),
    (f"{WEB}/to-no-host", "after a redirect to 0.0.0.0", None),
    ("http://192.0.2.1/", "it points to this host itself", None),
    (f"{WEB}/loop", "in a loop", http()),
    (f"{WEB}/cookie", None, http()),
    (f"{WEB}/post", "HTTP 405", http()),
    (f"{WEB}/post#method=POST", None, http(method="POST")),
    (f"{WEB}/post#body-file=login.json&contains=application/json 8", None, http(method="POST", body="{}")),
    (f"{WEB}/grüße#contains=hello", None, http()),
    (f"{WEB}/shop?{'a' * 1900}", None, http()),
    (f"{WEB}/long#contains=end", "the start of its content lacks", None),
    (f"{WEB}/long#matches=[a-z]{{1,150}}Z", "doesn't match", None),
    (f"{WEB}/latin#contains=Grüße", None, None),
    (f"{WEB}/up#json.$.db[0].lag=0", None, None),
    (f'dns:test#{AT}&type=TXT&answer="v=spf1 -all"', None, None),
    (f"{WEB}/huge", None, None),
    (f"{WEB}/bomb#contains=start", None, None),
    (f"{WEB}/bomb#contains=end", "the start of its content lacks", None),
    (f"{WEB}:82/", None, None),
    ("https://localhost/shop", None, http()),
    ("https://localhost:444/", "has expired", http()),
    ("https://localhost:445/", "a different name", http()),
    ("https://localhost:80/", "does not use TLS", http()),
    ("https://localhost:446/#contains=2.0", None, http(fail_if_body_not_matches_regexp=["2.0"])),
    ("https://127.0.0.1/#server-name=other.test&contains=other.test", None, http(headers={"Host": "other.test"})),
    ("tcp:localhost:5432", None, tcp()),
    ("tcp:localhost:1", "refused", tcp()),
    ("tls:localhost:443", None, tcp(tls=True)),
    ("tls:localhost:444", "has expired", tcp(tls=True)),
    ("tls:localhost:445", "a different name", tcp(tls=True)),
    ("tls:127.0.0.1:443#server-name=other.test", None, tcp(tls=True, tls_config={**TRUST, "server_name": "other.test"})),
    ("tls:localhost:25#starttls=smtp", None, SMTP),
    ("tls:localhost:26#starttls=smtp", "refuses to start TLS", {**SMTP, "timeout": "1s"}),
    ("tls:localhost:25", "does not use TLS", tcp(tls=True)),
    ("tls:localhost:143#starttls=imap", None, IMAP),
    ("tls:localhost:389#starttls=ldap", None, None),
    ("tls:localhost:390#starttls=ldap", "refuses to start TLS", None),
    ("tls:localhost:5432#starttls=postgres", None, None),
    (f"dns:db.test#{AT}", None, dns("db.test", "A")),
    (f"dns:gone.test#{AT}", "doesn't exist", dns("gone.test", "A")),
    (f"dns:db.test#{AT}&answer=10.0.0.6", 'is "10.0.0.5" instead of "10.0.0.6"', dns("db.test", "A", "10.0.0.6")),
    (f"dns:db.test#{AT}&answer=fd00:0::5", None, dns("db.test", "AAAA", "fd00::5")),
    (f"dns:test#{AT}&type=MX&answer=mail.test.", None, dns("test", "MX", "mail.test")),
    (f"dns:test#{AT}&type=MX&answer=ail.test", "instead of", dns("test", "MX", " ail.test")),
    (f"dns:db.test#{AT}&type=MX", "has no MX record", dns("db.test", "MX")),
    (f"dns:test#{AT}&type=TXT&answer=v=spf1 -all", None, dns("test", "TXT", "v=spf1 -all")),
    (f"dns:www.test#{AT}&type=CNAME&answer=db.test", None, dns("www.test", "CNAME", "db.test")),
    (f"dns:_ldap._tcp.test#{AT}&type=SRV&answer=389 db.test", None, dns("_ldap._tcp.test", "SRV", "389 db.test")),
    ("grpc:localhost:50051", None, health()),
    ("grpc:localhost:50051#service=orders", "NOT_SERVING instead of SERVING", health(service="orders")),
    ("grpc:localhost:50051#service=other", "doesn't know the service", health(service="other")),
    ("grpc:localhost:50051#tls=on", "", health(tls=True)),
    ("grpc:localhost:50052", None, health(tls=True)),
    ("grpc:localhost:50052#tls=off", "", health()),
    ("grpc:localhost:50053", "has expired", health(tls=True)),
    ("ntp:127.0.0.1#offset=100ms", None, None),
    ("ntp:127.0.0.1:126#offset=3s", None, None),
    ("ntp:127.0.0.1:126#offset=100ms", "its clock is 2.0 s", None),
    ("ntp:127.0.0.1:124", "isn't synchronised", None),
    ("ntp:127.0.0.1:125", "refused", None),
]


def is_wrong(check: str, reason) -> bool:
    command = [sys.argv[1], "probe", "--ca-cert-path", "ca.pem", check]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    if done.returncode == (reason is not None) and (reason or "") in done.stdout:
        return False
    print(f"{check[:80]} should be {reason or 'ok'}: {done.stdout}{done.stderr}")
    return True


def blackbox_succeeds(number: int, check: str) -> bool:
    address = check.split("#")[0]
    target = address if "://" in address else "127.0.0.1" if "dns:" in address else address.split(":", 1)[1]
    query = urllib.parse.urlencode({"module": number, "target": target})
    with urllib.request.urlopen(f"http://127.0.0.1:9115/probe?{query}") as response:
        return b"\nprobe_success 1" in response.read()


def mariadb_is_misjudged() -> bool:
    """The server blocks a host after three broken handshakes, but never 127.0.0.1."""
    if any(is_wrong("tcp:192.0.2.1:3306", None) for _ in range(8)):
        return True
    for _ in range(8):
        with socket.create_connection(("192.0.2.1", 3306)) as client:
            client.recv(1024)
    return is_wrong("tcp:192.0.2.1:3306", "has blocked this host")


def main() -> int:
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        del os.environ[name]
    # `ip netns exec` gives this process its own mounts. MariaDB only blocks a host that has a name.
    Path("hosts").write_text("127.0.0.1 localhost\n192.0.2.1 client.test\n")
    Path("resolv.conf").write_text("nameserver 127.0.0.1\n")
    servers.run("mount --bind hosts /etc/hosts && mount --bind resolv.conf /etc/resolv.conf")
    grpc_server = servers.start_all()
    modules = {str(number): case[2] for number, case in enumerate(CASES) if case[2]}
    Path("blackbox.yml").write_text(json.dumps({"modules": modules}))
    options = "--config.file blackbox.yml --web.listen-address 127.0.0.1:9115 --log.level error"
    servers.start(f"prometheus-blackbox-exporter {options}", 9115)
    wrong = is_wrong("dns:test#type=MX&answer=10 mail.test", None) + mariadb_is_misjudged()
    for number, (check, reason, module) in enumerate(CASES):
        wrong += is_wrong(check, reason)
        if module and blackbox_succeeds(number, check) != (reason is None):
            print(f"blackbox_exporter disagrees about {check[:80]}")
            wrong += 1
    grpc_server.stop(0)
    print(f"{wrong} wrong verdicts in {len(CASES)} set-ups, {len(modules)} of them compared")
    return min(wrong, 1)


if __name__ == "__main__":
    sys.exit(main())
