"""Starts third-party servers on loopback, with their files in the current directory."""

import atexit
import glob
import gzip
import os
import shutil
import socket
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import grpc
from grpc_health.v1 import health, health_pb2, health_pb2_grpc

HERE = Path.cwd()
NOBODY = "setpriv --reuid 65534 --regid 65534 --clear-groups"
NGINX = """daemon off; master_process off; pid nginx.pid; events {}
http { access_log off; root pages; default_type text/html;
  client_body_temp_path t; proxy_temp_path t; fastcgi_temp_path t; uwsgi_temp_path t; scgi_temp_path t;
  ssl_certificate good.pem; ssl_certificate_key good.key;
  server { listen 127.0.0.1:80; listen 127.0.0.1:443 ssl;
    location = /shop { return 200 'Welcome to the shop, order 42'; }
    location = /fatal { return 200 'Fatal error'; }
    location = /up { return 200 '{"status": "UP", "db": [{"lag": 0.0}]}'; }
    location = /down { return 200 '{"status": "DOWN"}'; }
    location = /error { return 500; }
    location = /login { return 401; }
    location = /to-shop { return 301 https://localhost/shop; }
    location = /to-error { return 302 /error; }
    location = /to-nothing { return 302 http://localhost:1/; }
    location = /to-no-host { return 302 http://0.0.0.0/shop; }
    location = /loop { return 302 /loop; }
    location = /cookie { add_header Set-Cookie a=b; if ($cookie_a != b) { return 302 /cookie; } return 200; }
    location = /post { if ($request_method != POST) { return 405; } return 200 '$content_type $content_length'; }
    location = /bomb { add_header Content-Encoding gzip; }
  }
  server { listen 127.0.0.1:443 ssl; server_name other.test; ssl_certificate other.pem; ssl_certificate_key other.key;
    return 200 '$host'; }
  server { listen 127.0.0.1:444 ssl; ssl_certificate expired.pem; ssl_certificate_key expired.key; return 200; }
  server { listen 127.0.0.1:445 ssl; ssl_certificate other.pem; ssl_certificate_key other.key; return 200; }
  server { listen 192.0.2.1:80; return 302 http://localhost/shop; }
  server { listen 127.0.0.1:82 http2; return 200; }
}"""
# Without control of the clock, chrony serves the time that it would have set.
TWO_SECONDS_OFF = "'server 127.0.0.1 offset 2 minpoll -4 maxpoll -4'"
ONLY_HTTP2 = """const [key, cert] = ["good.key", "good.pem"].map((file) => require("fs").readFileSync(file));
require("http2").createSecureServer({ key, cert }, (request, response) => response.end(request.httpVersion)).listen(446);
"""
DOVECOT = f"""protocols = imap
base_dir = {HERE}/dovecot
state_dir = {HERE}/dovecot
log_path = /dev/null
ssl_cert = <{HERE}/good.pem
ssl_key = <{HERE}/good.key
listen = 127.0.0.1
passdb {{\n driver = static\n}}
"""


def run(command: str) -> None:
    subprocess.run(command, shell=True, check=True, stdout=subprocess.DEVNULL)


def start(command: str, port: int = 0) -> None:
    """Returns once the server accepts connections, if it has a TCP port."""
    server = subprocess.Popen(f"exec {command}", shell=True, stdout=subprocess.DEVNULL)
    atexit.register(lambda: (server.terminate(), server.wait()))
    for _ in range(1200 if port else 0):
        with socket.socket() as client:
            if client.connect_ex(("127.0.0.1", port)) == 0:
                return
        if server.poll() is not None:
            break
        time.sleep(0.1)
    if port:
        sys.exit(f"cannot start {command}")


def issue_certificates() -> None:
    key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
    run(f"openssl req -x509 {key} -subj /CN=ca -keyout ca.key -out ca.pem 2>&1")
    for file, name, days in [("good", "localhost", 20), ("expired", "localhost", 0), ("other", "other.test", 20)]:
        Path("names").write_text(f"subjectAltName=DNS:{name}")
        run(f"openssl req {key} -subj /CN={name} -keyout {file}.key -out request 2>&1")
        run(f"openssl x509 -req -in request -days {days} -CA ca.pem -CAkey ca.key -extfile names -out {file}.pem 2>&1")


