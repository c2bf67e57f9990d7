package coordinator

import (
	"context"
	"time"

	"consort/coordinator/attention"
	"consort/coordinator/auth"
	"consort/shared/userapi"
)

// buildAttention creates the service that finds what needs attention.
func (s *Server) buildAttention(guard *auth.Guard) {
	s.attention = attention.New(attention.Config{
		Log: s.log, State: s.state, Guard: guard, Nodes: s.nodes, Presence: s.presence, Attempts: s.endedAttempts,
		Notices: s.notices, Logger: s.cfg.Logger.With("part", "attention"), Checks: s.checks(),
		Certificates: s.certificates, Now: s.log.now,
		HasLeader: func() bool { return s.replica.Status().LeaderID != "" },
	})
	s.registry.MustRegister(s.attention.Metrics()...)
	s.registry.MustRegister(s.notices.Metrics()...)
}

// checks returns the checks of other services.
func (s *Server) checks() []attention.Check {
	checks := []attention.Check{
		{Name: "time", Find: s.checkTime},
		{Name: "budgets", Find: s.usage.Attention},
		{Name: "groups of providers", Find: s.accounts.CheckGroupMaps},
		{Name: "new versions", Find: s.siteStatus.Attention},
	}
	if s.cfg.Web.PublicCodes == nil && !s.cfg.Auth.Anonymous && !s.cfg.Auth.AnonymousOperator {
		checks = append(checks, attention.Check{Name: "settings", Find: s.checkPublicCodes})
	}
	return checks
}

// checkPublicCodes asks the operator of an upgraded federation to set web.public_codes.
func (s *Server) checkPublicCodes(context.Context) ([]userapi.Attention, error) {
	if !s.state.Accounts().BeganBelowLevel12() {
		return nil, nil
	}
	return []userapi.Attention{{
		Kind: "public-codes", Urgency: userapi.Soon, Link: "/help/changelog#choose-who-can-list-the-codes",
		Title: "web.public_codes is not set, so the APIs list the codes without a login",
		Effect: "Anyone can see the names of unrestricted codes, as before the upgrade. A newly created " +
			"federation hides these names until a user logs in.",
		Action: "Set web.public_codes to true or false in coordinator.toml on every node, and restart the nodes.",
	}}, nil
}

func (s *Server) checkTime(context.Context) ([]userapi.Attention, error) {
	notice := s.notice()
	if notice == "" {
		return nil, nil
	}
	return []userapi.Attention{{
		Kind: "time", Urgency: userapi.Soon, Title: notice, Link: "/help/operators/troubleshooting#wrong-clock",
		Effect: "If the clock is wrong, jobs will be archived too early after that time.",
		Action: "Check the clocks of the nodes, unless the cluster was off for that long.",
	}}, nil
}

// ownLines returns what needs attention and only this node knows. It sends that to the others.
func (s *Server) ownLines() []userapi.Attention {
	lines := attention.CertificateLines(s.identity.Node, s.certificates(), s.cfg.WallClock())
	if free, problem := s.disk(); problem == "" {
		lines = append(lines, s.diskTrend.Lines(s.identity.Node, free, time.Now())...)
	}
	lines = append(lines, attention.RoomLines(s.identity.Node, s.uploads.Waiting())...)
	for _, provider := range s.providers {
		if provider.Attention() != nil { // a login at another node may have settled it
			provider.NoteLogin(s.accounts.LastOpenIDLogin(provider.Issuer()))
		}
		lines = append(lines, provider.Attention()...)
	}
	return append(lines, s.notices.Attention()...)
}

func (s *Server) certificates() []attention.Certificate {
	all := []attention.Certificate{
		{Name: attention.CertificateNode, End: s.nodeIdentity.End()}, {Name: attention.CertificateAuthority, End: s.ca.End()},
	}
	if s.tls != nil {
		if served, err := s.tls.GetCertificate(nil); err == nil {
			all = append(all, attention.Certificate{Name: attention.CertificateHTTPS, End: served.Leaf.NotAfter})
		}
	}
	return all
}
