package rocrate

import (
	"slices"
	"strconv"
	"strings"

	"consort/shared/prov"
)

// The status of an action. The profile requires text, not a reference.
const (
	statusCompleted = "http://schema.org/CompletedActionStatus"
	statusFailed    = "http://schema.org/FailedActionStatus"
)

// addAction adds the job as an action with its inputs and results.
func (p *plan) addAction(g *entityWriter) {
	job := &p.Job
	results := p.resultIDs()
	typ := "CreateAction"
	if len(results) == 0 {
		typ = "ActivateAction"
	}
	e := newEntity(p.jobIRI(), typ)
	e["name"] = p.definitionTitle() + ": " + job.ID
	e["description"] = p.summary()
	e.link("instrument", p.definitionIRI())
	e.link("agent", p.addOwner(g))

	if !job.Started.IsZero() {
		e["startTime"] = timeText(job.Started)
	}
	if !job.Ended.IsZero() {
		e["endTime"] = timeText(job.Ended)
	}
	p.setOutcome(e)

	e.link("object", p.addObjects(g)...)
	e.link("result", results...)
	e.link("participant", p.addSite(g)...)
	e.link("environment", p.addEnvironment(g)...)
	e.link("resourceUsage", p.addResourceUsage(g)...)
	e.link("additionalProperty", p.addExecutionDetails(g)...)
	p.addImage(g, e)
	g.add(e)
}

// setOutcome sets status and error of the action. The phase ARCHIVED does not say whether the job succeeded, so the
// attempt decides.
func (p *plan) setOutcome(e entity) {
	job := &p.Job
	if job.Ended.IsZero() {
		return
	}

	committed := p.attempt != nil && p.attempt.Outcome == prov.OutcomeCommitted ||
		job.RanElsewhere && len(job.Results) > 0
	if job.Phase == "COMPLETED" || job.Phase == "ARCHIVED" && job.Error == nil && committed {
		e["actionStatus"] = statusCompleted
		return
	}

	e["actionStatus"] = statusFailed
	e["error"] = "The job was aborted."
	if job.Error != nil {
		e["error"] = strings.Trim(job.Error.Class+": "+job.Error.Message, ": ")
	} else if job.Phase == "ERROR" {
		e["error"] = "The job failed."
	}
}

// addObjects adds what the job was given, and returns the ids.
func (p *plan) addObjects(g *entityWriter) []string {
	var ids []string
	for _, in := range p.inputs {
		ids = append(ids, in.id)
	}
	return slices.Concat(ids, p.addParameters(g), p.addConfigFiles(g))
}

func (p *plan) addParameters(g *entityWriter) []string {
	secret := map[string]bool{}
	for _, d := range p.Job.Definition.Parameters {
		secret[d.Name] = d.Secret
	}

	var ids []string
	for _, param := range p.Job.Parameters {
		e := newEntity(p.iri(prov.ParameterID(p.Job.ID, param.Name)), "PropertyValue")
		e["name"] = param.Name
		switch {
		case param.Secret || secret[param.Name]:
			e["description"] = "A secret: its value is not recorded."
		case param.Private:
			e["description"] = "Private: its value is not published."
		case len(param.Values) == 1:
			e["value"] = param.Values[0]
		case len(param.Values) > 1:
			e["value"] = param.Values
		}
		if _, hasValue := e["value"]; hasValue && param.Default {
			e["description"] = "The default."
		}
		ids = append(ids, g.add(e))
	}
	return ids
}

func (p *plan) addConfigFiles(g *entityWriter) []string {
	var ids []string
	for _, c := range p.Job.Configs {
		e := newEntity(p.iri(prov.ConfigID(p.Job.ID, c.Name)), "CreativeWork")
		e["name"] = c.Name
		e["description"] = "A configuration file."
		if c.Script {
			e["description"] = "The script that was run."
		}
		e.put("sha256", c.SHA256)
		ids = append(ids, g.add(e))
	}
	return ids
}

// addSite adds the site that ran the job, and returns its id.
func (p *plan) addSite(g *entityWriter) []string {
	if p.attempt == nil || p.attempt.Site == "" {
		return nil
	}
	e := newEntity(p.iri(prov.SiteID(p.attempt.Site)), "Organization")
	e["name"] = p.attempt.Site
	return []string{g.add(e)}
}

func (p *plan) addEnvironment(g *entityWriter) []string {
	var ids []string
	for i, v := range p.Environment {
		ids = append(ids, g.addValue("#environment-"+strconv.Itoa(i+1), v.Name, v.Value, ""))
	}
	return ids
}

