package shape

import (
	"cmp"
	"slices"
	"strings"
	"unique"

	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/siteapi"
)

// Shape is what a rule of a site can look at. Shapes can be compared with ==. Rules.Shape makes them.
type Shape struct {
	code      unique.Handle[Code]
	resources unique.Handle[resources]
	runLimit  int64  // seconds that a site must allow, rounded up to a limit of some site; 0: more than all limits
	owner     string // empty if no rule names the owner
	urls      string // for each input by URL, the patterns that match it, with tabs between them; see joinLines
	wanted    string // see joinLines
	avoided   string // see joinLines

	credentials string // for each that the job needs, its name and its sites, with tabs between them; see joinLines
	home        string // see Needs.Home
}

// Site is a site that has polled.
type Site struct {
	Name string
	Poll *siteapi.PollRequest // the newest one; its tags are not names of other sites
	// MayUse reports whether an owner may use the site. Nil: everybody may. It needs Rules.SeparateOwners.
	MayUse func(owner string) bool
	// OverBudget returns which budget for this site an owner has used up, or "". It may be nil, and is like MayUse.
	OverBudget func(owner string) string
	// MayRead reports whether the site may read a version of a definition. Nil: it may read all.
	MayRead func(name, version string) bool
	// Downtime is its next planned downtime; nil: it has none. It needs Rules.SeparateRunLimits.
	Downtime *Downtime
	// FailedTests has name@version of the codes whose test fails there. The site accepts their jobs all the same.
	FailedTests []string
	// KeyExposed is state.Site.IsKeyExposed.
	KeyExposed bool
}

// Code returns the code of the jobs.
func (s *Shape) Code() Code { return s.code.Value() }

// Capacity returns the room that one job needs, on all nodes together.
func (s *Shape) Capacity() siteapi.Capacity { return s.resources.Value().Total }

// Accepts reports whether a site can run jobs of this shape when it is idle.
func (s *Shape) Accepts(site *Site) bool {
	r := s.check(site)
	return r.Rule == ""
}

// Refusal returns why a site cannot run jobs of this shape even when it is idle, or nil if it can. Run limits in the
// reason are rounded; Needs.Refusal has the exact ones.
func (s *Shape) Refusal(site *Site) *Reason {
	r := s.check(site)
	if r.Rule == "" {
		return nil
	}
	refused := r // only this copy is on the heap
	return &refused
}

// Refusal returns why a site cannot run the job even when it is idle, or nil if it can. The reason has exact values.
func (n *Needs) Refusal(site *Site) *Reason { return n.Refusals([]Site{*site})[0] }

// Refusals returns the Refusal of each of some sites.
func (n *Needs) Refusals(sites []Site) []*Reason {
	s := n.exact()
	matches := make([]string, len(n.urls)) // the patterns that match each URL
	if len(n.urls) > 0 {
		var rules Rules
		for i := range sites {
			rules.AddURLs(sites[i].Poll)
		}
		for i := range n.urls {
			matches[i] = rules.matches(n.urls[i : i+1])
		}
		s.urls = rules.matches(n.urls)
	}

	reasons := make([]*Reason, len(sites))
	for i := range sites {
		reasons[i] = s.Refusal(&sites[i])
		if reasons[i] != nil && reasons[i].Rule == RuleURL {
			isForbidden := func(patterns string) bool { return !canGet(patterns, sites[i].Poll) }
			reasons[i].what = n.urls[slices.IndexFunc(matches, isForbidden)]
		}
	}
	return reasons
}

// MayContinue reports whether a site may keep the job that already runs there. A site with a problem may keep it: then
// its policy or its batch system cannot be read, and what allowed the start counts. Free disk space is not compared:
// the job may have used it.
func (n *Needs) MayContinue(p *siteapi.PollRequest) bool {
	s := n.exact()
	needs := s.resources.Value()
	needs.scratchBytes = 0
	reason := s.checkPolicy(&needs, p, true)
	return p.Problem != "" || reason.Rule == ""
}

// exact returns the shape of the job with its exact run limit and owner, and without its inputs by URL.
func (n *Needs) exact() Shape {
	return Shape{
		code: n.code, resources: n.resources, owner: n.owner.Value(),
		runLimit: definition.LeastWallTime(n.RunLimit, n.resources.Value().shortestPart),
		wanted:   joinLines(n.Wanted), avoided: joinLines(n.Avoided), credentials: n.credentials, home: n.Home,
	}
}

// Exact returns a shape that rounds nothing, and that is valid for all sites whose URLs and data folders r has.
func (r *Rules) Exact(n *Needs) Shape {
	s := n.exact()
	s.urls = r.matches(n.urls)
	return s
}

// Excludes reports whether the jobs' own choice of sites leaves a site out.
func (s *Shape) Excludes(site *Site) bool {
	return site.isNamed(s.avoided) || s.wanted != "" && !site.isNamed(s.wanted)
}

