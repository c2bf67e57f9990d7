package notify

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	netmail "net/mail"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/wneessen/go-mail"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/usertext"
)

// sendTimeout is the longest time for one mail.
const sendTimeout = time.Minute

// How the connection to a mail server is encrypted.
const (
	TLSStart = "starttls" // STARTTLS, which the server must support
	TLSFull  = "tls"      // from the first byte
	TLSNone  = "none"
)

// Mail is the server that sends mails.
type Mail struct {
	Server       string // host:port
	From         string // address of the sender, with or without a name
	User         string // empty: no login
	PasswordFile string // its first line is the password; read for each mail
	TLS          string // TLSStart, TLSFull or TLSNone; default TLSStart
}

// Check returns the key in coordinator.toml of the first wrong value, and what is wrong with it. Both are "" if there is none.
func (m *Mail) Check() (key, problem string) {
	host, port, err := net.SplitHostPort(m.Server)
	if n, portErr := strconv.ParseUint(port, 10, 16); err != nil || host == "" || portErr != nil || n == 0 {
		return "server", "must be an address of the form host:port, such as mail.example.org:587"
	}
	if _, err := netmail.ParseAddress(m.From); err != nil {
		return "from", `must be an email address, such as "Consort <consort@example.org>"`
	}
	if (m.User == "") != (m.PasswordFile == "") {
		return "user", "needs password_file, and password_file needs user"
	}
	switch m.TLS {
	case "", TLSStart, TLSFull:
	case TLSNone:
		if ip := net.ParseIP(host); m.User != "" && host != "localhost" && (ip == nil || !ip.IsLoopback()) {
			return "tls", "cannot be none with a password, unless the mail server is on this machine"
		}
	default:
		return "tls", "must be starttls, tls or none"
	}
	if m.PasswordFile != "" {
		if _, err := m.password(); err != nil {
			return "password_file", err.Error()
		}
	}
	return "", ""
}

func (m *Mail) password() (string, error) {
	text, err := os.ReadFile(m.PasswordFile)
	if err != nil {
		return "", err
	}
	password, _, _ := strings.Cut(usertext.Secret(text), "\n")
	if password = strings.TrimSuffix(password, "\r"); password == "" {
		return "", fmt.Errorf("%s: the first line is empty", m.PasswordFile)
	}
	return password, nil
}

// mails delivers the notices of mail.
type mails struct{ *Service }

func (m *mails) waiting() ([]state.WaitingNotices, error) { return m.Service.waiting(state.NotifyMail) }

func (m *mails) giveUp(ctx context.Context, owner string, before time.Time) error {
	m.showProblem(ctx, owner, "the mail server did not accept it within a day")
	return m.removeOld(ctx, state.NotifyMail, owner, before)
}

// showProblem stores why a user has not got the last mail, or with "" that it was sent.
func (m *mails) showProblem(ctx context.Context, owner, why string) {
	user := m.cfg.Accounts.User(owner)
	if why != "" {
		why = "the last email to " + user.GetEmail() + " was not sent: " + why
	}
	if why == user.GetMailProblem() {
		return
	}
	mark := &command.MarkNotified{Notify: state.NotifyMail, Owner: owner, MailProblem: &why}
	if _, err := command.Do(ctx, m.cfg.Log, command.New(command.PrincipalScheduler, mark)); err != nil {
		m.cfg.Logger.Warn("cannot store whether a user's mail was sent", "owner", owner, "error", err)
	}
}

// Warnings returns why an owner may not get the notice that it asks for.
func (s *Service) Warnings(owner, notify string) []string {
	if problem := s.cfg.Accounts.User(owner).GetMailProblem(); problem != "" && notify == state.NotifyMail {
		return []string{problem}
	}
	return nil
}

func (m *mails) send(ctx context.Context, owner string) error {
	if m.stopping.Load() {
		return context.Canceled
	}
	if m.cfg.Mail == nil {
		return fmt.Errorf("%w: [mail] is not configured any more", errServer)
	}
	var d *digest
	err := m.cfg.State.View(func(v *state.View) (err error) {
		d, err = readDigest(v, owner)
		return err
	})
	if err != nil {
		return err
	}

	if d.total+len(d.sweeps) > 0 && m.canReceive(owner, state.NotifyMail) {
		err := m.sendMail(ctx, m.cfg.Accounts.User(owner).Email, d.letter(m.cfg.PagesURL()))
		switch err := explainRefusal(err); {
		case errors.Is(err, errUnknownAddress):
			m.cfg.Logger.Warn("the mail address of a user does not exist", "owner", owner, "error", err)
			m.showProblem(ctx, owner, "this address does not exist; an operator can correct it")
		case err != nil:
			return err
		default:
			m.showProblem(ctx, owner, "")
		}
	}
	return m.remove(ctx, state.NotifyMail, owner, d.notices)
}