// addResourceUsage adds the resources that the attempt used, and returns their ids.
func (p *plan) addResourceUsage(g *entityWriter) []string {
	a := p.attempt
	if a == nil {
		return nil
	}
	var ids []string
	if a.CPUSeconds != nil {
		ids = append(ids, g.addValue("#cpu-time", "CPU time", strconv.FormatFloat(*a.CPUSeconds, 'f', -1, 64), "s"))
	}
	if a.MaxRSSBytes > 0 {
		ids = append(
			ids, g.addValue("#memory", "greatest resident set size", strconv.FormatInt(a.MaxRSSBytes, 10), "byte"),
		)
	}
	if a.Cores > 0 {
		ids = append(ids, g.addValue("#cores", "cores", strconv.Itoa(int(a.Cores)), ""))
	}
	if a.WallSeconds != nil {
		ids = append(ids, g.addValue("#wall-time", "wall time", strconv.FormatFloat(*a.WallSeconds, 'f', -1, 64), "s"))
	}
	return ids
}

// addExecutionDetails adds where and by which programs the job ran, and how its code ended. It returns the ids.
func (p *plan) addExecutionDetails(g *entityWriter) []string {
	var ids []string
	add := func(id, name, value string) {
		if value != "" {
			ids = append(ids, g.addValue(id, name, value, ""))
		}
	}

	c := p.Job.Coordinator
	add("#coordinator", "coordinator", strings.TrimSpace(c.Name+" "+c.Version))
	if a := p.attempt; a != nil {
		add("#agent", "site agent", strings.TrimSpace(a.Agent.Name+" "+a.Agent.Version))
		add("#batch-system", "batch system", a.Batch)
		add("#batch-id", "id in the batch system", a.BatchID)
		add("#node", "node", a.Node)
		if a.Exit != nil {
			add("#exit-status", "exit status", strconv.Itoa(int(*a.Exit)))
		}
		add("#signal", "signal", a.Signal)
		if p.imageName() == "" {
			add("#image-digest", "digest of the container image", a.Image)
		}
	}
	for i, note := range p.Job.Notes {
		add("#note-"+strconv.Itoa(i+1), "note", note)
	}
	project := &p.Job.Project
	if project.Commit != "" {
		ids = append(ids, g.addCommit(project.Commit, project.Modified)...)
	}
	if project.OnlyNode {
		add("#other-files", "other uploaded files", prov.NotReadOnNode)
	}
	for i, warning := range project.Warnings {
		add("#input-warning-"+strconv.Itoa(i+1), "warning about inputs", warning)
	}
	if from := p.Job.ReusedFrom; from != "" {
		add("#reused-from", "job whose results these are", p.iri(prov.JobID(from)))
	}
	return ids
}

// imageName returns the name of the container image in which the code ran. Either the site or the definition has it.
func (p *plan) imageName() string {
	if p.attempt == nil || p.attempt.Image == "" {
		return ""
	}
	for _, s := range slices.Concat(p.attempt.Software, p.Job.Definition.Software) {
		if s.Image != "" {
			return s.Image
		}
	}
	return ""
}

// addImage adds the container image in which the code ran.
func (p *plan) addImage(g *entityWriter, action entity) {
	name := p.imageName()
	if name == "" {
		return
	}
	e := newEntity("#container-image", "ContainerImage")
	ref := parseImage(name)
	e.link("additionalType", termsRun+ref.kind)
	e["name"], e["registry"] = ref.name, ref.registry
	e.put("tag", ref.tag)
	e.put("sha256", strings.TrimPrefix(p.attempt.Image, "sha256:"))
	g.add(e)
	action.link("containerImage", "#container-image")
}

// The kinds of container images that the terms of the profile know.
const (
	kindDocker = "DockerImage"
	kindSIF    = "SIFImage"
)

// imageReference is the name of a container image: [scheme://][registry/]name[:tag][@digest]. The default registry is
// that of Docker.
type imageReference struct{ kind, registry, name, tag string }

func parseImage(s string) imageReference {
	r := imageReference{kind: kindDocker, registry: "docker.io"}
	scheme, rest, found := strings.Cut(s, "://")
	if !found {
		rest = s
	}
	rest, _, _ = strings.Cut(rest, "@") // the attempt has the digest of the image that ran
	if i := strings.LastIndexByte(rest, ':'); i > strings.LastIndexByte(rest, '/') {
		rest, r.tag = rest[:i], rest[i+1:]
	}
	switch {
	case scheme == "library":
		r.kind, r.registry = kindSIF, "cloud.sylabs.io"
	case scheme == "oras":
		r.kind = kindSIF
	case strings.HasSuffix(rest, ".sif"):
		r.kind, r.registry = kindSIF, "file"
	}
	r.name = rest
	if host, name, found := strings.Cut(rest, "/"); found && (strings.ContainsAny(host, ".:") || host == "localhost") {
		r.registry, r.name = host, name
	}
	return r
}