// check returns why a site cannot run jobs of this shape. Without a reason, the rule is empty.
func (s *Shape) check(site *Site) Reason {
	p := site.Poll
	switch {
	case !site.isOpenTo(s.owner):
		return Reason{Rule: RuleUser}
	case s.home != "" && s.home != site.Name:
		return Reason{Rule: RuleNotWanted, what: s.home}
	case s.avoided != "" && site.isNamed(s.avoided):
		return Reason{Rule: RuleAvoided}
	case s.wanted != "" && !site.isNamed(s.wanted):
		return Reason{Rule: RuleNotWanted, what: s.wanted}
	case site.MayRead != nil && !site.MayRead(s.Code().Definition, s.Code().Version):
		return Reason{Rule: RuleGrant, code: s.code, what: site.Name}
	case site.OverBudget != nil && site.OverBudget(s.owner) != "":
		return Reason{Rule: RuleBudget, what: site.OverBudget(s.owner)}
	case site.Downtime != nil && site.Downtime.HasBegun:
		return site.Downtime.reason(s.runLimit)
	case p.Problem != "":
		return Reason{Rule: RuleProblem, what: p.Problem}
	case p.Drain:
		return Reason{Rule: RuleDrain}
	}

	needs := s.resources.Value()
	if why := site.distrust(needs.reproduction); why != "" {
		return Reason{Rule: RuleTrust, what: why}
	}
	if r := s.checkPolicy(&needs, p, false); r.Rule != "" {
		return r
	}
	if why := p.Packages.Refusal(needs.lock); why != "" {
		return Reason{Rule: RulePackages, what: why}
	}
	if inside, outside := p.Images.Conflict(eachLine(needs.software)); inside != "" {
		return Reason{Rule: RuleFeature, what: inside + " together with " + outside + ", which is not in the same container"}
	}
	if r := s.checkRestrictions(p); r.Rule != "" {
		return r
	}
	if !canGet(s.urls, p) {
		return Reason{Rule: RuleURL}
	}
	if r := s.checkCredentials(site); r != nil {
		return *r
	}
	r := needs.checkTotal(p.Total)
	if r.Rule == "" {
		r = needs.checkDisk(p.Disk)
	}
	if r.Rule != "" || needs.leftToSlurm {
		return r
	}
	if d := site.Downtime; d != nil && (s.runLimit == 0 || s.runLimit+needs.shortestPart > d.Left) {
		return d.reason(s.runLimit) // a part also needs the time to upload its checkpoint
	}
	return r
}

// isNamed reports whether the name or a tag of the site is in a list of joinLines.
func (s *Site) isNamed(lines string) bool {
	for line := range eachLine(lines) {
		if line == s.Name || slices.Contains(s.Poll.Tags, line) {
			return true
		}
	}
	return false
}

// checkPolicy returns why the site's policy allows the job under no rule, or why the part of the batch system that the
// rule selects cannot run it. There is no reason if one rule allows the job and can run it. What keeps jobs from
// starting at the moment does not matter for one that runs.
func (s *Shape) checkPolicy(needs *resources, p *siteapi.PollRequest, runs bool) Reason {
	code := s.code.Value()
	reason := Reason{Rule: RulePolicy, code: s.code}
	for i := range p.Accepts {
		rule := &p.Accepts[i]
		if !s.matches(&code, rule) {
			continue
		}
		if rule.Problem != "" {
			if runs {
				return Reason{}
			}
			reason = Reason{Rule: RuleProblem, what: rule.Problem}
			continue
		}

		if reason = s.checkUnder(needs, rule, p); reason.Rule == "" {
			return reason
		}
	}
	return reason
}

// checkUnder returns why the job cannot run under a rule that matches its code and owner.
func (s *Shape) checkUnder(needs *resources, rule *siteapi.AcceptRule, p *siteapi.PollRequest) Reason {
	has := cmp.Or(rule.Capabilities, &p.Capabilities)
	reason := s.checkRule(needs, rule)
	if reason.Rule == "" {
		reason = needs.checkSandbox(has)
	}
	if reason.Rule == "" {
		reason = s.checkResources(needs, has)
	}
	if reason.Rule == "" {
		reason = needs.checkFeatures(has, p.Software)
	}
	return reason
}

// matches reports whether a rule is about the job's code and owner.
func (s *Shape) matches(code *Code, a *siteapi.AcceptRule) bool {
	if !siteapi.IsRuleFor(a.Definition, siteapi.RuleName(code.Definition)) ||
		len(a.Keys) > 0 && !slices.Contains(a.Keys, code.Key) {
		return false
	}
	version, draft := ids.SplitDraft(code.Version)
	return (draft == 0 || a.Drafts) &&
		(len(a.Digests) == 0 || slices.Contains(a.Digests, code.Digest)) &&
		(len(a.Versions) == 0 || slices.Contains(a.Versions, version) ||
			slices.Contains(a.Versions, siteapi.AnyVersion)) &&
		s.matchesOwner(a)
}

// matchesOwner is the part of matches for the owner. An anonymous job matches no rule with owners, and a test job all.
func (s *Shape) matchesOwner(a *siteapi.AcceptRule) bool {
	return len(a.Owners) == 0 || s.owner == siteapi.TestOwner || s.owner != "" && slices.Contains(a.Owners, s.owner)
}

