package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/crypto/ssh"

	"consort/agent/staging"
	"consort/agent/transfer"
	"consort/shared/atomicfile"
	"consort/shared/siteapi"
)

// pusher sends outputs to the SFTP servers that the coordinators named last, or to those of the configuration. It uses
// only servers whose host key was pinned at enrolment.
type pusher struct {
	*staging.Uploader
	pinned []siteapi.SFTP
	logger *slog.Logger
}

func newPusher(
	site string, signer ssh.Signer, pinned []siteapi.SFTP, limit *transfer.Limit, logger *slog.Logger,
) (*pusher, error) {
	key, err := parseHostKey(pinned[0])
	if err != nil {
		return nil, fmt.Errorf("read the host key of the SFTP server %s: %w", pinned[0].Address, err)
	}
	uploader, err := staging.NewUploader(staging.Config{
		Addr: pinned[0].Address, Site: site, Signer: signer, HostKey: key, Limit: limit, Logger: logger,
	})
	if err != nil {
		return nil, err
	}
	p := &pusher{uploader, pinned, logger}
	p.SetServers(p.trusted(nil))
	return p, nil
}

// trusted returns the named servers whose host key is pinned, and then those of the configuration.
func (p *pusher) trusted(named []siteapi.SFTP) (servers []staging.Server) {
	for _, s := range slices.Concat(named, p.pinned) {
		key, err := parseHostKey(s)
		switch {
		case err != nil || !isPinned(p.pinned, key):
			p.logger.Error("ignored an SFTP server: its host key is not in agent.toml; add it there if you trust the server",
				"address", s.Address)
		case !slices.ContainsFunc(servers, func(known staging.Server) bool { return known.Addr == s.Address }):
			servers = append(servers, staging.Server{Addr: s.Address, HostKey: key})
		}
	}
	return servers
}

func isPinned(servers []siteapi.SFTP, key ssh.PublicKey) bool {
	return slices.ContainsFunc(servers, func(s siteapi.SFTP) bool {
		pinned, err := parseHostKey(s)
		return err == nil && slices.Equal(pinned.Marshal(), key.Marshal())
	})
}

// hostKeysFile has the changes of the coordinators' host key that the agent has accepted.
func (c *Config) hostKeysFile() string { return filepath.Join(c.State, "host-key-changes") }

// PinnedSFTP returns the servers of the configuration, with the host keys that have replaced the keys there.
func (c *Config) PinnedSFTP() ([]siteapi.SFTP, error) {
	changes, err := readHostKeyChanges(c.hostKeysFile())
	pinned, _ := followHostKeys(c.SFTP, changes)
	return pinned, err
}

// WithPinnedKeys returns the servers that the coordinators name, each with the host key that the agent would demand
// of it: its own key if that key is pinned or has replaced a pinned key, and otherwise the first pinned key.
func WithPinnedKeys(named, pinned []siteapi.SFTP) []siteapi.SFTP {
	if len(named) == 0 || len(pinned) == 0 {
		return nil
	}
	pinned, _ = followHostKeys(pinned, named[0].HostKeyChanges)

	servers := slices.Clone(named)
	for i, server := range servers {
		key, err := parseHostKey(server)
		if err != nil || !isPinned(pinned, key) {
			servers[i].HostKey = pinned[0].HostKey
		}
	}
	return servers
}

func readHostKeyChanges(file string) (string, error) {
	changes, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("read the changes of the host key: %w", err)
	}
	return string(changes), nil
}

// followHostKeys returns servers with their keys after some changes, and the changes that apply to them.
func followHostKeys(servers []siteapi.SFTP, changes string) (now []siteapi.SFTP, used string) {
	now = slices.Clone(servers)
	for i, s := range now {
		if key, err := parseHostKey(s); err == nil {
			if last, lines := siteapi.FollowHostKey(key, changes); lines != "" {
				now[i].HostKey, used = siteapi.HostKeyText(last), used+lines
			}
		}
	}
	return now, used
}

// acceptNewHostKey pins the key that has replaced a pinned key. The old key is never accepted again, also after a restart.
func (p *pusher) acceptNewHostKey(named []siteapi.SFTP, file string) {
	if len(named) == 0 || named[0].HostKeyChanges == "" {
		return
	}
	pinned, used := followHostKeys(p.pinned, named[0].HostKeyChanges)
	if used == "" {
		return
	}
	earlier, err := readHostKeyChanges(file)
	if err == nil {
		err = atomicfile.Write(file, []byte(earlier+used), 0o600)
	}
	if err != nil {
		p.logger.Error("cannot save the new host key of the coordinators; trying again", "error", err)
		return
	}
	p.pinned = pinned
	p.logger.Warn("the coordinators have replaced their SSH host key", "key", named[0].HostKey)
}
