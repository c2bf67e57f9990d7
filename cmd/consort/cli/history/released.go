package history

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"time"

	"consort/cmd/consort/cli/project"
	"consort/shared/delivery"
	"consort/shared/script"
)

// This file reads the three kinds of record that released clients keep. Each file is copied into today's format when it
// is new, and so is bound to the directory that its project has at that time. The originals are never changed.
//
//   - history/HASH.json has a head, a Step and its Inputs.
//   - runs/ID.json has the origin of a job or a sweep.
//   - produced/HASH.json has the Produced of a project.

// copyReleased copies a file again if an older client has changed it. head.Original has the hash that shows this.
func (r *Record) copyReleased() (err error) {
	for dir, read := range map[string]func(string, time.Time) (*Step, error){"history": r.releasedStep, "produced": releasedProducts} {
		originals, problem := listFiles(filepath.Join(r.stateDir, dir))
		err = errors.Join(err, problem)
		for file, saved := range originals {
			copied := cmp.Or(r.entries[file], new(entry))
			if !saved.After(copied.saved) {
				continue
			}
			path := filepath.Join(r.stateDir, dir, file)
			hash := delivery.Hash(context.Background(), path)
			if hash == copied.Original && hash != "" {
				continue
			}

			s, problem := read(path, saved)
			err = errors.Join(err, problem)
			if problem == nil && s.Dir != "" {
				top := cmp.Or(s.Project, project.Of(s.Dir))
				s.Place = Place{top, r.lastIdentities(top), aliasPrefix + s.Dir}
				s.file = file
				s.original = hash
				_ = r.rewrite(s) // the next command copies it again
			}
		}
	}
	return err
}

// lastIdentities is identitiesOf for a project that may have been renamed since an older client last used it.
func (r *Record) lastIdentities(top string) []string {
	if r.identityOf(top) == "" {
		for _, e := range r.entries {
			if e.Project == top && len(e.Identities) > 0 && e.Identities[0] != "" {
				return e.Identities
			}
		}
	}
	return r.identitiesOf(top)
}

// removeReleased keeps a step that was pruned from being copied again.
func (r *Record) removeReleased(file string) {
	_ = os.Remove(filepath.Join(r.stateDir, "history", file))
	_ = os.Remove(filepath.Join(r.stateDir, "produced", file))
}

func (r *Record) releasedStep(path string, _ time.Time) (*Step, error) {
	s := &Step{Outputs: map[string]Output{}}
	var in struct {
		Inputs
		Present map[string][]string `json:"present"`
		Index   script.Index        `json:"index"`
	}
	err := readFile(path, &struct{}{}, s, &in)
	s.Inputs = &in.Inputs
	s.Inputs.Index = in.Index
	s.Inputs.Present = map[string]List{}
	for family, names := range in.Present {
		s.Inputs.Present[family] = List{Names: names}
	}

	if submitted := r.releasedSubmission(s.ID); submitted != nil && s.Kind != Download {
		s.Submission = submitted.Submission
	}
	return s, err
}

// releasedSubmission returns a step that has only the origin of a job or a sweep, or nil.
func (r *Record) releasedSubmission(id string) *Step {
	var fields map[string]json.RawMessage
	var origin struct {
		Here, Federation, InPlace string
		Started                   time.Time
		Sent                      map[string]string
	}
	text, _ := os.ReadFile(filepath.Join(r.stateDir, "runs", filepath.Base(id)+".json"))
	if json.Unmarshal(text, &fields) != nil || json.Unmarshal(text, &origin) != nil {
		return nil
	}
	delete(fields, "sent")
	text, _ = json.Marshal(fields) // it was JSON

	s := &Step{
		Name: id, Kind: Older, Federation: origin.Federation, ID: id, Dir: origin.Here, First: origin.Started,
		Started: origin.Started, Outputs: map[string]Output{}, Inputs: new(Inputs), Submission: &Submission{text, SentList(origin.Sent)},
	}
	if origin.InPlace != "" {
		s.Kind = InPlace
	}
	return s
}

func releasedProducts(path string, saved time.Time) (*Step, error) {
	var stored struct {
		Project string `json:"project"`
		Produced
	}
	err := readFile(path, &stored)
	for local, f := range stored.Files { // an older client can still be in use, so either record can be the newer one
		if info, err := os.Stat(local); err == nil {
			f.Delivered = min(saved.UnixNano(), info.ModTime().UnixNano())
			stored.Files[local] = f
		}
	}
	return &Step{
		Name: "produced " + stored.Project, Kind: olderProducts, Dir: stored.Project, Place: Place{Project: stored.Project},
		Produced: stored.Produced, Inputs: new(Inputs),
	}, err
}

// addOlderSteps adds the files that clients without a history have delivered in a directory or above it.
func (r *Record) addOlderSteps(here string) {
	older := map[string]*Step{}
	for _, all := range r.matching(func(e *entry) bool { return e.Kind == olderProducts && !e.isLost && IsWithin(here, e.Dir) }) {
		for local, made := range all.Produced.Files {
			if _, isKnown := r.At(local); isKnown {
				continue
			}
			name := "older " + made.Command
			if older[name] == nil {
				older[name] = &Step{
					Name: name, Kind: Older, Federation: made.Federation, ID: made.Job, Dir: all.Dir,
					Title: filepath.Base(cmp.Or(made.Main, made.Job)), First: made.Since, Started: made.Since,
					IsDelivered: true, Outputs: map[string]Output{},
				}
			}
			older[name].Outputs[local] = Output{Content: Content{SHA256: made.SHA256, Size: made.Size}, Job: made.Job}
		}
	}
	for _, s := range older {
		r.Add(s)
	}
}
