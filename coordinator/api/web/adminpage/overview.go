package adminpage

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"consort/coordinator/api/page"
	"consort/coordinator/attention"
	"consort/coordinator/auth"
	"consort/coordinator/cluster"
	"consort/coordinator/state"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// shownLines is how many lines the page has, unless its user asks for all.
const shownLines = 5

// overview is the content of the page.
type overview struct {
	Head page.AdminHead
	Root string
	// IsCutOff is about the request, so the live parts do not use it. They use HasLeader.
	IsCutOff, HasLeader bool

	Heading string
	Lines   []line
	More    int64 // lines that are not shown
	Notes   []string
	Checked string

	Federation   *federation // nil for the administrator of a site
	Changes      []change
	MaySetAlerts bool
	Alerts       []choice
	ChosenAlerts string
}

type line struct {
	State, Urgency, Title, Effect, Action, URL string
	Site, SiteURL                              string
	First                                      bool
}

type federation struct {
	State, Answering, Reserve string
	Nodes                     []node
	Files                     string
	LastBackup                time.Time

	Running, Waiting, Held int64
	WaitingSince           time.Time
	Sites                  []count
	Cores, FreeCores       int64
}

type node struct{ Name, ID, Role, Version, State, Free string }

type count struct {
	page.Badge
	Number int64
}

type change struct {
	Time time.Time
	Text string
}

type choice struct {
	Value, Title string
	Selected     bool
}

func (v *viewer) newOverview(found *attention.Overview) *overview {
	o := &overview{Root: v.root, Notes: found.Notes, Checked: strings.Join(found.Checked, ", "), ChosenAlerts: found.Alerts}
	lines := found.Attention
	o.HasLeader = !slices.ContainsFunc(lines, func(l userapi.Attention) bool { return l.Kind == cluster.KindLeader })
	switch len(lines) {
	case 0:
		o.Heading = userapi.AllClear(found.Notes)
	case 1:
		o.Heading = "1 thing needs your attention"
	default:
		o.Heading = page.Number(int64(len(lines))) + " things need your attention"
	}
	if !v.all && len(lines) > shownLines {
		lines, o.More = lines[:shownLines], int64(len(lines)-shownLines)
	}
	for i, l := range lines {
		shown := line{
			State: "warn", Urgency: "Soon", Title: strings.TrimSuffix(page.Sentence(l.Title), "."), Effect: l.Effect,
			Action: l.Action, URL: v.root + l.Link, First: i == 0, Site: l.Site, SiteURL: v.root + "/sites?q=" + l.Site,
		}
		if v.Guard.Allow(v.user, auth.ManageSite, auth.Site(l.Site)) == nil {
			shown.SiteURL = v.root + "/site/" + l.Site
		}
		if l.Urgency == userapi.Now {
			shown.State, shown.Urgency = "bad", "Now"
		}
		o.Lines = append(o.Lines, shown)
	}
	for _, c := range alertChoices {
		c.Selected = c.Value == found.Alerts
		o.Alerts = append(o.Alerts, c)
	}
	if found.Federation != nil {
		o.Federation = newFederation(found.Federation)
	}
	return o
}

func newFederation(all *attention.Federation) *federation {
	jobs := func(p uws.Phase) int64 { return int64(all.Listed[string(p)]) }
	f := &federation{
		LastBackup: all.LastBackup, WaitingSince: all.WaitingSince,
		Running: jobs(uws.Executing), Waiting: jobs(uws.Queued), Held: jobs(uws.Held),
		Cores: int64(all.Sites.Cores), FreeCores: int64(all.Sites.FreeCores),
		Files: "Not counted yet.",
	}
	for _, state := range []string{userapi.SiteOnline, userapi.SitePaused, userapi.SiteDowntime, userapi.SiteOffline} {
		if n := all.Sites.ByState[state]; n > 0 || state == userapi.SiteOnline {
			f.Sites = append(f.Sites, count{page.SiteBadge(state), int64(n)})
		}
	}
	if files := all.Cluster.Files; files != nil {
		f.Files = page.Number(int64(files.Total)) + " with " + page.Bytes(files.Bytes)
	}
	f.addNodes(all.Cluster.Nodes)
	return f
}

func (f *federation) addNodes(nodes []userapi.Node) {
	answering, voters, votes := 0, 0, 0
	for _, n := range nodes {
		row := node{Name: cmp.Or(n.Address, n.URL, n.ID), ID: n.ID, Role: "Joining", Version: n.Version, State: "Silent"}
		if n.Voter {
			row.Role = "Follower"
			voters++
		}
		if n.Leader {
			row.Role = "Leader"
		}
		if n.Reachable {
			row.State, row.Free = "Answers", page.Bytes(int64(n.Free))
			answering++
		}
		if n.Reachable && n.Voter {
			votes++
		}
		f.Nodes = append(f.Nodes, row)
	}
	slices.SortFunc(f.Nodes, func(a, b node) int { return cmp.Compare(a.Name, b.Name) })
	f.State, f.Answering = "ok", fmt.Sprintf("%d of %d answer.", answering, len(nodes))
	if answering < len(nodes) {
		f.State = "bad"
	}
	f.Reserve = "No node is spare: if one more coordinator fails, the cluster stops."
	if spare := votes - (voters/2 + 1); spare > 0 {
		f.Reserve = fmt.Sprintf("The cluster can lose %d of its nodes and keep working.", spare)
	} else if spare < 0 {
		f.Reserve = "That is no quorum, so the cluster has stopped."
	}
}

func (o *overview) addChanges(entries []*state.AuditEntry) {
	for _, e := range entries {
		text := strings.TrimSpace(fmt.Sprintf("%s: %s %s %s", cmp.Or(e.By, "anonymous"), e.Action, e.Kind, e.Name))
		o.Changes = append(o.Changes, change{time.UnixMicro(e.TimeUs), text})
	}
}
