package provenance

import (
	"slices"
	"strings"

	"consort/coordinator/jobs"
	"consort/coordinator/shape"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/prov"
	"consort/shared/siteapi"
	"consort/shared/uws"
)

func addStatus(facts *prov.Job, j *jobs.Job) {
	facts.ID, facts.Label, facts.Phase = j.Id, j.Label, j.Phase
	facts.Owner.ID = j.Owner
	facts.Created, facts.Queued = state.Time(j.CreatedUs), state.Time(j.QueuedUs)
	facts.Started, facts.Ended = state.Time(j.StartedUs), state.Time(j.EndedUs)
	facts.RunLimit = j.KnownRunLimit()
	facts.Reason = j.Reason
	facts.FormerID, facts.RanElsewhere = j.Former.GetId(), j.RanElsewhere()
	facts.ReusedFrom, facts.Replaces, facts.ReplacedBy = j.ReusedFrom, j.Replaces, j.ReplacedBy
	if j.EndedFromLevel12 {
		facts.Notes = j.Notes()
	}
	if j.Failure != nil {
		facts.Error = &prov.Failure{Class: j.Failure.Class, Message: j.Failure.Message}
	}
	if uws.Phase(j.Phase) == uws.Archived {
		facts.Destroyed = state.Time(j.DestructionUs)
	}
}

// newDefinitionFacts describes a definition, except for the hashes of its files.
func newDefinitionFacts(d *definition.Definition, digest string) prov.Definition {
	facts := prov.Definition{
		Name: d.Name, Version: d.Version, Digest: digest, Title: d.Title, Description: d.Description,
		Type: d.Type, Subtype: d.Subtype, Doc: d.Doc,
		CodeLicence: d.Licence.Code, ResultsLicence: d.Licence.Results, Cite: d.Cite,
	}
	for _, p := range d.People {
		facts.People = append(facts.People, prov.Person{Name: p.Name, Role: p.Role, ORCID: p.ORCID, Contact: p.Contact})
	}
	for _, s := range d.Software {
		_, digest, _ := strings.Cut(s.Image, "@")
		facts.Software = append(facts.Software, prov.Dependency{
			Name: s.Name, Version: s.Version, Image: s.Image, Digest: digest,
		})
	}

	for _, c := range d.Config {
		facts.Configs = append(facts.Configs, prov.ConfigDescription{
			Name: c.File, Template: c.Template, ContentType: configType(c.Style),
		})
	}
	for _, name := range d.Files {
		facts.Configs = append(facts.Configs, prov.ConfigDescription{Name: name, Script: name == d.Run.Script})
	}

	for _, p := range d.Parameters {
		facts.Parameters = append(facts.Parameters, describeParameter(&p))
	}
	for _, in := range d.Inputs {
		facts.Inputs = append(facts.Inputs, prov.FileDescription{
			Role: in.Name, Usage: in.Usage, Description: in.Description,
			Multiplicity: multiplicityOf(&in).String(), ContentTypes: in.ContentType,
		})
	}
	for _, o := range d.Outputs {
		facts.Outputs = append(facts.Outputs, prov.FileDescription{
			Role: o.Name, Usage: o.Usage, Description: o.Description,
			Multiplicity: o.Multiplicity.String(), ContentTypes: []string{o.ContentType},
		})
	}
	describeScript(&facts, d)
	return facts
}

func describeParameter(p *definition.Parameter) prov.ParameterDescription {
	description := prov.ParameterDescription{
		Name: p.Name, Type: string(p.Type), Description: p.Description, Unit: p.Unit, UCD: p.UCD,
		Utype: p.UType, Min: p.Min.String(), Max: p.Max.String(), Secret: p.Secret,
	}
	for _, o := range p.Options {
		description.Options = append(description.Options, o.Value)
	}
	if len(p.Default) == 1 && !p.Secret {
		description.Default = &p.Default[0]
	}
	return description
}

// multiplicityOf returns the multiplicity of an input. An optional input may have no files.
func multiplicityOf(in *definition.Input) definition.Multiplicity {
	m := in.Multiplicity
	if !in.Required {
		m.Min = 0
	}
	return m
}

