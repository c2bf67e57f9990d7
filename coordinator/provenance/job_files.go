package provenance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/ids"
	"consort/shared/meter"
	"consort/shared/prov"
	"consort/shared/siteapi"
)

// addFetchedContent adds hash and size of the inputs that attempts fetched from URLs. They are those of the committed
// attempt, or else of the last one that reported them.
func addFetchedContent(facts *prov.Job) {
	inputsOfRole := map[string]int{}
	for i := range facts.Inputs {
		in := &facts.Inputs[i]
		inputsOfRole[in.Role]++
		if in.URL == "" || in.SHA256 != "" {
			continue
		}
		for _, t := range facts.Transfers {
			if t.Direction != prov.TransferIn || t.Role != in.Role || t.Index != inputsOfRole[in.Role] ||
				t.SHA256 == "" && !t.InPlace {
				continue
			}
			size := t.Bytes
			in.SHA256, in.Size = t.SHA256, &size
			in.Unhashed, in.Collection = t.InPlace, t.InPlace
			if t.InPlace {
				in.Size = nil
			}
			if isCommitted(facts, t.Epoch) {
				break
			}
		}
	}
}

func isCommitted(facts *prov.Job, epoch uint64) bool {
	for _, a := range facts.Attempts {
		if a.Epoch == epoch {
			return a.Outcome == prov.OutcomeCommitted
		}
	}
	return false
}

// markDeletedInputs marks inputs that are results of a job which was deleted since.
func markDeletedInputs(facts *prov.Job, v *state.View) error {
	for _, in := range facts.AllInputs() {
		if in.Job == "" {
			continue
		}
		maker, err := v.JobOrDeleted(in.Job)
		if errors.Is(err, state.ErrNotFound) {
			continue
		}
		if err != nil {
			return err
		}
		in.Gone, in.Deleted = maker.Deleted, state.Time(maker.DeletedUs)
	}
	return nil
}

func (s *Service) addResults(ctx context.Context, facts *prov.Job, j *jobs.Job, maxMembers int64) error {
	if j.Results == nil {
		return nil
	}
	paths := longPaths{hold: meter.NewHold(ctx)}
	for _, o := range j.Results.Recorded() {
		result := prov.Result{
			ID: o.Id, Name: o.FileName, MediaType: o.ContentType, SHA256: o.Sha256, Size: &o.Size,
			Collection: o.Collection, FormerID: o.FormerId,
		}
		if o.Files == 0 && o.GoneFiles > 0 {
			result.Size = nil
		}
		if declared := j.Definition.Output(o.Id); declared != nil {
			result.DerivedFrom = rolesWithFiles(j, j.Definition.DerivedFrom(declared))
		}
		result.Unlisted = o.Collection && o.Files+o.GoneFiles > maxMembers
		if o.Collection && !result.Unlisted {
			err := s.cfg.Jobs.Members(ctx, j, o, func(f *command.File) error {
				if !f.IsFolder() {
					result.Members = append(result.Members, prov.Member{
						Path: f.Path, MediaType: f.ContentType, SHA256: f.Sha256, Size: new(f.Size), FormerID: f.FormerId,
					})
				}
				return paths.add(f.Path)
			})
			if err != nil && !errors.Is(err, command.ErrNotFound) {
				return err
			}
			if err := s.addGoneMembers(&result, j, o); err != nil {
				return err
			}
		}
		facts.Results = append(facts.Results, result)
	}
	return nil
}

// rolesWithFiles returns the roles for which the job has a file.
func rolesWithFiles(j *jobs.Job, roles []string) []string {
	var withFiles []string
	for _, role := range roles {
		for _, in := range slices.Concat(j.Spec.Inputs, j.GoneInputs) {
			if in.Name == role {
				withFiles = append(withFiles, role)
				break
			}
		}
	}
	return withFiles
}

// addConfigFiles adds the hashes of the definition's files to their descriptions, and the configuration files of the
// job. A template is only described: the job has the file that was made from it.
func addConfigFiles(facts *prov.Job, d *state.Definition) {
	files, isTemplate := map[string]*command.BundleFile{}, map[string]bool{}
	for _, f := range d.Files {
		files[f.Path] = f
	}
	for _, description := range facts.Definition.Configs {
		isTemplate[description.Template] = true
	}
	for i := range facts.Definition.Configs {
		description := &facts.Definition.Configs[i]
		config := prov.ConfigFile{Name: description.Name, Script: description.Script, Fixed: description.Template == ""}
		config.SHA256 = description.SHA256 // of a file that a script names
		if f := files[cmp.Or(description.Template, description.Name)]; f != nil {
			description.SHA256 = f.Sha256
			if config.Fixed {
				config.SHA256, config.Size = f.Sha256, &f.Size
			}
		}
		if !isTemplate[description.Name] {
			facts.Configs = append(facts.Configs, config)
		}
	}
}

// addGeneratedConfigs adds the hashes of the configuration files that were made from templates. They are those of the
// committed attempt, or else of the last one that reported any.
func addGeneratedConfigs(facts *prov.Job, attempts []*state.Attempt) {
	var reported []*command.Config
	for _, a := range attempts {
		configs := a.GetFacts().GetConfigs()
		if a.State == prov.OutcomeCommitted {
			reported = configs
			break
		}
		if len(configs) > 0 {
			reported = configs
		}
	}
	for _, c := range reported {
		for i := range facts.Configs {
			config := &facts.Configs[i]
			if config.Name == c.Name && !config.Fixed && ids.ValidSHA256(c.Sha256) && c.Size >= 0 {
				config.SHA256, config.Size = c.Sha256, &c.Size
			}
		}
	}
}

// addInternalProvenance adds the provenance that the code wrote about its own steps, or the reason why it is missing.
// An archived job has neither.
func (s *Service) addInternalProvenance(facts *prov.Job) {
	if !facts.Destroyed.IsZero() {
		return
	}
	for _, l := range facts.Logs {
		if l.ID != siteapi.LogProvenance {
			continue
		}
		if l.FullSize > *l.Size {
			facts.InternalError = fmt.Sprintf("the file %s has %d bytes; the limit is %d",
				siteapi.ProvenanceFile, l.FullSize, siteapi.MaxProvenance)
			return
		}
		if *l.Size == 0 {
			facts.InternalError = "the file " + siteapi.ProvenanceFile + " is empty, or not a regular file"
			return
		}
		var err error
		if facts.InternalProvenance, err = s.readInternalProvenance(l.SHA256); errors.Is(err, content.ErrNotFound) {
			facts.InternalError = "the file " + siteapi.ProvenanceFile + " is missing"
		} else if err != nil {
			facts.InternalError = "the file " + siteapi.ProvenanceFile + " cannot be read"
		}
	}
}

func (s *Service) readInternalProvenance(sha string) ([]byte, error) {
	f, err := s.cfg.Files.Open(sha)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, siteapi.MaxProvenance+1))
}
