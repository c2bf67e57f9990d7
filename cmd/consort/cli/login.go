package cli

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"time"

	"github.com/spf13/cobra"

	"consort/shared/flagvalue"
	"consort/shared/userapi"
)

// loginPoll is the time between two questions whether the user has confirmed the login.
const loginPoll = 2 * time.Second

// loginFlags are the flags of "consort login".
type loginFlags struct {
	password    bool
	user, scope string
	days        int
	isOwn       bool // see userapi.Config.IsOwn
}

func (a *App) loginCommand() *cobra.Command {
	var f loginFlags
	cmd := command("login [URL]", "Log in to a server",
		`Log in to a server. The command prints a URL and a code. Open the URL in a browser on any machine, log in there, and
check that the page shows the same code. This also works over SSH. From then on, all commands use this server and this
login, unless flags or environment variables override them.

Without a browser, --password asks for your user name and password in the terminal.

If your institute's own certificate authority has signed the server's certificate, name its file once with --ca. All
commands and the Python package then trust that authority for this server. If you already use an access token, the command
with --ca saves the authority and does not log you in.`,
		`  consort login https://consort.example.org
  consort login https://consort.example.org --ca institute-ca.pem
  consort login --password
  consort login --scope read --days 7`,
		argumentCount(0, 1), nil)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 1 {
			a.server = args[0]
		}
		if f.days < 1 {
			return usageError(cmd, "--days must be at least 1")
		}
		return a.login(cmd.Context(), f)
	}
	cmd.Flags().BoolVar(&f.password, "password", false, "ask for user name and password in the terminal")
	a.addAuthorityFlag(cmd, "PEM `file` of the server's private certificate authority, saved with the login; --ca "+
		"none removes the saved authority")
	cmd.Flags().StringVar(&f.user, "user", "", "with --password: your user `name`")
	cmd.Flags().StringVar(&f.scope, "scope", "all", "what the login can be used for: all, jobs or read")
	cmd.Flags().Var(flagvalue.Whole(&f.days, defaultTokenDays), "days", "`number` of days until the login expires")
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	return cmd
}

func (a *App) login(ctx context.Context, f loginFlags) error {
	server, err := a.serverURL()
	if err != nil {
		return err
	}
	if err := a.updateAuthority(ctx, server); err != nil {
		return err
	}
	if a.caFile == noAuthority && !f.password {
		return nil
	}
	hasToken := a.token+a.tokenFile+a.Getenv(envToken)+a.Getenv(envTokenFile) != ""
	if a.caFile != "" && hasToken && !f.password {
		a.notify("You already use an access token, so no login was started.")
		return nil
	}

	isNamed := cmp.Or(a.server, a.Getenv(envServer)) != ""
	f.isOwn = !isNamed && a.isOwnServer(server) // naming the server is the way to accept one of another account

	log := a.loginInBrowser
	if f.password {
		log = a.loginByPassword
	}
	result, err := log(ctx, server, f)
	if err != nil {
		return err
	}

	result.IsOwn = userapi.IsOwnServer(ctx, server)
	err = a.changeLogins(func(l *logins) {
		l.Current = withoutSlash(server)
		l.Servers[l.Current] = *result
	})
	if err != nil {
		return err
	}
	if result.Token == "" {
		a.notify("%s needs no login. Commands use this server from now on.", server)
		return nil
	}
	a.notify("You are logged in to %s as %s until %s UTC.", server, result.User, timeText(result.Expires))
	return nil
}

// machineName returns the name under which the user sees this machine in a browser.
func machineName() string {
	name, err := os.Hostname()
	if err != nil || name == "" {
		return "an unknown machine"
	}
	return name
}

// loginInBrowser makes a token and waits until the user has confirmed it in a browser. Only its hash is in the address
// that the user opens.
func (a *App) loginInBrowser(ctx context.Context, server string, f loginFlags) (*login, error) {
	token := rand.Text()
	sum := sha256.Sum256([]byte(token))
	c, err := a.newClient(userapi.Config{Server: server, IsOwn: f.isOwn, AcceptsOlderServer: true})
	if err != nil {
		return nil, err
	}
	defer c.Close()
	page, err := c.BeginLogin(ctx, userapi.BeginLogin{
		SHA256: hex.EncodeToString(sum[:]), Machine: machineName(), Scope: f.scope, Days: f.days,
	})
	if err != nil || page.URL == "" {
		return new(login), err
	}

	fmt.Fprintf(a.Err, "Open this URL in a browser, on any machine:\n\n  %s\n\nCompare the code: %s\n",
		safeLine(page.URL), safeLine(page.Code))
	a.openBrowser(page.URL)
	limited, cancel := context.WithTimeout(ctx, time.Duration(page.Seconds)*time.Second)
	defer cancel()
	user, err := a.waitForLogin(limited, server, token)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return nil, errors.New("the login was not confirmed in time; run consort login again")
	}
	return &login{User: user, Token: token, Expires: time.Now().AddDate(0, 0, f.days).UTC()}, err
}

