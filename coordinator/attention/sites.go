package attention

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"consort/coordinator/sites"
	"consort/coordinator/state"
	"consort/shared/ids"
	"consort/shared/siteapi"
	"consort/shared/userapi"
	"consort/shared/usertext"
)

// SiteCounts counts the shared sites that are enrolled and not revoked.
type SiteCounts struct {
	ByState map[string]int // see sites.Presence.State
	// OnPurpose is the part of ByState that is drained or in a downtime. The metrics count these sites apart.
	OnPurpose map[string]int

	Cores, FreeCores int // of the sites that take jobs
}

// checkSites returns the lines of all sites, and counts them.
func (s *Service) checkSites() (lines []userapi.Attention, counts SiteCounts, err error) {
	var all []*state.Site
	err = s.cfg.State.View(func(v *state.View) (err error) {
		all, err = v.Sites()
		return err
	})
	counts.ByState, counts.OnPurpose = map[string]int{}, map[string]int{}
	failing := s.cfg.Attempts.lines(s.cfg.Now())
	for _, site := range all {
		if site.EnrolledUs == 0 || site.RevokedUs > 0 || site.Owner != "" {
			continue
		}
		status := s.cfg.Presence.Status(site.Name)
		paused := s.isPaused(site, &status)
		siteState := s.cfg.Presence.State(site, s.cfg.Now())
		counts.ByState[siteState]++
		if paused {
			counts.OnPurpose[siteState]++
		}
		if siteState == userapi.SiteOnline {
			counts.Cores += status.Total.Cores
			counts.FreeCores += status.Free.Cores
		}

		if !status.Online {
			lines = append(lines, s.offlineLines(site, paused)...)
		} else if !paused {
			lines = append(lines, blockedLines(site.Name, &status)...)
		}
		if !paused {
			lines = append(lines, failing[site.Name]...)
			lines = append(lines, nodeLines(site.Name, status.Suspects)...)
			lines = append(lines, testLines(site)...)
		}
	}
	return lines, counts, err
}

// isPaused reports whether a site takes no jobs on purpose.
func (s *Service) isPaused(site *state.Site, status *sites.Status) bool {
	return site.ClosedUs > 0 || strings.HasPrefix(status.Problem, siteapi.ProblemDrained) || s.isInDowntime(site)
}

func (s *Service) isInDowntime(site *state.Site) bool {
	return site.DowntimeAt(s.cfg.Now().UnixMicro()) != nil
}

// offlineLines returns the line of a site that is not online, if it needs one. A paused site needs it only if jobs are
// there, and never in a planned downtime.
func (s *Service) offlineLines(site *state.Site, paused bool) []userapi.Attention {
	silence, offline := s.cfg.Presence.Offline(site.Name, s.cfg.Now().Sub(time.UnixMicro(site.EnrolledUs)))
	if !offline || s.isInDowntime(site) {
		return nil
	}
	jobs := len(s.cfg.State.OpenAttempts(site.Name))
	if paused && jobs == 0 {
		return nil
	}
	effect := "The site had no jobs."
	if jobs == 1 {
		effect = "1 job was at the site, and waits for the site to return."
	} else if jobs > 1 {
		effect = fmt.Sprintf("%d jobs were at the site, and wait for the site to return.", jobs)
	}
	return []userapi.Attention{{
		Kind: kindSiteOffline, Urgency: userapi.Now, Site: site.Name, Link: help + "a-site-does-not-answer",
		Title:  fmt.Sprintf("site %s has not answered for %s", site.Name, roughly(silence)),
		Effect: effect + " " + goElsewhere,
		Action: `At the site, run "consort-agent status", and start the agent.`,
	}}
}

const goElsewhere = "New jobs go to other sites, or wait if no other site can run them."