// sendMail sends a mail. After an error of a connection or a login, the error is errServer.
func (s *Service) sendMail(ctx context.Context, to string, l letter) error {
	message, err := s.cfg.Mail.message(to, l)
	if err != nil {
		s.cfg.Logger.Warn("a mail address is malformed", "error", err)
		return nil // it cannot be sent later either
	}
	err = s.cfg.Mail.send(ctx, message)
	s.health.tried(state.NotifyMail, err)
	return err
}

func (m *Mail) send(ctx context.Context, message *mail.Msg) error {
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	client, err := m.client(ctx)
	if err != nil {
		return fmt.Errorf("%w: %w", errServer, err)
	}
	connection, err := client.DialToSMTPClientWithContext(ctx)
	if err != nil {
		return errors.Join(context.Cause(ctx), fmt.Errorf("%w: %w", errServer, err))
	}
	defer func() { _ = client.CloseWithSMTPClient(connection) }() // the mail is sent, even if this fails
	if err := client.SendWithSMTPClient(connection, message); err != nil {
		return errors.Join(context.Cause(ctx), err)
	}
	return nil
}

// letter is the content of a mail.
type letter struct{ id, subject, body string }

func (d *digest) letter(pages string) letter {
	subject, body := d.text(pages)
	return letter{d.id(), subject, body}
}

// message returns the mail with its headers. The library encodes them, so no text can add a header.
func (m *Mail) message(to string, l letter) (*mail.Msg, error) {
	from, err := netmail.ParseAddress(m.From)
	if err != nil {
		return nil, err
	}
	message := mail.NewMsg(mail.WithNoDefaultUserAgent())
	if err := errors.Join(message.From(m.From), message.To(to)); err != nil {
		return nil, err
	}
	message.Subject(l.subject)
	message.SetMessageIDWithValue(l.id + from.Address[strings.LastIndex(from.Address, "@"):])
	message.SetDate()
	message.SetGenHeader("Auto-Submitted", "auto-generated") // RFC 3834: no automatic answers
	message.SetBodyString(mail.TypeTextPlain, l.body)
	return message, nil
}

// client returns a client whose connections end with ctx.
func (m *Mail) client(ctx context.Context) (*mail.Client, error) {
	host, port, err := net.SplitHostPort(m.Server)
	if err != nil {
		return nil, err
	}
	number, err := strconv.Atoi(port)
	if err != nil {
		return nil, err
	}

	policy := mail.TLSMandatory
	if m.TLS == TLSNone || m.TLS == TLSFull { // with TLS, the connection is encrypted before SMTP begins
		policy = mail.NoTLS
	}
	options := []mail.Option{
		mail.WithPort(number), mail.WithTLSPolicy(policy), mail.WithTimeout(sendTimeout / 2),
		mail.WithDialContextFunc(m.dial(ctx, host)),
	}
	if m.User != "" {
		password, err := m.password()
		if err != nil {
			return nil, err
		}
		options = append(options, mail.WithUsername(m.User), mail.WithPassword(password), mail.WithOpportunisticSMTPAuth(
			mail.SMTPAuthSCRAMSHA256, mail.SMTPAuthSCRAMSHA1, mail.SMTPAuthPlain, mail.SMTPAuthLogin))
	}
	return mail.NewClient(host, options...)
}

// dial returns a function that opens a connection, which is closed when ctx ends. The library itself waits for the
// server until a time-out.
func (m *Mail) dial(ctx context.Context, host string) mail.DialContextFunc {
	return func(dialCtx context.Context, network, address string) (net.Conn, error) {
		var conn net.Conn
		var err error
		if m.TLS == TLSFull {
			conn, err = (&tls.Dialer{Config: &tls.Config{ServerName: host}}).DialContext(dialCtx, network, address)
		} else {
			conn, err = new(net.Dialer).DialContext(dialCtx, network, address)
		}
		if err == nil {
			context.AfterFunc(ctx, func() { _ = conn.Close() })
		}
		return conn, err
	}
}