def start_web() -> None:
    os.mkdir("pages")
    Path("pages/bomb").write_bytes(gzip.compress(b"start" + bytes(50 << 20) + b"end", 1))
    Path("pages/deep").write_text("[" * 100_000 + "]" * 100_000)
    Path("pages/long").write_text("x" * (1 << 20) + "end")
    Path("pages/latin").write_text("Grüße", "latin-1")
    Path("pages/grüße").write_text("hello")
    with open("pages/huge", "wb") as huge:
        huge.truncate(50 << 30)
    Path("login.json").write_text('\ufeff{"a": 1}\r\n')
    Path("nginx.conf").write_text(NGINX)
    start(f"nginx -p {HERE} -e /dev/null -c nginx.conf", 80)
    Path("only-http2.cjs").write_text(ONLY_HTTP2)
    start("node only-http2.cjs", 446)


def start_mail_and_directory() -> None:
    smtp = f"{sys.executable} -m aiosmtpd -n -l 127.0.0.1"
    start(f"{smtp}:25 --tlscert good.pem --tlskey good.key", 25)
    start(f"{smtp}:26", 26)
    Path("dovecot.conf").write_text(DOVECOT)
    start("dovecot -F -c dovecot.conf", 143)
    Path("slapd.conf").write_text("TLSCertificateFile good.pem\nTLSCertificateKeyFile good.key\n")
    Path("plain-slapd.conf").write_text("")
    start("slapd -d 0 -f slapd.conf -h ldap://127.0.0.1:389", 389)
    start("slapd -d 0 -f plain-slapd.conf -h ldap://127.0.0.1:390", 390)


def start_databases() -> None:
    postgres = max(glob.glob("/usr/lib/postgresql/*/bin"))
    os.mkdir("postgres")
    shutil.chown("postgres", 65534)
    run(f"{NOBODY} {postgres}/initdb --no-sync -A trust -D postgres 2>&1")
    run("install -o 65534 -m 600 good.pem good.key postgres")
    tls = "-l -c ssl_cert_file=good.pem -c ssl_key_file=good.key"
    start(f"{NOBODY} {postgres}/postgres -D postgres -h 127.0.0.1 -k '' {tls} 2>/dev/null", 5432)
    options = f"--no-defaults --user=root --datadir={HERE}/mariadb --tmpdir={HERE} --innodb-log-file-size=4M"
    run(f"mariadb-install-db {options} --force 2>&1")
    Path("users.sql").write_text("create user app@'%';")
    files = f"--socket={HERE}/mariadb.sock --pid-file={HERE}/mariadb.pid --init-file={HERE}/users.sql"
    start(f"mariadbd {options} {files} --max-connect-errors=3 2>/dev/null", 3306)


def start_dns_and_time() -> None:
    records = (
        "--host-record=db.test,10.0.0.5,fd00::5 --mx-host=test,mail.test,10 --cname=www.test,db.test "
        "--txt-record='test,v=spf1 -all' --srv-host=_ldap._tcp.test,db.test,389"
    )
    start(f"dnsmasq -k -C /dev/null -x '' --no-resolv --local=/test/ -z -a 127.0.0.1 {records}", 53)
    for port, source in [(123, "'local stratum 3'"), (124, ""), (126, TWO_SECONDS_OFF)]:
        files = f"'pidfile {HERE}/{port}.pid' 'bindcmdaddress /' 'cmdport 0'"
        start(f"chronyd -d -x -u root {files} 'port {port}' allow {source} 2>/dev/null")


def start_grpc() -> grpc.Server:
    server = grpc.server(ThreadPoolExecutor(2))
    states = health.HealthServicer()
    states.set("orders", health_pb2.HealthCheckResponse.NOT_SERVING)
    health_pb2_grpc.add_HealthServicer_to_server(states, server)
    server.add_insecure_port("127.0.0.1:50051")
    for port, file in [(50052, "good"), (50053, "expired")]:
        pair = (Path(f"{file}.key").read_bytes(), Path(f"{file}.pem").read_bytes())
        server.add_secure_port(f"127.0.0.1:{port}", grpc.ssl_server_credentials([pair]))
    server.start()
    return server


def start_all() -> grpc.Server:
    """The gRPC server runs for as long as the caller keeps it."""
    os.chmod(HERE, 0o755)
    run("ip address add 192.0.2.1/32 dev lo")
    issue_certificates()
    start_dns_and_time()
    start_web()
    start_mail_and_directory()
    start_databases()
    return start_grpc()