// waitForLogin waits until the server accepts a token, and returns its user.
func (a *App) waitForLogin(ctx context.Context, server, token string) (string, error) {
	c, err := a.newClient(userapi.Config{Server: server, Token: token, AcceptsOlderServer: true})
	if err != nil {
		return "", err
	}
	defer c.Close()
	tick := time.NewTicker(loginPoll)
	defer tick.Stop()
	for {
		account, err := c.Account(ctx, "")
		if err == nil {
			return account.Name, nil
		}
		refused := httpStatus(err) == http.StatusUnauthorized
		if !refused && !userapi.IsTemporary(err) {
			return "", err
		}
		select {
		case <-ctx.Done():
			return "", ctx.Err()
		case <-tick.C:
		}
	}
}

// openBrowser opens an address in the browser of this machine, if there is one for this user.
func (a *App) openBrowser(address string) {
	words := a.system.browserCommand(a.Getenv, address)
	if words == nil {
		return
	}
	cmd := exec.Command(words[0], words[1:]...)
	if cmd.Start() == nil {
		go func() { _ = cmd.Wait() }()
	}
}

// loginByPassword asks for name and password, and creates a token with them.
func (a *App) loginByPassword(ctx context.Context, server string, f loginFlags) (*login, error) {
	if f.user == "" {
		name, err := a.ask(ctx, "User name: ")
		if err != nil {
			return nil, err
		}
		f.user = name
	}
	password, err := a.askSecret(ctx, fmt.Sprintf("Password of %s at %s: ", f.user, server))
	if err != nil {
		return nil, err
	}
	c, err := a.newClient(userapi.Config{
		Server: server, User: f.user, Password: password, IsOwn: f.isOwn, AcceptsOlderServer: true,
	})
	if err != nil {
		return nil, err
	}
	defer c.Close()
	token, err := c.AddToken(ctx, userapi.AddToken{
		Name: "consort on " + machineName(), Scope: f.scope,
		Expires: time.Now().AddDate(0, 0, f.days).UTC().Truncate(time.Second),
	})
	if httpStatus(err) == http.StatusUnauthorized {
		return nil, &statusError{status: exitAuth, message: "wrong user name or password", err: err}
	}
	if err != nil {
		return nil, err
	}
	return &login{User: token.User, Token: token.Token, Expires: token.Expires}, nil
}

func (a *App) logoutCommand() *cobra.Command {
	cmd := command("logout [URL]", "Log out from a server",
		`Revoke this machine's login at a server, and remove it from this machine. Your logins in browsers and on other machines
stay valid.`,
		"  consort logout\n  consort logout https://consort.example.org",
		argumentCount(0, 1), nil)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 1 {
			a.server = args[0]
		}
		return a.logout(cmd.Context())
	}
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	return cmd
}

func (a *App) logout(ctx context.Context) error {
	server, err := a.serverURL()
	if err != nil {
		return err
	}
	all, err := a.readLogins()
	if err != nil {
		return err
	}
	server = withoutSlash(server)
	stored, found := all.Servers[server]
	if !found {
		return fmt.Errorf("you are not logged in to %s", server)
	}
	if err := a.revoke(ctx, server, stored.Token); err != nil {
		return fmt.Errorf("cannot revoke the login, so you are still logged in: %w", err)
	}

	err = a.changeLogins(func(l *logins) {
		delete(l.Servers, server)
		if l.Current == server {
			l.Current = ""
		}
	})
	if err == nil {
		a.notify("You are logged out from %s.", server)
	}
	return err
}

// revoke ends a token. It is no error if it has ended already.
func (a *App) revoke(ctx context.Context, server, token string) error {
	if token == "" {
		return nil
	}
	c, err := a.newClient(userapi.Config{
		Server: server, Token: token, IsOwn: a.isOwnServer(server), AcceptsOlderServer: true,
	})
	if err != nil {
		return err
	}
	defer c.Close()
	err = c.RevokeToken(ctx, userapi.ThisToken)
	if httpStatus(err) == http.StatusUnauthorized {
		return nil
	}
	return err
}
