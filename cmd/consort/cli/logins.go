package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"consort/shared/atomicfile"
)

// logins is the file with the user's logins, ~/.config/consort/logins.json.
type logins struct {
	// Current is the server that commands use if neither flags nor environment name one.
	Current string           `json:"current,omitempty"`
	Servers map[string]login `json:"servers"` // by URL, without a final slash
}

// login is a login at one server.
type login struct {
	User    string    `json:"user,omitempty"` // empty: the server needs no login
	Token   string    `json:"token,omitempty"`
	Expires time.Time `json:"expires,omitzero"`
	IsOwn   bool      `json:"own,omitempty"` // see userapi.Config.IsOwn
}

// loginsFile returns the path of the file; "" if the user has no home folder.
func (a *App) loginsFile() string {
	config := a.Getenv("XDG_CONFIG_HOME")
	if !filepath.IsAbs(config) { // the specification says to ignore relative paths
		home := a.Getenv(a.system.homeVariable())
		if home == "" {
			return ""
		}
		config = filepath.Join(home, ".config")
	}
	return filepath.Join(config, "consort", "logins.json")
}

// nodesFile returns the file with the addresses of a server's other nodes; "" if the user has no home folder.
func (a *App) nodesFile(server string) string { return a.serverFile("nodes", server, ".json") }

// serverFile returns a file about one server, next to the logins; "" if the user has no home folder.
func (a *App) serverFile(kind, server, extension string) string {
	logins := a.loginsFile()
	if logins == "" {
		return ""
	}
	return filepath.Join(filepath.Dir(logins), kind, url.QueryEscape(withoutSlash(server))+extension)
}

// readLogins returns the logins; without a file there are none.
func (a *App) readLogins() (*logins, error) {
	l := &logins{Servers: map[string]login{}}
	path := a.loginsFile()
	if path == "" {
		return l, nil
	}
	text, err := a.readSecretFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return l, nil
	}
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(text, l); err != nil {
		return nil, fmt.Errorf("the file %s is damaged (%w): delete it, and run consort login", path, err)
	}
	if l.Servers == nil {
		l.Servers = map[string]login{}
	}
	return l, nil
}

// changeLogins changes the file with the logins.
func (a *App) changeLogins(change func(*logins)) error {
	l, err := a.readLogins()
	if err != nil {
		return err
	}
	change(l)
	text, err := json.MarshalIndent(l, "", "  ")
	if err != nil {
		return fmt.Errorf("encode the logins: %w", err)
	}

	path := a.loginsFile()
	if path == "" {
		return fmt.Errorf("cannot store the login: %s is not set", a.system.homeVariable())
	}
	if err := writePrivateFile(path, append(text, '\n')); err != nil {
		return fmt.Errorf("store the login: %w", err)
	}
	return nil
}

// writePrivateFile writes a file that only the user can read, and creates its directory.
func writePrivateFile(path string, text []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return atomicfile.Write(path, text, 0o600)
}

// readSecretFile reads a small file that only its owner may be able to read. Windows has no modes that would
// show that.
func (a *App) readSecretFile(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("read the access token: %w", err)
	}
	if a.system != onWindows && info.Mode().Perm()&0o077 != 0 {
		return nil, fmt.Errorf("other users can read the access token in %s: run chmod 600 %s, "+
			"and ask for a new token if the machine is shared", path, a.system.quote(path))
	}
	if info.Size() > 64<<10 {
		return nil, fmt.Errorf("%s is larger than 64 KiB: this cannot be an access token", path)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read the access token: %w", err)
	}
	return text, nil
}

// withoutSlash returns a URL as the key of a login.
func withoutSlash(server string) string { return strings.TrimRight(server, "/") }

// UseServer makes a server the current one, with a token. The function that it returns takes that back.
func (a *App) UseServer(server, user, token string) (undo func() error, _ error) {
	var before string
	err := a.changeLogins(func(l *logins) {
		before, l.Current, l.Servers[server] = l.Current, server, login{User: user, Token: token, IsOwn: true}
	})
	return func() error {
		return a.changeLogins(func(l *logins) {
			if delete(l.Servers, server); l.Current == server {
				l.Current = strings.TrimSuffix(before, server)
			}
		})
	}, err
}