func configType(style definition.Style) string {
	switch style {
	case definition.JSON:
		return "application/json"
	case definition.YAML:
		return "application/yaml"
	}
	return "text/plain"
}

func addParameters(facts *prov.Job, j *jobs.Job) {
	if line := j.Definition.CommandLine(); line != "" {
		facts.Parameters = append(facts.Parameters,
			prov.Parameter{Name: prov.CommandLine, Type: string(definition.String), Values: []string{line}})
	}
	for v := range j.Values.All() {
		p := prov.Parameter{
			Name: v.Name, Type: string(j.Definition.ParameterOfValue(v.Name).Type), Default: v.Default, Secret: v.Secret,
		}
		if !v.Secret {
			p.Values = v.Values
		}
		facts.Parameters = append(facts.Parameters, p)
	}
	for _, name := range j.GivenSecrets() {
		facts.Parameters = append(facts.Parameters, prov.Parameter{Name: name, Secret: true})
	}
}

func addInputs(facts *prov.Job, j *jobs.Job) {
	for _, in := range slices.Concat(j.Spec.Inputs, j.GoneInputs) {
		input := prov.Input{
			Role: in.Name, SHA256: in.Sha256, MediaType: in.ContentType, Name: in.FileName,
			Upload: in.Upload, URL: in.Url, Job: in.FromJob, Result: in.FromResult, Collection: in.Folder != nil,
			FormerID: in.FormerId,
		}
		if in.Sha256 != "" { // the size of other files is unknown until an attempt fetches them
			input.Size = &in.Size
		}
		if declared := j.Definition.Input(in.Name); declared != nil && !declared.KeepsNames() && !declared.KeepEnding {
			input.Path = declared.File
		}
		facts.Inputs = append(facts.Inputs, input)
	}
}

// addGathered adds the results of rows to the inputs that have gathered them, if the caller may know them.
func (s *Service) addGathered(facts *prov.Job, v *state.View, stored *storedJob) error {
	if stored.withoutRows {
		return nil
	}
	j := stored.job
	gathered, err := v.Gathered(j.Id, j.Spec)
	if err != nil {
		return err
	}
	for _, in := range gathered {
		isItsFolder := func(f prov.Input) bool { return f.Upload == in.Upload && f.Role == in.Name }
		i := slices.IndexFunc(facts.Inputs, isItsFolder)
		readable, err := s.cfg.Jobs.MayReadResult(v, stored.caller, j.Job, in.FromJob, in.FromResult)
		if err != nil {
			return err
		}
		if readable && i >= 0 {
			facts.Inputs[i].Gathered = append(facts.Inputs[i].Gathered, prov.Input{
				Role: in.Name, SHA256: in.Sha256, Size: &in.Size, MediaType: in.ContentType, Job: in.FromJob,
				Result: in.FromResult, Collection: in.Folder != nil,
			})
		}
	}
	return nil
}

// hideSources replaces what the caller may not know about other jobs by ids that reveal nothing.
func (s *Service) hideSources(facts *prov.Job, stored *storedJob) {
	hidden := stored.job.Hidden
	for i, in := range hidden.Inputs {
		id := s.redactedID(stored.caller, node{fileNode, inputEntity(in, in.Sha256)})
		facts.Inputs[i] = prov.Input{Role: in.Name, Redacted: id.Local}
		for n := range facts.Transfers {
			if t := &facts.Transfers[n]; t.Direction == prov.TransferIn && t.Role == in.Name {
				t.SHA256, t.Bytes = "", 0
			}
		}
	}
	for i, in := range hidden.GoneInputs { // they follow the others
		id := s.redactedID(stored.caller, node{fileNode, inputEntity(in, "")})
		facts.Inputs[len(stored.job.Spec.Inputs)+i] = prov.Input{Role: in.Name, Redacted: id.Local}
	}
	if hidden.ReusedFrom != "" {
		facts.ReusedFrom = s.redactedID(stored.caller, node{jobNode, hidden.ReusedFrom}).Local
	}
}

