package imports

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/filelist"
	"consort/shared/ids"
)

// bundleInputs puts the last files of a job that has too many inputs into one folder, as INPUT/FILE. A draft could not
// run with that, so it stays as it is, and is refused.
func (s *Service) bundleInputs(ctx context.Context, p auth.Principal, j *preparedJob) error {
	r := j.body.Request
	if len(r.Inputs) <= state.MaxInputs || j.isDraft() {
		return nil
	}
	name, files := "other_inputs", map[string]int{}
	for _, in := range r.Inputs {
		files[in.Name]++
	}
	for j.definition.Input(name) != nil || files[name] > 0 {
		name += "_"
	}

	var kept []*command.Input
	entries, surplus := []filelist.Entry{{Path: name + "/"}}, len(r.Inputs)+1-state.MaxInputs
	for _, in := range slices.Backward(r.Inputs) {
		number := files[in.Name]
		files[in.Name]--
		if surplus == 0 || in.Source != command.Input_UPLOAD || in.Sha256 == "" {
			kept = append(kept, in)
			continue
		}
		folder := name + "/" + in.Name
		if number > 1 {
			folder += fmt.Sprint(".", number) // as in UWS
		}
		entries = append(entries, filelist.Entry{Path: folder + "/"},
			filelist.Entry{Path: folder + "/" + cmp.Or(in.FileName, in.Name), SHA256: in.Sha256, Size: in.Size})
		surplus--
	}
	if surplus > 0 {
		return problemf("the job has more than %d inputs whose files were not uploaded", state.MaxInputs-1)
	}
	list, err := filelist.New(entries)
	if err != nil {
		return problemf("its input files cannot be combined into one folder: %v", err)
	}

	folder := &command.Input{Name: name, FileName: name}
	if err := s.cfg.Jobs.HoldImportedFolder(ctx, p, folder, list); err != nil {
		return err
	}
	folder.Upload = ids.ImportedUpload(j.given.Created, r.Id, folder.Sha256)
	j.notef("the job has more than %d inputs, so the last %d files are in the folder %s; a search for the former "+
		"ids of these files will not find this job",
		state.MaxInputs, list.Files(), name)
	slices.Reverse(kept)
	r.Inputs = append(kept, folder)
	return nil
}
