package reproduce

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/rocrate"
	"consort/shared/study"
	"consort/shared/userapi"
)

// LargeBytes is how much one intermediate result may have in all rows of its step.
const LargeBytes = 100e6

// Export writes the crate of a study.
type Export struct {
	Data, Packages, AllFiles, Restricted bool // what it gets in addition to codes and records

	Citation rocrate.Citation

	Client *userapi.Client
	Files  *Files
	Notef  func(string, ...any)

	study   *rocrate.Study
	leftOut tally
	isKnown map[string]bool   // contents that the crate has, or that are too large
	expired map[string]string // paths by SHA-256
}

// Write says what the crate will have. It then calls save with its size, and a function that writes it.
func (e *Export) Write(ctx context.Context, id string, save func(size int64, write func(io.Writer) error) error) error {
	return e.Files.readStudy(ctx, e.Client, id, func(s *rocrate.Study) error {
		if e.study = s; len(s.Steps) == 0 || s.Steps[len(s.Steps)-1].Jobs == 0 {
			return errors.New("no job of it has completed")
		}
		s.Expires, s.Bytes = time.Time{}, 0 // they are about the server
		for i := range s.Codes {
			if err := e.readSource(ctx, &s.Codes[i]); err != nil {
				return err
			}
		}
		s.Cite(e.Citation)
		size, err := e.announce()
		if err != nil {
			return err
		}
		return save(size, func(to io.Writer) error { return e.write(ctx, s.NewWriter(to)) })
	})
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
	hasKey := func(path string) bool { return study.HasKeys(string(files[path])) }
	switch {
	case err != nil:
		return err
	case code.Files == nil:
		e.leftOut.add("the source of codes that the maker of the crate may not read", name)
	case code.Restricted && !e.Restricted:
		e.leftOut.add("the source of restricted codes and drafts (--restricted)", name)
	case hasKey(definition.MainFile) && !e.Restricted:
		e.leftOut.add("the source of codes whose definition has a key in a URL (--restricted)", name)
		code.Credit.Title = study.TitleWithoutKeys(code.Credit.Title)
		code.Credit.Command = study.TitleWithoutKeys(code.Credit.Command)
	default:
		for _, f := range code.Files {
			if hasKey(f.Path) {
				e.Notef("Warning: %s of %s goes into the crate, and seems to have a key in a URL.", f.Path, name)
			}
		}
		return e.study.AddSource(code, definition.NewFiles(files))
	}
	code.Files = nil
	return nil
}

func (e *Export) announce() (size int64, _ error) {
	const perFile, perJob, perCrate = 350, 700, 6000 // compressed bytes of the records
	files, jobs, ofFolders := 0, 0, tally{}
	err := e.choose(func(item rocrate.Item, _ string) error {
		if files, size = files+1, size+item.Size+perFile; item.Kind == rocrate.OfFolder {
			ofFolders.add("It has the whole folder of each script, so look at it before you publish it", item.Place)
		}
		return nil
	})
	if err != nil || files > rocrate.MaxEntries-2*study.MaxSteps {
		return 0, cmp.Or(err, fmt.Errorf("it has %d files, which is too many for a crate; leave out --data or --all-files", files))
	}
	for _, step := range e.study.Steps {
		jobs += step.Jobs
	}
	size += int64(perCrate + perJob*jobs)
	e.Notef("The crate will have about %s: %s with %s, and %s.", config.Size(size).Decimal(),
		study.Count(len(e.study.Steps), "step"), study.Count(jobs, "job"), study.Count(files, "file"))
	for _, line := range ofFolders.lines() {
		e.Notef("%s", line)
	}
	for _, warning := range e.study.Warnings {
		e.Notef("Warning: %s", warning)
	}
	for _, sha := range slices.Sorted(maps.Keys(e.expired)) {
		if !e.isKnown[sha] {
			e.leftOut.add(expired, e.expired[sha])
		}
	}
	e.report(&e.leftOut)
	return size, nil
}

func (e *Export) report(leftOut *tally) {
	for _, line := range leftOut.lines() {
		e.study.LeftOut = append(e.study.LeftOut, line)
		e.Notef("Left out: %s", line)
	}
}

