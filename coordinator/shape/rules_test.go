package shape

import (
	"math/rand/v2"
	"slices"
	"testing"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

// pick returns one of several values.
func pick[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

// some returns each of the values with a chance of one third.
func some[T any](r *rand.Rand, values ...T) []T {
	return slices.DeleteFunc(values, func(T) bool { return r.IntN(3) > 0 })
}

// few is like some, and often returns none.
func few[T any](r *rand.Rand, values ...T) []T {
	if r.IntN(4) > 0 {
		return nil
	}
	return some(r, values...)
}

var (
	testNames = []string{"paris", "lyon", "france", "gpu"}
	testURLs  = []string{"https://a.org/pub/x", "https://a.org/y", "http://b.org/pub/z?q=1", "not a URL"}
)

func randomJob(r *rand.Rand) (*state.Job, *state.Spec) {
	j := &state.Job{
		Definition: pick(r, "fold", "trial"), DefinitionVersion: pick(r, "1.0", "2.0"), Digest: pick(r, "d1", "d2"),
		Owner: pick(r, "", "ada", "eve", "joe"), RunLimitSeconds: pick[int64](r, 0, 1, 59, 60, 61, 3600, 3601, 86400),
	}
	spec := &state.Spec{Resources: &command.Resources{
		Nodes: pick[int32](r, 1, 1, 2), Tasks: pick[int32](r, 1, 4), Cores: pick[int32](r, 1, 8),
		Gpus:        pick[int32](r, 0, 0, 1),
		MemoryBytes: pick[int64](r, 0, 1<<30, 1<<34), ScratchBytes: pick[int64](r, 0, 1<<30),
		Features: few(r, siteapi.FeatureMPI, siteapi.FeatureContainer, "software:astropy >=6", "software:sextractor <2.25"),
	}}
	for _, url := range few(r, testURLs[r.IntN(len(testURLs))], testURLs[0]) {
		spec.Inputs = append(spec.Inputs, &command.Input{Source: command.Input_URL, Url: url})
	}
	return j, spec
}

func randomCapabilities(r *rand.Rand) siteapi.Capabilities {
	return siteapi.Capabilities{
		Nodes: pick(r, 0, 4), GPUs: pick(r, 0, 8), ScratchBytes: pick[int64](r, 1<<29, 1<<40),
		MaxSeconds: pick[int64](r, 0, 60, 3600, 86400), NodeCores: pick(r, 0, 16, 64), NodeGPUs: pick(r, 0, 2, 4),
		NodeMemoryBytes: pick[int64](r, 0, 1<<35),
		Features:        pick(r, []string{siteapi.FeatureMPI, siteapi.FeatureContainer}, some(r, siteapi.FeatureMPI)),
	}
}

func randomSite(r *rand.Rand) *Site {
	p := &siteapi.PollRequest{
		Total: siteapi.Capacity{
			Slots: pick(r, 8, 8, 8, 0), Cores: pick(r, 0, 64, 4), GPUs: pick(r, 0, 1, 8), MemoryBytes: pick[int64](r, 0, 1<<36),
		},
		Capabilities: randomCapabilities(r), Drain: r.IntN(20) == 0, Problem: pick(r, "", "", "", "", "", "broken"),
		URLs: some(r, "https://a.org/pub/", "https://*/", "http://*/pub/", "https://a.org/y", "ftp://wrong/"),
		Tags: some(r, "france", "gpu"), Software: pick(r, nil, map[string]string{"astropy": pick(r, "5.3", "6.0.1")}),
	}
	for range 1 + r.IntN(3) {
		rule := siteapi.AcceptRule{
			Definition: pick(r, "", "fold", "trial"), Digests: some(r, "d1", "d2"), Versions: some(r, "1.0", "2.0", "*"),
			Owners: some(r, "ada", "eve"), MaxCores: pick(r, 0, 0, 4), MaxMemoryBytes: pick[int64](r, 0, 0, 1<<33),
			MaxSeconds: pick[int64](r, 0, 0, 60, 7200), Problem: pick(r, "", "", "", "closed"),
		}
		if r.IntN(3) == 0 {
			rule.Capabilities = new(randomCapabilities(r))
		}
		p.Accepts = append(p.Accepts, rule)
	}
	return &Site{Name: pick(r, "paris", "lyon"), Poll: p}
}

// accepts decides from the records of a job, without Needs and Shape, whether a site can run it.
func accepts(j *state.Job, spec *state.Spec, wanted, avoided []string, site *Site) bool {
	p, r := site.Poll, Resources(spec.Resources)
	isSite := func(name string) bool { return name == site.Name || slices.Contains(p.Tags, name) }
	if p.Drain || p.Problem != "" || slices.ContainsFunc(avoided, isSite) ||
		len(wanted) > 0 && !slices.ContainsFunc(wanted, isSite) || !r.Total().Fits(p.Total, p.Total) {
		return false
	}
	for _, in := range spec.Inputs {
		if u, err := siteapi.ParseURL(in.Url); err != nil || !siteapi.URLAllowed(p.URLs, u) {
			return false
		}
	}

	none := func(n int) bool { return n == 0 }
	return slices.ContainsFunc(p.Accepts, func(a siteapi.AcceptRule) bool {
		has := p.Capabilities
		if a.Capabilities != nil {
			has = *a.Capabilities
		}
		for _, limit := range []int64{a.MaxSeconds, has.MaxSeconds} {
			if limit > 0 && (j.RunLimitSeconds == 0 || j.RunLimitSeconds > limit) {
				return false
			}
		}
		for _, feature := range spec.Resources.Features {
			switch feature {
			case "software:astropy >=6":
				if v, ok := p.Software["astropy"]; ok && !definition.Satisfies(v, ">=6") {
					return false
				}
			case "software:sextractor <2.25": // no site declares it
			default:
				if !slices.Contains(has.Features, feature) {
					return false
				}
			}
		}
		return a.Problem == "" && (a.Definition == "" || a.Definition == j.Definition) &&
			(none(len(a.Digests)) || slices.Contains(a.Digests, j.Digest)) &&
			(none(len(a.Versions)) || slices.Contains(a.Versions, j.DefinitionVersion) || slices.Contains(a.Versions, "*")) &&
			(none(len(a.Owners)) || slices.Contains(a.Owners, j.Owner)) &&
			(none(a.MaxCores) || r.TotalCores() <= a.MaxCores) &&
			(a.MaxMemoryBytes == 0 || r.Total().MemoryBytes <= a.MaxMemoryBytes) &&
			r.TotalGPUs() <= has.GPUs && r.Nodes <= max(1, has.Nodes) && r.ScratchBytes <= has.ScratchBytes &&
			(none(has.NodeCores) || r.NodeCores() <= has.NodeCores) && (none(has.NodeGPUs) || r.NodeGPUs() <= has.NodeGPUs) &&
			(has.NodeMemoryBytes == 0 || r.MemoryBytes <= has.NodeMemoryBytes)
	})
}

// TestShapeAgrees checks with random jobs and sites that a site accepts a shape if it accepts the job itself.
func TestShapeAgrees(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	accepted := 0
	for range 300 {
		var rules Rules
		sites := make([]*Site, 1+r.IntN(4))
		for i := range sites {
			sites[i] = randomSite(r)
			rules.Add(sites[i].Poll)
			if rules.Add(sites[i].Poll) {
				t.Fatal("the same poll changes the rules twice")
			}
		}

		for range 100 {
			j, spec := randomJob(r)
			needs := From(j, spec)
			needs.Wanted, needs.Avoided = few(r, testNames...), few(r, testNames[r.IntN(4)])
			key := rules.Shape(needs)

			for _, site := range sites {
				want := accepts(j, spec, needs.Wanted, needs.Avoided, site)
				byShape, byNeeds := key.Refusal(site), needs.Refusal(site)
				if want != (byShape == nil) || want != (byNeeds == nil) || want != key.Accepts(site) {
					t.Fatalf("%+v %+v at %+v: want %t, got %+v by its shape and %+v by its needs",
						j, spec, site.Poll, want, byShape, byNeeds)
				}
				if want {
					accepted++
				} else if byShape.Rule != byNeeds.Rule || byNeeds.Text() == "" {
					t.Fatalf("%+v by its shape and %+v by its needs", byShape, byNeeds)
				}
			}
		}
	}
	if accepted < 500 {
		t.Errorf("only %d of the random jobs are accepted", accepted)
	}
}

// TestShapesAreFew checks that jobs share a shape if no rule tells them apart.
func TestShapesAreFew(t *testing.T) {
	job := func(owner string, runLimit int64, url string) *Needs {
		return From(&state.Job{Owner: owner, RunLimitSeconds: runLimit}, &state.Spec{
			Inputs: []*command.Input{{Source: command.Input_URL, Url: url}},
		})
	}
	ada, eve := job("ada", 100, "https://a.org/1"), job("eve", 200, "https://a.org/2")

	var rules Rules
	for _, c := range []struct {
		name          string
		poll          siteapi.PollRequest
		changed, same bool
	}{
		{"nothing", siteapi.PollRequest{}, false, true},
		{"other limits", siteapi.PollRequest{Capabilities: siteapi.Capabilities{MaxSeconds: 99}}, true, true},
		{"other owner", siteapi.PollRequest{Accepts: []siteapi.AcceptRule{{Owners: []string{"joe"}}}}, true, true},
		{"pattern for both", siteapi.PollRequest{URLs: []string{"https://a.org/"}}, true, true},
		{"limit between", siteapi.PollRequest{Accepts: []siteapi.AcceptRule{{MaxSeconds: 100}}}, true, false},
	} {
		if got := rules.Add(&c.poll); got != c.changed {
			t.Errorf("%s: changed %t", c.name, got)
		}
		if got := rules.Shape(ada) == rules.Shape(eve); got != c.same {
			t.Errorf("%s: same %t", c.name, got)
		}
	}

	rules = Rules{}
	if !rules.SeparateOwners() || rules.SeparateOwners() || rules.Shape(ada) == rules.Shape(eve) {
		t.Error("the owners are not separate")
	}
}

// typical returns a job and a site whose last of five rules accepts it.
func typical() (*Needs, *Site) {
	poll := site()
	for i := range 5 {
		poll.Accepts = append(poll.Accepts, siteapi.AcceptRule{
			Definition: pick(rand.New(rand.NewPCG(1, uint64(i))), "fold", "periodogram"), Versions: []string{"1.0.0"},
		})
	}
	poll.Accepts[4].Definition, poll.Accepts[4].Owners, poll.Accepts[4].MaxSeconds = "trial", []string{"joe", "ada"}, 3600
	poll.Software = map[string]string{"astropy": "6.0.1"}
	needs := needsOf(siteapi.Resources{Cores: 2}, 60, siteapi.FeatureMPI, "software:astropy >=6")
	return needs, &Site{Name: "paris", Poll: poll}
}

func TestAcceptAllocatesNothing(t *testing.T) {
	testenv.Soak(t) // the other tiers compile without inlining, and iterators then allocate
	needs, site := typical()
	var rules Rules
	rules.Add(site.Poll)
	key := rules.Shape(needs)
	if n := testing.AllocsPerRun(100, func() {
		if reason := key.Refusal(site); reason != nil {
			t.Fatal(reason.Text())
		}
	}); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkRefusal(b *testing.B) {
	needs, site := typical()
	var rules Rules
	rules.Add(site.Poll)
	key := rules.Shape(needs)
	b.ReportAllocs()
	for b.Loop() {
		key.Refusal(site)
	}
}

func BenchmarkShape(b *testing.B) {
	needs, site := typical()
	var rules Rules
	rules.Add(site.Poll)
	b.ReportAllocs()
	for b.Loop() {
		rules.Shape(needs)
	}
}