// subjectOf returns for people what the limits of a rule are for.
func subjectOf(a *siteapi.AcceptRule) string { return strings.Trim(a.Definition, "()"+siteapi.AnyCode) }

// checkRule returns which limit of a rule the job exceeds.
func (s *Shape) checkRule(needs *resources, a *siteapi.AcceptRule) Reason {
	switch {
	case a.MaxCores > 0 && needs.Total.Cores > a.MaxCores:
		return Reason{Rule: RuleCores, need: int64(needs.Total.Cores), limit: int64(a.MaxCores), definition: subjectOf(a)}
	case a.MaxMemoryBytes > 0 && needs.Total.MemoryBytes > a.MaxMemoryBytes:
		return Reason{
			Rule: RuleMemory, need: needs.Total.MemoryBytes, limit: a.MaxMemoryBytes, definition: subjectOf(a),
		}
	case s.isTooLong(a.MaxSeconds):
		return Reason{Rule: RuleWallTime, need: s.runLimit, limit: a.MaxSeconds, definition: subjectOf(a)}
	}
	return Reason{}
}

// checkResources returns of what the site has less than the job needs. A job never runs with less than it asked for.
func (s *Shape) checkResources(needs *resources, has *siteapi.Capabilities) Reason {
	short := has.Shortage(needs.Demand)
	switch {
	case needs.choosesNodes && needs.scratchBytes <= has.ScratchBytes:
	case s.isTooLong(has.MaxSeconds):
		return Reason{Rule: RuleWallTime, need: s.runLimit, limit: has.MaxSeconds}
	case short.Of != "":
		return Reason{Rule: Rule(short.Of), need: short.Need, limit: short.Limit, onNode: short.OnNode, what: short.Among}
	case needs.scratchBytes > has.ScratchBytes:
		return Reason{Rule: RuleScratch, need: needs.scratchBytes, limit: has.ScratchBytes}
	}
	return Reason{}
}

// checkSandbox returns what the job needs that does not work in the sandbox, if its rule runs it only there.
func (r *resources) checkSandbox(has *siteapi.Capabilities) Reason {
	if !slices.Contains(has.Features, siteapi.FeatureOnlySandbox) {
		return Reason{}
	}
	needsMPI := slices.Contains(slices.Collect(eachLine(r.features)), siteapi.FeatureMPI)
	if need := siteapi.OutsideNeed(r.Nodes, needsMPI, slices.Contains(has.Features, siteapi.FeatureMPI)); need != "" {
		return Reason{Rule: RuleSandbox, what: need}
	}
	return Reason{}
}

// checkFeatures returns which feature or which version of a software the site does not have. Software that its policy
// does not declare is no reason: it can be installed all the same.
func (r *resources) checkFeatures(has *siteapi.Capabilities, software map[string]string) Reason {
	for feature := range eachLine(r.features) {
		requirement, isSoftware := strings.CutPrefix(feature, softwarePrefix)
		if !isSoftware {
			if !slices.Contains(has.Features, feature) {
				return Reason{Rule: RuleFeature, what: feature}
			}
			continue
		}
		name, wanted, _ := strings.Cut(requirement, " ")
		if installed, declared := software[name]; declared && !definition.Satisfies(installed, wanted) {
			return Reason{Rule: RuleSoftware, what: requirement, installed: installed}
		}
	}
	return Reason{}
}

// isTooLong reports whether the run limit exceeds a limit in seconds, 0 for none. Without a run limit, a job can run
// longer than any limit.
func (s *Shape) isTooLong(limit int64) bool {
	return limit > 0 && (s.runLimit == 0 || s.runLimit > limit)
}

// checkDisk returns why the site's disk cannot take the inputs and the scratch space, at all or at the moment.
func (r *resources) checkDisk(has siteapi.DiskOffer) Reason {
	need := r.inputBytes + siteapi.ReservedScratch(r.scratchBytes, r.Nodes)
	switch {
	case has.Bytes == 0:
	case need > has.Bytes:
		return Reason{Rule: RuleDisk, need: need, limit: has.Bytes}
	case siteapi.RoundDisk(need) > has.Room:
		return Reason{Rule: RuleRoom, need: need, limit: has.Room}
	}
	return Reason{}
}

// checkTotal returns what the site offers too little of, even without other jobs.
func (r *resources) checkTotal(total siteapi.Capacity) Reason {
	need := r.Total
	switch {
	case need.Fits(total, total):
		return Reason{}
	case total.Slots < need.Slots:
		return Reason{Rule: RuleSlots, need: int64(need.Slots), limit: int64(total.Slots)}
	case total.Cores > 0 && need.Cores > total.Cores:
		return Reason{Rule: RuleCores, need: int64(need.Cores), limit: int64(total.Cores)}
	case total.GPUs > 0 && need.GPUs > total.GPUs:
		return Reason{Rule: RuleGPUs, need: int64(need.GPUs), limit: int64(total.GPUs)}
	}
	return Reason{Rule: RuleMemory, need: need.MemoryBytes, limit: total.MemoryBytes}
}