// choose calls take for each item of the crate, with the job through which the server has it.
func (e *Export) choose(take func(item rocrate.Item, job string) error) error {
	e.isKnown, e.expired = map[string]bool{}, map[string]string{}
	decide := func(item rocrate.Item, job, whyNot string) error {
		const small = 64 << 10
		isRepeated := item.Kind == rocrate.OfResult || item.Kind == rocrate.OfSource || item.Kind == rocrate.OfFolder && item.Size < small
		switch {
		case e.isKnown[item.SHA256] && !isRepeated:
		case whyNot == expired && e.Files.paths[item.SHA256] == "": // a later job may still have it
			e.expired[item.SHA256] = item.Path
		case whyNot != "" && (e.Files.paths[item.SHA256] == "" || whyNot == withKeys):
			e.isKnown[item.SHA256] = true
			e.leftOut.add(whyNot, item.Path)
		default:
			e.isKnown[item.SHA256] = true
			return take(item, job)
		}
		return nil
	}
	for i, code := range e.study.Codes {
		for _, item := range e.study.CodeItems(i) {
			if err := decide(item, code.Job, e.whyNotOfCode(&code, item)); err != nil {
				return err
			}
		}
	}
	for step := range e.study.Steps {
		err := e.study.EachJob(step, func(j rocrate.JobItems) error {
			err, isLarge := e.noteJob(j), e.findLarge(j)
			for i := 0; i < len(j.Items) && err == nil; i++ {
				err = decide(j.Items[i], j.ID, e.whyNotOfJob(j.JobRecord, j.Items[i], isLarge))
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// Reasons why files are left out.
const (
	noData   = "inputs and results (--data)"
	expired  = "files that have expired (--input)"
	withKeys = "tables that have keys in URLs"
)

func (e *Export) whyNotOfCode(code *userapi.StudyCode, item rocrate.Item) string {
	switch {
	case item.Kind == rocrate.OfPackage && !e.Packages:
		return "packages, which readers get from their channels (--packages)"
	case item.Kind == rocrate.OfFolder && !e.Data:
		return noData
	case item.Kind == rocrate.OfPackage && code.NoPackages, item.Kind == rocrate.OfFolder && code.NoFolder:
		return expired
	}
	return ""
}

func (e *Export) whyNotOfJob(j *userapi.JobRecord, item rocrate.Item, isLarge func(rocrate.Item) bool) string {
	in := cmp.Or(item.Input, new(userapi.RecordInput))
	switch isAtSite, stays := j.Stays[item.Output]; {
	case in.IsTable() && in.Private:
		return withKeys
	case !e.Data:
		return noData
	case in.Private:
		return "inputs that were fetched with a credential or a key (--input)"
	case in.URL != "":
	case j.Expired, in.Stayed, stays && !isAtSite:
		return expired
	case isLarge(item):
		return "large intermediate files, which are named by SHA-256 (--all-files)"
	}
	return ""
}

// findLarge takes each row as typical of its step.
func (e *Export) findLarge(j rocrate.JobItems) func(rocrate.Item) bool {
	bytes, files := map[string]int64{}, map[string]int64{}
	for _, item := range j.Items {
		bytes[item.Output], files[item.Output] = bytes[item.Output]+item.Size, files[item.Output]+1
	}
	share := max(4<<10, LargeBytes/int64(e.study.Steps[j.Step].Jobs))
	return func(item rocrate.Item) bool {
		isIntermediate := item.Kind == rocrate.OfResult && !e.study.IsLast(j.Step)
		return !e.AllFiles && isIntermediate && bytes[item.Output] > share && item.Size*files[item.Output] > share
	}
}

// noteJob notes what the record of a job lacks.
func (e *Export) noteJob(j rocrate.JobItems) error {
	if j.Unfinished {
		return fmt.Errorf("job %s has not completed; without --depth, you get the crate of this one job", j.ID)
	}
	step := &e.study.Steps[j.Step]
	where := " of the " + study.Title(step)
	for _, p := range j.Values {
		if p.Secret {
			e.leftOut.add("the values of secrets", p.Name+where)
		}
	}
	for _, in := range j.Inputs {
		if in.SHA256 == "" || in.IsList && in.Files == nil {
			e.leftOut.add("inputs that are hidden, have expired, or have keys in their names", in.Name+where)
		}
	}
	if j.Redacted {
		e.leftOut.add("keys in URLs, unless a code has written them into its results", "values"+where)
	}
	for _, item := range j.Items {
		if j.Redacted && item.Kind == rocrate.OfResult && study.HasKeys(strings.ReplaceAll(item.Path, "=", "=x")) {
			e.leftOut.add("keys in the names of results, which readers of the job on the server still see", item.Path)
		}
	}
	if j.Signed == "" {
		e.leftOut.add("signatures that do not exist, or that would show what is left out", "job "+j.ID)
	}
	if source := e.study.Source(j.Code); source != nil && whatOfSite(source.Definition) != "" {
		e.leftOut.add("what scripts have used at a personal site", whatOfSite(source.Definition))
	}
	return nil
}

func (e *Export) write(ctx context.Context, w *rocrate.StudyWriter) error {
	var items []rocrate.Item
	var asked []userapi.StudyFile
	flush := func() error {
		defer func() { items, asked = items[:0], asked[:0] }()
		return readFiles(ctx, e.Client, asked, func(i int, r io.Reader) error { return e.add(w, items[i], r) })
	}
	var failed tally
	err := e.choose(func(item rocrate.Item, job string) error {
		if e.Files.paths[item.SHA256] != "" || item.Input != nil && item.Input.URL != "" {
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

// add also looks for keys in the uploaded files of a script, because readSource sees only its code.
func (e *Export) add(w *rocrate.StudyWriter, item rocrate.Item, r io.Reader) error {
	if item.Kind != rocrate.OfFolder || item.Size > study.MaxSearchedFile {
		return w.Add(item, r)
	}

	var content bytes.Buffer
	if err := w.Add(item, io.TeeReader(r, &content)); err != nil {
		return err
	}
	if study.FileHasKeys(content.Bytes()) {
		e.Notef("Warning: %s goes into the crate, and seems to have a key in a URL.", item.Place)
	}
	return nil
}

// addOwn adds a file that does not come from the server.
func (e *Export) addOwn(ctx context.Context, w *rocrate.StudyWriter, item rocrate.Item, failed *tally) error {
	if path := e.Files.paths[item.SHA256]; path != "" {
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		return e.add(w, item, f)
	}
	f, err := e.Files.download(ctx, item.Input)
	if err != nil {
		failed.add("inputs that could not be fetched again (--input)", err.Error())
		return ctx.Err()
	}
	defer f.Close()
	return w.Add(item, f.reader())
}
