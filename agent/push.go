package agent

import (
	"fmt"
	"log/slog"
	"slices"

	"golang.org/x/crypto/ssh"

	"consort/agent/staging"
	"consort/agent/transfer"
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
