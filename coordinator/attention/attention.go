// Package attention finds what needs the attention of operators and of the administrators of sites. Pages, the JSON API,
// the log, alerts and metrics all show the lines that are made here. It changes nothing in the federation.
//
//	attention.go  the checks, the order of their lines, and who sees which
//	sites.go      sites that are silent, take no jobs, or suspect a node
//	agents.go     sites whose agents are old, and what they get wrong
//	attempts.go   how attempts end, and sites at which they fail
//	upkeep.go     backups and certificates
//	disk.go       when the disk of a node will be full, and outputs that do not fit
//	alerts.go     the log, mails and webhooks
//	metrics.go    metrics about lines, jobs and sites
//
// Every node finds the lines by itself. Only the leader logs and sends them.
package attention

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/cluster"
	"consort/coordinator/command"
	"consort/coordinator/notify"
	"consort/coordinator/sites"
	"consort/coordinator/state"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

// Kinds of lines. Package cluster has those of nodes and files.
const (
	kindSiteOffline  = "site-offline"
	kindSiteDisk     = "site-disk"
	kindSiteSoftware = "site-software"
	kindSiteFailing  = "site-failing"
	kindSiteBlocked  = "site-blocked"
	kindSiteTest     = "site-test"
	kindSiteNode     = "site-node"
	kindSiteAgent    = "site-agent"
	kindCertificate  = "certificate"
	kindBackup       = "backup"
	kindCheck        = "check" // a check itself has failed
)

// worstFirst orders lines of the same urgency. Other kinds follow.
var worstFirst = []string{
	cluster.KindLeader, cluster.KindState, cluster.KindFilesLost, cluster.KindFilesAway, cluster.KindDisk,
	cluster.KindStore, kindCertificate, cluster.KindNode, kindSiteOffline, kindSiteDisk, kindSiteSoftware,
	kindSiteFailing, kindSiteNode, kindSiteTest, kindSiteBlocked, cluster.KindFilesUnsafe, kindRoom, kindDiskTrend,
	kindBackup,
}

// cacheTime is how long the result of the checks is cached, so that pages stay quick with thousands of sites.
const cacheTime = time.Second

const help = "/help/operators/troubleshooting#"

// Check looks for one sort of problem.
type Check struct {
	Name string // what is checked, for people, such as "backups"
	Find func(context.Context) ([]userapi.Attention, error)
}

// Config wires a Service.
type Config struct {
	Log      command.Log
	State    *state.Store
	Guard    *auth.Guard
	Nodes    *cluster.Service
	Presence *sites.Presence
	Attempts *Attempts
	Notices  *notify.Service
	Logger   *slog.Logger
	// Checks are run in addition to those of this package.
	Checks []Check
	// Certificates returns those of this node.
	Certificates func() []Certificate
	// HasLeader reports whether this node knows a leader. Without one, no node knows which sites are online.
	HasLeader func() bool
	// Now is the cluster's time on the leader, and the node's own on the others.
	Now func() time.Time
}

// Service is safe for concurrent use.
type Service struct {
	cfg  Config
	last atomic.Pointer[findings]
}

// New returns a Service.
func New(cfg Config) *Service { return &Service{cfg: cfg} }

// findings are the results of all checks but those of package cluster. They do not change.
type findings struct {
	made    time.Time
	lines   []userapi.Attention
	checked []string // names of the checks without a line
	notes   []string
	sites   SiteCounts
}

func (s *Service) find(ctx context.Context) *findings {
	if last := s.last.Load(); last != nil && time.Since(last.made) < cacheTime {
		return last
	}
	f := &findings{made: time.Now()}
	checks := []Check{{backupCheck, s.checkBackup}}
	if s.cfg.HasLeader() {
		checks = append(checks, Check{"sites", func(context.Context) (lines []userapi.Attention, err error) {
			lines, f.sites, err = s.checkSites()
			return lines, err
		}})
	}
	for _, check := range append(checks, s.cfg.Checks...) {
		lines, err := check.Find(context.WithoutCancel(ctx)) // others use the result too
		if err != nil {
			lines = append(lines, userapi.Attention{
				Kind: kindCheck, Urgency: userapi.Soon, Title: fmt.Sprintf("%s cannot be checked: %v", check.Name, err),
				Effect: "While this check fails, a problem can go unnoticed.", Action: "Read the node's log.", Link: help + "symptoms",
			})
		}
		if f.lines = append(f.lines, lines...); len(lines) == 0 {
			f.checked = append(f.checked, check.Name)
		}
	}
	if i := slices.Index(f.checked, backupCheck); i >= 0 && !s.hasBackup() {
		f.checked = slices.Delete(f.checked, i, i+1)
		f.notes = []string{noBackupYet}
	}
	f.lines = sorted(f.lines)
	s.last.Store(f)
	return f
}

// with returns the lines together with those of the nodes, the worst first.
func (f *findings) with(nodes *userapi.Cluster) []userapi.Attention {
	return sorted(slices.Concat(nodes.Attention, f.lines))
}

// sorted puts the worst lines first. The result is not nil.
func sorted(lines []userapi.Attention) []userapi.Attention {
	if len(lines) == 0 {
		return []userapi.Attention{}
	}
	slices.SortStableFunc(lines, func(a, b userapi.Attention) int {
		return cmp.Or(cmp.Compare(rank(&a), rank(&b)), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Site, b.Site),
			cmp.Compare(a.Node, b.Node), cmp.Compare(a.Code, b.Code), cmp.Compare(a.Group, b.Group))
	})
	return lines
}

