// Package crate exports a study as a crate. Package rocrate has the format, and package reproduce runs a crate again.
//
// A crate is one list of entries. Each has its path in the project, from the record of this machine, and the reason why
// it is left out, if it is. Messages, the preview and the zip file all follow from that list.
//
//	survey.go, steps.go, targets.go  what the server's records say about the study as a whole
//	entries.go                       makes the list
//	choose.go, patterns.go           decide about each entry
//	prerequisites.go                 finds the unread files that make needs
//	locate.go, expired.go            look for entries on this machine
//	project.go, records.go           hide what they can of the files that are left out
//	report.go, review.go             tell the author, before and after writing
//	outdated.go, othertargets.go     warn of old results, and of what else make has built
//	write.go, table.go               write the zip file
package crate

import (
	"context"
	"errors"
	"io"
	"maps"
	"path"
	"slices"
	"time"

	"consort/cmd/consort/cli/hashindex"
	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/leaks"
	"consort/cmd/consort/cli/reproduce"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/rocrate"
	"consort/shared/study"
	"consort/shared/userapi"
)

// Export writes the crate of a study.
type Export struct {
	Data, Packages, AllFiles, Restricted bool // what it gets in addition to codes and records

	AllowSecrets  bool // keep the outputs in which a site has found a secret
	DryRun        bool // the messages have all details
	With, Without []string
	Dir, Project  string // the working directory, and the top of the project
	Citation      rocrate.Citation

	Client       *userapi.Client
	Record       *history.Record
	Hashes       *hashindex.Index
	Files        *reproduce.Files
	Scanner      *leaks.Scanner
	SweepOfTable func(sha256 string) string // "" unless the user has saved that content with "sweep table"
	Notef, Warnf func(string, ...any)       // Warnf also prints with --quiet

	// Prepare sets these.
	Size   int64 // an estimate
	Report ProjectReport

	patterns   patterns
	asked      []string // the identifiers of the targets
	deliveries history.Deliveries
	runs       map[string][]*history.Step // by the id of the job or sweep

	study    *rocrate.Study
	subjects map[rocrate.Subject]string // each with Target.Local
	survey

	entries       []*entry
	chosen        []*entry        // those that go in, in the order of the zip file
	leftOut       reproduce.Tally // what is no entry
	concealed     map[filelist.Entry]bool
	withoutValues map[int]bool           // steps whose returned values are excluded
	edits         []*reproduce.Temporary // have the edited records
	recovered     map[string]string      // local paths of expired files, by SHA-256

}

// Prepare decides and says what the crate will have. The other methods work while it calls use.
func (e *Export) Prepare(ctx context.Context, targets []Target, use func() error) (err error) {
	e.asked, err = studyIDs(targets)
	if err != nil {
		return err
	}
	if err := e.readPatterns(); err != nil {
		return err
	}

	e.deliveries = e.Record.Deliveries()
	e.runs = map[string][]*history.Step{}
	for _, step := range e.Record.Steps() {
		if step.Kind == history.Run {
			e.runs[step.ID] = append(e.runs[step.ID], step)
		}
	}
	e.reportOutdated(ctx, targets)
	return e.prepareFrom(ctx, userapi.StudyQuery{IDs: e.asked, Secrets: true}, targets, use)
}

func (e *Export) prepareFrom(ctx context.Context, q userapi.StudyQuery, targets []Target, use func() error) error {
	return e.Files.ReadStudy(ctx, e.Client, q, func(s *rocrate.Study) error {
		e.study = s
		if err := e.completeStudy(ctx); err != nil {
			return err
		}
		uses, err := e.surveyJobs(targets)
		if err != nil {
			return err
		}

		excluded := e.findExcludedSteps(uses)
		if excluded == nil || q.Without != nil || e.Without == nil {
			return e.prepareFiles(ctx, use)
		}

		e.Notef("Left out: %s whose outputs you excluded, and which no job is known to have read.", study.Count(len(excluded), "step"))
		q.Without = excluded
		return e.prepareFrom(ctx, q, targets, use)
	})
}

func (e *Export) prepareFiles(ctx context.Context, use func() error) error {
	defer e.closeEdits()

	for _, step := range []func() error{
		e.restoreRows,
		e.listProjects,
		e.listJobs,
		func() error { return e.choose(ctx) },
		e.discloseProjects,
		e.hideInRecords,
		e.listCodes,
		func() error { return e.recoverExpired(ctx) },
		e.announce,
		func() error { return e.reportOtherTargets(ctx) },
	} {
		if err := step(); err != nil {
			return err
		}
	}
	return use()
}

// completeStudy adds what the author states, and the sources of the codes.
func (e *Export) completeStudy(ctx context.Context) error {
	s := e.study
	if len(s.Steps) == 0 || slices.ContainsFunc(s.Steps, func(step userapi.Step) bool { return step.Jobs == 0 }) {
		return errors.New("no crate can be written, because a step has no completed job")
	}

	s.Expires, s.Bytes = time.Time{}, 0 // they are about the server
	e.leftOut = reproduce.Tally{}
	for i := range s.Codes {
		if err := e.readSource(ctx, &s.Codes[i]); err != nil {
			return err
		}
	}
	for step := range s.Steps {
		if e.hidesRows(step) {
			s.Steps[step].Missing = nil
		}
	}
	s.Cite(e.Citation)
	return nil
}

func (e *Export) readSource(ctx context.Context, code *userapi.StudyCode) error {
	name, files, asked := study.CodeName(code.Ref), map[string][]byte{}, []userapi.StudyFile{}
	for _, f := range code.Files {
		asked = append(asked, userapi.StudyFile{Job: code.Job, SHA256: f.SHA256, Size: f.Size})
	}
	err := reproduce.ReadFiles(ctx, e.Client, asked, func(i int, r io.Reader) (err error) {
		files[code.Files[i].Path], err = io.ReadAll(r)
		return err
	})
	switch {
	case err != nil:
		return err
	case code.Files == nil:
		e.leftOut.Add("the source of codes that the crate's author may not read", name)
	case code.Restricted && !e.Restricted:
		e.leftOut.Add("the source of restricted codes and drafts (add with --restricted)", name)
	case study.HasKeys(string(files[definition.MainFile])) && !e.Restricted:
		e.leftOut.Add("the source of codes whose definition has a key in a URL (add with --restricted)", name)
		code.Credit.Title = study.TitleWithoutKeys(code.Credit.Title)
		code.Credit.Command = study.TitleWithoutKeys(code.Credit.Command)
	default:
		return e.study.AddSource(code, definition.NewFiles(files))
	}
	code.Files = nil
	return nil
}

// set has names of files.
type set map[string]bool

func (s set) sorted() []string { return slices.Sorted(maps.Keys(s)) }

func (s set) addParents(stored string) {
	for dir := path.Dir(stored); dir != path.Dir(dir) && !s[dir]; dir = path.Dir(dir) {
		s[dir] = true
	}
}
