package cluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/pki"
	"consort/shared/userapi"
)

const (
	tokenPrefix = "consort-join-"
	// Seconds for which an invitation is valid.
	defaultInvitationLife = 3600
	maxInvitationLife     = 7 * 24 * 3600
)

// Invitation is the content of the token with which a node joins.
type Invitation struct {
	Cluster     string   `json:"c"`
	Addresses   []string `json:"a"` // of peer ports
	Fingerprint []byte   `json:"f"` // of the cluster's certificate authority
	Secret      string   `json:"s"`
}

// ParseInvitation reads a token.
func ParseInvitation(token string) (*Invitation, error) {
	i := new(Invitation)
	text, hasPrefix := strings.CutPrefix(strings.TrimSpace(token), tokenPrefix)
	data, err := base64.RawURLEncoding.DecodeString(text)
	if !hasPrefix || err != nil || json.Unmarshal(data, i) != nil ||
		!pki.ValidID(i.Cluster) || len(i.Addresses) == 0 || len(i.Fingerprint) != sha256.Size {
		return nil, errors.New(`the token is incomplete, or not from "consort cluster invite"`)
	}
	return i, nil
}

func (i *Invitation) token() string {
	data, _ := json.Marshal(i) // cannot fail for strings and bytes
	return tokenPrefix + base64.RawURLEncoding.EncodeToString(data)
}

func hashSecret(secret string) []byte {
	sum := sha256.Sum256([]byte(secret))
	return sum[:]
}

// Invite returns a token with which one node can join. Only the hash of its secret is stored.
func (s *Service) Invite(ctx context.Context, p auth.Principal, r userapi.InviteNode) (*userapi.NodeInvitation, error) {
	if err := s.cfg.Guard.Allow(p, auth.ManageCluster, auth.Cluster); err != nil {
		return nil, err
	}
	life := cmp.Or(r.LifeSeconds, defaultInvitationLife)
	if life < 0 || life > maxInvitationLife {
		return nil, fmt.Errorf("%w: an invitation must be valid for between one second and seven days", command.ErrInvalid)
	}
	if s.cfg.Self.Peer == "" {
		return nil, refuse("other nodes cannot reach this one; set peer in [cluster] of its configuration, and restart it")
	}
	authority, err := pki.LoadAuthority(s.cfg.KeyDir)
	if err != nil {
		return nil, err
	}

	i := Invitation{
		Cluster: s.cfg.ID, Addresses: []string{s.cfg.Self.Peer}, Fingerprint: authority.Fingerprint(), Secret: rand.Text(),
	}
	for _, m := range s.cfg.Replica.Others() {
		i.Addresses = append(i.Addresses, m.Address)
	}
	body := &command.InviteNode{TokenSha256: hashSecret(i.Secret), LifeSeconds: life}
	if _, err := command.Do(ctx, s.cfg.Log, p.Command(body)); err != nil {
		return nil, err
	}
	expires := s.cfg.WallClock().Add(time.Duration(life) * time.Second)
	return &userapi.NodeInvitation{Token: i.token(), Expires: expires.UTC()}, nil
}
