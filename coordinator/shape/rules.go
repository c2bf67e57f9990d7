package shape

import (
	"maps"
	"net/url"
	"reflect"
	"slices"
	"strings"

	"consort/shared/siteapi"
)

// Rules are what all known sites look at when they choose jobs. The zero value is for sites without rules. Rules must
// not be used by several goroutines at the same time.
//
// If a site has a rule that is not added, shapes still give no wrong permission. But the site may refuse jobs that it
// accepts.
type Rules struct {
	runLimits []int64                   // seconds, sorted
	owners    map[string]bool           // that some rule names
	allOwners bool                      // each owner counts
	allLimits bool                      // each run limit counts
	patterns  map[string]bool           // of URLs
	byHost    map[string][]knownPattern // a restriction covers both schemes
}

type knownPattern struct {
	text   string
	parsed siteapi.URLPattern
}

func (p *knownPattern) matches(u *url.URL) bool {
	if strings.HasPrefix(p.text, dataPrefix) {
		_, ok := p.parsed.FileName(u)
		return ok
	}
	if strings.HasPrefix(p.text, restrictedPrefix) {
		return p.parsed.Covers(u)
	}
	return p.parsed.Matches(u)
}

// maxClasses is how many run limits, and how many owners, of one site count. Those after it are ignored, so that
// this site refuses jobs. Other sites are not affected.
const maxClasses = 1000

// SeparateOwners makes the jobs of different owners have different shapes. It is needed if the coordinators let only
// some users use a site. It reports whether this changes shapes.
func (r *Rules) SeparateOwners() (changed bool) {
	changed = !r.allOwners
	r.allOwners = true
	return changed
}

// SeparateRunLimits makes jobs with different run limits have different shapes. It is needed before a downtime, when the
// greatest run limit of a site falls with time. It reports whether this changes shapes.
func (r *Rules) SeparateRunLimits() (changed bool) {
	changed = !r.allLimits
	r.allLimits = true
	return changed
}

// Add adds the rules of a site. If it returns true, shapes that were made before are out of date.
func (r *Rules) Add(p *siteapi.PollRequest) (changed bool) {
	runLimits, owners := map[int64]struct{}{}, map[string]struct{}{}
	addClass(runLimits, p.Capabilities.MaxSeconds)
	for i := range p.Accepts {
		rule := &p.Accepts[i]
		addClass(runLimits, rule.MaxSeconds)
		if rule.Capabilities != nil {
			addClass(runLimits, rule.Capabilities.MaxSeconds)
		}
		for _, owner := range rule.Owners {
			addClass(owners, owner)
		}
	}

	for limit := range runLimits {
		changed = r.addRunLimit(limit) || changed
	}
	for owner := range owners {
		changed = r.addOwner(owner) || changed
	}
	return r.AddURLs(p) || changed
}

// AddURLs is the part of Add that is about inputs by URL.
func (r *Rules) AddURLs(p *siteapi.PollRequest) (changed bool) {
	for _, pattern := range p.URLs[:min(len(p.URLs), siteapi.MaxURLPatterns)] {
		changed = r.addPattern(pattern) || changed
	}
	for _, address := range p.Data[:min(len(p.Data), siteapi.MaxURLPatterns)] {
		changed = r.addPattern(dataPrefix+address) || changed
	}
	for _, restriction := range p.Restricted[:min(len(p.Restricted), siteapi.MaxURLPatterns)] {
		changed = r.addPattern(restrictedPrefix+restriction.URL) || changed
	}
	return changed
}

// addClass adds a value of a site's rules, unless there are too many.
func addClass[T comparable](classes map[T]struct{}, value T) {
	if len(classes) < maxClasses {
		classes[value] = struct{}{}
	}
}

func (r *Rules) addRunLimit(seconds int64) bool {
	i, found := slices.BinarySearch(r.runLimits, seconds)
	if seconds <= 0 || found {
		return false
	}
	r.runLimits = slices.Insert(r.runLimits, i, seconds)
	return true
}

func (r *Rules) addOwner(name string) bool {
	if r.allOwners || r.owners[name] {
		return false
	}
	if r.owners == nil {
		r.owners = map[string]bool{}
	}
	r.owners[name] = true
	return true
}

func (r *Rules) addPattern(text string) bool {
	if r.patterns[text] {
		return false
	}
	parsed, err := siteapi.ParseURLPattern(strings.TrimPrefix(strings.TrimPrefix(text, dataPrefix), restrictedPrefix))
	if err != nil {
		return false
	}
	if r.patterns == nil {
		r.patterns, r.byHost = map[string]bool{}, map[string][]knownPattern{}
	}
	r.patterns[text] = true
	r.byHost[parsed.Host] = append(r.byHost[parsed.Host], knownPattern{text: text, parsed: parsed})
	return true
}

// Shape returns the shape of a job.
func (r *Rules) Shape(n *Needs) Shape {
	s := n.exact()
	if !r.allLimits {
		s.runLimit = r.limitClass(s.runLimit)
	}
	if !r.allOwners && !r.owners[s.owner] && s.owner != siteapi.TestOwner {
		s.owner = ""
	}
	s.urls = r.matches(n.urls)
	return s
}

// limitClass returns the smallest known limit that allows a run limit, or 0 if there is none. Every limit that allows
// the one allows the other.
func (r *Rules) limitClass(runLimit int64) int64 {
	i, _ := slices.BinarySearch(r.runLimits, runLimit)
	if runLimit == 0 || i == len(r.runLimits) {
		return 0
	}
	return r.runLimits[i]
}

// matches returns for each URL which patterns match it, in the form of Shape.urls.
func (r *Rules) matches(urls []string) string {
	var lines []string
	for _, text := range urls {
		var line []string
		if u, err := siteapi.ParseURL(text); err == nil {
			line = append(r.matching(u, u.Host), r.matching(u, siteapi.AnyHost)...)
			if strings.HasSuffix(u.Path, "/") {
				line = append(line, directoryMark)
			}
		}
		slices.Sort(line)
		lines = append(lines, strings.Join(line, "\t"))
	}
	return joinLines(lines)
}

// matching returns the patterns with this host that match u.
func (r *Rules) matching(u *url.URL, host string) []string {
	var found []string
	for _, p := range r.byHost[host] {
		if p.matches(u) {
			found = append(found, p.text)
		}
	}
	return found
}

// SameAnswers reports whether two polls of a site give the same answer for every shape.
func SameAnswers(a, b *siteapi.PollRequest) bool {
	return a.Drain == b.Drain && a.Problem == b.Problem && a.Total == b.Total && a.Disk == b.Disk &&
		slices.Equal(a.Tags, b.Tags) &&
		slices.Equal(a.URLs, b.URLs) && slices.Equal(a.Data, b.Data) && maps.Equal(a.Software, b.Software) &&
		maps.Equal(a.Images, b.Images) && reflect.DeepEqual(a.Capabilities, b.Capabilities) &&
		reflect.DeepEqual(a.Accepts, b.Accepts) && a.Unprotected == b.Unprotected &&
		reflect.DeepEqual(a.Restricted, b.Restricted) &&
		reflect.DeepEqual(a.Packages, b.Packages) && slices.Equal(a.Environments, b.Environments)
}