func rank(line *userapi.Attention) int {
	n := slices.Index(worstFirst, line.Kind)
	if n < 0 {
		n = len(worstFirst)
	}
	if line.Urgency != userapi.Now {
		n += len(worstFirst) + 1
	}
	return n
}

// lines returns all lines, the worst first.
func (s *Service) lines(ctx context.Context) []userapi.Attention {
	return s.find(ctx).with(s.cfg.Nodes.LastStatus())
}

// visible returns the lines that p may see: all, or those about the sites that it administers.
func (s *Service) visible(p auth.Principal, lines []userapi.Attention) []userapi.Attention {
	if s.cfg.Guard.Allow(p, auth.ReadCluster, auth.Cluster) == nil {
		return lines
	}
	own := []userapi.Attention{}
	for _, line := range lines {
		if line.Site != "" && s.cfg.Guard.Allow(p, auth.ReadAttention, auth.Site(line.Site)) == nil {
			own = append(own, line)
		}
	}
	return own
}

// ClusterStatus asks all nodes, and returns their status with all lines. It also works without a leader.
func (s *Service) ClusterStatus(ctx context.Context, p auth.Principal) (*userapi.Cluster, error) {
	status, err := s.cfg.Nodes.Status(ctx, p)
	if err != nil {
		return nil, err
	}
	found := s.find(ctx)
	status.Attention = found.with(status)
	status.Notes = found.notes
	return status, nil
}

// Overview is what needs the attention of a principal, and the state of the federation.
type Overview struct {
	userapi.AttentionList
	Federation *Federation // nil for the administrator of a site
}

// Federation has the numbers that operators look at first.
type Federation struct {
	Cluster      *userapi.Cluster // from the last reports of the nodes
	Sites        SiteCounts
	Jobs         map[string]int // by phase
	Listed       map[string]int // as the list of jobs counts: with the rows of sweeps in place of their jobs
	WaitingSince time.Time      // of the job that has waited longest for a site; zero: none waits
	LastBackup   time.Time      // zero: none is recorded
}

// Overview returns what p may see. It waits for no other node.
func (s *Service) Overview(ctx context.Context, p auth.Principal) (*Overview, error) {
	if err := s.cfg.Guard.Allow(p, auth.ReadAttention, auth.Cluster); err != nil {
		return nil, err
	}
	f, nodes := s.find(ctx), s.cfg.Nodes.LastStatus()
	o := &Overview{AttentionList: userapi.AttentionList{
		Attention: s.visible(p, f.with(nodes)), Checked: []string{},
		Alerts: cmp.Or(s.cfg.State.Accounts().User(p.Owner()).GetAlerts(), userapi.NotifyNone),
	}}
	if s.cfg.Guard.Allow(p, auth.ReadCluster, auth.Cluster) != nil {
		if len(o.Attention) == 0 {
			o.Checked = []string{"your sites"}
		}
		return o, nil
	}
	o.Checked = append(s.checkedAtNodes(nodes), f.checked...)
	o.Notes = f.notes
	var err error
	o.Federation, err = s.federation(f, nodes)
	return o, err
}

// checkedAtNodes returns what the nodes have checked without finding a problem.
func (s *Service) checkedAtNodes(nodes *userapi.Cluster) []string {
	checked := []string{}
	add := func(name string, kinds ...string) {
		if !slices.ContainsFunc(nodes.Attention, func(l userapi.Attention) bool { return slices.Contains(kinds, l.Kind) }) {
			checked = append(checked, name)
		}
	}
	add("leader", cluster.KindLeader)
	add("nodes", cluster.KindNode, cluster.KindVoters)
	add("disks", cluster.KindDisk, kindRoom, kindDiskTrend)
	add("equal states", cluster.KindState)
	if nodes.Files != nil {
		add("copies of files", cluster.KindStore, cluster.KindFilesLost, cluster.KindFilesAway, cluster.KindFilesUnsafe)
	}
	add("certificates", kindCertificate)
	if s.cfg.Notices.HasMailServer() {
		add("mail", notify.KindMail)
	}
	return checked
}

func (s *Service) federation(f *findings, nodes *userapi.Cluster) (*Federation, error) {
	all := &Federation{Cluster: nodes, Sites: f.sites, WaitingSince: s.waitingSince()}
	return all, s.cfg.State.View(func(v *state.View) (err error) {
		all.Jobs = v.CountJobs(state.ListQuery{AllOwners: true})
		all.Listed = v.CountListed(state.ListQuery{AllOwners: true})
		last, err := v.LastBackup()
		if last.GetTimeUs() > 0 {
			all.LastBackup = time.UnixMicro(last.TimeUs)
		}
		return err
	})
}

// waitingSince returns when the oldest job of a user was queued. A test job waits for its own site, which may be off.
func (s *Service) waitingSince() time.Time {
	const atOnce = 100
	for jobs := s.cfg.State.Queued(0, atOnce); len(jobs) > 0; jobs = s.cfg.State.Queued(jobs[len(jobs)-1].QueuedUs, atOnce) {
		for _, j := range jobs {
			if j.Owner != siteapi.TestOwner && !s.waitsForOwnSite(j) {
				return time.UnixMicro(j.QueuedUs)
			}
		}
	}
	return time.Time{}
}

// roughly returns a duration in one unit, rounded down.
func roughly(d time.Duration) string {
	switch {
	case d >= 2*day:
		return fmt.Sprintf("%d days", d/day)
	case d >= 2*time.Hour:
		return fmt.Sprintf("%d h", d/time.Hour)
	case d >= 2*time.Minute:
		return fmt.Sprintf("%d min", d/time.Minute)
	}
	return fmt.Sprintf("%d s", d/time.Second)
}

func dateText(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 UTC") }
