// Package shape describes what a job needs from a site, and decides whether a site can serve it.
//
// Needs is exact. A Shape has only what changes the answer of some site (see Rules). So jobs with the same shape get
// the same answer from every site.
package shape

import (
	"iter"
	"slices"
	"strings"
	"time"
	"unique"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/packages"
	"consort/shared/siteapi"
)

// Needs is all that a job needs from a site. Jobs share the memory of equal parts.
type Needs struct {
	RunLimit int64 // seconds that the job has left; 0: no limit

	Wanted  []string // names or tags: only sites with one of these may run the job; empty: all may
	Avoided []string // names or tags of sites that must not run it
	Failed  []string // sites where the job failed by the site's fault; another one should try first
	Home    string   // the only site that has its inputs; empty: all can get them

	code      unique.Handle[Code]
	resources unique.Handle[resources]
	owner     unique.Handle[string]
	urls      []string // inputs that the site fetches
	linked    []string // names of the credentials that files behind them have turned out to need

	credentials string // see Shape
	forSlurm    bool   // as in state.Job
}

// Code is the code of a job: a version of a definition, with the key that has signed it.
type Code struct{ Definition, Version, Digest, Key string }

// CodeOf returns the code of the jobs of a version.
func CodeOf(d *state.Definition) Code { return Code{d.Name, d.Version, d.Digest, d.Key} }

// resources are what a job uses at a site.
type resources struct {
	siteapi.Demand
	scratchBytes int64
	inputBytes   int64  // as far as they are known, rounded down
	shortestPart int64  // seconds; 0: the job has no checkpoints
	features     string // siteapi.Feature… and requirements of Features, each with a line break at its end
	software     string // names of all software of the code, if there are several; see joinLines
	lock         *packages.Lock
	choosesNodes bool // only the batch system of its personal site knows whether it fits
	leftToSlurm  bool // which also knows whether it ends before a downtime

	reproduction *definition.Reproduction
}

// Of returns what a job needs.
func Of(v *state.View, job string) (*Needs, error) {
	j, err := v.Job(job)
	if err != nil {
		return nil, err
	}
	spec, err := v.Spec(job)
	if err != nil {
		return nil, err
	}
	return From(j, spec), nil
}

// From returns what a job with this record needs. The job need not exist yet.
func From(j *state.Job, spec *state.Spec) *Needs {
	asked := spec.ResourcesWith(j.RaisedMemory)
	r := Resources(asked)
	wanted := spec.SiteChoice.GetWanted()
	if site := j.Checkpoint.GetSite(); site != "" {
		wanted = []string{site}
	}

	return &Needs{
		RunLimit: j.RunLimitLeft(),
		Wanted:   wanted,
		Avoided:  spec.SiteChoice.GetAvoided(),
		Failed:   j.FailedSites,
		code:     unique.Make(Code{Definition: j.Definition, Version: j.DefinitionVersion, Digest: j.Digest, Key: j.Key}),
		owner:    unique.Make(j.Owner),
		urls:     urlsOf(spec.Inputs),
		linked:   j.LinkedCredentials,
		forSlurm: j.ForSlurm,
		resources: unique.Make(resources{
			Demand: r.Demand(), scratchBytes: r.ScratchBytes, features: joinLines(asked.GetFeatures()),
			shortestPart: asked.GetShortestPartSeconds(), inputBytes: sizeOf(spec.Inputs),
		}),
	}
}

// AddDefinition adds what is not in the records of the job: the software and packages that its code needs. It
// returns n. With a nil definition, only the agent checks whether a site can provide the software together.
func (n *Needs) AddDefinition(d *definition.Definition) *Needs {
	if d == nil {
		return n
	}

	r := n.resources.Value()
	r.lock, r.choosesNodes = d.Lock, d.OwnSite().ChoosesNodes()
	r.reproduction = d.Reproduction
	if d.IsLeftToSlurm() { // an estimate must not hold the job back
		r.leftToSlurm = true
		r.Demand = siteapi.Resources{}.Demand()
		r.scratchBytes = 0
	}
	if n.forSlurm {
		r.Total = siteapi.Capacity{}
	}
	if len(d.Software) > 1 {
		var names []string
		for _, s := range d.Software {
			names = append(names, s.Name)
		}
		r.software = joinLines(names)
	}
	n.resources = unique.Make(r)
	return n
}

// Code returns the code that the job runs.
func (n *Needs) Code() Code { return n.code.Value() }

// Owner returns the job's owner; it is empty for anonymous jobs.
func (n *Needs) Owner() string { return n.owner.Value() }

// Capacity returns the room that the job needs, on all nodes together.
func (n *Needs) Capacity() siteapi.Capacity { return n.resources.Value().Total }

// FailedAt reports whether the job failed at a site by the site's fault. Such a site gets the job again only if no
// other one accepts it.
func (n *Needs) FailedAt(site string) bool { return slices.Contains(n.Failed, site) }

