"""An SMTP server that prints each mail as a line of JSON. Arguments: port, and for encryption: "starttls" or "tls",
certificate, key. With encryption, clients must log in as "consort" with the password "secret"."""
import email, email.policy, json, ssl, sys
from aiosmtpd.controller import Controller
from aiosmtpd.smtp import AuthResult


class Handler:
    async def handle_RCPT(self, server, session, envelope, address, options):
        if address.startswith("unknown@"):
            return "550 5.1.1 no such user"
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, server, session, envelope):
        mail = email.message_from_bytes(envelope.content, policy=email.policy.default)
        headers = [[name, str(value)] for name, value in mail.items()]
        print(json.dumps({"to": envelope.rcpt_tos, "headers": dict(headers), "names": [n for n, _ in headers],
                          "body": mail.get_content().replace("\r\n", "\n")}), flush=True)
        return "250 OK"


def log_in(server, session, envelope, mechanism, data):
    return AuthResult(success=(data.login, data.password) == (b"consort", b"secret"))


port, options = int(sys.argv[1]), {}
if len(sys.argv) > 2:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(sys.argv[3], sys.argv[4])
    options = {"authenticator": log_in, "auth_required": True, "auth_require_tls": sys.argv[2] == "starttls"}
    if sys.argv[2] == "starttls":
        options.update(tls_context=context, require_starttls=True)
    else:
        options.update(ssl_context=context)
controller = Controller(Handler(), hostname="127.0.0.1", port=port, **options)
controller.start()
print("{}", flush=True)
sys.stdin.read()
controller.stop()
