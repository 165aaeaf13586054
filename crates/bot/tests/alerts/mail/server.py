"""A mail server for mail.rs. Arguments: ADDRESS PORT starttls|smtps|plain CERTIFICATE KEY MAILBOX.

It appends each mail to MAILBOX as a line of JSON. The recipients `nobody`, `later` and `hang` get
a refusal, a deferral and no response, and `greylisted` is deferred once. Only a plain server accepts
mail without a login.
"""

import asyncio
import email
import email.policy
import json
import ssl
import sys

from aiosmtpd.smtp import SMTP, AuthResult

address, port, mode, certificate, key, mailbox = sys.argv[1:]
context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
context.load_cert_chain(certificate, key)


def authenticate(_server, _session, _envelope, _mechanism, login):
    if (login.login, login.password) == (b"bot@example.net", b"hush: pass word"):
        return AuthResult(success=True, auth_data=login.login.decode())
    return AuthResult(success=False, handled=False, message=f"535 {login.password.decode()} is wrong")


class Handler:
    has_greylisted = False

    async def handle_RCPT(self, _server, _session, envelope, recipient, _options):
        match recipient.split("@")[0]:
            case "nobody":
                return "550 5.1.1 No such user"
            case "later":
                return "451 4.7.1 Try again later"
            case "greylisted" if not self.has_greylisted:
                self.has_greylisted = True
                return "450 4.2.0 Greylisted"
            case "hang":
                await asyncio.Event().wait()
        envelope.rcpt_tos.append(recipient)
        return "250 OK"

    async def handle_DATA(self, server, session, envelope):
        mail = email.message_from_bytes(envelope.content, policy=email.policy.default)
        record = {name.lower(): str(value).strip() for name, value in mail.items()}
        record["body"] = mail.get_content()
        record["recipients"] = envelope.rcpt_tos
        record["login"] = session.auth_data
        record["is_encrypted"] = server.transport.get_extra_info("ssl_object") is not None
        with open(mailbox, "a", encoding="utf-8") as file:
            file.write(json.dumps(record) + "\n")
        return "250 Queued"


def new_session():
    return SMTP(
        Handler(),
        hostname="mail.example.net",
        tls_context=context if mode == "starttls" else None,
        require_starttls=mode == "starttls",
        authenticator=authenticate,
        auth_required=mode != "plain",
        auth_require_tls=mode == "starttls",
    )


async def main():
    implicit = context if mode == "smtps" else None
    server = await asyncio.get_running_loop().create_server(new_session, address, int(port), ssl=implicit)
    await server.serve_forever()


asyncio.run(main())
