package reproduce

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"consort/cmd/consort/cli/leaks"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/rocrate"
	"consort/shared/study"
	"consort/shared/userapi"
)

// Export writes the crate of a study.
type Export struct {
	Data, Packages, AllFiles, Restricted bool // what it gets in addition to codes and records

	OnlyRead      bool // Data means the files that scripts have read, not all that they have received
	With, Without []string
	Dir, Project  string // the working directory, and the top of the project
	Citation      rocrate.Citation

	Client       *userapi.Client
	Files        *Files
	Scanner      *leaks.Scanner
	SweepOfTable func(sha256 string) string // "" unless the user has saved that content with "sweep table"
	Notef, Warnf func(string, ...any)       // Warnf also prints with --quiet

	// Prepare sets these.
	Size   int64 // an estimate
	Report ProjectReport

	study        *rocrate.Study
	patterns     patterns
	asked        []string // the identifiers of the targets
	delivered    delivered
	landmarks    map[string][]landmark // by job
	leftOutCodes tally

	projects       map[string]*sentProject // by name@version
	concealed      map[filelist.Entry]bool
	isServed       set          // contents of the larger results that the server still has
	withoutValues  map[int]bool // steps whose returned values are excluded
	hasExpiredJobs bool

	withheldContents map[string]string // names by SHA-256
	withheldBases    set               // the last parts of their paths
	recovered        map[string]string // local paths of expired files, by SHA-256
	choice
}

// Prepare decides and says what the crate will have. The other methods work while it calls use.
func (e *Export) Prepare(ctx context.Context, targets []Target, use func() error) error {
	ids, err := studyIDs(targets)
	if err != nil {
		return err
	}
	if err := e.readPatterns(); err != nil {
		return err
	}

	e.landmarks = map[string][]landmark{}
	for _, t := range targets {
		if name, err := filepath.Rel(e.Project, t.Local); err == nil {
			e.addLandmark(t.Job, landmark{filepath.ToSlash(name), t.Result})
		}
	}

	e.asked = ids
	e.delivered = e.findDelivered()
	return e.prepareFrom(ctx, userapi.StudyQuery{IDs: ids}, targets, use)
}

func (e *Export) prepareFrom(ctx context.Context, q userapi.StudyQuery, targets []Target, use func() error) error {
	return e.Files.readStudy(ctx, e.Client, q, func(s *rocrate.Study) error {
		e.study = s
		if err := e.completeStudy(ctx); err != nil {
			return err
		}
		if err := e.findSubjects(targets); err != nil {
			return err
		}

		excluded, err := e.findExcludedSteps()
		if err != nil {
			return err
		}
		if excluded == nil || q.Without != nil || e.Without == nil {
			return e.prepareFiles(ctx, use)
		}

		e.Notef("Left out: %s whose outputs you excluded, and which no job is known to have read.", study.Count(len(excluded), "step"))
		q.Without = excluded
		return e.prepareFrom(ctx, q, targets, use)
	})
}

func (e *Export) prepareFiles(ctx context.Context, use func() error) error {
	edited, err := e.Files.write(func(io.Writer) error { return nil })
	if err != nil {
		return err
	}
	defer edited.Close()

	for _, step := range []func() error{
		e.hideUnusedRows,
		e.surveyProjects,
		e.prepareScanner,
		e.discloseProjects,
		func() error { return e.editRecords(edited.File) },
		e.findExpiredAndWithheld,
		e.findSavedTables,
		func() error { return e.recoverExpired(ctx) },
		e.announce,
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
	e.leftOutCodes = tally{}
	for i := range s.Codes {
		if err := e.readSource(ctx, &s.Codes[i]); err != nil {
			return err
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
	err := readFiles(ctx, e.Client, asked, func(i int, r io.Reader) (err error) {
		files[code.Files[i].Path], err = io.ReadAll(r)
		return err
	})
	switch {
	case err != nil:
		return err
	case code.Files == nil:
		e.leftOutCodes.add("the source of codes that the crate's author may not read", name)
	case code.Restricted && !e.Restricted:
		e.leftOutCodes.add("the source of restricted codes and drafts (add with --restricted)", name)
	case study.HasKeys(string(files[definition.MainFile])) && !e.Restricted:
		e.leftOutCodes.add("the source of codes whose definition has a key in a URL (add with --restricted)", name)
		code.Credit.Title = study.TitleWithoutKeys(code.Credit.Title)
		code.Credit.Command = study.TitleWithoutKeys(code.Credit.Command)
	default:
		return e.study.AddSource(code, definition.NewFiles(files))
	}
	code.Files = nil
	return nil
}

// Write writes the zip file.
func (e *Export) Write(ctx context.Context, to io.Writer) error {
	return e.write(ctx, e.study.NewWriter(to), func(rocrate.Item) bool { return false })
}

func (e *Export) write(ctx context.Context, w *rocrate.StudyWriter, isSkipped func(rocrate.Item) bool) error {
	var items []rocrate.Item
	var asked []userapi.StudyFile
	flush := func() error {
		defer func() { items, asked = items[:0], asked[:0] }()
		return readFiles(ctx, e.Client, asked, func(i int, r io.Reader) error { return w.Add(items[i], r) })
	}
	var failed tally
	err := e.choose(func(item rocrate.Item, job string) error {
		if isSkipped(item) {
			return nil
		}
		if e.localPath(item.SHA256) != "" || item.Input != nil && item.Input.URL != "" {
			if err := flush(); err != nil {
				return err
			}
			return e.addOwn(ctx, w, item, &failed)
		}
		items, asked = append(items, item), append(asked, userapi.StudyFile{Job: job, SHA256: item.SHA256, Size: item.Size})
		if len(items) < userapi.MaxStudyFiles {
			return nil
		}
		return flush()
	})
	if err == nil {
		err = flush()
	}
	e.isKnown = nil
	for i := 0; i < len(w.Steps) && err == nil; i++ {
		if w.Steps[i].Sweep != "" {
			err = w.AddDocument(w.TableFile(i), func(to io.Writer) error { return e.writeTable(ctx, i, to) })
		}
	}
	if e.report(&failed); err != nil {
		return err
	}
	return w.Close()
}

// localPath returns where this machine has a content, or "".
func (e *Export) localPath(sha string) string { return cmp.Or(e.Files.paths[sha], e.recovered[sha]) }

// addOwn adds a file that does not come from the server.
func (e *Export) addOwn(ctx context.Context, w *rocrate.StudyWriter, item rocrate.Item, failed *tally) error {
	if path := e.localPath(item.SHA256); path != "" {
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		return w.Add(item, f)
	}
	f, err := e.Files.download(ctx, item.Input)
	if err != nil {
		failed.add("inputs that could not be downloaded again (add with --input)", err.Error())
		return ctx.Err()
	}
	defer f.Close()
	return w.Add(item, f.reader())
}