// addAttempts adds all attempts with their transfers, and the logs of the current one.
func addAttempts(facts *prov.Job, j *jobs.Job, attempts []*state.Attempt) {
	for _, a := range attempts {
		reported := a.GetFacts()
		attempt := prov.Attempt{
			Epoch: a.Epoch, Site: a.Site,
			Agent: prov.Program{Name: "consort-agent", Version: reported.GetAgentVersion()},
			Batch: reported.GetBatchSystem(), BatchID: reported.GetBatchId(), Node: reported.GetNode(),
			Leased: state.Time(a.LeasedUs), Submitted: state.Time(reported.GetSubmittedUs()),
			Started: state.Time(reported.GetStartedUs()), Ended: state.Time(reported.GetEndedUs()),
			Outcome: outcomeOf(a.State), Signal: reported.GetSignal(), Image: reported.GetImage(),
			MaxRSSBytes: reported.GetUsage().GetMaxRssBytes(), Cores: int32(shape.Resources(j.Spec.Resources).TotalCores()),
		}
		if j.Definition.IsLeftToSlurm() {
			attempt.Cores = 0 // they are an estimate
		}
		if j.RaisedMemory != nil { // the documents of other jobs stay as they were released
			attempt.MemoryBytes = j.Spec.ResourcesWith(a.RaisedMemory).GetMemoryBytes()
			attempt.MemoryChange = j.Spec.MemoryChange(a.RaisedMemory)
		}
		for _, program := range reported.GetSoftware() {
			attempt.Software = append(attempt.Software, describeSoftware(j.Definition.Lock, program))
		}
		if reported != nil && reported.ExitCode != nil {
			attempt.Exit = reported.ExitCode
		}
		if reported.GetUsage() != nil {
			attempt.CPUSeconds, attempt.WallSeconds = &reported.Usage.CpuSeconds, &reported.Usage.WallSeconds
			if j.EndedFromLevel12 && reported.Usage.CpuSeconds == 0 { // the site has not measured it
				attempt.CPUSeconds = nil
			}
		}
		if a.Moved {
			attempt.Outcome = prov.OutcomeMoved
		}
		attempt.Continues = a.Continues
		if c := a.Checkpoint; c != nil {
			attempt.Checkpoint = &prov.Checkpoint{SHA256: c.Sha256, Size: c.Size, Files: c.Files}
		}
		if a.Class != "" {
			attempt.Error = &prov.Failure{Class: a.Class, Message: a.Message}
		}
		facts.Attempts = append(facts.Attempts, attempt)
		addTransfers(facts, a)
		if a.Epoch == j.Epoch {
			for _, l := range reported.GetLogs() {
				facts.Logs = append(facts.Logs, prov.Log{
					ID: l.Name, SHA256: l.Sha256, Size: &l.Size, FullSize: l.FullSize,
				})
			}
		}
	}
}

// outcomeOf returns the state of an attempt that has ended, and "" before.
func outcomeOf(state string) string {
	switch state {
	case "committed", "failed", "lost", "cancelled", "stopped":
		return state
	}
	return ""
}

func addTransfers(facts *prov.Job, a *state.Attempt) {
	inputsOfRole := map[string]int{}
	for _, t := range a.GetFacts().GetTransfers() {
		transfer := prov.Transfer{
			N: len(facts.Transfers) + 1, Epoch: a.Epoch, Direction: prov.TransferIn, Role: t.Name,
			Protocol: t.Protocol, Bytes: t.Bytes, Files: t.Files, SHA256: t.Sha256, Started: state.Time(t.StartUs),
			Ended: state.Time(t.EndUs), InPlace: t.Protocol == siteapi.ProtocolDirectory,
		}
		if t.Out {
			transfer.Direction = prov.TransferOut
		} else {
			inputsOfRole[t.Name]++
			transfer.Index = inputsOfRole[t.Name]
		}
		facts.Transfers = append(facts.Transfers, transfer)
	}
}