// blockedLines returns the line of an online site that refuses all jobs or some.
func blockedLines(site string, status *sites.Status) []userapi.Attention {
	line := userapi.Attention{
		Kind: kindSiteBlocked, Urgency: userapi.Now, Site: site, Link: help + "a-site-takes-no-jobs",
		Effect: goElsewhere, Action: `At the site, run "consort-agent doctor".`,
	}
	switch {
	case status.Outdated != "":
		line.Kind, line.Link = kindSiteAgent, "/help/sites/daily#upgrade-the-agent"
		line.Title = fmt.Sprintf("site %s takes no jobs: its agent has the old version %s", site, oneLine(status.Version))
		line.Effect = "Jobs that are already at the site finish, those with checkpoints only their current part. " +
			goElsewhere
		line.Action = "Tell the site's administrator that " + status.Outdated + "."
	case status.Problem == siteapi.ProblemDiskFull:
		line.Kind, line.Title = kindSiteDisk, fmt.Sprintf("the disk of site %s is full", site)
		line.Action = "At the site, free some space in the agent's state and work directories. Also check the " +
			"account's disk quota."
	case strings.HasPrefix(status.Problem, siteapi.ProblemWorkFolder):
		line.Title = fmt.Sprintf("site %s takes no jobs: %s", site, oneLine(status.Problem))
		line.Effect = "Jobs that are already at the site wait. " + goElsewhere
		line.Action = "At the site, repair the file server or its mount. The agent then continues by itself."
	case status.Problem != "":
		line.Title = fmt.Sprintf("site %s takes no jobs: %s", site, oneLine(status.Problem))
	case len(status.BlockedRules) > 0:
		line.Urgency = userapi.Soon
		line.Title = fmt.Sprintf("site %s refuses some jobs: %s", site, oneLine(status.BlockedRules[0]))
	default:
		return nil
	}
	return []userapi.Attention{line}
}

// nodeLines returns a line for each node that a site suspects.
func nodeLines(site string, suspects []siteapi.Suspect) (lines []userapi.Attention) {
	for _, s := range suspects {
		node := oneLine(s.Node)
		lines = append(lines, userapi.Attention{
			Kind: kindSiteNode, Urgency: userapi.Now, Site: site, Node: node, Link: "/help/sites/outages#broken-nodes",
			Title:  fmt.Sprintf("node %s of site %s may be broken", node, site),
			Effect: oneLine(s.Details()) + ".",
			Action: fmt.Sprintf(`Repair the node, or drain it in the batch system. Then, at the site: `+
				`"consort-agent resume --node %s".`, node),
		})
	}
	return lines
}

// testLines returns a line for each code whose test has not passed at a site.
func testLines(site *state.Site) (lines []userapi.Attention) {
	add := func(ref, urgency, verb, effect string) {
		code, version, _ := strings.Cut(ref, "@")
		lines = append(lines, userapi.Attention{
			Kind: kindSiteTest, Urgency: urgency, Site: site.Name, Code: code, Link: "/sites?q=" + site.Name,
			Title: fmt.Sprintf("the test of %s %s %s at site %s", code, version, verb, site.Name), Effect: effect,
			Action: fmt.Sprintf(`"consort site status %s" shows the reason. After a repair, run "consort site `+
				`test %[1]s".`,
				site.Name),
		})
	}
	for _, ref := range site.FailedTests {
		add(ref, userapi.Now, "fails",
			"The code's jobs go to other sites. If no other site can run them, they still run at this site, and "+
				"their users are warned.")
	}
	for _, ref := range site.DifferingTests {
		add(ref, userapi.Soon, "differs",
			"The test returns different values than the code's author expects. Jobs still run at this site, and "+
				"their users are warned.")
	}
	return lines
}

// oneLine returns the start of a text from a site, without line breaks.
func oneLine(text string) string {
	return usertext.Shorten(strings.Join(strings.Fields(text), " "), 300)
}

// waitsForOwnSite reports whether a job asks only for personal sites of its owner.
func (s *Service) waitsForOwnSite(j *state.ActiveJob) bool {
	own := s.cfg.State.Accounts().User(j.Owner).GetSites()
	var wanted []string
	if len(own) > 0 {
		_ = s.cfg.State.View(func(v *state.View) error { // the job may have been deleted
			spec, err := v.Spec(j.ID)
			wanted = spec.GetSiteChoice().GetWanted()
			return err
		})
	}
	return len(wanted) > 0 && !slices.ContainsFunc(wanted, func(name string) bool {
		return !slices.Contains(own, ids.PersonalSite(j.Owner, ids.ShortSite(name)))
	})
}
