package provenance

import (
	"context"
	"errors"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/prov"
	"consort/shared/siteapi"
	"consort/shared/study"
)

// jobInput is a file that a job used.
type jobInput struct {
	local, role string // local is the local name of its entity
	info        FileInfo
	hidden      bool // the caller may not know the file; it has no info
	isMember    bool // it is the result of a row, in an input that has gathered a sweep
	isOfSweep   bool // it has gathered a sweep, or one of its rows
}

// readableInputs is readInputs for a caller who may read the job.
func (s *Service) readableInputs(v *state.View, p auth.Principal, job *state.Job) ([]jobInput, error) {
	inputs, err := readInputs(v, job)
	if err != nil {
		return nil, err
	}
	for i := range inputs {
		readable, err := s.mayReadInput(v, p, job, inputs[i].local)
		if err != nil {
			return nil, err
		}
		if !readable {
			inputs[i].hidden, inputs[i].info = true, FileInfo{}
		}
	}
	return inputs, nil
}

// readInputs returns the files that a job used. For inputs by URL, the attempts know the content.
func readInputs(v *state.View, job *state.Job) ([]jobInput, error) {
	spec, err := v.Spec(job.Id)
	if errors.Is(err, state.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	var fetched map[string][]*command.Transfer
	inputsOfRole := map[string]int{}
	inputs := make([]jobInput, 0, len(spec.Inputs))

	for _, in := range spec.Inputs {
		if in.Source == command.Input_PARAMETERS {
			continue
		}
		sha, size, isUnhashed := in.Sha256, in.Size, false
		if in.Source == command.Input_URL && sha == "" {
			if fetched == nil {
				if fetched, err = readFetchedFiles(v, job); err != nil {
					return nil, err
				}
			}
			if n := inputsOfRole[in.Name]; n < len(fetched[in.Name]) {
				sha, size = fetched[in.Name][n].Sha256, fetched[in.Name][n].Bytes
				isUnhashed = fetched[in.Name][n].Protocol == siteapi.ProtocolDirectory
			}
		}
		inputsOfRole[in.Name]++
		info := inputInfo(in, sha, size)
		info.Unhashed = isUnhashed
		inputs = append(inputs, jobInput{local: inputEntity(in, sha), role: in.Name, info: info, isOfSweep: in.Gathering != nil})
	}

	for _, x := range spec.Externals {
		inputs = append(inputs, jobInput{local: x.Entity, role: x.Role, info: FileInfo{SHA256: x.Sha256}})
	}

	gathered, err := v.Gathered(job.Id, spec)
	for _, in := range gathered {
		inputs = append(inputs, jobInput{
			local: inputEntity(in, in.Sha256), role: in.Name, info: inputInfo(in, in.Sha256, in.Size), isMember: true,
		})
	}
	return inputs, err
}

// readFetchedFiles returns the files that an attempt fetched, by role. It is the committed attempt, or else the last
// one that fetched any.
func readFetchedFiles(v *state.View, job *state.Job) (map[string][]*command.Transfer, error) {
	attempts, err := v.Attempts(job.Id)
	if err != nil {
		return nil, err
	}

	fetched := map[string][]*command.Transfer{}
	for _, a := range attempts {
		ofAttempt := map[string][]*command.Transfer{}
		for _, t := range a.GetFacts().GetTransfers() {
			if !t.Out && t.Name != "" {
				ofAttempt[t.Name] = append(ofAttempt[t.Name], t)
			}
		}
		if len(ofAttempt) > 0 {
			fetched = ofAttempt
		}
		if a.Epoch == job.ResultsEpoch {
			break
		}
	}
	return fetched, nil
}

// inputEntity returns the local name of the entity of an input.
func inputEntity(in *command.Input, sha string) string {
	switch {
	case in.FromJob != "":
		return prov.ResultID(in.FromJob, in.FromResult).Local
	case in.Source == command.Input_URL:
		return prov.ExternalID(in.Url, sha).Local
	}
	return prov.UploadID(in.Upload).Local
}

func inputInfo(in *command.Input, sha string, size int64) FileInfo {
	info := FileInfo{
		SHA256: sha, Size: size, MediaType: in.ContentType, Name: study.WithoutKeys(in.FileName),
		Job: in.FromJob, Result: in.FromResult, Upload: in.Upload, Collection: in.Folder != nil,
	}
	if in.FromJob != "" { // not that of the input which has gathered it
		info.Upload = ""
	}
	if in.Url != "" {
		info.URL = prov.PublicURL(in.Url)
	}
	return info
}

func outputInfo(job string, o *command.Output) FileInfo {
	return FileInfo{
		SHA256: o.Sha256, Size: o.Size, MediaType: o.ContentType, Name: o.FileName, Collection: o.Collection, Job: job,
		Result: o.Id,
	}
}

// InputFile is an input of a job.
type InputFile struct {
	Role string
	ID   string // qualified name
	// Hidden: a job that the caller may not read made the file. Then there is no FileInfo.
	Hidden bool
	FileInfo
}

// Inputs lists the inputs of a job in their order within each role, with the content of URLs, once it is known, and
// with retractions. Of the results that it has gathered, only retracted ones follow. The error is ErrNotFound.
func (s *Service) Inputs(ctx context.Context, p auth.Principal, id string) ([]InputFile, error) {
	var files []InputFile
	memory := newSearchMemory(ctx)
	defer memory.release()
	err := s.search(ctx, memory, func(v *state.View) error {
		job, err := v.JobOrDeleted(id)
		if err != nil {
			return err
		}
		if !s.mayRead(p, job) {
			return ErrNotFound
		}
		if err := memory.addGathered(v, id); err != nil {
			return err
		}
		inputs, err := s.readableInputs(v, p, job)
		if err != nil {
			return err
		}
		if err := addRetractionsOfInputs(v, inputs); err != nil {
			return err
		}
		for _, in := range inputs {
			if in.isMember && in.hidden {
				continue
			}
			if in.hidden {
				id := s.redactedID(p, node{fileNode, in.local}).String()
				files = append(files, InputFile{Role: in.role, ID: id, Hidden: true})
				continue
			}
			if in.isMember && in.info.Retracted == nil {
				continue
			}
			files = append(files, InputFile{
				Role: in.role, ID: node{fileNode, in.local}.qname().String(), FileInfo: in.info,
			})
		}
		return nil
	})
	return files, err
}

// addRetractionsOfInputs sets info.Retracted. A collection that is not retracted itself gets the retraction of one of its
// files, with a reason that names the file.
func addRetractionsOfInputs(v *state.View, inputs []jobInput) error {
	var collections []string
	for _, in := range inputs {
		if in.info.Collection && in.info.Job != "" {
			collections = append(collections, in.local)
		}
	}
	members, err := v.RetractedMembers(collections)
	if err != nil {
		return err
	}

	for i := range inputs {
		in := &inputs[i]
		if in.info.Retracted, err = currentRetraction(v, in.local); err != nil {
			return err
		}
		if some := members[in.local]; in.info.Retracted == nil && len(some) > 0 {
			r := newRetraction(some[0])
			r.Reason = "its file " + r.Entity + ": " + r.Reason
			in.info.Retracted = &r
		}
	}
	return nil
}