// Resources returns the resources of a job in the form in which sites get them.
func Resources(r *command.Resources) siteapi.Resources {
	return siteapi.Resources{
		Nodes: int(r.GetNodes()), Tasks: int(r.GetTasks()), Cores: int(r.GetCores()), GPUs: int(r.GetGpus()),
		MemoryBytes: r.GetMemoryBytes(), ScratchBytes: r.GetScratchBytes(), Network: r.GetNetwork(),
	}
}

// Request returns the part of a job's leases that siteapi.Lease.RequestHash covers.
func Request(j *state.Job, spec *state.Spec, d *state.Definition) *siteapi.Lease {
	l := &siteapi.Lease{
		Created: time.UnixMicro(j.CreatedUs).UTC(), Resources: Resources(spec.ResourcesWith(j.RaisedMemory)),
		Parameters: Parameters(spec.Parameters), Inputs: Inputs(spec.Inputs),
	}
	for _, p := range d.Defaults { // an agent would read more digits of them than the job shows
		isGiven := func(given *command.Parameter) bool { return given.Name == p.Name }
		if !d.ExactNumbers && !slices.ContainsFunc(spec.Parameters, isGiven) {
			l.Parameters = append(l.Parameters, siteapi.Parameter{Name: p.Name, Values: p.Values})
		}
	}
	return l
}

// Parameters is Resources for the values of a job.
func Parameters(all []*command.Parameter) (sent []siteapi.Parameter) {
	for _, p := range all {
		sent = append(sent, siteapi.Parameter{Name: p.Name, Values: p.Values, Secret: p.Secret})
	}
	return sent
}

// Inputs is Resources for the files of a job.
func Inputs(all []*command.Input) (sent []siteapi.Input) {
	for _, in := range all {
		sent = append(sent, siteapi.Input{
			Name: in.Name, FileName: in.FileName, URL: in.Url, SHA256: in.Sha256, Size: in.Size, ContentType: in.ContentType,
			ListSize: in.GetFolder().GetListSize(), FormerID: in.FormerId, IsResult: in.FromJob != "",
		})
	}
	return sent
}

// softwarePrefix begins a feature that is a version of software, as in "software:astropy >=6". Names have no spaces.
const softwarePrefix = "software:"

// Features returns what a job needs in addition to numbers, for the field features of its resources: siteapi.Feature…
// and versions of software.
func Features(d *definition.Definition) []string {
	all := []string{siteapi.FeatureLevel(d.Level())}
	if d.Run.Launcher == "mpi" {
		all = append(all, siteapi.FeatureMPI)
	}
	if d.NeedsContainer() {
		all = append(all, siteapi.FeatureContainer)
	}
	if slices.ContainsFunc(d.Inputs, func(in definition.Input) bool { return in.Unpack }) {
		all = append(all, siteapi.FeatureUnpack)
	}
	if d.NeedsIsolation() {
		all = append(all, siteapi.FeatureIsolation)
	}
	if name := d.OwnSite().Name; name != "" {
		all = append(all, siteapi.FeatureSite(name))
	}
	if d.Script != nil && d.Script.Platform != "" {
		all = append(all, siteapi.FeaturePlatform(d.Script.Platform))
	}
	for _, s := range d.Software {
		if (d.Script != nil || d.NeedsIsolation()) && s.Name != "python" { // no administrator has looked whether the site has it
			all = append(all, siteapi.FeatureSoftware(s.Name))
		}
		if s.Image != "" {
			all = append(all, siteapi.FeatureImage(s.Name, s.ImageDigest()))
		}
		if s.Version != "" {
			all = append(all, softwarePrefix+s.Name+" "+s.Version)
		}
	}
	return all
}

// sizeOf returns the size of inputs in a few classes, so that the jobs of a sweep have few shapes.
func sizeOf(inputs []*command.Input) (bytes int64) {
	const negligible = 1 << 20
	for _, in := range inputs {
		if in.Source != command.Input_URL {
			bytes += in.Size
		}
	}
	if bytes < negligible {
		return 0
	}
	return siteapi.RoundDisk(bytes)
}

// urlsOf returns the inputs that the site fetches.
func urlsOf(inputs []*command.Input) []string {
	var urls []string
	for _, in := range inputs {
		if in.Source == command.Input_URL {
			urls = append(urls, in.Url)
		}
	}
	return urls
}

// joinLines makes one text of a list, with a line break after each element. Shapes need it, because lists cannot be
// compared with ==. The order of the elements does not matter.
func joinLines(list []string) string {
	if len(list) == 0 {
		return ""
	}
	sorted := slices.Compact(slices.Sorted(slices.Values(list)))
	return strings.Join(sorted, "\n") + "\n"
}

// eachLine yields the elements of a list of joinLines.
func eachLine(lines string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for lines != "" {
			line, rest, _ := strings.Cut(lines, "\n")
			if !yield(line) {
				return
			}
			lines = rest
		}
	}
}
